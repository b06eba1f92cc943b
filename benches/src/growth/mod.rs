//! The speed and the size of stores with a given number of signed-in users.

pub(crate) mod copies;
mod table;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use serde::Serialize;
use session_core::Timeouts;
use session_core::store::record::SessionSecret;
use session_core::store::{NewRecord, Remember, SessionId, SessionStore};
use sqlx::Row as _;

use crate::group::{Filter, Service, Serving};
use crate::ours::{self, Ours};
use crate::payload::Payload;
use crate::statistics::median;
use crate::stopwatch::Stopwatch;
use crate::subject::{Filled, Operation, Setup, Subject as _, Workload, filled};
use crate::template::{Template, id_for};
use crate::weight::{SIZE, Weight, weigh_apart};

pub(crate) use table::table;

/// The name of this measurement in filters. It takes long, so only its name selects it.
pub(crate) const GROWTH: &str = "growth";

/// The numbers of sessions, unless the command line names one.
const COUNTS: [usize; 2] = [100_000, 1_000_000];
/// The largest number of users who really sign in on a server. The others get [`copies`].
const ORIGINALS: usize = 100_000;
const IN_FLIGHT: usize = 64;
const ROUNDS: u64 = 7;
const TURN: Duration = Duration::from_millis(250);
/// The number of sessions that expire together, and of those that are removed in one call.
const EXPIRING: usize = 20_000;
const PAGE: usize = 1_000;

/// The result of a store with so many sessions.
#[derive(Clone, Debug, Serialize)]
pub struct GrowthRow {
    store: &'static str,
    sessions: usize,
    /// Thousand loads a second.
    loads: f64,
    /// Thousand writes a second.
    writes: f64,
    /// Thousand touches a second.
    touches: f64,
    /// Thousand users a second who sign in, use their cookie and sign out.
    sign_ins: f64,
    /// Thousand expired sessions that are removed a second; `None` if the server does so by itself.
    expired: Option<f64>,
    /// Bytes of memory, or on the disk with all indexes, for each session.
    bytes: f64,
}

/// Measures the stores that `filter` selects, one after the other.
pub(crate) async fn measure(
    weights: &[Weight],
    filter: &Filter,
    count: Option<usize>,
    seed: u64,
) -> Vec<GrowthRow> {
    let mut rows = Vec::new();
    for sessions in count.map_or(COUNTS.to_vec(), |count| vec![count]) {
        // Each original has the same number of copies.
        let originals = sessions / sessions.div_ceil(ORIGINALS);
        let copies = sessions / originals - 1;

        if filter.chooses(&[GROWTH, "memory"]) {
            let memory = weights
                .iter()
                .find(|weight| weight.name == "store-memory, signed in");
            let bytes = float(weigh_apart(memory.unwrap(), sessions));
            let grown = Grown::fill("store-memory", ours::roomy(), sessions, 0, async {}).await;
            rows.push(grown.measure(64, bytes, seed).await);
        }

        if filter.chooses(&[GROWTH, "redis"]) {
            let server = Service::Redis.start().await;
            let before = in_redis(&server.url()).await;
            let store = ours::redis_store(&server.url()).await;
            let copying = copies::on_redis(server.url(), copies);
            let grown = Grown::fill("store-redis", store, originals, copies, copying).await;
            let bytes = (in_redis(&server.url()).await - before) / float(grown.sessions);
            rows.push(grown.measure(1, bytes, seed).await);
        }

        if filter.chooses(&[GROWTH, "postgres"]) {
            let server = Service::Postgres.start().await;
            let store = ours::postgres_store(&server.url(), false).await;
            let copying = Box::pin(copies::in_postgres(server.url(), copies));
            let grown = Grown::fill("store-postgres", store, originals, copies, copying).await;
            let bytes = on_disk(&server).await / float(grown.sessions);
            rows.push(grown.measure(1, bytes, seed).await);
        }
    }
    rows
}

/// A store that has been filled.
struct Grown<S> {
    name: &'static str,
    store: S,
    sessions: usize,
    filled: Box<dyn Filled>,
}

