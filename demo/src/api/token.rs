//! Tokens for phones and other API clients that keep no cookies.

use axum::body::Bytes;
use axum::extract::{Form, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use session_core::{SessionId, Timestamp};
use session_token::Introspection;
use session_tower::tokens::{self, Bearer, Grant, Stateless, Tokens};
use session_tower::{Session, SessionRejection, SignedIn};

use crate::app::App;
use crate::body;
use crate::credentials::{self, Device};
use crate::problem::{Kind, Problem};

/// Returns the endpoints that issue and accept tokens. They need no same-origin check and accept
/// forms from API clients, because they set no cookie and other sites cannot read their responses.
pub(crate) fn routes() -> Router<App> {
    Router::new()
        .route("/api/token", post(issue))
        .route("/api/token/refresh", post(tokens::refresh))
        .route("/api/token/revoke", post(tokens::revoke))
        .route("/api/token/sign-out-others", post(sign_out_others))
        .route("/api/token/introspect", post(introspect))
        .route("/.well-known/jwks.json", get(tokens::key_set))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SignInBody {
    user: String,
    password: String,
}

/// Signs a phone in and returns an access token and a refresh token. A request without a body gets
/// only an access token, for its current session.
async fn issue(
    State(app): State<App>,
    tokens: Tokens,
    session: Session,
    body: Bytes,
) -> Result<Grant, Problem> {
    if body.is_empty() {
        let issued = tokens.access(&session).await;
        return Ok(Grant(issued.map_err(problem)?));
    }
    let body: SignInBody = serde_json::from_slice(&body)
        .map_err(|error| Problem::new(Kind::BadJson, error.to_string()))?;
    let user = credentials::verify(&session, &body.user, &body.password).await?;

    // The phone gets a session of its own, so the response sets no cookie.
    let phone = tokens.new_session();
    credentials::sign_in(&app, &phone, user, Device::Phone).await?;
    Ok(Grant(tokens.issue(&phone).await.map_err(problem)?))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RenewBody {
    password: String,
    refresh_token: String,
}

/// Signs out the other devices and whoever has copied this phone's tokens, and returns new ones.
/// Without the password, a thief could do that to the owner.
async fn sign_out_others(
    tokens: Tokens,
    phone: Bearer,
    body::Json(body): body::Json<RenewBody>,
) -> Result<Grant, Problem> {
    credentials::verify(&phone, phone.subject().as_str(), &body.password).await?;
    let renewed = tokens.sign_out_others(&phone, &body.refresh_token).await;
    Ok(Grant(renewed.map_err(problem)?))
}

pub(crate) fn problem(error: session_token::TokenError) -> Problem {
    Problem::Session(SessionRejection::from(error).problem())
}

#[derive(Deserialize)]
struct TokenForm {
    token: String,
}

/// Describes a token to the user it belongs to. Other users' tokens are reported as inactive.
async fn introspect(
    tokens: Tokens,
    user: SignedIn,
    Form(form): Form<TokenForm>,
) -> Result<Response, Problem> {
    let found = tokens.introspect(&form.token).await.map_err(problem)?;
    let is_own = found.subject() == Some(user.subject().as_str());
    let found = if is_own {
        found
    } else {
        Introspection::inactive()
    };
    Ok(([(header::CACHE_CONTROL, "no-store")], Json(found)).into_response())
}

/// The user and claims of the presented access token. `expires_at` is in milliseconds since 1970.
#[derive(Serialize)]
pub(crate) struct Me {
    subject: String,
    session: SessionId,
    expires_at: Timestamp,
    claims: Map<String, Value>,
}

pub(crate) async fn me(user: Bearer<Map<String, Value>>, token: Stateless) -> Json<Me> {
    Json(Me {
        subject: user.subject().to_string(),
        session: token.session(),
        expires_at: token.expires_at(),
        claims: user.claims.clone(),
    })
}
