//! `TestApp` behaves alike in every framework. The tests of each adapter include this file, and
//! provide its imports.
//!
//! | route of `start` | handler |
//! |---|---|
//! | `GET /orders` | behind `require_sign_in("/sign-in")`; the subject |
//! | `POST /enter` | signs `alice` in, and redirects to the `return_to` of its `SignInQuery` |
//! | `GET /team` | takes `RecentlySignedIn<300>`; the entry `team` as JSON |
//! | `GET /cookies` | sets the cookies of [`COOKIES`] |
//! | any method, `/echo` | an [`Echo`] as JSON |
//! | `GET /panic` | panics |
//! | `GET /cart` | any text |
//!
//! `with_tokens` has `/team`, `/cookies` and `/echo`, and [`tokens`]. Its `/orders` takes `Bearer`,
//! and `POST /token` refreshes.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use session_core::{ManualClock, Sessions};
use session_token::{Secret, Tokens};
use store_memory::MemoryStore;

use super::{
    Method, StatusCode, TestClient, async_test, bare_get, start, with_tokens, without_sessions,
};

pub(super) const COOKIES: [&str; 4] = [
    "brief=1; Max-Age=60",
    "lasting=2; Path=/; Max-Age=3600",
    "plain=3",
    "removed=; Max-Age=0",
];

/// A request as the handler has seen it.
#[derive(Deserialize, Serialize)]
pub(super) struct Echo {
    pub(super) method: String,
    pub(super) peer: Option<IpAddr>,
    pub(super) headers: BTreeMap<String, String>,
    pub(super) body: String,
}

impl Echo {
    fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or_default(String::as_str)
    }
}

pub(super) fn tokens(sessions: &Sessions) -> Tokens {
    let secret = Secret::parse("b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c");
    let tokens = Tokens::builder(sessions.clone(), "https://app.test", secret.unwrap());
    tokens.build().unwrap()
}

async fn cookies_of(client: &TestClient) -> String {
    let echo: Echo = client.get("/echo").await.json();
    echo.header("cookie").to_owned()
}

#[async_test]
async fn a_client_is_sent_to_sign_in_and_back() {
    let client = start(MemoryStore::new()).client();
    let refused = client.get("/orders?page=2").await;
    assert_eq!(refused.status(), StatusCode::UNAUTHORIZED);

    let refused = client.visit("/orders?page=2").await;
    let (_, back) = refused.location().split_once('?').unwrap();
    let entered = client.post(&format!("/enter?{back}"), &()).await;
    assert_eq!(entered.location(), "/orders?page=2");
    assert_eq!(client.get(entered.location()).await.text(), "alice");
}

#[async_test]
async fn a_form_and_a_script_are_refused_as_in_a_browser() {
    let client = start(MemoryStore::new()).client();
    client.visit("/cart?step=2").await;

    let location = "/sign-in?return_to=%2Fcart%3Fstep%3D2";
    assert_eq!(client.post("/orders", &()).await.location(), location);
    let problem: serde_json::Value = client.get("/orders").await.json();
    assert_eq!(problem.get("sign_in").unwrap(), location);
}

#[async_test]
async fn a_client_keeps_every_cookie_until_it_expires_or_the_browser_closes() {
    let clock = ManualClock::default();
    let app = start(MemoryStore::builder().clock(clock.clone()).build());
    let client = app.client();

    let reply = client.get("/cookies").await;
    let sent = reply.headers().get_all("set-cookie");
    assert_eq!(Vec::from_iter(sent), COOKIES);
    assert_eq!(cookies_of(&client).await, "brief=1; lasting=2; plain=3");
    assert_eq!(cookies_of(&app.client()).await, "");

    clock.advance(Duration::from_mins(1));
    assert_eq!(cookies_of(&client).await, "lasting=2; plain=3");
    client.close();
    assert_eq!(cookies_of(&client).await, "lasting=2");
}

