//! Two caches in front of each store, as two servers have them.

use std::time::Duration;

use session_conformance::{Opened, Suite};
use session_core::store::{Consistency, SessionStore};
use store_layers::Cached;
use store_memory::MemoryStore;
use store_redis::RedisStoreBuilder;
use test_example::Tier::{self, Ci, Quick, Release};
use test_support::mysql::Tables;
use test_support::postgres::Schema;
use test_support::redis;
use test_support::sqlite::File;

use crate::{bounded, by_test_clock, cluster, opened};

/// The time for which an end elsewhere may be missed: short, so that nonces come and go while a
/// suite runs, and a lease that a moved clock took away is soon back.
const BOUND: Duration = Duration::from_millis(300);

pub(crate) fn suites(
    redis: fn() -> RedisStoreBuilder,
    redis_cluster: fn() -> RedisStoreBuilder,
) -> [(Tier, &'static str, Suite); 7] {
    let on_redis = |server: fn() -> RedisStoreBuilder| {
        by_test_clock(move |clock| async move { cached(redis::two(server().clock(clock)).await) })
    };
    let memory = bounded(|clock, max| async move {
        let builder = MemoryStore::builder().clock(clock);
        let store = builder.max_sessions(max).build();
        cached([store.clone(), store])
    });
    let cluster = by_test_clock(|clock| async move {
        let store = cluster::one(clock).await;
        cached([store.clone(), store])
    });
    let postgres = by_test_clock(|clock| async move {
        let schema = Schema::new();
        cached(schema.two(clock).await).holding(schema)
    });
    let mysql = by_test_clock(|clock| async move {
        let tables = Tables::new();
        cached(tables.two(clock).await).holding(tables)
    });
    let sqlite = by_test_clock(|clock| async move {
        let file = File::new();
        cached(file.two(clock).await).holding(file)
    });
    [
        (Quick, "memory_cached", memory),
        (
            Release,
            "cluster_cached",
            cluster.consistency(Consistency::Eventual),
        ),
        (Ci, "redis_cached", on_redis(redis)),
        (Release, "redis_cluster_cached", on_redis(redis_cluster)),
        (Release, "postgres_cached", postgres),
        (Release, "mysql_cached", mysql),
        (Release, "sqlite_cached", sqlite),
    ]
}

/// A cache of its own in front of each handle.
fn cached<S: SessionStore>(sources: [S; 2]) -> Opened {
    opened(sources.map(|source| Cached::builder(source, BOUND).start().unwrap()))
}
