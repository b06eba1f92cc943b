//! Extractors that require somebody to be signed in.

use std::ops::Deref;
use std::time::Duration;

use axum::extract::{FromRequestParts, OptionalFromRequestParts};
use http::request::Parts;
use session_http::Member;

use super::rejection::SessionRejection;
use super::session::Session;

/// The session of a signed-in user.
///
/// Rejected with 401 if nobody is signed in; a handler that is also for anonymous visitors takes an
/// `Option<SignedIn>`.
///
/// ```
/// use session_tower::SignedIn;
///
/// async fn profile(session: SignedIn) -> String {
///     format!("You are {}.", session.subject())
/// }
/// ```
#[derive(Clone, Debug)]
#[doc(alias = "LoggedIn", alias = "login", alias = "authenticated")]
pub struct SignedIn(Member<Session>);

impl Deref for SignedIn {
    type Target = Member<Session>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<S: Send + Sync> FromRequestParts<S> for SignedIn {
    type Rejection = SessionRejection;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Self::Rejection> {
        let session = Session::from_request_parts(parts, state).await?;
        Ok(Self(Member::of(session).await?))
    }
}

impl<S: Send + Sync> OptionalFromRequestParts<S> for SignedIn {
    type Rejection = SessionRejection;

    /// `None` if nobody is signed in. An unreachable store is still an error.
    async fn from_request_parts(
        parts: &mut Parts,
        state: &S,
    ) -> Result<Option<Self>, Self::Rejection> {
        match <Self as FromRequestParts<S>>::from_request_parts(parts, state).await {
            Ok(session) => Ok(Some(session)),
            Err(rejection) if rejection.is_not_signed_in() => Ok(None),
            Err(rejection) => Err(rejection),
        }
    }
}

/// As [`SignedIn`], if the sign-in was at most `SECONDS` ago. Rejected with 401 if it was not.
///
/// ```
/// use session_tower::RecentlySignedIn;
///
/// async fn change_password(session: RecentlySignedIn<300>) -> String {
///     format!("{} signed in less than five minutes ago.", session.subject())
/// }
/// ```
#[derive(Clone, Debug)]
#[doc(alias = "reauthentication", alias = "sudo")]
pub struct RecentlySignedIn<const SECONDS: u64>(pub SignedIn);

impl<const SECONDS: u64> Deref for RecentlySignedIn<SECONDS> {
    type Target = SignedIn;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<S: Send + Sync, const SECONDS: u64> FromRequestParts<S> for RecentlySignedIn<SECONDS> {
    type Rejection = SessionRejection;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Self::Rejection> {
        let signed_in = <SignedIn as FromRequestParts<S>>::from_request_parts(parts, state).await?;
        signed_in.within(Duration::from_secs(SECONDS))?;
        Ok(Self(signed_in))
    }
}

/// As [`SignedIn`], but rejected with 403 during an
/// [impersonation](session_core::SessionHandle::act_as).
///
/// ```
/// use session_tower::InPerson;
///
/// async fn pay(session: InPerson) -> String {
///     format!("{} pays.", session.subject())
/// }
/// ```
#[derive(Clone, Debug)]
#[doc(alias = "impersonation", alias = "NotImpersonated")]
pub struct InPerson(pub SignedIn);

impl Deref for InPerson {
    type Target = SignedIn;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<S: Send + Sync> FromRequestParts<S> for InPerson {
    type Rejection = SessionRejection;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Self::Rejection> {
        let signed_in = <SignedIn as FromRequestParts<S>>::from_request_parts(parts, state).await?;
        signed_in.in_person()?;
        Ok(Self(signed_in))
    }
}
