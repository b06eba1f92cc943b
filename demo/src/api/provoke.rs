//! Endpoints with which tests and the lab's page cause failures and look at what is stored. Only
//! available with `--lab`.

use std::net::IpAddr;
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::uri::Authority;
use axum::http::{StatusCode, header};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use serde::{Deserialize, Serialize};
use session_core::store::SharedStore;
use session_core::{SessionId, SignIn, Timestamp};
use session_tower::Session;
use session_tower::tokens::Stateless;

use super::phone;
use super::session::SessionView;
use crate::app::App;
use crate::body::Json;
use crate::connections::Connection;
use crate::fault::Fault;
use crate::problem::{Kind, Problem};
use crate::users;

/// The maximum number of sessions that are listed.
const MAX_LISTED: usize = 1_000;
/// The maximum duration of an injected store fault.
const MAX_FAULT: Duration = Duration::from_mins(1);

pub(crate) fn routes() -> Router<App> {
    Router::new()
        .route("/renew", post(renew))
        .route("/clear", post(clear))
        .route("/wipe-and-sign-in", post(wipe_and_sign_in))
        .route("/slow-sign-in", post(slow_sign_in))
        .route("/renew-then-500", post(renew_then_500))
        .route("/panic", post(panics))
        .route("/store-fault", post(store_fault))
        .route("/lose-response", post(lose_response))
        .route("/switch", post(switch))
        .route("/sign-in", post(sign_in_anyone))
        .route("/kept", get(kept))
        .route("/token", get(token))
        .route("/phone", post(phone::sign_in))
        .route("/refresh", post(phone::refresh))
        .route_layer(from_fn(refuse_host_names))
}

/// Accepts only `localhost` and IP addresses as the host, to prevent DNS rebinding.
async fn refuse_host_names(request: Request, next: Next) -> Response {
    let host = request
        .headers()
        .get(header::HOST)
        .and_then(|host| host.to_str().ok()?.parse::<Authority>().ok());
    let is_address = host.is_some_and(|host| {
        let name = host.host().trim_matches(['[', ']']);
        name == "localhost" || name.parse::<IpAddr>().is_ok()
    });
    if is_address {
        next.run(request).await
    } else {
        Problem::new(Kind::NotFound, "the lab has no such host").into_response()
    }
}

type View = Result<axum::Json<SessionView>, Problem>;

async fn view(app: &App, session: &Session) -> View {
    Ok(axum::Json(SessionView::of(app, session).await?))
}

async fn renew(State(app): State<App>, session: Session) -> View {
    session.renew().await?;
    view(&app, &session).await
}

async fn clear(State(app): State<App>, session: Session) -> View {
    session.clear().await?;
    view(&app, &session).await
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct UserBody {
    #[serde(default = "alice")]
    user: String,
}

fn alice() -> String {
    "alice".to_owned()
}

/// Signs a user in without a password, which only a lab may do.
async fn sign_in(session: &Session, user: &str) -> Result<(), Problem> {
    let user = users::find(user)
        .ok_or_else(|| Problem::new(Kind::WrongCredentials, "there is no such user"))?;
    Ok(session.sign_in_as(user).await?)
}

/// Signs in any name, with a ticket, as an application without a table of users does.
async fn sign_in_anyone(
    State(app): State<App>,
    session: Session,
    Json(UserBody { user }): Json<UserBody>,
) -> View {
    let ticket = app.sessions().begin_sign_in(&user).await?;
    session.sign_in(SignIn::new(ticket)).await?;
    view(&app, &session).await
}

/// A session that the store keeps.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Stored {
    pub(crate) id: SessionId,
    pub(crate) subject: Option<String>,
    /// The size of its record.
    pub(crate) bytes: usize,
}

impl Stored {
    /// Lists the sessions that a store keeps.
    pub(crate) async fn all(store: &SharedStore) -> Result<Vec<Self>, Problem> {
        let scan = store
            .abilities()
            .scan
            .ok_or_else(|| Problem::new(Kind::NotFound, "the store has no list"))?;
        let sessions = scan
            .scan(None, MAX_LISTED)
            .await
            .map_err(|error| Problem::from(&error))?;

        // Counts of attempts, for example, are nobody's session.
        let sessions = sessions.iter().filter(|(_, record)| !record.is_reserved());
        let stored = sessions.map(|(id, record)| Self {
            id: *id,
            subject: record.subject().map(str::to_owned),
            bytes: record.as_bytes().len(),
        });
        Ok(stored.collect())
    }
}

