//! A server of a release runs beside one that counts attempts, and takes no count for a session.

use compat_data::LAST_RELEASE;
use compat_data::stored::{Place, STORES};
use serde_json::json;

use crate::links::{LinkServer, server_of};
use crate::support::Server;
use crate::{Start, released_demo, url_of};

async fn guess(server: &Server) -> u16 {
    let body = json!({ "user": "bob", "password": "a guess" });
    let response = server.client().call_with("/api/sign-in", &body).await;
    response.status().as_u16()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_of_a_release_neither_lists_nor_counts_the_records_of_attempts() {
    let demo = tokio::task::block_in_place(released_demo);
    let link_server = tokio::task::block_in_place(|| server_of(LAST_RELEASE));

    for store in STORES {
        let place = Place::new(store).await.unwrap();
        let url = url_of(store, &place);
        let start = Start {
            old: demo.clone(),
            urls: [url.clone(), url.clone()],
            place: tempfile::tempdir().unwrap(),
        };

        let new = start.new_server();
        let alice = new.signed_in("alice").await;
        for _ in 0..10 {
            assert_eq!(guess(&new).await, 401, "{store}");
        }

        let old = start.old_server();
        assert_eq!(alice.at(&old).devices().await.len(), 1, "{store}");
        let mut counter = LinkServer::start(&link_server, &[&url]);
        assert_eq!(counter.send("count", "sessions").await, "1", "{store}");

        // It leaves them alone, too.
        old.signed_in("bob").await.sign_out().await;
        assert_eq!(guess(&new).await, 429, "{store}");

        drop((old, new, counter));
        place.remove().await.unwrap();
    }
}
