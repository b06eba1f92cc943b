//! Counting sessions where they are stored.

use session_core::store::StoreError;

use crate::redis::connection::Connection;
use crate::redis::error::{timed_out, unavailable};
use crate::redis::protocol::command::COUNT;
use crate::redis::protocol::reply::ScriptReply;
use crate::redis::protocol::server_info::ServerInfo;
use crate::redis::routing::node::Node;
use crate::scan::SCAN_COUNT;
use crate::shared::Shared;

/// The number of `SCAN` steps whose keys are the sample for an estimate.
const SAMPLED_STEPS: usize = 10;
/// The number of sessions' keys after which an estimate reads no more, because each read is a
/// command. Further keys are only listed, and the same share of them is taken to be live.
const SAMPLED_READS: u64 = 500;

/// The keys of sessions that a count has found. Tombstones and metadata have such keys, too.
#[derive(Default)]
struct Tally {
    listed: u64,
    /// Those among them that were read.
    read: u64,
    /// The live sessions among those that were read.
    live: u64,
    /// `true` if all keys of the server were listed.
    is_complete: bool,
}

impl Shared {
    /// Counts the live sessions on a master, without metadata; `None` if it refuses the script.
    pub(crate) async fn count_on(&self, master: &Node) -> Result<Option<u64>, StoreError> {
        let connection = master.connection(&self.client.connector).await?;
        let tally = self.tally(usize::MAX, u64::MAX, &connection).await?;
        Ok(tally.map(|tally| tally.live))
    }

    /// Estimates that number; `None` if the server refuses the script, or does not say how many
    /// keys it has.
    pub(crate) async fn estimate_on(&self, master: &Node) -> Result<Option<u64>, StoreError> {
        let connection = master.connection(&self.client.connector).await?;

        // Keys come in the order of their hashes, so the first ones are a fair sample.
        let Some(tally) = self
            .tally(SAMPLED_STEPS, SAMPLED_READS, &connection)
            .await?
        else {
            return Ok(None);
        };
        let count = tally.listed * tally.live / tally.read.max(1);
        if tally.is_complete {
            return Ok(Some(count));
        }

        // Scale up from the keys that the sample has covered to all keys of the database.
        let info = self.client.await_reply(connection.info(Some("keyspace")));
        let keys = ServerInfo::new(&info.await?).keys(self.client.connector.login.db());
        Ok(keys.map(|keys| keys.saturating_mul(count) / (SAMPLED_STEPS * SCAN_COUNT) as u64))
    }

    /// Lists keys for at most `steps`, and reads those of each step until it has read `reads`.
    /// Returns `None` if the server refuses the script.
    async fn tally(
        &self,
        steps: usize,
        reads: u64,
        connection: &Connection,
    ) -> Result<Option<Tally>, StoreError> {
        let now = self.clock.test().map(|now| now.as_millis().to_string());
        let mut tally = Tally::default();
        let mut cursor = "0".to_owned();

        for _ in 0..steps {
            let is_reading = tally.read < reads;

            // Sent to this master directly: the script has 0 keys, so it has no slot to be routed
            // by.
            let mut eval = redis::cmd("EVAL");
            eval.arg(COUNT.text).arg(0);
            eval.arg(now.as_deref().unwrap_or_default());
            eval.arg(&self.channel).arg(self.client.servers.kind());
            eval.arg(&cursor)
                .arg(self.keys.all_sessions())
                .arg(SCAN_COUNT)
                .arg(if is_reading { "read" } else { "list" });

            let reply = self.client.deadline().within(connection.query(&eval)).await;
            let reply = match reply.ok_or_else(timed_out)? {
                // ElastiCache Serverless demands a key. With one, only its shard would be counted.
                Err(error) if error.code() == Some("ERR") => return Ok(None),
                reply => reply.map_err(unavailable)?,
            };

            let mut reply = ScriptReply::read(reply, false)?;
            cursor = reply.text()?;
            let listed = reply.number()?;
            tally.listed += listed;
            if is_reading {
                tally.read += listed;
                tally.live += reply.number()?;
            }

            if cursor == "0" {
                tally.is_complete = true;
                break;
            }
        }
        Ok(Some(tally))
    }
}
