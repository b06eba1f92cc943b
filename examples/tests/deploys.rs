//! SIGTERM lets the requests in progress finish, and ends the program despite open sockets and
//! event streams. Each framework's test starts itself again, as the server.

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
use tempfile::TempDir;
use test_servers::{Application, eventually, free_port};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::timeout;

use crate::accounts_tests::accounts::shutdown;
use crate::accounts_tests::delivery::receive;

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

#[tokio::test]
async fn accounts_sends_its_mail_before_it_exits() {
    let folder = TempDir::new().unwrap();
    let (mut server, mail_server) = stop_accounts_with_unsent_mail(&folder).await;

    let mail = timeout(Duration::from_mins(1), receive(&mail_server, "250 ok\r\n"));
    assert!(mail.await.unwrap().contains("RCPT TO:<kim@example.com>"));
    assert!(server.wait());
}

#[tokio::test]
async fn accounts_exits_although_its_mail_server_hangs() {
    let folder = TempDir::new().unwrap();
    let (mut server, _never_answers) = stop_accounts_with_unsent_mail(&folder).await;

    text_after(&mut server, "mail was not sent before the shutdown");
    assert!(server.wait());
}

/// Asks for a reset, and sends SIGTERM. Also returns the mail server, which has not answered yet.
async fn stop_accounts_with_unsent_mail(
    folder: &TempDir,
) -> (Application, tokio::net::TcpListener) {
    let mail_server = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let smtp_url = format!("smtp://{}", mail_server.local_addr().unwrap());
    let address = format!("127.0.0.1:{}", free_port());
    let mut server = Application::start(
        Command::new(env!("CARGO_BIN_EXE_accounts"))
            .current_dir(folder)
            .env_remove("ACCOUNTS_DATABASE_URL")
            .env_remove("ACCOUNTS_SESSIONS_URL")
            .env("SITE_URL", "https://app.test")
            .env("SMTP_URL", smtp_url)
            .env("LISTEN", &address),
    );
    text_after(&mut server, "https://app.test");

    let form = "email=kim@example.com";
    let headers = format!(
        "Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {}\r\n",
        form.len()
    );
    let mut request = send(&address, "POST /forgot", &headers);
    request.write_all(form.as_bytes()).unwrap();
    assert_status(&request, "303");

    terminate(&server);
    let has_stopped = async || TcpStream::connect(&address).is_err();
    eventually("the server stops listening", has_stopped).await;
    (server, mail_server)
}

/// actix-web takes 30 seconds with an open stream, and `accounts` 20 for requests and 10 for mail.
#[test]
fn the_guide_lets_a_shutdown_finish_before_the_kill() {
    let page = include_str!("../../docs/guide/go-live.md");
    let (_, advice) = page.split_once("Let a deploy wait ").unwrap();
    let (seconds, _) = advice.split_once(" seconds").unwrap();
    assert!(seconds.parse::<u32>().unwrap() > 30);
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

    terminate(&server);
    for checkout in &checkouts {
        assert_status(checkout, "200");
    }
    assert!(server.wait());
}

fn terminate(server: &Application) {
    let kill = format!("kill -TERM {}", server.child.id());
    assert!(
        Command::new("sh")
            .args(["-c", &kill])
            .status()
            .unwrap()
            .success()
    );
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
