//! The session of a signed-in user.

use std::ops::Deref;
use std::time::Duration;

use session_core::{Identity, SessionError, SessionHandle, Subject, Timestamp};

use crate::response::problem::Problem;
use crate::response::rejection::Rejection;

/// The session of a signed-in user. `S` is the session as a framework's extractor.
#[derive(Clone, Debug)]
#[doc(alias = "SignedIn", alias = "authenticated")]
pub struct Member<S> {
    session: S,
    identity: Identity,
}

impl<S: Deref<Target = SessionHandle>> Member<S> {
    /// Reads who is signed in.
    ///
    /// # Errors
    ///
    /// If nobody is, or the session cannot be loaded. [`Rejection::is_not_signed_in`] tells which.
    pub async fn of(session: S) -> Result<Self, Rejection> {
        let identity = session.identity().await?.ok_or(SessionError::NotSignedIn)?;
        Ok(Self { session, identity })
    }

    /// The user who is signed in.
    pub const fn subject(&self) -> &Subject {
        &self.identity.subject
    }

    /// The impersonator, during an [impersonation](SessionHandle::act_as). Show a banner on every
    /// page if there is one.
    #[doc(alias = "impersonator")]
    pub const fn actor(&self) -> Option<&Subject> {
        self.identity.actor.as_ref()
    }

    /// The time of the sign-in, or of the last [confirmation](SessionHandle::confirm).
    pub const fn authenticated_at(&self) -> Timestamp {
        self.identity.authenticated_at
    }

    /// The session.
    pub const fn session(&self) -> &S {
        &self.session
    }

    /// Requires that the user is not being impersonated, before something that only the user may
    /// do, such as to pay.
    ///
    /// # Errors
    ///
    /// A rejection of 403.
    #[doc(alias = "impersonation", alias = "deny_impersonation")]
    pub fn in_person(&self) -> Result<(), Rejection> {
        match self.actor() {
            Some(_) => Err(SessionError::Acting.into()),
            None => Ok(()),
        }
    }

    /// Returns `true` if the session is bound to its device (DBSC), and the request has proved it.
    pub const fn is_bound(&self) -> bool {
        self.identity.is_bound
    }

    /// Requires a [bound](Self::is_bound) session. The page right after a sign-in is not bound yet,
    /// and a request with an access token never is.
    ///
    /// # Errors
    ///
    /// A rejection of 403.
    pub fn require_bound(&self) -> Result<(), Rejection> {
        if !self.is_bound() {
            return Err(Problem::NOT_BOUND.into());
        }
        Ok(())
    }

    /// Requires that the sign-in or a confirmation was at most `age` ago, before a sensitive action
    /// (ASVS 5.0, 7.5.1 and 7.5.3).
    ///
    /// # Errors
    ///
    /// A rejection of 401 that asks to sign in again, or of 403 during an impersonation.
    #[doc(alias = "max_age")]
    pub fn within(&self, age: Duration) -> Result<(), Rejection> {
        self.in_person()?;

        let now = self.session.sessions().now_at_latest();
        if now.since(self.authenticated_at()) <= age {
            return Ok(());
        }

        self.session.explain_old_sign_in();
        Err(Problem::SIGN_IN_AGAIN.into())
    }

    /// Requires that the user gave a [factor](session_core::SignIn::factor) at most `age` ago
    /// (step-up authentication). `Duration::MAX` accepts any time in this session.
    ///
    /// # Errors
    ///
    /// A rejection of 401 that names the factor, or of 403 during an impersonation.
    #[doc(alias = "step_up", alias = "mfa")]
    pub fn require_factor(&self, factor: &'static str, age: Duration) -> Result<(), Rejection> {
        self.in_person()?;

        let now = self.session.sessions().now_at_latest();
        match self.identity.factors.get(factor) {
            Some(given_at) if now.since(*given_at) <= age => Ok(()),
            Some(_) => {
                self.session.explain_old_sign_in();
                Err(Problem::factor_required(factor).into())
            }
            None => Err(Problem::factor_required(factor).into()),
        }
    }
}

impl<S: Deref<Target = SessionHandle>> Deref for Member<S> {
    type Target = SessionHandle;

    fn deref(&self) -> &Self::Target {
        &self.session
    }
}
