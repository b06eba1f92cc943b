//! Reading sessions.

use std::time::Duration;

use futures_util::future::join_all;

use super::link::ChildLink;
use super::live::Live;
use super::reserved::{self, PARENT};
use crate::id::SessionId;
use crate::session::observe::event::EndCause;
use crate::session::presented::Presented;
use crate::session::sessions::Sessions;
use crate::store::record::Record;
use crate::store::{Consistency, ErrorKind, Freshness, LoadOutcome, StoreError, encryption};

/// The time that a change may take to reach all nodes of a cluster, with the difference of their
/// clocks.
const LONGEST_LAG: Duration = Duration::from_secs(60);

/// A request polls for such a change this many times, over half a second.
const RETRIES: u32 = 10;

const RETRY_INTERVAL: Duration = Duration::from_millis(50);

impl Sessions {
    /// Loads a session in order to serve it: not if it has run out of shortened timeouts, and not
    /// if it is encrypted. `presented` is the request that names it, if one does.
    pub(crate) async fn load(
        &self,
        id: SessionId,
        freshness: Freshness,
        presented: Option<&Presented>,
    ) -> Result<LoadOutcome, StoreError> {
        // Both are boxed, because they are rare, and would make the future of every request larger.
        match self.store().load(id, freshness).await? {
            LoadOutcome::Live(record) if encryption::key_of(&record).is_some() => {
                Err(Box::pin(self.refuse_encrypted()).await)
            }
            LoadOutcome::Live(record)
                if self.has_timed_out(&record)
                    && presented.is_none_or(|it| self.timeouts_apply_to(&record, it)) =>
            {
                Box::pin(self.expire(id)).await
            }
            loaded => Ok(loaded),
        }
    }

    /// Returns whether a session has no parent, or its parent still names it. If not, it ends as
    /// well.
    pub(crate) async fn is_linked(
        &self,
        live: &Live,
        freshness: Freshness,
    ) -> Result<bool, StoreError> {
        match &live.link {
            // Boxed, because it is rare, and would make the future of every request larger.
            Some(link) => Box::pin(self.check_parent(live, link, freshness)).await,
            None => Ok(true),
        }
    }

    async fn check_parent(
        &self,
        live: &Live,
        link: &ChildLink,
        freshness: Freshness,
    ) -> Result<bool, StoreError> {
        let facts = self.store().facts();
        let is_young = self.now() < live.record.created_at() + LONGEST_LAG;
        let may_lag = is_young && facts.consistency == Consistency::Eventual;
        let (mut freshness, mut retries) = (freshness, RETRIES);
        loop {
            match self.load(link.parent, freshness, None).await? {
                LoadOutcome::Live(parent) if link.is_confirmed_by(&parent, live.id) => {
                    return Ok(true);
                }
                // A cached copy may miss what another server changed a moment ago.
                LoadOutcome::Live(_) if freshness == Freshness::Any => {
                    freshness = Freshness::Source;
                }
                // A node may already have the new session, but not yet the change that names it.
                LoadOutcome::Live(_) if may_lag && retries > 0 => {
                    retries -= 1;
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
                LoadOutcome::Live(_) if may_lag => {
                    let error = StoreError::new(facts.name, ErrorKind::Uncertain);
                    return Err(error.because("the parent session does not name this one yet"));
                }
                _ => break,
            }
        }
        // Nobody can open it, so it does not matter if this fails.
        let cause = EndCause::WithOuter;
        let _ = self.end(live.id, cause, Some(&live.record)).await;
        Ok(false)
    }

    /// Returns whether a stored session belongs in a list: a request could open it. Nothing is
    /// ended here, because a child is created a moment before its parent session names it.
    pub(crate) async fn is_live(&self, id: SessionId, record: &Record) -> Result<bool, StoreError> {
        if self.has_timed_out(record) {
            return Ok(false);
        }
        let Some(link) = reserved::read::<ChildLink>(record, PARENT) else {
            return Ok(true);
        };
        let parent = self.find_unchecked(link.parent).await?;
        Ok(parent.is_some_and(|parent| {
            link.is_confirmed_by(&parent, id) && !self.has_timed_out(&parent)
        }))
    }

    /// Returns those of the children that a parent session names which have not ended on their own.
    pub(crate) async fn still_live(
        &self,
        children: Vec<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let records = join_all(children.iter().map(|id| self.find_unchecked(*id))).await;
        let mut live = Vec::new();
        for (id, record) in children.into_iter().zip(records) {
            live.extend(record?.filter(|it| !self.has_timed_out(it)).map(|_| id));
        }
        Ok(live)
    }

    /// Finds a replaced session. A failure to find it must not keep its successor alive: nobody can
    /// open a record that cannot be read, and a record in a part of the store that is unreachable
    /// expires there.
    pub(crate) async fn find_unchecked(&self, id: SessionId) -> Result<Option<Record>, StoreError> {
        match self.store().load(id, Freshness::Source).await {
            Ok(LoadOutcome::Live(record)) => Ok(Some(record)),
            Ok(LoadOutcome::Ended(_) | LoadOutcome::Absent) => Ok(None),
            Err(error) => match error.kind() {
                ErrorKind::Uncertain | ErrorKind::Corrupt => Ok(None),
                _ => Err(error),
            },
        }
    }
}
