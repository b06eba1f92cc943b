//! Signing in as the user who is already signed in, as a switch of teams does.
//!
//! Such a handler may have no proof but the request's own session, and takes its ticket after it
//! has loaded that. The ticket misses a sign-out in between, so the session is checked again once
//! the new one exists. Any later sign-out of the user finds the new session.

use crate::id::SessionId;
use crate::name::Subject;
use crate::session::error::SessionError;
use crate::session::request::handle::SessionHandle;
use crate::session::request::verdict::Status;
use crate::session::stored::live::Live;
use crate::session::stored::read::Loaded;
use crate::session::stored::retry;
use crate::time::Timestamp;

impl SessionHandle {
    /// Returns the session with which this request was let in as `user`, even if others have ended
    /// it since. `None` if it is not loaded yet, because then no handler has relied on it.
    pub(super) fn session_as(&self, user: &str) -> Option<Live> {
        let own = self.state(|state| match (&state.status, state.orphaned.clone()) {
            (Status::Ended, Some((id, record))) => Some(Live::without_cookie(id, record)),
            _ => state.live().cloned(),
        });
        own.filter(|own| own.subject() == Some(user))
    }

    /// Refuses a sign-in if `own` was signed out or its credential revoked. `new` is the session
    /// that the sign-in has created by now. A store that cannot tell prevents no sign-in.
    pub(super) async fn require_unrevoked(
        &self,
        own: Option<&Live>,
        user: &Subject,
        new: Option<SessionId>,
    ) -> Result<(), SessionError> {
        let Some(own) = own else {
            return Ok(());
        };

        match retry::once_more(|| self.was_revoked(own, user, new)).await {
            Ok(true) => Err(SessionError::Revoked),
            Ok(false) | Err(_) => Ok(()),
        }
    }

    async fn was_revoked(
        &self,
        own: &Live,
        user: &Subject,
        new: Option<SessionId>,
    ) -> Result<bool, SessionError> {
        let sessions = self.sessions();
        let has_expired_at = |time: Timestamp| sessions.expires_at(&own.record) <= time;

        match self.load_again(own).await? {
            Loaded::Usable(_) => Ok(false),
            Loaded::Refused(..) => Ok(true),
            Loaded::Gone(None) => Ok(!has_expired_at(sessions.now())),
            Loaded::Gone(Some(ended)) if ended.secrets.is_empty() => Ok(!has_expired_at(ended.at)),

            // It was replaced, so a sign-out has ended its successor instead. That is a session
            // which began during its life.
            Loaded::Gone(Some(ended)) => {
                let life = own.record.created_at()..=ended.at;
                let listed = sessions.store().sessions_of(user).await?;
                let has_successor = listed
                    .iter()
                    .any(|(id, record)| Some(*id) != new && life.contains(&record.created_at()));
                Ok(!has_successor)
            }
        }
    }
}
