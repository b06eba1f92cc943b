//! New secrets for a session, and the end of old ones.

use super::handle::SessionHandle;
use super::verdict::Status;
use crate::name::EntryName;
use crate::session::error::SessionError;
use crate::session::observe::event::{EndCause, EventKind};
use crate::session::stored::generation;
use crate::session::stored::link::impersonation_of;
use crate::session::stored::reserved::{self, IMPERSONATION};
use crate::store::Change;
use crate::store::record::Renewal;
use crate::token::{SessionSecret, SessionToken};

impl SessionHandle {
    /// Gives the session a new secret immediately; its id stays the same. Every earlier cookie of
    /// the session is refused from now on, including copies. Call this when a user's rights change.
    ///
    /// The new cookie is sent whatever the outcome of the request. If that response is lost, the
    /// client has to start again without a session.
    ///
    /// ```
    /// # test_example::alice(async |session| {
    /// // Alice has become an administrator. A copy of her old cookie must not gain that role:
    /// session.insert("role", &"admin").await?;
    /// session.renew().await?;
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::Conflict`] or [`SessionError::Superseded`] if the presented secret was
    /// already replaced; [`SessionError::Ended`]; [`SessionError::Committed`]; the store's failure.
    #[doc(alias = "cycle_id")]
    #[doc(alias = "regenerate")]
    #[doc(alias = "rotate", alias = "session fixation")]
    pub async fn renew(&self) -> Result<(), SessionError> {
        self.load().await?;
        self.run_uncancellable(|session| async move {
            if matches!(
                session.state(|state| state.status.clone()),
                Status::Superseded
            ) {
                return Err(SessionError::Superseded);
            }
            session.renew_with(Change::new()).await.map(drop)
        })
        .await
    }

    /// Renews the secret in one step with `change`. Returns `false` if there is no live session
    /// with a cookie.
    pub(crate) async fn renew_with(&self, change: Change) -> Result<bool, SessionError> {
        if self.state(|state| state.committed) {
            return Err(SessionError::Committed);
        }
        let live = match self.state(|state| state.status.clone()) {
            Status::Live(live) => live,
            Status::NotLoaded
            | Status::AwaitingProof
            | Status::Empty
            | Status::Transient
            | Status::Superseded => {
                return Ok(false);
            }
            Status::Ended => return Err(SessionError::Ended),
        };
        // A client with tokens has no cookie to renew.
        let Some(secret) = live.own.as_ref().map(SessionSecret::next) else {
            return Ok(false);
        };
        let mut change = generation::with_new_csrf_token(change, &live.record)?;
        // Whoever began an impersonation with a copy of the cookie could return to this session.
        if live.record.subject().is_some() {
            change = change.remove(EntryName::new(IMPERSONATION)?);
        }
        let presented = &self.opened().presented;
        let change = reserved::with_current_cookie(change, &live.record, presented)?;
        let renewal = Renewal {
            issue: secret.hash(),
            replaces: live.secret,
            soft: false,
        };
        let change = self.with_use(change.renew(renewal), &live);
        let record = self.apply(&live, change).await?;
        self.sessions()
            .report_for_record(EventKind::Renewed, live.id, &record);
        let token = SessionToken {
            id: live.id,
            secret,
        };
        self.state(|state| state.issue(token, record));
        let impersonation = Vec::from_iter(
            impersonation_of(&live.record).map(|impersonation| impersonation.session),
        );
        self.sessions()
            .end_children(impersonation, EndCause::WithOuter)
            .await;
        Ok(true)
    }
}
