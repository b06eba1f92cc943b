//! Interrupts a request, so that an extractor's rejection bypasses the handler.
//!
//! actix-web turns each error of an extractor into `None` if a handler takes an `Option`, and calls
//! the handler in the same poll. An outage must not look like a user who is signed out, and an
//! extractor cannot tell whether it is in an `Option`. So it hands its response to a middleware,
//! which drops everything between the two.

use std::cell::Cell;
use std::future::pending;
use std::mem::DropGuard;
use std::rc::Rc;
use std::sync::Once;

use actix_web::body::MessageBody;
use actix_web::dev::{Service, ServiceRequest, ServiceResponse, Transform};
use actix_web::middleware::{Next, from_fn};
use actix_web::{Error, HttpRequest};
use tokio::sync::oneshot;

use crate::extract::opened;
use crate::{SessionRejection, head};

/// The channel to the innermost middleware that waits for an extractor's response.
pub(crate) type Interrupt = Cell<Option<oneshot::Sender<ServiceResponse>>>;

/// Lets middleware inside the [`SessionMiddleware`](crate::SessionMiddleware) see the 503 of an
/// extractor, such as [`Current`](crate::Current) in an outage. Wrap this first.
///
/// Without it, that response goes straight to the `SessionMiddleware`, because actix-web would turn
/// an error into `None` for a handler that takes an `Option`. Outer middleware sees it either way.
///
/// ```
/// use actix_web::{App, middleware::ErrorHandlers};
/// use session_actix::{SessionMiddleware, Sessions, Site, catch_rejections};
///
/// let sessions = Sessions::new(store_memory::MemoryStore::new());
/// let app = App::new()
///     .wrap(catch_rejections())
///     .wrap(ErrorHandlers::new())
///     .wrap(SessionMiddleware::for_site(sessions, &Site::from_env()?));
/// # Ok::<(), session_actix::InvalidSite>(())
/// ```
#[must_use]
pub fn catch_rejections<S, B>()
-> impl Transform<S, ServiceRequest, Response = ServiceResponse, Error = Error, InitError = ()>
where
    S: Service<ServiceRequest, Response = ServiceResponse<B>, Error = Error> + 'static,
    B: MessageBody + 'static,
{
    from_fn(catch)
}

async fn catch<B: MessageBody + 'static>(
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse, Error> {
    let session = opened(request.request()).map(|opened| Rc::clone(&opened.session));
    let Some(session) = session else {
        return Ok(request.error_response(SessionRejection::from(head::without_middleware())));
    };

    let (interrupt, interrupted) = oneshot::channel();
    let outer = session.interrupt.replace(Some(interrupt));
    // Even if a timeout drops this future: middleware further out may still use an extractor.
    let _restore = DropGuard::new(outer, |outer| session.interrupt.set(outer));

    tokio::select! {
        biased;
        result = next.call(request) => result.map(ServiceResponse::map_into_boxed_body),
        Ok(response) = interrupted => Ok(response),
    }
}

/// Returns the rejection if nobody is signed in, which an `Option` may turn into `None`. Any other
/// rejection goes directly to the middleware, if one is waiting.
pub(crate) async fn refuse(request: HttpRequest, rejection: SessionRejection) -> SessionRejection {
    if rejection.is_not_signed_in() {
        return rejection;
    }

    let interrupt = opened(&request).and_then(|opened| opened.session.interrupt.take());
    let response = ServiceResponse::from_err(rejection.clone(), request);
    if interrupt.is_some_and(|interrupt| interrupt.send(response).is_ok()) {
        // The middleware drops this future.
        return pending().await;
    }
    rejection
}

/// Logs the right order of middleware, once per process. actix-web does not tell whether any was
/// skipped.
pub(crate) fn log_skipped_middleware() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::info!(
            "an extractor rejected a request, and the response bypassed any middleware inside the \
             `SessionMiddleware`: register CORS, default headers and logging after it, or register \
             `catch_rejections()` before them"
        );
    });
}
