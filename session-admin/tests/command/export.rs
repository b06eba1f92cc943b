//! `export_user`, which an application calls instead of the command.

use serde_json::json;
use session_admin::export_user;
use session_core::Sessions;
use store_layers::{Encrypted, EncryptionKey};
use store_memory::MemoryStore;

use crate::support::{fill, run, sign_in};

#[tokio::test(flavor = "multi_thread")]
async fn an_application_exports_what_the_command_prints() {
    let folder = tempfile::tempdir().unwrap();
    let store = format!("sqlite:{}", folder.path().join("a.db").display());
    let sessions = Sessions::new(store_url::open(&store).await.unwrap());
    fill(&sessions).await;
    let alice = sign_in(&sessions, "alice").await;
    let csrf_token = alice.csrf_token().await.unwrap();
    alice.save().await.unwrap();

    let exported = json!(export_user(&sessions, "alice").await.unwrap());
    let printed = run(&store, &["export", "--user", "alice"]).json();
    assert_eq!(printed.len(), 3);
    assert_eq!(exported, json!(printed));

    let text = exported.to_string();
    assert!(text.contains("a book") && !text.contains(&csrf_token));
    assert!(export_user(&sessions, "carol").await.unwrap().is_empty());
}

#[tokio::test]
async fn an_application_exports_no_ciphertext() {
    let store = MemoryStore::new();
    let key = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
    let key = EncryptionKey::parse(key).unwrap();
    let with_key = Sessions::new(Encrypted::builder(store.clone(), key).build());
    fill(&with_key).await;

    let exported = json!(export_user(&with_key, "bob").await.unwrap());
    assert_eq!(exported[0]["contents"], json!({"cart": ["a book"]}));
    assert!(export_user(&Sessions::new(store), "bob").await.is_err());
}
