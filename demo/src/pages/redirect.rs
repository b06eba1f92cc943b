//! Redirects that carry a notice.

use axum::response::Redirect;

use super::notice::{Next, Notice};

/// Redirects to a page, which shows a notice about the last action.
pub(super) fn to(path: &str, notice: Notice) -> Redirect {
    Redirect::to(&format!("{path}?notice={notice}"))
}

/// Redirects to the sign-in page, and from there to `next`.
pub(super) fn to_sign_in(notice: Notice, next: Next) -> Redirect {
    Redirect::to(&format!("/sign-in?notice={notice}&next={}", next.name()))
}
