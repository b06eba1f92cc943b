//! Two servers that share a Redis, and two that share a PostgreSQL.

use std::time::Duration;

use reqwest::StatusCode;
use serde_json::{Value, json};
use sqlx::{Connection as _, Executor as _};
use store_postgres::sqlx;
use test_soak::{Durability, Kind, Machine};

use crate::double_clicks;
use crate::in_flight::InFlight;
use crate::support::{Client, Server, eventually, now_ms, problem, set_cookies};

/// Two servers of one application.
struct Site {
    // The servers are dropped before their storage.
    one: Server,
    two: Server,
    storage: Machine,
}

impl Site {
    fn on(kind: Kind, flags: &[&str]) -> Self {
        let storage = Machine::start(kind, Durability::Lossless);
        let url = storage.url();
        let common = ["--insecure-cookies", "--lab", "--store", &url];
        let flags = [&common, flags].concat();
        let start = |node| Server::start(&[flags.as_slice(), &["--node", node]].concat());
        Self {
            one: start("one"),
            two: start("two"),
            storage,
        }
    }

    /// Returns the same client for the first server and for the second.
    fn client(&self) -> (Client, Client) {
        let at_one = self.one.client();
        let at_two = at_one.at(&self.two);
        (at_one, at_two)
    }
}

#[tokio::test]
async fn two_servers_share_a_redis() {
    two_servers_share(Kind::Redis).await;
}

#[tokio::test]
async fn two_servers_share_a_postgres() {
    two_servers_share(Kind::Postgres).await;
}

async fn two_servers_share(kind: Kind) {
    let mut site = Site::on(kind, &["--max-sessions", "3"]);
    two_requests_set_different_keys_at_once(&site).await;
    a_sign_out_while_a_slow_request_is_in_flight(&site).await;
    wipe_then_sign_in_on_the_same_session_object(&site).await;
    remembered_for_thirty_days_then_any_write(&site).await;
    a_new_secret_and_then_a_5xx(&site).await;
    double_clicks::each_cart_is_ordered_once(&site.client().into()).await;
    double_clicks::other_forms_count_once(&site.client().into()).await;
    double_clicks::api_calls_count_once(&site.client().into()).await;
    the_store_is_killed(&mut site).await;
    the_store_hangs(&mut site).await;
}

async fn two_requests_set_different_keys_at_once(site: &Site) {
    let (one, two) = site.client();
    one.write("first", &json!(0)).await;
    let late = InFlight::start(&site.one, &one).await;
    two.write("early", &json!(2)).await;
    late.ends_with(204);
    let expected = json!({"first": 0, "early": 2, "late": 1});
    assert_eq!(one.session().await["entries"], expected);
    assert_eq!(two.session().await["entries"], expected);
}

async fn a_hundred_concurrent_increments(site: &Site) {
    let (one, two) = site.client();
    one.write("n", &json!(0)).await;
    let increments = (0..100).map(|turn| {
        let client = [&one, &two][turn % 2].clone();
        tokio::spawn(async move {
            let body = json!({"by": 1, "hold_ms": 5});
            let path = "/api/session/entries/n/increment";
            client.call_with(path, &body).await.status()
        })
    });
    for increment in increments.collect::<Vec<_>>() {
        assert_eq!(increment.await.unwrap(), StatusCode::OK);
    }
    assert_eq!(one.entry("n").await, 100);
}

async fn a_sign_out_while_a_slow_request_is_in_flight(site: &Site) {
    let (one, two) = site.client();
    one.sign_in("alice").await;
    let thief = two.copy();
    let late = InFlight::start(&site.one, &one).await;
    two.sign_out().await;
    late.comes_too_late();
    for client in [one, two, thief] {
        assert_eq!(client.session().await["id"], Value::Null);
    }
}

async fn wipe_then_sign_in_on_the_same_session_object(site: &Site) {
    let (one, two) = site.client();
    one.write("planted", &json!(1)).await;
    let (before, attacker) = (one.id().await, two.copy());
    two.call("/api/lab/wipe-and-sign-in").await;
    assert_eq!(one.subject().await.as_deref(), Some("alice"));
    assert_ne!(one.id().await, before);
    assert_eq!(attacker.subject().await, None);
}

