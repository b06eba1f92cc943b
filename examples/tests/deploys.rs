//! SIGTERM lets the requests in progress finish, and ends the program despite open sockets and
//! event streams. Each test starts itself again, as the server.

#![cfg(unix)]

use std::convert::Infallible;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use std::{env, thread};

use actix_web::web::{self, Bytes};
use actix_web::{App, HttpResponse, HttpServer};
use axum::Router;
use axum::body::Body;
use axum::extract::WebSocketUpgrade;
use axum::routing::{get, post};
use futures_util::{Stream, StreamExt as _, stream};
use session_tower::{SessionHandle, SessionLayer, Sessions};
use store_memory::MemoryStore;
use test_servers::Application;
use tokio::signal::unix::{SignalKind, signal};

use crate::accounts_tests::accounts::shutdown;

const IS_SERVER: &str = "DEPLOYS_TEST_IS_SERVER";
const CHECKOUTS: usize = 6;

#[test]
fn axum_finishes_its_checkouts_and_exits() {
    if env::var_os(IS_SERVER).is_none() {
        return deploy();
    }

    let check_out = async |session: session_tower::Session| check_out(&session).await;
    let socket = async |upgrade: WebSocketUpgrade| {
        upgrade.on_upgrade(async |mut socket| while socket.recv().await.is_some() {})
    };
    let sessions = Sessions::new(MemoryStore::new());
    let app = Router::new()
        .route("/check-out", post(check_out))
        .route("/socket", get(socket))
        .route("/events", get(async || Body::from_stream(endless())))
        .layer(SessionLayer::for_site(sessions, &crate::site()));

    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build().unwrap().block_on(async {
        let listener = tokio::net::TcpListener::from_std(listen()).unwrap();
        shutdown::serve_gracefully(listener, app).await.unwrap();
    });
}

#[test]
fn actix_web_finishes_its_checkouts_and_exits() {
    if env::var_os(IS_SERVER).is_none() {
        return deploy();
    }

    let check_out = async |session: session_actix::Session| check_out(&session).await;
    let socket = async || {
        let mut upgrade = HttpResponse::SwitchingProtocols();
        upgrade.upgrade("websocket").streaming(endless())
    };
    let events = async || HttpResponse::Ok().streaming(endless());
    let sessions = Sessions::new(MemoryStore::new());
    let sessions = session_actix::SessionMiddleware::for_site(sessions, &crate::site());

    actix_web::rt::System::new().block_on(async {
        let server = HttpServer::new(move || {
            App::new()
                .route("/check-out", web::post().to(check_out))
                .route("/socket", web::get().to(socket))
                .route("/events", web::get().to(events))
                .wrap(sessions.clone())
        });
        let server = server.workers(1).listen(listen()).unwrap();
        server.run().await.unwrap();
    });
}

fn listen() -> TcpListener {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    println!("listening on {}", listener.local_addr().unwrap());
    listener
}

/// Lasts until a moment after the signal.
async fn check_out(session: &SessionHandle) -> &'static str {
    static FINISHED: AtomicUsize = AtomicUsize::new(0);

    let mut sigterm = signal(SignalKind::terminate()).unwrap();
    println!("paying");
    sigterm.recv().await;
    tokio::time::sleep(Duration::from_millis(300)).await;
    session.update("orders", |_| 1).await.unwrap();

    // The rest of the grace period passes as soon as the server is idle.
    if FINISHED.fetch_add(1, Ordering::Relaxed) + 1 == CHECKOUTS {
        tokio::time::pause();
    }
    "ordered"
}

fn endless() -> impl Stream<Item = Result<Bytes, Infallible>> {
    stream::iter([Ok(Bytes::from(":\n\n"))]).chain(stream::pending())
}

fn deploy() {
    let test = thread::current().name().unwrap().to_owned();
    let mut server = Application::start(
        Command::new(env::current_exe().unwrap())
            .args([&test, "--exact", "--nocapture"])
            .env(IS_SERVER, "true"),
    );
    let address = text_after(&mut server, "listening on ");

    let upgrade = "Connection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
                   Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
    let socket = send(&address, "GET /socket", upgrade);
    let events = send(&address, "GET /events", "");
    assert_status(&socket, "101");
    assert_status(&events, "200");

    let checkouts = [(); CHECKOUTS].map(|()| {
        let checkout = send(&address, "POST /check-out", "Content-Length: 0\r\n");
        text_after(&mut server, "paying");
        checkout
    });

    let kill = format!("kill -TERM {}", server.child.id());
    assert!(
        Command::new("sh")
            .args(["-c", &kill])
            .status()
            .unwrap()
            .success()
    );
    for checkout in &checkouts {
        assert_status(checkout, "200");
    }
    assert!(server.wait());
}

/// Waits until the server prints `marker`, and returns the rest of that line.
fn text_after(server: &mut Application, marker: &str) -> String {
    loop {
        let line = server.next_line().expect("the server runs");
        if let Some((_, rest)) = line.split_once(marker) {
            return rest.to_owned();
        }
    }
}

fn send(address: &str, request: &str, headers: &str) -> TcpStream {
    let mut connection = TcpStream::connect(address).unwrap();
    let timeout = Duration::from_mins(1);
    connection.set_read_timeout(Some(timeout)).unwrap();

    let head = format!("{request} HTTP/1.1\r\nHost: app.test\r\n{headers}\r\n");
    connection.write_all(head.as_bytes()).unwrap();
    connection
}

#[track_caller]
fn assert_status(connection: &TcpStream, status: &str) {
    let mut line = String::new();
    BufReader::new(connection).read_line(&mut line).unwrap();
    assert_eq!(line.split(' ').nth(1), Some(status), "{line}");
}
