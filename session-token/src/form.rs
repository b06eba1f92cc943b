//! The refresh and revocation requests of OAuth clients (RFC 6749, 6; RFC 7009), for any framework:
//! a form goes in, and a status and a JSON text come out.

use std::borrow::Cow;
use std::time::Duration;

use serde_json::json;
use session_core::{ErrorKind, SessionError};

use crate::error::TokenError;
use crate::tokens::{TokenResponse, Tokens};
use crate::warning;

/// The response to a form. Send it with `Cache-Control: no-store`.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
#[doc(alias = "FormResponse")]
pub struct FormAnswer {
    /// The status of the response.
    pub status: u16,
    /// The body of the response, `application/json`; empty if there is nothing to say.
    pub body: String,
    /// The time after which the client can try again, if another attempt may succeed.
    pub retry_after: Option<Duration>,
}

impl std::fmt::Debug for FormAnswer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FormAnswer")
            .field("status", &self.status)
            .finish_non_exhaustive()
    }
}

impl FormAnswer {
    pub(crate) const fn new(status: u16, body: String) -> Self {
        Self {
            status,
            body,
            retry_after: None,
        }
    }

    pub(crate) fn refused(code: &'static str) -> Self {
        Self::new(400, json!({ "error": code }).to_string())
    }

    fn explained(code: &'static str, description: &'static str) -> Self {
        let body = json!({ "error": code, "error_description": description });
        Self::new(400, body.to_string())
    }

    /// Refuses a body that lacks a parameter, with a hint if the client has sent JSON.
    fn incomplete(body: &[u8]) -> Self {
        if !body.trim_ascii_start().starts_with(b"{") {
            return Self::refused("invalid_request");
        }

        warning::of_json();
        Self::explained("invalid_request", warning::SEND_A_FORM)
    }

    pub(crate) fn unavailable(retry_after: Duration) -> Self {
        Self {
            status: 503,
            retry_after: Some(retry_after),
            ..Self::refused("temporarily_unavailable")
        }
    }
}

impl From<&TokenError> for FormAnswer {
    fn from(error: &TokenError) -> Self {
        let is_transient = match error {
            // Repeating the request would not help, so the client must stop.
            TokenError::InvalidGrant
            | TokenError::ByAccessToken
            | TokenError::TooLong(_)
            | TokenError::Claim(_) => return Self::refused("invalid_grant"),
            TokenError::Session(SessionError::Store(error)) => matches!(
                error.kind(),
                ErrorKind::Unavailable | ErrorKind::Uncertain | ErrorKind::Newer | ErrorKind::Full
            ),
            TokenError::Session(error) => {
                matches!(error, SessionError::Conflict | SessionError::Users(_))
            }
            TokenError::Signing => false,
        };

        if is_transient {
            return Self::unavailable(Duration::from_secs(1));
        }
        Self::new(500, json!({ "error": "server_error" }).to_string())
    }
}

impl From<&TokenResponse> for FormAnswer {
    fn from(response: &TokenResponse) -> Self {
        match serde_json::to_string(response) {
            Ok(body) => Self::new(200, body),
            Err(_) => Self::from(&TokenError::Signing),
        }
    }
}

/// Returns the value of a parameter that may appear only once. A parameter without a value counts
/// as missing.
pub(crate) fn only<'a>(form: &'a [u8], name: &str) -> Result<Option<Cow<'a, str>>, FormAnswer> {
    let mut values = form_urlencoded::parse(form).filter(|(key, _)| key == name);
    let first = values.next().map(|(_, value)| value);
    if values.next().is_some() {
        return Err(FormAnswer::refused("invalid_request"));
    }
    Ok(first.filter(|value| !value.is_empty()))
}

impl Tokens {
    /// Handles a request for new tokens, whose body is `grant_type=refresh_token&refresh_token=…`.
    pub async fn answer_refresh(&self, form: &[u8]) -> FormAnswer {
        self.refreshed(form).await.unwrap_or_else(|refusal| refusal)
    }

    async fn refreshed(&self, form: &[u8]) -> Result<FormAnswer, FormAnswer> {
        let missing = || FormAnswer::incomplete(form);
        if only(form, "grant_type")?.ok_or_else(missing)? != "refresh_token" {
            return Err(FormAnswer::refused("unsupported_grant_type"));
        }

        let token = only(form, "refresh_token")?.ok_or_else(missing)?;
        if let Some(client) = only(form, "client_id")?
            && !self.shared.client_names().any(|name| name == client)
        {
            warning::of_another_client(&self.shared.client);
            let description = "client_id is not the client that this server issues tokens to";
            return Err(FormAnswer::explained("invalid_grant", description));
        }

        self.refresh(&token)
            .await
            .map(|response| FormAnswer::from(&response))
            .map_err(|error| FormAnswer::from(&error))
    }

    /// Handles a request to revoke a token of either kind, whose body is `token=…`.
    pub async fn answer_revoke(&self, form: &[u8]) -> FormAnswer {
        let token = match only(form, "token") {
            Ok(Some(token)) => token,
            Ok(None) => return FormAnswer::incomplete(form),
            Err(refusal) => return refusal,
        };

        match self.revoke(&token).await {
            Ok(()) => FormAnswer::new(200, String::new()),
            Err(error) => FormAnswer::from(&error),
        }
    }
}
