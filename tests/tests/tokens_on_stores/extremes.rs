//! Durations and sizes at zero and at their maximum.

use std::assert_matches;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use session_core::store::batch::Batching;
use session_core::store::feed::FeedPublisher;
use session_core::store::{Bounds, ErrorKind, SessionStore, SharedStore, StoreError};
use session_core::{LimitPolicy, SessionError, Sessions, SignIn, SignInLimit, Timeouts};
use session_token::{Secret, Tokens};
use store_layers::{Cached, Encrypted, EncryptionKey};
use store_memory::MemoryStore;
use store_redis::RedisStore;
use test_servers::RedisServer;
use test_support::authority::Authority;
use test_support::cluster;
use test_support::mysql::Tables;
use test_support::postgres::Schema;
use test_support::sqlite::File;

use crate::{SECRET, trade};

const UNBOUNDED: Bounds = Bounds {
    value_bytes: usize::MAX,
    session_bytes: usize::MAX,
    entries: usize::MAX,
};

const fn batching(size: usize) -> Batching {
    Batching {
        in_flight: size,
        batch_operations: size,
        batch_bytes: size,
        waiting_operations: usize::MAX,
        waiting_bytes: usize::MAX,
    }
}

/// Takes a session from its sign-in to its sign-out, with the largest settings above the store.
async fn serves_a_user(store: SharedStore) {
    let endless = Timeouts::new(Duration::MAX)
        .with_idle(Duration::MAX)
        .with_renewal(Duration::MAX);
    let limit = SignInLimit {
        max: NonZeroUsize::MAX,
        policy: LimitPolicy::Refuse,
    };
    let sessions = Sessions::builder(store.clone())
        .timeouts(endless)
        .visitor_timeouts(endless)
        .touch_interval(Duration::MAX)
        .visitor_bytes(usize::MAX)
        .limit(Some(limit))
        .cleanup_interval(Some(Duration::MAX))
        .build();
    let secret = Secret::parse(SECRET).unwrap();
    let tokens = Tokens::builder(sessions.clone(), "https://api.example.com", secret)
        .lifetime(Duration::MAX)
        .window(Duration::MAX / 20)
        .build()
        .unwrap();

    let session = tokens.new_session();
    session.insert("cart", &1).await.unwrap();
    session.save().await.unwrap();
    let ticket = sessions.begin_sign_in("alice").await.unwrap();
    session.sign_in(SignIn::new(ticket)).await.unwrap();
    session.insert("cart", &2).await.unwrap();
    session.expire_within(Duration::MAX).await.unwrap();
    let first = tokens.issue(&session).await.unwrap();
    let second = trade(&tokens, &first).await.unwrap();

    let scan = store.abilities().scan.unwrap();
    assert!(scan.scan(None, 0).await.unwrap().is_empty());
    assert!(!scan.scan(None, usize::MAX).await.unwrap().is_empty());

    // The sign-out must be remembered for as long as an earlier ticket is valid.
    let earlier = sessions.begin_sign_in("alice").await.unwrap();
    sessions.sign_out_user("alice").await.unwrap();
    if let Some(purge) = store.abilities().purge {
        assert!(purge.purge_expired(0).await.unwrap().is_empty());
        purge.purge_expired(usize::MAX).await.unwrap();
    }
    assert!(trade(&tokens, &second).await.is_none());
    assert!(
        tokens
            .new_session()
            .sign_in(SignIn::new(earlier))
            .await
            .is_err()
    );
}

/// The timer's resolution may let a fast server reply within a timeout of zero.
fn opens_or_times_out(opened: Result<impl SessionStore, StoreError>) {
    if let Err(error) = opened {
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{error:?}");
    }
}

#[tokio::test]
async fn in_memory_and_its_layers() {
    let memory = MemoryStore::builder()
        .max_sessions(usize::MAX)
        .max_bytes(usize::MAX)
        .ticket_lifetime(Duration::MAX)
        .bounds(UNBOUNDED)
        .build();
    serves_a_user(Arc::new(memory.clone())).await;

    for bound in [Duration::ZERO, Duration::MAX] {
        let cached = Cached::builder(memory.clone(), bound).start().unwrap();
        serves_a_user(Arc::new(cached)).await;
    }
}

