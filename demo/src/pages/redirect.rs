//! Redirects that carry a notice.
//!
//! A browser gets a flash message and `return_to`, as it would in your application. Any other
//! client gets `?notice=` and `next=`, because scripts for released versions read those.

use axum::Extension;
use axum::extract::Request;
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

/// The middleware that gives browsers their form of a redirect.
pub(super) async fn for_browsers(
    session: Session,
    request: Request,
    handler: middleware::Next,
) -> Response {
    let target = request.headers().get("sec-fetch-dest");
    let is_browser = target.is_some_and(|target| target == "document");

    let mut response = handler.run(request).await;
    match response.extensions_mut().remove::<Destination>() {
        Some(destination) if is_browser => {
            Redirect::to(&destination.for_browser(&session).await).into_response()
        }
        _ => response,
    }
}

impl Destination {
    async fn for_browser(&self, session: &SessionHandle) -> String {
        match self {
            Self::SignIn(Notice::SignInAgain, next) => {
                format!("/sign-in?return_to={}&again=true", next.return_to())
            }
            Self::SignIn(notice, next) => {
                format!("/sign-in?return_to={}&notice={notice}", next.return_to())
            }
            Self::Page(path, notice) if try_flash(session, *notice).await => path.clone(),
            Self::Page(..) | Self::Shop => self.with_query(),
        }
    }

    fn with_query(&self) -> String {
        match self {
            Self::Shop => "/".to_owned(),
            Self::Page(path, notice) if path.contains('?') => format!("{path}&notice={notice}"),
            Self::Page(path, notice) => format!("{path}?notice={notice}"),
            Self::SignIn(notice, next) => format!("/sign-in?notice={notice}&next={}", next.name()),
        }
    }
}

impl IntoResponse for Destination {
    fn into_response(self) -> Response {
        let redirect = Redirect::to(&self.with_query());
        (Extension(self), redirect).into_response()
    }
}

/// Begins no session for a message: the demo shows that a sign-out leaves nothing behind.
async fn try_flash(session: &SessionHandle, notice: Notice) -> bool {
    let has_session = matches!(session.id().await, Ok(Some(_)));
    has_session && session.flash(notice.text()).await.is_ok()
}
