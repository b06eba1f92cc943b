//! The users that a request has loaded, and the result of checking its session against them.
//!
//! Features reach them through `current.rs`.

use std::time::Duration;

use tokio::time::Instant;

use crate::id::SessionId;
use crate::name::Subject;
use crate::session::error::SessionError;
use crate::session::stored::reserved::STAMP;
use crate::session::users::User;
use crate::store::record::{Record, Revision};
use crate::store::wait;

/// The age up to which the first use judges what was loaded ahead. A thief can hold a request open
/// for as long as he likes, by sending its body late.
pub(crate) const MAX_AGE_AT_FIRST_USE: Duration = Duration::from_secs(30);

/// The results of the application's hook, `Users::load`, in one request.
#[derive(Debug, Default)]
pub(crate) struct LoadedUsers {
    /// `Ok(None)` if the application has no such user. Nearly every request has just one.
    by_id: Vec<(Subject, Result<Option<User>, SessionError>)>,
    /// The time of the last call.
    loaded_at: Option<Instant>,
    /// The session whose users were loaded ahead, with the stamp that it had just before.
    ahead_of: Option<(SessionId, Revision)>,
    /// `true` if they were loaded before the handler began, by `load_ahead` or a middleware.
    predate_handler: bool,
    /// The session that was checked against these users, and the result.
    checked: Option<(SessionId, Checked)>,
}

impl LoadedUsers {
    /// Forgets the users, and a check that has passed. A refusal holds for the whole request.
    pub(super) fn forget(&mut self) {
        self.clear();
        self.checked
            .take_if(|(_, checked)| *checked == Checked::Valid);
    }

    /// A failure from before the handler stays: the handler may have waited all this time for a
    /// connection, and would now hold that while it waits for another.
    pub(super) fn forget_if_older_than(&mut self, age: Duration) {
        let is_old = self.age().is_some_and(|own| own >= age);
        let has_failed = self.by_id.iter().any(|(_, loaded)| loaded.is_err());
        if is_old && !(has_failed && self.predate_handler) {
            self.forget();
        }
    }

    pub(super) fn get(&self, id: impl AsRef<[u8]>) -> Option<&Result<Option<User>, SessionError>> {
        let is_own = |own: &Subject| own.as_str().as_bytes() == id.as_ref();
        let (_, loaded) = self.by_id.iter().find(|(own, _)| is_own(own))?;
        Some(loaded)
    }

    /// Returns `true` if a user is certain to be loaded later than the stamp of this record.
    pub(super) fn is_newer(&self, user: &Subject, id: SessionId, record: &Record) -> bool {
        self.get(user.as_str()).is_none() || self.ahead_of == Some((id, record.revision()))
    }

    /// Follows the session to a newer record with the same stamp, as after a keep-alive.
    pub(crate) fn follow(&mut self, id: SessionId, old: &Record, new: &Record) {
        let is_unjudged = self.checked.is_none() && self.ahead_of == Some((id, old.revision()));
        if is_unjudged && old.get(STAMP) == new.get(STAMP) {
            self.ahead_of = Some((id, new.revision()));
        }
    }

    pub(super) fn insert(&mut self, id: &Subject, loaded: Result<Option<User>, SessionError>) {
        self.by_id.retain(|(own, _)| own != id);
        self.by_id.push((id.clone(), loaded));
    }

    pub(super) fn remove(&mut self, id: &Subject) {
        self.by_id.retain(|(own, _)| own != id);
        self.predate_handler &= !self.by_id.is_empty();
    }

    /// Forgets the users, but not their check.
    pub(super) fn clear(&mut self) {
        self.by_id.clear();
        self.predate_handler = false;
    }

    /// Forgets all but the users whom the hook has not found.
    pub(super) fn keep_only_missing(&mut self) {
        self.by_id.retain(|(_, loaded)| matches!(loaded, Ok(None)));
    }

    pub(super) fn forget_failures(&mut self) {
        self.by_id.retain(|(_, loaded)| loaded.is_ok());
    }

    /// Records that the hook has just been called.
    pub(super) fn note_load(&mut self) {
        self.loaded_at = Some(wait::now());
    }

    /// Returns the time since the last call of the hook, if there was one.
    pub(super) fn age(&self) -> Option<Duration> {
        self.loaded_at.map(|at| wait::now() - at)
    }

    /// Records that the users of this session are about to be loaded, unless some already are.
    pub(super) fn begin_ahead_of(&mut self, id: SessionId, revision: Revision) {
        self.predate_handler = true;
        if self.by_id.is_empty() {
            self.ahead_of = Some((id, revision));
        }
    }

    pub(crate) const fn checked(&self) -> Option<(SessionId, Checked)> {
        self.checked
    }

    pub(crate) const fn set_checked(&mut self, checked: Option<(SessionId, Checked)>) {
        self.checked = checked;
    }
}

/// The result of checking a session's owner and impersonated user against the hook.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Checked {
    Valid,
    Ended,
    ImpersonatedUserGone,
}
