//! Signed out by the identity provider: OpenID Connect Back-Channel Logout 1.0.

mod keys;
mod token;

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use session_core::{SessionError, Sessions, Timestamp};

use self::keys::{FETCH_INTERVAL, Keys};
pub use self::token::LogoutToken;
use self::token::Refusal;
use crate::access::CLOCK_SKEW;
use crate::error::{InvalidKey, InvalidToken};
use crate::form::{FormAnswer, only};
use crate::key::read_set;

/// An OpenID provider whose logout tokens this application accepts. Clones share the keys.
///
/// The provider posts a token to the route that you registered with it as `backchannel_logout_uri`.
/// The application fetches the provider's keys (`jwks_uri`) when it starts and every few minutes,
/// and passes them on: this crate sends no requests. With
/// [`fetch_keys_with`](Self::fetch_keys_with), a new key is accepted at once.
///
/// ```
/// use session_core::Sessions;
/// use session_token::{FormAnswer, IdentityProvider};
///
/// async fn logout(sessions: &Sessions, provider: &IdentityProvider, form: &[u8]) -> FormAnswer {
///     provider.answer_logout(sessions, form).await
/// }
///
/// let keys = r#"{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"1","use":"sig",
///     "x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;
/// let provider = IdentityProvider::new("https://login.example.com", "my-client-id", keys)?;
/// # Ok::<(), session_token::InvalidKey>(())
/// ```
#[derive(Clone, Debug)]
pub struct IdentityProvider {
    issuer: Arc<str>,
    client: Arc<str>,
    keys: Keys,
}

impl IdentityProvider {
    /// Accepts logout tokens from `issuer` for the application's `client_id`, signed with a key of
    /// this set (RFC 7517).
    ///
    /// # Errors
    ///
    /// As [`Verifier::from_jwks`](crate::Verifier::from_jwks).
    pub fn new(issuer: &str, client_id: &str, keys: &str) -> Result<Self, InvalidKey> {
        Ok(Self {
            issuer: issuer.into(),
            client: client_id.into(),
            keys: Keys::new(read_set(keys)?),
        })
    }

    /// Lets [`answer_logout`](Self::answer_logout) fetch the document at the provider's `jwks_uri`
    /// when a token is signed with an unknown key, and check the token again.
    ///
    /// Anyone can send such a token, so `fetch` is called at most once in ten seconds, and requests
    /// share its result. It runs on a task of its own, with a timeout of three seconds. If it
    /// fails, the current keys stay in use.
    ///
    /// ```
    /// # async fn get(_: &str) -> std::io::Result<String> { Ok(String::new()) }
    /// # fn with(provider: session_token::IdentityProvider) {
    /// let provider = provider.fetch_keys_with(|| get("https://login.example.com/jwks"));
    /// # }
    /// ```
    #[must_use]
    pub fn fetch_keys_with<F, E>(self, fetch: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<String, E>> + Send + 'static,
        E: Display,
    {
        self.keys.fetch_with(Arc::new(move || {
            let document = fetch();
            // The alternate form makes some errors name their causes.
            Box::pin(async { document.await.map_err(|error| format!("{error:#}")) })
        }));
        self
    }

    /// Replaces the keys with a newly fetched set.
    ///
    /// # Errors
    ///
    /// As [`new`](Self::new), and [`InvalidKey::Empty`]; the current keys stay in use.
    pub fn set_keys(&self, keys: &str) -> Result<(), InvalidKey> {
        self.keys.replace(keys)
    }

    /// Checks a logout token at `now`, but not whether it was used before. Fetches no keys.
    ///
    /// A token without `exp`, which several providers send, is accepted for two minutes after
    /// `iat`.
    ///
    /// # Errors
    ///
    /// An [`InvalidToken`] that says what is wrong. [`InvalidToken::Header`] may mean that the
    /// provider has a new key.
    pub fn verify_logout(&self, token: &str, now: Timestamp) -> Result<LogoutToken, InvalidToken> {
        self.check(token, now).map_err(|refusal| refusal.kind)
    }

    fn check(&self, token: &str, now: Timestamp) -> Result<LogoutToken, Refusal> {
        let payload = token::signed_payload(token, &self.keys.current())?;
        LogoutToken::read(&payload, &self.issuer, &self.client, now)
    }

    /// Handles the provider's request, whose body is `logout_token=…`: ends the sessions that the
    /// token names, once, on all servers. Send the response with `Cache-Control: no-store`.
    ///
    /// The status is 503 if the store fails or the token's key is unknown, so that the provider can
    /// try again, and 400 if the token is not valid. The log says why.
    #[doc(alias = "back-channel logout")]
    pub async fn answer_logout(&self, sessions: &Sessions, form: &[u8]) -> FormAnswer {
        let Ok(Some(token)) = only(form, "logout_token") else {
            return self.refuse("the form must contain exactly one `logout_token`");
        };

        let synced = sessions.sync_after_suspend(Duration::ZERO).await;
        let mut checked = self.check(&token, sessions.now());
        if matches!(&checked, Err(refusal) if refusal.may_be_new_key) {
            self.keys.fetch(&self.issuer, sessions.now()).await;
            checked = self.check(&token, sessions.now());
        }

        match checked {
            Ok(token) => self
                .sign_out(sessions, &token)
                .await
                .unwrap_or_else(|error| {
                    tracing::warn!(issuer = %self.issuer, %error, "back-channel logout failed");
                    FormAnswer::unavailable(Duration::from_secs(1))
                }),
            // After a suspend, a good token can seem to come from the future.
            Err(refusal) if refusal.may_be_new_key || synced.is_err() => {
                let reason = refusal.reason;
                tracing::warn!(issuer = %self.issuer, %reason, "failed to verify a logout token");
                FormAnswer::unavailable(FETCH_INTERVAL)
            }
            Err(refusal) => self.refuse(&refusal.reason),
        }
    }

    async fn sign_out(
        &self,
        sessions: &Sessions,
        token: &LogoutToken,
    ) -> Result<FormAnswer, SessionError> {
        let id = format!("logout {} {}", self.issuer, token.id);
        if sessions.was_used(&id).await? {
            return Ok(self.refuse("the token was already used"));
        }

        let ended = sessions.sign_out_by_provider(&token.session).await?;

        // Mark the token as used last, so that the provider can send it again after a failure. It
        // is accepted for `CLOCK_SKEW` after its expiry, and another server's clock may lag as
        // much.
        let life = (token.expires_at + CLOCK_SKEW).since(sessions.now()) + CLOCK_SKEW;
        sessions.note_use(&id, life).await?;

        if ended == 0 {
            tracing::info!(issuer = %self.issuer, "a logout token matched no session");
        } else {
            tracing::debug!(issuer = %self.issuer, ended, "the identity provider signed a user out");
        }
        Ok(FormAnswer::new(200, String::new()))
    }

    fn refuse(&self, reason: &str) -> FormAnswer {
        tracing::warn!(issuer = %self.issuer, %reason, "rejected a logout token");
        FormAnswer::refused("invalid_request")
    }
}
