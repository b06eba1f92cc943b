//! Access and refresh tokens for phones, configured by the demo's flags.

use std::error::Error;
use std::fs;
use std::path::Path;
use std::time::Duration;

use session_core::store::{Shard, redact_pem};
use session_core::{SessionId, Sessions};
use session_token::{Secret, SigningKey, Tokens, TokensBuilder};

use crate::config::Config;

/// The issuer of the tokens: the same on every server of the demo, whatever its address is.
const ISSUER: &str = "https://tea.example";

/// The session entry that access tokens carry as a claim.
const CLAIM: &str = "role";

/// The lifetime of the access tokens that the lab's reader watches expire.
const BRIEF_LIFE: Duration = Duration::from_secs(10);

/// The issuers of tokens. They have the same keys, so each accepts the other's tokens.
#[derive(Debug)]
pub(crate) struct Issuers {
    pub(crate) usual: Tokens,
    /// For the lab: an access token lasts seconds, and a refresh token works exactly once.
    pub(crate) brief: Tokens,
}

pub(crate) fn open(
    config: &Config,
    sessions: &Sessions,
) -> Result<Issuers, Box<dyn Error + Send + Sync>> {
    let secret = match &config.token_secret {
        Some(text) => text.clone(),
        None => {
            tracing::info!(
                "no --token-secret given, using a random one: tokens are not valid on other servers or after a \
                 restart"
            );
            random_secret()
        }
    };

    let mut usual = with_keys(config, sessions, &secret)?.lifetime(config.token_life);
    if let Some(window) = config.token_window {
        usual = usual.window(window);
    }

    let brief = with_keys(config, sessions, &secret)?
        .lifetime(BRIEF_LIFE)
        .window(Duration::ZERO);
    Ok(Issuers {
        usual: usual.build()?,
        brief: brief.build()?,
    })
}

/// Returns a builder with the keys and names that the flags give.
fn with_keys(config: &Config, sessions: &Sessions, secret: &str) -> Result<TokensBuilder, String> {
    let secret = Secret::parse(secret).map_err(|error| format!("--token-secret: {error}"))?;
    let mut tokens = Tokens::builder(sessions.clone(), ISSUER, secret)
        .claim(CLAIM)
        .client(&config.token_client);

    if let Some(path) = &config.token_key {
        tokens = tokens.sign_with(read_key(path)?);
    }
    if let Some(path) = &config.token_publish {
        tokens = tokens.publish(read_key(path)?.verifying_key().clone());
    }
    if let Some(text) = &config.token_accept {
        let other = Secret::parse(text).map_err(|error| format!("--token-accept: {error}"))?;
        tokens = tokens.accept(other);
    }
    Ok(tokens)
}

fn read_key(path: &Path) -> Result<SigningKey, String> {
    let bytes = fs::read(path)
        .map_err(|error| format!("{}: {error}", redact_pem(&path.to_string_lossy())))?;
    // A binary key gets the error that says how to convert it.
    SigningKey::from_pem(&String::from_utf8_lossy(&bytes))
        .map_err(|error| format!("{}: {error}", redact_pem(&path.to_string_lossy())))
}

/// Returns a random value for `--token-secret`.
pub(crate) fn random_secret() -> String {
    // The text of a session id is 32 random digits.
    let digits = || SessionId::generate(Shard::random()).to_string();
    digits() + &digits()
}
