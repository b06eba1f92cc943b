//! The small application, as far as it is the same in every framework.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream, StreamExt};
use http::StatusCode;
use parking_lot::Mutex;
use serde::Deserialize;
use session_core::adapter::Presented;
use session_core::{SessionError, SessionHandle, Sessions, SignIn};
use session_http::{Rejection, Transport};
use session_token::{FormAnswer, IdentityProvider, TokenResponse, Tokens, Verifier};

use crate::world::read_n;

/// The small application that an adapter serves: see the [crate's documentation](crate).
#[derive(Clone, Debug)]
pub struct Site {
    /// The sessions of the adapter's middleware.
    pub sessions: Sessions,
    /// The settings of the adapter's middleware, for its `with_transport`.
    pub transport: Transport,
    /// The sessions of the middleware around `/admin`.
    pub admin_sessions: Sessions,
    /// The settings of the middleware around `/admin`.
    pub admin: Transport,
    /// The settings of the middleware around `/guarded`.
    pub guarded: Transport,
    /// The tokens of the handlers outside the middleware.
    pub tokens: Tokens,
    /// The verifier of `/outside/stateless`.
    pub verifier: Verifier,
    pub(crate) provider: IdentityProvider,
    pub(crate) plays: Plays,
}

/// The claims of the application's access tokens.
#[derive(Clone, Debug, Deserialize)]
pub struct Claims {
    /// The role of the user.
    pub role: String,
}

/// The response of a handler that a case brought along.
pub struct HandlerResponse {
    /// The status.
    pub status: u16,
    /// The names and values of the headers.
    pub headers: Vec<(&'static str, String)>,
    /// The body, which may go on after the head.
    pub body: BoxStream<'static, io::Result<Bytes>>,
}

impl HandlerResponse {
    pub(crate) const fn of(body: BoxStream<'static, io::Result<Bytes>>) -> Self {
        Self {
            status: 200,
            headers: Vec::new(),
            body,
        }
    }

    pub(crate) fn with<'v>(
        mut self,
        headers: impl IntoIterator<Item = (&'static str, &'v str)>,
    ) -> Self {
        let headers = headers.into_iter();
        self.headers
            .extend(headers.map(|(name, value)| (name, value.to_owned())));
        self
    }
}

impl std::fmt::Debug for HandlerResponse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("HandlerResponse")
            .field(&self.status)
            .finish()
    }
}

impl Site {
    /// Runs the handler that a case brought along with its request: `play` is the request's header
    /// of this name. A request without one reads the session.
    ///
    /// # Errors
    ///
    /// The error of the session, for the framework to turn into a response.
    pub async fn play(
        &self,
        session: SessionHandle,
        play: Option<&[u8]>,
    ) -> Result<HandlerResponse, SessionError> {
        match play.and_then(|play| self.plays.take(play)) {
            Some(play) => play(session).await,
            None => read_n(session).await.into_response(),
        }
    }

    /// Responds to an identity provider that signed somebody out.
    pub async fn signed_out(&self, form: &[u8]) -> FormAnswer {
        self.provider.answer_logout(&self.sessions, form).await
    }

    /// Signs alice in, in a session of its own, and returns its tokens.
    ///
    /// # Errors
    ///
    /// The error of the session or of the token.
    pub async fn grant(&self, tokens: &Tokens) -> Result<TokenResponse, Rejection> {
        let session = tokens.sessions().open(Presented::nothing());
        let ticket = tokens.sessions().begin_sign_in("alice").await?;
        session.insert("role", &"editor").await?;
        let device = tokens.sessions().client().device();
        let sign_in = SignIn::new(ticket).label("device", device);
        session.sign_in(sign_in).await?;
        Ok(tokens.issue(&session).await?)
    }
}

type Play = Box<
    dyn FnOnce(SessionHandle) -> BoxFuture<'static, Result<HandlerResponse, SessionError>> + Send,
>;

/// The handlers of requests that are under way.
#[derive(Clone, Default)]
pub(crate) struct Plays {
    next: Arc<AtomicUsize>,
    plays: Arc<Mutex<HashMap<String, Play>>>,
}

impl std::fmt::Debug for Plays {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Plays").finish_non_exhaustive()
    }
}

impl Plays {
    /// Keeps a handler, and returns the value of the header by which it is found.
    pub(crate) fn add<F, Fut, A>(&self, handler: F) -> String
    where
        F: FnOnce(SessionHandle) -> Fut + Send + 'static,
        Fut: Future<Output = A> + Send + 'static,
        A: IntoResponse,
    {
        let number = self.next.fetch_add(1, Ordering::Relaxed).to_string();
        let play: Play = Box::new(move |session| {
            let response = handler(session);
            Box::pin(async move { response.await.into_response() })
        });
        self.plays.lock().insert(number.clone(), play);
        number
    }

    fn take(&self, number: &[u8]) -> Option<Play> {
        self.plays.lock().remove(std::str::from_utf8(number).ok()?)
    }
}

/// The return type of the cases' handlers.
pub(crate) trait IntoResponse: Send {
    fn into_response(self) -> Result<HandlerResponse, SessionError>;
}

impl IntoResponse for HandlerResponse {
    fn into_response(self) -> Result<HandlerResponse, SessionError> {
        Ok(self)
    }
}

impl IntoResponse for String {
    fn into_response(self) -> Result<HandlerResponse, SessionError> {
        let length = self.len().to_string();
        let body = stream::iter([Ok(Bytes::from(self))]).boxed();
        Ok(HandlerResponse::of(body).with([("content-length", length.as_str())]))
    }
}

impl IntoResponse for StatusCode {
    fn into_response(self) -> Result<HandlerResponse, SessionError> {
        let response = String::from("the handler's").into_response()?;
        let status = self.as_u16();
        Ok(HandlerResponse { status, ..response })
    }
}

impl<A: IntoResponse> IntoResponse for Result<A, SessionError> {
    fn into_response(self) -> Result<HandlerResponse, SessionError> {
        self?.into_response()
    }
}

/// A response whose body is made by `work`, after the head has been sent.
pub(crate) fn later(work: impl Future<Output = String> + Send + 'static) -> HandlerResponse {
    HandlerResponse::of(stream::once(async move { Ok(Bytes::from(work.await)) }).boxed())
}
