//! The HTTP suite on `adapters/rocket/fairing.rs`.

use std::process::ExitCode;

use bytes::Bytes;
use rocket::data::ToByteUnit;
use test_http::Site;
use test_recipes::suite::{self, Call, Output};
use tokio::net::TcpListener;
use tokio_util::io::StreamReader;

include!("../adapters/rocket/fairing.rs");

/// The differences that the manual lists.
const UNSUPPORTED: &[&str] = &[
    // There is one fairing for the whole application.
    "a_customer_is_no_administrator",
    "a_cookie_opens_nothing_under_the_name_of_another",
    "each_layer_signs_in_and_out_by_its_own_cookie",
    "each_layer_has_spares_of_its_own",
    "stricter_csrf_protection_inside_counts_for_its_routes",
    "a_token_of_the_outer_layer_opens_nothing_inside",
    "a_layer_in_a_nested_router_has_sessions_under_its_cookies_path",
    "the_endpoints_refresh_and_revoke",
    // Rocket never cancels a handler.
    "of_a_request_whose_client_went_away_nothing_is_committed",
    "a_factor_whose_client_has_gone_away_signs_nobody_out",
    "four_clicks_during_a_stall_book_once",
    // Rocket comes with neither CORS nor compression.
    "a_rejection_passes_inner_and_outer_neighbours",
    "our_own_refusals_pass_outer_neighbours",
    "a_failed_commit_keeps_the_policies_of_inner_neighbours",
    "an_error_page_replaces_what_inner_neighbours_compressed",
];

fn main() -> ExitCode {
    let unsupported = [UNSUPPORTED, &suite::OF_EXTRACTORS].concat();
    test_http::main_except(&unsupported, async |listener, site| {
        let methods = ["GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];
        let routes =
            methods.map(|method| Route::new(method.parse().unwrap(), "/<_..>", App(site.clone())));

        let transport = Box::leak(Box::new(site.transport));
        let app = rocket::build()
            .attach(SessionFairing(site.sessions, transport))
            .mount("/", keep_alive(routes.into()));
        test_recipes::serve_rocket(TcpListener::from_std(listener)?, app).await
    })
}

#[derive(Clone)]
struct App(Site);

#[rocket::async_trait]
impl route::Handler for App {
    async fn handle<'r>(&self, request: &'r Request<'_>, data: Data<'r>) -> route::Outcome<'r> {
        let body = data.open(1.mebibytes()).into_bytes().await.unwrap();
        let mut copy = http::Request::new(Bytes::from(body.value));
        *copy.method_mut() = request.method().as_str().parse().unwrap();
        *copy.uri_mut() = request.uri().to_string().parse().unwrap();
        *copy.headers_mut() = to_http(request.headers());
        if copy.uri().path().starts_with("/outside/") {
            return route::Outcome::from(request, Reply(suite::outside(&self.0, copy).await));
        }

        let session = if suite::extracts_session(copy.uri().path()) {
            request.guard::<Session>().await.unwrap().0
        } else {
            opened(request).unwrap().session.clone()
        };

        let call = Call {
            site: &self.0,
            request: copy,
            session,
            credential: opened(request).unwrap().exchange.credential().cloned(),
        };
        let stream = match call.respond().await {
            Ok(Output::Stream(stream)) => stream,
            Ok(Output::Text(response)) => return route::Outcome::from(request, Reply(response)),
            Err(error) => return route::Outcome::from(request, Reply::from(error)),
        };

        let mut response = Response::new();
        response.set_status(Status::new(stream.status));
        for (name, value) in stream.headers {
            response.adjoin_raw_header(name, value);
        }
        response.set_streamed_body(StreamReader::new(stream.body));
        route::Outcome::Success(response)
    }
}
