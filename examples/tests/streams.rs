//! The chat and the event stream, which outlive their requests.

use std::future::pending;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{SinkExt as _, StreamExt as _};
use session_tower::testing::{TestApp, TestClient};
use session_tower::{ManualClock, Sessions};
use store_memory::MemoryStore;
use test_intercept::{Fault, Intercept, Script, Verb};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::{ClientRequestBuilder, Error};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async};

use super::{chat, serve, site, stream};

const MINUTE: Duration = Duration::from_mins(1);

/// Shorter than the time between two polls of `ended`.
const TIMEOUT: Duration = Duration::from_secs(20);

type Socket = WebSocketStream<MaybeTlsStream<TcpStream>>;

/// Two servers on one store: `app` takes the forms, and the one at `address` the sockets.
struct Chat {
    app: TestApp,
    address: String,
    store: Intercept<MemoryStore, Script>,
    clock: ManualClock,
}

impl Chat {
    async fn start() -> Self {
        let clock = ManualClock::default();
        let memory = MemoryStore::builder().clock(clock.clone()).build();
        let store = Intercept::new(memory.clone(), Script::default());

        Self {
            app: TestApp::new(memory, |sessions| chat::app(sessions, &site())),
            address: serve(chat::app(Sessions::new(store.clone()), &site())).await,
            store,
            clock,
        }
    }

    /// Returns a new browser, and its cookie.
    async fn sign_in(&self) -> (TestClient, String) {
        let browser = self.app.client();
        let reply = browser.post("/enter", &()).await;
        assert_eq!(browser.get("/me").await.status(), 200);

        let cookie = reply.headers()["set-cookie"].to_str().unwrap();
        (browser, cookie.split(';').next().unwrap().to_owned())
    }

    /// Returns a socket, or the status of the refusal.
    async fn connect(&self, cookie: &str) -> Result<Socket, u16> {
        let url = self.address.replace("http", "ws") + "/socket";
        let request = ClientRequestBuilder::new(url.parse().unwrap()).with_header("cookie", cookie);

        match connect_async(request).await {
            Ok((socket, _)) => Ok(socket),
            Err(Error::Http(response)) => Err(response.status().as_u16()),
            Err(error) => panic!("{error}"),
        }
    }
}

/// Returns `None` if the socket has closed.
async fn hear(socket: &mut Socket) -> Option<String> {
    let message = timeout(TIMEOUT, socket.next()).await.unwrap()?.ok()?;
    Some(message.to_string())
}

async fn say(socket: &mut Socket, text: &str) {
    socket.send(text.into()).await.unwrap();
    assert_eq!(hear(socket).await, Some(format!("User 1: {text}")));
}

#[tokio::test]
async fn chat_closes_only_the_socket_of_the_browser_that_signs_out() {
    let chat = Chat::start().await;
    let (laptop, laptop_cookie) = chat.sign_in().await;
    let (_, phone_cookie) = chat.sign_in().await;

    let mut on_laptop = chat.connect(&laptop_cookie).await.unwrap();
    say(&mut on_laptop, "anybody?").await;
    let mut on_phone = chat.connect(&phone_cookie).await.unwrap();
    say(&mut on_phone, "hello").await;
    assert_eq!(hear(&mut on_laptop).await.unwrap(), "User 1: hello");

    laptop.post("/leave", &()).await;
    assert_eq!(hear(&mut on_laptop).await, None);
    assert_eq!(laptop.get("/me").await.status(), 401);
    assert_eq!(chat.connect(&laptop_cookie).await.err(), Some(401));
    say(&mut on_phone, "still here").await;
}

#[tokio::test]
async fn chat_does_not_take_a_renewal_for_a_sign_out() {
    let chat = Chat::start().await;
    let (browser, cookie) = chat.sign_in().await;
    let mut socket = chat.connect(&cookie).await.unwrap();

    // Its response, with the new cookie, has not arrived yet.
    let sessions = chat.app.sessions();
    let (_, token) = cookie.split_once('=').unwrap();
    let slow_request = sessions.open(sessions.read([token.as_bytes()]));
    slow_request.renew().await.unwrap();

    assert_eq!(hear(&mut socket).await, None);
    assert_eq!(browser.get("/me").await.status(), 409);
}

#[tokio::test]
async fn chat_goes_on_during_an_outage() {
    let chat = Chat::start().await;
    let (_, cookie) = chat.sign_in().await;
    let mut socket = chat.connect(&cookie).await.unwrap();

    chat.store.fail_all(&[Verb::Load], Fault::Refused);
    say(&mut socket, "hello").await;
    assert_eq!(chat.connect(&cookie).await.err(), Some(503));
}

#[tokio::test]
async fn chat_keeps_a_user_signed_in_who_writes_but_not_one_who_only_reconnects() {
    let chat = Chat::start().await;
    let (writer, writer_cookie) = chat.sign_in().await;
    let (absent, absent_cookie) = chat.sign_in().await;

    chat.clock.advance(20 * MINUTE);
    say(&mut chat.connect(&writer_cookie).await.unwrap(), "hello").await;
    assert_eq!(absent.get("/me").await.status(), 200);
    chat.connect(&absent_cookie).await.unwrap();

    chat.clock.advance(20 * MINUTE);
    assert_eq!(writer.get("/me").await.status(), 200);
    assert_eq!(absent.get("/me").await.status(), 401);
}

#[tokio::test(start_paused = true)]
async fn stream_outlasts_an_outage_and_ends_with_the_session() {
    let store = Intercept::new(MemoryStore::new(), Script::default());
    let app = TestApp::new(store.clone(), |sessions| {
        stream::app(sessions, &site(), pending())
    });
    let browser = app.client();
    browser.post("/enter", &()).await;

    let meanwhile = async {
        sleep(MINUTE / 2).await;
        store.fail_all(&[Verb::Load], Fault::Refused);
        sleep(MINUTE).await;
        store.heal();
        browser.post("/leave", &()).await
    };
    let (page, _) = tokio::join!(timeout(2 * MINUTE, browser.get("/dashboard")), meanwhile);

    let page = page.unwrap();
    assert!(page.text().contains("open for 80 s"));
    assert!(!page.text().contains("open for 92 s"));
}

#[tokio::test(start_paused = true)]
async fn stream_ends_for_everybody_when_the_shutdown_begins() {
    let shutdown = sleep(Duration::from_millis(2500));
    let app = TestApp::new(MemoryStore::new(), |sessions| {
        stream::app(sessions, &site(), shutdown)
    });
    let watch = async || {
        let browser = app.signed_in(1).await;
        timeout(MINUTE, browser.get("/dashboard")).await.unwrap()
    };

    for page in join_all([watch(), watch()]).await {
        assert!(page.text().contains("open for 2 s"));
        assert!(!page.text().contains("open for 3 s"));
    }
}
