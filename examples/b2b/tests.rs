//! The B2B example does what it says.

use std::sync::LazyLock;
use std::time::Duration;

use axum::body::Body;
use axum::middleware::map_request;
use futures_util::future::join_all;
use http::Request;
use serde_json::{Value, json};
use session_tower::ManualClock;
use session_tower::testing::{TestApp, TestClient};
use store_memory::MemoryStore;

use crate::b2b::db::Db;
use crate::b2b::{auth, totp};

const ALICE: i64 = 1;
const BOB: i64 = 2;
const SAM: i64 = 3;
const KEY: &[u8] = b"12345678901234567890";
const OWN: &str = "https://api.example.com";
const SPA: &str = "https://app.example.com";
const BANNER: &str = "You are impersonating";

/// Hashing is slow, so all users of all tests share one hash.
static HASH: LazyLock<String> = LazyLock::new(|| password_auth::generate_hash("wonderland"));

struct World {
    app: TestApp,
    db: Db,
    clock: ManualClock,
    _folder: tempfile::TempDir,
}

impl World {
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("b2b.db");
        let db = Db::open(file.to_str().unwrap(), &HASH).await.unwrap();
        let clock = ManualClock::default();
        let store = MemoryStore::builder().clock(clock.clone()).build();
        let app = TestApp::with_sessions(auth::sessions(store, &db), |sessions| {
            auth::app(
                sessions,
                &session_tower::Site::new(OWN).unwrap(),
                db.clone(),
                SPA,
            )
            .unwrap()
            .layer(map_request(travel))
        });
        Self {
            app,
            db,
            clock,
            _folder: folder,
        }
    }

    async fn sql(&self, statement: &'static str) {
        sqlx::query(statement).execute(&self.db.0).await.unwrap();
    }

    fn wait(&self, minutes: u64) {
        self.clock.advance(Duration::from_mins(minutes));
    }

    async fn sam_as_alice(&self) -> TestClient {
        let sam = self.app.signed_in(SAM).await;
        sam.post("/impersonate", &[("name", "alice")]).await;
        assert_eq!(who(&sam).await, "alice");
        sam
    }
}

/// Yields as a network would. Otherwise the first of several concurrent requests can finish before
/// the others are sent, and they carry its new cookie.
async fn travel(request: Request<Body>) -> Request<Body> {
    tokio::task::yield_now().await;
    request
}

async fn who(browser: &TestClient) -> String {
    let reply = browser.get("/api/me").await;
    if reply.status() == 401 {
        return "nobody".to_owned();
    }
    assert_eq!(reply.status(), 200);
    reply.json::<Value>()["name"].as_str().unwrap().to_owned()
}

async fn shows(browser: &TestClient, path: &str, text: &str) -> bool {
    browser.visit(path).await.text().contains(text)
}

/// The addresses to which the forms of a page post, as far as they begin with `prefix`.
fn actions(page: &str, prefix: &str) -> Vec<String> {
    let all = page.split("action=\"").skip(1);
    all.map(|rest| rest.split('"').next().unwrap().replace("&amp;", "&"))
        .filter(|action| action.starts_with(prefix))
        .collect()
}

/// Sends a form eight times at once, and counts the responses that lead to `next`.
async fn successes(browser: &TestClient, path: &str, form: &[(&str, &str)], next: &str) -> usize {
    let mut replies = join_all((0..8).map(|_| browser.post(path, &form))).await;
    for reply in &replies {
        // While one request changes the password, the session's other requests can get 503.
        let is_changing = path == "/password" && reply.status() == 503;
        assert!(
            is_changing || !reply.status().is_server_error(),
            "{reply:?}"
        );
    }

    replies.retain(|reply| reply.location() == next);
    replies.len()
}

fn remembered(name: &str) -> [(&str, &str); 3] {
    [
        ("name", name),
        ("password", "wonderland"),
        ("remember", "on"),
    ]
}

#[tokio::test]
async fn a_sign_in_returns_to_the_requested_page_and_ends_with_the_browser() {
    let world = World::new().await;
    let browser = world.app.client();
    let form = browser.visit("/devices?a=1").await;
    let attempt = async |password| {
        let login = [("name", "Alice"), ("password", password)];
        browser.post(form.location(), &login).await
    };
    assert!(attempt("x").await.text().contains("That was wrong"));
    assert_eq!(who(&browser).await, "nobody");
    assert_eq!(attempt("wonderland").await.location(), "/devices?a=1");
    assert_eq!(who(&browser).await, "alice");
    browser.close();
    assert_eq!(who(&browser).await, "nobody");
}

