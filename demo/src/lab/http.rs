//! Requests to the servers, and the cookies of their clients.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use axum::body::Bytes;
use axum::http::header::{
    CONNECTION, CONTENT_LENGTH, COOKIE, HeaderName, SET_COOKIE, TRANSFER_ENCODING, UPGRADE,
};
use axum::http::uri::PathAndQuery;
use axum::http::{HeaderMap, HeaderValue, Request, Response};
use cookie::Cookie;
use http_body_util::{BodyExt, Full, Limited};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use tokio::time::timeout;

/// The timeout for a response.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum size of a response.
pub(super) const MAX_BODY: usize = 2 << 20;
/// The headers that concern one connection only.
const HOP_BY_HOP: [HeaderName; 5] = [
    CONNECTION,
    CONTENT_LENGTH,
    HeaderName::from_static("keep-alive"),
    TRANSFER_ENCODING,
    UPGRADE,
];

/// The reason why a server gave no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SendError {
    /// It refused the connection, so it has not seen the request.
    Refused,
    /// It broke off or took too long, and may have done what the request asks for.
    Broken,
}

/// An HTTP client with a pool of connections.
#[derive(Clone, Debug)]
pub(super) struct Http(Client<HttpConnector, Full<Bytes>>);

impl Http {
    pub(super) fn new() -> Self {
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        Self(Client::builder(TokioExecutor::new()).build(connector))
    }

    /// Sends a request to a server, and returns the whole response.
    pub(super) async fn send(
        &self,
        server: SocketAddr,
        request: &Request<Bytes>,
    ) -> Result<Response<Bytes>, SendError> {
        let path = request
            .uri()
            .path_and_query()
            .map_or("/", PathAndQuery::as_str);
        let mut sent = Request::builder()
            .method(request.method())
            .uri(format!("http://{server}{path}"))
            .body(Full::new(request.body().clone()))
            .map_err(|_| SendError::Refused)?;
        *sent.headers_mut() = end_to_end(request.headers());

        let response = async {
            let response = self.0.request(sent).await.map_err(|error| {
                if error.is_connect() {
                    SendError::Refused
                } else {
                    SendError::Broken
                }
            })?;

            let (mut parts, body) = response.into_parts();
            let body = Limited::new(body, MAX_BODY).collect().await;
            parts.headers = end_to_end(&parts.headers);
            match body {
                Ok(body) => Ok(Response::from_parts(parts, body.to_bytes())),
                Err(_) => Err(SendError::Broken),
            }
        };

        timeout(TIMEOUT, response)
            .await
            .unwrap_or(Err(SendError::Broken))
    }

    /// Returns the body of a successful response to `GET path`.
    pub(super) async fn get(&self, server: SocketAddr, path: &'static str) -> Option<Bytes> {
        let request = Request::get(path).body(Bytes::new()).ok()?;
        let response = self.send(server, &request).await.ok()?;
        response.status().is_success().then(|| response.into_body())
    }
}

fn end_to_end(headers: &HeaderMap) -> HeaderMap {
    let mut headers = headers.clone();
    for name in HOP_BY_HOP {
        headers.remove(name);
    }
    headers
}

/// Awaits a future, and measures the time that it takes.
#[expect(
    clippy::disallowed_methods,
    reason = "the lab shows how long real servers take"
)]
pub(super) async fn timed<T>(future: impl Future<Output = T>) -> (T, Duration) {
    let start = Instant::now();
    let output = future.await;
    (output, start.elapsed())
}

/// The cookies of one client, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Jar(pub(super) BTreeMap<String, String>);

impl Jar {
    /// Reads the cookies that a request sends. Of several with one name, the first counts: a
    /// browser begins with the longest path, and other programs on this host set theirs for `/`.
    pub(super) fn sent(headers: &HeaderMap) -> Self {
        let cookies = texts(headers, COOKIE).flat_map(Cookie::split_parse);
        let mut jar = Self::default();
        for (name, value) in cookies.flatten().map(|cookie| pair(&cookie)) {
            jar.0.entry(name).or_insert(value);
        }
        jar
    }

    /// Reads the cookies that a response sets. Those that it removes are empty.
    pub(super) fn set(headers: &HeaderMap) -> Self {
        let cookies = texts(headers, SET_COOKIE).map(Cookie::parse);
        Self(cookies.flatten().map(|cookie| pair(&cookie)).collect())
    }

    /// Keeps, replaces and removes cookies as a response says.
    pub(super) fn receive(&mut self, headers: &HeaderMap) {
        self.0.extend(Self::set(headers).0);
        self.0.retain(|_, value| !value.is_empty());
    }

    /// Returns the `Cookie` header, if there are any cookies.
    pub(super) fn header(&self) -> Option<HeaderValue> {
        let pairs = self.0.iter().map(|(name, value)| format!("{name}={value}"));
        let text = pairs.collect::<Vec<_>>().join("; ");
        HeaderValue::try_from(text)
            .ok()
            .filter(|header| !header.is_empty())
    }
}

fn pair(cookie: &Cookie<'_>) -> (String, String) {
    (cookie.name().to_owned(), cookie.value().to_owned())
}

/// Returns the values of a header that are text.
pub(super) fn texts(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let values = headers.get_all(name).into_iter();
    values.filter_map(|value| value.to_str().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_jar_follows_set_cookie() {
        let mut jar = Jar::default();
        assert_eq!(jar.header(), None);
        let mut response = HeaderMap::new();
        for cookie in ["id=x; Path=/sticky; HttpOnly", "node=b; Path=/sticky"] {
            response.append(SET_COOKIE, HeaderValue::from_static(cookie));
        }
        jar.receive(&response);
        assert_eq!(jar.header().unwrap(), "id=x; node=b");
        let mut request = HeaderMap::new();
        request.insert(COOKIE, jar.header().unwrap());
        assert_eq!(Jar::sent(&request), jar);
        response.clear();
        response.insert(SET_COOKIE, HeaderValue::from_static("id=; Max-Age=0"));
        jar.receive(&response);
        assert_eq!(jar.header().unwrap(), "node=b");
    }
}
