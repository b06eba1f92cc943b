//! The state that all handlers share, and their errors.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde_json::json;
use session_tower::{BoxError, Error, Site};
use webauthn_rs::prelude::{Url, Webauthn, WebauthnBuilder};

use super::challenge;
use super::db::Db;

/// RFC 8176's name for a key in software. Without attestation, nothing proves that a passkey is in
/// hardware (`hwk`), and a synced one is not.
pub const FACTOR: &str = "swk";

pub type Routes = axum::Router<Arc<App>>;
pub type Shared = State<Arc<App>>;

/// Tells the script which page to open next.
pub type NextPage = Result<Json<String>, Failure>;

pub struct App {
    pub site: Site,
    pub webauthn: Webauthn,
    pub db: Db,
}

impl App {
    pub fn new(site: Site, db: Db) -> Result<Self, BoxError> {
        // The domain is the relying party's id, to which each passkey is bound for good.
        let origin = Url::parse(&site.url("/"))?;
        let (Some(domain), "/") = (origin.domain(), origin.path()) else {
            return Err(
                "SITE_URL must be a domain or localhost, not an IP address, and have no path"
                    .into(),
            );
        };

        let is_local = domain == "localhost" || domain.ends_with(".localhost");
        if origin.scheme() != "https" && !is_local {
            return Err("SITE_URL needs https://: browsers offer no passkeys over HTTP".into());
        }

        let webauthn = WebauthnBuilder::new(domain, &origin)?
            .timeout(challenge::LIFETIME)
            .build()?;
        Ok(Self { site, webauthn, db })
    }
}

pub enum Failure {
    /// The script shows this text to the user.
    Refused(StatusCode, &'static str),
    Other(Error),
}

impl Failure {
    pub const EXPIRED: Self = Self::Refused(
        StatusCode::FORBIDDEN,
        "This attempt has expired, or was already used. Try again.",
    );

    /// Logs why a passkey is refused. The client is not told, and so cannot probe for accounts.
    pub fn wrong_passkey(reason: impl std::fmt::Display) -> Self {
        tracing::warn!(%reason, "a passkey was refused");
        let text = "We could not accept this passkey. Try again, or use another one.";
        Self::Refused(StatusCode::FORBIDDEN, text)
    }
}

impl<E: Into<Error>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Other(error.into())
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        match self {
            Self::Refused(status, text) => (status, Json(json!({ "text": text }))).into_response(),
            Self::Other(error) => error.into_response(),
        }
    }
}
