//! Responses that replace those of the inner service.

use http::Response;
use http::header::CONTENT_TYPE;
use session_http::Problem;

/// Returns the problem of a route or a middleware without a session, and logs it.
#[cfg_attr(not(feature = "axum"), allow(dead_code))] // Otherwise only a bridge calls it.
pub(crate) fn without_layer() -> Problem {
    const REASON: &str = "the handler or middleware is not inside a `SessionLayer`. Add \
        `.layer(SessionLayer::for_site(…))` after the last route, and after every middleware that \
        uses the session: a layer covers only what was added to the router before it. In a \
        `ServiceBuilder`, the `SessionLayer` comes before such middleware";
    tracing::error!("the session is not available: {REASON}");
    Problem::INTERNAL.with_detail(REASON)
}

/// Converts a response to the body type of the inner service. The text is kept if that is axum's
/// `Body`. Any other body is empty, because `Default` is the only way to make one.
pub(crate) fn of<B: Default + 'static>(response: Response<String>) -> Response<B> {
    let (mut head, text) = response.into_parts();
    let body = body(text).unwrap_or_else(|| {
        head.headers.remove(CONTENT_TYPE);
        B::default()
    });
    Response::from_parts(head, body)
}

#[cfg(feature = "axum")]
fn body<B: 'static>(text: String) -> Option<B> {
    static LOST: std::sync::Once = std::sync::Once::new();

    let has_text = !text.is_empty();

    // The downcast succeeds if `B` is axum's `Body`. The `Option` allows moving the body out.
    let mut body = Some(axum::body::Body::from(text));
    let body: &mut dyn std::any::Any = &mut body;
    let body = body.downcast_mut::<Option<B>>().and_then(Option::take);

    if has_text && body.is_none() {
        LOST.call_once(|| {
            tracing::warn!(
                "error pages and problem documents are empty, because the service inside the \
                 `SessionLayer` does not return axum's `Body`. In a `ServiceBuilder`, add tracing \
                 and compression before the `SessionLayer`"
            );
        });
    }
    body
}

#[cfg(not(feature = "axum"))]
fn body<B>(_: String) -> Option<B> {
    None
}
