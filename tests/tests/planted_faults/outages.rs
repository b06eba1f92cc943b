//! Mistakes of stores on servers, which only show in an outage. They are planted in a store on
//! PostgreSQL that was written from the documentation alone.

#[path = "../outages/environments/postgres.rs"]
mod postgres;

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use session_conformance::Suite;
use session_core::store::database::{Database, DatabaseStore, Failure, Row, Select, Transaction};
use session_core::store::{
    ApplyOutcome, Change, Record, SessionId, SessionStore, Shard, SharedStore, StoreError,
    Timestamp,
};
use sqlx::postgres::{PgConnectOptions, PgPool, PgPoolOptions};
use store_postgres::sqlx;
use test_histories::ReferenceStore;
use test_intercept::{Intercept, Interceptor};
use third_party_store::postgres::{MyDatabase, MyTransaction, connections, open};

use self::postgres::{Environment, MyStore, example};
use crate::{Planted, caught};

/// The timeout of calls. Several of these faults are caught only when it runs out.
const LIMIT: Duration = Duration::from_secs(2);

pub(crate) fn planted() -> Vec<Planted> {
    vec![
        caught(
            "UsesDeadConnections",
            || on_pool(|server| pool().connect_lazy_with(server)),
            &[
                "surroundings_connections_forgotten_while_idle",
                "surroundings_connections_closed_while_idle",
                "surroundings_connections_reset_while_idle",
                "surroundings_a_restart_while_nobody_is_there",
                "surroundings_a_planned_failover",
                "surroundings_a_changed_password",
            ],
        ),
        caught(
            "ConnectsForEachCall",
            || {
                let of_one_call = |server| {
                    pool()
                        .max_lifetime(Duration::ZERO)
                        .connect_lazy_with(server)
                };
                on_pool(of_one_call)
            },
            &["surroundings_further_connections_refused"],
        ),
        caught(
            "StaysOnTheOldPrimary",
            || on_pool(|server| PgPoolOptions::new().connect_lazy_with(server)),
            &["surroundings_a_switchover_in_steps"],
        ),
        caught(
            "ConnectsWithoutABound",
            || on_pool(|server| pool().max_connections(300).connect_lazy_with(server)),
            &["surroundings_commits_that_hang_for_long"],
        ),
        caught(
            "KeepsLocksAfterItVanished",
            || on_pool(|server| pool().connect_lazy_with(server.options([("lock_timeout", "5s")]))),
            &["surroundings_a_client_that_vanishes"],
        ),
        caught(
            "NeedsStartupParameters",
            || on_pool(|server| connections(server.options([("lock_timeout", "5s")]))),
            &["surroundings_a_pooler"],
        ),
        caught(
            "GivesUpAtOnce",
            || on_store(|_, store| Arc::new(store.timeout(Duration::from_millis(60)))),
            &["surroundings_a_slow_server"],
        ),
        caught(
            "WaitsForEver",
            || on_store(|_, store| Arc::new(store.timeout(Duration::MAX))),
            &["surroundings_a_frozen_server", "surroundings_hung_changes"],
        ),
        caught(
            "TakesAFailureForAbsence",
            || {
                on_store(|_, store| {
                    Arc::new(Intercept::new(store, Answers(|_| Ok(ApplyOutcome::Absent))))
                })
            },
            &["surroundings_a_full_server", "surroundings_a_missing_right"],
        ),
        caught(
            "KeepsSessionsToItself",
            || on_store(|_, _| Arc::new(ReferenceStore::default())),
            &[
                "surroundings_a_backup_taken_while_running",
                "surroundings_answers_lost_to_dependent_sessions",
            ],
        ),
        caught(
            "SaysNoToAFailedCommit",
            || {
                on_store(|_, store| {
                    Arc::new(Intercept::new(
                        store,
                        Answers(|error| Err(error.unchanged())),
                    ))
                })
            },
            &["surroundings_answers_lost_at_any_point"],
        ),
        caught(
            "ReadsTheTimeBeforeTheLock",
            || on_store(|pool, store| mistaken(pool, &store, Mistake::EarlyTime)),
            &["surroundings_changes_held_past_the_expiry"],
        ),
        caught(
            "StopsAtWhatItCannotRead",
            || on_store(|pool, store| mistaken(pool, &store, Mistake::StopsAtUnreadable)),
            &["surroundings_an_unreadable_session"],
        ),
        caught(
            "GoesByLocalTime",
            || {
                Suite::new(|| async {
                    let server = test_servers::postgres().url().parse().unwrap();
                    let pool = connections(server);
                    let store = open(pool.clone()).await.unwrap();
                    mistaken(pool, &store, Mistake::LocalTime)
                })
            },
            &["clause_08_a_clock_that_runs_tells_the_time"],
        ),
    ]
}

