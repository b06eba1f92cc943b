//! The check that all servers place subjects in the same shards. Otherwise they would take
//! different locks for one user, and miss each other's revokes.
//!
//! The table keeps the fingerprint of its sharding as the fence of a subject of its own. Released
//! servers skip a fence, whereas they would log a new kind of row as corrupt.

use std::time::Duration;

use crate::id::Sharding;
use crate::name::Subject;
use crate::store::client::wait::Deadline;
use crate::store::contract::error::{ErrorKind, StoreError};
use crate::store::shared::database::steps::Needs;
use crate::store::shared::database::{Database, DatabaseStore, rows};
use crate::store::shared::snapshot::Snapshot;
use crate::ticket::Fence;

const SUBJECT: &str = "session:sharding";
/// Gives the row the same id on every server, and one that no user's fence has. It is no secret.
const PLACEMENT: Sharding = Sharding::keyed(b"the row that holds a fingerprint");
/// Not `Timestamp::MAX`, because a store may convert the expiry to a date or to a 32-bit TTL.
const LIFETIME: Duration = Duration::from_hours(50 * 365 * 24);

/// The policy for a table that has no fingerprint yet.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IfMissing {
    /// A read must not wait for a lock, or need the right to write.
    Proceed,
    /// Stores this server's fingerprint.
    Adopt,
}

impl<D: Database> DatabaseStore<D> {
    /// Fails with `Config` if the table has another sharding. Free once the two have matched.
    pub(super) async fn check_sharding(
        &self,
        if_missing: IfMissing,
        deadline: Deadline,
    ) -> Result<(), StoreError> {
        if !self.checks_sharding || self.table_sharding.get() == Some(&self.facts.sharding) {
            return Ok(());
        }

        // Whatever became of the fingerprint, the caller's own change was not sent.
        let comparing = Box::pin(self.compare_sharding(if_missing, deadline));
        comparing.await.map_err(StoreError::unchanged)
    }

    async fn compare_sharding(
        &self,
        if_missing: IfMissing,
        deadline: Deadline,
    ) -> Result<(), StoreError> {
        let refused = || StoreError::new(self.facts.name, ErrorKind::Config);
        let ours = Fence::from_bytes(self.facts.sharding.fingerprint());
        let subject = Subject::new(SUBJECT).map_err(|error| refused().because(error))?;
        let id = PLACEMENT.id_of(&subject);

        let (row, _) = self.find(id, deadline).await?;
        let stored = match row {
            Some(row) => rows::fence(&row),
            None if if_missing == IfMissing::Proceed => return Ok(()),
            None => match self.adopt_sharding(subject, ours.clone(), deadline).await {
                // A full database may still accept a sign-out.
                Err(error) if error.kind() == ErrorKind::Full => return Ok(()),
                adopted => adopted?,
            },
        };

        if stored != ours {
            return Err(refused().because(format!(
                "sharding mismatch: other servers that share this store use a different sharding \
                 key or version. If no server still uses that setting, delete the row with the id \
                 {id}"
            )));
        }
        self.table_sharding
            .get_or_init(|| self.facts.sharding.clone());
        Ok(())
    }

    /// Stores our fingerprint unless another server came first, and returns the stored one.
    async fn adopt_sharding(
        &self,
        subject: Subject,
        ours: Fence,
        deadline: Deadline,
    ) -> Result<Fence, StoreError> {
        // `rows::written` derives the id and the expiry of a fence's row from these two.
        let mut facts = self.facts.clone();
        facts.sharding = PLACEMENT;
        facts.ticket_life = LIFETIME;

        let shard = PLACEMENT.shard_of(&subject);
        let needs = Needs {
            fence: Some(subject.clone()),
            ..Needs::default()
        };
        let adopt = move |at: &mut Snapshot| {
            if let Some(stored) = &at.fence {
                return Ok(stored.clone());
            }
            at.raised = Some((subject.clone(), ours.clone()));
            Ok(ours.clone())
        };
        self.step_with(facts, deadline, shard, needs, 0, adopt)
            .await
    }
}
