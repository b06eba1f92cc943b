//! Access tokens in requests, and the responses of an application that issues tokens.

use http::header::{
    AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE, HeaderMap, HeaderValue, PRAGMA, RETRY_AFTER,
    WWW_AUTHENTICATE,
};
use http::{Response, StatusCode};
use serde::de::DeserializeOwned;
use session_core::adapter::{Commit, CookieAction, Presented};
use session_core::{Clock, SystemClock};
use session_token::{AccessToken, FormAnswer, InvalidToken, TokenResponse, Tokens, Verifier};

use crate::exchange::Exchange;
use crate::request::head::{Head, Name};
use crate::request::open::Carrier;
use crate::response::problem::Problem;
use crate::syntax::bearer_token;

/// The challenge to a request without a token (RFC 6750, 3).
pub(crate) const MISSING: &str = "Bearer";
/// The challenge to a request whose token is refused: the client refreshes it, and tries again.
pub(crate) const INVALID: &str = r#"Bearer error="invalid_token""#;
/// The challenge to a request whose user has to sign in again (RFC 9470). Another token would not
/// help.
const SIGN_IN_AGAIN: &str = r#"Bearer error="insufficient_user_authentication""#;

/// The access token of a request, which is signed, meant for this application and not expired,
/// though its session may have ended; or the reason why it is refused. Adapters put it into the
/// request's extensions.
pub type Credential = Result<AccessToken, InvalidToken>;

/// An extension of the responses of [`grant`], [`refresh`], [`revoke`] and [`answer`]. It keeps
/// them from being replaced because their request has an invalid access token. An adapter passes it
/// on to [`Exchange::finish`].
#[derive(Clone, Copy, Debug)]
pub struct TokenEndpoint;

/// Returns the bearer token in the values of `Authorization`, or `None` if there is none. A token
/// that is not UTF-8, or is followed by another such header, is returned as an empty text.
fn text<'a>(mut values: impl Iterator<Item = &'a [u8]>) -> Option<&'a str> {
    let token = bearer_token(values.next()?)?;
    let is_only = values.next().is_none();
    let token = std::str::from_utf8(token).ok().filter(|_| is_only);
    Some(token.unwrap_or_default())
}

/// Reads the token of a request, and what it presents to the sessions. One of ours that is refused
/// opens no session, whatever cookie comes with it, even if its key is unknown here. A token of
/// another issuer presents nothing: the cookie counts.
pub(crate) fn read(tokens: &Tokens, head: &Head) -> Option<(Credential, Option<Presented>)> {
    let text = text(head.all(Name::Authorization))?;

    match tokens.read(text) {
        Ok((token, presented)) => Some((Ok(token), Some(presented))),
        Err(reason) => {
            tracing::debug!(%reason, "rejected an access token");
            let is_ours = !reason.is_foreign() || tokens.claims_to_be_ours(text);
            let presented = is_ours.then(|| Presented::nothing().without_answer(true));
            Some((Err(reason), presented))
        }
    }
}

/// Returns the access token of a request that needs one.
///
/// # Errors
///
/// The problem that the client gets.
pub fn required(credential: Option<&Credential>) -> Result<&AccessToken, Problem> {
    match credential {
        None => Err(Problem::TOKEN_MISSING),
        Some(Err(_)) => Err(Problem::TOKEN_INVALID),
        Some(Ok(token)) => Ok(token),
    }
}

/// Returns the access token of a request that needs one, whether or not its session has ended. In a
/// service without sessions, which has no `credential`, the token is checked by the issuer's
/// `verifier`.
///
/// # Errors
///
/// The problem that the client gets.
pub fn stateless(
    credential: Option<&Credential>,
    headers: &HeaderMap,
    verifier: Option<&Verifier>,
) -> Result<AccessToken, Problem> {
    if credential.is_some() {
        return required(credential).cloned();
    }

    let values = headers.get_all(AUTHORIZATION).into_iter();
    let text = text(values.map(HeaderValue::as_bytes)).ok_or(Problem::TOKEN_MISSING)?;
    let Some(verifier) = verifier else {
        tracing::error!("a handler requires an access token, but no `Verifier` is configured");
        return Err(Problem::INTERNAL);
    };

    verifier
        .verify(text, SystemClock.now())
        .map_err(|_| Problem::TOKEN_INVALID)
}

/// Reads the claims of a token as a `C`. A token from before the application needed a claim is
/// refused, so that the client fetches a newer one.
///
/// # Errors
///
/// The problem that the client gets.
pub fn claims<C: DeserializeOwned>(token: &AccessToken) -> Result<C, Problem> {
    token.claims().map_err(|_| Problem::TOKEN_INVALID)
}

