//! A browser, as an application under test sees it.

use std::convert::Infallible;
use std::sync::{Mutex, PoisonError};

use axum::Router;
use axum::body::{Body, Bytes};
use axum::response::Response;
use http::header::{ACCEPT, CONTENT_TYPE, COOKIE, HOST, HeaderMap, HeaderValue, LOCATION};
use http::{Method, Request, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use session_core::{Sessions, Subject};
use tower_service::Service;

use super::SignInAs;
use super::jar::Jar;

/// The host that the clients ask, over HTTPS.
const AUTHORITY: &str = "app.test";

/// The largest body that is read.
const MAX_BODY: usize = 64 << 20;

/// A browser with cookies of its own. It follows no redirect: see [`Reply::location`].
#[derive(Debug)]
pub struct TestClient {
    app: Router,
    sessions: Sessions,
    jar: Mutex<Jar>,
}

impl TestClient {
    pub(super) fn new(app: Router, sessions: Sessions) -> Self {
        Self {
            app,
            sessions,
            jar: Mutex::default(),
        }
    }

    /// Requests `path` as a script of the application does: behind
    /// [`require_sign_in`](crate::require_sign_in), the answer is 401 if nobody is signed in.
    pub async fn get(&self, path: &str) -> Reply {
        self.send(Method::GET, path, None, Body::empty()).await
    }

    /// Opens a page as somebody who follows a link does: if nobody is signed in, the answer leads
    /// to the sign-in page, which [`Reply::location`] names.
    pub async fn visit(&self, path: &str) -> Reply {
        let mut request = request(Method::GET, path, Body::empty());
        let headers = request.headers_mut();
        headers.insert("sec-fetch-mode", HeaderValue::from_static("navigate"));
        headers.insert("sec-fetch-dest", HeaderValue::from_static("document"));
        headers.insert(ACCEPT, HeaderValue::from_static("text/html,*/*;q=0.8"));
        self.request(request).await
    }

    /// Sends a form, as a page of the application does.
    pub async fn post<T: Serialize>(&self, path: &str, form: &T) -> Reply {
        let form = serde_urlencoded::to_string(form).expect("a form");
        let kind = "application/x-www-form-urlencoded";
        self.send(Method::POST, path, Some(kind), form.into()).await
    }

    /// Sends JSON, as a script of the application does.
    pub async fn json<T: Serialize>(&self, method: Method, path: &str, value: &T) -> Reply {
        let value = serde_json::to_vec(value).expect("a value with a JSON form");
        self.send(method, path, Some("application/json"), value.into())
            .await
    }

    /// Sends any other request, with this browser's cookies.
    pub async fn request(&self, mut request: Request<Body>) -> Reply {
        let now = self.sessions.now();
        if let Some(cookies) = self.jar().header(now) {
            request.headers_mut().insert(COOKIE, cookies);
        }
        let mut app = self.app.clone();
        std::future::poll_fn(|context| Service::<Request<Body>>::poll_ready(&mut app, context))
            .await
            .unwrap_or_else(|never: Infallible| match never {});
        let answer: Result<Response, Infallible> = app.call(request).await;
        let (head, body) = answer.unwrap_or_else(|never| match never {}).into_parts();
        self.jar().take(&head.headers, self.sessions.now());
        let body = axum::body::to_bytes(body, MAX_BODY)
            .await
            .expect("a body that ends");
        Reply {
            status: head.status,
            headers: head.headers,
            body,
        }
    }

    /// Closes the browser, which forgets the cookies that end with it.
    pub fn close(&self) {
        self.jar().close_browser();
    }

    pub(super) async fn sign_in(&self, subject: Subject) {
        let mut request = Request::new(Body::empty());
        request.extensions_mut().insert(SignInAs(subject));
        let reply = self.request(request).await;
        assert!(
            reply.status == StatusCode::NO_CONTENT,
            "nobody was signed in: is there a `SessionLayer` around the whole application? ({})",
            reply.status
        );
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        kind: Option<&'static str>,
        body: Body,
    ) -> Reply {
        let mut request = request(method, path, body);
        if let Some(kind) = kind {
            let kind = HeaderValue::from_static(kind);
            request.headers_mut().insert(CONTENT_TYPE, kind);
        }
        self.request(request).await
    }

    fn jar(&self) -> std::sync::MutexGuard<'_, Jar> {
        self.jar.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A request of one of the application's own pages.
fn request(method: Method, path: &str, body: Body) -> Request<Body> {
    let mut request = Request::new(body);
    *request.method_mut() = method;
    *request.uri_mut() = path.parse().expect("a path");
    let headers = request.headers_mut();
    headers.insert(HOST, HeaderValue::from_static(AUTHORITY));
    headers.insert("sec-fetch-site", HeaderValue::from_static("same-origin"));
    request
}

/// The application's answer.
#[derive(Clone, Debug)]
pub struct Reply {
    status: StatusCode,
    headers: HeaderMap,
    body: Bytes,
}

impl Reply {
    /// The status.
    #[must_use]
    pub const fn status(&self) -> StatusCode {
        self.status
    }

    /// The headers.
    #[must_use]
    pub const fn headers(&self) -> &HeaderMap {
        &self.headers
    }

    /// The address that a redirect names; empty without one.
    #[must_use]
    pub fn location(&self) -> &str {
        let location = self.headers.get(LOCATION);
        location.map_or("", |value| value.to_str().unwrap_or_default())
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
