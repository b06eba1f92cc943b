//! Reading sessions. Everything here goes through the gate, unless its name says `unchecked`.
//!
//! The gate is in `gate.rs`. The *source* is the store itself, as opposed to a cache in front of
//! it. Child sessions and their parents are explained in `linked/child.rs`.

use std::time::Duration;

use futures_util::future::join_all;

use super::gate::{Credential, Refusal, Validity};
use super::link::ChildLink;
use super::live::Live;
use crate::id::SessionId;
use crate::name::Subject;
use crate::session::observe::event::EndCause;
use crate::session::presented::Presented;
use crate::session::sessions::Sessions;
use crate::store::record::Record;
use crate::store::{Consistency, Ended, ErrorKind, Freshness, LoadOutcome, StoreError};
use crate::time::Timestamp;
use crate::token::SessionToken;

/// The time that a change may take to reach all nodes of a cluster, with the difference of their
/// clocks.
const LONGEST_LAG: Duration = Duration::from_mins(1);

/// A request polls for such a change this many times, over half a second.
const RETRIES: u32 = 10;

const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// The result of asking for a session with a credential.
pub(crate) enum Loaded {
    Usable(Live),
    Refused(Refusal, Record),
    /// The session is over, with its tombstone if the store has one.
    Gone(Option<Ended>),
}

impl Loaded {
    pub(crate) fn usable(self) -> Option<Live> {
        match self {
            Self::Usable(live) => Some(live),
            Self::Refused(..) | Self::Gone(_) => None,
        }
    }
}

impl Sessions {
    /// Loads a session for a credential. One that has timed out or has lost its parent is ended.
    pub(crate) async fn load_usable(
        &self,
        id: SessionId,
        mut freshness: Freshness,
        credential: Credential<'_>,
        request: Option<&Presented>,
    ) -> Result<Loaded, StoreError> {
        // At most three rounds: a cached copy, the source if the copy is not enough, and the source
        // again once it has the changes of other nodes. A server that has just started may need one
        // more, to learn the time.
        let mut has_caught_up = None;
        loop {
            let record = match self.store().load(id, freshness).await? {
                LoadOutcome::Live(record) => record,
                LoadOutcome::Ended(ended) => return Ok(Loaded::Gone(Some(ended))),
                LoadOutcome::Absent => return Ok(Loaded::Gone(None)),
            };

            // No session is ended by this machine's clock, which may be wrong.
            let is_by_wall_clock = self.lacks_store_time();
            let validity = self.check(id, record, credential, request);
            if is_by_wall_clock && matches!(validity, Validity::TimedOut(_)) {
                self.require_store_time().await?;
                continue;
            }

            if freshness == Freshness::Any && needs_source(&validity) {
                freshness = Freshness::Source;
                continue;
            }

            let is_unlisted = is_unlisted_secret(&validity, credential);
            if is_unlisted
                && has_caught_up.is_none()
                && let Some(node) = self.store().abilities().catch_up
            {
                has_caught_up = Some(node.catch_up(id).await);
                continue;
            }

            // The rare cases are boxed, because they would make the future of every request larger.
            return match validity {
                Validity::Usable(live) => Ok(Loaded::Usable(live)),
                Validity::NeedsParent(live) => Box::pin(self.check_parent(live, freshness)).await,
                Validity::Encrypted => Err(Box::pin(self.refuse_encrypted()).await),
                Validity::TimedOut(record) => {
                    Box::pin(self.expire(id, &record)).await?;
                    Ok(Loaded::Gone(None))
                }
                // A silent node may have issued it, so it is neither reported nor replaced.
                Validity::Refused(_, record) if is_unlisted && has_caught_up == Some(false) => {
                    Ok(Loaded::Refused(Refusal::Superseded, record))
                }
                Validity::Refused(refusal, record) => Ok(Loaded::Refused(refusal, record)),
            };
        }
    }

    /// The shortcut for a cookie whose session the store has at hand. It refuses nothing: after
    /// `None`, [`load_usable`](Self::load_usable) decides.
    pub(crate) fn load_usable_now(
        &self,
        token: &SessionToken,
        request: &Presented,
    ) -> Option<Live> {
        let record = self.store().load_now(token.id)?;

        // A secret that is still accepted at the end of time is accepted at any earlier time, so
        // the shortcut does not need the time of arrival. The end of a secret's validity is
        // exclusive, hence the millisecond.
        let cookie = Credential::Cookie(&token.secret, Timestamp::MAX - Duration::from_millis(1));
        match self.check(token.id, record, cookie, Some(request)) {
            Validity::Usable(live) => Some(live),
            Validity::NeedsParent(_)
            | Validity::Encrypted
            | Validity::TimedOut(_)
            | Validity::Refused(..) => None,
        }
    }

    /// Loads the session that a child's link names.
    pub(crate) async fn load_parent(
        &self,
        child: SessionId,
        link: &ChildLink,
        freshness: Freshness,
    ) -> Result<Loaded, StoreError> {
        self.load_usable(link.parent, freshness, Credential::Child(child, link), None)
            .await
    }

