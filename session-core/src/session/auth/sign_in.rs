//! Signing in, which always creates a new session with a new id and a new secret.

use std::collections::BTreeMap;
use std::time::Duration;

use super::keep::{Keep, shown};
use crate::id::SessionId;
use crate::limits::{SignInLimit, Timeouts};
use crate::name::{EntryName, Subject};
use crate::session::error::SessionError;
use crate::session::linked::provider::ProviderSession;
use crate::session::observe::event::{EndCause, EventKind};
use crate::session::request::handle::SessionHandle;
use crate::session::request::state::Live;
use crate::session::reserved::{self, DEFAULTS, PROVIDER};
use crate::session::retry::Attempts;
use crate::store::record::{NewRecord, Record};
use crate::store::{Applied, Change, ErrorKind, Freshness, LoadOutcome, SignInOutcome, StoreError};
use crate::ticket::Ticket;
use crate::token::{SessionSecret, SessionToken};
use crate::value::JsonText;

/// The settings of a sign-in.
///
/// ```
/// # use session_core::{Keep, SessionError, Sessions, SignIn};
/// # use session_core::adapter::Presented;
/// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
/// let sessions = Sessions::new(store_memory::MemoryStore::new());
/// let session = sessions.open(Presented::nothing());
/// let user_id = 17; // from your database
/// let ticket = sessions.begin_sign_in(user_id).await?;
/// // … only now read the password hash, and verify the password …
/// session.sign_in(SignIn::new(ticket).keep(Keep::All).label("browser", "Firefox")).await?;
/// assert_eq!(session.subject().await?.as_deref(), Some("17"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// # })?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct SignIn {
    ticket: Ticket,
    keep: Keep,
    limit: Option<Option<SignInLimit>>,
    timeouts: Option<Timeouts>,
    labels: BTreeMap<String, String>,
    any_origin: bool,
    is_remembered: bool,
    provider: Option<ProviderSession>,
}

impl SignIn {
    /// Creates a sign-in with a ticket of
    /// [`Sessions::begin_sign_in`](crate::Sessions::begin_sign_in), which was taken before the
    /// password hash was read.
    ///
    /// ```
    /// # use session_core::SignIn;
    /// # test_example::visitor(async |session| {
    /// # let user_id = 17;
    /// let ticket = session.sessions().begin_sign_in(user_id).await?;
    /// // … only now read the password hash, and verify the password …
    /// session.sign_in(SignIn::new(ticket)).await?;
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub const fn new(ticket: Ticket) -> Self {
        Self {
            ticket,
            keep: Keep::All,
            limit: None,
            timeouts: None,
            labels: BTreeMap::new(),
            any_origin: false,
            is_remembered: false,
            provider: None,
        }
    }

    /// Accepts a request that does not come from the application's own pages. Use this for a
    /// request that an identity provider redirected here, after checking its `state` against this
    /// very session.
    ///
    /// ```
    /// # use session_core::SignIn;
    /// # test_example::visitor(async |session| {
    /// # let ticket = session.sessions().begin_sign_in("alice").await?;
    /// // The identity provider has redirected the browser here, and `state` is that of this session:
    /// session.sign_in(SignIn::new(ticket).from_any_origin()).await?;
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub fn from_any_origin(self) -> Self {
        Self {
            any_origin: true,
            ..self
        }
    }

    /// Sets the entries to copy from the previous session. The default is all of them.
    ///
    /// ```
    /// # use session_core::{Keep, SignIn};
    /// # test_example::visitor(async |session| {
    /// # let ticket = session.sessions().begin_sign_in("alice").await?;
    /// session.insert("cart", &["tea"]).await?;
    /// session.insert("survey", &"page 2").await?;
    /// session.sign_in(SignIn::new(ticket).keep(Keep::Keys(vec!["cart".to_owned()]))).await?;
    /// assert_eq!(session.names().await?, ["cart"]);
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub fn keep(self, keep: Keep) -> Self {
        Self { keep, ..self }
    }

    /// Sets a limit on concurrent sessions, instead of that of [`Sessions`](crate::Sessions).
    ///
    /// ```
    /// # use session_core::{LimitPolicy, SignIn, SignInLimit};
    /// # use std::num::NonZeroUsize;
    /// # test_example::visitor(async |session| {
    /// # let ticket = session.sessions().begin_sign_in("alice").await?;
    /// let one = SignInLimit { max: NonZeroUsize::MIN, policy: LimitPolicy::Refuse };
    /// session.sign_in(SignIn::new(ticket).limit(Some(one))).await?; // administrators use one device at a time
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub fn limit(self, limit: Option<SignInLimit>) -> Self {
        Self {
            limit: Some(limit),
            ..self
        }
    }

