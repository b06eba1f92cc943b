//! Requests as an adapter serves them, without a socket.

use http::{Request, Response};
use session_core::{SessionError, SessionHandle, Sessions};
use session_http::{Problem, RequestHead, Transport};
use session_token::{TokenError, TokenResponse, Tokens};
use test_example::CookieJar;

#[derive(Clone)]
pub(crate) struct Server {
    pub(crate) sessions: Sessions,
    pub(crate) transport: Transport,
}

#[derive(Clone, Default)]
pub(crate) struct Client {
    pub(crate) cookies: CookieJar,
    pub(crate) access_token: Option<String>,
    /// `true` if the client calls `Sessions::run` with its `run_token`, instead of using HTTP.
    pub(crate) is_direct: bool,
    pub(crate) run_token: Option<String>,
}

impl Client {
    pub(crate) fn with_token(token: String) -> Self {
        Self {
            access_token: Some(token),
            ..Self::default()
        }
    }

    /// Posts a request. Returns the result of its handler if the response reports a success.
    pub(crate) async fn post<T>(
        &mut self,
        server: &Server,
        handler: impl AsyncFnOnce(&SessionHandle) -> Result<T, SessionError>,
    ) -> Option<T> {
        if self.is_direct {
            let work = async |session| Box::pin(handler(&session)).await;
            return Box::pin(server.sessions.run(&mut self.run_token, work))
                .await
                .ok();
        }

        // As a browser, so that it and its copies have spare cookies, too.
        let mut request = Request::post("https://example.com/")
            .header("sec-fetch-site", "same-origin")
            .header("user-agent", "Mozilla/5.0");
        for cookie in self.cookies.pairs() {
            request = request.header("cookie", cookie);
        }
        if let Some(token) = &self.access_token {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        let request = request.body(()).unwrap();

        let (exchange, session) = server
            .transport
            .read(&server.sessions, RequestHead::from(&request));
        exchange.guard(&session).await.ok()?;
        let result = Box::pin(handler(&session)).await;

        let response = match &result {
            Ok(_) => Response::default(),
            Err(error) => Problem::from(error).response(),
        };
        let (mut head, _) = response.into_parts();
        exchange.finish(&session, &mut head, false).await;

        self.cookies.store(head.headers.get_all("set-cookie"));
        result.ok().filter(|_| head.status.is_success())
    }

    /// Returns who is signed in.
    pub(crate) async fn user(&mut self, server: &Server) -> Option<String> {
        self.post(server, SessionHandle::subject).await.flatten()
    }
}

/// A client that keeps both tokens.
#[derive(Clone, Default)]
pub(crate) struct Phone {
    pub(crate) client: Client,
    pub(crate) refresh_token: String,
}

impl Phone {
    pub(crate) fn new(issued: TokenResponse) -> Self {
        Self {
            client: Client::with_token(issued.access_token),
            refresh_token: issued.refresh_token.unwrap(),
        }
    }

    pub(crate) async fn refresh(&mut self, tokens: &Tokens) -> Option<()> {
        *self = Self::new(tokens.refresh(&self.refresh_token).await.ok()?);
        Some(())
    }

    /// Posts a request with the refresh token, and keeps the tokens of its response.
    pub(crate) async fn replace(
        &mut self,
        server: &Server,
        handler: impl AsyncFnOnce(&SessionHandle, &str) -> Result<TokenResponse, TokenError>,
    ) -> Option<()> {
        let issued = self.client.post(server, async |session| {
            handler(session, &self.refresh_token).await.map_err(refusal)
        });
        *self = Self::new(issued.await?);
        Some(())
    }
}

pub(crate) fn refusal(error: TokenError) -> SessionError {
    match error {
        TokenError::Session(error) => error,
        _ => SessionError::NotSignedIn,
    }
}
