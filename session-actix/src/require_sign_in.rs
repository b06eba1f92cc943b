//! Routes that only signed-in users may use.

use std::rc::Rc;
use std::sync::Arc;

use actix_web::body::MessageBody;
use actix_web::dev::{Service, ServiceRequest, ServiceResponse, Transform};
use actix_web::middleware::{Next, from_fn};
use actix_web::{Error, FromRequest, HttpRequest};
use session_http::{Problem, Rejection, SignInPage, WayToSignIn};

use crate::extract::opened;
use crate::{AnsweredError, Session, SessionRejection, head};

/// Admits only signed-in users. All others are sent to the sign-in page at `path`, with the way
/// back in the parameter `return_to` (see [`return_path`](crate::return_path)). Scripts find that
/// address as `sign_in` in their answer, and other programs get 401.
///
/// The same happens to users who have to sign in again, because a handler takes
/// [`RecentlySignedIn`](crate::RecentlySignedIn) or calls [`within`](session_http::Member::within).
/// The address then ends with `again=true`: show the form, although somebody is signed in.
///
/// It goes inside the [`SessionMiddleware`](crate::SessionMiddleware):
///
/// ```
/// use actix_web::{App, web};
/// use session_actix::{SessionMiddleware, Sessions, SignedIn, require_sign_in};
///
/// let orders = async |user: SignedIn| format!("The orders of {}.", user.subject());
/// let sessions = Sessions::new(store_memory::MemoryStore::new());
/// let app = App::new()
///     .service(web::resource("/orders").wrap(require_sign_in("/sign-in")).to(orders))
///     .wrap(SessionMiddleware::new(sessions));
/// ```
pub fn require_sign_in<S, B>(
    path: impl Into<String>,
) -> impl Transform<S, ServiceRequest, Response = ServiceResponse, Error = Error, InitError = ()>
where
    S: Service<ServiceRequest, Response = ServiceResponse<B>, Error = Error> + 'static,
    B: MessageBody + 'static,
{
    let page = Rc::new(SignInPage::new(path));
    from_fn(move |request, next| admit(Rc::clone(&page), request, next))
}

async fn admit<B: MessageBody + 'static>(
    page: Rc<SignInPage>,
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse, Error> {
    let session = match Session::extract(request.request()).await {
        Ok(session) => session,
        Err(rejection) => return Ok(request.error_response(rejection)),
    };
    let refused = match session.subject().await {
        Ok(Some(_)) => {
            let way = way(&page, request.request());
            return lead_back(way, next.call(request).await);
        }
        Ok(None) => way(&page, request.request()).refuse(Problem::NOT_SIGNED_IN),
        Err(error) => Rejection::from(error).response(),
    };
    Ok(request.into_response(head::response(refused)))
}

/// Sends a user to the sign-in page if a handler, or another middleware, asks for a new sign-in.
fn lead_back<B: MessageBody + 'static>(
    way: WayToSignIn,
    answer: Result<ServiceResponse<B>, Error>,
) -> Result<ServiceResponse, Error> {
    let refused = || head::response(way.refuse(Problem::SIGN_IN_AGAIN));
    match answer {
        Ok(answer) if head::problem(answer.response()) == Some(Problem::SIGN_IN_AGAIN) => {
            Ok(answer.into_response(refused()))
        }
        Ok(answer) => Ok(answer.map_into_boxed_body()),
        Err(error) => {
            let rejection = error.as_error::<SessionRejection>();
            match rejection.map(|rejection| rejection.problem()) {
                Some(Problem::SIGN_IN_AGAIN) => Err(AnsweredError::wrap(error, refused())),
                _ => Err(error),
            }
        }
    }
}

/// The way from a request to the sign-in page and back.
fn way(page: &SignInPage, request: &HttpRequest) -> WayToSignIn {
    let transport = opened(request).map(|opened| Arc::clone(&opened.transport));
    let target = request.uri().path_and_query();
    let target = target.map_or("/", |target| target.as_str());
    head::read(request, |head| {
        page.way(&transport.unwrap_or_default(), head, target)
    })
}
