//! The query of the sign-in page as an extractor.

use std::convert::Infallible;
use std::ops::Deref;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use http::request::Parts;
use session_http::{RequestHead, Transport};

/// The query of the sign-in page: the page to return to, and what the user has to confirm.
///
/// A form without an `action` posts to the address of its page, so both handlers can take this.
///
/// ```
/// use session_tower::SignInQuery;
///
/// async fn form(query: SignInQuery) -> String {
///     format!("Sign in to continue to {}.", query.return_to)
/// }
/// ```
#[derive(Clone, Debug)]
#[doc(alias = "LoginQuery", alias = "return_url")]
pub struct SignInQuery(pub session_http::SignInQuery);

impl Deref for SignInQuery {
    type Target = session_http::SignInQuery;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl std::fmt::Display for SignInQuery {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl<S: Send + Sync> FromRequestParts<S> for SignInQuery {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let transport = parts
            .extensions
            .get::<Arc<Transport>>()
            .cloned()
            .unwrap_or_else(Transport::outside_layer);
        let head = RequestHead::from(&*parts);
        let text = parts.uri.query().unwrap_or_default();

        let query = session_http::SignInQuery::read(&transport, head, text);
        Ok(Self(query))
    }
}
