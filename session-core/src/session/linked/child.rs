//! Sessions within another one: of a member of staff who acts as a user, and of a web view that a
//! phone opened.
//!
//! Such a session ends with the outer one, however and on whatever server that ends, because each
//! load also checks the outer one. In the store it has no owner. So it appears in nobody's list and
//! counts towards nobody's limit, and a release that does not know such sessions takes it for a
//! visitor's.
//!
//! The two name each other, and the inner one, the *child*, is live only while both links hold.
//! Requests and lists check both. Whatever ends an outer session also removes its children and
//! reports their ends, as far as it can: nothing depends on that.

use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use crate::id::SessionId;
use crate::name::{EntryName, Subject};
use crate::session::auth::identity::factors_of;
use crate::session::error::SessionError;
use crate::session::observe::event::EndCause;
use crate::session::request::handle::SessionHandle;
use crate::session::request::state::Live;
use crate::session::reserved::{self, ACTING, CODE, DEFAULTS, FACTORS, VIEWS, WITHIN};
use crate::session::retry;
use crate::session::sessions::Sessions;
use crate::session::timeouts::Defaults;
use crate::store::record::{NewRecord, Record};
use crate::store::{Change, Consistency, ErrorKind, Freshness, LoadOutcome, StoreError};
use crate::time::Timestamp;
use crate::token::{SessionSecret, SessionToken};

/// The time that a change may take to reach all nodes of a cluster, with the difference of their
/// clocks.
const LONGEST_LAG: Duration = Duration::from_secs(60);

/// A request looks for such a change this many times, over half a second.
const LOOKS: u32 = 10;
const BETWEEN_LOOKS: Duration = Duration::from_millis(50);

/// The entry of a session within another one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChildLink {
    pub(crate) outer: SessionId,
    /// The user whose pages the session shows.
    pub(crate) subject: Subject,
    /// The member of staff who acts as that user.
    pub(crate) actor: Option<Subject>,
    /// The time at which the owner of the outer session signed in.
    pub(crate) authenticated_at: Timestamp,
}

impl ChildLink {
    /// Returns whether the outer session names this one, whose id is `id`. Beginning and going back
    /// are each a single change of the outer session.
    pub(crate) fn is_confirmed_by(&self, outer: &Record, id: SessionId) -> bool {
        let owner = self.actor.as_ref().unwrap_or(&self.subject);
        outer.subject() == Some(owner.as_str()) && children_of(outer).contains(&id)
    }
}

/// The web views that a session names, the oldest first.
pub(crate) fn views_of(outer: &Record) -> Vec<SessionId> {
    reserved::read(outer, VIEWS).unwrap_or_default()
}

/// The session in which the owner of this one acts as somebody else.
pub(crate) fn impersonation_of(outer: &Record) -> Option<Impersonation> {
    reserved::read(outer, ACTING)
}

/// Returns the web views and the impersonation that a session names, live or not.
#[must_use]
pub fn children_of(outer: &Record) -> Vec<SessionId> {
    let acting = impersonation_of(outer).map(|acting| acting.session);
    views_of(outer).into_iter().chain(acting).collect()
}

impl SessionHandle {
    /// Creates a session within `outer`, with its timeouts and the time that it has left.
    pub(crate) async fn create_child(
        &self,
        outer: &Record,
        link: &ChildLink,
        secret: impl Fn() -> SessionSecret,
    ) -> Result<(SessionToken, Record), SessionError> {
        let lifetime = self.sessions().lifetime(outer);
        let timeouts = lifetime.timeouts_from(outer.last_seen_at());
        let mut entries = vec![
            reserved::entry(WITHIN, link)?,
            reserved::csrf_entry(Some(&link.subject))?,
        ];
        if let Some(defaults) = reserved::read::<Defaults>(outer, DEFAULTS) {
            entries.push(reserved::entry(DEFAULTS, &defaults)?);
        }
        // An impersonator's factors say nothing about the user.
        let factors = factors_of(outer);
        if link.actor.is_none() && !factors.is_empty() {
            entries.push(reserved::entry(FACTORS, &factors)?);
        }
        let new = || {
            let secret = secret();
            let reserved = reserved::of_anonymous(&secret, &self.inner.presented, None)?;
            let record = NewRecord::new(secret.hash(), timeouts).with_entries(reserved);
            Ok((secret, record.with_entries(entries.iter().cloned())))
        };
        self.sessions().create(new).await
    }
}