    /// Remembers the browser for `life`, without an idle timeout: "remember me". Without this, the
    /// browser forgets the cookie when it is closed, and the timeouts of
    /// [`Sessions`](crate::Sessions) apply.
    ///
    /// ```
    /// # use session_core::SignIn;
    /// # use std::time::Duration;
    /// # test_example::visitor(async |session| {
    /// # let ticket = session.sessions().begin_sign_in("alice").await?;
    /// # let remember_me = true;
    /// let mut sign_in = SignIn::new(ticket);
    /// if remember_me {
    ///     sign_in = sign_in.remember(Duration::from_secs(30 * 24 * 60 * 60));
    /// }
    /// session.sign_in(sign_in).await?;
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub fn remember(self, life: Duration) -> Self {
        Self {
            is_remembered: true,
            timeouts: Some(Timeouts::new(life).without_idle()),
            ..self
        }
    }

    /// Sets the timeouts, instead of those of [`Sessions`](crate::Sessions).
    ///
    /// ```
    /// # use session_core::{SignIn, Timeouts};
    /// # use std::time::Duration;
    /// # test_example::visitor(async |session| {
    /// # let ticket = session.sessions().begin_sign_in("alice").await?;
    /// let hour = Duration::from_secs(60 * 60);
    /// let timeouts = Timeouts::new(8 * hour).with_idle(hour / 4);
    /// session.sign_in(SignIn::new(ticket).timeouts(timeouts)).await?;
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub fn timeouts(self, timeouts: Timeouts) -> Self {
        Self {
            timeouts: Some(timeouts),
            ..self
        }
    }

    /// Lets the identity provider end the session later, by the claims of its ID token: see
    /// [`Sessions::sign_out_by_provider`](crate::Sessions::sign_out_by_provider).
    ///
    /// ```
    /// # use session_core::{ProviderSession, SignIn};
    /// # test_example::visitor(async |session| {
    /// # let ticket = session.sessions().begin_sign_in("alice").await?;
    /// // The claims of the ID token:
    /// let names = ProviderSession::new("https://login.example.com", Some("248289761001"), Some("08a5019c"));
    /// session.sign_in(SignIn::new(ticket).provider(names)).await?;
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub fn provider(self, session: ProviderSession) -> Self {
        Self {
            provider: Some(session),
            ..self
        }
    }

    /// Adds a label for the list of devices, such as the browser's name. At most 255 bytes of the
    /// value are kept.
    ///
    /// ```
    /// # use session_core::SignIn;
    /// # test_example::visitor(async |session| {
    /// # let ticket = session.sessions().begin_sign_in("alice").await?;
    /// session.sign_in(SignIn::new(ticket).label("device", "Firefox on Linux")).await?;
    /// let devices = session.devices().await?;
    /// assert_eq!(devices[0].labels["device"], "Firefox on Linux");
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub fn label(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        let mut value = value.into();
        let end = (0..=255).rev().find(|end| value.is_char_boundary(*end));
        value.truncate(end.unwrap_or(0));
        self.labels.insert(name.into(), value);
        self
    }
}

