//! Stores on a database whose transactions are overtaken or small, and the check of the sharding.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use session_core::JsonText;
use session_core::store::database::{
    Database, DatabaseStore, Failure, Overtaken, Row, Select, Transaction,
};
use session_core::store::record::EntryName;
use session_core::store::{
    Applied, Change, ErrorKind, Freshness, PurgeExpired as _, Remember, Scan as _,
    SessionStore as _, Shard, Sharding, StoreFacts, Subject,
};

use crate::database::{Method, Table, Work, create, is_set, set, sign_in};

const DAY: Duration = Duration::from_hours(24);

/// A table that reports conflicts on demand, and measures its transactions.
#[derive(Clone, Debug, Default)]
struct Contested {
    table: Table,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// The method that is overtaken, and how many more times.
    conflicts: Option<(Method, usize)>,
    commits: usize,
    most_shards: usize,
    most_rows: usize,
    most_bytes: usize,
}

impl Contested {
    fn store(&self) -> DatabaseStore<Self> {
        DatabaseStore::new(self.clone(), StoreFacts::new("table")).clock(self.table.clock.clone())
    }

    fn overtake(&self, method: Method, times: usize) {
        self.state.lock().conflicts = Some((method, times));
    }

    fn conflicts_left(&self) -> usize {
        self.state.lock().conflicts.map_or(0, |(_, times)| times)
    }

    fn call(&self, method: Method) -> Result<(), Overtaken> {
        match &mut self.state.lock().conflicts {
            Some((overtaken, times @ 1..)) if *overtaken == method => {
                *times -= 1;
                Err(Overtaken)
            }
            _ => Ok(()),
        }
    }
}

struct Measured {
    database: Contested,
    work: Work,
    shards: usize,
    rows: usize,
    bytes: usize,
}

impl Database for Contested {
    type Transaction = Measured;

    async fn begin(&self, shards: &[Shard]) -> Result<Measured, Failure> {
        // Other calls queue up meanwhile, and share the next transaction.
        tokio::task::yield_now().await;

        self.call(Method::Begin)?;
        Ok(Measured {
            database: self.clone(),
            work: self.table.begin(shards).await?,
            shards: shards.len(),
            rows: 0,
            bytes: 0,
        })
    }
}

impl Transaction for Measured {
    async fn read(&mut self, rows: &Select) -> Result<Vec<Row>, Failure> {
        self.database.call(Method::Read)?;
        self.work.read(rows).await
    }

    async fn write(&mut self, rows: &[Row]) -> Result<(), Failure> {
        self.rows += rows.len();
        self.bytes += rows.iter().map(|row| row.data.len()).sum::<usize>();
        self.work.write(rows).await
    }

    async fn remove(&mut self, ids: &[[u8; 16]]) -> Result<(), Failure> {
        self.database.call(Method::Remove)?;
        self.rows += ids.len();
        self.work.remove(ids).await
    }

