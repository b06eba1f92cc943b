//! Runs the program of the tutorial, and the files that the guide adds to it.

// Not a module, because the handlers are private.
include!("main.rs");

mod cart;
mod failures;

/// The program as it is once the reader has added the cart.
mod with_cart {
    use super::*;

    fn routes(db: Db) -> Router {
        super::routes(db).merge(cart::routes())
    }

    mod tests {
        include!("testing.rs");
    }
}

#[test]
fn the_guide_shows_the_files_that_are_tested() {
    let session_data = include_str!("../../docs/guide/session-data.md");
    let cart = test_servers::code_block(session_data, "rs");
    assert_eq!(cart, include_str!("cart.rs"));

    let testing = include_str!("../../docs/guide/testing.md");
    let tests = test_servers::code_block(testing, "rs");
    assert_eq!(tests, include_str!("testing.rs"));
}

async fn start() -> (tempfile::TempDir, session_tower::testing::TestApp) {
    let (folder, file, store) = crate::database().await;
    let db = Db(SqlitePool::connect(&format!("sqlite:{file}"))
        .await
        .unwrap());
    sqlx::query(TABLE).execute(&db.0).await.unwrap();

    let app = crate::with_users(store, db.clone(), |sessions| {
        routes(db).layer(SessionLayer::for_site(sessions, &crate::site()))
    });
    (folder, app)
}

#[tokio::test]
async fn a_sign_up_that_is_sent_eight_times_at_once_makes_one_account() {
    let (_folder, app) = start().await;
    let browser = app.client();
    let form = [("email", "alice@example.com"), ("password", "wonderland")];

    let clicks = (0..8).map(|_| browser.post("/sign-up", &form));
    let mut replies = futures_util::future::join_all(clicks).await;
    replies.push(app.client().post("/sign-up", &form).await);

    replies.retain(|reply| !reply.text().contains("This email is taken."));
    assert_eq!(replies.len(), 1);
    assert_eq!(replies[0].location(), "/");
    assert_eq!(app.sessions().devices_of(1).await.unwrap().len(), 1);
}

#[tokio::test]
async fn eight_sign_ins_or_sign_outs_at_once_leave_other_devices_alone() {
    let (_folder, app) = start().await;
    let form = [("email", "alice@example.com"), ("password", "wonderland")];
    let phone = app.client();
    phone.post("/sign-up", &form).await;
    assert_eq!(phone.get("/").await.status(), 200);

    let browser = app.client();
    for (path, next, status) in [("/sign-in", "/", 200), ("/sign-out", "/sign-in", 401)] {
        let clicks = (0..8).map(|_| browser.post(path, &form));
        let mut replies = futures_util::future::join_all(clicks).await;
        replies.push(browser.post(path, &form).await);

        for reply in replies {
            assert_eq!(reply.location(), next, "{reply:?}");
        }
        assert_eq!(browser.get("/").await.status(), status, "{path}");
        assert_eq!(phone.get("/").await.status(), 200, "{path}");
    }
}

#[tokio::test]
async fn a_password_needs_eight_characters_and_a_space_after_the_address_does_not_matter() {
    let (_folder, app) = start().await;
    for (path, email, password, status) in [
        ("/sign-up", "alice@example.com", "密码字", 200),
        ("/sign-up", "alice@example.com ", "wonderland", 303),
        ("/sign-in", "alice@example.com", "wonderland ", 200),
        ("/sign-in", " Alice@example.com", "wonderland", 303),
    ] {
        let form = [("email", email), ("password", password)];
        let reply = app.client().post(path, &form).await;
        assert_eq!(reply.status(), status, "{path} {form:?}");
    }
}

#[tokio::test]
async fn a_new_user_returns_to_the_page_that_they_wanted() {
    let (_folder, app) = start().await;
    let browser = app.client();
    let form = [("email", "alice@example.com"), ("password", "wonderland")];

    let refused = browser.post("/sign-in?return_to=%2Forders", &form).await;
    let sign_up = "/sign-up?return_to=%2Forders";
    assert!(refused.text().contains(sign_up), "{}", refused.text());
    assert_eq!(browser.post(sign_up, &form).await.location(), "/orders");
}

#[tokio::test]
async fn a_guesser_is_refused_after_ten_passwords_and_the_owner_is_not() {
    let (_folder, app) = start().await;
    let right = [("email", "alice@example.com"), ("password", "wonderland")];
    let wrong = [("email", "alice@example.com"), ("password", "a guess")];
    app.client().post("/sign-up", &right).await;

    let thief = app.client().with_address([192, 0, 2, 1]);
    for _ in 0..10 {
        assert_eq!(thief.post("/sign-in", &wrong).await.status(), 200);
    }
    let refused = thief.post("/sign-in", &right).await;
    assert_eq!(refused.status(), 429);
    assert!(refused.text().contains("Please wait ten minutes"));

    let owner = app.client().with_address([192, 0, 2, 2]);
    assert_eq!(owner.post("/sign-in", &right).await.location(), "/");
}

#[tokio::test]
async fn a_database_that_ignores_accents_gives_no_more_guesses() {
    // As the default collations of MySQL and MariaDB do.
    let plain = |text: &str| text.to_lowercase().replace('á', "a");
    let (_folder, file, store) = crate::database().await;
    let options = sqlx::sqlite::SqliteConnectOptions::new()
        .filename(&file)
        .collation("lenient", move |one, other| plain(one).cmp(&plain(other)));

    let db = Db(SqlitePool::connect_with(options).await.unwrap());
    let table = TABLE.replace("NOCASE", "lenient");
    sqlx::query(sqlx::AssertSqlSafe(table))
        .execute(&db.0)
        .await
        .unwrap();
    let app = crate::with_users(store, db.clone(), |sessions| {
        routes(db.clone()).layer(SessionLayer::for_site(sessions, &crate::site()))
    });

    let form = |email| [("email", email), ("password", "wonderland")];
    let alice = form("alice@example.com");
    app.client().post("/sign-up", &alice).await;
    assert!(db.by_email("álice@example.com").await.unwrap().is_some());

    // A spelling with a count of its own never gets to the hash.
    for (email, status) in [("álice@example.com", 200), ("Alice@example.com", 303)] {
        let reply = app.client().post("/sign-in", &form(email)).await;
        assert_eq!(reply.status(), status, "{email}");
    }
}
