//! The visitor of a page.

use session_core::{FlashMessage, Identity, Record, SessionError, SessionHandle, SessionId};

use crate::users::User;

/// The visitor of a page, with the session as the server has it, if there is one.
#[derive(Debug, Default)]
pub(crate) struct Visitor {
    live: Option<(SessionId, Record)>,
    identity: Option<Identity>,
    user: Option<User>,
    csrf_token: Option<String>,
    messages: Vec<FlashMessage>,
}

impl Visitor {
    /// Reads the session data that a page shows, and takes its flash messages. Creates no session.
    pub(crate) async fn of(session: &SessionHandle) -> Result<Self, SessionError> {
        // First, because loading the user may end the session.
        let user = session.user().await?;
        let (Some(id), Some(record)) = (session.id().await?, session.record().await?) else {
            return Ok(Self::default());
        };
        // A session created by this request gets its CSRF token with the next one.
        let csrf_token = session.csrf_token().await.ok();
        Ok(Self {
            identity: Identity::of(&record),
            live: Some((id, record)),
            user,
            csrf_token,
            messages: session.flash_messages().await?,
        })
    }

    pub(crate) fn messages(&self) -> &[FlashMessage] {
        &self.messages
    }

    pub(crate) fn live(&self) -> Option<(SessionId, &Record)> {
        self.live.as_ref().map(|(id, record)| (*id, record))
    }

    /// Returns the user whose pages are shown.
    pub(crate) fn subject(&self) -> Option<&str> {
        Some(self.identity.as_ref()?.subject.as_str())
    }

    /// Returns the staff member who is impersonating that user.
    pub(crate) fn actor(&self) -> Option<&str> {
        Some(self.identity.as_ref()?.actor.as_ref()?.as_str())
    }

    /// Returns `true` for support staff, unless they are impersonating a customer.
    pub(crate) fn is_staff(&self) -> bool {
        self.user.as_ref().is_some_and(|user| user.is_staff)
    }

    /// Returns the CSRF token, for scripts in browsers that do not send the origin of a request.
    pub(crate) fn csrf_token(&self) -> Option<&str> {
        self.csrf_token.as_deref()
    }
}
