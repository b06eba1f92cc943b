//! The commit: one step that stores a request's changes to its session, before the head of the
//! response is sent.

use std::sync::Arc;
use std::sync::atomic::{Ordering, fence};
use std::time::Duration;

use futures_util::future::join;

use super::handle::SessionHandle;
use super::state::{CookieAction, LegacyCookie, State};
use super::verdict::{DeviceProof, Status};
use crate::id::SessionId;
use crate::session::error::SessionError;
use crate::session::observe::advice;
use crate::session::observe::event::{EndCause, EventKind};
use crate::session::stored::generation::Generation;
use crate::session::stored::live::Live;
use crate::session::stored::reserved;
use crate::store::record::{NewRecord, Record, Renewal, Revision};
use crate::store::{ApplyOutcome, Change, ErrorKind, LoadOutcome, StoreError};
use crate::token::{SessionSecret, SessionToken};

/// The outcome of a request's handler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandlerOutcome {
    /// The handler returned a response: its edits are committed.
    Answered,
    /// The handler failed with a server error or panicked: its edits are dropped.
    Failed,
}

/// The result of a commit, with everything that the response must tell the client.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Commit {
    /// The change to the client's cookie.
    pub cookie: CookieAction,
    /// The outcome of the commit.
    pub outcome: CommitOutcome,
    /// `true` if the handler used the session, or tried to. The response then depends on the
    /// cookie.
    pub was_used: bool,
    /// `true` if the handler has asked for a change of the session, even for one without effect,
    /// such as removing an entry that it could not see.
    pub was_written: bool,
    /// `true` if the request ends without a session, and could not begin one, so its writes are
    /// not stored: it has an access token, say, or its client may have a better cookie.
    pub is_transient: bool,
    /// `true` if a clone of the handle outlives the commit, for example in a streamed body. The
    /// response may then depend on the cookie, although the session has not been used yet.
    pub may_be_used_later: bool,
    /// `true` if the request changed entries of a session that the client already had. For as long
    /// as the store's cached [`copies`](crate::store::StoreFacts::copies) may miss the change, the
    /// client's requests should bypass the caches.
    pub has_changed: bool,
    /// The revision in which the request leaves its session, if the commit was successful.
    pub revision: Option<Revision>,
    /// `true` if somebody is signed in, or was at any time during the request. The response may
    /// then show that user's data.
    pub is_signed_in: bool,
    /// `true` if the client gets a signed token for its session, with which it can come back
    /// without a cookie.
    pub has_token: bool,
    /// The longest time for which the client's session can last, if the commit was successful and
    /// there is a session.
    pub lasts: Option<Duration>,
    /// `true` if the request has a cookie of the [former session system](crate::Adoption), and the
    /// response has to remove it.
    pub removes_former_cookie: bool,
    /// `true` if the request lacks the bound cookie that its session requires.
    pub is_unproven: bool,
    /// After a sign-in, if sessions are bound to their devices: the challenge with which the
    /// browser can register its key.
    pub binding_challenge: Option<String>,
}

impl Commit {
    /// The commit of a request that has not touched its session.
    pub(super) const fn unused(may_be_used_later: bool) -> Self {
        Self {
            cookie: CookieAction::Keep,
            outcome: CommitOutcome::Done,
            was_used: false,
            was_written: false,
            is_transient: false,
            may_be_used_later,
            has_changed: false,
            revision: None,
            is_signed_in: false,
            has_token: false,
            lasts: None,
            removes_former_cookie: false,
            is_unproven: false,
            binding_challenge: None,
        }
    }
}

/// The outcome of a commit.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum CommitOutcome {
    /// All pending changes are stored, or there were none.
    Done,
    /// The session ended while the request was in progress; its writes were refused.
    Ended,
    /// The store failed. The pending changes are not stored, or it is unknown whether they are.
    Failed(Arc<StoreError>),
}

impl SessionHandle {
    /// Commits the request: stores pending edits, the use of the session, the first presentation of
    /// a secret, and an automatic renewal if one is due. Adapters call this once, when the handler
    /// is done.
    ///
    /// After a handler that failed, edits and automatic renewals are dropped. The presentation is
    /// still recorded, and the response still carries the cookie of an operation that took effect
    /// immediately, such as a sign-in.
    ///
    /// ```
    /// # use session_core::adapter::{CookieAction, HandlerOutcome};
    /// # test_example::visitor(async |session| {
    /// session.insert("language", &"de").await?;
    /// let commit = session.commit(HandlerOutcome::Answered).await;
    /// // The response has to set the cookie of the new session:
    /// assert!(matches!(commit.cookie, CookieAction::Set { .. }));
    /// # Ok(()) });
    /// ```
    pub async fn commit(&self, handler: HandlerOutcome) -> Commit {
        if let Some(commit) = self.commit_unopened().or_else(|| self.commit_now(handler)) {
            return commit;
        }
        // Boxed, so that a request that only reads does not have to hold this future.
        Box::pin(self.commit_changes(handler)).await
    }

