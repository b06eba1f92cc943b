//! A prefix of its own for each test, on the Redis that tests share.

use session_core::store::{SessionId, Shard};
use store_redis::{RedisStore, RedisStoreBuilder};

use crate::time::TIME_LIMIT;

/// Two stores with connections of their own, as on two servers, under a prefix that nobody else
/// uses.
pub async fn two(builder: RedisStoreBuilder) -> [RedisStore; 2] {
    let id = SessionId::generate(Shard::random());
    let builder = builder.prefix(&format!("test:{id}:")).timeout(TIME_LIMIT);
    let first = builder.clone().connect().await.expect("a store");
    let second = builder.connect().await.expect("a store");
    [first, second]
}
