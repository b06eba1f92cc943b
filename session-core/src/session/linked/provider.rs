//! Sessions that an identity provider can end, by the names that it has for them.
//!
//! A store finds sessions by their user alone. So each of the provider's names has
//! [metadata](crate::store::metadata): an index that says which of the application's users the name
//! stands for, and the logouts of the last minutes.
//!
//! A sign-in writes the index, creates its session, and then reads the logouts. A logout writes
//! itself, reads the index, and then ends sessions. However the two overlap, one sees the other.
//!
//! The *names* are two claims of OpenID Connect: `sub` for the user, and `sid` for the provider's
//! own session. A *ticket* is issued by the store when a sign-in begins, and carries that time.

use std::collections::BTreeSet;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::future::{try_join, try_join_all};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::id::{SessionId, Shard};
use crate::name::Subject;
use crate::session::error::SessionError;
use crate::session::observe::event::EndCause;
use crate::session::sessions::Sessions;
use crate::session::stored::reserved::{self, PROVIDER};
use crate::store::encryption::Hidden;
use crate::store::metadata::{self, Metadata, Stored};
use crate::store::{ErrorKind, LoadOutcome, Remember, SignInOutcome, StoreError};
use crate::ticket::Ticket;
use crate::time::Timestamp;

/// Added to the life of an index, which is written before its session and must not expire first.
const MARGIN: Duration = Duration::from_mins(1);

/// The names that an OpenID provider has for a session: the claims of its ID token, or of its
/// logout token.
///
/// ```
/// use session_core::ProviderSession;
///
/// let session = ProviderSession::new("https://login.example.com", Some("2482"), Some("08a5"));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProviderSession {
    /// The name of the user, `sub`, as the store knows it.
    user: Option<String>,
    /// The name of the provider's own session, `sid`, as the store knows it.
    session: Option<String>,
}

impl ProviderSession {
    /// Takes the claims `iss`, `sub` and `sid`. Only hashes of them are kept.
    #[must_use]
    pub fn new(issuer: &str, subject: Option<&str>, session: Option<&str>) -> Self {
        Self {
            user: subject.map(|subject| digest("sub", issuer, subject)),
            session: session.map(|session| digest("sid", issuer, session)),
        }
    }

    /// The subjects of the metadata of one kind for these names.
    fn subjects<T: OfProvider>(&self) -> impl Iterator<Item = String> {
        let names = [&self.session, &self.user].into_iter().flatten();
        names.map(|name| format!("{}{name}", T::PREFIX))
    }

    /// Returns whether a session that began as `self` is meant by `named`. If both have a `sid`, it
    /// alone decides: a provider with pairwise subjects may name the user differently.
    fn is_meant_by(&self, named: &Self) -> bool {
        match (&self.session, &named.session) {
            (Some(own), Some(other)) => own == other,
            _ => self.user.is_some() && self.user == named.user,
        }
    }
}

/// Metadata that is kept for each of the provider's names.
trait OfProvider: Metadata {
    /// The beginning of its subject.
    const PREFIX: &str;
}

/// The application's user that a name stands for.
#[derive(Serialize, Deserialize)]
struct Index(Subject);

impl Metadata for Index {
    const ENTRY: &str = "session:index";
}

impl OfProvider for Index {
    const PREFIX: &str = "session:provider:";
}

/// A logout, which is kept for as long as a sign-in can be in progress.
#[derive(Serialize, Deserialize)]
struct Logout {
    named: ProviderSession,
    at: Timestamp,
}

impl Metadata for Logout {
    const ENTRY: &str = "session:logout";
}

impl OfProvider for Logout {
    const PREFIX: &str = "session:logout:";
}

/// Hashes a name to 18 bytes, or 24 characters. The issuer is hashed first, so that its fixed
/// length keeps it apart from the name.
fn digest(kind: &str, issuer: &str, name: &str) -> String {
    let digest = Sha256::new()
        .chain_update(kind)
        .chain_update(Sha256::digest(issuer))
        .chain_update(name)
        .finalize();
    URL_SAFE_NO_PAD.encode(digest.get(..18).unwrap_or_default())
}

impl Serialize for ProviderSession {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.user, &self.session).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ProviderSession {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (user, session) = Deserialize::deserialize(deserializer)?;
        Ok(Self { user, session })
    }
}

