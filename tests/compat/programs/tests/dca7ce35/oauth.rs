//! Signs in through an identity provider (OAuth 2.0, authorization code).
//! `PROVIDER=https://provider.example cargo run --bin oauth`
//!
//! In a package of your own: `cargo add rand` and `cargo add reqwest --features form`

use axum::extract::{Query, State};
use axum::response::Redirect;
use axum::{Router, routing::get};
use serde::Deserialize;
use session_tower::{
    Error, Key, Problem, SameOrigin, Session, SessionLayer, Sessions, SignIn, SignedIn,
};

const STATE: Key<String> = Key::new("oauth-state");

/// The provider's address. `ported/oauth2.rs` also has a client's name and secret.
#[derive(Clone)]
pub struct Provider(pub String);

async fn begin(
    session: Session,
    State(Provider(address)): State<Provider>,
) -> Result<Redirect, Error> {
    // Random, and known to this browser's session alone: nobody else can finish this sign-in in it.
    let state = format!("{:032x}", rand::random::<u128>());
    session.insert(STATE, &state).await?;
    let page = format!("{address}/authorize?response_type=code&state={state}");
    Ok(Redirect::to(&page))
}

#[derive(Deserialize)]
struct Callback {
    code: String,
    state: String,
}

/// Asks the provider for the id of the user who has signed in. A name or an email address would not
/// do: it can change, and pass to somebody else.
async fn user_id(address: &str, code: &str) -> reqwest::Result<String> {
    let user = reqwest::Client::new().post(format!("{address}/user"));
    let response = user.form(&[("code", code)]).send().await?;
    response.error_for_status()?.text().await
}

async fn callback(
    session: Session,
    State(Provider(address)): State<Provider>,
    Query(query): Query<Callback>,
) -> Result<Redirect, Error> {
    if session.remove(STATE).await? != Some(query.state) {
        return Err(Problem::CROSS_ORIGIN.into());
    }
    let id = user_id(&address, &query.code).await;
    let id = id.map_err(|_| Problem::INTERNAL)?;
    // The provider has checked the password already, and only now said whose: so the sign-in begins
    // here.
    let ticket = session.sessions().begin_sign_in(id).await?;
    // The browser comes from the provider's site; the state has shown that it went there from here.
    let sign_in = SignIn::new(ticket).from_any_origin();
    session.sign_in(sign_in).await?;
    Ok(Redirect::to("/"))
}

pub fn app(sessions: Sessions, provider: Provider) -> Router {
    let home = async |session: SignedIn| format!("You are user {}.", session.subject());
    Router::new()
        .route("/", get(home))
        .route("/sign-in", get(begin))
        .route("/callback", get(callback))
        .layer(SessionLayer::new(sessions).with_same_origin(SameOrigin::for_browsers()))
        .with_state(provider)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let provider = Provider(std::env::var("PROVIDER")?);
    let app = app(Sessions::new(store_memory::MemoryStore::new()), provider);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app).await?)
}
