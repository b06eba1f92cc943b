//! A browser or a mobile app, as an application under test sees it.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;
use http::header::{ACCEPT, CONTENT_TYPE, HOST, HeaderValue, ORIGIN, REFERER};
use http::{Method, Request, Response, StatusCode};
use serde::Serialize;
use session_core::adapter::Named;
use session_core::{JsonText, Sessions};
use session_token::TokenResponse;

use super::jar::Jar;
use super::{Framework, Reply, Sender, Setup};

/// The host that the clients request, over HTTPS.
const AUTHORITY: &str = "app.test";

/// A browser with cookies of its own, or [a mobile app](super::TestApp::bearer) with an access
/// token. It follows no redirect: see [`Reply::location`].
#[derive(Debug)]
pub struct TestClient<F> {
    app: F,
    sessions: Sessions,
    address: Option<IpAddr>,
    jar: Mutex<Jar>,
    /// The path of the page that is open.
    page: Mutex<String>,
    /// `None` for a browser.
    tokens: Option<TokenResponse>,
}

impl<F: Framework> TestClient<F> {
    pub(super) fn new(app: F, sessions: Sessions) -> Self {
        Self {
            app,
            sessions,
            address: None,
            jar: Mutex::default(),
            page: Mutex::new("/".to_owned()),
            tokens: None,
        }
    }

    /// Turns this browser into a mobile app.
    pub(super) fn with_tokens(mut self, tokens: TokenResponse) -> Self {
        self.tokens = Some(tokens);
        self
    }

    /// Returns a mobile app's refresh token, for the routes that take it.
    ///
    /// # Panics
    ///
    /// If this is a browser.
    #[must_use]
    pub fn refresh_token(&self) -> &str {
        self.tokens
            .as_ref()
            .and_then(|tokens| tokens.refresh_token.as_deref())
            .expect("the client should come from `TestApp::bearer`")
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
        let setup = Setup::new(move |session, _| {
            let name = name.clone();
            let value = value.clone();
            async move { session.insert_text(&name, value).await }
        });

        self.set_up(setup).await;
        self
    }

    /// Requests `path` as a script of the application does: behind `require_sign_in`, the response
    /// is 401 if nobody is signed in.
    pub async fn get(&self, path: &str) -> Reply<F> {
        let request = self.made_by_page(Method::GET, path, Bytes::new());
        self.request(F::request(request)).await
    }

    /// Opens a page as somebody who follows a link does: if nobody is signed in, the response leads
    /// to the sign-in page, which [`Reply::location`] names.
    pub async fn visit(&self, path: &str) -> Reply<F> {
        let request = self.made_by_page(Method::GET, path, Bytes::new());
        self.navigate(request).await
    }

    /// Posts these fields as a form on the page that was [visited](Self::visit) last: a refusal is
    /// a redirect or a page. The page's hidden fields are not added.
    pub async fn post<T: Serialize>(&self, path: &str, form: &T) -> Reply<F> {
        let form = serde_urlencoded::to_string(form).expect("a form");
        let mut request = self.made_by_page(Method::POST, path, form.into());
        let kind = HeaderValue::from_static("application/x-www-form-urlencoded");
        request.headers_mut().insert(CONTENT_TYPE, kind);
        self.navigate(request).await
    }

    /// Sends JSON, as a script of the application does.
    pub async fn json<T: Serialize>(&self, method: F::Method, path: &str, value: &T) -> Reply<F> {
        let method = method.as_ref().parse().expect("a method");
        let value = serde_json::to_vec(value).expect("the value should serialize to JSON");
        let mut request = self.made_by_page(method, path, value.into());
        let kind = HeaderValue::from_static("application/json");
        request.headers_mut().insert(CONTENT_TYPE, kind);
        self.request(F::request(request)).await
    }

    /// Sends any other request, with this client's cookies or access token.
    pub async fn request(&self, request: F::Request) -> Reply<F> {
        Reply::new(self.send(request, None).await)
    }

    /// Closes the browser, which drops the cookies that end with it.
    pub fn close(&self) {
        self.jar().close_browser();
    }

    pub(super) async fn set_up(&self, setup: Setup) {
        let request = F::request(Request::default());
        let status = self.send(request, Some(setup)).await.status();

        assert!(
            status == StatusCode::NO_CONTENT,
            "the session was not set up: is there a `SessionLayer` or `SessionMiddleware` around \
             the whole application? ({status})"
        );
    }

    /// Sends a request whose response the browser shows, unless it is a redirect.
    async fn navigate(&self, mut request: Request<Bytes>) -> Reply<F> {
        if self.tokens.is_some() {
            return self.request(F::request(request)).await;
        }

        let headers = request.headers_mut();
        headers.insert("sec-fetch-mode", HeaderValue::from_static("navigate"));
        headers.insert("sec-fetch-dest", HeaderValue::from_static("document"));
        headers.insert(ACCEPT, HeaderValue::from_static("text/html,*/*;q=0.8"));

        let path = request.uri().to_string();
        let response = self.send(F::request(request), None).await;
        if !response.status().is_redirection() {
            *self.page() = path;
        }
        Reply::new(response)
    }

    async fn send(&self, request: F::Request, setup: Option<Setup>) -> Response<Bytes> {
        let cookies = self.jar().header(self.sessions.now());
        let authorization = self.tokens.as_ref().map(|tokens| {
            HeaderValue::try_from(format!("Bearer {}", tokens.access_token)).expect("a JWT")
        });
        let sender = Sender {
            cookies: cookies.filter(|_| authorization.is_none()),
            authorization,
            peer: self.address.map(|address| SocketAddr::new(address, 0)),
            setup,
        };

        // The cookies count from the head on: the body may be a stream that takes long.
        let (head, body) = self.app.clone().send(request, sender).await.into_parts();
        self.jar().take(&head.headers, self.sessions.now());
        Response::from_parts(head, body.await)
    }

    /// A request as a script of the open page makes it, or a mobile app, which has no pages.
    fn made_by_page(&self, method: Method, path: &str, body: Bytes) -> Request<Bytes> {
        let mut request = Request::builder()
            .uri(path)
            .header(HOST, AUTHORITY)
            .header(ACCEPT, "*/*");

        if self.tokens.is_none() {
            let origin = format!("https://{AUTHORITY}");
            request = request
                .header(REFERER, format!("{origin}{}", self.page()))
                .header("sec-fetch-site", "same-origin")
                .header("sec-fetch-mode", "cors")
                .header("sec-fetch-dest", "empty");
            if !method.is_safe() {
                request = request.header(ORIGIN, origin);
            }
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
