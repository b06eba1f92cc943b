//! A response, as a test sees it.

use bytes::Bytes;
use http::Response;
use http::header::LOCATION;
use serde::de::DeserializeOwned;

use super::Framework;

/// The application's response.
#[derive(Clone, Debug)]
pub struct Reply<F: Framework> {
    status: F::StatusCode,
    headers: F::HeaderMap,
    location: String,
    body: Bytes,
}

impl<F: Framework> Reply<F> {
    pub(super) fn new(response: Response<Bytes>) -> Self {
        let (head, body) = response.into_parts();
        let location = head.headers.get(LOCATION);
        let location = location.and_then(|value| value.to_str().ok());
        let location = location.unwrap_or_default().to_owned();

        let (status, headers) = F::head(head.status, head.headers);
        Self {
            status,
            headers,
            location,
            body,
        }
    }

    /// The status.
    #[must_use]
    pub const fn status(&self) -> F::StatusCode {
        self.status
    }

    /// The headers.
    #[must_use]
    pub const fn headers(&self) -> &F::HeaderMap {
        &self.headers
    }

    /// The address that a redirect names; empty without one.
    #[must_use]
    pub fn location(&self) -> &str {
        &self.location
    }

    /// The body as text.
    ///
    /// # Panics
    ///
    /// If it is not UTF-8.
    #[must_use]
    pub fn text(&self) -> &str {
        std::str::from_utf8(&self.body).expect("a text")
    }

    /// The body's JSON as a `T`.
    ///
    /// # Panics
    ///
    /// If it is something else.
    #[must_use]
    pub fn json<T: DeserializeOwned>(&self) -> T {
        serde_json::from_slice(&self.body)
            .unwrap_or_else(|error| panic!("{error} in {:?}", String::from_utf8_lossy(&self.body)))
    }
}
