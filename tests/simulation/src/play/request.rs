//! Sending one request of a client. `receive.rs` checks its response against the model.

use std::future::ready;
use std::sync::{Arc, OnceLock};

use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;
use parking_lot::Mutex;
use session_core::{SessionError, SessionHandle};
use session_http::Rejection;
use session_token::Tokens;

use super::Player;
use super::reply::Reply;
use crate::model::{BoundCookie, Checked, CredentialNo, Form, Seen};
use crate::moves::Device;
use crate::story::Point;
use crate::world::{Handler, Request, Response};

/// The name of the entry that every request reads.
pub(super) const NOTE: &str = "note";

/// The method and the route of a request.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Route {
    Get,
    Post,
    /// A `POST` whose handler does not read its session first.
    Unread,
    Checkout,
    StepUp,
    Bridge,
}

/// A request that is under way.
#[derive(Clone)]
pub(super) struct Sent {
    pub(super) device: Device,
    pub(super) route: Route,
    seen: Arc<OnceLock<Option<Seen>>>,
}

/// A future that borrows nothing, so that it can be held or run beside another.
pub(super) type InFlight<T> = LocalBoxFuture<'static, T>;

/// A request that has been answered, before the model has checked it.
pub(super) struct Exchange<T> {
    pub(super) device: Device,
    pub(super) route: Route,
    pub(super) presented: Option<CredentialNo>,
    /// Set if it was presented as a cookie of the former system.
    pub(super) is_former: bool,
    pub(super) bound: Option<BoundCookie>,
    pub(super) response: Response,
    /// `None` if the handler did not get as far as loading its session.
    pub(super) seen: Option<Option<Seen>>,
    pub(super) value: Option<T>,
}

impl Player<'_> {
    /// Sends a request whose handler reads its session, and then calls `handler`.
    pub(super) async fn request<T, E, F>(
        &mut self,
        device: Device,
        route: Route,
        handler: impl FnOnce(SessionHandle, Tokens) -> F + Send + 'static,
    ) -> Checked<Reply<T>>
    where
        T: Send + 'static,
        E: Into<Rejection>,
        F: Future<Output = Result<T, E>> + Send,
    {
        let exchange = self.send(device, route, handler);
        let exchange = self.run(exchange).await?;
        self.receive(exchange)
    }

    /// The first half of [`Player::request`], for requests that run at the same time.
    pub(super) fn send<T, E, F>(
        &mut self,
        device: Device,
        route: Route,
        handler: impl FnOnce(SessionHandle, Tokens) -> F + Send + 'static,
    ) -> InFlight<Exchange<T>>
    where
        T: Send + 'static,
        E: Into<Rejection>,
        F: Future<Output = Result<T, E>> + Send,
    {
        let real = self.sent.take().filter(|_| self.is_dry_run);
        let sent = real.unwrap_or(Sent {
            device,
            route,
            seen: Arc::default(),
        });
        self.sent = Some(sent.clone());

        let seen = Arc::clone(&sent.seen);
        let value = Arc::new(Mutex::new(None));
        let returned = Arc::clone(&value);
        let hold = self.world.hold.clone();
        let handler = Handler::new(Box::new(move |session, tokens| {
            Box::pin(async move {
                if route != Route::Unread {
                    sent.seen.set(inspect(&session).boxed().await?).unwrap();
                }
                hold.pass(|_| Point::Body).await;
                let value = handler(session, tokens).await.map_err(E::into)?;
                *returned.lock() = Some(value);
                Ok(())
            })
        }));

        let presented = self.client(device).credential;
        let is_former = self.clients[&device].former_cookie(&self.model).is_some();
        let bound = self.bound_cookie_of(device);
        let mut headers = self.clients[&device].headers(&self.model);
        headers.extend(bound.as_ref().map(|bound| ("cookie", bound.text.clone())));

        let mut response = self.transmit(Request {
            path: self.path_of(device, route, presented),
            is_get: route == Route::Get,
            headers,
            body: String::new(),
            handler,
            peer: self.peer.clone(),
        });
        if let Some(disconnect) = self.disconnect.take() {
            response = Box::pin(disconnect.interrupt(response, self.world.deferred.clone()));
        }

        Box::pin(async move {
            let response = response.await;
            Exchange {
                device,
                route,
                presented,
                is_former,
                bound,
                response,
                seen: seen.get().cloned(),
                value: value.lock().take(),
            }
        })
    }

    fn path_of(
        &self,
        device: Device,
        route: Route,
        presented: Option<CredentialNo>,
    ) -> &'static str {
        match route {
            Route::Checkout => "/checkout",
            Route::StepUp => "/step-up",
            Route::Bridge => "/bridge",
            // Some tokens go to a route that does not insist on them.
            _ if presented.is_some_and(|credential| credential % 3 == 1) => "/",
            _ if self.is_token(presented) || matches!(device, Device::Phone(_)) => "/api",
            _ => "/",
        }
    }

    /// Hands a request to the step's server, except in a dry run.
    pub(super) fn transmit(&self, request: Request) -> InFlight<Response> {
        if self.is_dry_run {
            return Box::pin(ready(Response {
                status: 503,
                cache_control: Some("no-store".to_owned()),
                ..Response::default()
            }));
        }

        let response = self.server.app.send(request);
        let deferred = self.world.deferred.clone();
        Box::pin(async move {
            let response = response.await;
            deferred.run().await;
            response
        })
    }

    pub(super) fn is_token(&self, presented: Option<CredentialNo>) -> bool {
        presented.is_some_and(|c| self.model.credentials[c].form != Form::Cookie)
    }

    /// Posts a form to one of the product's own endpoints.
    pub(super) fn post(&self, path: &'static str, body: String) -> InFlight<Response> {
        self.transmit(Request {
            path,
            body,
            ..Request::default()
        })
    }
}

pub(super) async fn inspect(session: &SessionHandle) -> Result<Option<Seen>, SessionError> {
    // Before anything asks who is signed in: an entry alone must end the session of a banned user.
    let note = session.get(NOTE).await?;
    let Some(id) = session.id().await? else {
        return Ok(None);
    };

    let identity = session.identity().await?;
    Ok(Some(Seen {
        id,
        user: identity.as_ref().map(|it| it.subject.to_string()),
        actor: identity.and_then(|it| Some(it.actor?.to_string())),
        note,
    }))
}
