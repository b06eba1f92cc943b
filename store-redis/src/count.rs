//! Counting sessions where they are stored.

use async_trait::async_trait;
use session_core::store::{Record, Scan, SessionId, StoreError};

use crate::redis::connection::Connection;
use crate::redis::error::{timed_out, unavailable};
use crate::redis::protocol::command::COUNT;
use crate::redis::protocol::reply::ScriptReply;
use crate::redis::protocol::server_info::ServerInfo;
use crate::redis::routing::node::Node;
use crate::scan::SCAN_COUNT;
use crate::shared::Shared;
use crate::store::RedisStore;

/// The number of steps whose keys are the sample for an estimate.
const SAMPLED_STEPS: usize = 10;

impl Shared {
    /// Counts the live sessions on a master, without those that are reserved; `None` if it
    /// refuses the script.
    pub(crate) async fn count_on(&self, master: &Node) -> Result<Option<u64>, StoreError> {
        let connection = master.connection(&self.client.connector).await?;
        let counted = self.count_in(usize::MAX, &connection).await?;
        Ok(counted.map(|(count, _)| count))
    }

    /// Estimates that number; `None` if the server does not say how many keys it has.
    pub(crate) async fn estimate_on(&self, master: &Node) -> Result<Option<u64>, StoreError> {
        let connection = master.connection(&self.client.connector).await?;
        // Keys come in the order of their hashes, so the first ones are a fair sample.
        let Some((count, is_complete)) = self.count_in(SAMPLED_STEPS, &connection).await? else {
            return Ok(None);
        };
        if is_complete {
            return Ok(Some(count));
        }
        let info = self.client.await_reply(connection.info(Some("keyspace")));
        let keys = ServerInfo::new(&info.await?).keys(self.client.connector.login.db());
        Ok(keys.map(|keys| keys.saturating_mul(count) / (SAMPLED_STEPS * SCAN_COUNT) as u64))
    }

    /// Counts for at most so many steps, and returns whether that was enough for all keys.
    async fn count_in(
        &self,
        steps: usize,
        connection: &Connection,
    ) -> Result<Option<(u64, bool)>, StoreError> {
        let now = self.clock.test().map(|now| now.as_millis().to_string());
        let (mut count, mut cursor) = (0, "0".to_owned());
        for _ in 0..steps {
            // It has no keys by which a cluster could find the master.
            let mut eval = redis::cmd("EVAL");
            eval.arg(COUNT.text).arg(0);
            eval.arg(now.as_deref().unwrap_or_default());
            eval.arg(&self.channel).arg(self.client.servers.kind());
            eval.arg(&cursor)
                .arg(self.keys.all_sessions())
                .arg(SCAN_COUNT);
            let reply = self.client.deadline().within(connection.query(&eval)).await;
            let reply = match reply.ok_or_else(timed_out)? {
                // ElastiCache Serverless demands a key. With one, only its shard would be counted.
                Err(error) if error.code() == Some("ERR") => return Ok(None),
                reply => reply.map_err(unavailable)?,
            };
            let mut reply = ScriptReply::read(reply, false)?;
            cursor = reply.text()?;
            count += reply.number()?;
            if cursor == "0" {
                return Ok(Some((count, true)));
            }
        }
        Ok(Some((count, false)))
    }
}

/// A store with the default [`Scan::count`], which reads all sessions.
#[derive(Debug)]
pub(crate) struct WithoutScript<'a>(pub(crate) &'a RedisStore);

#[async_trait]
impl Scan for WithoutScript<'_> {
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.0.scan(after, limit).await
    }
}
