//! `Users::load` shares a pool with the handlers, which is full, stalls or is down.

use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use session_core::{BoxError, Subject, Users};
use sqlx::SqlitePool;
use sqlx::sqlite::SqlitePoolOptions;
use test_example::Db;
use test_intercept::{Fault, Verb};
use tokio::task::LocalSet;
use tokio::time::{sleep, timeout};

use super::{App, FRAMEWORKS, Framework, User};

const SECOND: Duration = Duration::from_secs(1);

struct Pooled(SqlitePool);

users!(
    Pooled,
    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        let query = sqlx::query_scalar("SELECT ?").bind(id.as_str());
        Ok(query.fetch_optional(&self.0).await?.map(User))
    }
);

struct Simulated(Db);

users!(
    Simulated,
    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok(self.0.load(id).await?.map(|user| User(user.name)))
    }
);

/// Starts an application whose pool works in simulated time, and signs Alice in.
async fn simulated(framework: Framework) -> App {
    let db = Db::default();
    let mut app = App::with_db(framework, Simulated(db.clone()), None, db).await;
    assert_eq!(app.sign_in().await.status, 200);
    app
}

#[tokio::test]
async fn handlers_that_fill_the_pool_with_transactions_are_served() {
    for framework in FRAMEWORKS {
        let pool = SqlitePoolOptions::new().max_connections(10);
        let pool = pool.connect("sqlite::memory:").await.unwrap();
        let mut app = App::start(framework, Pooled(pool.clone()), Some(pool)).await;
        assert_eq!(app.sign_in().await.status, 200);

        for path in ["/order", "/bridged"] {
            let replies = join_all([(); 50].map(|()| app.post("acme", path, ""))).await;
            let statuses: Vec<_> = replies.iter().map(|reply| reply.status).collect();
            assert_eq!(statuses, [200; 50], "{framework:?} {path}");
        }
    }
}

/// Clicks four times during a stall, and returns the users for whom there is a booking.
async fn book_and_abort(framework: Framework, path: &str) -> Vec<String> {
    let pool = SqlitePoolOptions::new().max_connections(2);
    let pool = pool.connect("sqlite::memory:").await.unwrap();
    let table = sqlx::query("CREATE TABLE bookings (user TEXT)");
    table.execute(&pool).await.unwrap();
    let mut app = App::start(framework, Pooled(pool.clone()), Some(pool.clone())).await;
    app.sign_in().await;

    let connections = try_join_all([pool.acquire(), pool.acquire()])
        .await
        .unwrap();
    for _ in 0..3 {
        assert!(
            timeout(SECOND / 10, app.post("acme", path, ""))
                .await
                .is_err()
        );
    }
    sleep(SECOND / 10).await;
    drop(connections);
    assert_eq!(app.post("acme", path, "").await.status, 200);

    // The pool is fair, so earlier clicks have had their turn once all connections are back.
    let mut connections = try_join_all([pool.acquire(), pool.acquire()])
        .await
        .unwrap();
    let bookings = sqlx::query_scalar("SELECT user FROM bookings");
    bookings.fetch_all(&mut *connections[0]).await.unwrap()
}

#[tokio::test]
async fn four_clicks_during_a_stall_book_once() {
    for framework in FRAMEWORKS {
        for path in ["/book", "/book-carelessly"] {
            let clicks = book_and_abort(framework, path);
            let bookings = LocalSet::new().run_until(clicks).await;
            assert_eq!(bookings, ["acme/alice"], "{framework:?} {path}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_sign_out_behind_thousands_of_abandoned_forms_is_final() {
    for framework in FRAMEWORKS {
        let stall = async {
            let app = simulated(framework).await;
            let _connections = join_all([(); Db::CONNECTIONS].map(|()| app.db.connection())).await;

            let abandon = |path| timeout(SECOND, app.post("acme", path, ""));
            join_all((0..4_200).map(|_| abandon("/write"))).await;
            assert!(abandon("/sign-out").await.is_err());

            sleep(SECOND).await;
            app.sessions.devices_of("acme/alice").await.unwrap().len()
        };
        assert_eq!(LocalSet::new().run_until(stall).await, 0, "{framework:?}");
    }
}

/// Sends five requests a second for 100 s, into an outage of 45 s. Returns the number of those that
/// fail although they began after it.
async fn failures_after_an_outage(app: &App, has_sessions: bool) -> usize {
    if has_sessions {
        app.store.fail_all(&[Verb::Load], Fault::Refused);
    }
    let connections = join_all([(); Db::CONNECTIONS].map(|()| app.db.connection())).await;
    let outage = async {
        sleep(45 * SECOND).await;
        app.store.heal();
        drop(connections);
    };

    let requests = join_all((0..500).map(async |number| {
        sleep(number * SECOND / 5).await;
        app.post("acme", "/write", "").await.status
    }));
    let ((), statuses) = tokio::join!(outage, requests);

    let afterwards = statuses.iter().skip(46 * 5);
    afterwards.filter(|status| **status != 200).count()
}

#[tokio::test(start_paused = true)]
async fn a_site_recovers_at_once_from_a_long_outage_of_its_database() {
    for framework in FRAMEWORKS {
        // The database has only the users, or the sessions too.
        for has_sessions in [false, true] {
            let app = simulated(framework).await;
            let failures = failures_after_an_outage(&app, has_sessions).await;
            assert_eq!(failures, 0, "{framework:?} {has_sessions}");
        }
    }
}
