//! The current user as an extractor.

use std::ops::Deref;

use axum::extract::{FromRequestParts, OptionalFromRequestParts};
use http::request::Parts;
use session_core::SessionError;

use super::rejection::SessionRejection;
use super::session::Session;

/// The signed-in user, as your [`Users`](crate::Users) load them.
///
/// Rejected with 401 if nobody is signed in, and with 503 if the store or your database fails. A
/// handler that is also for anonymous visitors takes an `Option<Current<User>>`.
///
/// ```
/// use session_tower::Current;
/// # #[derive(Clone)]
/// # struct User { name: String }
///
/// async fn home(Current(user): Current<User>) -> String {
///     format!("Hello, {}!", user.name)
/// }
/// ```
#[doc(alias = "CurrentUser", alias = "AuthSession")]
#[derive(Clone, Debug)]
pub struct Current<U>(pub U);

impl<U> Deref for Current<U> {
    type Target = U;

    fn deref(&self) -> &U {
        &self.0
    }
}

impl<S: Send + Sync, U: Clone + Send + 'static> FromRequestParts<S> for Current<U> {
    type Rejection = SessionRejection;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Self::Rejection> {
        let user = Option::<Self>::from_request_parts(parts, state).await?;
        Ok(user.ok_or(SessionError::NotSignedIn)?)
    }
}

impl<S: Send + Sync, U: Clone + Send + 'static> OptionalFromRequestParts<S> for Current<U> {
    type Rejection = SessionRejection;

    async fn from_request_parts(
        parts: &mut Parts,
        state: &S,
    ) -> Result<Option<Self>, Self::Rejection> {
        let session = Session::from_request_parts(parts, state).await?;
        Ok(session.user().await?.map(Self))
    }
}
