//! Extractors.

use std::cell::{Cell, Ref};
use std::future::{Ready, pending, ready};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix_web::dev::{Payload, ServiceResponse};
use actix_web::{FromRequest, HttpMessage, HttpRequest};
use derive_more::Deref;
use futures_util::future::LocalBoxFuture;
use session_core::SessionHandle;
use session_http::tokens::Credential;
use session_http::{Member, Transport};
use tokio::sync::oneshot;

use crate::{SessionRejection, head};

/// The part of a request's extensions that the middleware sets for extractors.
pub(crate) struct Opened {
    pub(crate) transport: Arc<Transport>,
    /// Shared with the middleware: a clone of the handle would outlive every commit.
    pub(crate) session: Rc<SessionHandle>,
    pub(crate) tokens: Option<session_token::Tokens>,
    pub(crate) credential: Option<Credential>,
    /// Answers the request before any handler is called. actix-web turns each error of an extractor
    /// into `None` if a handler takes an `Option`, and a store that does not answer must not look
    /// like a user who is signed out.
    pub(crate) interrupt: Cell<Option<oneshot::Sender<ServiceResponse>>>,
}

pub(crate) fn opened(request: &HttpRequest) -> Option<Ref<'_, Opened>> {
    Ref::filter_map(request.extensions(), |extensions| extensions.get()).ok()
}

/// The session of the request, with all methods of a [`SessionHandle`]. Extracting it loads
/// nothing. It is rejected, with 500, only if the route has no
/// [`SessionMiddleware`](crate::SessionMiddleware).
#[derive(Clone, Debug, Deref)]
pub struct Session(pub SessionHandle);

impl FromRequest for Session {
    type Error = SessionRejection;
    type Future = Ready<Result<Self, Self::Error>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(match opened(request) {
            Some(opened) => Ok(Self(SessionHandle::clone(&opened.session))),
            None => Err(head::without_middleware().into()),
        })
    }
}

/// The session of a signed-in user. Rejected with 401 if nobody is signed in; a handler that is
/// also for visitors takes an `Option<SignedIn>`. If the store does not answer, both are answered
/// with 503.
///
/// ```
/// use session_actix::SignedIn;
///
/// async fn profile(user: SignedIn) -> String {
///     format!("You are {}.", user.subject())
/// }
/// ```
#[derive(Clone, Debug, Deref)]
pub struct SignedIn(Member<Session>);

impl FromRequest for SignedIn {
    type Error = SessionRejection;
    type Future = LocalBoxFuture<'static, Result<Self, Self::Error>>;

    fn from_request(request: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let session = Session::from_request(request, payload);
        let request = request.clone();
        Box::pin(async move {
            let rejection = match Member::of(session.await?).await {
                Ok(member) => return Ok(Self(member)),
                Err(rejection) => SessionRejection::from(rejection),
            };
            let interrupt = opened(&request).and_then(|opened| opened.interrupt.take());
            if let Some(interrupt) = interrupt.filter(|_| !rejection.is_not_signed_in())
                && interrupt
                    .send(ServiceResponse::from_err(rejection.clone(), request))
                    .is_ok()
            {
                // The middleware drops this future.
                return pending().await;
            }
            Err(rejection)
        })
    }
}

/// As [`SignedIn`], if the sign-in was at most `SECONDS` ago. Rejected with 401 if it was not.
#[derive(Clone, Debug, Deref)]
pub struct RecentlySignedIn<const SECONDS: u64>(pub SignedIn);

impl<const SECONDS: u64> FromRequest for RecentlySignedIn<SECONDS> {
    type Error = SessionRejection;
    type Future = LocalBoxFuture<'static, Result<Self, Self::Error>>;

    fn from_request(request: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let user = SignedIn::from_request(request, payload);
        Box::pin(async move {
            let user = user.await?;
            user.within(Duration::from_secs(SECONDS))?;
            Ok(Self(user))
        })
    }
}

/// As [`SignedIn`], but rejected with 403 if a member of staff [acts
/// as](session_core::SessionHandle::act_as) the user.
///
/// ```
/// use session_actix::InPerson;
///
/// async fn pay(user: InPerson) -> String {
///     format!("{} pays.", user.subject())
/// }
/// ```
#[derive(Clone, Debug, Deref)]
pub struct InPerson(pub SignedIn);

impl FromRequest for InPerson {
    type Error = SessionRejection;
    type Future = LocalBoxFuture<'static, Result<Self, Self::Error>>;

    fn from_request(request: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let user = SignedIn::from_request(request, payload);
        Box::pin(async move {
            let user = user.await?;
            user.in_person()?;
            Ok(Self(user))
        })
    }
}
