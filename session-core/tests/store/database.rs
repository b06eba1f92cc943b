//! Stores on a database that fails, is silent, or holds rows that cannot be read.

use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::num::NonZero;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all, join3};
use parking_lot::Mutex;
use session_core::store::database::{
    Database, DatabaseStore, Failure, Row, Select, Swap, Transaction,
};
use session_core::store::record::{EntryName, SessionSecret};
use session_core::store::{
    Applied, ApplyOutcome, Change, ClockSource, CreateOutcome, ErrorKind, Freshness, LoadOutcome,
    NewRecord, PurgeExpired, Remember, Scan as _, SessionId, SessionStore, Shard, SignInLimit,
    SignInOutcome, StoreError, StoreFacts, Subject,
};
use session_core::{JsonText, LimitPolicy, ManualClock, Sessions, Timeouts};
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};
use tokio::time::{sleep, timeout};

type Rows = BTreeMap<[u8; 16], Row>;

/// The largest row that the table takes, in bytes.
const LARGEST: usize = 100_000;

/// The bytes of a row that suffice for a list of a user's sessions.
const BEGINNING: usize = 16 << 10;

/// The five methods, and an optional one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    Begin,
    Read,
    Write,
    Remove,
    Commit,
    Swap,
}

/// The behaviour of one method, from its n-th call on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Fails,
    FailsAfterwards,
    IsFull,
    IsSilent,
    /// It takes 100 ms.
    IsSlow,
    /// Another caller holds the lock for a minute.
    TakesAMinute,
}

/// A table in memory, under one lock.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    pub(crate) rows: Arc<AsyncMutex<Rows>>,
    fault: Arc<Mutex<Option<(Method, usize, Fault)>>>,
    pub(crate) clock: ManualClock,
}

impl Table {
    async fn meets(&self, method: Method) -> Result<(), Failure> {
        let fault = match &mut *self.fault.lock() {
            Some((at, 0, fault)) if *at == method => *fault,
            Some((at, calls, _)) if *at == method => {
                *calls -= 1;
                return Ok(());
            }
            _ => return Ok(()),
        };
        match fault {
            Fault::Fails | Fault::FailsAfterwards => Err("the connection is gone".into()),
            Fault::IsFull => Err(StoreError::new("disk", ErrorKind::Full).into()),
            Fault::IsSilent => pending().await,
            Fault::IsSlow => {
                sleep(Duration::from_millis(100)).await;
                Ok(())
            }
            Fault::TakesAMinute => {
                self.clock.advance(Duration::from_mins(1));
                Ok(())
            }
        }
    }
}

pub(crate) struct Work {
    table: Table,
    held: OwnedMutexGuard<Rows>,
    next: Rows,
}

impl Database for Table {
    type Transaction = Work;

    async fn begin(&self, _: &[Shard]) -> Result<Work, Failure> {
        self.meets(Method::Begin).await?;
        let held = Arc::clone(&self.rows).lock_owned().await;
        let (table, next) = (self.clone(), held.clone());
        Ok(Work { table, held, next })
    }

    async fn swap(&self, _: &[Swap]) -> Result<bool, Failure> {
        self.meets(Method::Swap).await.map(|()| false)
    }
}

impl Transaction for Work {
    async fn read(&mut self, rows: &Select) -> Result<Vec<Row>, Failure> {
        self.table.meets(Method::Read).await?;
        let all = self.next.values().cloned();
        Ok(match rows {
            Select::Ids(ids) => all.filter(|row| ids.contains(&row.id)).collect(),
            // As a database does that ignores case.
            Select::Subject(subject) => all
                .filter(|row| {
                    let found = row.subject.as_deref();
                    found.is_some_and(|found| found.eq_ignore_ascii_case(subject))
                })
                // No more than it has to return.
                .map(|mut row| {
                    row.data.truncate(BEGINNING);
                    row
                })
                .collect(),
            Select::Expired { now, limit } => {
                let expired = all.filter(|row| row.expires_at <= *now);
                expired.take(usize::try_from(*limit)?).collect()
            }
            Select::After { id, limit } => {
                let later = all.filter(|row| Some(row.id) > *id);
                later.take(usize::try_from(*limit)?).collect()
            }
        })
    }

