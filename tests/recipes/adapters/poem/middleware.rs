// Session middleware for poem 3, to copy: see `docs/frameworks/other-frameworks.md`.

use std::{iter::empty, panic::AssertUnwindSafe, sync::Arc};

use futures_util::FutureExt;
use poem::web::Data;
use poem::{Body, Endpoint, FromRequest, Request, RequestBody, Response, ResponseParts};
use session_core::adapter::{DroppedRequest, RequestFuture, SessionSlot};
use session_core::{BoxError, Client, SessionHandle, Sessions};
use session_http::{HandlerError, Inside, Problem, RequestHead, Transport};

async fn with_session(
    next: impl Endpoint + 'static,
    request: Request,
    sessions: Sessions,
    transport: Arc<Transport>,
) -> poem::Result<Response> {
    // Over HTTP/2, Poem drops a cancelled request. One that has used something up has to finish.
    let respond = |slot| Box::pin(respond(next, request, sessions, transport, slot));
    RequestFuture::new(respond, DroppedRequest::spawn).await
}

async fn respond(
    next: impl Endpoint,
    mut request: Request,
    sessions: Sessions,
    transport: Arc<Transport>,
    slot: SessionSlot,
) -> poem::Result<Response> {
    let peer = request.remote_addr().as_socket_addr().map(|peer| peer.ip());
    let uri = request.original_uri();
    let head = RequestHead {
        method: request.method(),
        authority: uri.authority().map(|host| host.as_str()),
        path: uri.path(),
        headers: request.headers(),
    };
    let client = Client::new(peer, None);
    let (exchange, session) = transport.open(sessions.for_client(client), head, empty());
    slot.fill(&session);

    // If a middleware around this one has the same session, it commits it.
    if let Some(outer) = request.data::<Arc<Transport>>()
        && let Some(shared) = request.data()
        && transport.inside(outer, &sessions, shared) != Inside::Session
    {
        exchange.guard(shared).await.map_err(fail)?;
        return Ok(next.get_response(request).await);
    }

    let response = async {
        exchange.guard(&session).await?;
        request.set_data(session.clone());
        request.set_data(transport.clone());
        request.set_data(exchange.credential().cloned());

        let handler = session.keep_alive_during(next.get_response(request));
        let response = AssertUnwindSafe(handler).catch_unwind().await;
        response.map_err(|panic| Problem::of_panic(&*panic))
    };
    let response = match response.await {
        Ok(response) => http::Response::from(response).map(Body::from),
        Err(problem) => problem.response().map(Body::from),
    };

    let (mut head, body) = response.into_parts();
    let replacement = exchange.finish(&session, &mut head, false).await;
    let body = replacement.map_or(body, Body::from);
    Ok(to_poem(http::Response::from_parts(head, body)))
}

struct Session(SessionHandle);

impl<'a> FromRequest<'a> for Session {
    async fn from_request(request: &'a Request, body: &mut RequestBody) -> poem::Result<Self> {
        let Data(session) = Data::<&SessionHandle>::from_request(request, body).await?;

        // Before the handler can take the database connection that `Users` needs.
        session.load_ahead().await;
        Ok(Self(session.clone()))
    }
}

/// Gives a session's error its status, such as 503. Any other error is logged, and is a 500.
fn fail(error: impl Into<BoxError> + 'static) -> poem::Error {
    let error = HandlerError::new(error);
    let mut failure = poem::Error::from_response(to_poem(error.response()));
    failure.set_data(error.problem()); // for the error page
    failure
}

fn to_poem(response: http::Response<impl Into<Body>>) -> Response {
    let (head, body) = response.into_parts();
    let parts = ResponseParts {
        status: head.status,
        version: head.version,
        headers: head.headers,
        extensions: head.extensions,
    };
    Response::from_parts(parts, body.into())
}