    async fn commit(self) -> Result<(), Failure> {
        self.database.call(Method::Commit)?;
        self.work.commit().await?;

        let mut state = self.database.state.lock();
        state.commits += 1;
        state.most_shards = state.most_shards.max(self.shards);
        state.most_rows = state.most_rows.max(self.rows);
        state.most_bytes = state.most_bytes.max(self.bytes);
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn a_purge_that_is_overtaken_is_retried() {
    for method in [Method::Commit, Method::Begin, Method::Read, Method::Remove] {
        let database = Contested::default();
        let store = database.store();
        create(&store).await;
        database.table.clock.advance(DAY);

        database.overtake(method, 3);
        assert_eq!(store.purge_expired(10).await.unwrap().len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_load_that_is_overtaken_is_retried() {
    let database = Contested::default();
    let store = database.store();
    let id = create(&store).await;

    database.overtake(Method::Read, 3);
    assert!(!is_set(&store, id).await);
}

#[tokio::test(start_paused = true)]
async fn a_decision_to_change_nothing_is_made_again_if_it_was_overtaken() {
    let database = Contested::default();
    let store = database.store();
    let id = create(&store).await;
    database.table.clock.advance(DAY);

    database.overtake(Method::Commit, 3);
    assert!(!store.delete(id, Remember::Id).await.unwrap());
    assert_eq!(database.conflicts_left(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_batch_stays_together_after_a_conflict() {
    let database = Contested::default();
    let store = database.store();
    let id = create(&store).await;
    let change = set();

    database.overtake(Method::Commit, 4);
    for outcome in join_all((0..50).map(|_| store.apply(id, &change, None))).await {
        outcome.unwrap();
    }

    let commits = database.state.lock().commits;
    assert!(commits < 10, "{commits} commits for 50 changes");
}

#[tokio::test(start_paused = true)]
async fn retries_back_off_and_end_at_the_timeout() {
    let database = Contested::default();
    let store = database.store();
    let id = create(&store).await;

    database.overtake(Method::Commit, 2000);
    let error = store.apply(id, &set(), None).await.unwrap_err();
    assert!(error.is_contention());
    assert_eq!(error.applied(), Applied::No);

    database.overtake(Method::Read, 5000);
    store.load(id, Freshness::Source).await.unwrap_err();
    store.scan(None, 1).await.unwrap_err();
    store.purge_expired(1).await.unwrap_err();
}

#[tokio::test(start_paused = true)]
async fn shared_transactions_keep_to_the_limit_on_rows() {
    let database = Contested::default();
    let store = database.store().max_transaction_rows(8);
    let names: Vec<_> = (0..40).map(|number| format!("user {number}")).collect();
    for _ in 0..2 {
        join_all(names.iter().map(|name| sign_in(&store, name))).await;
    }

    // Each of these writes three rows.
    let revoke = async |name| store.revoke(&Subject::new(name).unwrap(), None).await;
    for ended in join_all(names.iter().map(revoke)).await {
        assert_eq!(ended.unwrap().len(), 2);
    }
    database.table.clock.advance(DAY);
    store.purge_expired(100).await.unwrap();

    let state = database.state.lock();
    assert_eq!((state.most_rows, state.most_shards), (8, 8));
}

#[tokio::test(start_paused = true)]
async fn shared_transactions_keep_to_the_limit_on_bytes() {
    let database = Contested::default();
    let store = database.store().max_transaction_bytes(35_000);
    let ids = join_all((0..40).map(|_| create(&store))).await;
    let cart = JsonText::encode(&"x".repeat(10_000)).unwrap();
    let large = Change::new().set(EntryName::new("cart").unwrap(), cart);

    // The small change writes the whole row, too.
    for change in [large, set()] {
        for outcome in join_all(ids.iter().map(|id| store.apply(*id, &change, None))).await {
            outcome.unwrap();
        }
    }

    let bytes = database.state.lock().most_bytes;
    assert!((20_000..=35_000).contains(&bytes), "{bytes}");
}

#[tokio::test(start_paused = true)]
async fn a_single_call_is_never_split() {
    let database = Contested::default();
    let store = database.store().max_transaction_rows(0);
    join_all((0..5).map(|_| sign_in(&store, "alice"))).await;

    let alice = Subject::new("alice").unwrap();
    assert_eq!(store.revoke(&alice, None).await.unwrap().len(), 5);
    assert_eq!(database.state.lock().most_rows, 6);
}

#[tokio::test(start_paused = true)]
async fn another_sharding_key_is_refused_even_after_a_purge() {
    let database = Contested::default();
    let store = database.store();
    let alice = Subject::new("alice").unwrap();
    let id = sign_in(&store, "alice").await;
    database.table.clock.advance(3650 * DAY);
    store.purge_expired(10).await.unwrap();

    for other in [database.store(), store.clone()] {
        let other = other.sharding(Sharding::keyed(&[7; 32]));
        for error in [
            other.load(id, Freshness::Source).await.unwrap_err(),
            other.ticket(&alice).await.unwrap_err(),
            other.revoke(&alice, None).await.unwrap_err(),
        ] {
            assert_eq!(error.kind(), ErrorKind::Config);
            assert_eq!(error.applied(), Applied::No);
        }
    }
    sign_in(&database.store(), "alice").await;
}

#[tokio::test(start_paused = true)]
async fn an_existing_table_adopts_the_key_of_the_first_change() {
    let database = Contested::default();
    let keyed = |byte| database.store().sharding(Sharding::keyed(&[byte; 32]));
    let released = keyed(1).without_sharding_check();
    let id = create(&released).await;

    // A read writes nothing, and so adopts nothing.
    assert!(!is_set(&keyed(3), id).await);
    let apply = async |byte| keyed(byte).apply(id, &set(), None).await;
    let outcomes = join_all([1, 2].map(apply)).await;
    assert_eq!(outcomes.iter().flatten().count(), 1, "{outcomes:?}");

    assert_eq!(released.count().await.unwrap(), 1);
    assert!(released.purge_expired(10).await.unwrap().is_empty());
}
