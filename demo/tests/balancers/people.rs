//! The people who use the application, and what they see.

use futures_util::future::join_all;
use reqwest::StatusCode;

use crate::support::{Client, json_of, pair, set_cookies};

/// The number of people who use the application through one balancer.
pub(crate) const PEOPLE: usize = 30;

/// A response to a request for the session.
#[derive(Debug)]
pub(crate) struct Seen {
    /// The server that answered.
    pub(crate) server: String,
    pub(crate) is_signed_in: bool,
    /// The cookies that the response sets, without their attributes.
    pub(crate) cookies: Vec<String>,
}

pub(crate) async fn look(client: &Client) -> Seen {
    look_with(client, None).await
}

pub(crate) async fn look_with(client: &Client, cookies: Option<&str>) -> Seen {
    let mut request = client
        .get("/api/session")
        .header("sec-fetch-mode", "navigate");
    if let Some(cookies) = cookies {
        request = request.header("cookie", cookies);
    }
    let response = request.send().await.unwrap();
    assert_eq!(response.status(), StatusCode::OK, "{response:?}");
    let cookies = set_cookies(&response);
    let cookies = cookies.iter().map(|it| pair(it).to_owned()).collect();
    let session = json_of(response).await;
    Seen {
        server: session["node"].as_str().unwrap().to_owned(),
        is_signed_in: session["subject"] == "alice",
        cookies,
    }
}

/// Lets everybody look at their session once, in a random order: people in turn over three servers
/// would look sticky without being so. The responses are in the order of the people.
pub(crate) async fn round(people: &[Client]) -> Vec<Seen> {
    let mut order: Vec<_> = people.iter().enumerate().collect();
    fastrand::shuffle(&mut order);
    let looks = order
        .into_iter()
        .map(async |(index, client)| (index, look(client).await));
    let mut seen = join_all(looks).await;
    seen.sort_by_key(|(index, _)| *index);
    seen.into_iter().map(|(_, seen)| seen).collect()
}

pub(crate) async fn sign_in(client: &Client) {
    client.sign_in("alice").await;
}

/// Returns a cookie that a client has.
pub(crate) fn cookie(client: &Client, name: &str) -> Option<String> {
    let cookies = client.cookie()?;
    let mut pairs = cookies.split("; ").filter_map(|pair| pair.split_once('='));
    pairs.find_map(|(known, value)| (known == name).then(|| value.to_owned()))
}

/// Returns the server that a client's cookie names.
pub(crate) fn home(client: &Client) -> String {
    cookie(client, "node").expect("a label")
}

pub(crate) fn signed_in(seen: &[Seen]) -> usize {
    seen.iter().filter(|seen| seen.is_signed_in).count()
}

/// Returns the people whose cookie names this server.
pub(crate) fn living_at(people: &[Client], server: &str) -> Vec<Client> {
    let at = people.iter().filter(|client| home(client) == server);
    at.cloned().collect()
}

/// Checks that everybody is signed in, at the server that their cookie names.
pub(crate) async fn all_are_at_home(people: &[Client]) {
    for (client, seen) in people.iter().zip(round(people).await) {
        assert!(seen.is_signed_in, "{seen:?}");
        assert_eq!(seen.server, home(client));
        assert_eq!(seen.cookies, [""; 0]);
    }
}
