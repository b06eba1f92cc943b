//! A backend for a single-page application (a BFF, after the IETF's "OAuth 2.0 for Browser-Based
//! Applications"). The provider's tokens stay in the encrypted session, and the page calls `/api`.
//! The page, and the API behind that route, are our own stand-ins.
//!
//! `KEY=$(openssl rand -hex 32) cargo run -p openid --bin bff`, with the variables of `main.rs`.
//!
//! Without a refresh token, the session ends with the access token. Some providers issue one only
//! if `auth::begin` asks for it, usually with the scope `offline_access`.

pub mod auth;
pub mod provider;
pub mod shutdown;

use std::env;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Query, Request, State};
use axum::middleware::{Next, from_fn};
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use maud::html;
use openidconnect::core::{CoreErrorResponseType, CoreTokenResponse};
use openidconnect::{AccessToken, OAuth2TokenResponse as _, RefreshToken, RequestTokenError};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use session_tower::{
    BoxError, CookieOptions, Key, Problem, SameSite, Session, SessionLayer, Sessions, SignedIn,
    Timestamp,
};
use store_layers::{Encrypted, EncryptionKey};

use self::auth::{Callback, Failure};
use self::provider::{Provider, redact};

/// Stands for the single-page application.
const PAGE: &str = "<!DOCTYPE html><pre id=reply></pre><a href=sign-in>Sign in</a>
    <form method=post action=sign-out onsubmit='this.elements[0].disabled = true'>
    <button>Sign out</button></form>
    <script type=module>reply.textContent = await (await fetch('api')).text()</script>";

const GRANTED: Key<Granted> = Key::new("granted");

#[derive(Serialize, Deserialize)]
struct Granted {
    access_token: AccessToken,
    refresh_token: Option<RefreshToken>,
    expires_at: Timestamp,
}

impl Granted {
    fn new(tokens: &CoreTokenResponse, now: Timestamp) -> Self {
        Self {
            access_token: tokens.access_token().clone(),
            refresh_token: tokens.refresh_token().cloned(),
            expires_at: now + tokens.expires_in().unwrap_or(Duration::from_mins(5)),
        }
    }
}

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    tracing_subscriber::fmt().init();

    let address = env::var("LISTEN").unwrap_or("127.0.0.1:3000".into());
    let provider = Provider::from_env(&address).await?;
    let key = EncryptionKey::parse(&env::var("KEY").or(Err("KEY is not set"))?)?;
    let store = env::var("SESSION_STORE").unwrap_or("sqlite:bff-sessions.db".into());
    let store = Encrypted::builder(store_url::open(&store).await?, key).build();

    let listener = tokio::net::TcpListener::bind(address).await?;
    println!("{}", provider.site.url("/"));
    Ok(shutdown::serve_gracefully(listener, app(Sessions::new(store), provider)?).await?)
}

pub fn app(sessions: Sessions, provider: Provider) -> Result<Router, BoxError> {
    let cookie = CookieOptions::new().with_name("__Host-Http-id");
    let layer = SessionLayer::for_site(sessions, &provider.site)
        .with_cookie(cookie.with_same_site(SameSite::Strict).build()?);

    Ok(Router::new()
        .route("/sign-in", get(auth::begin))
        .route("/callback", get(callback))
        .route_layer(from_fn(forward_from_own_page))
        .route("/", get(Html(PAGE)))
        .route("/api", get(api))
        .route("/sign-out", post(auth::sign_out))
        .route("/back-channel-logout", post(auth::back_channel_logout))
        .layer(layer)
        .with_state(Arc::new(provider)))
}

/// A navigation from another site, such as the provider's, carries no `Strict` cookie. So a page of
/// ours repeats it.
async fn forward_from_own_page(request: Request, next: Next) -> Response {
    const MARK: &str = "&forwarded";

    let query = request.uri().query().unwrap_or_default();
    if query.ends_with(MARK) {
        return next.run(request).await;
    }
    html! { meta http-equiv="refresh" content={ "0; url=?" (query) (MARK) }; }.into_response()
}

async fn callback(
    session: Session,
    State(provider): State<Arc<Provider>>,
    Query(query): Query<Callback>,
) -> Result<Redirect, Failure> {
    let now = session.sessions().now();
    let (way_back, tokens) = auth::finish(&session, &provider, query).await?;
    session.insert(GRANTED, &Granted::new(&tokens, now)).await?;
    Ok(way_back)
}

async fn api(
    user: SignedIn,
    State(provider): State<Arc<Provider>>,
) -> Result<Json<Value>, Failure> {
    let now = user.sessions().now();
    let is_due = move |held: &Granted| held.expires_at < now + Duration::from_secs(30);
    let issuer = Arc::clone(&provider);
    let refreshing = user.refresh_once(GRANTED, is_due, move |held| refresh(issuer, held, now));

    let granted = match refreshing.await {
        Err(Failure::Expired) => None,
        granted => granted?,
    };
    let Some(granted) = granted else {
        user.sign_out().await?;
        return Err(Problem::NOT_SIGNED_IN.into());
    };

    let reply = user_info(&provider, &granted.access_token).await;
    reply.map(Json).map_err(Failure::Provider)
}

/// Fails with `Expired` if only a new sign-in can bring new tokens. A refusal without
/// `invalid_grant`, such as Glewlwyd's, counts as an outage.
async fn refresh(
    provider: Arc<Provider>,
    held: Granted,
    now: Timestamp,
) -> Result<Granted, Failure> {
    let refresh_token = held.refresh_token.ok_or(Failure::Expired)?;
    let request = provider.client.exchange_refresh_token(&refresh_token)?;
    let tokens = match request.request_async(&provider.http).await {
        Ok(tokens) => tokens,
        Err(RequestTokenError::ServerResponse(refusal))
            if *refusal.error() == CoreErrorResponseType::InvalidGrant =>
        {
            return Err(Failure::Expired);
        }
        Err(error) => return Err(Failure::Provider(redact(error))),
    };

    // A provider that does not rotate the refresh token may leave it out.
    let mut granted = Granted::new(&tokens, now);
    granted.refresh_token.get_or_insert(refresh_token);
    Ok(granted)
}

/// Stands for any API that takes the provider's access tokens.
async fn user_info(provider: &Provider, token: &AccessToken) -> Result<Value, BoxError> {
    let url = provider.client.user_info_url().ok_or("no UserInfo URL")?;
    let request = provider.http.0.get(url.as_str());
    let response = request.bearer_auth(token.secret()).send().await?;
    Ok(response.error_for_status()?.json().await?)
}
