//! The conformance suite, with random histories, on every store and on the layers in front of them.
//!
//! The name of a case begins with that of its store: `cargo test --test stores -- redis_cluster::`
//! runs the suite on one, whatever its tier. A layer sees only the contract, which each store has
//! passed, so most combinations of a layer and a server wait for a release.

#![cfg(test)]

mod cached;
mod cluster;
mod draining;
mod encrypted;
mod multi_primary;
mod notes;
mod real_clock;
mod sharded;

use std::future::ready;
use std::process::ExitCode;
use std::time::Duration;

use session_conformance::{Opened, Outcome, Suite};
use session_core::ManualClock;
use session_core::store::SessionStore;
use store_memory::MemoryStore;
use store_redis::{RedisStore, RedisStoreBuilder};
use store_sqlite::SqliteStore;
use test_example::Tier::{self, Ci, Quick, Release};
use test_histories::{CASES, ReferenceStore, with_histories};
use test_support::mysql::Tables;
use test_support::postgres::Schema;
use test_support::redis;
use test_support::sqlite::File;

/// The timeout of a case. Random histories make thousands of calls, here beside the cases of
/// other stores.
const CASE_TIMEOUT: Duration = Duration::from_mins(10);

fn main() -> ExitCode {
    let redis = || RedisStore::builder(test_servers::redis().url());
    let redis_cluster = || RedisStore::builder(test_servers::redis_cluster().url());
    // A change is acknowledged when a replica has it.
    let redis_sentinel =
        || RedisStore::builder(test_servers::redis_sentinel().url()).replicas_ack(1);
    let mut suites = vec![
        (
            Release,
            "reference",
            bounded(|clock, max| ready(twice(ReferenceStore::new(clock).bounded(max)))),
        ),
        // The least that the suite can be given: no test clock, one handle.
        (
            Release,
            "reference_running_clock",
            Suite::new(|| ready(ReferenceStore::default())),
        ),
        (
            Quick,
            "memory",
            bounded(|clock, max| {
                let builder = MemoryStore::builder().clock(clock);
                ready(twice(builder.max_sessions(max).build()))
            }),
        ),
        (Quick, "redis_test_clock", redis_by_test_clock(redis)),
        (Ci, "redis_server_clock", real_clock::redis()),
        (Ci, "redis_cluster", redis_by_test_clock(redis_cluster)),
        (
            Release,
            "redis_sentinel",
            redis_by_test_clock(redis_sentinel),
        ),
        (
            Quick,
            "postgres_test_clock",
            by_test_clock(|clock| async {
                let schema = Schema::new();
                let stores = schema.two(clock).await;
                opened(stores).holding(schema)
            }),
        ),
        (
            Release,
            "sqlite_memory",
            by_test_clock(|clock| async {
                let store = SqliteStore::builder(":memory:").clock(clock);
                twice(store.open().await.unwrap())
            }),
        ),
        (
            Quick,
            "sqlite_file",
            by_test_clock(|clock| async {
                let file = File::new();
                opened(file.two(clock).await).holding(file)
            }),
        ),
        (Ci, "postgres_server_clock", real_clock::postgres()),
        (
            Quick,
            "mysql_test_clock",
            by_test_clock(|clock| async {
                let tables = Tables::new();
                opened(tables.two(clock).await).holding(tables)
            }),
        ),
        (Ci, "mysql_server_clock", real_clock::mysql()),
        (Release, "mysql_multi_primary", multi_primary::suite()),
        (Ci, "sqlite_real_clock", real_clock::sqlite()),
    ];
    suites.extend(cluster::suites());
    suites.extend(cached::suites(redis, redis_cluster));
    suites.extend(encrypted::suites(redis));
    suites.extend(sharded::suites());
    suites.extend(draining::suites());

    let suites = suites.into_iter().map(|(tier, name, suite)| {
        if let Some(reason) = reason_to_ignore(tier, name) {
            return (name.to_owned(), suite.ignored(reason));
        }

        let suite = suite.timeout(CASE_TIMEOUT).across_workers();
        // Random histories take as long as all other cases together.
        let histories = match tier {
            Quick if name == "memory" => Quick,
            Quick if is_layer_on_memory(name) => Release,
            Quick => Ci,
            Ci | Release => Release,
        };
        let suite = if histories.runs(name) {
            with_histories(suite)
        } else {
            let later = |_| ready(Outcome::Ignored("it is in a higher tier".to_owned()));
            CASES
                .into_iter()
                .fold(suite, |suite, case| suite.case(case, later))
        };
        (name.to_owned(), suite)
    });
    Suite::main_with_notes(notes::NOTES, suites)
}

fn reason_to_ignore(tier: Tier, name: &str) -> Option<String> {
    let later = format!("it is in a higher tier: cargo test --test stores -- {name}::");
    if !tier.runs(name) {
        return Some(later);
    }

    // If a tier or this configuration was asked for, a missing server is a failure.
    let is_asked_for = Tier::current().is_some() || Release.runs(name);
    if is_asked_for {
        return None;
    }

    // Plain `cargo test` checks only the stores themselves.
    if is_layer_on_memory(name) {
        return Some(later);
    }
    test_servers::missing(name)
}

fn is_layer_on_memory(name: &str) -> bool {
    name.starts_with("memory_")
}

/// The suite on a store that goes by a test clock, beside another that is opened alike.
fn by_test_clock<F, T>(open: F) -> Suite
where
    F: Fn(ManualClock) -> T + Clone + Send + Sync + 'static,
    T: Future<Output: Into<Opened>> + Send + 'static,
{
    let clock = ManualClock::default();
    let by = clock.clone();
    let open = move || open(by.clone());
    Suite::new(open.clone()).neighbour(open).clock(clock)
}

/// As [`by_test_clock`], for stores that hold a stated number of sessions.
fn bounded<F, T>(open: F) -> Suite
where
    F: Fn(ManualClock, usize) -> T + Clone + Send + Sync + 'static,
    T: Future<Output: Into<Opened>> + Send + 'static,
{
    let clock = ManualClock::default();
    let by = clock.clone();
    let open = move |max| open(by.clone(), max);
    let (first, neighbour) = (open.clone(), open.clone());
    Suite::new(move || first(usize::MAX))
        .neighbour(move || neighbour(usize::MAX))
        .bounded(open)
        .clock(clock)
}

/// One store with two handles.
fn twice(store: impl SessionStore + Clone) -> Opened {
    opened([store.clone(), store])
}

/// Two handles to the same sessions, as on two servers.
fn opened([first, second]: [impl SessionStore; 2]) -> Opened {
    Opened::from(first).with_handle(second)
}

fn redis_by_test_clock(server: fn() -> RedisStoreBuilder) -> Suite {
    by_test_clock(move |clock| async move { opened(redis::two(server().clock(clock)).await) })
}
