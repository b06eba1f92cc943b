//! Sessions and servers for the tests of this crate.

#[path = "../../../tests/tests/support/time.rs"]
pub(crate) mod time;

use session_core::store::record::{EntryName, SecretHash, SessionSecret};
use session_core::store::{
    Applied, ApplyOutcome, Change, CreateOutcome, ErrorKind, Freshness, LoadOutcome, NewRecord,
    Record, SessionId, SessionStore, Shard, SignInOutcome, StoreError, Subject,
};
use session_core::{JsonText, Timeouts};
use store_redis::{RedisStore, RedisStoreBuilder};
use test_servers::{RedisCluster, RedisServer};

use self::time::TIME_LIMIT;

/// The options of a store on a server.
pub(crate) fn builder(server: &RedisServer) -> RedisStoreBuilder {
    builder_at(&server.url())
}

pub(crate) fn builder_at(url: &str) -> RedisStoreBuilder {
    RedisStore::builder(url).time_limit(TIME_LIMIT)
}

pub(crate) async fn connect(url: &str) -> Result<RedisStore, StoreError> {
    builder_at(url).connect().await
}

/// Connects, or returns the error.
pub(crate) async fn kind(builder: RedisStoreBuilder) -> Result<RedisStore, ErrorKind> {
    builder.connect().await.map_err(|error| {
        assert_eq!(error.applied(), Applied::No);
        error.kind()
    })
}

pub(crate) fn fresh_id() -> SessionId {
    SessionId::generate(Shard::random())
}

pub(crate) fn fresh_subject() -> Subject {
    Subject::new(format!("subject-{}", fresh_id())).unwrap()
}

pub(crate) fn fresh_secret() -> SecretHash {
    SessionSecret::generate().hash()
}

pub(crate) fn new_record() -> NewRecord {
    NewRecord::new(fresh_secret(), Timeouts::default())
}

pub(crate) fn set(name: &str, json: &str) -> Change {
    let (name, json) = (EntryName::new(name), JsonText::parse(json));
    Change::new().set(name.unwrap(), json.unwrap())
}

/// A visitor's session.
pub(crate) async fn visitor(store: &RedisStore) -> SessionId {
    let id = fresh_id();
    match store.create(id, &new_record()).await.unwrap() {
        CreateOutcome::Created(_) => id,
        CreateOutcome::Exists => panic!("{id} exists"),
    }
}

/// A session of `subject`.
pub(crate) async fn user(store: &RedisStore, subject: &Subject) -> SessionId {
    user_with(store, subject, &new_record()).await
}

pub(crate) async fn user_with(
    store: &RedisStore,
    subject: &Subject,
    record: &NewRecord,
) -> SessionId {
    let ticket = store.ticket(subject).await.unwrap();
    let id = SessionId::generate(store.facts().sharding.shard_of(subject));
    match store.sign_in(&ticket, id, record, None).await.unwrap() {
        SignInOutcome::Admitted { .. } => id,
        other => panic!("{other:?}"),
    }
}

pub(crate) async fn live(store: &RedisStore, id: SessionId) -> Option<Record> {
    match store.load(id, Freshness::Source).await.unwrap() {
        LoadOutcome::Live(record) => Some(record),
        LoadOutcome::Ended(_) | LoadOutcome::Absent => None,
    }
}

/// Sets an entry, starting from what is stored.
pub(crate) async fn write(
    store: &RedisStore,
    id: SessionId,
    name: &str,
    json: &str,
) -> Result<bool, StoreError> {
    let applied = store.apply(id, &set(name, json), None).await?;
    Ok(matches!(applied, ApplyOutcome::Applied { .. }))
}

/// A number among the server's statistics.
pub(crate) fn count(server: &RedisServer, section: &str, name: &str) -> u64 {
    let info = server.ask(&["INFO", section]);
    let found = info.lines().find_map(|line| line.split_once(name));
    let number = found.map(|(_, rest)| rest.split(|c: char| !c.is_ascii_digit()).next());
    number.flatten().unwrap_or("0").parse().unwrap()
}

/// Three masters without replicas, which take none of them for lost however slow it is.
pub(crate) fn steady_cluster() -> RedisCluster {
    let mut cluster = RedisCluster::start(false);
    for master in cluster.masters() {
        let long_timeout = ["CONFIG", "SET", "cluster-node-timeout", "600000"];
        assert_eq!(master.ask(&long_timeout), "OK");
    }
    cluster
}
