//! The endpoints for signing in and out.

use axum::extract::State;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use session_core::store::Applied;
use session_core::{SessionError, Verdict};
use session_tower::tokens::{Stateless, TokenRejection};
use session_tower::{Session, SignedIn};

use super::session::SessionView;
use crate::app::App;
use crate::body::Json;
use crate::credentials::{self, Device};
use crate::problem::{Kind, Problem};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SignInBody {
    user: String,
    password: String,
    #[serde(default)]
    remember: bool,
}

pub(crate) async fn sign_in(
    State(app): State<App>,
    session: Session,
    Json(body): Json<SignInBody>,
) -> Result<axum::Json<SessionView>, Problem> {
    let device = Device::Browser {
        remember: body.remember,
    };
    let user = credentials::verify(&session, &body.user, &body.password).await?;
    credentials::sign_in(&app, &session, user, device).await?;
    Ok(axum::Json(SessionView::of(&app, &session).await?))
}

/// Signs out. Responds with 204, or 202 if a server that does not answer may still have the
/// session.
pub(crate) async fn sign_out(session: Session) -> Result<StatusCode, Problem> {
    let is_certain = match session.sign_out().await {
        Ok(()) => session.verdict().await? != Verdict::Uncertain,
        Err(SessionError::Store(error)) if error.applied() == Applied::Unknown => false,
        Err(error) => return Err(error.into()),
    };
    Ok(if is_certain {
        StatusCode::NO_CONTENT
    } else {
        StatusCode::ACCEPTED
    })
}

/// The number of sessions that were ended.
#[derive(Debug, Serialize)]
pub(crate) struct Ended {
    ended: usize,
}

pub(crate) async fn sign_out_others(
    State(app): State<App>,
    user: SignedIn,
    token: Result<Stateless, TokenRejection>,
) -> Result<axum::Json<Ended>, Problem> {
    if token.is_ok() {
        let detail = "this would not revoke copies of your tokens: use /api/token/sign-out-others";
        return Err(Problem::new(Kind::BadRequest, detail));
    }

    app.require_recent(&user)?;
    let ended = user.sign_out_others().await?;
    Ok(axum::Json(Ended { ended }))
}

pub(crate) async fn sign_out_everywhere(
    State(app): State<App>,
    user: SignedIn,
) -> Result<axum::Json<Ended>, Problem> {
    app.require_recent(&user)?;
    let ended = user.sign_out_everywhere().await?;
    Ok(axum::Json(Ended { ended }))
}
