//! Starting on servers with unusual settings, and on tables that somebody has damaged.

use std::error::Error as _;

use session_core::store::{
    Change, ErrorKind, SessionId, SessionStore as _, SignInOutcome, StoreError,
};
use store_mysql::MySqlStore;
use test_servers::MySqlServer;
use test_support::sessions::{fresh_subject, live, new_record, user};
use test_support::time::in_time;

use crate::support::{HOUR, add, builder, open, run, try_open, visitor};

fn assert_refused(outcome: Result<MySqlStore, StoreError>, words: &str) {
    let error = outcome.unwrap_err();
    let why = error.source().unwrap().to_string();
    assert!(
        error.kind() == ErrorKind::Config && why.contains(words),
        "{error:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn complete_tables_are_only_read_at_a_start() {
    let server = MySqlServer::start(&[]);
    run(&server, "SET GLOBAL sql_safe_updates = 1").await;
    open(&server).await;
    let user = "CREATE USER app; GRANT SELECT, INSERT, UPDATE, DELETE ON app.* TO app";
    run(&server, user).await;
    let _backup = run(&server, "FLUSH TABLES WITH READ LOCK").await;
    in_time(try_open(builder(&server, "app"))).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_tables_lack_is_restored_at_a_start() {
    let server = MySqlServer::start(&[]);
    let store = open(&server).await;
    let id = visitor(&store, HOUR).await;
    // Without its rows, nothing would be locked.
    run(&server, "TRUNCATE session_shards").await;
    let refused = store.apply(id, &Change::new().clear(), None).await;
    assert!(format!("{refused:?}").contains("session_shards lacks rows"));
    open(&server).await;
    assert!(add(&store, id, "a", None).await);

    run(&server, "DROP TABLE session_records").await;
    visitor(&open(&server).await, HOUR).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoke_refuses_earlier_tickets_although_the_fence_was_damaged() {
    let server = MySqlServer::start(&[]);
    let store = open(&server).await;
    let subject = fresh_subject();

    store.revoke(&subject, None).await.unwrap();
    let intact = store.ticket(&subject).await.unwrap();
    let stored = format!("x'03{:016x}'", intact.fence().to_u64().unwrap());
    let damage = format!("UPDATE session_records SET data = 'damaged' WHERE data = {stored}");
    run(&server, &damage).await;
    let damaged = store.ticket(&subject).await.unwrap();
    assert_ne!(damaged.fence(), intact.fence());

    store.revoke(&subject, None).await.unwrap();
    let id = SessionId::generate(store.facts().sharding.shard_of(&subject));
    let outcome = store.sign_in(&damaged, id, &new_record(), None).await;
    assert!(matches!(outcome, Ok(SignInOutcome::Revoked)), "{outcome:?}");

    // A later ticket is admitted.
    user(&store, &subject).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_is_committed_although_the_server_chains_transactions() {
    let server = MySqlServer::start(&["completion-type=CHAIN"]);
    let (store, other) = (open(&server).await, open(&server).await);
    let id = visitor(&store, HOUR).await;
    assert!(add(&store, id, "a", live(&store, id).await.as_ref()).await);
    assert_eq!(live(&other, id).await.unwrap().get("a"), Some("1"));
}

/// Aurora's readers set only this variable.
#[tokio::test(flavor = "multi_thread")]
async fn a_server_whose_storage_is_read_only_is_recognised() {
    let server = MySqlServer::start(&["innodb-read-only"]);
    let error = builder(&server, "root").migrate().await.unwrap_err();
    let why = error.source().unwrap().to_string();
    assert_eq!(why, "the server is read-only");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_cannot_be_used_is_refused_with_the_reason() {
    let server = MySqlServer::start(&["log-bin=binlog", "binlog-format=STATEMENT"]);
    assert_refused(try_open(builder(&server, "root")).await, "binlog_format");
    run(&server, "SET GLOBAL binlog_format = ROW").await;
    open(&server).await;
    run(&server, "SET GLOBAL binlog_format = STATEMENT").await;
    assert_refused(builder(&server, "root").connect().await, "binlog_format");

    let user =
        "INSTALL SONAME 'auth_ed25519'; CREATE USER app IDENTIFIED VIA ed25519 USING PASSWORD('a')";
    run(&server, user).await;
    assert_refused(try_open(builder(&server, "app:a")).await, "ed25519");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_locked_account_is_refused_with_the_reason() {
    let server = MySqlServer::start(&[]);
    let account = "CREATE USER app ACCOUNT LOCK; GRANT ALL ON app.* TO app";
    run(&server, account).await;

    assert_refused(try_open(builder(&server, "app")).await, "locked");
}
