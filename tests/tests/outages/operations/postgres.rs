//! Outages of Postgres.

use std::time::Duration;

use session_core::ErrorKind;
use store_postgres::sqlx::{AssertSqlSafe, Connection as _, Executor as _, PgConnection, raw_sql};
use test_servers::PostgresServer;
use test_soak::{Durability, Fault, Kind, Machine, Traffic, prepare};

use super::fixture::{Fixture, all_unavailable, refused};
use crate::{GENEROUS, SHORT};

tests![
    a_row_that_somebody_else_has_locked_is_waited_for_within_the_limit,
    tables_that_somebody_else_has_locked,
    a_statement_that_takes_too_long_is_given_up_and_undone,
    a_server_whose_connections_are_all_taken,
    a_server_that_comes_back_empty_says_so_until_it_has_tables,
    a_server_that_does_not_wait_for_the_disk_loses_what_it_acknowledged_last,
];

async fn admin(fixture: &Fixture) -> PgConnection {
    PgConnection::connect(&fixture.machine.url()).await.unwrap()
}

async fn run(fixture: &Fixture, sql: &'static str) {
    admin(fixture).await.execute(raw_sql(sql)).await.unwrap();
}

/// A timeout of which the server uses up three quarters before it gives up. The rest is enough for
/// its error to arrive first.
const LONG_LIMIT: Duration = Duration::from_secs(10);

const WRITES: [&str; 8] = [
    "create", "write", "touch", "delete", "sign_in", "revoke", "save", "count",
];

async fn a_row_that_somebody_else_has_locked_is_waited_for_within_the_limit() {
    let machine = Machine::start(Kind::Postgres, Durability::Lossless);
    let fixture = Fixture::with(machine, LONG_LIMIT).await;
    let mut users = fixture.users().await;
    let mut other = admin(&fixture).await;
    let lock = format!(
        "BEGIN; SELECT FROM session_records WHERE id = '\\x{}' FOR UPDATE",
        users.writer.id()
    );
    other.execute(raw_sql(AssertSqlSafe(lock))).await.unwrap();
    let outcomes = fixture.every_operation(&mut users).await;
    refused(&outcomes, &["write"], ErrorKind::Unavailable);
    other.execute(raw_sql("ROLLBACK")).await.unwrap();
    fixture.recovers_without_loss().await;
}

async fn tables_that_somebody_else_has_locked() {
    let machine = Machine::start(Kind::Postgres, Durability::Lossless);
    let fixture = Fixture::with(machine, LONG_LIMIT).await;
    let mut users = fixture.users().await;
    let mut other = admin(&fixture).await;
    let lock = "BEGIN; LOCK TABLE session_records IN ACCESS EXCLUSIVE MODE";
    other.execute(raw_sql(lock)).await.unwrap();
    let outcomes = fixture.every_operation(&mut users).await;
    for (operation, refusal) in &outcomes {
        // The ticket needs only the table of fences.
        let kind = refusal.map(|refusal| refusal.kind);
        let expected = (*operation != "ticket").then_some(ErrorKind::Unavailable);
        assert_eq!(kind, expected, "{operation}");
    }
    other.execute(raw_sql("ROLLBACK")).await.unwrap();
    fixture.recovers_without_loss().await;
}

async fn a_statement_that_takes_too_long_is_given_up_and_undone() {
    let machine = Machine::start(Kind::Postgres, Durability::Lossless);
    // The server only gives up first if a statement begins in the first quarter of the limit.
    let fixture = Fixture::with(machine, LONG_LIMIT).await;
    let mut users = fixture.users().await;
    run(
        &fixture,
        "CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS \
         $$ BEGIN PERFORM pg_sleep(60); RETURN NEW; END $$; \
         CREATE TRIGGER slow BEFORE INSERT OR UPDATE ON session_records \
         FOR EACH ROW EXECUTE FUNCTION slow()",
    )
    .await;
    let outcomes = fixture.every_operation(&mut users).await;
    refused(&outcomes, &WRITES, ErrorKind::Unavailable);
    run(&fixture, "DROP TRIGGER slow ON session_records").await;
    fixture.recovers_without_loss().await;
}

async fn a_server_whose_connections_are_all_taken() {
    let server = PostgresServer::start(&[
        "max_connections=20",
        "superuser_reserved_connections=0",
        "max_wal_senders=0",
    ]);
    let fixture = Fixture::with(Machine::Postgres(server), SHORT).await;
    let mut users = fixture.users().await;
    let mut others = Vec::new();
    let url = fixture.machine.url();
    fixture.proxy.set(Traffic::Refused);
    while others.len() < 20 {
        match PgConnection::connect(&url).await {
            Ok(other) => others.push(other),
            // Those of the store are not gone yet.
            Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
        }
    }
    fixture.proxy.set(Traffic::Passes);
    all_unavailable(&fixture.every_operation(&mut users).await);
    drop(others);
    fixture.recovers_without_loss().await;
}

async fn a_server_that_comes_back_empty_says_so_until_it_has_tables() {
    let fixture = Fixture::on(Kind::Postgres).await;
    let mut users = fixture.users().await;
    run(&fixture, "DROP SCHEMA public CASCADE; CREATE SCHEMA public").await;
    all_unavailable(&fixture.every_operation(&mut users).await);
    prepare(&fixture.machine.url()).await.unwrap();
    assert!(!fixture.store.look(users.reader.id()).await.unwrap());
    fixture.recovers().await;
    let (lost, revived) = fixture.lost().await;
    assert!(lost >= 5, "{lost}");
    assert_eq!(revived, 0);
}

/// A commit that does not wait for the disk may be lost in a crash: the documentation says so.
async fn a_server_that_does_not_wait_for_the_disk_loses_what_it_acknowledged_last() {
    let machine = Machine::start(Kind::Postgres, Durability::Lossy);
    let mut fixture = Fixture::with(machine, GENEROUS).await;
    let mut users = fixture.users().await;
    run(&fixture, "CHECKPOINT").await;
    // Otherwise the WAL writer may happen to run before the crash.
    let stop = "DO $$ BEGIN EXECUTE (
        SELECT format('COPY (SELECT WHERE false) TO PROGRAM %L', 'kill -STOP ' || pid)
        FROM pg_stat_activity WHERE backend_type = 'walwriter'
    ); END $$";
    run(&fixture, stop).await;
    let outcomes = fixture.every_operation(&mut users).await;
    refused(&outcomes, &[], ErrorKind::Unavailable);
    Fault::Killed(Duration::ZERO)
        .inject(&mut fixture.machine, &[])
        .await;
    fixture.recovers().await;
    let (lost, revived) = fixture.lost().await;
    assert!(lost > 0 && revived > 0, "{lost} lost, {revived} revived");
}
