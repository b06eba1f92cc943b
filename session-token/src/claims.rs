//! The claims of the application: entries of the session, and facts about the user.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;

use async_trait::async_trait;
use serde::Serialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use session_core::store::record::RESERVED_PREFIX;
use session_core::{SessionError, SessionHandle, Sessions};

use crate::error::{InvalidTokens, TokenError};

/// The claims that this crate sets, or that mean something to those who check tokens (RFC 7519,
/// 7800, 8693, 9068).
const RESERVED_CLAIMS: [&str; 15] = [
    "act",
    "acr",
    "amr",
    "aud",
    "auth_time",
    "client_id",
    "cnf",
    "exp",
    "iat",
    "iss",
    "jti",
    "may_act",
    "nbf",
    "sid",
    "sub",
];

/// The sources of the application's claims.
#[derive(Debug, Default)]
pub(crate) struct Claims {
    /// The names of the entries that are copied.
    pub(crate) entries: Vec<String>,
    of_user: Option<Box<dyn OfUser>>,
}

impl Claims {
    pub(crate) fn take_from_user<U, C>(&mut self, claims: impl Fn(&U) -> C + Send + Sync + 'static)
    where
        U: Clone + 'static,
        C: Serialize,
    {
        let claims = move |user: &U| serde_json::to_value(claims(user)).ok();
        self.of_user = Some(Box::new((claims, PhantomData)));
    }

    pub(crate) fn check(&self, sessions: &Sessions) -> Result<(), InvalidTokens> {
        if let Some(name) = self.entries.iter().find(|name| is_reserved(name)) {
            return Err(InvalidTokens::Claim(name.clone()));
        }

        match &self.of_user {
            Some(of_user) if !of_user.fits(sessions) => Err(InvalidTokens::Users),
            _ => Ok(()),
        }
    }

    /// Returns the claims of a session as they are now.
    pub(crate) async fn of(
        &self,
        session: &SessionHandle,
    ) -> Result<BTreeMap<String, Box<RawValue>>, TokenError> {
        let mut claims = BTreeMap::new();
        for name in &self.entries {
            if let Some(text) = session.text(name).await? {
                claims.insert(name.clone(), claim(name, &text)?);
            }
        }

        for (name, value) in self.of_user(session).await? {
            let value = claim(&name, &value.to_string())?;
            claims.insert(name, value);
        }
        Ok(claims)
    }

    /// Returns the claims that come from the user.
    pub(crate) async fn of_user(
        &self,
        session: &SessionHandle,
    ) -> Result<Map<String, Value>, SessionError> {
        let Some(of_user) = &self.of_user else {
            return Ok(Map::new());
        };

        match of_user.claims(session).await? {
            Some(Value::Object(claims)) if !claims.keys().any(|name| is_reserved(name)) => {
                Ok(claims)
            }
            _ => {
                let detail = "`claims_from` must return a JSON object, without registered claims \
                              such as `sub` or `exp`";
                tracing::error!("cannot issue a token: {detail}");
                Err(SessionError::Usage { detail })
            }
        }
    }
}

/// The application's function from a user to claims, whatever the type of its users.
#[async_trait]
trait OfUser: Send + Sync {
    /// Returns whether the sessions' `Users` load the type that the function takes.
    fn fits(&self, sessions: &Sessions) -> bool;

    /// Returns `None` if the function's result cannot be written as JSON.
    async fn claims(&self, session: &SessionHandle) -> Result<Option<Value>, SessionError>;
}

#[async_trait]
impl<U, F> OfUser for (F, PhantomData<fn(&U)>)
where
    U: Clone + 'static,
    F: Fn(&U) -> Option<Value> + Send + Sync,
{
    fn fits(&self, sessions: &Sessions) -> bool {
        sessions.require_users::<U>().is_ok()
    }

    async fn claims(&self, session: &SessionHandle) -> Result<Option<Value>, SessionError> {
        let user = session.user().await?.ok_or(SessionError::NotSignedIn)?;
        Ok(self.0(&user))
    }
}

impl fmt::Debug for dyn OfUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OfUser")
    }
}

/// Reserved entries count, too: they hold secrets, such as the CSRF token.
fn is_reserved(name: &str) -> bool {
    RESERVED_CLAIMS.contains(&name) || name.starts_with(RESERVED_PREFIX)
}

/// Returns the text of an entry as a claim, if those who get the token can decode it. An entry may
/// be valid JSON that decoders refuse, such as a huge number or half of a surrogate pair.
fn claim(name: &str, text: &str) -> Result<Box<RawValue>, TokenError> {
    let refused = |_| {
        tracing::error!(
            claim = name,
            "cannot issue a token: the claim contains JSON that decoders reject"
        );
        TokenError::Claim(name.to_owned())
    };

    // Decoders also limit nesting, and a claim is one level deeper than its entry.
    serde_json::from_str::<[Value; 1]>(&format!("[{text}]")).map_err(refused)?;
    serde_json::from_str(text).map_err(refused)
}