impl Exchange<'_> {
    /// Adds the challenge of an application with access tokens to a 401: a client with a token
    /// learns what is wrong with it, and one without learns that a token is accepted. A response
    /// that is anonymous because of its token gets the challenge, too (RFC 9110, 11.6.1).
    /// [`finish`](Self::finish) calls this.
    pub fn challenge(&self, commit: &Commit, status: StatusCode, headers: &mut HeaderMap) {
        let is_by_token = self.request.carrier == Carrier::AccessToken;
        let is_anonymous = is_by_token
            && commit.is_transient
            && commit.was_used
            && matches!(commit.cookie, CookieAction::Keep);
        if self.tokens().is_none() || (status != StatusCode::UNAUTHORIZED && !is_anonymous) {
            return;
        }

        // If no token is to blame, only say that one would be accepted.
        let may_be_to_blame = match self.credential() {
            None => false,
            // A handler that never asked for the session has refused something else, such as a
            // password. An extractor that refuses the token's claims sets its own challenge.
            Some(Ok(_)) => commit.was_used,
            // Beside a cookie that works, the token is somebody else's.
            Some(Err(_)) => is_by_token || !commit.is_signed_in,
        };
        if !may_be_to_blame {
            let mut challenges = headers.get_all(WWW_AUTHENTICATE).into_iter();
            if !challenges.any(|challenge| challenge.as_bytes().starts_with(MISSING.as_bytes())) {
                headers.append(WWW_AUTHENTICATE, HeaderValue::from_static(MISSING));
            }
            return;
        }

        // Keep `invalid_token`. Any other challenge was chosen without knowing of the token.
        let is_invalid = headers
            .get(WWW_AUTHENTICATE)
            .is_some_and(|own| own == INVALID);
        let is_still_signed_in = commit.is_signed_in && commit.lasts.is_some();
        let challenge = if is_still_signed_in && !is_invalid {
            SIGN_IN_AGAIN
        } else {
            INVALID
        };
        headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
    }

    /// Returns the problem of a sign-in that would be lost: a request with an access
    /// token gets no cookie, and the response has no tokens either.
    pub(crate) fn lost_sign_in(&self, commit: &Commit) -> Option<Problem> {
        let gets_cookie = self.request.carrier != Carrier::AccessToken;
        if gets_cookie || commit.has_token || !matches!(commit.cookie, CookieAction::Set { .. }) {
            return None;
        }

        tracing::warn!(
            "rejected a sign-in: a request with an access token cannot be given a session cookie. \
             Send it without the token, or respond with tokens"
        );
        Some(Problem::NO_COOKIE)
    }
}

/// Responds with tokens (RFC 6749, 5.1).
#[must_use]
pub fn grant(tokens: &TokenResponse) -> Response<String> {
    answer(FormAnswer::from(tokens))
}

/// Handles the form `grant_type=refresh_token&refresh_token=…` (RFC 6749, 6).
pub async fn refresh(tokens: &Tokens, form: &[u8]) -> Response<String> {
    answer(tokens.answer_refresh(form).await)
}

/// Handles the form `token=…`, which ends the session of a token of either kind (RFC 7009).
pub async fn revoke(tokens: &Tokens, form: &[u8]) -> Response<String> {
    answer(tokens.answer_revoke(form).await)
}

/// Responds with the public keys (RFC 7517), which caches may keep for five minutes.
#[must_use]
pub fn key_set(tokens: &Tokens) -> Response<String> {
    let mut response = Response::new(tokens.key_set().to_owned());
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    let keep = HeaderValue::from_static("public, max-age=300");
    headers.insert(CACHE_CONTROL, keep);
    response
}

/// Returns the response to a form that an API client or an identity provider posted. It is never
/// cached.
#[must_use]
#[doc(alias = "form_response")]
pub fn answer(answer: FormAnswer) -> Response<String> {
    let has_body = !answer.body.is_empty();
    let mut response = Response::new(answer.body);
    response.extensions_mut().insert(TokenEndpoint);
    let status = StatusCode::from_u16(answer.status);
    *response.status_mut() = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);

    let headers = response.headers_mut();
    if has_body {
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    }
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(PRAGMA, HeaderValue::from_static("no-cache"));
    if let Some(after) = answer.retry_after {
        headers.insert(RETRY_AFTER, HeaderValue::from(after.as_secs()));
    }
    response
}
