//! Redirects that carry a notice: as a flash message, or in the URL if there is no session.

use axum::Extension;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware;
use axum::response::{IntoResponse, Redirect, Response};
use session_core::SessionHandle;
use session_tower::Session;

use super::notice::{Next, Notice};

/// The page that follows an action.
#[derive(Clone)]
pub(crate) enum Destination {
    Shop,
    Page(String, Notice),
    SignIn(Notice, Next),
}

/// Redirects to a page, which shows a notice about the last action.
pub(super) fn to(path: &str, notice: Notice) -> Destination {
    Destination::Page(path.to_owned(), notice)
}

/// Redirects to the sign-in page, and from there to `next`.
pub(super) const fn to_sign_in(notice: Notice, next: Next) -> Destination {
    Destination::SignIn(notice, next)
}

/// The middleware that turns a handler's [`Destination`] into a redirect.
pub(super) async fn follow(
    session: Session,
    request: Request,
    handler: middleware::Next,
) -> Response {
    let mut response = handler.run(request).await;
    match response.extensions_mut().remove::<Destination>() {
        Some(destination) => Redirect::to(&destination.address(&session).await).into_response(),
        None => response,
    }
}

impl Destination {
    async fn address(self, session: &SessionHandle) -> String {
        match self {
            Self::Shop => "/".to_owned(),
            Self::SignIn(Notice::SignInAgain, next) => {
                format!("/sign-in?return_to={}&again=true", next.return_to())
            }
            Self::SignIn(notice, next) => {
                format!("/sign-in?return_to={}&notice={notice}", next.return_to())
            }
            Self::Page(path, notice) if try_flash(session, notice).await => path,
            Self::Page(path, notice) if path.contains('?') => format!("{path}&notice={notice}"),
            Self::Page(path, notice) => format!("{path}?notice={notice}"),
        }
    }
}

impl IntoResponse for Destination {
    fn into_response(self) -> Response {
        (StatusCode::SEE_OTHER, Extension(self)).into_response()
    }
}

/// Begins no session for a message: the demo shows that a sign-out leaves nothing behind.
async fn try_flash(session: &SessionHandle, notice: Notice) -> bool {
    let has_session = matches!(session.id().await, Ok(Some(_)));
    has_session && session.flash(notice.text()).await.is_ok()
}
