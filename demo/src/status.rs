//! Health and metrics, for operators.

use axum::extract::{MatchedPath, Request, State};
use axum::http::{Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use metrics::{counter, gauge};

use crate::app::App;
use crate::problem::{Kind, Problem};
use crate::recorder;

/// Responds with 200 if the program can handle requests that use a session, and otherwise 503.
pub(crate) async fn healthz(State(app): State<App>) -> Response {
    if *app.stopping().borrow() {
        return Problem::new(Kind::NotReady, "the server is stopping").into_response();
    }
    if !app.sessions().health().await.is_ready {
        return Problem::new(Kind::NotReady, "the log says why").into_response();
    }
    "ready\n".into_response()
}

/// Returns the metrics in the text format of Prometheus, which a browser also displays.
pub(crate) async fn metrics(State(app): State<App>) -> impl IntoResponse {
    const TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";
    app.sessions().update_metrics().await;
    if let Some(left) = app.left() {
        gauge!("session_store_left").set(left);
    }
    ([(header::CONTENT_TYPE, TYPE)], recorder::install().render())
}

/// Counts responses by method, route and status. The route is the router's pattern, never the path,
/// so that clients cannot create new time series.
pub(crate) async fn count(request: Request, next: Next) -> Response {
    let method = match *request.method() {
        Method::GET => "GET",
        Method::POST => "POST",
        Method::PUT => "PUT",
        Method::DELETE => "DELETE",
        Method::HEAD => "HEAD",
        _ => "other",
    };
    let route = request.extensions().get::<MatchedPath>().cloned();

    let response = next.run(request).await;

    let route = route
        .as_ref()
        .map_or("none", MatchedPath::as_str)
        .to_owned();
    let status = response.status().as_u16().to_string();
    counter!("http_requests_total", "method" => method, "route" => route, "status" => status)
        .increment(1);
    response
}
