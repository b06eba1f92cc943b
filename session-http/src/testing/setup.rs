//! Changes to a client's session that need no route of the application.

use std::fmt;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use http::{Response, StatusCode};
use session_core::{SessionError, SessionHandle};
use session_token::Tokens;

use crate::Exchange;

/// Work on a [`TestClient`](super::TestClient)'s session, which the middleware does instead of
/// calling a handler. It is an extension of the request, so no client on the network can send it.
#[derive(Clone)]
pub struct Setup(Arc<Work>);

/// It gets the request's session, and the tokens of the middleware.
type Work = dyn Fn(SessionHandle, Option<Tokens>) -> BoxFuture<'static, Result<(), SessionError>>
    + Send
    + Sync;

impl Setup {
    pub(super) fn new<F>(
        work: impl Fn(SessionHandle, Option<Tokens>) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<(), SessionError>> + Send + 'static,
    {
        Self(Arc::new(move |session, tokens| {
            Box::pin(work(session, tokens))
        }))
    }

    /// Does the work, and returns the response with which to commit the session.
    ///
    /// # Panics
    ///
    /// If the session refuses it.
    pub async fn run<B: Default>(
        &self,
        exchange: &Exchange<'_>,
        session: &SessionHandle,
    ) -> Response<B> {
        self.0(session.clone(), exchange.tokens().cloned())
            .await
            .expect("the store should work, and `Users::load` should find the user");

        let mut response = Response::default();
        *response.status_mut() = StatusCode::NO_CONTENT;
        response
    }
}

impl fmt::Debug for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Setup").finish_non_exhaustive()
    }
}
