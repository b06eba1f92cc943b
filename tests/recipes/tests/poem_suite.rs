//! The HTTP suite on `adapters/poem/middleware.rs`.

use std::process::ExitCode;

use bytes::Bytes;
use poem::listener::TcpAcceptor;
use poem::middleware::{Compression, Cors, SetHeader, Tracing};
use poem::{EndpointExt, Route, Server, handler};
use test_http::Site;
use test_recipes::suite::{self, Call, Output};

include!("../adapters/poem/middleware.rs");

/// The differences that the manual lists: Poem's server polls a failed connection again.
const UNSUPPORTED: &[&str] = &[
    "of_a_request_whose_client_went_away_nothing_is_committed",
    "a_factor_whose_client_has_gone_away_signs_nobody_out",
    "four_clicks_during_a_stall_book_once",
    "a_body_that_fails_changes_nothing_that_was_committed",
];

fn main() -> ExitCode {
    let unsupported = [UNSUPPORTED, &suite::OF_EXTRACTORS].concat();
    test_http::main_except(&unsupported, async |listener, site| {
        let server = Server::new_with_acceptor(TcpAcceptor::from_std(listener)?);
        server.run(app(site)).await
    })
}

fn app(site: Site) -> impl Endpoint {
    let Site {
        sessions,
        transport,
        ..
    } = &site;
    let routes = Route::new()
        .at("/twice", wrap(inside, sessions, transport))
        .at("/guarded", wrap(inside, sessions, &site.guarded))
        .nest("/admin", wrap(inside, &site.admin_sessions, &site.admin))
        .nest("/inner", with_neighbours(inside))
        .nest("/", inside);

    Route::new()
        .nest("/outside", outside)
        .nest("/outer", with_neighbours(wrap(inside, sessions, transport)))
        .nest("/", wrap(routes, sessions, transport))
        .data(site)
}

fn wrap<E: Endpoint + 'static>(
    routes: E,
    sessions: &Sessions,
    transport: &Transport,
) -> impl Endpoint + use<E> {
    let sessions = sessions.clone();
    let transport = Arc::new(transport.clone());
    routes.around(move |next, request| {
        with_session(next, request, sessions.clone(), transport.clone())
    })
}

fn with_neighbours(routes: impl Endpoint + 'static) -> impl Endpoint {
    routes
        .around(async |next, request| {
            let mut response = next.get_response(request).await;
            if response.status().as_u16() >= 400 {
                response.headers_mut().insert("error-page", 1.into());
            }
            Ok(response)
        })
        .with(SetHeader::new().overriding("x-frame-options", "deny"))
        .with(Compression::new())
        .with(Cors::new().allow_credentials(true))
        .with(Tracing)
}

#[handler]
async fn inside(site: Data<&Site>, request: &Request) -> poem::Result<Response> {
    let session = if suite::extracts_session(request.uri().path()) {
        Session::from_request_without_body(request).await?.0
    } else {
        request.data::<SessionHandle>().unwrap().clone()
    };

    let call = Call {
        site: &site,
        request: copy(request, Bytes::new()),
        session,
        credential: request.data().cloned().flatten(),
    };
    let stream = match call.respond().await.map_err(fail)? {
        Output::Text(response) => return Ok(to_poem(response)),
        Output::Stream(stream) => stream,
    };

    let mut response = Response::builder().status(stream.status.try_into().unwrap());
    for (name, value) in stream.headers {
        response = response.header(name, value);
    }
    Ok(response.body(Body::from_bytes_stream(stream.body)))
}

#[handler]
async fn outside(site: Data<&Site>, request: &Request, body: Bytes) -> Response {
    to_poem(suite::outside(&site, copy(request, body)).await)
}

fn copy(request: &Request, body: Bytes) -> http::Request<Bytes> {
    let mut copy = http::Request::new(body);
    *copy.method_mut() = request.method().clone();
    *copy.uri_mut() = request.original_uri().clone();
    *copy.headers_mut() = request.headers().clone();
    copy
}
