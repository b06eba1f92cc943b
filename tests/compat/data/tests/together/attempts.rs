//! Servers of a release and of today share their counts of attempts, and take none for a session.

use std::path::Path;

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
        old.signed_in("alice").await.sign_out().await;
        assert_eq!(guess(&new).await, 429, "{store}");

        drop((old, new, counter));
        place.remove().await.unwrap();
    }
}

/// Sends guesses to both servers at once, and returns how many were verified.
async fn verified(
    [old, new]: &mut [LinkServer; 2],
    sent: usize,
    guess: impl Fn(usize) -> String,
) -> usize {
    let mut verified = 0;
    for number in (0..sent).step_by(2) {
        let [first, second] = [number, number + 1].map(&guess);
        let replies = tokio::join!(old.send("guess", &first), new.send("guess", &second));
        verified += usize::from(replies.0 == "verified") + usize::from(replies.1 == "verified");
    }
    verified
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_of_two_releases_keep_the_limits_exact() {
    let today = Path::new(env!("CARGO_BIN_EXE_link-server"));
    let released = tokio::task::block_in_place(|| server_of(LAST_RELEASE));

    for store in STORES {
        let place = Place::new(store).await.unwrap();
        let url = url_of(store, &place);

        // The old server makes the salt, whose record the new one then replaces.
        let mut old = LinkServer::start(&released, &[&url]);
        assert_eq!(old.send("guess", "192.0.2.1 alice").await, "verified");
        let mut servers = [old, LinkServer::start(today, &[&url])];

        let of_one = |_| "192.0.2.1 alice".to_owned();
        assert_eq!(verified(&mut servers, 20, of_one).await, 9, "{store}");
        let of_many = |number| format!("198.51.100.{number} bob");
        assert_eq!(verified(&mut servers, 40, of_many).await, 30, "{store}");
        let at_many = |number| format!("192.0.2.2 user {number}");
        assert_eq!(verified(&mut servers, 620, at_many).await, 300, "{store}");

        // After a rollback, too.
        let mut old = LinkServer::start(&released, &[&url]);
        assert_eq!(old.send("guess", "192.0.2.1 alice").await, "refused");

        drop((old, servers));
        place.remove().await.unwrap();
    }
}
