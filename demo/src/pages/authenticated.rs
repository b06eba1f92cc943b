//! The extractor for pages that require a signed-in user, and the stricter check for sensitive
//! actions.

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use session_core::{SessionError, Verdict};
use session_tower::{Session, SignedIn};

use super::notice::{Next, Notice};
use super::redirect::{Destination, to, to_sign_in};
use crate::app::App;

/// The signed-in user. Others are redirected to the sign-in page, which says why.
pub(crate) struct Authenticated(pub(crate) SignedIn);

impl<S: Send + Sync> FromRequestParts<S> for Authenticated {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Response> {
        let refused = match SignedIn::from_request_parts(parts, state).await {
            Ok(user) => return Ok(Self(user)),
            Err(refused) => refused,
        };
        if !matches!(refused.error(), Some(SessionError::NotSignedIn)) {
            return Err(refused.into_response());
        }

        let session = Session::from_request_parts(parts, state)
            .await
            .map_err(IntoResponse::into_response)?;
        let notice = match session.verdict().await {
            Ok(Verdict::Unknown) => Notice::SessionEnded,
            _ => Notice::SignInFirst,
        };

        let next = match parts.uri.path() {
            "/check-out" | "/confirm" | "/support/act" => Next::Shop,
            _ => Next::Devices,
        };
        Err(to_sign_in(notice, next).into_response())
    }
}

/// Refuses a sensitive action, such as paying, during an impersonation or after too old a sign-in.
/// The user then confirms the password, so that a stolen cookie is not enough. Returns the
/// redirect.
pub(super) fn refusal(app: &App, user: &SignedIn, next: Next) -> Option<Destination> {
    if user.in_person().is_err() {
        return Some(to(next.path(), Notice::InPersonOnly));
    }
    let is_recent = user.within(app.config().fresh_sign_in).is_ok();
    (!is_recent).then(|| to_sign_in(Notice::SignInAgain, next))
}
