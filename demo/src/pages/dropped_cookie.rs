//! The warning for a browser that drops the `Secure` cookie, as Safari does on `http://127.0.0.1`.
//!
//! The cookie stays `Secure` all the same, because the demo may stand behind a proxy with HTTPS.

use std::sync::Once;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;

use crate::app::App;

const WARNING: &str = "On an http:// address, this browser drops the demo's cookie, so nobody \
    stays signed in. Restart the demo with the flag --insecure-cookies.";

tokio::task_local! {
    /// `true` while a page is made for such a browser.
    static IS_DROPPED: bool;
}

/// Recognises such a browser, and warns in the log once.
pub(crate) async fn watch(State(app): State<App>, request: Request, next: Next) -> Response {
    static LOGGED: Once = Once::new();

    let is_dropped = app.cookie().needs_https((&request).into());
    if is_dropped {
        LOGGED.call_once(|| tracing::warn!("{WARNING}"));
    }
    IS_DROPPED.scope(is_dropped, next.run(request)).await
}

/// Returns the warning for the page that is being made, if it needs one.
pub(super) fn warning() -> Option<&'static str> {
    let is_dropped = IS_DROPPED.try_with(|is_dropped| *is_dropped);
    is_dropped.unwrap_or(false).then_some(WARNING)
}
