//! Warnings about the set-up. Other tests would write them too, so this is a program of its own.

#![cfg(test)]

use session_core::store::{SessionStore as _, Sharding};
use store_layers::{Connecting, Encrypted, EncryptedBuilder, EncryptionKey};
use store_memory::MemoryStore;
use test_support::log::{Level, Log};

const KEY: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";

fn builder(sharding: Sharding) -> EncryptedBuilder<MemoryStore> {
    let store = MemoryStore::builder().sharding(sharding).build();
    Encrypted::builder(store, EncryptionKey::parse(KEY).unwrap())
}

fn log_of(builder: EncryptedBuilder<MemoryStore>) -> String {
    logged(|| drop(builder.build()))
}

fn logged(work: impl FnOnce()) -> String {
    Log::capture_at(Level::INFO);
    work();
    Log::take()
}

#[test]
fn hidden_users_whom_session_ids_reveal_are_reported() {
    assert_eq!(log_of(builder(Sharding::default())), "");
    assert_eq!(log_of(builder(Sharding::keyed(&[7; 32])).hide_users()), "");

    let log = log_of(builder(Sharding::default()).hide_users());
    assert_eq!(log.matches("`Sharding::keyed`").count(), 1, "{log}");
}

#[tokio::test]
async fn hidden_users_of_a_store_that_opens_later_are_reported_once_it_is_open() {
    for (sharding, warnings) in [(Sharding::default(), 1), (Sharding::keyed(&[7; 32]), 0)] {
        let source = MemoryStore::builder().sharding(sharding).build();
        let late = Connecting::start("memory", move || std::future::ready(Ok(source.clone())));
        let builder = Encrypted::builder(late.clone(), EncryptionKey::parse(KEY).unwrap());
        let mut store = None;
        assert_eq!(logged(|| store = Some(builder.hide_users().build())), "");

        while late.opened().is_none() {
            tokio::task::yield_now().await;
        }
        let store = store.unwrap();
        let log = logged(|| {
            store.facts();
            store.facts();
        });
        assert_eq!(log.matches("`hide_users`").count(), warnings, "{log}");
    }
}
