//! Whoever signs out at the identity provider is signed out here, too (OpenID Connect Back-Channel
//! Logout).
//!
//! `PROVIDER=https://idp.example KEYS=https://idp.example/jwks cargo run --bin provider_logout`
//!
//! In a package of your own, it needs the feature `public-keys` of `session-tower`, and
//! `cargo add reqwest`.

use std::time::Duration;

use axum::body::Bytes;
use axum::extract::State;
use axum::response::Redirect;
use axum::routing::{get, post};
use axum::{Form, Router};
use serde::Deserialize;
use session_tower::tokens::IdentityProvider;
use session_tower::{
    Answer, Error, ProviderSession, Session, SessionLayer, Sessions, SignIn, SignedIn, Site,
    Timestamp,
};

/// The claims of an ID token.
#[derive(Deserialize)]
struct IdToken {
    iss: String,
    sub: String,
    sid: Option<String>,
    /// In seconds. Without it, the sign-in does not count as recent.
    #[serde(default)]
    auth_time: u64,
}

/// In this example, the browser brings the claims along. In yours, an OpenID library gets them from
/// the provider.
async fn sign_in(session: Session, Form(token): Form<IdToken>) -> Result<Redirect, Error> {
    let names = ProviderSession::new(&token.iss, Some(&token.sub), token.sid.as_deref());
    let ticket = session.sessions().begin_sign_in(&token.sub).await?;
    let auth_time = Timestamp::from_millis(token.auth_time.saturating_mul(1000));

    let sign_in = SignIn::new(ticket).provider(names);
    session.sign_in(sign_in.authenticated_at(auth_time)).await?;
    Ok(Redirect::to("/"))
}

/// The provider knows this address as `backchannel_logout_uri`.
async fn signed_out(
    State((sessions, provider)): State<(Sessions, IdentityProvider)>,
    form: Bytes,
) -> Answer {
    Answer(provider.answer_logout(&sessions, &form).await)
}

pub fn app(sessions: Sessions, site: &Site, provider: IdentityProvider) -> Router {
    let home = async |session: SignedIn| format!("Hello, {}!", session.subject());
    Router::new()
        .route("/", get(home))
        .route("/sign-in", post(sign_in))
        .layer(SessionLayer::for_site(sessions.clone(), site))
        .route("/signed-out", post(signed_out))
        .with_state((sessions, provider))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let site = Site::from_env()?;
    let issuer = std::env::var("PROVIDER")?;
    let keys = std::env::var("KEYS")?;

    let http = reqwest::Client::builder()
        .timeout(Duration::from_secs(10))
        .build()?;
    let fetch = move || {
        let request = http.get(&keys).send();
        async { request.await?.error_for_status()?.text().await }
    };

    // A provider may sign with a new key at once, so an unknown key causes a fetch.
    let provider = IdentityProvider::new(&issuer, "my-client-id", &fetch().await?)?
        .fetch_keys_with(fetch.clone());

    let sessions = Sessions::new(store_memory::MemoryStore::new());
    let app = app(sessions, &site, provider.clone());

    // This drops the keys that the provider has withdrawn. After a failure, the old ones stay.
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(Duration::from_secs(300)).await;
            match fetch().await.map(|keys| provider.set_keys(&keys)) {
                Ok(Ok(())) => {}
                Ok(Err(error)) => eprintln!("the provider's keys were refused: {error}"),
                Err(error) => eprintln!("the provider's keys could not be fetched: {error}"),
            }
        }
    });

    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app).await?)
}
