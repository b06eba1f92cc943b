//! A backend for a single-page application (a BFF, after the IETF's "OAuth 2.0 for Browser-Based
//! Applications"). The provider's tokens stay in the encrypted session, and the page calls `/api`.
//!
//! `PROVIDER=https://provider.example CLIENT_ID=… CLIENT_SECRET=… KEY=$(openssl rand -hex 32)
//! cargo run --bin bff -- sqlite:sessions.db 127.0.0.1:3000`
//!
//! In a package of your own: `cargo add rand base64 sha2 reqwest -F reqwest/form,reqwest/json`

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Query, State};
use axum::response::{Html, Redirect};
use axum::routing::{get, post};
use axum::{Json, Router};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use session_tower::{
    BoxError, CookieOptions, Error, Key, Problem, SameSite, Session, SessionLayer, Sessions,
    SignIn, SignedIn, Site, Timestamp,
};
use sha2::{Digest as _, Sha256};
use store_layers::{Encrypted, EncryptionKey};

/// The `state` and the PKCE verifier of a sign-in that has begun.
const BEGUN: Key<(String, String)> = Key::new("begun");
const GRANTED: Key<Granted> = Key::new("granted");

#[derive(Serialize, Deserialize)]
struct Granted {
    access_token: String,
    refresh_token: String,
    expires_at: Timestamp,
}

/// The provider and this confidential client. No address comes from the browser.
pub struct Provider {
    pub address: String,
    /// The client id and the client secret.
    pub client: (String, String),
    pub http: reqwest::Client,
}

impl Provider {
    /// Calls the token endpoint. A grant that it refuses is `NOT_SIGNED_IN`.
    async fn grant(&self, form: &[(&str, &str)], now: Timestamp) -> Result<Granted, Error> {
        let request = self.http.post(format!("{}/token/", self.address));
        let request = request.basic_auth(&self.client.0, Some(&self.client.1));
        let reply: Value = request.form(form).send().await?.json().await?;
        if reply["error"] == "invalid_grant" {
            return Err(Problem::NOT_SIGNED_IN.into());
        }

        let text = |name| {
            reply[name]
                .as_str()
                .map(str::to_owned)
                .ok_or(Problem::INTERNAL)
        };
        let held = form.iter().find(|(name, _)| *name == "refresh_token");
        let held = held.map(|(_, token)| token.to_string());

        Ok(Granted {
            access_token: text("access_token")?,
            // A provider that does not rotate it may leave it out.
            refresh_token: text("refresh_token").or(held.ok_or(Problem::INTERNAL))?,
            expires_at: now + Duration::from_secs(reply["expires_in"].as_u64().unwrap_or(0)),
        })
    }

    /// Stands for any API that takes the provider's access tokens.
    async fn user_info(&self, granted: &Granted) -> reqwest::Result<Value> {
        let request = self.http.get(format!("{}/userinfo/", self.address));
        let response = request.bearer_auth(&granted.access_token).send().await?;
        response.error_for_status()?.json().await
    }
}

async fn api(user: SignedIn, State(provider): State<Arc<Provider>>) -> Result<Json<Value>, Error> {
    let now = user.sessions().now();
    let is_due = move |held: &Granted| held.expires_at < now + Duration::from_secs(30);

    let issuer = Arc::clone(&provider);
    let refresh = async move |held: Granted| {
        let form = [
            ("grant_type", "refresh_token"),
            ("refresh_token", &held.refresh_token),
        ];
        issuer.grant(&form, now).await
    };

    let granted = match user.refresh_once(GRANTED, is_due, refresh).await {
        Err(error) if error.problem() == Problem::NOT_SIGNED_IN => None,
        granted => granted?,
    };
    let Some(granted) = granted else {
        user.sign_out().await?;
        return Err(Problem::NOT_SIGNED_IN.into());
    };

    Ok(Json(provider.user_info(&granted).await?))
}

async fn begin(session: Session, State(provider): State<Arc<Provider>>) -> Result<Redirect, Error> {
    let [state, verifier] =
        rand::random::<[[u8; 32]; 2]>().map(|bytes| BASE64_URL_SAFE_NO_PAD.encode(bytes));
    let challenge = BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(&verifier));

    let page = format!(
        "{}/authorize/?response_type=code&scope=openid&client_id={}&state={state}\
         &code_challenge={challenge}&code_challenge_method=S256",
        provider.address, provider.client.0
    );
    session.insert(BEGUN, &(state, verifier)).await?;
    Ok(Redirect::to(&page))
}

/// The provider sends the browser here, but a navigation from another site carries no `Strict`
/// cookie. So this page forwards its query in a same-origin request, which does.
const CALLBACK: &str = "<script>fetch('/finish' + location.search, { method: 'POST' })
    .then(() => location.replace('/api'))</script>";

#[derive(Deserialize)]
struct Callback {
    code: String,
    state: String,
}

async fn finish(
    session: Session,
    State(provider): State<Arc<Provider>>,
    Query(query): Query<Callback>,
) -> Result<(), Error> {
    let begun = session.remove(BEGUN).await?;
    let (_, verifier) = begun
        .filter(|(state, _)| *state == query.state)
        .ok_or(Problem::CROSS_ORIGIN)?;

    let form = [
        ("grant_type", "authorization_code"),
        ("code", &query.code),
        ("code_verifier", &verifier),
    ];
    let granted = provider.grant(&form, session.sessions().now()).await?;
    let user = provider.user_info(&granted).await?;
    let id = user["sub"].as_str().ok_or(Problem::INTERNAL)?;

    let ticket = session.sessions().begin_sign_in(id).await?;
    session.sign_in(SignIn::new(ticket)).await?;
    Ok(session.insert(GRANTED, &granted).await?)
}

pub fn app(sessions: Sessions, site: &Site, provider: Provider) -> Result<Router, BoxError> {
    let cookie = CookieOptions::new().with_name("__Host-Http-id");
    let layer = SessionLayer::for_site(sessions, site)
        .with_cookie(cookie.with_same_site(SameSite::Strict).build()?);

    Ok(Router::new()
        .route("/api", get(api))
        .route("/sign-in", get(begin))
        .route("/callback", get(Html(CALLBACK)))
        .route("/finish", post(finish))
        .layer(layer)
        .with_state(Arc::new(provider)))
}

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    let site = Site::from_env()?;
    let variable = |name| std::env::var(name).map_err(|_| format!("{name} is not set"));
    let arguments: Vec<_> = std::env::args().collect();
    let [_, store, address] = &arguments[..] else {
        return Err("arguments: <store's URL> <address to listen on>".into());
    };

    let provider = Provider {
        address: variable("PROVIDER")?,
        client: (variable("CLIENT_ID")?, variable("CLIENT_SECRET")?),
        http: reqwest::Client::builder()
            .timeout(Duration::from_secs(8))
            .build()?,
    };

    let key = EncryptionKey::parse(&variable("KEY")?)?;
    let store = Encrypted::builder(store_url::open(store).await?, key).build();
    let app = app(Sessions::new(store), &site, provider)?;

    let listener = tokio::net::TcpListener::bind(address).await?;
    println!("http://{}", listener.local_addr()?);
    Ok(axum::serve(listener, app).await?)
}
