//! Signs a user in on Redis over TLS, issues tokens, and makes a TLS client of its own.

#![allow(
    deprecated,
    reason = "applications call `builder`, and it is what panics"
)]

use std::env::var;
use std::time::Duration;

use session_core::{BoxError, Sessions, SignIn};
use session_token::{Secret, Tokens};
use store_redis::RedisStore;

const SECRET: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
const TIMEOUT: Duration = Duration::from_mins(1);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), BoxError> {
    for step in std::env::args().skip(1) {
        match step.as_str() {
            "install" => {
                let _ = rustls::crypto::ring::default_provider().install_default();
            }
            "client" => drop(rustls::ClientConfig::builder()),
            "plain-redis" => {
                let store = RedisStore::builder(&var("REDIS_URL")?);
                sign_in(Sessions::new(store.timeout(TIMEOUT).connect().await?)).await?;
            }
            "redis" => {
                let store = RedisStore::builder(&var("REDIS_TLS_URL")?);
                let store = store.tls_roots(var("REDIS_CA")?.as_bytes());
                sign_in(Sessions::new(store.timeout(TIMEOUT).connect().await?)).await?;
            }
            #[cfg(feature = "postgres")]
            "postgres" => {
                let store = store_postgres::PostgresStore::builder(var("DATABASE_URL")?.as_str());
                let store = store.schema("ring").timeout(TIMEOUT);
                store.migrate().await?;
                sign_in(Sessions::new(store.connect().await?)).await?;
            }
            _ => return Err(format!("no such step: {step}").into()),
        }
    }
    Ok(())
}

async fn sign_in(sessions: Sessions) -> Result<(), BoxError> {
    let ticket = sessions.begin_sign_in("alice").await?;
    let tokens =
        Tokens::builder(sessions, "https://example.com", Secret::parse(SECRET)?).build()?;
    let session = tokens.new_session();
    session.sign_in(SignIn::new(ticket)).await?;
    let issued = tokens.issue(&session).await?;
    assert_eq!(tokens.verify(&issued.access_token)?.subject(), "alice");
    Ok(())
}
