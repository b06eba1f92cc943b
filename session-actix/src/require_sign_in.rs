//! Routes that only signed-in users may use.

use std::rc::Rc;

use actix_web::body::MessageBody;
use actix_web::dev::{Service, ServiceRequest, ServiceResponse, Transform};
use actix_web::middleware::{Next, from_fn};
use actix_web::{Error, FromRequest, HttpRequest};
use session_http::{Problem, Rejection, SignInPage, WayToSignIn};

use crate::extract::{opened, transport_of};
use crate::{AnsweredError, Session, SessionRejection, head};

/// Admits only signed-in users.
///
/// All others are sent to the sign-in page at `path`, which reads the page to return to with
/// [`SignInQuery`](crate::SignInQuery). Scripts find that address as `sign_in` in the body of a
/// 401, and API clients get only the 401.
///
/// The same happens to users who have to confirm who they are, because a handler takes
/// [`RecentlySignedIn`](crate::RecentlySignedIn), or calls [`within`](session_http::Member::within)
/// or [`require_factor`](session_http::Member::require_factor). The query then has `again=true`:
/// show a form, although somebody is signed in.
///
/// It goes inside the [`SessionMiddleware`](crate::SessionMiddleware), on a resource or a scope. A
/// scope takes every path below its prefix, so register the sign-in page before it.
///
/// ```
/// use actix_web::{App, web};
/// use session_actix::{SessionMiddleware, Sessions, SignedIn, Site, require_sign_in};
///
/// let orders = async |session: SignedIn| format!("The orders of {}.", session.subject());
/// let sessions = Sessions::new(store_memory::MemoryStore::new());
/// let app = App::new()
///     .service(web::resource("/orders").wrap(require_sign_in("/sign-in")).to(orders))
///     .wrap(SessionMiddleware::for_site(sessions, &Site::from_env()?));
/// # Ok::<(), session_actix::InvalidSite>(())
/// ```
#[doc(alias = "login_required")]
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
    if opened(request.request()).is_none() {
        return Ok(request.error_response(SessionRejection::from(outside_middleware())));
    }

    let session = match Session::extract(request.request()).await {
        Ok(session) => session,
        Err(rejection) => return Ok(request.error_response(rejection)),
    };

    let refused = match session.subject().await {
        Ok(Some(_)) => {
            // The handler may yet ask for a new sign-in, but it consumes the request.
            let to_sign_in = sign_in_redirect(&page, request.request());
            return redirect(to_sign_in, next.call(request).await, &session);
        }
        Ok(None) => sign_in_redirect(&page, request.request()).refuse(Problem::NOT_SIGNED_IN),
        Err(error) => Rejection::from(error).response(),
    };
    Ok(request.into_response(head::response(refused)))
}

/// Sends a user to the sign-in page if a handler, or another middleware, asks for that.
fn redirect<B: MessageBody + 'static>(
    to_sign_in: WayToSignIn,
    result: Result<ServiceResponse<B>, Error>,
    session: &Session,
) -> Result<ServiceResponse, Error> {
    let problem = match &result {
        Ok(response) => head::problem(response.response()),
        Err(error) => problem_of(error),
    };

    let refusal = match problem {
        Some(problem) if WayToSignIn::remedies(problem, session) => to_sign_in.refuse(problem),
        _ => return result.map(ServiceResponse::map_into_boxed_body),
    };

    match result {
        Ok(response) => Ok(response.into_response(head::response(refusal))),
        Err(error) => Err(AnsweredError::wrap(error, head::response(refusal))),
    }
}

/// Returns the problem in the rejection of an extractor, or in the error of a handler.
fn problem_of(error: &Error) -> Option<Problem> {
    if let Some(rejection) = error.as_error::<SessionRejection>() {
        return Some(rejection.problem());
    }
    error
        .as_error::<crate::Error>()
        .map(|error| error.problem())
}

/// Returns the problem of a request that has no session yet, and logs it.
fn outside_middleware() -> Problem {
    const REASON: &str = "`require_sign_in` is not inside a `SessionMiddleware`. Call \
        `.wrap(require_sign_in(…))` first and wrap the `SessionMiddleware` after it: the last one \
        is the outermost";
    tracing::error!("the session is not available: {REASON}");
    Problem::INTERNAL.with_detail(REASON)
}

/// Prepares a request's redirect to the sign-in page.
fn sign_in_redirect(page: &SignInPage, request: &HttpRequest) -> WayToSignIn {
    let target = request
        .uri()
        .path_and_query()
        .map_or("/", |target| target.as_str());
    head::read(request, |head| {
        page.way(&transport_of(request), head, target)
    })
}
