//! Notices: what administrators did from outside the application, for its log and its observers.
//!
//! A command that ends a session in the store is another process: the application's caches learn of
//! it through the store's feed, but its log does not say who did it. So the command leaves a
//! notice, as [metadata](crate::store::metadata). The cleanup of one of the application's servers
//! takes it, and reports what it says.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::SessionId;
use crate::name::Subject;
use crate::session::client::Client;
use crate::session::error::SessionError;
use crate::session::observe::event::{EndCause, EventKind};
use crate::session::observe::log::TARGET;
use crate::session::sessions::Sessions;
use crate::store::metadata::{self, Metadata, NOTICES, Stored};
use crate::store::{Remember, StoreError};

/// The time for which a notice is kept while the application is not running.
const RETENTION: Duration = Duration::from_hours(7 * 24);

/// An action of an administrator.
#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Notice {
    /// Sessions have ended.
    Ended { by: String, ended: EndedSessions },
    /// Everybody's sessions are being ended. Earlier releases cannot read this, and skip it.
    Started { started_by: String },
}

/// The sessions that an administrator has ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "List", into = "List")]
pub enum EndedSessions {
    /// These sessions, each with its user.
    These(List),
    /// The sessions of everybody. A notice stores this as the empty list.
    All,
}

type List = Vec<(SessionId, Option<Subject>)>;

impl EndedSessions {
    /// Returns `true` if there is nothing to report.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        matches!(self, Self::These(sessions) if sessions.is_empty())
    }

    /// Writes to the log who has ended them.
    pub fn log(&self, by: &str) {
        match self {
            Self::These(ended) => {
                tracing::info!(target: TARGET, by, sessions = ended.len(), "staff ended sessions");
            }
            Self::All => tracing::warn!(target: TARGET, by, "staff ended everybody's sessions"),
        }
    }
}

impl From<List> for EndedSessions {
    fn from(stored: List) -> Self {
        if stored.is_empty() {
            Self::All
        } else {
            Self::These(stored)
        }
    }
}

impl From<EndedSessions> for List {
    fn from(ended: EndedSessions) -> Self {
        match ended {
            EndedSessions::These(sessions) => sessions,
            EndedSessions::All => Self::new(),
        }
    }
}

impl Metadata for Notice {
    const ENTRY: &str = "session:notice";
}

impl Sessions {
    /// Tells the application that uses the same store which sessions an administrator has ended
    /// from outside, for tools such as the command `sessions`. `by` says who, and perhaps why.
    ///
    /// One of the application's servers logs it with its next
    /// [cleanup](crate::SessionsBuilder::cleanup_interval), within a minute by default, and reports
    /// each session to its observers as ended by an [administrator](EndCause::Staff).
    ///
    /// ```
    /// # use session_core::{Subject, adapter::EndedSessions};
    /// # test_example::alice(async |session| {
    /// # let sessions = session.sessions();
    /// let id = session.id().await?.ok_or("no session")?;
    /// sessions.end_session(id).await?;
    /// let ended = EndedSessions::These(vec![(id, Some(Subject::new("alice")?))]);
    /// sessions.leave_notice("root@ops-1: lost phone", ended).await?;
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// The store's failure.
    #[doc(hidden)]
    pub async fn leave_notice(&self, by: &str, ended: EndedSessions) -> Result<(), SessionError> {
        if ended.is_empty() {
            return Ok(());
        }

        let by = one_line(by);
        self.insert_notice(Notice::Ended { by, ended }).await
    }

    /// As [`leave_notice`](Self::leave_notice), before everybody's sessions are ended.
    ///
    /// # Errors
    ///
    /// The store's failure.
    #[doc(hidden)]
    pub async fn leave_start_notice(&self, by: &str) -> Result<(), SessionError> {
        let started_by = one_line(by);
        self.insert_notice(Notice::Started { started_by }).await
    }

    async fn insert_notice(&self, notice: Notice) -> Result<(), SessionError> {
        let store = &**self.store();
        let ticket = metadata::ticket(store, NOTICES).await?;
        Ok(metadata::insert(store, &ticket, &notice, RETENTION).await?)
    }

    /// Reports the notices that were left, each on one server alone.
    pub(crate) async fn take_notices(&self) -> Result<(), StoreError> {
        // The oldest first, so that a start is logged before its completion.
        let mut notices = metadata::list(&**self.store(), NOTICES).await?;
        notices.sort_by_key(|stored| {
            let is_end = matches!(stored.value, Some(Notice::Ended { .. }));
            (stored.expires_at, is_end)
        });

        for Stored { id, value, .. } in notices {
            // Of several servers, the one that removes the notice reports it.
            if let Some(notice) = value
                && self.store().delete(id, Remember::Id).await?
            {
                self.report_notice(notice);
            }
        }
        Ok(())
    }

    fn report_notice(&self, notice: Notice) {
        let (by, ended) = match notice {
            Notice::Ended { by, ended } => (one_line(&by), ended),
            Notice::Started { started_by } => {
                let by = one_line(&started_by);
                tracing::warn!(target: TARGET, by, "staff is ending everybody's sessions");
                return;
            }
        };

        ended.log(&by);

        // The events name the administrator as the client.
        let admin = self.for_client(Client::staff(&by));
        for (id, subject) in List::from(ended) {
            let subject = subject.as_ref().map(Subject::as_str);
            admin.report(EventKind::Destroyed(EndCause::Staff), Some(id), subject);
        }
    }
}

/// Cuts an administrator's name and reason to what the log keeps.
fn one_line(by: &str) -> String {
    let client = Client::staff(by);
    client.by.as_deref().unwrap_or_default().to_owned()
}