/// The storage is killed and started again, and nothing is lost.
async fn the_store_is_killed(site: &mut Site) {
    let (one, two) = site.client();
    one.sign_in("alice").await;
    one.write("n", &json!(7)).await;
    let cookie = one.cookie();
    site.storage.kill();
    let style = two.fetch("/assets/style.css").await;
    assert_eq!(
        style.status(),
        StatusCode::OK,
        "where no session is used, nothing is wrong"
    );
    for client in [&one, &two] {
        let response = client.fetch("/api/session").await;
        assert_eq!(set_cookies(&response), [""; 0]);
        problem(response, 503).await;
        let response = client.try_write("n", &json!(8)).await;
        assert_eq!(set_cookies(&response), [""; 0]);
        problem(response, 503).await;
    }
    site.storage.restart();
    for client in [&one, &two] {
        client.until_ok("/api/session").await;
        assert_eq!(client.cookie(), cookie);
        assert_eq!(client.subject().await.as_deref(), Some("alice"));
        assert_eq!(client.entry("n").await, 7);
    }
}

async fn remembered_for_thirty_days_then_any_write(site: &Site) {
    let (one, two) = site.client();
    one.try_sign_in("alice", true).await;
    let before = one.session().await;
    two.write("n", &json!(1)).await;
    one.write("n", &json!(2)).await;
    let after = two.session().await;
    let lives = after["deadline"].as_u64().unwrap() - after["created_at"].as_u64().unwrap();
    assert_eq!(lives, 30 * 86_400_000);
    assert_eq!(after["deadline"], before["deadline"]);
    assert_eq!(after["expires_at"], after["deadline"]);
}

async fn a_new_secret_and_then_a_5xx(site: &Site) {
    let (one, two) = site.client();
    one.sign_in("alice").await;
    let id = one.id().await;
    let response = two.call("/api/lab/renew-then-500").await;
    assert_eq!(set_cookies(&response).len(), 1);
    assert_eq!(problem(response, 500).await, "internal");
    for client in [&one, &two] {
        assert_eq!(client.id().await, id);
        assert_eq!(client.subject().await.as_deref(), Some("alice"));
    }
}

/// The storage is suspended: each request ends in bounded time, and everything works again
/// afterwards.
async fn the_store_hangs(site: &mut Site) {
    let (one, two) = site.client();
    one.sign_in("alice").await;
    one.write("n", &json!(7)).await;
    site.storage.pause();
    let is_refused = async |client: &Client| {
        let response = client.fetch("/api/session").await;
        assert_eq!(set_cookies(&response), [""; 0]);
        problem(response, 503).await;
    };
    tokio::join!(is_refused(&one), is_refused(&two));
    site.storage.resume();
    for client in [&one, &two] {
        client.until_ok("/api/session").await;
        assert_eq!(client.entry("n").await, 7);
    }
}

/// Fifty sign-ins at once, through both servers, leave exactly three working sessions, which are
/// the three in the device list.
async fn limit_of_three_under_fifty_sign_ins(site: &Site) {
    let sign_ins = (0..50).map(|turn| {
        let server = if turn % 2 == 0 { &site.one } else { &site.two };
        let client = server.client();
        tokio::spawn(async move {
            client.sign_in("bob").await;
            client
        })
    });
    let mut usable = Vec::new();
    for sign_in in futures_util::future::join_all(sign_ins).await {
        let client = sign_in.unwrap();
        usable.extend(client.id().await.map(|id| (id, client)));
    }
    assert_eq!(usable.len(), 3);
    let listed = usable[0].1.devices().await;
    let mut listed: Vec<_> = listed.iter().map(|it| it["id"].as_str().unwrap()).collect();
    let mut ids: Vec<_> = usable.iter().map(|(id, _)| id.as_str()).collect();
    listed.sort_unstable();
    ids.sort_unstable();
    assert_eq!(ids, listed);
}

