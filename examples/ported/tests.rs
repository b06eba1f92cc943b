//! The ported examples do what they say.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::routing::{get, post};
use axum::{Json, Router};
use futures_util::future::join_all;
use session_tower::testing::TestApp;
use test_intercept::{Intercept, Script, Verb};

use super::{database, ported_oauth2, ported_sqlite, refuses_alike, serve, with_users};

#[tokio::test]
async fn ported_sqlite_signs_in_the_users_of_its_table_and_does_not_tell_which_names_exist() {
    let (_folder, file, store) = database().await;
    let users = ported_sqlite::users(&file).await.unwrap();
    let app = with_users(store, users.clone(), |sessions| {
        ported_sqlite::app(sessions, &crate::site(), users)
    });
    let browser = app.client();
    let page = "/login?return_to=%2F%3Fa%3D1";
    for (password, sent_to) in [("x", page), ("hunter42", "/?a=1")] {
        let form = [("username", "ferris"), ("password", password)];
        let entered = browser.post(page, &form).await;
        assert_eq!(entered.location(), sent_to);
        let refused = browser.get("/login").await.text().contains("Invalid");
        assert_eq!(refused, password == "x");
    }
    assert!(browser.get("/").await.text().contains("You are user 1."));
    browser.post("/logout", &()).await;
    assert_eq!(browser.get("/").await.status(), 401);
    refuses_alike(app, "/login", "username", "ferris").await;
}

#[tokio::test]
async fn ported_sqlite_shows_a_name_as_text() {
    let (_folder, file, store) = database().await;
    let users = ported_sqlite::users(&file).await.unwrap();
    let rename = sqlx::query("UPDATE users SET username = '<b>'");
    rename.execute(&users.0).await.unwrap();
    let app = with_users(store, users.clone(), |sessions| {
        ported_sqlite::app(sessions, &crate::site(), users)
    });

    let browser = app.client();
    let form = [("username", "<b>"), ("password", "hunter42")];
    browser.post("/login", &form).await;
    assert!(browser.get("/login").await.text().contains("as &lt;b&gt;."));
}

#[tokio::test]
async fn ported_sqlite_refuses_a_password_that_is_changed_during_the_sign_in() {
    let new_hash = password_auth::generate_hash("a new one");
    // A sign-in is held back before its ticket is issued, after that, and before it is stored.
    for (verb, is_done) in [
        (Verb::Ticket, false),
        (Verb::Ticket, true),
        (Verb::SignIn, false),
    ] {
        let (_folder, file, store) = database().await;
        let users = ported_sqlite::users(&file).await.unwrap();
        let store = Intercept::new(store, Script::default());
        let mut pause = store.pause(&[verb]);
        let app = with_users(store, users.clone(), |sessions| {
            ported_sqlite::app(sessions, &crate::site(), users.clone())
        });
        let change_password = async {
            pause.arrival().await;
            if is_done {
                pause.let_go();
                pause.arrival().await;
            }
            let update = sqlx::query("UPDATE users SET password = ? WHERE id = 1");
            update.bind(&new_hash).execute(&users.0).await.unwrap();
            app.sessions().sign_out_user(1).await.unwrap();
            drop(pause);
        };
        let browser = app.client();
        let old = [("username", "ferris"), ("password", "hunter42")];
        let both = async { tokio::join!(browser.post("/login", &old), change_password) };
        let hang = Duration::from_mins(5);
        tokio::time::timeout(hang, both).await.unwrap();
        let status = browser.get("/").await.status();
        assert_eq!(status, 401, "changed at {verb:?}, done: {is_done}");
    }
}

#[tokio::test]
async fn ported_oauth2_keeps_who_comes_from_the_provider_in_its_table() {
    let redeemed = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&redeemed);
    let token = move || {
        counter.fetch_add(1, Ordering::Relaxed);
        async { Json(serde_json::json!({"access_token": "secret"})) }
    };
    let user = async |headers: http::HeaderMap| {
        assert_eq!(headers["authorization"], "Bearer secret");
        Json(serde_json::json!({"id": 583231, "login": "octocat"}))
    };
    let stand_in = Router::new().route("/access_token", post(token));
    let address = serve(stand_in.route("/user", get(user))).await;
    let (_folder, file, store) = database().await;
    let provider = ported_oauth2::App {
        users: ported_oauth2::users(&file).await.unwrap(),
        client_id: "id".into(),
        client_secret: "secret".into(),
        pages: address.clone(),
        api: address,
    };
    let app = TestApp::new(store, |sessions| {
        ported_oauth2::app(sessions, &crate::site(), provider)
    });
    for _ in 0..2 {
        let browser = app.client();
        let callback = async |tab: u8, outcome: &str| {
            let login = format!("/login?return_to=%2F%3Fa%3D{tab}");
            let sent = browser.post(&login, &()).await;
            let (_, state) = sent.location().split_once("state=").unwrap();
            format!("/oauth/callback?{outcome}&state={state}")
        };
        let first = callback(1, "code=1").await;
        let second = callback(2, "code=2").await;
        let declined = callback(3, "error=access_denied").await;

        assert!(browser.get(&declined).await.text().contains("Try again"));
        assert_eq!(app.client().get(&first).await.status(), 403);

        // Of eight simultaneous callbacks, one redeems the code.
        let mut replies = join_all((0..8).map(|_| browser.get(&first))).await;
        assert_eq!(redeemed.load(Ordering::Relaxed), 1);
        replies.retain(|reply| !reply.text().contains("Try again"));
        assert!(replies.iter().any(|reply| reply.location() == "/?a=1"));
        assert!(replies.iter().all(|reply| reply.status() == 303));

        assert_eq!(browser.get(&second).await.location(), "/?a=2");

        // The back button.
        assert_eq!(browser.get(&first).await.location(), "/");
        assert_eq!(browser.get("/").await.text(), "You are user 1.");
        assert_eq!(redeemed.swap(0, Ordering::Relaxed), 2);
    }
}