impl<S: SessionStore + Clone + 'static> Grown<S> {
    /// Signs in so many users. Then `copying` has to make so many `copies` of each session.
    async fn fill(
        name: &'static str,
        store: S,
        originals: usize,
        copies: usize,
        copying: impl Future<Output = ()>,
    ) -> Self {
        let sessions = originals * (copies + 1);
        eprintln!("{GROWTH}: {name}, {sessions} sessions");
        let setup = Setup {
            sessions: originals,
            payload: Arc::new(Payload::of(SIZE)),
            url: String::new(),
        };

        let ours = Ours::new(store.clone(), &setup).await;
        stream::iter(0..originals)
            .for_each_concurrent(IN_FLIGHT, |at| ours.prepare(at))
            .await;
        copying.await;

        Self {
            name,
            store,
            sessions,
            filled: filled(ours.with_copies(copies), sessions),
        }
    }

    async fn measure(&self, burst: usize, bytes: f64, seed: u64) -> GrowthRow {
        let mut rates = [Vec::new(), Vec::new(), Vec::new()];
        for round in 0..ROUNDS {
            for (operation, rates) in [Operation::Load, Operation::Write, Operation::Touch]
                .into_iter()
                .zip(&mut rates)
            {
                let workload = Workload {
                    operation,
                    in_flight: IN_FLIGHT,
                    time: TURN,
                    burst,
                    seed: seed.wrapping_add(round),
                    processor_time: false,
                };
                rates.push(self.filled.run(workload).await.rate / 1e3);
            }
        }
        let [loads, writes, touches] = rates.map(|rates| median(&rates).unwrap_or_default());
        let mut sign_ins = Vec::new();
        for _ in 0..ROUNDS {
            sign_ins.push(self.sign_ins().await);
        }
        GrowthRow {
            store: self.name,
            sessions: self.sessions,
            loads,
            writes,
            touches,
            sign_ins: median(&sign_ins).unwrap_or_default(),
            expired: self.expired().await,
            bytes,
        }
    }

    /// Signs users in and out again, so that there are as many sessions afterwards.
    async fn sign_ins(&self) -> f64 {
        let template = Template::new(&Payload::of(SIZE)).await;

        let start = Stopwatch::start();
        let visitors = (0..IN_FLIGHT).map(|user| {
            let store = self.store.clone();
            let template = template.clone();
            tokio::spawn(async move {
                let mut count = 0;
                while start.seconds() < TURN.as_secs_f64() {
                    let id = id_for(&store, user);
                    template.sign_in(&store, user, id).await;
                    assert!(store.delete(id, Remember::Id).await.unwrap());
                    count += 1;
                }
                count
            })
        });
        let counts = join_all(visitors).await.into_iter().map(Result::unwrap);
        float(counts.sum()) / start.seconds() / 1e3
    }

    /// Removes sessions that have expired among all the others.
    async fn expired(&self) -> Option<f64> {
        let purge = self.store.abilities().purge?;
        let life = Duration::from_secs(1);
        let visitors = (0..IN_FLIGHT).map(|_| async {
            for _ in 0..EXPIRING / IN_FLIGHT {
                let id = SessionId::generate(session_core::store::Shard::random());
                self.store
                    .create(id, &record(Timeouts::new(life).without_idle()))
                    .await
                    .unwrap();
            }
        });
        join_all(visitors).await;
        tokio::time::sleep(life * 2).await;
        let (start, mut count) = (Stopwatch::start(), 0);
        loop {
            match purge.purge_expired(PAGE).await.unwrap().len() {
                0 => return Some(float(count) / start.seconds() / 1e3),
                removed => count += removed,
            }
        }
    }
}

fn record(timeouts: Timeouts) -> NewRecord {
    NewRecord::new(SessionSecret::generate().hash(), timeouts)
}

/// The bytes of the store's tables with their indexes.
async fn on_disk(server: &Serving) -> f64 {
    let pool = sqlx::PgPool::connect(&server.url()).await.unwrap();
    let size = "SELECT sum(pg_total_relation_size(oid))::float8 FROM pg_class
        WHERE relkind = 'r' AND relnamespace::regnamespace::text LIKE 'ours%'";
    sqlx::query(size).fetch_one(&pool).await.unwrap().get(0)
}

/// The bytes of memory that a Redis uses.
async fn in_redis(url: &str) -> f64 {
    let client = redis::Client::open(url).unwrap();
    let mut connection = client.get_multiplexed_async_connection().await.unwrap();
    let info: redis::InfoDict = redis::cmd("INFO")
        .query_async(&mut connection)
        .await
        .unwrap();
    info.get("used_memory").unwrap()
}

fn float(count: usize) -> f64 {
    f64::from(u32::try_from(count).unwrap())
}
