//! A browser takes turns between two releases, of which only one may know its spare cookies.

use compat_data::stored::Place;
use serde_json::json;

use crate::support::{Client, Server};
use crate::{Start, released_demo, url_of};

fn browser(server: &Server) -> Client {
    let options = reqwest::Client::builder().user_agent("Mozilla/5.0");
    Client::with(&server.base, options)
}

async fn sign_in(client: Client, user: &str) {
    let body = json!({ "user": user });
    let response = client.call_with("/api/lab/sign-in", &body).await;
    assert_eq!(response.status(), 200);
}

/// Each bit of `turns` chooses the server of one step.
async fn visit(servers: &[Server; 2], turns: usize) {
    let browser = browser(&servers[0]);
    let at = |step: usize| browser.at(&servers[turns >> step & 1]);
    let sees = async |user: Option<&str>, cart: Option<u32>| {
        for step in [0, 4] {
            let session = at(step).session().await;
            assert_eq!(session["subject"], json!(user), "turns {turns:b}");
            assert_eq!(session["entries"]["cart"], json!(cart), "turns {turns:b}");
        }
    };

    at(0).write("cart", &json!(1)).await;
    sign_in(at(1), "alice").await;
    sees(Some("alice"), Some(1)).await;

    sign_in(at(2), "bob").await;
    sees(Some("bob"), None).await;

    // A spare that the earlier release has left behind must not bring the user back.
    at(3).sign_out().await;
    at(4).write("cart", &json!(2)).await;
    sees(None, Some(2)).await;

    browser.at(&servers[1]).session().await;
    let cookies = browser.cookie().unwrap();
    assert!(cookies.split("; ").count() <= 2, "turns {turns:b}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_may_meet_either_release_at_any_step() {
    let old = tokio::task::block_in_place(released_demo);
    let store = Place::new("sqlite").await.unwrap();
    let urls = [0; 2].map(|_| url_of("sqlite", &store));
    let place = tempfile::tempdir().unwrap();
    let start = Start { old, urls, place };

    let servers = [start.old_server(), start.new_server()];
    for turns in 0..32 {
        visit(&servers, turns).await;
    }
    store.remove().await.unwrap();
}
