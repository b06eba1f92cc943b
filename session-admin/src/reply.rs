//! The replies to a request. `--json` prints sessions as they are sent.

use std::collections::BTreeMap;
use std::error::Error;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use session_core::store::SessionId;
use session_core::store::record::RESERVED_PREFIX;
use session_core::{ErrorKind, Identity, Record, SessionError, StoreError, Timestamp};

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Reply {
    Session(Box<SessionView>),
    /// The number of sessions that there are, or that have ended.
    Count(u64),
    /// Roughly the number of sessions, while they are being counted.
    Estimate(u64),
    /// The server's readiness for requests that use a session, and its problems.
    Health {
        is_ready: bool,
        problems: Vec<String>,
    },
    /// A progress report. The next one replaces it.
    Progress(String),
    /// A part of the request that failed, although the rest succeeded.
    Warning(String),
    /// Nothing follows.
    Done,
    Failed(Failure),
}

/// A session, without the library's secrets. In JSON, it is one line of `sessions export`.
#[derive(Debug, Serialize, Deserialize)]
pub struct SessionView {
    pub(crate) id: SessionId,
    /// The user who is signed in; `None` for a visitor.
    pub(crate) user: Option<String>,
    /// The administrator who impersonates this user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) actor: Option<String>,
    /// `true` for a web view that one of the user's phones has opened.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) web_view: bool,
    #[serde(with = "time")]
    pub(crate) created_at: Timestamp,
    #[serde(with = "time")]
    pub(crate) last_seen_at: Timestamp,
    #[serde(with = "time")]
    pub(crate) expires_at: Timestamp,
    /// The labels that the application set at the sign-in, such as the name of the device.
    pub(crate) labels: BTreeMap<String, String>,
    /// The size of the contents.
    pub(crate) bytes: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) contents: Option<BTreeMap<String, Box<RawValue>>>,
}

impl SessionView {
    /// Entries that are reserved hold a CSRF token and the like, and are never shown.
    pub(crate) fn of(id: SessionId, record: &Record, with_contents: bool) -> Self {
        let identity = Identity::of(record);
        let labels = record.get("session:labels");
        let entries: Vec<_> = record
            .entries()
            .filter(|(name, _)| !name.starts_with(RESERVED_PREFIX))
            .collect();

        // A reply is one line. In JSON, these characters can only stand between tokens.
        let value = |text: &str| RawValue::from_string(text.replace(['\n', '\r', '\t'], " ")).ok();
        let is_own = identity
            .as_ref()
            .is_some_and(|identity| identity.actor.is_none());

        Self {
            id,
            user: identity
                .as_ref()
                .map(|identity| identity.subject.to_string()),
            actor: identity.and_then(|identity| Some(identity.actor?.to_string())),
            // A web view acts for a user, but its record has no subject.
            web_view: is_own && record.subject().is_none(),
            created_at: record.created_at(),
            last_seen_at: record.last_seen_at(),
            expires_at: record.expires_at(),
            labels: labels
                .and_then(|text| serde_json::from_str(text).ok())
                .unwrap_or_default(),
            bytes: entries
                .iter()
                .map(|(name, text)| name.len() + text.len())
                .sum(),
            contents: with_contents.then(|| {
                entries
                    .into_iter()
                    .filter_map(|(name, text)| Some((name.to_owned(), value(text)?)))
                    .collect()
            }),
        }
    }
}

/// The reason why a request was not, or not completely, answered.
#[derive(Clone, Debug, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Failure {
    /// There is no such session, user or node.
    #[error("{0}")]
    NotFound(String),
    /// The request is invalid, or not supported here.
    #[error("{0}")]
    Refused(String),
    /// The store has failed, or the command could not finish for another reason.
    #[error("{0}")]
    Store(String),
    /// The client has stopped reading.
    #[error("the client disconnected")]
    Unread,
}

impl From<&StoreError> for Failure {
    fn from(error: &StoreError) -> Self {
        match error.source() {
            // The cause says what to change.
            Some(cause) if error.kind() == ErrorKind::Config => Self::Refused(error_chain(cause)),
            _ => Self::Store(error_chain(error)),
        }
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::from(&error)
    }
}

impl From<SessionError> for Failure {
    fn from(error: SessionError) -> Self {
        match error {
            SessionError::Name(error) => Self::Refused(format!("invalid user name: {error}")),
            SessionError::Store(error) => Self::from(&*error),
            error => Self::Store(error_chain(&error)),
        }
    }
}

/// Returns an error with its causes, each once.
fn error_chain(error: &dyn Error) -> String {
    let mut message = error.to_string();
    for cause in std::iter::successors(error.source(), |&cause| cause.source()) {
        let text = cause.to_string();
        if !message.contains(&text) {
            message = format!("{message}: {text}");
        }
    }
    message
}

/// Instants as scripts read them: `2026-12-22T16:20:00Z`.
mod time {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};
    use session_core::Timestamp;

    pub(super) fn serialize<S: Serializer>(time: &Timestamp, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(time)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Timestamp, D::Error> {
        let text = String::deserialize(from)?;
        let time = humantime::parse_rfc3339(&text).map_err(D::Error::custom)?;
        Ok(time.into())
    }
}
