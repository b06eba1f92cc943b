//! The cases that need no browser. `tests/browser` takes a user through all pages.

use std::sync::Arc;
use std::time::Duration;

use session_tower::testing::{Reply, TestApp, TestClient};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use crate::accounts::db::Db;
use crate::accounts::routes::{Site, app};

const ALICE: &str = "alice@example.com";

/// The application, to which Alice has just signed up.
struct Accounts {
    app: TestApp,
    alice: TestClient,
    db: Db,
    inbox: UnboundedReceiver<String>,
    _folder: tempfile::TempDir,
}

impl Accounts {
    async fn start() -> Self {
        let (_folder, file, store) = crate::database().await;
        let (db, (outbox, inbox)) = (Db::open(&file).await.unwrap(), unbounded_channel());
        let site = Site {
            origin: String::new(),
            db: db.clone(),
            attempts: Default::default(),
            send_mail: Box::new(move |to, text| outbox.send(format!("{to} {text}")).unwrap()),
        };
        let app = crate::with_users(store, db.clone(), |sessions| app(sessions, Arc::new(site)));
        let alice = app.client();
        assert_eq!(
            submit(&alice, "/sign-up", "wonderland").await.location(),
            "/"
        );
        Self {
            app,
            alice,
            db,
            inbox,
            _folder,
        }
    }

    async fn link(&mut self) -> String {
        submit(&self.alice, "/forgot", "").await;
        let mail = tokio::time::timeout(Duration::from_secs(60), self.inbox.recv());
        let mail = mail.await.unwrap().unwrap();
        assert!(mail.starts_with(ALICE));
        mail.rsplit(' ').next().unwrap().to_owned()
    }
}

async fn submit(browser: &TestClient, path: &str, password: &str) -> Reply {
    let form = [("email", ALICE), ("password", password)];
    browser.post(path, &form).await
}

#[tokio::test]
async fn a_sign_in_returns_to_the_requested_page_and_is_remembered_on_request() {
    let site = Accounts::start().await;
    let browser = site.app.client();
    let page = browser.visit("/?tab=7").await.location().to_owned();
    let wrong = submit(&browser, &page, "x").await;
    assert!(wrong.text().contains("Wrong") && !wrong.text().contains("action="));
    assert_eq!(
        submit(&browser, &page, "wonderland").await.location(),
        "/?tab=7"
    );
    browser.close();
    assert_eq!(browser.get("/").await.status(), 401);

    let form = [
        ("email", "ALICE@example.com"),
        ("password", "wonderland"),
        ("remember", "on"),
    ];
    browser.post("/sign-in", &form).await;
    browser.close();
    assert!(browser.get("/").await.text().contains(ALICE));
}

#[tokio::test]
async fn a_taken_address_signs_nobody_in() {
    let site = Accounts::start().await;
    let browser = site.app.client();
    let refused = submit(&browser, "/sign-up", "looking-glass").await;
    assert!(refused.text().contains("already has an account"));
    assert_eq!(browser.get("/").await.status(), 401);
}

#[tokio::test]
async fn attempts_are_refused_and_limited_alike_whether_or_not_the_account_exists() {
    let site = Accounts::start().await;
    let attempt = async |email| {
        let form = [("email", email), ("password", "x")];
        let reply = site.app.client().post("/sign-in", &form).await;
        assert!(!reply.headers().contains_key("set-cookie"));
        (reply.status(), reply.text().replace(email, ""))
    };
    for number in 1..=11 {
        let known = attempt(ALICE).await;
        assert_eq!(known.0, if number <= 10 { 200 } else { 429 });
        assert_eq!(attempt("nobody@example.com").await, known);
    }
}

#[tokio::test]
async fn a_reset_ends_sessions_and_older_links() {
    let mut site = Accounts::start().await;
    let (older, link) = (site.link().await, site.link().await);
    let alice = &site.alice;
    assert!(
        submit(alice, &link, "short")
            .await
            .text()
            .contains("at least 8")
    );
    assert_eq!(
        submit(alice, &link, "looking-glass").await.location(),
        "/sign-in"
    );
    assert!(
        alice
            .visit("/sign-in")
            .await
            .text()
            .contains("new password")
    );
    assert_eq!(alice.get("/").await.status(), 401);
    for link in [older, link] {
        assert_eq!(submit(alice, &link, "jabberwocky").await.status(), 403);
    }
    assert_eq!(
        submit(alice, "/sign-in", "looking-glass").await.location(),
        "/"
    );
}

#[tokio::test]
async fn a_sign_in_upgrades_an_old_hash_and_signs_nobody_out() {
    // Of "password", from the tests of Argon2's reference implementation.
    const OLD: &str =
        "$argon2i$v=19$m=256,t=2,p=1$c29tZXNhbHQ$iekCn0Y3spW+sCcFanM2xBT63UP2sghkUoHLIUpWRS8";
    let site = Accounts::start().await;
    let update = sqlx::query("UPDATE users SET password_hash = ?").bind(OLD);
    update.execute(&site.db.0).await.unwrap();
    for browser in [site.app.client(), site.app.client()] {
        submit(&browser, "/sign-in", "password").await;
        assert_eq!(browser.get("/").await.status(), 200);
    }
    let user = site.db.by_id(1).await.unwrap().unwrap();
    assert!(user.password_hash.starts_with("$argon2id$"));
    assert_eq!(site.alice.get("/").await.status(), 200);
}
