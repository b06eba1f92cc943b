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
//! clock.advance(Duration::from_secs(31 * 60));
//! assert_eq!(alice.get("/me").await.status(), 401);
//! # });
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! The same works on any other store that takes a test clock. Whatever goes wrong panics, with a
//! reason.

#![expect(
    clippy::panic,
    clippy::expect_used,
    reason = "a test fails by panicking"
)]

mod client;
mod jar;

use std::sync::Arc;

use axum::Router;
use futures_util::future::BoxFuture;
use http::{Response, StatusCode};
use session_core::store::SessionStore;
use session_core::{SessionError, SessionHandle, Sessions, SignIn};

pub use client::{Reply, TestClient};

/// An application under test.
#[derive(Debug)]
pub struct TestApp {
    app: Router,
    sessions: Sessions,
}

/// Work on a [`TestClient`]'s session, which the layer does instead of calling a handler. It
/// is an extension of the request, so no client on the network can send it.
#[derive(Clone)]
pub(crate) struct Setup(Arc<Work>);

type Work = dyn Fn(SessionHandle) -> BoxFuture<'static, Result<(), SessionError>> + Send + Sync;

impl Setup {
    fn new<F>(work: impl Fn(SessionHandle) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<(), SessionError>> + Send + 'static,
    {
        Self(Arc::new(move |session| Box::pin(work(session))))
    }

    pub(crate) async fn run<B: Default>(&self, session: &SessionHandle) -> Response<B> {
        self.0(session.clone())
            .await
            .expect("the store should work, and `Users::load` should find the user");

        let mut response = Response::default();
        *response.status_mut() = StatusCode::NO_CONTENT;
        response
    }
}

impl TestApp {
    /// The application that `app` makes, with its sessions in `store`.
    pub fn new(store: impl SessionStore, app: impl FnOnce(Sessions) -> Router) -> Self {
        Self::with_sessions(Sessions::new(store), app)
    }

    /// The application that `app` makes, with sessions that have options of their own.
    pub fn with_sessions(sessions: Sessions, app: impl FnOnce(Sessions) -> Router) -> Self {
        Self {
            app: app(sessions.clone()),
            sessions,
        }
    }

    /// The application's sessions.
    #[must_use]
    pub const fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    /// A browser that has never been here.
    #[must_use]
    pub fn client(&self) -> TestClient {
        TestClient::new(self.app.clone(), self.sessions.clone())
    }

    /// A browser in which `subject` is signed in, without a password and whatever the sign-in page
    /// asks for.
    ///
    /// # Panics
    ///
    /// If the application has no [`SessionLayer`](crate::SessionLayer), or the store refuses.
    pub async fn signed_in(&self, subject: impl std::fmt::Display) -> TestClient {
        self.signed_in_with(subject, |sign_in| sign_in).await
    }

    /// As [`signed_in`](Self::signed_in), with settings: `|sign_in| sign_in.factor("otp")`.
    ///
    /// # Panics
    ///
    /// As [`signed_in`](Self::signed_in).
    pub async fn signed_in_with(
        &self,
        subject: impl std::fmt::Display,
        settings: impl FnOnce(SignIn) -> SignIn,
    ) -> TestClient {
        let ticket = self
            .sessions
            .begin_sign_in(subject.to_string())
            .await
            .expect("the subject should be valid, and the store should work");
        // Without its time, a sign-in from any origin would not count as recent.
        let sign_in = SignIn::new(ticket).authenticated_at(self.sessions.now());
        let sign_in = settings(sign_in).from_any_origin();

        let client = self.client();
        let setup = Setup::new(move |session| {
            let sign_in = sign_in.clone();
            async move { session.sign_in(sign_in).await }
        });
        client.set_up(setup).await;
        client
    }
}
