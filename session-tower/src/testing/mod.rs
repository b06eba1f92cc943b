//! Tests of an application: in this process, without a socket, by clients that keep cookies.
//!
//! ```
//! use std::time::Duration;
//!
//! use axum::{Router, routing::get};
//! use session_tower::testing::TestApp;
//! use session_tower::{ManualClock, SessionLayer, Sessions, SignedIn};
//! use store_memory::MemoryStore;
//!
//! fn app(sessions: Sessions) -> Router {
//!     let me = async |user: SignedIn| user.subject().to_string();
//!     Router::new().route("/me", get(me)).layer(SessionLayer::new(sessions))
//! }
//!
//! # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
//! let clock = ManualClock::default();
//! let app = TestApp::new(MemoryStore::builder().clock(clock.clone()).build(), app);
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

use axum::Router;
use http::{Request, Response, StatusCode};
use session_core::store::SessionStore;
use session_core::{SessionHandle, Sessions, SignIn, Subject};

pub use client::{Reply, TestClient};

/// An application under test.
#[derive(Debug)]
pub struct TestApp {
    app: Router,
    sessions: Sessions,
}

/// A request of a [`TestClient`] to sign this subject in without a password. It travels as an
/// extension, which no network can bring.
#[derive(Clone, Debug)]
pub(crate) struct SignInAs(pub(crate) Subject);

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
        let subject = Subject::new(subject.to_string()).expect("a subject's name");
        let client = self.client();
        client.sign_in(subject).await;
        client
    }
}

/// The subject that a [`TestClient`] asks to be signed in as.
pub(crate) fn subject<B>(request: &Request<B>) -> Option<Subject> {
    let SignInAs(subject) = request.extensions().get()?;
    Some(subject.clone())
}

/// Signs a subject in, instead of the application's own sign-in.
pub(crate) async fn sign_in<B: Default>(subject: Subject, session: &SessionHandle) -> Response<B> {
    let ticket = session.sessions().begin_sign_in(subject).await;
    let sign_in = SignIn::new(ticket.expect("a store that answers")).from_any_origin();
    let signed_in = session.sign_in(sign_in).await;
    signed_in.expect("a store that signs in");
    let mut response = Response::default();
    *response.status_mut() = StatusCode::NO_CONTENT;
    response
}