impl Sessions {
    /// Ends the sessions that an identity provider names, on all servers: those that [signed
    /// in](crate::SignIn::provider) under the same `sid`, or all of the user if only `sub` is
    /// given. Returns the number of sessions that ended.
    ///
    /// Sign-ins that have [begun](Self::begin_sign_in) are refused, and so is the `sid` for as long
    /// as a ticket is valid.
    ///
    /// The caller has checked the provider's logout token; `session-token` does that for OpenID
    /// Connect.
    ///
    /// ```
    /// # use session_core::ProviderSession;
    /// # test_example::visitor(async |session| {
    /// # let sessions = session.sessions();
    /// let claims = ProviderSession::new("https://login.example.com", Some("2482"), Some("08a5"));
    /// # let user = test_example::User::new("alice");
    /// session.sign_in_as(&user).provider(claims).await?;
    ///
    /// let named = ProviderSession::new("https://login.example.com", None, Some("08a5"));
    /// assert_eq!(sessions.sign_out_by_provider(&named).await?, 1);
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// The store's failure: calling again is safe. `Corrupt` if an index cannot be read, so that a
    /// session may have been missed.
    pub async fn sign_out_by_provider(&self, named: &ProviderSession) -> Result<usize, StoreError> {
        self.require_visible(Hidden::Values).await?;

        // A full store can still end sessions.
        let noted = match self.record_logout(named).await {
            Err(error) if error.kind() != ErrorKind::Full => return Err(error),
            noted => noted,
        };

        let index = self.metadata_of::<Index>(named).await?;
        // An unreadable index that is about to expire hides nothing: its sessions have ended, and
        // so its encryption key may have been removed.
        let soon = self.now() + MARGIN;
        let is_whole = index
            .iter()
            .all(|stored| stored.value.is_some() || stored.expires_at <= soon);

        let users = index.into_iter().filter_map(|stored| Some(stored.value?.0));
        let ended = self.end_named(&users.collect(), named).await?;

        if !is_whole {
            let error = StoreError::new(self.store().facts().name, ErrorKind::Corrupt);
            return Err(error.because("the identity provider session index is corrupt"));
        }
        noted.map(|()| ended)
    }

    async fn record_logout(&self, named: &ProviderSession) -> Result<(), StoreError> {
        // Times are whole milliseconds, and this one must be later than that of any earlier ticket.
        if let Some(tick) = self.timer(Duration::from_millis(1)) {
            tick.await;
        }

        let store = &**self.store();
        for subject in named.subjects::<Logout>() {
            let ticket = metadata::ticket(store, &subject).await?;
            let logout = Logout {
                named: named.clone(),
                at: ticket.issued_at(),
            };
            metadata::insert(store, &ticket, &logout, store.facts().ticket_life).await?;
        }
        Ok(())
    }

    async fn metadata_of<T: OfProvider>(
        &self,
        names: &ProviderSession,
    ) -> Result<Vec<Stored<T>>, StoreError> {
        let subjects: Vec<_> = names.subjects::<T>().collect();
        let lists = subjects
            .iter()
            .map(|subject| metadata::list(&**self.store(), subject));
        Ok(try_join_all(lists).await?.into_iter().flatten().collect())
    }

    /// Ends those sessions of `users` that `named` means, and returns their number.
    async fn end_named(
        &self,
        users: &BTreeSet<Subject>,
        named: &ProviderSession,
    ) -> Result<usize, StoreError> {
        let own = self.own_session().await;

        let mut ended = Vec::new();
        for user in users {
            for (id, record) in self.store().sessions_of(user).await? {
                let began = reserved::read::<ProviderSession>(&record, PROVIDER);
                if !began.is_some_and(|began| began.is_meant_by(named)) {
                    continue;
                }

                // A listed record lacks the application's entries, which observers need.
                if let Some(record) = self.find_unchecked(id).await?
                    && self.end_chain(id, &record, EndCause::Provider).await?
                {
                    ended.push(id);
                }
            }
        }

        own.leave_if_among(&ended);
        Ok(ended.len())
    }

