//! The parts that clones of a store share.
//!
//! The other methods of `Shared` are in `bulk`, `commit`, `count`, `eviction`, `load` and
//! `rollback`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use session_core::store::commit::ServerClock;
use session_core::store::wait::{Deadline, Turns};
use session_core::store::{Remember, SessionId, Shard, StoreError, StoreFacts, Subject};

use crate::feed::FeedListener;
use crate::load::LargeLoads;
use crate::redis::error::{config, unexpected};
use crate::redis::protocol::command::{AGREE, Command, DELETE, Script};
use crate::redis::protocol::keys::{Keys, META, slot_of, slot_of_shard};
use crate::redis::protocol::reply::ScriptReply;
use crate::redis::routing::client::Client;
use crate::rollback::RecentEnds;
use crate::scan::Listed;

pub(crate) struct Shared {
    pub(crate) facts: StoreFacts,
    pub(crate) client: Arc<Client>,
    pub(crate) keys: Keys,
    /// The name of the feed's publish/subscribe channel.
    pub(crate) channel: String,
    /// The test clock, or else this machine's. That of a master belongs to its connection.
    pub(crate) clock: ServerClock,
    /// Set once the servers that share these sessions are known to have the same sharding.
    pub(crate) has_agreed: AtomicBool,
    /// Makes callers that change the same sessions wait for each other.
    pub(crate) turns: Turns<SessionId>,
    pub(crate) large_loads: LargeLoads,
    pub(crate) feed: Option<FeedListener>,
    pub(crate) recent_ends: RecentEnds,
    /// The ids that the next pages of a scan will return.
    pub(crate) pending_scan: Mutex<Option<Listed>>,
}

impl Shared {
    /// A command that runs a script on keys of a shard, and lets it read the clock.
    pub(crate) fn script(&self, script: &'static Script, shard: Shard, keys: &[String]) -> Command {
        self.script_at(script, slot_of_shard(shard), keys, true)
    }

    /// A command that runs a script on keys of a slot. Reading the server's clock takes as long as
    /// a write, so a script can be told to do without.
    pub(crate) fn script_at(
        &self,
        script: &'static Script,
        slot: u16,
        keys: &[String],
        needs_time: bool,
    ) -> Command {
        // Every script begins with these three arguments, which `clock.lua` describes.
        let command = Command::script(script, slot, keys);
        let command = match self.clock.test() {
            Some(now) => command.arg(now.as_millis()),
            None => command.arg(if needs_time { "" } else { "none" }),
        };
        command.arg(&self.channel).arg(self.client.servers.kind())
    }

    /// Sends a command, and reads the reply of its script.
    pub(crate) async fn run_script(
        &self,
        command: Command,
        deadline: Deadline,
    ) -> Result<ScriptReply, StoreError> {
        let writes = command.writes();
        ScriptReply::read(self.client.run(command, deadline).await?, writes)
    }

    /// Runs a script that ends sessions, and returns those that were live.
    pub(crate) async fn run_ending(
        &self,
        command: Command,
        deadline: Deadline,
    ) -> Result<Vec<SessionId>, StoreError> {
        let reply = self.run_script(command, deadline).await?;
        let now = reply.now;
        let ended = reply.ids()?;

        self.recent_ends.remember(&ended, now);
        Ok(ended)
    }

    /// Ends a session, and returns whether it was live.
    pub(crate) async fn delete(
        &self,
        id: SessionId,
        remember: Remember,
        deadline: Deadline,
    ) -> Result<bool, StoreError> {
        let command = self
            .script(&DELETE, id.shard(), &[self.keys.session(id)])
            .arg(match remember {
                Remember::Id => "",
                Remember::Secrets => "replaced",
            });

        Ok(!self.run_ending(command, deadline).await?.is_empty())
    }

    /// The shard of a subject.
    ///
    /// If its sharding differed from that of the other application servers, this one would miss the
    /// subject's sessions and its fence. So that is checked first, unless `connect` could do so.
    pub(crate) async fn shard_of(
        &self,
        subject: &Subject,
        deadline: Deadline,
    ) -> Result<Shard, StoreError> {
        if !self.has_agreed.load(Ordering::Relaxed) {
            Box::pin(self.agree(deadline)).await?;
        }
        Ok(self.facts.sharding.shard_of(subject))
    }

    /// Checks that all users of these sessions have the same sharding, and that the login has all
    /// permissions.
    pub(crate) async fn agree(&self, deadline: Deadline) -> Result<(), StoreError> {
        let fingerprint = u64::from_be_bytes(self.facts.sharding.fingerprint());
        let fingerprint = format!("{fingerprint:016x}");
        let keys = [self.keys.sharding(), self.keys.permission_probe()];
        let command = self
            .script_at(&AGREE, slot_of(META), &keys, true)
            .arg(&fingerprint)
            .idempotent();

        let mut reply = self.run_script(command, deadline).await?;
        match reply.bytes()? {
            agreed if agreed == fingerprint.as_bytes() => {
                self.has_agreed.store(true, Ordering::Relaxed);
                Ok(())
            }
            agreed if agreed.is_empty() => Err(unexpected(false)),
            _ => Err(config(
                "sharding mismatch: other servers that share this store use a different sharding \
                 key or version",
            )),
        }
    }
}