#[tokio::test]
async fn on_redis() {
    let server = RedisServer::start(&[]);
    let builder = RedisStore::builder(&server.url())
        .timeout(Duration::MAX)
        .ticket_lifetime(Duration::MAX)
        .bounds(UNBOUNDED);

    serves_a_user(Arc::new(builder.clone().connect().await.unwrap())).await;
    opens_or_times_out(builder.timeout(Duration::ZERO).connect().await);
}

#[tokio::test]
async fn on_redis_with_replicas() {
    let builder = RedisStore::builder(test_servers::redis_sentinel().url())
        .prefix(&format!("test:{}:", fastrand::u64(..)))
        .timeout(Duration::MAX)
        .replicas_ack(1);
    serves_a_user(Arc::new(builder.connect().await.unwrap())).await;
}

#[tokio::test]
async fn on_postgres() {
    let schema = Schema::new();
    let builder = schema
        .builder()
        .timeout(Duration::MAX)
        .ticket_lifetime(Duration::MAX)
        .bounds(UNBOUNDED);
    builder.migrate().await.unwrap();

    for size in [0, usize::MAX] {
        let builder = builder.clone().connections(size).batching(batching(size));
        serves_a_user(Arc::new(builder.connect().await.unwrap())).await;
    }
    opens_or_times_out(builder.timeout(Duration::ZERO).connect().await);
}

#[tokio::test]
async fn on_mysql() {
    let tables = Tables::new();
    let builder = tables
        .builder()
        .timeout(Duration::MAX)
        .ticket_lifetime(Duration::MAX)
        .bounds(UNBOUNDED);
    builder.migrate().await.unwrap();

    for size in [0, usize::MAX] {
        let builder = builder.clone().connections(size);
        serves_a_user(Arc::new(builder.connect().await.unwrap())).await;
    }
    opens_or_times_out(builder.timeout(Duration::ZERO).connect().await);
}

#[tokio::test]
async fn on_sqlite() {
    let file = File::new();
    let builder = file
        .builder()
        .timeout(Duration::MAX)
        .ticket_lifetime(Duration::MAX)
        .bounds(UNBOUNDED);

    for size in [0, usize::MAX] {
        let builder = builder.clone().batching(batching(size));
        serves_a_user(Arc::new(builder.open().await.unwrap())).await;
    }
    opens_or_times_out(builder.timeout(Duration::ZERO).open().await);
}

#[tokio::test]
async fn encryption_obeys_one_bound_while_the_others_are_at_their_maximum() {
    let few_bytes = Bounds {
        session_bytes: 10_000,
        ..UNBOUNDED
    };
    let few_entries = Bounds {
        entries: 20,
        ..UNBOUNDED
    };

    for bounds in [few_bytes, few_entries] {
        for bounds in [bounds, Encrypted::stored(&bounds)] {
            let memory = MemoryStore::builder().bounds(bounds).build();
            let store = Encrypted::builder(memory, EncryptionKey::parse(SECRET).unwrap()).build();
            let sessions = Sessions::new(store);

            let mut cookie = None;
            let mut insert = async |name: usize| {
                let name = name.to_string();
                let value = "x".repeat(1_000);
                sessions
                    .run(&mut cookie, async |session| {
                        session.insert(&name, &value).await
                    })
                    .await
            };
            insert(0).await.unwrap();
            for name in 1..20 {
                let _ = insert(name).await;
            }
            let refused = insert(20).await.unwrap_err();
            assert_matches!(
                &refused, SessionError::Store(error) if error.kind() == ErrorKind::TooLarge
            );
        }
    }
}

#[test]
fn a_feed_takes_any_capacity() {
    for capacity in [0, usize::MAX] {
        drop(FeedPublisher::new(capacity));
    }
}

#[tokio::test]
async fn in_a_cluster() {
    let bounds = Bounds {
        session_bytes: Bounds::default().session_bytes,
        ..UNBOUNDED
    };
    let [node, _other] = cluster::nodes(&Authority::new(), |builder| {
        builder
            .timeout(Duration::MAX)
            .ticket_lifetime(Duration::MAX)
            .max_skew(Duration::MAX)
            .forget_after(Duration::MAX)
            .max_sessions(usize::MAX)
            .max_bytes(usize::MAX)
            .bounds(bounds)
    })
    .await;
    serves_a_user(Arc::new(node)).await;
}