#[async_test]
async fn a_sign_in_ends_in_time_and_when_the_browser_closes() {
    let clock = ManualClock::default();
    let app = start(MemoryStore::builder().clock(clock.clone()).build());
    let alice = app.signed_in("alice").await;
    assert_eq!(alice.get("/orders").await.text(), "alice");
    clock.advance(Duration::from_mins(31));
    assert_eq!(alice.get("/orders").await.status(), 401);

    let alice = app.signed_in("alice").await;
    alice.close();
    assert_eq!(alice.get("/orders").await.status(), 401);
}

#[async_test]
async fn a_client_is_recently_signed_in_with_entries() {
    let app = start(MemoryStore::new());
    let alice = app.signed_in(1).await.with("team", &7).await;
    assert_eq!(alice.get("/team").await.json::<u32>(), 7);
}

#[async_test]
async fn a_form_and_json_arrive_with_their_types_and_the_address() {
    let app = start(MemoryStore::new());
    let client = app.client().with_address([192, 0, 2, 1]);

    let form: Echo = client.post("/echo", &[("name", "a & b")]).await.json();
    assert_eq!((&*form.method, &*form.body), ("POST", "name=a+%26+b"));
    assert_eq!(
        form.header("content-type"),
        "application/x-www-form-urlencoded"
    );
    assert_eq!(form.header("origin"), "https://app.test");
    assert_eq!(form.peer, Some([192, 0, 2, 1].into()));

    let json: Echo = app.client().json(Method::PUT, "/echo", &[7]).await.json();
    assert_eq!((&*json.method, &*json.body), ("PUT", "[7]"));
    assert_eq!(json.header("content-type"), "application/json");
    assert_eq!(json.peer, None);
}

#[async_test]
async fn a_request_of_the_framework_gets_the_cookies() {
    let alice = start(MemoryStore::new()).signed_in("alice").await;
    assert_eq!(alice.request(bare_get("/orders")).await.text(), "alice");
}

#[async_test]
async fn a_mobile_app_is_signed_in_until_its_access_token_expires_or_its_session_ends() {
    let clock = ManualClock::default();
    let app = with_tokens(MemoryStore::builder().clock(clock.clone()).build());
    let phone = app.bearer("alice").await.with("team", &7).await;
    assert_eq!(phone.get("/orders").await.text(), "alice");
    assert_eq!(phone.request(bare_get("/orders")).await.text(), "alice");
    assert_eq!(phone.get("/team").await.json::<u32>(), 7);

    let bob = app.bearer("bob").await;
    app.sessions().sign_out_user("bob").await.unwrap();
    assert_eq!(bob.get("/orders").await.status(), 401);

    clock.advance(Duration::from_mins(15));
    assert_eq!(phone.get("/orders").await.status(), 401);
    let form = [
        ("grant_type", "refresh_token"),
        ("refresh_token", phone.refresh_token()),
    ];
    assert_eq!(phone.post("/token", &form).await.status(), 200);
}

#[async_test]
async fn a_mobile_app_has_its_settings_and_sends_nothing_of_a_browser() {
    let app = with_tokens(MemoryStore::new());
    let phone = app.bearer_with(1, |sign_in| sign_in.label("device", "phone"));
    let phone = phone.await;
    let devices = app.sessions().devices_of(1).await.unwrap();
    assert_eq!(
        devices.first().unwrap().labels.get("device").unwrap(),
        "phone"
    );

    phone.get("/cookies").await;
    let echo: Echo = phone.post("/echo", &()).await.json();
    for name in ["cookie", "origin", "referer", "sec-fetch-mode"] {
        assert_eq!(echo.header(name), "", "{name}");
    }
}

#[async_test]
#[should_panic = "with_tokens"]
async fn a_mobile_app_without_tokens_says_what_is_missing() {
    start(MemoryStore::new()).bearer("alice").await;
}

/// In actix-web, this response is an `Err` of the service.
#[async_test]
async fn a_panic_of_a_handler_is_a_reply() {
    let client = start(MemoryStore::new()).client();
    assert_eq!(client.get("/panic").await.status(), 500);
}

#[async_test]
#[should_panic = "around the whole application"]
async fn a_sign_in_without_the_middleware_says_what_is_missing() {
    without_sessions().signed_in("alice").await;
}
