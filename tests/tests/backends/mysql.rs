//! `store-mysql`: edits in one statement, and Galera.

use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::record::{EntryName, SessionSecret};
use session_core::store::{
    Applied, ApplyOutcome, Change, ErrorKind, Freshness, LoadOutcome, NewRecord, Record, Remember,
    SessionId, SessionStore as _, Shard,
};
use session_core::{JsonText, Timeouts};
use store_mysql::MySqlStore;
use store_mysql::sqlx::{AssertSqlSafe, Connection as _, MySqlConnection, Row as _, raw_sql};
use test_servers::MySqlServer;

const LIMIT: Duration = Duration::from_secs(30);
const HOUR: Duration = Duration::from_secs(60 * 60);

async fn open(server: &MySqlServer) -> MySqlStore {
    let builder = MySqlStore::builder(server.url()).time_limit(LIMIT);
    builder.migrate().await.unwrap();
    builder.connect().await.unwrap()
}

async fn visitor(store: &MySqlStore, life: Duration) -> SessionId {
    let id = SessionId::generate(Shard::random());
    let record = NewRecord::new(SessionSecret::generate().hash(), Timeouts::new(life));
    store.create(id, &record).await.unwrap();
    id
}

async fn live(store: &MySqlStore, id: SessionId) -> Option<Record> {
    match store.load(id, Freshness::Source).await.unwrap() {
        LoadOutcome::Live(record) => Some(record),
        LoadOutcome::Ended(_) | LoadOutcome::Absent => None,
    }
}

/// Adds an entry, and returns whether the session was live.
async fn add(store: &MySqlStore, id: SessionId, name: &str, seen: Option<&Record>) -> bool {
    let change = Change::new().set(EntryName::new(name).unwrap(), JsonText::encode(&1).unwrap());
    let outcome = store.apply(id, &change, seen).await.unwrap();
    matches!(outcome, ApplyOutcome::Applied { .. })
}

/// Adds 200 entries to a new session: half of them from a copy, and at the same time the others in transactions.
async fn add_side_by_side(stores: [&MySqlStore; 2]) -> SessionId {
    let id = visitor(stores[0], HOUR).await;
    let writers = stores.into_iter().zip([true, false]);
    join_all(writers.map(async |(store, has_copy)| {
        for number in 0..100 {
            let seen = live(store, id).await.filter(|_| has_copy);
            assert!(add(store, id, &format!("{has_copy} {number}"), seen.as_ref()).await);
        }
    }))
    .await;
    id
}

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
    let (id, brief) = (visitor(&store, HOUR).await, visitor(&store, LIMIT).await);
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

/// On one thread, the first edit is sent alone and the others wait for it together.
#[tokio::test]
async fn edits_share_a_statement_unless_one_of_them_is_outdated() {
    let server = MySqlServer::start(&[]);
    let store = open(&server).await;
    let ids = join_all((0..12).map(|_| visitor(&store, HOUR))).await;
    let copies = async || join_all(ids.iter().map(|id| live(&store, *id))).await;
    // The statement must not mix up its rows, so each session gets an entry of its own.
    let add_to_all =
        async |name: &str, seen: &[Option<Record>]| {
            let edits = ids.iter().zip(seen);
            join_all(edits.map(async |(id, seen)| {
                add(&store, *id, &format!("{name} {id}"), seen.as_ref()).await
            }))
            .await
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
async fn an_edit_that_a_read_only_server_refuses_is_known_to_have_no_effect() {
    let server = MySqlServer::start(&[]);
    let mut root = MySqlConnection::connect(&server.url()).await.unwrap();
    let user = raw_sql("CREATE USER app; GRANT ALL ON app.* TO app");
    user.execute(&mut root).await.unwrap();
    let store = MySqlStore::open(server.url().replace("root", "app"))
        .await
        .unwrap();
    let id = visitor(&store, HOUR).await;
    let seen = live(&store, id).await;
    let read_only = raw_sql("SET GLOBAL read_only = 1");
    read_only.execute(&mut root).await.unwrap();
    let refused = store.apply(id, &Change::new().clear(), seen.as_ref()).await;
    assert_eq!(refused.unwrap_err().applied(), Applied::No);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_transaction_overwrites_an_edit_in_one_statement() {
    let server = MySqlServer::start(&[]);
    let (store, other) = (open(&server).await, open(&server).await);
    let id = add_side_by_side([&store, &other]).await;
    assert_eq!(live(&store, id).await.unwrap().entries().count(), 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn another_node_of_galera_takes_over_with_every_change_and_every_end() {
    let [mut first, second] = MySqlServer::galera(&["wsrep-sync-wait=1"]);
    let (old, new) = (open(&first).await, open(&second).await);
    // For a moment, some servers of the application use one node and some the other.
    let id = add_side_by_side([&old, &new]).await;
    let ended = visitor(&old, HOUR).await;
    let seen = live(&new, ended).await;
    assert!(seen.is_some() && old.delete(ended, Remember::Id).await.unwrap());

    first.kill();
    // Until the cluster has given the node up, there are errors, but no wrong answers.
    let taken_over = async {
        while let Err(error) = new.load(id, Freshness::Source).await {
            assert_eq!(error.kind(), ErrorKind::Unavailable);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(2 * LIMIT, taken_over).await.unwrap();
    assert!(!add(&new, ended, "late", seen.as_ref()).await);
    assert!(add(&new, id, "afterwards", None).await);
    assert_eq!(live(&new, id).await.unwrap().entries().count(), 201);
}