    async fn write(&mut self, rows: &[Row]) -> Result<(), Failure> {
        self.table.meets(Method::Write).await?;
        if rows.iter().any(|row| row.data.len() > LARGEST) {
            return Err("a row is too large".into());
        }
        let rows = rows.iter().map(|row| (row.id, row.clone()));
        self.next.extend(rows);
        Ok(())
    }

    async fn remove(&mut self, ids: &[[u8; 16]]) -> Result<(), Failure> {
        self.table.meets(Method::Remove).await?;
        self.next.retain(|id, _| !ids.contains(id));
        Ok(())
    }

    async fn commit(mut self) -> Result<(), Failure> {
        let met = self.table.meets(Method::Commit).await;
        let fault = *self.table.fault.lock();
        if met.is_ok() || fault.is_some_and(|(.., fault)| fault == Fault::FailsAfterwards) {
            *self.held = self.next;
        }
        met
    }
}

fn store() -> (DatabaseStore<Table>, Table) {
    let table = Table::default();
    let store = DatabaseStore::new(table.clone(), StoreFacts::new("table"));
    (store.clock(table.clock.clone()), table)
}

fn new_record() -> NewRecord {
    NewRecord::new(SessionSecret::generate().hash(), Timeouts::default())
}

pub(crate) async fn create(store: &impl SessionStore) -> SessionId {
    let id = SessionId::generate(Shard::random());
    let created = store.create(id, &new_record()).await.unwrap();
    assert_matches!(created, CreateOutcome::Created(_));
    id
}

pub(crate) async fn sign_in(store: &impl SessionStore, name: &str) -> SessionId {
    let subject = Subject::new(name).unwrap();
    let ticket = store.ticket(&subject).await.unwrap();
    let id = SessionId::generate(store.facts().sharding.shard_of(&subject));
    let outcome = store.sign_in(&ticket, id, &new_record(), None).await;
    assert_matches!(outcome.unwrap(), SignInOutcome::Admitted { .. });
    id
}

pub(crate) fn set() -> Change {
    let value = JsonText::parse("1").unwrap();
    Change::new().set(EntryName::new("a").unwrap(), value)
}

pub(crate) async fn is_set(store: &impl SessionStore, id: SessionId) -> bool {
    match store.load(id, Freshness::Source).await.unwrap() {
        LoadOutcome::Live(record) => record.get("a").is_some(),
        other => panic!("the session is gone: {other:?}"),
    }
}

/// Applies a change while a method has a fault, and returns the error and whether the change was
/// applied.
async fn apply_with(method: Method, fault: Fault) -> (ErrorKind, Applied, bool) {
    let (store, table) = store();
    let id = create(&store).await;
    *table.fault.lock() = Some((method, 0, fault));
    let error = store.apply(id, &set(), None).await.unwrap_err();
    *table.fault.lock() = None;
    (error.kind(), error.applied(), is_set(&store, id).await)
}

