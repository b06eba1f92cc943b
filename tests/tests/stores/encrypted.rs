//! Encryption with hidden users in front of each store, on two servers.

use async_trait::async_trait;
use session_conformance::{Opened, Suite};
use session_core::store::encryption::KEYS;
use session_core::store::{
    Bounds, Consistency, NewRecord, Record, SessionId, SessionStore, SignInLimit, SignInOutcome,
    StoreError, Subject, Ticket,
};
use store_layers::{Encrypted, EncryptionKey};
use store_memory::MemoryStore;
use store_redis::RedisStoreBuilder;
use test_example::Tier::{self, Quick, Release};
use test_intercept::{Intercept, Interceptor};
use test_support::mysql::Tables;
use test_support::postgres::Schema;
use test_support::redis;
use test_support::sqlite::File;

use crate::{bounded, by_test_clock, cluster, opened};

const KEY: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";

pub(crate) fn suites(redis: fn() -> RedisStoreBuilder) -> [(Tier, &'static str, Suite); 6] {
    let memory = bounded(|clock, max| async move {
        let builder = MemoryStore::builder().clock(clock).bounds(bounds());
        let store = builder.max_sessions(max).build();
        let store = Intercept::new(store, KeysApart(MemoryStore::new()));
        encrypted([store.clone(), store])
    });
    let cluster = by_test_clock(|clock| async move {
        let store = cluster::one_within(clock, bounds()).await;
        encrypted([store.clone(), store])
    });
    let on_redis = by_test_clock(move |clock| async move {
        let builder = redis().clock(clock).bounds(bounds());
        encrypted(redis::two(builder).await)
    });
    let postgres = by_test_clock(|clock| async move {
        let schema = Schema::new();
        let builder = schema.builder().clock(clock).bounds(bounds());
        builder.migrate().await.unwrap();
        let first = builder.clone().connect().await.unwrap();
        let second = builder.connect().await.unwrap();
        encrypted([first, second]).holding(schema)
    });
    let mysql = by_test_clock(|clock| async move {
        let tables = Tables::new();
        let builder = tables.builder().clock(clock).bounds(bounds());
        builder.migrate().await.unwrap();
        let first = builder.clone().connect().await.unwrap();
        let second = builder.connect().await.unwrap();
        encrypted([first, second]).holding(tables)
    });
    let sqlite = by_test_clock(|clock| async move {
        let file = File::new();
        let builder = file.builder().clock(clock).bounds(bounds());
        let first = builder.clone().open().await.unwrap();
        let second = builder.open().await.unwrap();
        encrypted([first, second]).holding(file)
    });
    [
        (Quick, "memory_encrypted", memory),
        (
            Release,
            "cluster_encrypted",
            cluster.consistency(Consistency::Eventual),
        ),
        (Release, "redis_encrypted", on_redis),
        (Release, "postgres_encrypted", postgres),
        (Release, "mysql_encrypted", mysql),
        (Release, "sqlite_encrypted", sqlite),
    ]
}

fn bounds() -> Bounds {
    Encrypted::stored(&Bounds::default())
}

/// A layer of its own in front of each handle.
fn encrypted<S: SessionStore>(sources: [S; 2]) -> Opened {
    let key = || EncryptionKey::parse(KEY).unwrap();
    opened(sources.map(|source| Encrypted::builder(source, key()).hide_users().build()))
}

/// Keeps the list of keys in a store of its own: the cases of a full store count every session.
#[derive(Debug)]
struct KeysApart(MemoryStore);

impl KeysApart {
    fn store_of<'a>(&'a self, subject: &Subject, store: &'a MemoryStore) -> &'a MemoryStore {
        if subject.as_str() == KEYS {
            &self.0
        } else {
            store
        }
    }
}

#[async_trait]
impl Interceptor<MemoryStore> for KeysApart {
    async fn ticket(&self, store: &MemoryStore, subject: &Subject) -> Result<Ticket, StoreError> {
        self.store_of(subject, store).ticket(subject).await
    }

    async fn sign_in(
        &self,
        store: &MemoryStore,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let store = self.store_of(ticket.subject(), store);
        store.sign_in(ticket, id, record, limit).await
    }

    async fn sessions_of(
        &self,
        store: &MemoryStore,
        subject: &Subject,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.store_of(subject, store).sessions_of(subject).await
    }
}