#[tokio::test]
async fn a_sign_out_ends_the_session() {
    let world = World::new().await;
    let alice = world.app.signed_in(ALICE).await;
    assert_eq!(alice.post("/sign-out", &()).await.location(), "/sign-in");
    assert_eq!(who(&alice).await, "nobody");
}

#[tokio::test]
async fn a_ban_by_sql_signs_out() {
    let world = World::new().await;
    let alice = world.app.signed_in(ALICE).await;
    assert_eq!(who(&alice).await, "alice");
    world.sql("UPDATE users SET banned = 1 WHERE id = 1").await;
    assert_eq!(who(&alice).await, "nobody");
    alice.post("/sign-in", &remembered("alice")).await;
    assert_eq!(who(&alice).await, "nobody");
}

#[tokio::test]
async fn a_password_change_by_sql_signs_out() {
    let world = World::new().await;
    let alice = world.app.signed_in(ALICE).await;
    world.sql("UPDATE users SET password_hash = 'new'").await;
    assert_eq!(who(&alice).await, "nobody");
}

#[test]
fn codes_are_those_of_rfc_6238() {
    for (time, code) in [
        (59, "287082"),
        (1111111109, "081804"),
        (20000000000, "353130"),
    ] {
        assert_eq!(totp::code(KEY, time / 30), code);
    }
    assert_eq!(totp::step_of(KEY, "287082", 2), Some(1));
    assert_eq!(totp::step_of(KEY, "287082", 3), None);
}

#[tokio::test]
async fn the_second_factor_keeps_the_page_and_remember_me_and_takes_a_code_once() {
    let world = World::new().await;
    let bob = world.app.client();
    assert_eq!(bob.visit("/code").await.location(), "/sign-in");
    let form = bob.visit("/devices").await;
    let held = bob.post(form.location(), &remembered("bob")).await;
    assert_eq!(held.location(), "/code");
    assert!(shows(&bob, "/code", "Code from your app").await);
    let wrong = bob.post("/code", &[("code", "x")]).await;
    assert!(wrong.text().contains("That was wrong"));
    assert_eq!(who(&bob).await, "nobody");

    let code = totp::code(KEY, totp::now());
    let right = bob.post("/code", &[("code", &code)]).await;
    assert_eq!(right.location(), "/devices");
    bob.close();
    assert_eq!(who(&bob).await, "bob");

    let user = world.db.user(BOB).await.unwrap().unwrap();
    assert!(!world.db.accept_code(&user, &code).await.unwrap());
}

#[tokio::test]
async fn a_code_that_is_sent_eight_times_at_once_signs_in_once() {
    let world = World::new().await;
    let code = totp::code(KEY, totp::now());
    let form = [("code", code.as_str())];

    let bob = world.app.client();
    bob.post("/sign-in", &remembered("bob")).await;
    assert_eq!(successes(&bob, "/code", &form, "/").await, 1);
    assert_eq!(who(&bob).await, "bob");

    let other = world.app.client();
    other.post("/sign-in", &remembered("bob")).await;
    assert!(
        other
            .post("/code", &form)
            .await
            .text()
            .contains("already used")
    );
    assert_eq!(who(&other).await, "nobody");
}

#[tokio::test]
async fn a_form_that_replaces_the_cookie_counts_once_if_it_is_sent_eight_times_at_once() {
    let world = World::new().await;
    let sam = world.app.signed_in(SAM).await;

    for (path, next) in [("/devices/others", "/devices"), ("/password", "/")] {
        let form = [("password", "looking glass")];
        assert_eq!(successes(&sam, path, &form, next).await, 1, "{path}");
        assert_eq!(who(&sam).await, "sam", "{path}");
    }
}

#[tokio::test]
async fn five_wrong_codes_end_the_sign_in() {
    let world = World::new().await;
    let bob = world.app.client();
    bob.post("/sign-in", &remembered("bob")).await;
    for _ in 0..5 {
        bob.post("/code", &[("code", "x")]).await;
    }
    let code = totp::code(KEY, totp::now());
    assert_eq!(bob.post("/code", &[("code", code)]).await.status(), 429);
    assert_eq!(who(&bob).await, "nobody");
}

