//! The event stream of the live panel.

use std::time::Duration;

use reqwest::{Response, StatusCode};
use serde_json::json;

use crate::support::{Client, Server};

/// An open panel, with the text it has received so far.
struct Panel {
    response: Response,
    text: String,
}

impl Panel {
    async fn open(client: &Client) -> Self {
        let response = client.fetch("/live").await;
        assert_eq!(response.status(), StatusCode::OK);
        assert_eq!(response.headers()["content-type"], "text/event-stream");
        let text = String::new();
        Self { response, text }
    }

    /// Reads the stream until the panel has received `what`. The client's timeout ends the wait.
    async fn is_told(&mut self, what: &str) {
        while !self.text.contains(what) {
            let chunk = self
                .response
                .chunk()
                .await
                .unwrap()
                .unwrap_or_else(|| panic!("never told {what:?}: {}", self.text));
            self.text.push_str(&String::from_utf8_lossy(&chunk));
        }
    }

    async fn ends(&mut self) {
        while let Some(chunk) = self.response.chunk().await.unwrap() {
            self.text.push_str(&String::from_utf8_lossy(&chunk));
        }
    }
}

#[tokio::test]
async fn a_panel_receives_events_until_the_session_ends() {
    let flags = ["--insecure-cookies", "--lab", "--renew-every", "1s"];
    let server = Server::start(&flags);
    let client = server.signed_in("alice").await;
    let mut panel = Panel::open(&client).await;
    client.write("tea", &json!("<i>sencha</i>")).await;
    panel
        .is_told("event: happened\ndata: Its entries have changed")
        .await;
    panel.is_told("&lt;i&gt;sencha&lt;/i&gt;").await;
    panel.is_told("The store's feed").await;
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    client.id().await;
    panel.is_told("Its secret was rotated").await;
    // After a requested renewal, the cookie that opened the panel is refused. The new cookie opens
    // the next panel.
    client.call("/api/lab/renew").await;
    panel.ends().await;
    assert!(!panel.text.contains("event: ended"), "{}", panel.text);
    let mut panel = Panel::open(&client).await;
    let other = server.signed_in("alice").await;
    panel.is_told("You signed in on another device").await;
    other.call("/api/sign-out-everywhere").await;
    panel.is_told("event: ended").await;
    panel.ends().await;
    assert!(
        !panel.text.contains("session:"),
        "nothing reserved is shown"
    );
}

#[tokio::test]
async fn a_panel_receives_no_events_of_other_users() {
    let server = Server::lab();
    let (alice, bob) = (server.client(), server.client());
    alice.sign_in("alice").await;
    // The cookie is presented for the first time here, so that the event is over before a panel is
    // open.
    alice.id().await;
    let mut panel = Panel::open(&alice).await;
    bob.sign_in("bob").await;
    bob.write("secret", &json!(1)).await;
    bob.call("/api/lab/renew").await;
    bob.call("/api/sign-out").await;
    alice.call("/api/sign-out").await;
    panel.ends().await;
    assert_eq!(
        panel.text.matches("event: happened").count(),
        0,
        "{}",
        panel.text
    );
    assert!(!panel.text.contains("secret"));
}

#[tokio::test]
async fn without_a_session_there_is_no_stream() {
    let server = Server::lab();
    let response = server.client().fetch("/live").await;
    assert_eq!(response.status(), StatusCode::NO_CONTENT);
}

#[tokio::test]
async fn a_stream_ends_with_the_cookie_that_opened_it() {
    let server = Server::lab();
    let victim = server.signed_in("alice").await;
    victim.id().await;
    let thief = victim.copy();
    let stolen = thief.fetch("/live").await;
    assert_eq!(stolen.status(), StatusCode::OK);
    victim.call("/api/sign-out-others").await;
    victim.write("private", &json!("for alice alone")).await;

    let seen = stolen.text().await.unwrap();
    assert!(!seen.contains("alone"), "{seen}");
    let again = thief.fetch("/live").await;
    assert_eq!(again.status(), StatusCode::NO_CONTENT);
    let own = victim.fetch("/live").await;
    assert_eq!(own.status(), StatusCode::OK);
}

#[tokio::test]
async fn one_visitor_cannot_take_the_panels_of_all() {
    let server = Server::lab();
    let (greedy, other) = (server.client(), server.client());
    for client in [&greedy, &other] {
        client.write("n", &json!(1)).await;
    }
    let mut open = Vec::new();
    let refused = loop {
        assert!(open.len() < 10);
        let response = greedy.fetch("/live").await;
        if response.status() != StatusCode::OK {
            break response;
        }
        open.push(response);
    };
    assert_eq!(refused.status(), StatusCode::TOO_MANY_REQUESTS);
    let panel = other.fetch("/live").await;
    assert_eq!(panel.status(), StatusCode::OK);
    // Closing one panel makes room for another.
    open.pop();
    greedy.until_ok("/live").await;
}

mod timing {
    use super::*;

    #[tokio::test]
    #[ignore = "measures time: cargo xtask test --only timing"]
    async fn listening_keeps_no_session_alive() {
        let server = Server::start(&["--insecure-cookies", "--idle-timeout", "2s"]);
        let client = server.signed_in("alice").await;
        let mut panel = Panel::open(&client).await;
        panel.is_told("event: ended").await;
        assert_eq!(client.id().await, None);
    }
}
