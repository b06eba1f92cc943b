//! The manual's small recipes, most of which it gives in words. Each runs with a failure at each of
//! its steps, and is then sent again.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use axum::body::Body;
use axum::extract::{Path, State};
use axum::routing::{get, post};
use axum::{Json, Router};
use futures_util::future::join_all;
use session_tower::bridge::Bridge;
use session_tower::cookies::{CookieLifetime, CookieOptions};
use session_tower::testing::{TestApp, TestClient};
use session_tower::tokens::{Grant, Secret, Tokens};
use session_tower::{
    BoxError, Error, HeaderCarrier, Keep, Key, Session, SessionId, SessionLayer, Sessions,
    SignedIn, Subject, Users,
};
use store_memory::MemoryStore;
use tower_sessions_core::Expiry;

use crate::failures::{Failures, at_each_step};

const CART: Key<BTreeSet<u32>> = Key::new("cart");
const CHALLENGE: Key<u32> = Key::new("challenge");
const STATES: Key<Vec<u32>> = Key::new("states");

/// The application's database. Every user exists.
#[derive(Clone)]
struct Db {
    failures: Failures,
    /// The users' carts, as pairs of a user and an item.
    carts: Arc<Mutex<BTreeSet<(u32, u32)>>>,
    /// The challenges and states that were accepted.
    accepted: Arc<Mutex<Vec<u32>>>,
}

impl Users for Db {
    type User = u32;

    async fn load(&self, id: &Subject) -> Result<Option<u32>, BoxError> {
        Ok(Some(self.failures.step(|| id.parse()).await??))
    }

    fn id(user: &u32) -> String {
        user.to_string()
    }

    fn stamp(_: &u32) -> impl AsRef<[u8]> {
        "the password's hash"
    }
}

impl Db {
    fn carts(&self) -> Vec<(u32, u32)> {
        self.carts.lock().unwrap().iter().copied().collect()
    }

    async fn accept(&self, value: Option<u32>) -> Result<(), Error> {
        let insert = || self.accepted.lock().unwrap().extend(value);
        Ok(self.failures.step(insert).await?)
    }
}

/// "Merge a guest's cart" of `docs/guide/session-data.md`.
async fn merge_cart(session: &Session, db: &Db, user: u32) -> Result<(), Error> {
    if session.subject().await?.is_none() {
        for item in session.get(CART).await?.unwrap_or_default() {
            let insert = || db.carts.lock().unwrap().insert((user, item));
            db.failures.step(insert).await?;
        }
        session.remove(CART).await?;
    }
    Ok(())
}

async fn sign_in(session: Session, db: State<Db>, Path(user): Path<u32>) -> Result<(), Error> {
    merge_cart(&session, &db, user).await?;
    Ok(session.sign_in_as(&user).await?)
}

/// "A guest's cart" of `docs/topics/tokens.md`.
async fn sign_in_app(session: Session, db: State<Db>, tokens: Tokens) -> Result<Grant, Error> {
    merge_cart(&session, &db, 1).await?;
    let phone = tokens.new_session();
    phone.sign_in_as(&1_u32).await?;
    Ok(Grant(tokens.issue(&phone).await?))
}

async fn answer(session: Session, db: State<Db>) -> Result<(), Error> {
    db.accept(session.take(CHALLENGE).await?).await
}

async fn callback(session: Session, db: State<Db>, Path(sent): Path<u32>) -> Result<(), Error> {
    let state = session.take_item(STATES, |state| *state == sent).await?;
    db.accept(state).await
}

/// The table of `docs/guide/signing-out.md`, and `renew`.
async fn end(session: Session, Path((how, id)): Path<(String, SessionId)>) -> Result<(), Error> {
    match how.as_str() {
        "keeping" => {
            let keep = Keep::Keys(vec!["cart".into()]);
            session.sign_out_keeping(keep).await?;
        }
        "device" => _ = session.sign_out_device(id).await?,
        "others" => _ = session.sign_out_others().await?,
        "everywhere" => _ = session.sign_out_everywhere().await?,
        "user" => _ = session.sessions().sign_out_user(1).await?,
        "session" => _ = session.sessions().end_session(id).await?,
        _ => session.renew().await?,
    }
    Ok(())
}

async fn seconds_left(session: SignedIn) -> Result<Json<u64>, Error> {
    session.leave_idle();
    let left = session.time_left().await?.unwrap_or_default();
    Ok(Json(left.as_secs()))
}

