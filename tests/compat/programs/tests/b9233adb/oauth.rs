//! Signs in through an identity provider (OAuth 2.0, authorization code).
//! `PROVIDER=https://provider.example cargo run --bin oauth`
//!
//! In a package of your own: `cargo add rand` and `cargo add reqwest --features form`

use axum::extract::{Query, State};
use axum::response::Redirect;
use axum::{Router, routing::get};
use serde::Deserialize;
use session_tower::{Error, Key, Problem, Session, SessionLayer, Sessions, SignIn, SignedIn, Site};

const STATE: Key<String> = Key::new("oauth-state");

/// The provider's address. `ported/oauth2.rs` also has a client's name and secret.
#[derive(Clone)]
pub struct Provider(pub String);

async fn begin(
    session: Session,
    State(Provider(address)): State<Provider>,
) -> Result<Redirect, Error> {
    // The callback must bring this value back, which ties it to this browser (against login CSRF).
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

    // A sign-in usually begins before the password is checked, but only now is the user known.
    let ticket = session.sessions().begin_sign_in(id).await?;
    // The callback is a cross-site request. Checking `state` has replaced the CSRF check.
    let sign_in = SignIn::new(ticket).from_any_origin();
    session.sign_in(sign_in).await?;
    Ok(Redirect::to("/"))
}

pub fn app(sessions: Sessions, site: &Site, provider: Provider) -> Router {
    let home = async |session: SignedIn| format!("You are user {}.", session.subject());
    Router::new()
        .route("/", get(home))
        .route("/sign-in", get(begin))
        .route("/callback", get(callback))
        .layer(SessionLayer::for_site(sessions, site))
        .with_state(provider)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let site = Site::from_env()?;
    let provider = Provider(std::env::var("PROVIDER")?);
    let sessions = Sessions::new(store_memory::MemoryStore::new());
    let app = app(sessions, &site, provider);

    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app).await?)
}