#[tokio::test]
async fn the_sign_in_and_the_confirmation_each_allow_ten_wrong_passwords() {
    let world = World::new().await;
    let thief = world
        .app
        .signed_in(ALICE)
        .await
        .with_address([192, 0, 2, 1]);
    for path in ["/sign-in", "/confirm"].repeat(10) {
        let form = [("name", "alice"), ("password", "x")];
        assert_ne!(thief.post(path, &form).await.status(), 429);
    }

    let form = remembered("alice");
    for path in ["/sign-in", "/confirm"] {
        assert_eq!(thief.post(path, &form).await.status(), 429);
    }
    let owner = world.app.client().with_address([192, 0, 2, 2]);
    assert_eq!(owner.post("/sign-in", &form).await.location(), "/");
}

#[tokio::test]
async fn a_confirmation_keeps_remember_me_the_device_and_the_organisation() {
    let world = World::new().await;
    let alice = world.app.client();
    alice.post("/sign-in", &remembered("alice")).await;
    alice.post("/organisations/1", &()).await;
    let devices = async || {
        let devices = world.app.sessions().devices_of(ALICE).await.unwrap();
        Vec::from_iter(devices.into_iter().map(|device| (device.id, device.labels)))
    };
    let before = devices().await;
    world.wait(6);

    let refused = alice.visit("/billing").await;
    let form = alice.visit(refused.location()).await;
    let action = &actions(form.text(), "/confirm")[0];
    let wrong = alice.post(action, &[("password", "x")]).await;
    assert_eq!(&actions(wrong.text(), "/confirm")[0], action);
    assert_eq!(alice.get("/billing").await.status(), 401);
    let right = alice.post(action, &[("password", "wonderland")]).await;
    assert_eq!(right.location(), "/billing");
    assert!(shows(&alice, "/billing", "Bank details of Acme").await);

    assert_eq!(devices().await, before);
    alice.close();
    world.wait(24 * 60);
    assert_eq!(who(&alice).await, "alice");
}

#[tokio::test]
async fn a_new_password_signs_out_the_other_devices_only() {
    let world = World::new().await;
    let laptop = world.app.signed_in(ALICE).await;
    let phone = world.app.signed_in(ALICE).await;
    laptop.post("/password", &[("password", "short")]).await;
    assert!(shows(&laptop, "/password", "at least 8").await);
    assert_eq!(who(&phone).await, "alice");

    let new = [("name", "alice"), ("password", "looking glass")];
    laptop.post("/password", &new).await;
    assert!(shows(&laptop, "/", "Your password has been changed").await);
    assert_eq!(who(&phone).await, "nobody");
    phone.post("/sign-in", &new).await;
    assert_eq!(who(&phone).await, "alice");

    world.wait(11);
    let late = laptop.post("/password", &new).await;
    assert!(shows(&laptop, late.location(), "Confirm your password").await);
}

#[tokio::test]
async fn billing_is_for_administrators_of_the_chosen_organisation() {
    let world = World::new().await;
    let alice = world.app.signed_in(ALICE).await;
    assert_eq!(alice.visit("/billing").await.location(), "/");
    assert_eq!(alice.post("/organisations/3", &()).await.status(), 403);
    alice.post("/organisations/2", &()).await;
    assert!(shows(&alice, "/", "You work in Smith &amp; Sons as member").await);
    assert_eq!(alice.visit("/billing").await.status(), 403);
    alice.post("/organisations/1", &()).await;
    assert!(shows(&alice, "/billing", "Bank details of Acme").await);
    world.sql("UPDATE members SET role = 'member'").await;
    assert_eq!(alice.visit("/billing").await.status(), 403);
}

#[tokio::test]
async fn names_are_escaped() {
    let world = World::new().await;
    let alice = world.app.signed_in(ALICE).await;
    world
        .sql("UPDATE users SET name = '<b>' WHERE id = 1")
        .await;
    assert!(shows(&alice, "/", "Hello, &lt;b&gt;").await);
}

