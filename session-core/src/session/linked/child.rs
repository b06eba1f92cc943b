//! Child sessions: an impersonation, whose parent is the impersonator's own session, and a web
//! view, whose parent is the session of the phone that opened it.
//!
//! A child ends with its parent, however and on whatever server that ends, because each load also
//! checks the parent. In the store a child has no owner. So it appears in nobody's list and counts
//! towards nobody's limit, and a release that does not know such sessions takes it for a visitor's.
//!
//! The two name each other, and the child is live only while both links hold.
//! Requests and lists check both. Whatever ends a parent session also removes its children and
//! reports their ends, as far as it can: nothing depends on that.

use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use crate::id::SessionId;
use crate::name::{EntryName, Subject};
use crate::session::auth::identity::factors_in;
use crate::session::error::SessionError;
use crate::session::observe::event::EndCause;
use crate::session::request::handle::SessionHandle;
use crate::session::request::state::Live;
use crate::session::reserved::{self, CODE, DEFAULTS, FACTORS, IMPERSONATION, PARENT, VIEWS};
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

/// A request polls for such a change this many times, over half a second.
const RETRIES: u32 = 10;
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// The entry that links a child session to its parent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChildLink {
    #[serde(rename = "outer")]
    pub(crate) parent: SessionId,
    /// The user whose pages the session shows.
    pub(crate) subject: Subject,
    /// The impersonator of that user, if any.
    pub(crate) actor: Option<Subject>,
    /// The time at which the owner of the parent session signed in.
    pub(crate) authenticated_at: Timestamp,
}

impl ChildLink {
    /// Returns whether the parent session names this one, whose id is `id`. Starting and stopping
    /// an impersonation are each a single change of the parent session.
    pub(crate) fn is_confirmed_by(&self, parent: &Record, id: SessionId) -> bool {
        let owner = self.actor.as_ref().unwrap_or(&self.subject);
        parent.subject() == Some(owner.as_str()) && children_of(parent).contains(&id)
    }
}

/// The web views that a session names, the oldest first.
pub(crate) fn views_of(parent: &Record) -> Vec<SessionId> {
    reserved::read(parent, VIEWS).unwrap_or_default()
}

/// The impersonation that a session names.
pub(crate) fn impersonation_of(parent: &Record) -> Option<Impersonation> {
    reserved::read(parent, IMPERSONATION)
}

/// Returns the web views and the impersonation that a session names, live or not.
#[must_use]
pub fn children_of(parent: &Record) -> Vec<SessionId> {
    let impersonation = impersonation_of(parent).map(|impersonation| impersonation.session);
    views_of(parent).into_iter().chain(impersonation).collect()
}

impl SessionHandle {
    /// Creates a child session of `parent`, with the parent's timeouts and the time that it has
    /// left.
    pub(crate) async fn create_child(
        &self,
        parent: &Record,
        link: &ChildLink,
        secret: impl Fn() -> SessionSecret,
    ) -> Result<(SessionToken, Record), SessionError> {
        let lifetime = self.sessions().lifetime(parent);
        let timeouts = lifetime.timeouts_from(parent.last_seen_at());
        let mut entries = vec![
            reserved::entry(PARENT, link)?,
            reserved::csrf_entry(Some(&link.subject))?,
        ];
        if let Some(defaults) = reserved::read::<Defaults>(parent, DEFAULTS) {
            entries.push(reserved::entry(DEFAULTS, &defaults)?);
        }
        // An impersonator's factors say nothing about the user. Confirmations stay with the cookie.
        let factors = factors_in(parent, FACTORS);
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
        let parent = self.find_live(link.parent).await?;
        Ok(parent.is_some_and(|parent| {
            link.is_confirmed_by(&parent, id) && !self.has_timed_out(&parent)
        }))
    }

    /// Returns those of the children that a parent session names which have not ended on their own.
    pub(crate) async fn still_live(
        &self,
        children: Vec<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let records = join_all(children.iter().map(|id| self.find_live(*id))).await;
        let mut live = Vec::new();
        for (id, record) in children.into_iter().zip(records) {
            live.extend(record?.filter(|it| !self.has_timed_out(it)).map(|_| id));
        }
        Ok(live)
    }

    /// Removes the children of a session that has ended, and reports their ends.
    pub(crate) async fn end_children_of(&self, parent: &Record) {
        self.end_children(children_of(parent), EndCause::WithOuter)
            .await;
    }

    /// Removes children that nobody can open any more, so it does not matter if this fails.
    pub(crate) async fn end_children(&self, children: Vec<SessionId>, cause: EndCause) {
        let end = async |id| {
            if let Ok(Some(record)) = self.find_live(id).await {
                let _ = self.end_alone(id, cause, Some(&record)).await;
            }
        };
        join_all(children.into_iter().map(end)).await;
    }

    /// Ends all children of a session but `kept`, and withdraws its code for one more.
    pub(crate) async fn end_other_children(
        &self,
        parent: SessionId,
        kept: SessionId,
    ) -> Result<(), SessionError> {
        let Some(record) = self.find_live(parent).await? else {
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
            .remove(EntryName::new(IMPERSONATION)?)
            .remove(EntryName::new(CODE)?);
        retry::apply(self.store(), parent, &change, &record).await?;
        self.end_children(others, EndCause::SignOutOthers).await;
        Ok(())
    }

    /// Records the use of a session as use of the parent, which would otherwise end as idle. The
    /// next use repeats a step that fails.
    pub(crate) async fn touch_parent(&self, live: &Live) {
        if let Some(link) = &live.link {
            let touch = Change::new().touch();
            let _ = self.store().apply(link.parent, &touch, None).await;
        }
    }
}

/// The entry of a session whose owner impersonates somebody else.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Impersonation {
    pub(crate) subject: Subject,
    pub(crate) session: SessionId,
}
