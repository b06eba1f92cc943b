//! The phone of the lab's page, whose tokens expire while the reader watches. Only available with
//! `--lab`.

use std::num::NonZeroUsize;

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use serde::Deserialize;
use session_core::{LimitPolicy, SignInLimit};
use session_tower::Session;
use session_tower::tokens::Grant;

use super::token::problem;
use crate::app::App;
use crate::body::Json;
use crate::credentials;
use crate::problem::Problem;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SignInBody {
    user: String,
    password: String,
    /// The number of devices that the user may have, in place of `--max-sessions`.
    limit: Option<NonZeroUsize>,
}

/// Signs a phone in, and returns its first pair of tokens.
pub(super) async fn sign_in(
    State(app): State<App>,
    session: Session,
    Json(body): Json<SignInBody>,
) -> Result<Grant, Problem> {
    let user = credentials::verify(&session, &body.user, &body.password).await?;
    let limit = SignInLimit {
        max: body.limit.unwrap_or(app.config().max_sessions),
        policy: LimitPolicy::EndOldest,
    };

    let tokens = app.brief_tokens();
    let phone = tokens.new_session();
    phone
        .sign_in_as(user)
        .factor("pwd")
        .limit(Some(limit))
        .await?;
    Ok(Grant(tokens.issue(&phone).await.map_err(problem)?))
}

/// Exchanges a refresh token, which works exactly once here.
pub(super) async fn refresh(State(app): State<App>, form: String) -> impl IntoResponse {
    let answer = app.brief_tokens().answer_refresh(form.as_bytes()).await;
    let status = StatusCode::from_u16(answer.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let headers = [
        (header::CONTENT_TYPE, "application/json"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    (status, headers, answer.body)
}
