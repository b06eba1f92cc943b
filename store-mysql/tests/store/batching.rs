//! Edits in one statement, alone and together.

use futures_util::future::{join, join_all};
use session_core::store::{Record, Remember, SessionStore as _};
use store_mysql::sqlx::{AssertSqlSafe, Connection as _, MySqlConnection, Row as _, raw_sql};
use test_servers::MySqlServer;
use test_support::sessions::live;
use test_support::time::TIME_LIMIT;

use crate::support::{HOUR, add, add_side_by_side, open, visitor};

/// The number of statements of a kind that the server has run.
async fn statements(server: &MySqlServer, kind: &str) -> u32 {
    let mut connection = MySqlConnection::connect(&server.url()).await.unwrap();
    let status = AssertSqlSafe(format!("SHOW GLOBAL STATUS LIKE 'Com_{kind}'"));
    let row = raw_sql(status).fetch_one(&mut connection);
    row.await.unwrap().get::<&str, _>(1).parse().unwrap()
}

async fn transactions(server: &MySqlServer) -> u32 {
    statements(server, "begin").await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_needs_a_transaction_only_after_a_conflict_or_close_to_the_expiry() {
    // With this setting, a statement is not committed unless the store sees to it.
    let server = MySqlServer::start(&["autocommit=0"]);
    let (store, other) = (open(&server).await, open(&server).await);
    let (id, brief) = (
        visitor(&store, HOUR).await,
        visitor(&store, TIME_LIMIT).await,
    );
    let (seen, before) = (live(&store, id).await, transactions(&server).await);

    assert!(add(&store, id, "a", seen.as_ref()).await);
    assert_eq!(transactions(&server).await, before);
    assert_eq!(live(&other, id).await.unwrap().get("a"), Some("1"));

    assert!(add(&store, id, "b", seen.as_ref()).await);
    assert_eq!(transactions(&server).await, before + 1);
    assert_eq!(live(&other, id).await.unwrap().entries().count(), 2);

    assert!(add(&store, brief, "a", live(&store, brief).await.as_ref()).await);
    assert_eq!(transactions(&server).await, before + 2);

    let seen = live(&store, id).await;
    assert!(other.delete(id, Remember::Id).await.unwrap());
    assert!(!add(&store, id, "c", seen.as_ref()).await);
}

/// Locks the table until all `edits` have begun. On a busy machine, the first can otherwise have
/// its reply without ever yielding, and then the second is alone, too.
async fn begin_together<T>(server: &MySqlServer, edits: impl Future<Output = T>) -> T {
    let mut connection = MySqlConnection::connect(&server.url()).await.unwrap();
    let lock = raw_sql("LOCK TABLES session_records READ");
    lock.execute(&mut connection).await.unwrap();

    let unlock = raw_sql("UNLOCK TABLES").execute(&mut connection);
    let (output, unlocked) = join(edits, unlock).await;
    unlocked.unwrap();
    output
}

/// On one thread, the first edit is sent alone and the others wait for it together.
#[tokio::test]
async fn edits_share_a_statement_unless_one_of_them_is_outdated() {
    let server = MySqlServer::start(&[]);
    let store = open(&server).await;
    let ids = join_all((0..12).map(|_| visitor(&store, HOUR))).await;
    let copies = async || join_all(ids.iter().map(|id| live(&store, *id))).await;
    // The statement must not mix up its rows, so each session gets an entry of its own.
    let add_to_all = async |name: &str, seen: &[Option<Record>]| {
        let edits = ids.iter().zip(seen);
        let edits = join_all(edits.map(async |(id, seen)| {
            add(&store, *id, &format!("{name} {id}"), seen.as_ref()).await
        }));
        begin_together(&server, edits).await
    };
    let counts = async || {
        join_all(["update", "insert", "rollback"].map(|kind| statements(&server, kind))).await
    };

    let (seen, before) = (copies().await, counts().await);
    assert_eq!(add_to_all("a", &seen).await, [true; 12]);
    assert_eq!(counts().await, [before[0] + 2, before[1], before[2]]);

    let seen = copies().await;
    assert!(add(&store, ids[5], "meanwhile", None).await);
    assert!(store.delete(ids[11], Remember::Id).await.unwrap());
    let were_live = add_to_all("b", &seen).await;
    assert_eq!((&were_live[..11], were_live[11]), (&[true; 11][..], false));
    assert_eq!(counts().await[2], before[2] + 1);
    for id in &ids[..11] {
        let record = live(&store, *id).await.unwrap();
        let names: Vec<_> = record.entries().map(|(name, _)| name).collect();
        assert_eq!(names[..2], [format!("a {id}"), format!("b {id}")]);
        assert_eq!(record.get("meanwhile").is_some(), *id == ids[5]);
    }
    assert!(live(&store, ids[11]).await.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn no_transaction_overwrites_an_edit_in_one_statement() {
    let server = MySqlServer::start(&[]);
    let (store, other) = (open(&server).await, open(&server).await);
    let id = add_side_by_side([&store, &other]).await;
    assert_eq!(live(&store, id).await.unwrap().entries().count(), 200);
}
