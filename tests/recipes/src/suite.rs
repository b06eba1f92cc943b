//! The application of the HTTP suite, as one handler for frameworks that lack our extractors.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::{Request, Response};
use session_core::{BoxError, SessionError, SessionHandle};
use session_http::tokens::{self, Credential};
use session_http::{Member, Problem, Rejection, SignInPage, SignInQuery, Transport, WayToSignIn};
use test_http::{Claims, HandlerResponse, Site, User};

const MINUTE: Duration = Duration::from_mins(1);

/// The cases about the errors of our extractors where there is no middleware.
pub const OF_EXTRACTORS: [&str; 2] = [
    "a_missing_middleware_gets_a_hint",
    "without_the_middleware_a_handler_that_takes_a_session_gives_500",
];

/// Returns `false` for a route whose handler does not extract the session.
pub fn extracts_session(path: &str) -> bool {
    !matches!(path, "/plain" | "/later" | "/stateless")
}

pub enum Output {
    Text(Response<String>),
    Stream(HandlerResponse),
}

/// A request, with what the recipe gives to its handler.
pub struct Call<'a> {
    pub site: &'a Site,
    pub request: Request<Bytes>,
    pub session: SessionHandle,
    pub credential: Option<Credential>,
}

impl Call<'_> {
    pub async fn respond(self) -> Result<Output, BoxError> {
        let page = match self.request.uri().path() {
            "/failing" => return Err(io::Error::other("a secret path").into()),
            "/loop" => SignInPage::new("/loop"),
            path if path.starts_with("/account/") => SignInPage::new("/sign-in"),
            _ => return Ok(self.route().await?),
        };

        // What `require_sign_in` does.
        let target = self.request.uri().path_and_query().unwrap().as_str();
        let way = page.way(&self.transport(), (&self.request).into(), target);
        if self.session.subject().await?.is_none() {
            return Ok(Output::Text(way.refuse(Problem::NOT_SIGNED_IN)));
        }
        match self.route().await {
            Err(error) if WayToSignIn::remedies(error.problem(), &self.session) => {
                Ok(Output::Text(way.refuse(error.problem())))
            }
            output => Ok(output?),
        }
    }

    async fn route(&self) -> Result<Output, Rejection> {
        let session = &self.session;
        let path = self.request.uri().path();
        let path = ["/account", "/admin", "/inner", "/outer"]
            .iter()
            .find_map(|prefix| path.strip_prefix(prefix))
            .unwrap_or(path);

        let text = match path {
            "/plain" | "/loop" => "no session".to_owned(),
            "/me" | "/orders" | "/recent" | "/within" | "/in-person" | "/otp" => {
                let user = Member::of(session).await?;
                match path {
                    "/recent" => user.within(5 * MINUTE)?,
                    "/within" => user.within(MINUTE)?,
                    "/in-person" => user.in_person()?,
                    "/otp" => user.require_factor("otp", MINUTE)?,
                    _ => {}
                }
                user.subject().to_string()
            }
            "/greet" => greet(session).await?,
            "/later" => return Ok(greet_later(session.clone())),
            "/leave" => {
                session.sign_out().await?;
                return Err(SessionError::NotSignedIn.into());
            }
            "/current" => {
                let user: User = session.user().await?.ok_or(SessionError::NotSignedIn)?;
                format!("{} is {}", user.name, user.role)
            }
            "/maybe" => {
                let user: Option<User> = session.user().await?;
                user.map_or("anonymous".into(), |user| user.name)
            }
            "/query" => {
                let query = self.request.uri().query().unwrap_or_default();
                let query = SignInQuery::read(&self.transport(), (&self.request).into(), query);
                format!("{:?}", (&query.return_to, query.again, &query.factor))
            }
            "/grant" => return self.grant().await,
            "/write-and-grant" => {
                session.insert("n", &1).await?;
                return self.grant().await;
            }
            "/bearer" => {
                let token = tokens::required(self.credential.as_ref())?;
                Member::of(session).await.map_err(Rejection::for_token)?;
                describe(token)?
            }
            "/stateless" => {
                let headers = self.request.headers();
                describe(&tokens::stateless(self.credential.as_ref(), headers, None)?)?
            }
            _ => {
                let play = self.request.headers().get("play").map(AsRef::as_ref);
                return Ok(Output::Stream(self.site.play(session.clone(), play).await?));
            }
        };
        Ok(Output::Text(Response::new(text)))
    }

    async fn grant(&self) -> Result<Output, Rejection> {
        let tokens = self.site.transport.tokens().ok_or(Problem::INTERNAL)?;
        let tokens = tokens.for_client(self.session.sessions().client().clone());
        Ok(Output::Text(tokens::grant(
            &self.site.grant(&tokens).await?,
        )))
    }

    fn transport(&self) -> Arc<Transport> {
        Arc::new(self.site.transport.clone())
    }
}

/// Serves the routes under `/outside`, which take no session.
pub async fn outside(site: &Site, request: Request<Bytes>) -> Response<String> {
    let form = request.body();
    match request.uri().path() {
        "/outside/web-view" => session_http::web_view_page(),
        "/outside/provider" => tokens::answer(site.signed_out(form).await),
        "/outside/refresh" => tokens::refresh(&site.tokens, form).await,
        "/outside/revoke" => tokens::revoke(&site.tokens, form).await,
        "/outside/keys" => tokens::key_set(&site.tokens),
        "/outside/stateless" => tokens::stateless(None, request.headers(), Some(&site.verifier))
            .and_then(|token| describe(&token))
            .map_or_else(|problem| problem.response(), Response::new),
        path => panic!("{path} is not served"),
    }
}

fn describe(token: &session_token::AccessToken) -> Result<String, Problem> {
    let claims: Claims = tokens::claims(token)?;
    Ok(format!("{} is {}", token.subject(), claims.role))
}

async fn greet(session: &SessionHandle) -> Result<String, SessionError> {
    Ok(session.subject().await?.unwrap_or("anonymous".into()))
}

fn greet_later(session: SessionHandle) -> Output {
    let text = async move {
        greet(&session)
            .await
            .map(Bytes::from)
            .map_err(io::Error::other)
    };
    Output::Stream(HandlerResponse {
        status: 200,
        headers: Vec::new(),
        body: stream::once(text).boxed(),
    })
}