/// Expired rows are removed in bounded batches, each row once, whichever server does it. A server
/// whose cleanup failed goes on with it later.
#[tokio::test]
async fn expired_rows_are_removed_from_postgres() {
    const EXPIRED: i64 = 3_000;
    let mut site = Site::on(Kind::Postgres, &[]);
    let (one, two) = site.client();
    one.sign_in("alice").await;
    one.write("n", &json!(7)).await;
    // The storage itself counts the rows that each statement removes.
    let watch = "
        CREATE TABLE removed (rows bigint);
        CREATE FUNCTION count_removed() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            INSERT INTO removed SELECT count(*) FROM gone HAVING count(*) > 0;
            RETURN NULL;
        END $$;
        CREATE TRIGGER count_removed AFTER DELETE ON session_records
        REFERENCING OLD TABLE AS gone FOR EACH STATEMENT EXECUTE FUNCTION count_removed()";
    run(&site, watch).await;
    // The storage stays down until the cleanup of each server has failed.
    site.storage.kill();
    for server in [&site.one, &site.two] {
        server.until_logged("sessions cannot be ").await;
    }
    site.storage.restart();
    let expired = format!(
        "INSERT INTO session_records (created_at, last_seen_at, deadline, due_at, revision,
            presented, id, secrets, entries)
        SELECT 1, 1, 2, 2, n, true, decode(md5(n::text), 'hex'), '', ''
        FROM generate_series(1, {EXPIRED}) AS n"
    );
    run(&site, &expired).await;
    let left = "SELECT count(*) FROM session_records WHERE deadline = 2";
    eventually("what expired is removed", async || {
        number(&site, left).await == 0
    })
    .await;
    let removed = "SELECT sum(rows)::bigint FROM removed";
    assert_eq!(number(&site, removed).await, EXPIRED);
    let most = number(&site, "SELECT max(rows) FROM removed").await;
    assert!(most <= 1_000, "one statement removed {most} rows");
    for client in [one, two] {
        assert_eq!(client.subject().await.as_deref(), Some("alice"));
        assert_eq!(client.entry("n").await, 7);
    }
}

async fn database(site: &Site) -> sqlx::PgConnection {
    sqlx::PgConnection::connect(&site.storage.url())
        .await
        .expect("the database is there")
}

async fn run(site: &Site, statements: &str) {
    let statements = sqlx::raw_sql(sqlx::AssertSqlSafe(statements.to_owned()));
    let mut database = database(site).await;
    database.execute(statements).await.expect("valid SQL");
}

async fn number(site: &Site, query: &'static str) -> i64 {
    sqlx::query_scalar(query)
        .fetch_one(&mut database(site).await)
        .await
        .expect("a number")
}

mod timing {
    use super::*;

    /// Calls for one session or user take turns, and the last must be done within the demo's
    /// default timeout. The conformance suite and the HTTP suite check the outcomes in every run.
    #[tokio::test]
    #[ignore = "measures time: cargo xtask test --only timing"]
    async fn bursts_on_two_servers_are_served_within_the_timeout() {
        for kind in [Kind::Redis, Kind::Postgres] {
            let site = Site::on(kind, &["--max-sessions", "3"]);
            a_hundred_concurrent_increments(&site).await;
            limit_of_three_under_fifty_sign_ins(&site).await;
        }
    }

    #[tokio::test]
    #[ignore = "measures time: cargo xtask test --only timing"]
    async fn a_session_ends_at_its_deadline_on_both_servers() {
        lasts_two_seconds(Kind::Redis).await;
        lasts_two_seconds(Kind::Postgres).await;
    }

    async fn lasts_two_seconds(kind: Kind) {
        let site = Site::on(kind, &["--absolute-timeout", "2s"]);
        let (one, two) = site.client();
        one.sign_in("alice").await;
        let deadline = one.session().await["deadline"].as_u64().unwrap();
        // These clients keep their cookie forever.
        let (one, two) = (one.copy(), two.copy());
        while now_ms() < deadline {
            let (asked, session) = (now_ms(), two.session().await);
            if session["id"].is_null() {
                assert!(
                    now_ms() >= deadline,
                    "gone {} ms too early",
                    deadline - asked
                );
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        for client in [one, two] {
            assert_eq!(client.session().await["id"], Value::Null);
        }
    }
}
