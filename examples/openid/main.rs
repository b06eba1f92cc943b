//! Signs in and out with an OpenID Connect provider. `README.md` starts one to try it on, and says
//! what to register with yours.
//!
//! `ISSUER=https://provider.example CLIENT_ID=… CLIENT_SECRET=… cargo run -p openid`
//!
//! A live site also needs `SITE_URL`. `SESSION_STORE` and `LISTEN` are optional.

pub mod auth;
pub mod provider;
pub mod shutdown;

use std::env;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, State};
use axum::response::Redirect;
use axum::routing::{get, post};
use maud::{DOCTYPE, Html, html};
use session_tower::{BoxError, Session, SessionLayer, Sessions, SignedIn, require_sign_in};

use self::auth::{Callback, Failure};
use self::provider::Provider;

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    tracing_subscriber::fmt().init();

    let address = env::var("LISTEN").unwrap_or("127.0.0.1:3000".into());
    let provider = Provider::from_env(&address).await?;
    let store = env::var("SESSION_STORE").unwrap_or("sqlite:openid-sessions.db".into());
    let sessions = Sessions::new(store_url::open(&store).await?);

    let listener = tokio::net::TcpListener::bind(address).await?;
    println!("{}", provider.site.url("/"));
    Ok(shutdown::serve_gracefully(listener, app(sessions, provider)).await?)
}

pub fn app(sessions: Sessions, provider: Provider) -> Router {
    Router::new()
        .route("/account", get(account))
        .route_layer(require_sign_in("/sign-in"))
        .route("/", get(home))
        .route("/sign-in", get(auth::begin))
        .route("/callback", get(callback))
        .route("/sign-out", post(auth::sign_out))
        .route("/back-channel-logout", post(auth::back_channel_logout))
        .layer(SessionLayer::for_site(sessions, &provider.site))
        .with_state(Arc::new(provider))
}

async fn callback(
    session: Session,
    State(provider): State<Arc<Provider>>,
    Query(query): Query<Callback>,
) -> Result<Redirect, Failure> {
    let (way_back, _tokens) = auth::finish(&session, &provider, query).await?;
    Ok(way_back)
}

async fn home(user: Option<SignedIn>) -> Html {
    html! {
        (DOCTYPE)
        p { @if user.is_some() { "You are signed in." } @else { "You are signed out." } }
        a href="account" { "Your account" }
    }
}

async fn account(user: SignedIn) -> Html {
    html! {
        (DOCTYPE)
        p { "You are " (user.subject()) "." }
        form method="post" action="sign-out" onsubmit="this.elements[0].disabled = true" {
            button { "Sign out" }
        }
    }
}
