//! Tests of an application: in this process, without a socket, by clients that keep cookies.
//!
//! ```
//! use std::time::Duration;
//!
//! use axum::{Router, routing::get};
//! use session_tower::testing::TestApp;
//! use session_tower::{ManualClock, SessionLayer, Sessions, SignedIn, Site};
//! use store_memory::MemoryStore;
//!
//! fn app(sessions: Sessions, site: &Site) -> Router {
//!     let me = async |session: SignedIn| session.subject().to_string();
//!     Router::new().route("/me", get(me)).layer(SessionLayer::for_site(sessions, site))
//! }
//!
//! # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
//! let clock = ManualClock::default();
//! let store = MemoryStore::builder().clock(clock.clone()).build();
//! let site = Site::new("https://app.test").unwrap();
//! let app = TestApp::new(store, |sessions| app(sessions, &site));
//! let alice = app.signed_in("alice").await;
//! assert_eq!(alice.get("/me").await.text(), "alice");
//!
//! clock.advance(Duration::from_mins(31));
//! assert_eq!(alice.get("/me").await.status(), 401);
//! # });
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! The same works on any other store that takes a test clock. Whatever goes wrong panics, with a
//! reason.

use axum::Router;
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::ConnectInfo;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::header::{AUTHORIZATION, COOKIE, HeaderMap};
use http::{Method, Request, Response, StatusCode};
use session_http::testing::{self, Framework, MAX_BODY, Sender, Serve};
use tower_service::Service;

/// An application under test, which is a [`Router`]. See [its methods](testing::TestApp).
pub type TestApp = testing::TestApp<Axum>;

/// A browser, or a mobile app. See [its methods](testing::TestClient).
pub type TestClient = testing::TestClient<Axum>;

/// The application's response. See [its methods](testing::Reply).
pub type Reply = testing::Reply<Axum>;

/// The way in which a [`TestClient`] reaches an axum application. Tests need not name it.
#[derive(Clone, Debug)]
pub struct Axum(Router);

impl Serve<Router> for Axum {
    fn serve(app: Router) -> Self {
        Self(app)
    }
}

impl Framework for Axum {
    type Request = Request<Body>;
    type Method = Method;
    type StatusCode = StatusCode;
    type HeaderMap = HeaderMap;
    type Body = BoxFuture<'static, Bytes>;

    async fn send(mut self, mut request: Request<Body>, sender: Sender) -> Response<Self::Body> {
        if let Some(cookies) = sender.cookies {
            request.headers_mut().insert(COOKIE, cookies);
        }
        if let Some(authorization) = sender.authorization {
            request.headers_mut().insert(AUTHORIZATION, authorization);
        }
        if let Some(peer) = sender.peer {
            request.extensions_mut().insert(ConnectInfo(peer));
        }
        if let Some(setup) = sender.setup {
            request.extensions_mut().insert(setup);
        }

        // A `Router` is always ready.
        let Ok(response) = self.0.call(request).await;
        response.map(|body| read(body).boxed())
    }

    fn request(request: Request<Bytes>) -> Request<Body> {
        request.map(Body::from)
    }

    fn head(status: StatusCode, headers: HeaderMap) -> (StatusCode, HeaderMap) {
        (status, headers)
    }
}

#[expect(clippy::expect_used, reason = "a test fails by panicking")]
async fn read(body: Body) -> Bytes {
    to_bytes(body, MAX_BODY)
        .await
        .expect("the response body should be readable")
}
