//! Only the signed-in owner can finish a change of address.

mod routes;

use std::cell::RefCell;
use std::time::Duration;

use session_tower::testing::{TestApp, TestClient};
use session_tower::{BoxError, ManualClock, SessionLayer, Sessions, Subject, Users};
use sqlx::SqlitePool;
use store_memory::MemoryStore;

const TABLE: &str = "
    CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT UNIQUE, new_email TEXT, hash TEXT);
    INSERT INTO users VALUES (1, 'old@example.com', NULL, 'a'), (2, 'two@example.com', NULL, 'b')";
const OLD: &str = "old@example.com";
const NEW: &str = "new@example.com";

#[derive(Clone)]
pub(crate) struct User {
    id: i64,
    email: String,
    new_email: Option<String>,
    hash: String,
}

#[derive(Clone)]
pub(crate) struct Db(SqlitePool);

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        let query = sqlx::query_as("SELECT * FROM users WHERE id = ?");
        let row = query.bind(id.as_str()).fetch_optional(&self.0).await?;
        Ok(row.map(|(id, email, new_email, hash)| User {
            id,
            email,
            new_email,
            hash,
        }))
    }

    fn id(user: &User) -> String {
        user.id.to_string()
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        &user.hash
    }
}

thread_local! {
    static OUTBOX: RefCell<Vec<(String, String)>> = RefCell::default();
}

fn mail(to: &str, text: &str) {
    OUTBOX.with_borrow_mut(|outbox| outbox.push((to.to_owned(), text.to_owned())));
}

async fn start(clock: ManualClock) -> (TestApp, Db) {
    let db = Db(SqlitePool::connect("sqlite::memory:").await.unwrap());
    sqlx::raw_sql(TABLE).execute(&db.0).await.unwrap();

    let store = MemoryStore::builder().clock(clock).build();
    let sessions = Sessions::builder(store).users(db.clone()).build();
    let routes = routes::routes().with_state(db.clone());
    let app = TestApp::with_sessions(sessions, |sessions| {
        routes.layer(SessionLayer::for_site(sessions, &crate::site()))
    });
    (app, db)
}

async fn address(db: &Db) -> String {
    let query = sqlx::query_scalar("SELECT email FROM users WHERE id = 1");
    query.fetch_one(&db.0).await.unwrap()
}

/// Asks for a new address, and returns the path of the link.
async fn request(browser: &TestClient, email: &str) -> String {
    browser.post("/email", &[("email", email)]).await;

    let [(notified, _), (recipient, link)] = OUTBOX.take().try_into().unwrap();
    assert_eq!([notified, recipient], [OLD, email]);
    link.replace("http://127.0.0.1:3000", "")
}

#[tokio::test]
async fn the_owner_confirms_on_any_device_and_the_old_address_is_told() {
    let (app, db) = start(ManualClock::default()).await;
    let link = request(&app.signed_in(1).await, NEW).await;

    let phone = app.signed_in(1).await;
    assert!(phone.visit(&link).await.text().contains(NEW));
    assert_eq!(address(&db).await, OLD);

    assert_eq!(phone.post(&link, &()).await.location(), "/");
    assert_eq!(address(&db).await, NEW);
    assert_eq!(OUTBOX.take()[0].0, OLD);
}

#[tokio::test]
async fn an_intruder_who_was_signed_out_cannot_finish_the_change() {
    let (app, db) = start(ManualClock::default()).await;
    let intruder = app.signed_in(1).await;
    let link = request(&intruder, NEW).await;
    app.sessions().sign_out(1).await.unwrap();

    for browser in [intruder, app.client(), app.signed_in(2).await] {
        browser.post(&link, &()).await;
        assert_eq!(address(&db).await, OLD);
    }
}

#[tokio::test]
async fn the_request_needs_a_recent_sign_in() {
    let clock = ManualClock::default();
    let (app, _) = start(clock.clone()).await;
    let browser = app.signed_in(1).await;
    clock.advance(Duration::from_secs(301));

    let reply = browser.post("/email", &[("email", NEW)]).await;
    assert!(reply.location().starts_with("/sign-in"));
    assert_eq!(OUTBOX.take(), []);
}

#[tokio::test]
async fn a_link_confirms_neither_a_later_address_nor_one_that_is_taken() {
    let (app, db) = start(ManualClock::default()).await;
    let browser = app.signed_in(1).await;
    let earlier = request(&browser, NEW).await;
    let taken = request(&browser, "two@example.com").await;

    for link in [earlier, taken] {
        assert_eq!(browser.post(&link, &()).await.status(), 403);
    }
    assert_eq!(address(&db).await, OLD);
}

#[test]
fn the_page_shows_the_code_that_is_tested() {
    let (_, recipe) = include_str!("routes.rs").split_once("mail};\n\n").unwrap();
    assert!(include_str!("../../docs/change-email.md").contains(recipe));
}