#[tokio::test(start_paused = true)]
async fn an_error_before_the_commit_says_that_nothing_was_applied() {
    for method in [Method::Begin, Method::Read, Method::Write] {
        for fault in [Fault::Fails, Fault::IsSilent] {
            let reported = apply_with(method, fault).await;
            let expected = (ErrorKind::Unavailable, Applied::No, false);
            assert_eq!(reported, expected, "{method:?} {fault:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_error_of_the_commit_is_an_unknown_outcome() {
    for (fault, is_applied) in [
        (Fault::Fails, false),
        (Fault::FailsAfterwards, true),
        (Fault::IsSilent, false),
    ] {
        let reported = apply_with(Method::Commit, fault).await;
        let expected = (ErrorKind::Unavailable, Applied::Unknown, is_applied);
        assert_eq!(reported, expected, "{fault:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_transaction_follows_a_single_statement_only_if_that_was_refused() {
    let (table, mut facts) = (Table::default(), StoreFacts::new("table"));
    facts.clock = ClockSource::Server;
    let store = DatabaseStore::new(table.clone(), facts);
    for fault in [Fault::Fails, Fault::IsSilent, Fault::IsFull] {
        let id = create(&store).await;
        let Ok(LoadOutcome::Live(seen)) = store.load(id, Freshness::Source).await else {
            panic!("the session is gone");
        };
        *table.fault.lock() = Some((Method::Swap, 0, fault));
        let error = store.apply(id, &set(), Some(&seen)).await.err();
        let reported = (error.map(|it| it.applied()), is_set(&store, id).await);
        match fault {
            Fault::IsFull => assert_eq!(reported, (None, true)),
            _ => assert_eq!(reported, (Some(Applied::Unknown), false)),
        }
    }
}

/// A table at a distance, which counts the rows that it is asked to swap.
#[derive(Clone, Debug, Default)]
struct Distant {
    table: Table,
    delay: Arc<Mutex<Duration>>,
    reports_connections: bool,
    swaps: Arc<Mutex<usize>>,
}

impl Database for Distant {
    type Transaction = Work;

    async fn begin(&self, shards: &[Shard]) -> Result<Work, Failure> {
        let delay = *self.delay.lock();
        sleep(delay).await;
        self.table.begin(shards).await
    }

    async fn swap(&self, rows: &[Swap]) -> Result<bool, Failure> {
        *self.swaps.lock() += rows.len();
        Ok(false)
    }

    fn has_free_connection(&self) -> Option<bool> {
        self.reports_connections.then_some(true)
    }
}

#[tokio::test(start_paused = true)]
async fn edits_are_batched_apart_from_other_changes_only_while_reads_are_fast() {
    for (reports_connections, later_millis, swaps) in [(true, 10, 8), (true, 50, 0), (false, 10, 0)]
    {
        let database = Distant {
            delay: Arc::new(Mutex::new(Duration::from_millis(10))),
            reports_connections,
            ..Distant::default()
        };
        let mut facts = StoreFacts::new("table");
        facts.clock = ClockSource::Server;
        let store = DatabaseStore::new(database.clone(), facts);
        let ids = join_all((0..8).map(|_| create(&store))).await;

        *database.delay.lock() = Duration::from_millis(later_millis);
        let mut copies = Vec::new();
        for id in ids {
            let Ok(LoadOutcome::Live(seen)) = store.load(id, Freshness::Source).await else {
                panic!("the session is gone");
            };
            copies.push((id, seen));
        }

        let change = set();
        let mixed = copies.iter().map(async |(id, seen)| {
            let (_, edited) = join(create(&store), store.apply(*id, &change, Some(seen))).await;
            edited.unwrap();
        });
        join_all(mixed).await;
        assert_eq!(*database.swaps.lock(), swaps, "{later_millis} ms");
    }
}

/// Lets half a batch of callers give up after their changes were sent.
async fn overload_changes(store: &DatabaseStore<Table>, table: &Table) {
    *table.fault.lock() = Some((Method::Begin, 0, Fault::IsSilent));
    join_all((0..32).map(|_| timeout(Duration::from_secs(1), create(store)))).await;
}

/// Runs `test` while changes have been waiting for a second behind batches that hang.
async fn behind_changes<T>(
    store: &DatabaseStore<Table>,
    table: &Table,
    test: impl Future<Output = T>,
) -> T {
    *table.fault.lock() = Some((Method::Begin, 0, Fault::IsSilent));
    let record = new_record();
    let create = |_| store.create(SessionId::generate(Shard::random()), &record);

    let (_, output) = tokio::join!(join_all((0..300).map(create)), async {
        sleep(Duration::from_secs(1)).await;
        test.await
    });
    output
}

#[tokio::test(start_paused = true)]
async fn reads_are_throttled_only_while_changes_are_behind_after_an_overload() {
    let (store, table) = store();
    let id = create(&store).await;
    let loads_in_a_second = async || {
        *table.fault.lock() = Some((Method::Begin, 0, Fault::IsSlow));
        let load = |_| timeout(Duration::from_secs(1), store.load(id, Freshness::Source));
        let loads = join_all((0..2000).map(load)).await;
        loads.into_iter().flatten().flatten().count()
    };

    overload_changes(&store, &table).await;
    assert_eq!(loads_in_a_second().await, 2000, "no change is waiting");

    let throttled = behind_changes(&store, &table, loads_in_a_second()).await;
    assert!((1000..1500).contains(&throttled), "{throttled}");

    sleep(Duration::from_secs(20)).await;
    let later = behind_changes(&store, &table, loads_in_a_second()).await;
    assert_eq!(later, 2000, "the overload is over");
}

#[tokio::test(start_paused = true)]
async fn throttled_reads_that_hang_do_not_stop_the_others() {
    let (store, table) = store();
    let id = create(&store).await;
    overload_changes(&store, &table).await;

    let load = || store.load(id, Freshness::Source);
    let loads = join3(load(), load(), async {
        sleep(Duration::from_millis(100)).await;
        *table.fault.lock() = None;
        timeout(Duration::from_secs(1), load()).await
    });
    let (first, second, third) = behind_changes(&store, &table, loads).await;
    assert!(first.is_err() && second.is_err());
    assert_matches!(third, Ok(Ok(LoadOutcome::Live(_))));
}

#[tokio::test]
async fn the_number_of_sessions_is_exact_if_they_are_few_and_otherwise_estimated() {
    let (store, _) = store();
    assert_eq!(store.estimate(0..=u16::MAX).await.unwrap(), Some(0));
    let record = new_record();
    // Spread as evenly as random ids are on average, and created in an order that is spread, too.
    let id = |number: u128| SessionId::from_bytes((number.reverse_bits() | 1).to_be_bytes());
    for (numbers, expected) in [(0..450, 450..=450), (450..1024, 1014..=1034)] {
        for number in numbers {
            store.create(id(number), &record).await.unwrap();
        }
        let estimate = store.estimate(0..=u16::MAX).await.unwrap().unwrap();
        assert!(expected.contains(&estimate), "{estimate}");
    }
}

#[tokio::test]
async fn a_removal_that_failed_is_a_problem_only_until_the_next_one_works() {
    let (store, table) = store();
    let timeouts = Timeouts::new(Duration::from_mins(1)).without_idle();
    let record = NewRecord::new(SessionSecret::generate().hash(), timeouts);
    store
        .create(SessionId::generate(Shard::random()), &record)
        .await
        .unwrap();
    table.clock.advance(Duration::from_mins(1));
    let pause = Duration::from_millis(1);
    let sessions = Sessions::builder(store)
        .cleanup_interval(Some(pause))
        .build();
    for fault in [Some((Method::Remove, 0, Fault::Fails)), None] {
        *table.fault.lock() = fault;
        let noticed = async {
            while sessions.health().await.problems.is_empty() == fault.is_some() {
                sleep(pause).await;
            }
        };
        timeout(Duration::from_secs(30), noticed).await.unwrap();
    }
}

#[tokio::test]
async fn a_database_can_choose_the_kind_of_error() {
    let reported = apply_with(Method::Write, Fault::IsFull).await;
    assert_eq!(reported, (ErrorKind::Full, Applied::No, false));
}

#[tokio::test]
async fn a_session_that_expired_during_the_wait_for_the_lock_stays_expired() {
    let (store, table) = store();
    let id = SessionId::generate(Shard::random());
    let timeouts = Timeouts::new(Duration::from_mins(1)).without_idle();
    let record = NewRecord::new(SessionSecret::generate().hash(), timeouts);
    store.create(id, &record).await.unwrap();
    *table.fault.lock() = Some((Method::Begin, 0, Fault::TakesAMinute));
    let outcome = store.apply(id, &set().touch(), None).await.unwrap();
    assert_matches!(outcome, ApplyOutcome::Absent);
}

#[tokio::test]
async fn a_row_that_cannot_be_read_hides_no_other_and_can_be_ended_and_purged() {
    let (store, table) = store();
    let alice = Subject::new("alice").unwrap();
    let mut ids = Vec::new();
    for _ in 0..4 {
        ids.push(sign_in(&store, "alice").await);
    }
    let spoil = async |id: SessionId| {
        let mut rows = table.rows.lock().await;
        rows.get_mut(id.as_bytes()).unwrap().data = b"\x01 of a later version".to_vec();
    };
    for id in &ids[..3] {
        spoil(*id).await;
    }
    let error = store.load(ids[0], Freshness::Source).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Corrupt);
    let listed = store.sessions_of(&alice).await.unwrap();
    assert_eq!(
        listed.iter().map(|(id, _)| *id).collect::<Vec<_>>(),
        [ids[3]]
    );
    assert!(store.delete(ids[0], Remember::Secrets).await.unwrap());
    let mut ended = store.revoke(&alice, Some(ids[2])).await.unwrap();
    ended.sort();
    let mut expected = [ids[1], ids[3]];
    expected.sort();
    assert_eq!(ended, expected);
    let other = create(&store).await;
    table.clock.advance(Duration::from_hours(24));
    let purged = store.purge_expired(10).await.unwrap();
    assert_eq!(
        purged.iter().map(|(id, _)| *id).collect::<Vec<_>>(),
        [other]
    );
    // Only the fingerprint of the sharding is left.
    assert_eq!(table.rows.lock().await.len(), 1);
}

#[tokio::test]
async fn a_purge_that_fails_midway_returns_what_it_removed() {
    let (store, table) = store();
    for _ in 0..50 {
        create(&store).await;
    }
    table.clock.advance(Duration::from_hours(24));
    *table.fault.lock() = Some((Method::Remove, 1, Fault::Fails));
    let removed = store.purge_expired(100).await.unwrap().len();
    assert!((1..50).contains(&removed), "{removed}");
    let error = store.purge_expired(100).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    *table.fault.lock() = None;
    assert_eq!(store.purge_expired(100).await.unwrap().len(), 50 - removed);
    assert!(store.purge_expired(100).await.unwrap().is_empty());
}

#[tokio::test]
async fn names_that_differ_in_case_are_two_users() {
    let (store, _) = store();
    let mine = sign_in(&store, "alice").await;
    let other = sign_in(&store, "Alice").await;
    let alice = Subject::new("alice").unwrap();
    assert_eq!(store.revoke(&alice, None).await.unwrap(), [mine]);
    let other = store.load(other, Freshness::Source).await.unwrap();
    assert_matches!(other, LoadOutcome::Live(_));
}

#[tokio::test]
async fn lists_and_limits_need_only_the_beginning_of_each_row() {
    let (store, table) = store();
    let alice = Subject::new("alice").unwrap();
    let text = |length| JsonText::encode(&"x".repeat(length)).unwrap();
    let limit = Some(SignInLimit {
        max: NonZero::new(2).unwrap(),
        policy: LimitPolicy::EndOldest,
    });
    let mut ids = Vec::new();
    // The labels of the second one do not fit into the beginning.
    for labels in [10, BEGINNING, 10] {
        let entries = [("session:labels", labels), ("cart", 3 * BEGINNING)]
            .map(|(name, length)| (EntryName::new(name).unwrap(), text(length)));
        let record = new_record().with_entries(entries);
        let ticket = store.ticket(&alice).await.unwrap();
        let id = SessionId::generate(store.facts().sharding.shard_of(&alice));
        let outcome = store.sign_in(&ticket, id, &record, limit).await.unwrap();
        assert_matches!(outcome, SignInOutcome::Admitted { .. });
        ids.push(id);
        // The limit ends the oldest one.
        table.clock.advance(Duration::from_secs(1));
        let listed = store.sessions_of(&alice).await.unwrap();
        let (_, newest) = listed.iter().find(|(listed, _)| *listed == id).unwrap();
        assert_eq!(newest.get("session:labels"), Some(text(labels).as_str()));
        assert_eq!(newest.get("cart"), None);
    }
    let listed = store.sessions_of(&alice).await.unwrap();
    let listed: BTreeSet<_> = listed.into_iter().map(|(id, _)| id).collect();
    assert_eq!(listed, ids[1..].iter().copied().collect());
    // What was not read is still there.
    match store.load(ids[1], Freshness::Source).await.unwrap() {
        LoadOutcome::Live(record) => assert!(record.get("cart").is_some()),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_row_that_the_database_refuses_fails_alone() {
    let (store, table) = store();
    let create = async |number: usize| {
        let length = if number == 5 { LARGEST } else { 10 };
        let text = JsonText::encode(&"x".repeat(length)).unwrap();
        let record = new_record().with_entries([(EntryName::new("cart").unwrap(), text)]);
        let id = SessionId::generate(Shard::new(7));
        store.create(id, &record).await
    };
    // They wait for the lock together, and so share a transaction.
    let held = Arc::clone(&table.rows).lock_owned().await;
    let release = async {
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
        drop(held);
    };
    let all = join_all((0..32).map(create));
    let (created, ()) = tokio::join!(all, release);
    for (number, created) in created.into_iter().enumerate() {
        assert_eq!(created.is_ok(), number != 5, "{number}: {created:?}");
    }
}
