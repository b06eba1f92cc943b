//! A browser, as an application under test sees it.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, PoisonError};

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::ConnectInfo;
use http::header::{
    ACCEPT, CONTENT_TYPE, COOKIE, HOST, HeaderMap, HeaderValue, LOCATION, ORIGIN, REFERER,
};
use http::{Method, Request, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use session_core::adapter::Named;
use session_core::{JsonText, Sessions};
use tower_service::Service;

use super::Setup;
use super::jar::Jar;

/// The host that the clients request, over HTTPS.
const AUTHORITY: &str = "app.test";

/// The largest body that is read.
const MAX_BODY: usize = 64 << 20;

/// A browser with cookies of its own. It follows no redirect: see [`Reply::location`].
#[derive(Debug)]
pub struct TestClient {
    app: Router,
    sessions: Sessions,
    address: Option<IpAddr>,
    jar: Mutex<Jar>,
    /// The path of the page that is open.
    page: Mutex<String>,
}

impl TestClient {
    pub(super) fn new(app: Router, sessions: Sessions) -> Self {
        Self {
            app,
            sessions,
            address: None,
            jar: Mutex::default(),
            page: Mutex::new("/".to_owned()),
        }
    }

    /// Gives this browser an IP address, such as `[192, 0, 2, 1]`. Browsers without one share their
    /// [limits on attempts](session_core::AttemptLimit).
    #[must_use]
    pub fn with_address(mut self, address: impl Into<IpAddr>) -> Self {
        self.address = Some(address.into());
        self
    }

    /// Sets an entry in this browser's session: `app.signed_in(1).await.with(TEAM, &7).await`.
    ///
    /// # Panics
    ///
    /// If the session does not take it.
    pub async fn with<T: Serialize>(self, key: impl Named<T>, value: &T) -> Self {
        let name = key.name().to_owned();
        let value = JsonText::encode(value).expect("the value should serialize to JSON");
        let setup = Setup::new(move |session| {
            let name = name.clone();
            let value = value.clone();
            async move { session.insert_text(&name, value).await }
        });

        self.set_up(setup).await;
        self
    }

    /// Requests `path` as a script of the application does: behind
    /// [`require_sign_in`](crate::require_sign_in), the response is 401 if nobody is signed in.
    pub async fn get(&self, path: &str) -> Reply {
        let request = self.made_by_page(Method::GET, path, Body::empty());
        self.request(request).await
    }

    /// Opens a page as somebody who follows a link does: if nobody is signed in, the response leads
    /// to the sign-in page, which [`Reply::location`] names.
    pub async fn visit(&self, path: &str) -> Reply {
        let request = self.made_by_page(Method::GET, path, Body::empty());
        self.navigate(request).await
    }

    /// Posts these fields as a form on the page that was [visited](Self::visit) last: a refusal is
    /// a redirect or a page. The page's hidden fields are not added.
    pub async fn post<T: Serialize>(&self, path: &str, form: &T) -> Reply {
        let form = serde_urlencoded::to_string(form).expect("a form");
        let mut request = self.made_by_page(Method::POST, path, form.into());
        let kind = HeaderValue::from_static("application/x-www-form-urlencoded");
        request.headers_mut().insert(CONTENT_TYPE, kind);
        self.navigate(request).await
    }

    /// Sends JSON, as a script of the application does.
    pub async fn json<T: Serialize>(&self, method: Method, path: &str, value: &T) -> Reply {
        let value = serde_json::to_vec(value).expect("the value should serialize to JSON");
        let mut request = self.made_by_page(method, path, value.into());
        let kind = HeaderValue::from_static("application/json");
        request.headers_mut().insert(CONTENT_TYPE, kind);
        self.request(request).await
    }

    /// Sends any other request, with this browser's cookies.
    pub async fn request(&self, mut request: Request<Body>) -> Reply {
        let now = self.sessions.now();
        if let Some(cookies) = self.jar().header(now) {
            request.headers_mut().insert(COOKIE, cookies);
        }

        if let Some(address) = self.address {
            let peer = SocketAddr::new(address, 0);
            request.extensions_mut().insert(ConnectInfo(peer));
        }

        // A `Router` is always ready.
        let Ok(response) = self.app.clone().call(request).await;
        let (head, body) = response.into_parts();
        self.jar().take(&head.headers, self.sessions.now());

        let body = axum::body::to_bytes(body, MAX_BODY)
            .await
            .expect("the response body should be readable");
        Reply {
            status: head.status,
            headers: head.headers,
            body,
        }
    }

    /// Closes the browser, which drops the cookies that end with it.
    pub fn close(&self) {
        self.jar().close_browser();
    }

    pub(super) async fn set_up(&self, setup: Setup) {
        let mut request = Request::new(Body::empty());
        request.extensions_mut().insert(setup);
        let reply = self.request(request).await;

        assert!(
            reply.status == StatusCode::NO_CONTENT,
            "the session was not set up: is there a `SessionLayer` around the whole application? ({})",
            reply.status
        );
    }

    /// Sends a request whose response the browser shows, unless it is a redirect.
    async fn navigate(&self, mut request: Request<Body>) -> Reply {
        let headers = request.headers_mut();
        headers.insert("sec-fetch-mode", HeaderValue::from_static("navigate"));
        headers.insert("sec-fetch-dest", HeaderValue::from_static("document"));
        headers.insert(ACCEPT, HeaderValue::from_static("text/html,*/*;q=0.8"));

        let path = request.uri().to_string();
        let reply = self.request(request).await;
        if !reply.status.is_redirection() {
            *self.page() = path;
        }
        reply
    }

    /// A request as a script of the open page makes it.
    fn made_by_page(&self, method: Method, path: &str, body: Body) -> Request<Body> {
        let origin = format!("https://{AUTHORITY}");
        let mut request = Request::builder()
            .uri(path)
            .header(HOST, AUTHORITY)
            .header(ACCEPT, "*/*")
            .header(REFERER, format!("{origin}{}", self.page()))
            .header("sec-fetch-site", "same-origin")
            .header("sec-fetch-mode", "cors")
            .header("sec-fetch-dest", "empty");

        if !method.is_safe() {
            request = request.header(ORIGIN, origin);
        }
        request.method(method).body(body).expect("a path")
    }

    fn page(&self) -> std::sync::MutexGuard<'_, String> {
        self.page.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn jar(&self) -> std::sync::MutexGuard<'_, Jar> {
        self.jar.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The application's response.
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
        self.headers
            .get(LOCATION)
            .map_or("", |value| value.to_str().unwrap_or_default())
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
