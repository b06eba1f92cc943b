//! The [metadata] that keeps a sign-out final while the legacy system still has the session.
//!
//! A note says that something must not be adopted (again), and outlives every legacy session. The
//! application also announces in the store that it adopts sessions, so that a process without the
//! hook, such as the command `sessions`, writes notes too.

use std::sync::atomic::Ordering;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;

use super::Adoption;
use crate::id::SessionId;
use crate::limits::Timeouts;
use crate::name::Subject;
use crate::session::error::SessionError;
use crate::session::sessions::Sessions;
use crate::store::StoreError;
use crate::store::metadata::{self, Metadata};
use crate::time::whole_millis;

/// The reserved subject under which announcements are stored.
const ANNOUNCEMENTS: &str = "session:adoption";
/// The time after which the announcement is written again.
const DAY: Duration = Duration::from_hours(24);

/// Says that the application adopts sessions. It has no content: its expiry gives their lifetime,
/// and a process without the encryption key can read that, too.
#[derive(Serialize, Deserialize)]
struct Announcement;

impl Metadata for Announcement {
    const ENTRY: &str = "session:adoption";
}

/// The legacy sessions that a note excludes from adoption.
#[derive(Debug)]
pub(super) enum Note<'a> {
    Session(SessionId),
    User(&'a Subject),
    Everybody,
}

impl Note<'_> {
    /// The text from whose digest the note's subject and id in the store are derived.
    fn text(&self) -> String {
        match self {
            Self::Session(id) => format!("session:adopted session {id}"),
            Self::User(user) => format!("session:adopted user {user}"),
            Self::Everybody => "session:adopted everybody".to_owned(),
        }
    }
}

impl Sessions {
    /// Notes that requests of these sessions are opened with this hook. For `session-http`.
    #[doc(hidden)]
    pub fn note_adoption(&self, adoption: &Adoption) {
        let lifetime = whole_millis(adoption.lifetime);
        self.shared
            .legacy_lifetime
            .fetch_max(lifetime, Ordering::Relaxed);

        // The cleanup announces the adoption, too, but it may have begun before this call.
        if Handle::try_current().is_ok() {
            let sessions = self.clone();
            let runtime = self.shared.spawner.runtime();
            runtime.spawn(async move { sessions.announce_adoption().await });
        }
    }

    /// Refuses to adopt the legacy sessions of a user, or with `None` those of everybody. Returns
    /// `false` if the application adopts none. For `session-admin`.
    ///
    /// # Errors
    ///
    /// The store's failure: calling again is safe.
    #[doc(hidden)]
    pub async fn refuse_adoption(&self, user: Option<&Subject>) -> Result<bool, StoreError> {
        let Some(lifetime) = self.legacy_lifetime().await? else {
            return Ok(false);
        };

        let note = user.map_or(Note::Everybody, Note::User);
        self.write_note(&note, lifetime).await.map(|()| true)
    }

    /// Refuses to adopt the legacy sessions of a user who is signed out everywhere, for their
    /// [lifetime](Self::legacy_lifetime).
    pub(crate) async fn refuse_adoption_of(
        &self,
        user: &Subject,
        lifetime: Option<Duration>,
    ) -> Result<(), StoreError> {
        match lifetime {
            Some(lifetime) => self.write_note(&Note::User(user), lifetime).await,
            None => Ok(()),
        }
    }

    /// Announces that this application adopts sessions, if it does. Called by the cleanup.
    pub(crate) async fn announce_adoption(&self) {
        let Some(lifetime) = self.own_legacy_lifetime() else {
            return;
        };

        let store = self.uninstrumented();
        let life = (lifetime + DAY).min(Timeouts::MAX_ABSOLUTE);
        let announce = async {
            // An announcement lasts a day longer than needed, so one a day is enough.
            if self.announced().await? >= Some(life - DAY) {
                return Ok(());
            }
            let ticket = metadata::ticket(store, ANNOUNCEMENTS).await?;
            metadata::insert(store, &ticket, &Announcement, life).await
        };

        if let Err(error) = announce.await {
            tracing::debug!(
                %error,
                "failed to register legacy session adoption in the store; retrying"
            );
        }
    }

    pub(super) async fn is_noted(&self, note: &Note<'_>) -> Result<bool, SessionError> {
        let (name, _) = self.subject_and_id_of(&note.text());
        let subject = Subject::new(name)?;

        // Unlike a load, a list also has the notes that a process without the key has written.
        Ok(!self.store().sessions_of(&subject).await?.is_empty())
    }

    pub(super) async fn write_note(
        &self,
        note: &Note<'_>,
        life: Duration,
    ) -> Result<(), StoreError> {
        self.insert_use(&note.text(), life).await.map(drop)
    }

    /// The time after which no legacy session is left; `None` if none are adopted.
    pub(crate) async fn legacy_lifetime(&self) -> Result<Option<Duration>, StoreError> {
        match self.own_legacy_lifetime() {
            None => self.announced().await,
            own => Ok(own),
        }
    }

    /// The longest lifetime among the hooks of these sessions; `None` if they have no hook.
    fn own_legacy_lifetime(&self) -> Option<Duration> {
        let millis = self.shared.legacy_lifetime.load(Ordering::Relaxed);
        (millis > 0).then(|| Duration::from_millis(millis))
    }

    /// The time until the last announcement expires; `None` if there is none.
    async fn announced(&self) -> Result<Option<Duration>, StoreError> {
        let listed = metadata::list::<Announcement>(self.uninstrumented(), ANNOUNCEMENTS).await?;
        let last = listed.iter().map(|stored| stored.expires_at).max();
        Ok(last.map(|last| last.since(self.now())))
    }
}
