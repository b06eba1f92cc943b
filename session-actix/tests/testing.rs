//! The tests of `TestApp`, on actix-web.

#![cfg(test)]

#[path = "../../tests/http/test_app.rs"]
mod cases;

use actix_web::http::{Method, StatusCode};
use actix_web::test::TestRequest;
use actix_web::web::{self, Json, Redirect};
use actix_web::{App, HttpRequest, HttpResponse, test as async_test};
use cases::{COOKIES, Echo};
use session_actix::testing::{TestApp, TestClient};
use session_actix::tokens::{self, Bearer};
use session_actix::{
    Error, RecentlySignedIn, Session, SessionMiddleware, SignIn, SignInQuery, SignedIn, Site,
    require_sign_in,
};
use store_memory::MemoryStore;

fn start(store: MemoryStore) -> TestApp {
    let site = Site::new("https://app.test").unwrap();
    let orders = web::resource("/orders")
        .get(async |session: SignedIn| session.subject().to_string())
        .wrap(require_sign_in("/sign-in"));

    TestApp::new(store, |sessions| {
        App::new()
            .service(orders)
            .route("/enter", web::post().to(enter))
            .route("/team", web::get().to(team))
            .route("/cookies", web::get().to(cookies))
            .route("/echo", web::to(echo))
            .route("/panic", web::get().to(fail))
            .route("/cart", web::get().to(async || "empty"))
            .wrap(SessionMiddleware::for_site(sessions, &site))
    })
}

fn with_tokens(store: MemoryStore) -> TestApp {
    let site = Site::new("https://app.test").unwrap();
    let orders = async |phone: Bearer| phone.subject().to_string();

    TestApp::new(store, |sessions| {
        let tokens = cases::tokens(&sessions);
        App::new()
            .route("/orders", web::get().to(orders))
            .route("/token", web::post().to(tokens::refresh))
            .route("/team", web::get().to(team))
            .route("/cookies", web::get().to(cookies))
            .route("/echo", web::to(echo))
            .wrap(SessionMiddleware::for_site(sessions, &site).with_tokens(tokens))
    })
}

fn without_sessions() -> TestApp {
    TestApp::new(MemoryStore::new(), |_| App::new())
}

fn bare_get(path: &str) -> TestRequest {
    TestRequest::with_uri(path)
}

async fn enter(session: Session, query: SignInQuery) -> Result<Redirect, Error> {
    let ticket = session.sessions().begin_sign_in("alice").await?;
    session.sign_in(SignIn::new(ticket)).await?;
    Ok(Redirect::to(query.return_to.clone()).see_other())
}

async fn team(session: RecentlySignedIn<300>) -> Result<Json<Option<u32>>, Error> {
    Ok(Json(session.get::<u32>("team").await?))
}

async fn cookies() -> HttpResponse {
    let mut response = HttpResponse::Ok();
    for cookie in COOKIES {
        response.append_header(("set-cookie", cookie));
    }
    response.finish()
}

async fn echo(request: HttpRequest, body: String) -> Json<Echo> {
    let headers = request.headers().iter();
    let headers = headers.map(|(name, value)| (name.to_string(), value.to_str().unwrap().into()));

    Json(Echo {
        method: request.method().to_string(),
        peer: request.peer_addr().map(|peer| peer.ip()),
        headers: headers.collect(),
        body,
    })
}

async fn fail() -> String {
    panic!("a bug");
}