impl SessionHandle {
    /// Signs the ticket's subject in: creates a new session, with the entries to keep as this
    /// handle shows them, and sends its cookie with the response.
    ///
    /// The sign-in does not depend on the previous session: if that cannot be loaded, it is left
    /// alone. Otherwise the previous session stays live, with its old rights, until the new cookie
    /// is first presented, so that a lost response loses nothing. A previous session of another
    /// subject is destroyed immediately. Entries are only copied from a session that still exists,
    /// or that another sign-in of this client has replaced: after a sign-out they are gone.
    ///
    /// ```
    /// # use session_core::SignIn;
    /// # test_example::visitor(async |session| {
    /// let user_id = 17; // from your database
    /// let ticket = session.sessions().begin_sign_in(user_id).await?;
    /// // … only now read the password hash, and verify the password …
    /// session.sign_in(SignIn::new(ticket)).await?;
    /// assert_eq!(session.subject().await?.as_deref(), Some("17"));
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::CrossOrigin`] if nothing shows that the request comes from the application's
    /// own pages, or if it is a prefetch; [`SessionError::Revoked`] if the ticket is too old or its
    /// subject has been signed out since, everywhere or by the provider;
    /// [`SessionError::LimitReached`]; [`SessionError::Committed`]; the store's failure, after
    /// which nobody is signed in.
    #[doc(alias = "login")]
    pub async fn sign_in(&self, sign_in: SignIn) -> Result<(), SessionError> {
        if !sign_in.any_origin {
            self.refuse_prefetch()?;
            self.require_same_origin(None).await?;
        }
        let _ = self.load().await;
        self.immediately(|session| async move {
            let subject = sign_in.ticket.subject().clone();
            let signed_in = session.sign_in_now(sign_in).await;
            if let Err(SessionError::Revoked | SessionError::LimitReached) = signed_in {
                let sessions = session.sessions();
                sessions.report(EventKind::SignInRefused, None, Some(subject.as_str()));
            }
            signed_in
        })
        .await
    }

    async fn sign_in_now(&self, sign_in: SignIn) -> Result<(), SessionError> {
        if self.state(|state| state.committed) {
            return Err(SessionError::Committed);
        }
        let sessions = self.sessions();
        // Before the session exists, so that the provider can end it from its first moment on.
        let (ticket, mut logouts) = (&sign_in.ticket, Vec::new());
        if let Some(names) = &sign_in.provider {
            logouts = sessions.check_logouts(names, ticket, None).await?;
            let life = sign_in.timeouts.unwrap_or(sessions.timeouts()).absolute();
            sessions.index(names, ticket.subject(), life).await?;
        }
        let mut before = self.before(&sign_in);
        let mut admitted = self.admit(&sign_in, &before).await;
        if matches!(admitted, Err(SessionError::LimitReached))
            && self.expire_overdue(ticket.subject()).await
        {
            admitted = self.admit(&sign_in, &before).await;
        }
        if let Err(SessionError::Store(error)) = &admitted
            && error.is_for_want_of_room()
            && before.has_entries()
        {
            // Entries of the previous session, perhaps planted, must not prevent a sign-in.
            before.source = None;
            before.pending = Change::new();
            admitted = self.admit(&sign_in, &before).await;
        }
        let (token, record) = admitted.inspect_err(|_| {
            self.state(|state| {
                state.pending = before.pending.clone().followed_by(&state.pending);
            });
        })?;
        let live = Live::new(&token, record);
        let kept = self.with_present_entries(&sign_in, &before, &live).await;
        let valid = match &sign_in.provider {
            Some(names) => sessions.check_logouts(names, ticket, Some(&logouts)).await,
            None => Ok(Vec::new()),
        };
        let record = match valid.and(kept) {
            Ok(record) => record,
            Err(error) => {
                // Nobody has the secret of the new session, so it would only be in the way.
                let _ = self.sessions().end(live.id, EndCause::Replaced, None).await;
                return Err(match error {
                    SessionError::Ended => SessionError::Revoked,
                    error => error,
                });
            }
        };
        self.sessions()
            .report_of(EventKind::SignedIn, live.id, &record);
        self.state(|state| {
            state.adopt(token, record);
            state.is_new = true;
        });
        for id in before.ends {
            // If this fails, the next request ends the sessions that are left.
            let _ = self.sessions().end_replaced(id).await;
        }
        Ok(())
    }

    /// Asks the store to admit a new session. If the outcome of an attempt is unknown, the next one
    /// uses a new id.
    async fn admit(
        &self,
        sign_in: &SignIn,
        before: &Previous,
    ) -> Result<(SessionToken, Record), SessionError> {
        let sessions = self.sessions();
        let timeouts = sign_in.timeouts.unwrap_or(sessions.timeouts());
        let limit = sign_in.limit.unwrap_or(sessions.shared.limit);
        let kept = before.entries(sign_in, before.source.as_ref().map(|live| &live.record));
        let store = sessions.store();
        let subject = sign_in.ticket.subject();
        let shard = store.facts().sharding.shard_of(subject);
        let mut ticket = sign_in.ticket.clone();
        let mut failure = StoreError::new(store.facts().name, ErrorKind::Unavailable);
        let mut attempts = Attempts::new(store.facts());
        loop {
            // New in each attempt: an earlier one whose answer was lost may have taken the id.
            let token = SessionToken {
                id: SessionId::generate(shard),
                secret: SessionSecret::generate(),
            };
            let record = NewRecord::new(token.secret.hash(), timeouts)
                .with_entries(kept.iter().cloned())
                .with_entries(reserved::of_sign_in(
                    subject,
                    &token.secret,
                    &self.inner.presented,
                    &sign_in.labels,
                    sign_in.is_remembered,
                )?)
                .with_entries(match &sign_in.provider {
                    Some(names) => Some(reserved::entry(PROVIDER, names)?),
                    None => None,
                })
                .with_entries(match sign_in.timeouts {
                    Some(_) => None,
                    None => Some(reserved::entry(
                        DEFAULTS,
                        &sessions.defaults(&self.inner.presented),
                    )?),
                })
                .with_predecessor(before.replaces);
            match attempts
                .call(store.sign_in(&ticket, token.id, &record, limit))
                .await
            {
                Ok(SignInOutcome::Admitted { record, ended }) => {
                    // The store has ended them already, in the same step, so they are only reported
                    // here.
                    let cause = EventKind::Destroyed(EndCause::Limit);
                    for id in ended {
                        sessions.report(cause, Some(id), Some(subject.as_str()));
                    }
                    return Ok((token, record));
                }
                Ok(SignInOutcome::Revoked) => return Err(SessionError::Revoked),
                Ok(SignInOutcome::LimitReached) => return Err(SessionError::LimitReached),
                Ok(SignInOutcome::Exists) => {}
                // If this attempt created a session, the next attempt ends it.
                Err(error) if error.applied() == Applied::Unknown => {
                    ticket = ticket.next_attempt();
                    failure = error;
                }
                Err(error) => return Err(error.into()),
            }
            if !attempts.again() {
                return Err(failure.into());
            }
        }
    }

    /// Ends the user's sessions that have run out of shortened timeouts, which the store still
    /// counts towards the limit. Returns whether there were any.
    async fn expire_overdue(&self, user: &Subject) -> bool {
        let sessions = self.sessions();
        let mut has_room = false;
        for (id, record) in sessions.store().sessions_of(user).await.unwrap_or_default() {
            if sessions.is_overdue(&record) && sessions.governs(&record, &self.inner.presented) {
                has_room |= matches!(sessions.expire(id).await, Ok(LoadOutcome::Absent));
            }
        }
        has_room
    }

    /// Checks the previous session again, now that the new one exists. Its entries may have changed
    /// in the meantime. If it was signed out, none of its entries are kept.
    async fn with_present_entries(
        &self,
        sign_in: &SignIn,
        before: &Previous,
        live: &Live,
    ) -> Result<Record, SessionError> {
        let Some(source) = &before.source else {
            return Ok(live.record.clone());
        };
        let store = self.sessions().store();
        let mut loaded = store.load(source.id, Freshness::Source).await;
        if loaded.is_err() {
            loaded = store.load(source.id, Freshness::Source).await;
        }
        let present = match loaded {
            Ok(LoadOutcome::Live(present))
                if present.entries_block() == source.record.entries_block() =>
            {
                return Ok(live.record.clone());
            }
            // Another sign-in of this client was faster.
            Ok(LoadOutcome::Ended(ended)) if ended.secrets.contains(&source.secret) => {
                return Ok(live.record.clone());
            }
            Ok(LoadOutcome::Live(present)) => Some(present),
            Ok(LoadOutcome::Ended(_) | LoadOutcome::Absent) | Err(_) => None,
        };
        let set = |change: Change, (name, text)| change.set(name, text);
        let entries = before.entries(sign_in, present.as_ref()).into_iter();
        self.apply(live, entries.fold(Change::new().clear(), set))
            .await
    }

    fn before(&self, sign_in: &SignIn) -> Previous {
        let subject = sign_in.ticket.subject().as_str();
        self.state(|state| {
            let pending = std::mem::take(&mut state.pending);
            let outlived = state.outlived.as_ref().map(|(id, _)| *id);
            let Some(live) = state.live().cloned() else {
                return Previous {
                    replaces: outlived,
                    ends: outlived.into_iter().collect(),
                    source: None,
                    pending,
                    is_of_another: false,
                };
            };
            let acting = live.link.as_ref().filter(|link| link.actor.is_some());
            let own = acting.map(|link| link.outer);
            let owner = live.subject();
            let is_of_another = own.is_some() || owner.is_some_and(|owner| owner != subject);
            let before = live.record.predecessor();
            let ends = [
                is_of_another.then_some(live.id),
                // The browser has lost the cookie of the member of staff who acted as a user.
                own,
                // The client has presented the cookie that replaced this session.
                before.filter(|_| live.presented.is_some()),
                reserved::outlived(&live.record),
                outlived,
            ];
            Previous {
                replaces: Some(live.id),
                ends: ends.into_iter().flatten().collect(),
                source: Some(live).filter(|_| !is_of_another),
                pending,
                is_of_another,
            }
        })
    }
}

/// The session before a sign-in.
struct Previous {
    /// The session that ends when the new cookie is presented.
    replaces: Option<SessionId>,
    /// The sessions that end as soon as the new one exists: one of another subject, and those for
    /// which the client has no accepted cookie.
    ends: Vec<SessionId>,
    /// The session from which entries are copied.
    source: Option<Live>,
    /// The request's own edits.
    pending: Change,
    is_of_another: bool,
}

impl Previous {
    /// The entries to copy if the source now holds `record`.
    fn entries(&self, sign_in: &SignIn, record: Option<&Record>) -> Vec<(EntryName, JsonText)> {
        if self.is_of_another {
            return Vec::new();
        }
        sign_in.keep.of(shown(record, &self.pending))
    }

    fn has_entries(&self) -> bool {
        self.source.is_some() || self.pending.has_edits()
    }
}