async fn stored_about(sessions: &Sessions, user_id: i64) -> Result<String, BoxError> {
    let exported = session_admin::export_user(sessions, user_id).await?;
    let mut exported = serde_json::to_value(exported)?;

    // List what the user may see, so that a new secret stays out.
    for session in exported.as_array_mut().into_iter().flatten() {
        if let Some(entries) = session["contents"].as_object_mut() {
            entries.retain(|name, _| ["cart", "language"].contains(&name.as_str()));
        }
    }
    Ok(exported.to_string())
}

fn start(failures: &Failures) -> (TestApp, Db) {
    let db = Db {
        failures: failures.clone(),
        carts: Arc::default(),
        accepted: Arc::default(),
    };
    let cart = async |session: Session| Ok::<_, Error>(Json(session.get(CART).await?));
    let fill = async |session: Session| Ok::<_, Error>(session.insert(CART, &[7].into()).await?);
    let leave = async |session: Session| {
        session.sign_out().await?;
        Ok::<_, Error>(session.flash("You are signed out.").await?)
    };

    let app = crate::with_users(failures.store(), db.clone(), |sessions| {
        let secret = Secret::parse(crate::KEY).unwrap();
        let tokens = Tokens::builder(sessions.clone(), "https://app.test", secret);
        let layer = SessionLayer::for_site(sessions, &crate::site())
            .with_tokens(tokens.build().unwrap())
            .with_header(HeaderCarrier::named("X-Session").unwrap());

        Router::new()
            .route("/sign-in", post(sign_in_app))
            .route("/sign-in/{user}", post(sign_in))
            .route("/sign-out", post(leave))
            .route("/cart", get(cart).post(fill))
            .route("/answer", post(answer))
            .route("/callback/{state}", post(callback))
            .route("/end/{how}/{id}", post(end))
            .route("/seconds-left", get(seconds_left))
            .with_state(db.clone())
            .layer(layer)
    });
    (app, db)
}

async fn is_signed_in(client: &TestClient) -> bool {
    client.get("/seconds-left").await.status() == 200
}

#[test]
fn the_pages_give_the_recipes_that_are_tested() {
    let page = include_str!("../../docs/topics/session-expiry.md");
    crate::assert_printed(page, "fn seconds_left", include_str!("recipes.rs"));

    let merge = "If it is `None`, `get` the cart, add the items that the user's cart in your \
                 database lacks, and then `remove` it.";
    assert!(include_str!("../../docs/guide/session-data.md").contains(merge));

    let export = include_str!("../../session-admin/src/export.rs");
    let docs = export.replace("/// ", "").replace("///", "");
    let example = docs.replace("```\nuse ", "```rust\nuse ");
    crate::assert_printed(&example, "fn stored_about", include_str!("recipes.rs"));
}

