// A session fairing for rocket 0.5, to copy: see `docs/frameworks/other-frameworks.md`.

use std::{io::Cursor, panic::AssertUnwindSafe};

use rocket::fairing::{Fairing, Info, Kind};
use rocket::http::{Method, Status};
use rocket::{Data, Request, Response, Route, futures::FutureExt, request, response, route};
use session_core::{BoxError, Client, SessionHandle, Sessions};
use session_http::{Exchange, HandlerError, Problem, RequestHead, Transport};

struct SessionFairing(Sessions, &'static Transport);

struct Opened {
    exchange: Exchange<'static>,
    session: SessionHandle,
    refusal: Option<Problem>,
}

fn opened<'r>(request: &'r Request<'_>) -> Option<&'r Opened> {
    request.local_cache(|| None).as_ref()
}

#[rocket::async_trait]
impl Fairing for SessionFairing {
    fn info(&self) -> Info {
        Info {
            name: "sessions",
            kind: Kind::Request | Kind::Response | Kind::Singleton,
        }
    }

    async fn on_request(&self, request: &mut Request<'_>, _: &mut Data<'_>) {
        // Not `client_ip`, which trusts a header that anybody can send.
        let client = Client::new(request.remote().map(|peer| peer.ip()), None);
        let host = request.host().map(ToString::to_string);
        let head = RequestHead {
            method: &request.method().as_str().parse().unwrap(),
            authority: host.as_deref(),
            path: request.uri().path().as_str(),
            headers: &to_http(request.headers()),
        };
        let (exchange, session) = self.1.read(&self.0.for_client(client), head);

        let refusal = exchange.guard(&session).await.err();
        if refusal.is_some() {
            // A fairing cannot respond here, so make sure that no route matches.
            request.set_method(Method::Trace);
        }

        let opened = Opened {
            exchange,
            session,
            refusal,
        };
        request.local_cache(|| Some(opened));
    }

    async fn on_response<'r>(&self, request: &'r Request<'_>, response: &mut Response<'r>) {
        let Some(opened) = opened(request) else {
            return;
        };

        let (mut head, mut text) = http::Response::new(None).into_parts();
        head.status = response.status().code.try_into().unwrap();
        head.headers = to_http(response.headers());
        head.extensions = request.local_cache(http::Extensions::new).clone();
        if let Some(problem) = opened.refusal {
            (head, text) = problem.response().map(Some).into_parts();
        }

        let session = &opened.session;
        let replacement = opened.exchange.finish(session, &mut head, false).await;
        overwrite(response, &head, replacement.or(text));
    }
}

/// A fairing cannot run around a handler, so this wraps each route's.
fn keep_alive(mut routes: Vec<Route>) -> Vec<Route> {
    for route in &mut routes {
        route.handler = Box::new(KeepAlive(route.handler.clone()));
    }
    routes
}

#[derive(Clone)]
struct KeepAlive(Box<dyn route::Handler>);

#[rocket::async_trait]
impl route::Handler for KeepAlive {
    async fn handle<'r>(&self, request: &'r Request<'_>, data: Data<'r>) -> route::Outcome<'r> {
        let handler = self.0.handle(request, data);
        let Some(opened) = opened(request) else {
            return handler.await;
        };

        let handler = AssertUnwindSafe(opened.session.keep_alive_during(handler));
        handler.catch_unwind().await.unwrap_or_else(|panic| {
            route::Outcome::from(request, Reply(Problem::of_panic(&*panic).response()))
        })
    }
}

struct Session(SessionHandle);

#[rocket::async_trait]
impl<'r> request::FromRequest<'r> for Session {
    type Error = &'static str;

    async fn from_request(request: &'r Request<'_>) -> request::Outcome<Self, Self::Error> {
        let Some(opened) = opened(request) else {
            return request::Outcome::Error((Status::InternalServerError, "no SessionFairing"));
        };

        // Before the handler can take the database connection that `Users` needs.
        opened.session.load_ahead().await;
        request::Outcome::Success(Self(opened.session.clone()))
    }
}

/// A response of `session-http`. With `?`, a session's error gets its status, such as 503. Any
/// other error is logged, and is a 500.
struct Reply(http::Response<String>);

impl<E: Into<BoxError> + 'static> From<E> for Reply {
    fn from(error: E) -> Self {
        Self(HandlerError::new(error).response())
    }
}

impl<'r> response::Responder<'r, 'static> for Reply {
    fn respond_to(self, request: &'r Request<'_>) -> response::Result<'static> {
        let (head, text) = self.0.into_parts();
        let mut response = Response::new();
        overwrite(&mut response, &head, Some(text));
        request.local_cache(|| head.extensions); // for the error page
        Ok(response)
    }
}

fn overwrite(response: &mut Response<'_>, head: &http::response::Parts, text: Option<String>) {
    response.set_status(Status::new(head.status.as_u16()));

    for name in to_http(response.headers()).keys() {
        response.remove_header(name.as_str());
    }
    for (name, value) in &head.headers {
        let value = String::from_utf8_lossy(value.as_bytes());
        response.adjoin_raw_header(name.to_string(), value.into_owned());
    }

    if let Some(text) = text {
        response.set_sized_body(text.len(), Cursor::new(text));
    }
}

fn to_http(headers: &rocket::http::HeaderMap<'_>) -> http::HeaderMap {
    headers
        .iter()
        .filter_map(|header| {
            let name = header.name().as_str().parse().ok()?;
            Some((name, header.value().parse().ok()?))
        })
        .collect()
}