    /// Lets a user be found by the provider's names, before there is a session that lives for
    /// `life`.
    ///
    /// Each sign-in replaces the index, so that no session depends on a record under an earlier
    /// encryption key, or in a store that is being drained.
    pub(crate) async fn index(
        &self,
        names: &ProviderSession,
        user: &Subject,
        life: Duration,
    ) -> Result<(), StoreError> {
        let store = &**self.store();
        for subject in names.subjects::<Index>() {
            let ticket = metadata::ticket(store, &subject);
            let (ticket, mut older) = try_join(ticket, metadata::list(store, &subject)).await?;
            older.retain(|stored| matches!(&stored.value, Some(Index(of)) if of == user));

            // The new index lasts as long as any that it replaces.
            let life = older
                .iter()
                .map(|stored| stored.expires_at.since(ticket.issued_at()))
                .fold(life.saturating_add(MARGIN), Duration::max);
            metadata::insert(store, &ticket, &Index(user.clone()), life).await?;

            for stored in older {
                // If this fails, it expires, or the next sign-in removes it.
                let _ = store.delete(stored.id, Remember::Id).await;
            }
        }
        Ok(())
    }

    /// Refuses a sign-in if the provider has ended its `sid`, or has signed its user out since the
    /// ticket was issued. Otherwise returns the logouts that came too early to matter. A second
    /// check is given these as `earlier`, and refuses any other.
    pub(crate) async fn check_logouts(
        &self,
        names: &ProviderSession,
        ticket: &Ticket,
        earlier: Option<&[SessionId]>,
    ) -> Result<Vec<SessionId>, SessionError> {
        let mut harmless = Vec::new();
        for Stored { id, value, .. } in self.metadata_of::<Logout>(names).await? {
            let logout = value.filter(|logout| names.is_meant_by(&logout.named));
            let Some(Logout { named, at }) = logout else {
                continue;
            };

            // If both have a `sid`, `is_meant_by` has already found them equal.
            let is_same_sid = names.session.is_some() && named.session.is_some();
            let is_new = earlier.is_some_and(|earlier| !earlier.contains(&id));
            if is_same_sid || is_new || at > ticket.issued_at() {
                return Err(SessionError::Revoked);
            }
            harmless.push(id);
        }
        Ok(harmless)
    }

    /// Returns whether a text, such as the `jti` of somebody else's token, was
    /// [used](Self::note_use) before, on any server.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # test_example::sessions(async |sessions| {
    /// sessions.note_use("voucher 17", Duration::from_mins(10)).await?;
    /// assert!(sessions.was_used("voucher 17").await?);
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// The store's failure.
    #[doc(hidden)]
    pub async fn was_used(&self, text: &str) -> Result<bool, StoreError> {
        let (_, id) = self.subject_and_id_of(text);
        let found = self.load_unchecked(id).await?;
        Ok(!matches!(found, LoadOutcome::Absent))
    }

    /// Remembers for `life` that a text was used. Returns `false` if it had already been used.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # test_example::sessions(async |sessions| {
    /// assert!(sessions.note_use("voucher 17", Duration::from_mins(10)).await?);
    /// assert!(sessions.was_used("voucher 17").await?);
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// The store's failure.
    #[doc(hidden)]
    pub async fn note_use(&self, text: &str, life: Duration) -> Result<bool, SessionError> {
        Ok(self.insert_use(text, life).await?)
    }

    /// The work of `note_use`. A text always gets the same id, so the store admits it only once.
    pub(crate) async fn insert_use(&self, text: &str, life: Duration) -> Result<bool, StoreError> {
        let (name, id) = self.subject_and_id_of(text);
        let ticket = metadata::ticket(&**self.store(), &name).await?;
        let record = metadata::record(life);
        let noted = self.store().sign_in(&ticket, id, &record, None).await?;
        Ok(matches!(noted, SignInOutcome::Admitted { .. }))
    }

    /// The name of the subject that stands for a text in the store, and the id of its only session.
    pub(crate) fn subject_and_id_of(&self, text: &str) -> (String, SessionId) {
        let digest: [u8; 32] = Sha256::digest(text).into();
        // 18 bytes name the subject. The other 14 fill the id, after the two bytes of its shard.
        let (name, random) = digest.split_at(18);
        let name = format!("session:used:{}", URL_SAFE_NO_PAD.encode(name));

        let sharding = &self.store().facts().sharding;
        let shard = Subject::new(&name).map_or(Shard::new(0), |name| sharding.shard_of(&name));
        let mut id = *SessionId::generate(shard).as_bytes();
        id[2..].copy_from_slice(random);
        (name, SessionId::from_bytes(id))
    }
}
