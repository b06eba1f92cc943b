//! Token introspection (RFC 7662).

use serde::Serialize;
use serde_json::{Map, Value, json};
use session_core::{SessionId, Timestamp};

use crate::access::AccessToken;
use crate::error::TokenError;
use crate::refresh::RefreshToken;
use crate::tokens::Tokens;

/// The state of a token, and its claims if it is valid: the document of RFC 7662, 2.2.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Introspection(Map<String, Value>);

impl Introspection {
    /// Creates the document for every token that is not valid, whatever the reason.
    #[must_use]
    pub fn inactive() -> Self {
        Self(Map::from_iter([("active".to_owned(), Value::Bool(false))]))
    }

    pub(crate) fn of_access(token: &AccessToken) -> Self {
        let Ok(mut members) = token.claims::<Map<String, Value>>() else {
            return Self::inactive();
        };

        members.insert("active".to_owned(), Value::Bool(true));
        members.insert("token_type".to_owned(), json!("Bearer"));
        Self(members)
    }

    pub(crate) fn of_refresh(
        issuer: &str,
        client: &str,
        subject: &str,
        session: SessionId,
        expires_at: Timestamp,
    ) -> Self {
        let members = [
            ("active", json!(true)),
            ("iss", json!(issuer)),
            ("client_id", json!(client)),
            ("sub", json!(subject)),
            ("sid", json!(session)),
            ("exp", json!(expires_at.as_millis() / 1000)),
        ]
        .map(|(name, value)| (name.to_owned(), value));
        Self(Map::from_iter(members))
    }

    /// Returns `true` if the token is valid at this moment.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.0.get("active") == Some(&Value::Bool(true))
    }

    /// Returns the subject that a valid token was issued to.
    #[must_use]
    pub fn subject(&self) -> Option<&str> {
        self.0.get("sub")?.as_str()
    }
}

impl Tokens {
    /// Returns whether a token of either kind is valid at this moment, and its claims (RFC 7662).
    /// The application decides who may ask.
    ///
    /// # Errors
    ///
    /// The store's failure to load.
    pub async fn introspect(&self, token: &str) -> Result<Introspection, TokenError> {
        if let Some(token) = self.read_refresh(token) {
            return self.introspect_refresh(token).await;
        }

        let Ok((token, presented)) = self.read(token) else {
            return Ok(Introspection::inactive());
        };

        let session = self.open(presented.past_copies(true));
        Ok(match session.subject().await? {
            Some(_) => Introspection::of_access(&token),
            None => Introspection::inactive(),
        })
    }

    async fn introspect_refresh(&self, token: RefreshToken) -> Result<Introspection, TokenError> {
        let session = self.open(Self::presenting_refresh(token).past_copies(true));
        let Some(record) = session.record().await? else {
            return Ok(Introspection::inactive());
        };

        let is_unspent = token.number >= session.number().await?;
        Ok(match record.subject() {
            Some(subject) if is_unspent => Introspection::of_refresh(
                &self.shared.issuer,
                &self.shared.client,
                subject,
                token.session,
                record.expires_at(),
            ),
            _ => Introspection::inactive(),
        })
    }
}
