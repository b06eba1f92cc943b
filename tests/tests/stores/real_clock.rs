//! Our stores in the set-up that authors are shown, with the second process and the proxy.
//!
//! The servers are shared, so each address ends with a prefix or a schema of its own.

use session_conformance::Suite;
use session_core::store::{SessionId, Shard, StoreError};
use store_mysql::MySqlStore;
use store_postgres::PostgresStore;
use store_redis::RedisStore;
use store_sqlite::SqliteStore;
use test_support::mysql::Tables;
use test_support::postgres::Schema;
use test_support::time::TIME_LIMIT;

pub(crate) fn redis() -> Suite {
    let start = || async {
        let prefix = SessionId::generate(Shard::random());
        (format!("{}#{prefix}:", test_servers::redis().url()), ())
    };
    Suite::in_container(start, open_redis).neighbour_at(|address| open_redis(address + "other:"))
}

async fn open_redis(address: String) -> Result<RedisStore, StoreError> {
    let (url, prefix) = address.rsplit_once('#').unwrap();
    let builder = RedisStore::builder(url).prefix(prefix);
    builder.timeout(TIME_LIMIT).connect().await
}

pub(crate) fn postgres() -> Suite {
    let start = || async {
        let schema = Schema::new();
        (format!("{}#{}", schema.url(), schema.name()), schema)
    };
    Suite::in_container(start, |address| open_postgres(address, "session_"))
        .neighbour_at(|address| open_postgres(address, "other_"))
}

async fn open_postgres(address: String, prefix: &str) -> Result<PostgresStore, StoreError> {
    let (url, schema) = address.rsplit_once('#').unwrap();
    let builder = PostgresStore::builder(url)
        .schema(schema)
        .table_prefix(prefix)
        .timeout(TIME_LIMIT);
    builder.migrate().await?;
    builder.connect().await
}

pub(crate) fn mysql() -> Suite {
    let start = || async {
        let tables = Tables::new();
        (tables.url(), tables)
    };
    Suite::in_container(start, |address| async move {
        let (url, prefix) = address.rsplit_once("?prefix=").unwrap();
        let builder = MySqlStore::builder(url)
            .table_prefix(prefix)
            .timeout(TIME_LIMIT);
        builder.migrate().await?;
        builder.connect().await
    })
}

pub(crate) fn sqlite() -> Suite {
    Suite::in_file(|path| SqliteStore::builder(path).timeout(TIME_LIMIT).open())
}