    /// Lets a child session in if its parent still names it, and ends it otherwise.
    async fn check_parent(&self, live: Live, freshness: Freshness) -> Result<Loaded, StoreError> {
        let facts = self.store().facts();
        let is_young = self.now() < live.record.created_at() + LONGEST_LAG;
        let may_lag = is_young && facts.consistency == Consistency::Eventual;

        let mut retries = RETRIES;
        while let Some(link) = &live.link {
            match self.load_parent(live.id, link, freshness).await? {
                Loaded::Usable(_) => return Ok(Loaded::Usable(live)),
                // A node may already have the new session, but not yet the change that names it.
                Loaded::Refused(..) if may_lag && retries > 0 => {
                    retries -= 1;
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
                Loaded::Refused(..) if may_lag => {
                    let error = StoreError::new(facts.name, ErrorKind::Uncertain);
                    return Err(error
                        .because("the link from the parent session has not been replicated yet"));
                }
                Loaded::Refused(..) | Loaded::Gone(_) => break,
            }
        }

        // Nobody can open it, so it does not matter if this fails.
        let cause = EndCause::WithOuter;
        let _ = self.end(live.id, cause, Some(&live.record)).await;
        Ok(Loaded::Gone(None))
    }

    /// Returns whether a stored session belongs in a list: a request could open it. Nothing is
    /// ended here, because a child is created a moment before its parent session names it.
    pub(crate) async fn is_live(&self, id: SessionId, record: &Record) -> Result<bool, StoreError> {
        let validity = self.check(id, record.clone(), Credential::Any, None);
        let Validity::NeedsParent(Live {
            link: Some(link), ..
        }) = validity
        else {
            return Ok(is_listed(&validity));
        };

        let check = |parent| self.check(link.parent, parent, Credential::Child(id, &link), None);
        let parent = self.find_unchecked(link.parent).await?;
        Ok(parent.is_some_and(|parent| is_listed(&check(parent))))
    }

    /// Returns the sessions of a user that a request could open, without their children.
    pub(crate) async fn list_usable(
        &self,
        user: &Subject,
        request: Option<&Presented>,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let mut listed = self.store().sessions_of(user).await?;
        listed.retain(|(id, record)| {
            is_listed(&self.check(*id, record.clone(), Credential::Any, request))
        });
        Ok(listed)
    }

    /// Returns those of the children that a parent session names which have not ended on their own.
    pub(crate) async fn still_live(
        &self,
        children: Vec<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let records = join_all(children.iter().map(|id| self.find_unchecked(*id))).await;

        let mut live = Vec::new();
        for (id, record) in children.into_iter().zip(records) {
            let validity = record?.map(|record| self.check(id, record, Credential::Any, None));
            if validity.as_ref().is_some_and(is_listed) {
                live.push(id);
            }
        }
        Ok(live)
    }

    /// Loads from the source whatever it has, for a caller that grants nothing by it: a sign-out
    /// must also find what has timed out.
    pub(crate) async fn load_unchecked(&self, id: SessionId) -> Result<LoadOutcome, StoreError> {
        self.store().load(id, Freshness::Source).await
    }

    /// Returns the record of a session that the source holds as live. An unreadable record, or one
    /// in an unreachable part of the store, also gives `None`.
    ///
    /// So such a session does not keep those linked to it from being ended: nobody can open an
    /// unreadable record, and an unreachable one expires where it is.
    pub(crate) async fn find_unchecked(&self, id: SessionId) -> Result<Option<Record>, StoreError> {
        match self.load_unchecked(id).await {
            Ok(LoadOutcome::Live(record)) => Ok(Some(record)),
            Ok(LoadOutcome::Ended(_) | LoadOutcome::Absent) => Ok(None),
            Err(error) => match error.kind() {
                ErrorKind::Uncertain | ErrorKind::Corrupt => Ok(None),
                _ => Err(error),
            },
        }
    }
}

/// Returns whether a decision must not rest on a cached copy, which may miss what another server
/// changed a moment ago.
const fn needs_source(validity: &Validity) -> bool {
    match validity {
        // A token of a later generation shows that the copy has missed a revocation.
        Validity::Usable(live) | Validity::NeedsParent(live) => live.ahead.is_some(),
        Validity::TimedOut(_) | Validity::Refused(..) => true,
        Validity::Encrypted => false,
    }
}

/// Returns whether a cookie is refused for its lineage alone. Its secret is then either older than
/// all that the record lists, or newer than the record.
fn is_unlisted_secret(validity: &Validity, credential: Credential<'_>) -> bool {
    match (validity, credential) {
        (Validity::Refused(Refusal::Reused, record), Credential::Cookie(secret, _)) => {
            let hash = secret.hash();
            record.slots().all(|slot| slot.hash != hash)
        }
        _ => false,
    }
}

/// Returns whether a list shows a session; for a child, provided that it shows the parent. A tool
/// without the key lists encrypted sessions, too.
const fn is_listed(validity: &Validity) -> bool {
    match validity {
        Validity::Usable(_) | Validity::NeedsParent(_) | Validity::Encrypted => true,
        Validity::TimedOut(_) | Validity::Refused(..) => false,
    }
}
