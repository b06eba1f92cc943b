//! The tutorial's forms, and the guide's recipes for its table, with a failure at each of their
//! steps. Each is then sent again.

use argon2::{Argon2, Params, PasswordHasher as _};
use axum::extract::Path;
use session_tower::testing::{TestApp, TestClient};
use sqlx::SqliteConnection;
use sqlx::sqlite::{SqliteConnectOptions, SqlitePoolOptions, SqliteSynchronous};
use tokio::sync::RwLock;

use super::*;
use crate::failures::{Failure, Failures, at_each_step};

const ALICE: [(&str, &str); 2] = [("email", "alice@example.com"), ("password", "wonderland")];

/// Held by each change of a password, which goes on when its client disconnects.
static CHANGING: RwLock<()> = RwLock::const_new(());

// Call this once you have verified the current password, and hashed the new one.
async fn save_hash(
    session: Session,
    db: SqlitePool,
    user: User,
    hash: String,
) -> Result<(), Error> {
    let save = async {
        let update = sqlx::query("UPDATE users SET hash = ? WHERE id = ? AND hash = ?");
        let update = update.bind(&hash).bind(user.id).bind(&user.hash);
        if update.execute(&db).await?.rows_affected() == 0 {
            return Err("the password has changed meanwhile".into());
        }
        Ok::<_, BoxError>(User { hash, ..user })
    };
    Ok(session.change_password(save).await?)
}

async fn change_password(
    session: Session,
    Current(user): Current<User>,
    State(db): State<Db>,
    Path(hash): Path<String>,
) -> Result<(), Error> {
    let _changing = CHANGING.read().await;
    if password_auth::verify_password("wonderland", &user.hash).is_err() {
        return Err(session_tower::Problem::FORBIDDEN.into());
    }
    save_hash(session, db.0, user, hash).await
}

/// "Upgrade a password hash" of `docs/reference/api.md`, for a stamp that is the hash.
async fn sign_in_and_rehash(session: Session, State(db): State<Db>) -> Result<(), Error> {
    let mut user = db.by_email(ALICE[0].1).await?.unwrap();
    if user.hash != "upgraded" {
        let update = sqlx::query("UPDATE users SET hash = 'upgraded' WHERE id = ? AND hash = ?");
        update.bind(user.id).bind(&user.hash).execute(&db.0).await?;
        user.hash = "upgraded".into();
    }
    Ok(session.sign_in_as(&user).await?)
}

struct Shop {
    app: TestApp,
    db: Db,
    _folder: tempfile::TempDir,
}

impl Shop {
    async fn start(failures: &Failures) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let options = SqliteConnectOptions::new()
            .filename(folder.path().join("users.db"))
            .synchronous(SqliteSynchronous::Off)
            .create_if_missing(true);

        // Each statement acquires the connection anew.
        let steps = failures.clone();
        let pool = SqlitePoolOptions::new()
            .max_connections(1)
            .before_acquire(move |connection, _| Box::pin(prepare(connection, steps.clone())));
        let db = Db(pool.connect_lazy_with(options));
        sqlx::query(TABLE).execute(&db.0).await.unwrap();

        let app = crate::with_users(failures.store(), db.clone(), |sessions| {
            Router::new()
                .route("/password/{hash}", post(change_password))
                .route("/rehash", post(sign_in_and_rehash))
                .with_state(db.clone())
                .merge(routes(db.clone()))
                .merge(cart::routes())
                .layer(SessionLayer::for_site(sessions, &crate::site()))
        });
        Self {
            app,
            db,
            _folder: folder,
        }
    }

    /// Adds Alice, with a hash that is quick to verify, and returns her phone.
    async fn add_alice(&self) -> TestClient {
        let hasher = Argon2::from(Params::new(8, 1, 1, None).unwrap());
        let hash = hasher.hash_password(b"wonderland").unwrap().to_string();
        let insert = sqlx::query("INSERT INTO users (email, hash) VALUES (?, ?)");
        let insert = insert.bind(ALICE[0].1).bind(hash);
        insert.execute(&self.db.0).await.unwrap();

        let phone = self.app.signed_in(1).await;
        assert!(is_signed_in(&phone).await);
        phone
    }

    async fn guest_with_cart(&self) -> TestClient {
        self.app.client().with(cart::CART, &[7].into()).await
    }

    async fn hash(&self) -> String {
        self.db.by_email(ALICE[0].1).await.unwrap().unwrap().hash
    }
}

/// Makes the next statement of a connection fail, if it is its turn.
async fn prepare(connection: &mut SqliteConnection, failures: Failures) -> sqlx::Result<bool> {
    let failure = failures.begin_step().await;
    connection.lock_handle().await?.remove_progress_handler();

    // `FAIL` keeps what the statement has changed.
    let triggers = if failure == Some(Failure::AnswerLost) {
        "CREATE TEMP TRIGGER i AFTER INSERT ON users BEGIN SELECT RAISE(FAIL, 'lost'); END;
         CREATE TEMP TRIGGER u AFTER UPDATE ON users BEGIN SELECT RAISE(FAIL, 'lost'); END"
    } else {
        "DROP TRIGGER IF EXISTS i; DROP TRIGGER IF EXISTS u"
    };
    sqlx::query(triggers).execute(&mut *connection).await?;

    if failure == Some(Failure::Refused) {
        let mut handle = connection.lock_handle().await?;
        handle.set_progress_handler(1, || false);
    }
    Ok(true)
}