    /// Commits a request whose session was never opened. Returns `None` if it was.
    fn commit_unopened(&self) -> Option<Commit> {
        if self.inner.is_opened() {
            return None;
        }
        // Read before the claim, so that a task that uses its clone and drops it shows in either.
        let may_be_used_later = Arc::strong_count(&self.inner) > 1;
        fence(Ordering::Acquire);
        let is_first = self.inner.claim();
        is_first.then(|| Commit::unused(may_be_used_later))
    }

    /// Commits the request if there is nothing to store, or only edits that the store takes without
    /// waiting. Returns `None` otherwise, and while an immediate operation is in progress.
    fn commit_now(&self, handler: HandlerOutcome) -> Option<Commit> {
        self.state(|state| {
            if state.leaves_tokens_valid
                && handler == HandlerOutcome::Answered
                && state.live().is_some()
            {
                advice::tokens_were_left_valid();
            }

            let is_done = !self.is_operating()
                && state.live().is_none_or(|live| self.has_nothing_due(live))
                && state.confirmed.is_none()
                && (state.pending.is_empty()
                    || handler == HandlerOutcome::Answered && self.write_now(state));
            is_done.then(|| {
                state.committed = true;
                self.commit_result(state, CommitOutcome::Done)
            })
        })
    }

    /// Stores the pending edits. Returns `false`, and leaves them pending, if the store declines.
    fn write_now(&self, state: &mut State) -> bool {
        let Status::Live(live) = &state.status else {
            return false;
        };
        state.pending.set_presented(live.presented_secret());
        let applied = self.sessions().store().apply_now(live.id, &state.pending);
        state.pending.set_presented(None);
        let (id, Some(record)) = (live.id, applied) else {
            return false;
        };
        state.pending = Change::new();
        state.has_changed = true;
        state.refresh(id, record);
        true
    }

    async fn commit_changes(&self, handler: HandlerOutcome) -> Commit {
        let _guard = self.lock_operations().await;
        let answered = handler == HandlerOutcome::Answered;
        let live = self.state(|state| {
            // An edit that another task makes from now on would miss the commit.
            state.committed = true;
            if !answered {
                state.pending = Change::new();
            }
            state.live().cloned()
        });
        let lacks_factor = self.state(|state| {
            state
                .confirmed
                .as_ref()
                .is_some_and(|form| !form.is_complete)
        });
        let written = match &live {
            _ if answered && lacks_factor => Err(SessionError::Ended),
            Some(live) if live.record.predecessor().is_none() => self.write(live, answered).await,
            // Rare paths are boxed to keep this future small: every request that writes copies it.
            Some(live) => Box::pin(self.settle_predecessor_after(self.write(live, answered))).await,
            None => Box::pin(self.store_pending()).await,
        };
        let outcome = match written {
            Ok(()) => CommitOutcome::Done,
            Err(error @ SessionError::Ended) => {
                self.record_refusal(error, live.map(|live| live.id));
                CommitOutcome::Ended
            }
            Err(SessionError::Store(error)) => CommitOutcome::Failed(error),
            // A write that the handle accepted returns no other error.
            Err(_) => CommitOutcome::Failed(Arc::new(StoreError::new(
                self.sessions().store().facts().name,
                ErrorKind::Unavailable,
            ))),
        };
        self.state(|state| self.commit_result(state, outcome))
    }

    fn commit_result(&self, state: &State, outcome: CommitOutcome) -> Commit {
        let is_done = matches!(outcome, CommitOutcome::Done);

        // Read before `was_used`, so that a task that uses its clone and drops it shows in either.
        let may_be_used_later = Arc::strong_count(&self.inner) > 1;
        fence(Ordering::Acquire);
        let was_used = self.was_used();

        if !was_used || !state.is_loaded() {
            self.opened().missed_commit.store(true, Ordering::Relaxed);
        }

        let live = state.live().filter(|_| is_done && was_used);
        Commit {
            cookie: state.cookie.clone(),
            // Both times are the store's.
            lasts: live.map(|live| live.record.deadline().since(live.record.last_seen_at())),
            outcome,
            was_used,
            was_written: state.was_written,
            is_transient: matches!(state.status, Status::Transient),
            may_be_used_later,
            has_changed: state.has_changed,
            revision: live.map(|live| live.record.revision()),
            is_signed_in: state.saw_subject,
            has_token: state.has_token,
            is_unproven: state.device_proof == DeviceProof::Missing,
            binding_challenge: self.binding_challenge(state),
            removes_former_cookie: state.legacy_cookie == LegacyCookie::Removed,
        }
    }