#[tokio::test]
async fn one_device_or_all_others_are_signed_out() {
    let world = World::new().await;
    let laptop = world.app.signed_in(ALICE).await;
    let phone = world.app.signed_in(ALICE).await;
    let page = laptop.visit("/devices").await;
    let end_phone = &actions(page.text(), "/devices/")[0];
    let tablet = world.app.signed_in(ALICE).await;

    let bob = world.app.signed_in(BOB).await;
    bob.post(end_phone, &()).await;
    assert_eq!(who(&phone).await, "alice");
    laptop.post(end_phone, &()).await;
    assert_eq!(who(&phone).await, "nobody");
    assert_eq!(who(&tablet).await, "alice");
    laptop.post("/devices/others", &()).await;
    assert_eq!(who(&tablet).await, "nobody");
    assert_eq!(who(&laptop).await, "alice");
}

#[tokio::test]
async fn staff_impersonate_with_a_banner_and_go_back() {
    let world = World::new().await;
    let sam = world.sam_as_alice().await;
    assert!(shows(&sam, "/", BANNER).await);
    assert!(shows(&sam, "/devices", BANNER).await);
    assert_eq!(sam.visit("/password").await.status(), 403);
    assert_eq!(sam.post("/devices/others", &()).await.status(), 403);
    sam.post("/back", &()).await;
    assert_eq!(who(&sam).await, "sam");
    assert!(!shows(&sam, "/", BANNER).await);
}

#[tokio::test]
async fn an_impersonation_that_is_sent_eight_times_at_once_signs_nobody_out() {
    let world = World::new().await;
    let sam = world.app.signed_in(SAM).await;

    for _ in 0..20 {
        successes(&sam, "/impersonate", &[("name", "alice")], "/").await;
        assert_eq!(who(&sam).await, "alice");
        successes(&sam, "/back", &[], "/").await;
        assert_eq!(who(&sam).await, "sam");
    }
}

#[tokio::test]
async fn only_staff_impersonate_and_only_customers() {
    let world = World::new().await;
    let alice = world.app.signed_in(ALICE).await;
    let refused = alice.post("/impersonate", &[("name", "bob")]).await;
    assert_eq!(refused.status(), 403);
    let sam = world.app.signed_in(SAM).await;
    let refused = sam.post("/impersonate", &[("name", "sam")]).await;
    assert!(refused.text().contains("no such customer"));
}

#[tokio::test]
async fn a_ban_of_the_customer_returns_staff_to_their_own_session() {
    let world = World::new().await;
    let sam = world.sam_as_alice().await;
    world.sql("UPDATE users SET banned = 1 WHERE id = 1").await;
    assert_eq!(sam.visit("/").await.status(), 403);
    assert_eq!(who(&sam).await, "sam");
    assert!(!shows(&sam, "/", BANNER).await);
}

#[tokio::test]
async fn whoever_leaves_the_support_stops_impersonating() {
    let world = World::new().await;
    let sam = world.sam_as_alice().await;
    world.sql("UPDATE users SET is_support = 0").await;
    assert_eq!(who(&sam).await, "nobody");
}

#[tokio::test]
async fn the_single_page_application_is_sent_to_sign_in_and_back() {
    let world = World::new().await;
    let browser = world.app.client();
    let from = |origin: &str, request: http::request::Builder| {
        let request = request
            .header("origin", origin)
            .header("referer", format!("{origin}/reports"))
            .header("sec-fetch-site", "same-site")
            .header("sec-fetch-mode", "cors");
        browser.request(request.body(Body::empty()).unwrap())
    };
    let refused = from(SPA, Request::get("/api/me")).await;
    assert_eq!(refused.status(), 401);
    assert_eq!(refused.headers()["access-control-allow-origin"], SPA);
    let body: Value = refused.json();
    let address = body["sign_in"].as_str().unwrap();
    let path = &address[address.find("/sign-in").unwrap()..];
    let entered = browser.post(path, &remembered("alice")).await;
    assert_eq!(entered.location(), format!("{SPA}/reports"));

    let me = from(SPA, Request::get("/api/me")).await;
    assert_eq!(me.headers()["access-control-allow-credentials"], "true");
    let expected = json!({"name": "alice", "organisation": null, "impersonated": false});
    assert_eq!(me.json::<Value>(), expected);
    let stranger = from("https://x.example.com", Request::post("/sign-out")).await;
    assert_eq!(stranger.status(), 403);
}
