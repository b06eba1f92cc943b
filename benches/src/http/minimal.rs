//! The least work that a session can be: the limit of any tuning of our layer.
//!
//! The layer copies the request's head, notes the time, and waits for the response. The handler
//! does, in a straight line, what no request can leave out: it decodes the cookie, calls the store,
//! checks the secret, and keeps the response from caches. There is no handle, so there are no
//! locks, touches, renewals, retries, timeouts, events or metrics, and no write makes the browser
//! bypass `Cached`.

use std::assert_matches;
use std::hint::black_box;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::HeaderMap;
use axum::http::header::{CACHE_CONTROL, COOKIE, HeaderValue, VARY};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use session_core::store::record::SecretVerdict;
use session_core::store::{ApplyOutcome, Change, Freshness, LoadOutcome, SessionStore};
use session_core::{Clock as _, JsonText, SystemClock, Timestamp, TokenFormat};
use session_tower::SameOrigin;
use tower::util::{MapFutureLayer, MapRequestLayer};

use super::{IGNORE, ignore};
use crate::payload::COUNTER;

/// The routes that use a session which our layer has created in `store`.
pub(super) fn routes(store: impl SessionStore) -> Router {
    // Leaked, so that requests count no references to it.
    let store: &'static dyn SessionStore = Box::leak(Box::new(store));
    Router::new()
        .route(IGNORE, get(ignore))
        .route("/read", get(move |request| visit(store, request, 0)))
        .route("/count", get(move |request| visit(store, request, 1)))
        .layer((MapRequestLayer::new(note), MapFutureLayer::new(wait)))
}

/// Waits for the response as our layer must: the box is part of `SessionService`'s signature.
fn wait<F: Future + Send + 'static>(response: F) -> BoxFuture<'static, F::Output> {
    Box::pin(
        AssertUnwindSafe(response)
            .catch_unwind()
            .map(Result::unwrap),
    )
}

fn note(mut request: Request) -> Request {
    // The check of the origin makes the same copy of the head as our layer.
    black_box(SameOrigin::new().judge((&request).into()));
    request.extensions_mut().insert(Arc::new(SystemClock.now()));
    request
}

/// Adds `step` to the counter, and returns it.
async fn visit(store: &dyn SessionStore, request: Request, step: u64) -> Response {
    let arrived_at = **request.extensions().get::<Arc<Timestamp>>().unwrap();
    let token = TokenFormat::default().decode(cookie(request.headers()));
    let (id, secret) = token.map(|it| (it.id, it.secret.hash())).unwrap();
    let LoadOutcome::Live(record) = store.load(id, Freshness::Any).await.unwrap() else {
        panic!("a session is gone");
    };
    let verdict = record.judge(&secret, arrived_at);
    assert_matches!(verdict, SecretVerdict::Accepted(_));
    let visits = step + serde_json::from_str::<u64>(record.get(COUNTER).unwrap()).unwrap();
    if step > 0 {
        let (name, value) = (COUNTER.parse().unwrap(), JsonText::encode(&visits).unwrap());
        let change = Change::new().set(name, value).presenting(secret);
        let outcome = store.apply(id, &change, Some(&record)).await.unwrap();
        assert_matches!(outcome, ApplyOutcome::Applied { .. });
    }
    let mut response = visits.to_string().into_response();
    let headers = response.headers_mut();
    headers.insert(
        CACHE_CONTROL,
        const { HeaderValue::from_static("no-store") },
    );
    headers.insert(VARY, COOKIE.into());
    response
}

/// Returns the value of the session's cookie.
fn cookie(headers: &HeaderMap) -> &[u8] {
    let lines = headers.get_all(COOKIE).into_iter();
    let mut cookies = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let own = cookies.find_map(|cookie| cookie.trim_ascii_start().strip_prefix(b"__Host-id="));
    own.unwrap()
}
