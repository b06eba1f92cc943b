//! Two stores of a kind as one: in memory, on two Redis, on two PostgreSQL, and in two sets of
//! tables of one MySQL.

use std::array::from_fn;
use std::sync::OnceLock;

use session_conformance::Suite;
use store_layers::Sharded;
use store_memory::MemoryStore;
use store_redis::RedisStore;
use test_example::Tier::{self, Quick, Release};
use test_servers::{PostgresServer, RedisServer};
use test_support::mysql::Tables;
use test_support::postgres::Schema;
use test_support::redis;

use crate::{by_test_clock, opened, twice};

/// The second Redis. The first is the one that all tests share.
fn second_redis() -> String {
    static SERVER: OnceLock<RedisServer> = OnceLock::new();
    SERVER.get_or_init(|| RedisServer::start(&[])).url()
}

fn second_postgres() -> String {
    static SERVER: OnceLock<PostgresServer> = OnceLock::new();
    let start = || PostgresServer::start(&["fsync=off"]);
    SERVER.get_or_init(start).url()
}

pub(crate) fn suites() -> [(Tier, &'static str, Suite); 4] {
    let memory = by_test_clock(|clock| async move {
        let stores = from_fn::<_, 2, _>(|_| MemoryStore::builder().clock(clock.clone()).build());
        twice(Sharded::new(stores).unwrap())
    });
    let redis = by_test_clock(|clock| async move {
        let urls = [test_servers::redis().url().to_owned(), second_redis()];
        let open = |url: &String| redis::two(RedisStore::builder(url).clock(clock.clone()));
        let [first, first_too] = open(&urls[0]).await;
        let [second, second_too] = open(&urls[1]).await;
        let servers = [[first, second], [first_too, second_too]];
        opened(servers.map(|stores| Sharded::new(stores).unwrap()))
    });
    let postgres = by_test_clock(|clock| async move {
        let schemas = [Schema::new(), Schema::on(second_postgres())];
        let [first, first_too] = schemas[0].two(clock.clone()).await;
        let [second, second_too] = schemas[1].two(clock).await;
        let servers = [[first, second], [first_too, second_too]];
        opened(servers.map(|stores| Sharded::new(stores).unwrap())).holding(schemas)
    });
    let mysql = by_test_clock(|clock| async move {
        let places = [Tables::new(), Tables::new()];
        let [first, first_too] = places[0].two(clock.clone()).await;
        let [second, second_too] = places[1].two(clock).await;
        let servers = [[first, second], [first_too, second_too]];
        opened(servers.map(|stores| Sharded::new(stores).unwrap())).holding(places)
    });
    [
        (Quick, "memory_sharded", memory),
        (Release, "redis_sharded", redis),
        (Release, "postgres_sharded", postgres),
        (Release, "mysql_sharded", mysql),
    ]
}
