//! A mobile API client: signs in to the demo and asks who it is, until it is signed out from
//! elsewhere. It survives killed servers and lost responses.
//!
//! `cargo run --bin phone http://127.0.0.1:3000`
//!
//! Start the demo first, with `cargo run -p demo`. To end the phone's session, sign in there as
//! alice with the password wonderland, and sign out everywhere.
//!
//! A copy needs these dependencies:
//!
//! ```toml
//! reqwest = { version = "0.13", features = ["form", "json"] }
//! serde_json = "1"
//! tokio = { version = "1", features = ["full"] }
//! ```

use std::time::Duration;

use reqwest::{Client, RequestBuilder, StatusCode};
use serde_json::{Value, json};

/// Sends a request until the application accepts or refuses it. Any other response, such as a
/// gateway's 429, is retried. All requests below are safe to repeat after a lost response.
async fn send(request: impl Fn() -> RequestBuilder) -> (StatusCode, Value) {
    loop {
        if let Ok(response) = request().send().await
            && let status = response.status()
            && matches!(status.as_u16(), 200 | 400 | 401)
            && let Ok(body) = response.json().await
        {
            return (status, body);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Signs in, and passes on each response until the phone is signed out.
pub(crate) async fn run(server: &str, on_response: impl Fn(&Value)) -> reqwest::Result<()> {
    let http = Client::builder().timeout(Duration::from_secs(2)).build()?;
    let alice = json!({ "user": "alice", "password": "wonderland" });
    let [sign_in, me, refresh] =
        ["token", "me", "token/refresh"].map(|path| format!("{server}/api/{path}"));
    let (_, mut tokens) = send(|| http.post(&sign_in).json(&alice)).await;

    loop {
        let token = |name| tokens.get(name).and_then(Value::as_str).unwrap_or_default();
        let (status, user) = send(|| http.get(&me).bearer_auth(token("access_token"))).await;
        if status == StatusCode::OK {
            on_response(&user);
            tokio::time::sleep(Duration::from_millis(200)).await;
            continue;
        }

        // The access token has expired, or the session has ended: a refresh shows which.
        let form =
            json!({ "grant_type": "refresh_token", "refresh_token": token("refresh_token") });
        let (status, next) = send(|| http.post(&refresh).form(&form)).await;
        match status {
            StatusCode::OK => tokens = next,
            StatusCode::BAD_REQUEST => return Ok(()),
            _ => tokio::time::sleep(Duration::from_secs(1)).await,
        }
    }
}

#[tokio::main]
async fn main() -> reqwest::Result<()> {
    let server = std::env::args().nth(1);
    let server = server.as_deref().unwrap_or("http://127.0.0.1:3000");

    run(server, |me| println!("I am {}", me["subject"])).await?;
    println!("I was signed out");
    Ok(())
}