async fn kept(State(app): State<App>) -> Result<axum::Json<Vec<Stored>>, Problem> {
    Ok(axum::Json(Stored::all(app.sessions().store()).await?))
}

/// Describes an access token, checking only its signature.
async fn token(token: Stateless) -> axum::Json<TokenView> {
    axum::Json(TokenView {
        subject: token.subject().to_owned(),
        expires_at: token.expires_at(),
    })
}

#[derive(Debug, Serialize)]
struct TokenView {
    subject: String,
    expires_at: Timestamp,
}

/// Clears the session and signs in on the same handle.
async fn wipe_and_sign_in(
    State(app): State<App>,
    session: Session,
    Json(UserBody { user }): Json<UserBody>,
) -> View {
    session.clear().await?;
    sign_in(&session, &user).await?;
    view(&app, &session).await
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct SlowSignIn {
    ms: u64,
}

/// Loads the session, waits, and then signs alice in, as a handler with a slow password hash does.
async fn slow_sign_in(
    State(app): State<App>,
    session: Session,
    Json(SlowSignIn { ms }): Json<SlowSignIn>,
) -> View {
    session.id().await?;
    tokio::time::sleep(Duration::from_millis(ms)).await;
    sign_in(&session, &alice()).await?;
    view(&app, &session).await
}

async fn renew_then_500(session: Session) -> Result<StatusCode, Problem> {
    session.insert("lost", &true).await?;
    session.renew().await?;
    Err(Problem::new(Kind::Internal, "as the lab was asked to"))
}

#[expect(clippy::panic, reason = "to see what a panic does to a session")]
async fn panics(session: Session) -> Result<StatusCode, Problem> {
    session.insert("lost", &true).await?;
    panic!("as the lab was asked to");
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoreFault {
    kind: Fault,
    ms: u64,
}

async fn store_fault(
    State(app): State<App>,
    Json(StoreFault { kind, ms }): Json<StoreFault>,
) -> Result<StatusCode, Problem> {
    let duration = Duration::from_millis(ms);
    if duration > MAX_FAULT {
        return Err(Problem::new(Kind::OutOfBounds, "ms must be at most 60000"));
    }
    app.faults().inject(kind, duration);
    Ok(StatusCode::NO_CONTENT)
}

/// Switches to the store of `--drain-to`: new sessions are created there from now on.
async fn switch(State(app): State<App>) -> Result<StatusCode, Problem> {
    let draining = app.draining().ok_or_else(|| {
        Problem::new(
            Kind::NotFound,
            "there is no store to switch to: start the demo with --drain-to",
        )
    })?;
    draining.switch();
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct LoseResponse {
    after: After,
    #[serde(default = "alice")]
    user: String,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum After {
    /// Reading the session, which renews it if a renewal is due.
    Look,
    SignIn,
    Renew,
    SignOut,
}

/// A marker for a response that must not reach the client.
#[derive(Clone, Copy, Debug)]
struct Lost;

async fn lose_response(
    session: Session,
    Json(LoseResponse { after, user }): Json<LoseResponse>,
) -> Result<Response, Problem> {
    match after {
        After::Look => drop(session.id().await?),
        After::SignIn => sign_in(&session, &user).await?,
        After::Renew => session.renew().await?,
        After::SignOut => session.sign_out().await?,
    }
    let mut response = StatusCode::NO_CONTENT.into_response();
    response.extensions_mut().insert(Lost);
    Ok(response)
}

/// Cuts the connection instead of sending a response marked as lost. The session is committed by
/// then.
pub(crate) async fn lose(request: Request, next: Next) -> Response {
    let connection = request.extensions().get::<Connection>().cloned();
    let response = next.run(request).await;
    if let (Some(Lost), Some(connection)) = (response.extensions().get::<Lost>(), connection) {
        connection.abort();
        // The client is gone, so this request never needs a response.
        std::future::pending::<()>().await;
    }
    response
}