impl Sessions {
    /// Returns whether a session has no outer one, or that still holds it. If not, it ends as well.
    pub(crate) async fn is_linked(
        &self,
        live: &Live,
        freshness: Freshness,
    ) -> Result<bool, StoreError> {
        match &live.link {
            // Boxed, because it is rare, and would make the future of every request larger.
            Some(link) => Box::pin(self.ask_outer(live, link, freshness)).await,
            None => Ok(true),
        }
    }

    async fn ask_outer(
        &self,
        live: &Live,
        link: &ChildLink,
        freshness: Freshness,
    ) -> Result<bool, StoreError> {
        let facts = self.store().facts();
        let is_young = self.now() < live.record.created_at() + LONGEST_LAG;
        let may_lag = is_young && facts.consistency == Consistency::Eventual;
        let (mut freshness, mut looks) = (freshness, LOOKS);
        loop {
            match self.load(link.outer, freshness, None).await? {
                LoadOutcome::Live(outer) if link.is_confirmed_by(&outer, live.id) => {
                    return Ok(true);
                }
                // A copy may miss what another server changed a moment ago.
                LoadOutcome::Live(_) if freshness == Freshness::Any => {
                    freshness = Freshness::Source;
                }
                // A node may already have the new session, but not yet the change that names it.
                LoadOutcome::Live(_) if may_lag && looks > 0 => {
                    looks -= 1;
                    tokio::time::sleep(BETWEEN_LOOKS).await;
                }
                LoadOutcome::Live(_) if may_lag => {
                    let error = StoreError::new(facts.name, ErrorKind::Uncertain);
                    return Err(error.because("the outer session does not name this one yet"));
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
    /// ended here, because a child is created a moment before its outer session names it.
    pub(crate) async fn is_live(&self, id: SessionId, record: &Record) -> Result<bool, StoreError> {
        if self.is_overdue(record) {
            return Ok(false);
        }
        let Some(link) = reserved::read::<ChildLink>(record, WITHIN) else {
            return Ok(true);
        };
        let outer = self.found(link.outer).await?;
        Ok(outer.is_some_and(|outer| link.is_confirmed_by(&outer, id) && !self.is_overdue(&outer)))
    }

    /// Returns those of the children that an outer session names which have not ended on their own.
    pub(crate) async fn still_live(
        &self,
        children: Vec<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let records = join_all(children.iter().map(|id| self.found(*id))).await;
        let mut live = Vec::new();
        for (id, record) in children.into_iter().zip(records) {
            live.extend(record?.filter(|it| !self.is_overdue(it)).map(|_| id));
        }
        Ok(live)
    }

    /// Removes the children of a session that has ended, and reports their ends.
    pub(crate) async fn end_children_of(&self, outer: &Record) {
        self.end_children(children_of(outer), EndCause::WithOuter)
            .await;
    }

    /// Removes children that nobody can open any more, so it does not matter if this fails.
    pub(crate) async fn end_children(&self, children: Vec<SessionId>, cause: EndCause) {
        let end = async |id| {
            if let Ok(Some(record)) = self.found(id).await {
                let _ = self.end_alone(id, cause, Some(&record)).await;
            }
        };
        join_all(children.into_iter().map(end)).await;
    }

    /// Ends all children of a session but `kept`, and withdraws its code for one more.
    pub(crate) async fn end_other_children(
        &self,
        outer: SessionId,
        kept: SessionId,
    ) -> Result<(), SessionError> {
        let Some(record) = self.found(outer).await? else {
            return Ok(());
        };
        let (views, others): (Vec<_>, Vec<_>) =
            children_of(&record).into_iter().partition(|id| *id == kept);
        if others.is_empty() && record.get(CODE).is_none() {
            return Ok(());
        }
        let (name, text) = reserved::entry(VIEWS, &views)?;
        let change = Change::new()
            .set(name, text)
            .remove(EntryName::new(ACTING)?)
            .remove(EntryName::new(CODE)?);
        retry::apply(self.store(), outer, &change, &record).await?;
        self.end_children(others, EndCause::SignOutOthers).await;
        Ok(())
    }

    /// Records the use of a session as use of the outer one, which would otherwise end as idle. The
    /// next use repeats a step that fails.
    pub(crate) async fn touch_outer(&self, live: &Live) {
        if let Some(link) = &live.link {
            let touch = Change::new().touch();
            let _ = self.store().apply(link.outer, &touch, None).await;
        }
    }
}

/// The entry of a session whose owner acts as somebody else.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Impersonation {
    pub(crate) subject: Subject,
    pub(crate) session: SessionId,
}