fn pool() -> PgPoolOptions {
    PgPoolOptions::new().test_before_acquire(false)
}

/// The suite on a sound store whose pool has a fault.
fn on_pool(pool: fn(PgConnectOptions) -> PgPool) -> Suite {
    on(pool, |_, store| Arc::new(store))
}

/// The suite on a store with a fault, whose pool is sound.
fn on_store(with: fn(PgPool, MyStore) -> SharedStore) -> Suite {
    on(connections, with)
}

/// The suite, with outage scenarios, on the store that `with` makes of a sound one.
fn on(pool: fn(PgConnectOptions) -> PgPool, with: fn(PgPool, MyStore) -> SharedStore) -> Suite {
    let store = example(LIMIT, pool, with);
    Suite::new(|| ready(ReferenceStore::default()))
        .surroundings(move || Environment::start(store.clone()))
}

/// Answers to a change that failed.
#[derive(Clone, Copy, Debug)]
struct Answers(fn(StoreError) -> Result<ApplyOutcome, StoreError>);

#[async_trait]
impl Interceptor<MyStore> for Answers {
    async fn apply(
        &self,
        store: &MyStore,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        store.apply(id, change, seen).await.or_else(self.0)
    }
}

/// A mistake in one of the five methods of a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mistake {
    EarlyTime,
    LocalTime,
    StopsAtUnreadable,
}

fn mistaken(pool: PgPool, store: &MyStore, mistake: Mistake) -> SharedStore {
    let database = MyDatabase(pool);
    let facts = store.facts().clone();
    Arc::new(DatabaseStore::new(Mistaken { database, mistake }, facts).timeout(LIMIT))
}

#[derive(Debug)]
struct Mistaken {
    database: MyDatabase,
    mistake: Mistake,
}

struct MistakenTransaction {
    transaction: MyTransaction,
    mistake: Mistake,
    early: Option<Timestamp>,
    has_unreadable: bool,
}

impl Database for Mistaken {
    type Transaction = MistakenTransaction;

    async fn begin(&self, shards: &[Shard]) -> Result<MistakenTransaction, Failure> {
        let mut early = None;
        if self.mistake == Mistake::EarlyTime {
            early = Some(self.database.begin(&[]).await?.now().await?);
        }
        Ok(MistakenTransaction {
            transaction: self.database.begin(shards).await?,
            mistake: self.mistake,
            early,
            has_unreadable: false,
        })
    }
}

impl Transaction for MistakenTransaction {
    async fn read(&mut self, rows: &Select) -> Result<Vec<Row>, Failure> {
        let rows = self.transaction.read(rows).await?;
        let is_unreadable = |row: &Row| row.data == [7];
        self.has_unreadable |=
            self.mistake == Mistake::StopsAtUnreadable && rows.iter().any(is_unreadable);
        Ok(rows)
    }

    async fn write(&mut self, rows: &[Row]) -> Result<(), Failure> {
        self.transaction.write(rows).await
    }

    async fn remove(&mut self, ids: &[[u8; 16]]) -> Result<(), Failure> {
        if self.has_unreadable {
            return Err("the row cannot be read".into());
        }
        self.transaction.remove(ids).await
    }

    async fn commit(self) -> Result<(), Failure> {
        self.transaction.commit().await
    }

    async fn now(&mut self) -> Result<Timestamp, Failure> {
        let now = self.transaction.now().await?;
        Ok(match self.mistake {
            Mistake::LocalTime => now + Duration::from_hours(1),
            _ => self.early.unwrap_or(now),
        })
    }
}