async fn is_signed_in(client: &TestClient) -> bool {
    client.get("/").await.status() == 200
}

async fn assert_cart(client: &TestClient, items: &str) {
    let page = client.visit("/cart").await;
    let list = format!("<ul>{items}</ul>");
    assert!(page.text().contains(&list), "{}", page.text());
}

#[test]
fn the_guide_shows_the_change_of_a_password_that_is_tested() {
    let page = include_str!("../../docs/guide/signing-in.md");
    crate::assert_printed(page, "fn save_hash", include_str!("failures.rs"));
}

#[tokio::test]
async fn a_failed_sign_up_keeps_the_cart_and_leads_to_the_account() {
    at_each_step(async |failures| {
        let shop = Shop::start(&failures).await;
        let browser = shop.guest_with_cart().await;

        let first = failures.during(browser.post("/sign-up", &ALICE)).await;
        if first.is_none_or(|reply| reply.status() != 303) {
            let second = browser.post("/sign-up", &ALICE).await;
            if second.text().contains("If it is yours, sign in.") {
                browser.post("/sign-in", &ALICE).await;
            }
        }
        assert!(is_signed_in(&browser).await);
        assert_cart(&browser, "<li>Item 7</li>").await;
    })
    .await;
}

#[tokio::test]
async fn a_failed_sign_in_keeps_the_cart_and_the_other_devices() {
    at_each_step(async |failures| {
        let shop = Shop::start(&failures).await;
        let phone = shop.add_alice().await;
        let browser = shop.guest_with_cart().await;

        failures.during(browser.post("/sign-in", &ALICE)).await;
        assert_eq!(browser.post("/sign-in", &ALICE).await.location(), "/");
        assert!(is_signed_in(&browser).await && is_signed_in(&phone).await);
        assert_cart(&browser, "<li>Item 7</li>").await;
    })
    .await;
}

#[tokio::test]
async fn a_failed_sign_out_signs_out_this_browser_and_no_other() {
    at_each_step(async |failures| {
        let shop = Shop::start(&failures).await;
        let phone = shop.add_alice().await;
        let browser = shop.app.signed_in(1).await;

        if failures
            .during(browser.post("/sign-out", &()))
            .await
            .is_some()
        {
            assert!(!is_signed_in(&browser).await);
        }
        assert_eq!(browser.post("/sign-out", &()).await.location(), "/sign-in");
        assert!(!is_signed_in(&browser).await && is_signed_in(&phone).await);
    })
    .await;
}

#[tokio::test]
async fn an_item_that_is_sent_again_is_in_the_cart_once() {
    at_each_step(async |failures| {
        let shop = Shop::start(&failures).await;
        let browser = shop.guest_with_cart().await;

        failures.during(browser.post("/cart", &[("id", 8)])).await;
        browser.post("/cart", &[("id", 8)]).await;
        assert_cart(&browser, "<li>Item 7</li><li>Item 8</li>").await;
    })
    .await;
}

#[tokio::test]
async fn a_password_is_changed_once_and_ends_the_other_sessions() {
    at_each_step(async |failures| {
        let shop = Shop::start(&failures).await;
        let phone = shop.add_alice().await;
        let browser = shop.app.signed_in(1).await;
        let old = shop.hash().await;

        // Each click hashes the new password with another salt.
        let first = failures.during(browser.post("/password/first", &())).await;
        let was_saved = shop.hash().await == "first";
        browser.post("/password/second", &()).await;
        drop(CHANGING.write().await);

        // A failure after the new hash is saved can leave the session with the old stamp.
        let has_failed_late = was_saved && first.is_none_or(|reply| reply.status() != 200);
        if !is_signed_in(&browser).await {
            assert!(has_failed_late || failures.may_lose_cookie());
            let browser = shop.app.signed_in(1).await;
            browser.post("/password/third", &()).await;
        }

        let saved = shop.hash().await;
        assert!(saved != old && (saved == "first" || !was_saved), "{saved}");
        assert!(!is_signed_in(&phone).await);
    })
    .await;
}

#[tokio::test]
async fn a_failed_upgrade_of_the_hash_keeps_the_account_and_the_cart() {
    at_each_step(async |failures| {
        let shop = Shop::start(&failures).await;
        shop.add_alice().await;
        let browser = shop.guest_with_cart().await;

        failures.during(browser.post("/rehash", &())).await;
        browser.post("/rehash", &()).await;
        assert_eq!(shop.hash().await, "upgraded");
        assert!(is_signed_in(&browser).await);
        assert_cart(&browser, "<li>Item 7</li>").await;
    })
    .await;
}
