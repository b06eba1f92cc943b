//! Requests with a cookie to an application in this process, without a network.

use axum::Router;
use axum::body::Body;
use axum::http::header::{COOKIE, HOST, HeaderName, HeaderValue};
use axum::http::{Request, StatusCode};
use axum::routing::get;
use session_core::Sessions;
use session_core::adapter::{CookieAction, HandlerOutcome, Presented};
use session_tower::SessionLayer;
use store_memory::MemoryStore;
use tower::ServiceExt as _;

use crate::http::{count, read};
use crate::payload::COUNTER;
use crate::tokens::{Checks, TokenMetric};

/// A visitor who has a session in memory, and its cookie.
#[derive(Debug)]
pub(crate) struct Visitor {
    sessions: Sessions,
    cookie: HeaderValue,
}

impl Visitor {
    pub(crate) async fn new() -> Self {
        let sessions = Sessions::new(MemoryStore::new());
        let session = sessions.open(Presented::nothing());
        session.insert(COUNTER, &1).await.unwrap();
        let commit = session.commit(HandlerOutcome::Answered).await;
        let CookieAction::Set { token, .. } = commit.cookie else {
            panic!("a new session sets no cookie");
        };
        let cookie = format!("__Host-id={}", sessions.encode(&token));
        Self {
            sessions,
            cookie: cookie.parse().unwrap(),
        }
    }

    /// The visitor's requests: to a router without sessions, or to one behind the layer.
    pub(crate) fn requests(&self, metric: TokenMetric) -> Checks {
        let answer = async || "1";
        let routes = Router::new()
            .route("/unused", get(answer))
            .route("/read", get(read))
            .route("/count", get(count));
        let layer = SessionLayer::new(self.sessions.clone());
        let (path, router) = match metric {
            TokenMetric::Bare => ("/unused", routes),
            TokenMetric::Read => ("/read", routes.layer(layer)),
            TokenMetric::Count => ("/count", routes.layer(layer)),
            _ => ("/unused", routes.layer(layer)),
        };
        repeated(path, router, (COOKIE, self.cookie.clone()))
    }
}

/// Sends a request with this header again and again.
pub(crate) fn repeated(
    path: &'static str,
    router: Router,
    header: (HeaderName, HeaderValue),
) -> Checks {
    // As a server does, once for a connection.
    let router: Router = router.with_state(());
    Box::new(move |times| {
        let (router, (name, value)) = (router.clone(), header.clone());
        Box::pin(async move {
            for _ in 0..times {
                let request = Request::get(path).header(HOST, "127.0.0.1:3000");
                let request = request.header(&name, &value).body(Body::empty()).unwrap();
                let response = router.clone().oneshot(request).await.unwrap();
                assert_eq!(response.status(), StatusCode::OK);
            }
        })
    })
}