    /// Stores pending edits immediately.
    ///
    /// ```
    /// # test_example::visitor(async |session| {
    /// session.insert("step", &2).await?;
    /// session.save().await?; // before slow work, or so that another request sees it
    /// assert!(session.id().await?.is_some());
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::Ended`]; [`SessionError::Superseded`]; the store's failure.
    pub async fn save(&self) -> Result<(), SessionError> {
        self.load().await?;
        if self.has_nothing_to_save() {
            return Ok(());
        }
        self.run_uncancellable(|session| async move { session.save_now().await })
            .await
    }

    /// Returns whether [`SessionHandle::save`] has nothing to do. An immediate operation that is
    /// in progress may still leave something.
    fn has_nothing_to_save(&self) -> bool {
        let is_open = |state: &State| state.status.require_writable().is_ok();
        self.state(|state| !self.is_operating() && is_open(state) && !state.pending.has_edits())
    }

    pub(crate) async fn save_now(&self) -> Result<(), SessionError> {
        self.state(|state| state.status.require_writable())?;
        let id = self.state(|state| state.live().map(|live| live.id));
        self.store_pending()
            .await
            .map_err(|error| self.record_refusal(error, id))
    }

    /// Records the end of the session `id` if `error` reports it.
    pub(crate) fn record_refusal(
        &self,
        error: SessionError,
        id: Option<SessionId>,
    ) -> SessionError {
        if let (SessionError::Ended, Some(id)) = (&error, id) {
            self.state(|state| state.mark_ended(id));
            self.sessions()
                .report(EventKind::WriteRefused, Some(id), None);
        }
        error
    }

    async fn write(&self, live: &Live, answered: bool) -> Result<(), SessionError> {
        let mut change = self.state(|state| std::mem::take(&mut state.pending));
        // Only lost edits are worth an error: the next request repeats everything else.
        let matters = change.has_edits();
        let is_due = answered && self.is_renewal_due(live, self.sessions().now());
        let renewal = live.own.as_ref().filter(|_| is_due);
        let renewal = renewal.map(SessionSecret::next);
        if let Some(secret) = &renewal {
            change = self.with_soft_renewal(change, live, secret)?;
        }
        change = self.with_use(change, live);
        if change.is_empty() {
            return Ok(());
        }
        match self.apply(live, change).await {
            Ok(record) => {
                if let Some(secret) = renewal {
                    self.take_renewal(live.id, secret, &record);
                }
            }
            Err(error) if matters => return Err(error),
            Err(SessionError::Ended) => self.state(|state| state.mark_ended(live.id)),
            Err(_) => {}
        }
        Ok(())
    }

    /// Adds a renewal that revokes no earlier cookie. The store may decline it.
    pub(crate) fn with_soft_renewal(
        &self,
        change: Change,
        live: &Live,
        secret: &SessionSecret,
    ) -> Result<Change, SessionError> {
        let change = change.renew(Renewal {
            issue: secret.hash(),
            replaces: live.secret,
            soft: true,
        });
        reserved::with_current_cookie(change, &live.record, &self.opened().presented)
    }

    /// Sends the secret of a soft renewal to the client. Returns `false` if the store declined it.
    pub(crate) fn take_renewal(
        &self,
        id: SessionId,
        secret: SessionSecret,
        record: &Record,
    ) -> bool {
        let is_issued = record.slots().any(|slot| slot.hash == secret.hash());
        if is_issued {
            self.state(|state| state.issue(SessionToken { id, secret }, record.clone()));
            self.sessions()
                .report_for_record(EventKind::Renewed, id, record);
        }
        is_issued
    }

    /// Stores pending edits in the existing session, or in a new one.
    pub(crate) async fn store_pending(&self) -> Result<(), SessionError> {
        let (status, pending) = self.state(|state| match state.status {
            // Only this request sees these edits, so they must stay pending.
            Status::Transient => (Status::Transient, Change::new()),
            _ => (state.status.clone(), std::mem::take(&mut state.pending)),
        });
        if !pending.has_edits() {
            return Ok(());
        }
        let stored = match status {
            Status::Live(live) => {
                let change = self.with_use(pending.clone(), &live);
                self.apply(&live, change).await.map(drop)
            }
            Status::Empty => self.create(&pending).await,
            Status::Ended => Err(SessionError::Ended),
            Status::NotLoaded | Status::AwaitingProof | Status::Transient | Status::Superseded => {
                Ok(())
            }
        };
        if stored.is_err() {
            // The edits are pending again, ahead of those that were made since.
            self.state(|state| {
                let before = pending.with_new_revision();
                state.pending = before.followed_by(&state.pending);
            });
        }
        stored
    }

    /// Applies a change to this request's session, and keeps the resulting record.
    pub(crate) async fn apply(&self, live: &Live, change: Change) -> Result<Record, SessionError> {
        let sessions = self.sessions();
        match sessions
            .apply_in_group(live.id, &change, &live.record)
            .await?
        {
            // The store cannot refuse a secret that later renewals have pushed out of the record.
            ApplyOutcome::Applied { previous, .. }
                if previous.revision() != live.record.revision()
                    && live.generation() < Generation::of(&previous) =>
            {
                Err(SessionError::Ended)
            }
            ApplyOutcome::Applied { record, .. } => {
                if change.touches() {
                    Box::pin(self.sessions().touch_parent(live)).await;
                }
                self.state(|state| {
                    state.has_changed |= change.has_edits();
                    state.refresh(live.id, record.clone());
                });
                Ok(record)
            }
            ApplyOutcome::Absent => Err(SessionError::Ended),
            ApplyOutcome::Conflict => Err(SessionError::Conflict),
        }
    }

    /// Creates an anonymous session with the entries that `pending` sets, if it sets any.
    async fn create(&self, pending: &Change) -> Result<(), SessionError> {
        let edits = pending.edits().iter();
        let mut entries: Vec<_> = edits
            .filter_map(|(name, value)| Some((name.clone(), value.clone()?)))
            .collect();
        if entries.is_empty() {
            return Ok(());
        }
        let sessions = self.sessions();
        sessions.require_key()?;
        let orphaned = self.state(|state| state.orphaned.as_ref().map(|(id, _)| *id));

        let expiry = self.state(|state| state.visitor_expiry);
        let timeouts = expiry.map_or(sessions.shared.visitor_timeouts, |expiry| expiry.timeouts);
        if expiry.is_some_and(|expiry| !expiry.outlives_browser) {
            entries.push(reserved::entry(reserved::BROWSER_SESSION, &true)?);
        }
        let new = || {
            let secret = SessionSecret::generate();
            let reserved = reserved::of_anonymous(&secret, &self.opened().presented, orphaned)?;
            let record = NewRecord::new(secret.hash(), timeouts);
            let record = record.with_entries(entries.iter().cloned());
            Ok((secret, record.with_entries(reserved)))
        };
        let (token, record) = sessions.create(new).await?;
        let id = token.id;
        self.state(|state| state.begin(token, record));
        sessions.report(EventKind::Created, Some(id), None);
        Ok(())
    }

    /// Runs a write that records the use of this session, and meanwhile loads the session that this
    /// one replaces. Once the presentation of a secret is recorded, it ends that session, and only
    /// then removes the link to it: so the next request repeats a step that fails.
    pub(crate) async fn settle_predecessor_after<T>(
        &self,
        write: impl Future<Output = Result<T, SessionError>>,
    ) -> Result<T, SessionError> {
        let is_presented =
            |live: &&Live| live.record.was_presented() || live.unrecorded_presentation().is_some();
        let replaced = self.state(|state| state.live().filter(is_presented)?.record.predecessor());
        let Some(id) = replaced else {
            return write.await;
        };
        let sessions = self.sessions();
        let (written, loaded) = join(write, sessions.load_unchecked(id)).await;
        let written = written?;
        if let (Ok(live), Ok(loaded)) = (self.loaded(), loaded)
            && live.record.was_presented()
            && live.record.predecessor().is_some()
        {
            let has_ended = match loaded {
                LoadOutcome::Live(record) => {
                    let ended = sessions.end_chain(id, &record, EndCause::Replaced);
                    ended.await.is_ok()
                }
                LoadOutcome::Ended(_) | LoadOutcome::Absent => true,
            };
            if has_ended {
                let _ = self.apply(&live, Change::new().settle_predecessor()).await;
            }
        }
        Ok(written)
    }
}
