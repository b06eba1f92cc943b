//! A full disk.

use session_core::ErrorKind;
use store_postgres::sqlx::{AssertSqlSafe, Connection as _, Executor as _, PgConnection, raw_sql};
use test_servers::{RedisServer, SmallDisk};
use test_soak::{Kind, Machine};

use super::fixture::Fixture;
use crate::GENEROUS;

tests![
    a_redis_whose_disk_is_full_refuses_writes_until_space_is_freed,
    a_postgres_whose_disk_is_full_refuses_writes_until_space_is_freed,
];

/// Writes until the store refuses, and says why.
async fn until_refused(fixture: &Fixture) -> ErrorKind {
    let mut own = fixture.store.create(None).await.unwrap();
    for number in 0..2000 {
        let entries = [("a", Some(number))];
        if let Err(error) = fixture.store.write(&mut own, &entries, 20_000).await {
            return error.kind();
        }
    }
    panic!("nothing was refused");
}

async fn a_redis_whose_disk_is_full_refuses_writes_until_space_is_freed() {
    let disk = SmallDisk::mount("4m");
    let server = RedisServer::start(&[
        "--appendonly",
        "yes",
        "--appendfsync",
        "everysec",
        "--auto-aof-rewrite-percentage",
        "0",
        "--dir",
        &disk.path(""),
    ]);
    let fixture = Fixture::with(Machine::Redis(server), GENEROUS).await;
    let users = fixture.users().await;
    disk.fill();
    assert_eq!(until_refused(&fixture).await, ErrorKind::Unavailable);
    assert!(fixture.store.look(users.reader.id()).await.unwrap());
    disk.empty();
    fixture.recovers_without_loss().await;
}

async fn a_postgres_whose_disk_is_full_refuses_writes_until_space_is_freed() {
    let disk = SmallDisk::mount("4m");
    let fixture = Fixture::on(Kind::Postgres).await;
    let users = fixture.users().await;
    let mut admin = PgConnection::connect(&fixture.machine.url()).await.unwrap();
    let folder = disk.path("space");
    // Copy no row: if `mkdir` had already exited, writing one would fail with a broken pipe.
    let make = format!("COPY (SELECT WHERE false) TO PROGRAM 'mkdir -m 700 {folder}'");
    admin.execute(raw_sql(AssertSqlSafe(make))).await.unwrap();
    let space = format!("CREATE TABLESPACE small LOCATION '{folder}'");
    admin.execute(raw_sql(AssertSqlSafe(space))).await.unwrap();
    let moved = "ALTER TABLE session_records SET TABLESPACE small";
    admin.execute(raw_sql(moved)).await.unwrap();
    disk.fill();
    assert_eq!(until_refused(&fixture).await, ErrorKind::Full);
    assert!(fixture.store.look(users.reader.id()).await.unwrap());
    disk.empty();
    fixture.recovers_without_loss().await;
}