#[tokio::test(start_paused = true)]
async fn a_guests_cart_is_merged_at_the_next_sign_in_after_a_failure() {
    at_each_step(async |failures| {
        let (app, db) = start(&failures);
        let browser = app.client().with(CART, &[7, 8].into()).await;

        failures.during(browser.post("/sign-in/1", &())).await;
        assert_eq!(browser.post("/sign-in/1", &()).await.status(), 200);
        assert_eq!(db.carts(), [(1, 7), (1, 8)]);
        assert_eq!(browser.get("/cart").await.text(), "null");
        assert!(is_signed_in(&browser).await);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn eight_sign_ins_merge_a_guests_cart_but_not_another_users() {
    let (app, db) = start(&Failures::default());
    let guest = app.client().with(CART, &[7].into()).await;
    let alice = app.signed_in(1).await.with(CART, &[8].into()).await;

    for browser in [guest, alice] {
        join_all((0..8).map(|_| browser.post("/sign-in/2", &()))).await;
        assert!(is_signed_in(&browser).await);
        assert_eq!(browser.get("/cart").await.text(), "null");
    }
    assert_eq!(db.carts(), [(2, 7)]);
}

#[tokio::test(start_paused = true)]
async fn the_guest_of_an_app_has_a_cart_that_is_merged_despite_a_failure() {
    at_each_step(async |failures| {
        let (app, db) = start(&failures);
        let post = async |path: &str, token: &str| {
            let request = http::Request::post(path).header("X-Session", token);
            app.client()
                .request(request.body(Body::empty()).unwrap())
                .await
        };

        let filled = post("/cart", "").await;
        assert!(!filled.headers().contains_key("set-cookie"));
        let token = filled.headers()["X-Session"].to_str().unwrap();

        failures.during(post("/sign-in", token)).await;
        assert!(
            post("/sign-in", token)
                .await
                .text()
                .contains("access_token")
        );
        assert_eq!(db.carts(), [(1, 7)]);
    })
    .await;
}

/// A failure may use the value up, so the guide keeps `take` for what can be issued again.
#[tokio::test(start_paused = true)]
async fn a_challenge_or_a_state_is_never_accepted_twice_and_other_tabs_keep_theirs() {
    for path in ["/answer", "/callback/1"] {
        at_each_step(async |failures| {
            let (app, db) = start(&failures);
            let browser = app.client().with(CHALLENGE, &1).await;
            let browser = browser.with(STATES, &vec![1, 2]).await;

            failures.during(browser.post(path, &())).await;
            join_all((0..8).map(|_| browser.post(path, &()))).await;
            browser.post("/callback/2", &()).await;

            let mut accepted = db.accepted.lock().unwrap().clone();
            accepted.sort_unstable();
            assert!(accepted == [1, 2] || accepted == [2], "{accepted:?}");
        })
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_repeated_sign_out_ends_the_sessions_that_it_names_and_no_others() {
    // Whether the browser and the phone stay signed in.
    for (how, browser_stays, phone_stays) in [
        ("keeping", false, true),
        ("device", true, false),
        ("session", true, false),
        ("others", true, false),
        ("everywhere", false, false),
        ("user", false, false),
        ("renew", true, true),
    ] {
        println!("{how}");
        at_each_step(async |failures| {
            let (app, _) = start(&failures);
            let phone = app.signed_in(1).await;
            assert!(is_signed_in(&phone).await);
            let id = app.sessions().ids_of(1).await.unwrap()[0];
            let mut browser = app.signed_in(1).await.with(CART, &[7].into()).await;
            let bob = app.signed_in(2).await;

            let path = format!("/end/{how}/{id}");
            failures.during(browser.post(&path, &())).await;
            let second = browser.post(&path, &()).await;

            let renews = matches!(how, "others" | "renew");
            if renews && failures.may_lose_cookie() && second.status() != 200 {
                browser = app.signed_in(1).await;
                browser.post(&path, &()).await;
            }
            assert_eq!(is_signed_in(&browser).await, browser_stays);
            assert_eq!(is_signed_in(&phone).await, phone_stays);
            assert!(is_signed_in(&bob).await);
        })
        .await;
    }
}

#[tokio::test]
async fn the_countdown_learns_of_a_sign_out_in_another_tab() {
    let (app, _) = start(&Failures::default());
    let browser = app.signed_in(1).await;
    assert!(browser.get("/seconds-left").await.json::<u64>() <= 30 * 60);

    browser.post("/sign-out", &()).await;
    assert_eq!(browser.get("/seconds-left").await.status(), 401);
}

#[tokio::test]
async fn the_export_for_a_user_has_their_cart_but_not_a_providers_token() {
    const GRANTED: Key<String> = Key::new("granted");
    let (app, _) = start(&Failures::default());
    let browser = app.signed_in(1).await.with(CART, &[7].into()).await;
    browser.with(GRANTED, &"a refresh token".to_owned()).await;

    let whole = session_admin::export_user(app.sessions(), 1).await.unwrap();
    let whole = serde_json::to_string(&whole).unwrap();
    assert!(whole.contains("a refresh token"), "{whole}");

    let picked = stored_about(app.sessions(), 1).await.unwrap();
    assert!(picked.contains(r#""contents":{"cart":[7]}"#), "{picked}");
    assert!(!picked.contains("a refresh token"), "{picked}");
}

/// "Consent" of `docs/reference/configuration-reference.md`.
#[tokio::test]
async fn behind_a_bridge_a_persistent_expiry_counts_as_remember_me() {
    let sign_in = async |session: tower_sessions_core::Session| {
        session.insert("user", "alice").await.unwrap();
    };
    let week = actix_web::cookie::time::Duration::weeks(1);

    for (expiry, is_persistent) in [
        (Expiry::OnInactivity(week), true),
        (Expiry::OnSessionEnd, false),
    ] {
        let lifetime = CookieLifetime::BrowserSessionUnlessRemembered;
        let cookie = CookieOptions::new().with_lifetime(lifetime).build();
        let app = TestApp::new(MemoryStore::new(), |sessions| {
            let layer = SessionLayer::for_site(sessions, &crate::site());
            let bridge = Bridge::new(layer.with_cookie(cookie.unwrap()))
                .with_expiry(expiry)
                .user_at("user", "");
            Router::new().route("/sign-in", post(sign_in)).layer(bridge)
        });

        let reply = app.client().post("/sign-in", &()).await;
        assert_eq!(app.sessions().ids_of("alice").await.unwrap().len(), 1);
        let cookie = reply.headers()["set-cookie"].to_str().unwrap();
        assert_eq!(cookie.contains("Max-Age"), is_persistent, "{cookie}");
    }
}
