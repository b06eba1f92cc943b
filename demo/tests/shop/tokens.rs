//! Tokens over HTTP, as phones and other API clients use them, on one server and on two servers
//! that share a store.

// Included by path: the example is tested as it stands, and nothing can depend on a program.
#[allow(dead_code, reason = "its `main` is for people")]
#[path = "../../../examples/phone.rs"]
mod phone;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use reqwest::{Response, StatusCode};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::support::{Client, Server, eventually, host, json_of, set_cookies};

pub(crate) const SECRET: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";

/// Builds a form request as an API client sends it, without headers that show its origin.
pub(crate) async fn form(client: &Client, path: &str, body: &str) -> Response {
    let request = client
        .request(reqwest::Method::POST, path)
        .header("content-type", "application/x-www-form-urlencoded");
    request.body(body.to_owned()).send().await.unwrap()
}

pub(crate) async fn refresh(client: &Client, token: &Value) -> Response {
    let body = format!(
        "grant_type=refresh_token&refresh_token={}",
        token.as_str().unwrap()
    );
    form(client, "/api/token/refresh", &body).await
}

pub(crate) async fn sign_in(client: &Client) -> Value {
    let body = json!({ "user": "alice", "password": "wonderland" });
    let response = client.call_with("/api/token", &body).await;
    assert_eq!(response.status(), StatusCode::OK);
    assert!(set_cookies(&response).is_empty());
    assert_eq!(response.headers()["cache-control"], "no-store");
    json_of(response).await
}

pub(crate) async fn me(client: &Client, tokens: &Value) -> Response {
    let request = client
        .get("/api/me")
        .bearer_auth(tokens["access_token"].as_str().unwrap());
    request.send().await.unwrap()
}

/// SECURITY 68, 83.
#[tokio::test]
async fn a_phone_signs_in_calls_the_api_refreshes_and_signs_out() {
    let server = Server::lab();
    let phone = server.client();
    let wrong = json!({ "user": "alice", "password": "builder" });
    let wrong = phone.call_with("/api/token", &wrong).await;
    assert_eq!(wrong.status(), StatusCode::UNAUTHORIZED);

    let tokens = sign_in(&phone).await;
    assert_eq!(tokens["token_type"], "Bearer");
    assert!((479..=600).contains(&tokens["expires_in"].as_u64().unwrap()));
    let response = me(&phone, &tokens).await;
    assert!(set_cookies(&response).is_empty());
    let response = json_of(response).await;
    assert_eq!(response["subject"], "alice");
    assert_eq!(response["session"], response["claims"]["sid"]);
    assert!(response["expires_at"].is_u64());

    let missing = phone.fetch("/api/me").await;
    assert_eq!(missing.status(), StatusCode::UNAUTHORIZED);
    let challenges = missing.headers().get_all("www-authenticate");
    assert!(challenges.iter().any(|it| it == "Bearer"));
    // An invalid token is refused, even if a valid cookie comes with it.
    phone.sign_in("bob").await;
    let bad = json!({ "access_token": "a.b.c" });
    let refused = me(&phone, &bad).await;
    assert_eq!(refused.status(), StatusCode::UNAUTHORIZED);
    assert_eq!(
        refused.headers()["www-authenticate"],
        r#"Bearer error="invalid_token""#
    );
    let body = refused.text().await.unwrap();
    assert!(!body.contains("signature"), "{body}");

    let next = json_of(refresh(&phone, &tokens["refresh_token"]).await).await;
    assert_ne!(next["refresh_token"], tokens["refresh_token"]);
    let cookie = format!("refresh_token={}", next["refresh_token"].as_str().unwrap());
    phone.plant(&cookie);
    let by_cookie = form(&phone, "/api/token/refresh", "grant_type=refresh_token").await;
    assert_eq!(by_cookie.status(), StatusCode::BAD_REQUEST);
    assert_eq!(
        json_of(by_cookie).await,
        json!({ "error": "invalid_request" })
    );

    let body = format!("token={}", next["refresh_token"].as_str().unwrap());
    for _ in 0..2 {
        assert_eq!(
            form(&phone, "/api/token/revoke", &body).await.status(),
            StatusCode::OK
        );
    }
    assert_eq!(me(&phone, &next).await.status(), StatusCode::UNAUTHORIZED);
    let over = refresh(&phone, &next["refresh_token"]).await;
    assert_eq!(over.status(), StatusCode::BAD_REQUEST);
    assert_eq!(json_of(over).await, json!({ "error": "invalid_grant" }));
}

/// SECURITY 82.
#[tokio::test]
async fn users_can_introspect_only_their_own_tokens() {
    let server = Server::lab();
    let tokens = sign_in(&server.client()).await;
    let body = format!("token={}", tokens["access_token"].as_str().unwrap());
    let anonymous = form(&server.client(), "/api/token/introspect", &body).await;
    assert_eq!(anonymous.status(), StatusCode::UNAUTHORIZED);
    let (alice, bob) = (server.client(), server.client());
    alice.sign_in("alice").await;
    bob.sign_in("bob").await;
    let told = json_of(form(&alice, "/api/token/introspect", &body).await).await;
    assert_eq!(
        (&told["active"], &told["sub"]),
        (&json!(true), &json!("alice"))
    );
    let told = json_of(form(&bob, "/api/token/introspect", &body).await).await;
    assert_eq!(told, json!({ "active": false }));
}

#[tokio::test]
async fn a_page_gets_an_access_token_for_its_cookie() {
    let server = Server::lab();
    let page = server.client();
    let nobody = form(&page, "/api/token", "").await;
    assert_eq!(nobody.status(), StatusCode::UNAUTHORIZED);
    page.sign_in("alice").await;
    let tokens = json_of(form(&page, "/api/token", "").await).await;
    assert_eq!(tokens.get("refresh_token"), None);
    assert_eq!(me(&server.client(), &tokens).await.status(), StatusCode::OK);
    // A stolen access token gets no further one.
    let thief = server.client().form("/api/token", "");
    let stolen = tokens["access_token"].as_str().unwrap();
    let refused = thief.bearer_auth(stolen).send().await.unwrap();
    assert_eq!(refused.status(), StatusCode::UNAUTHORIZED);
    let out = page.call("/api/sign-out").await;
    assert!(out.status().is_success());
    assert_eq!(
        me(&server.client(), &tokens).await.status(),
        StatusCode::UNAUTHORIZED
    );
}

#[tokio::test]
async fn phones_and_browsers_share_one_list_and_one_limit() {
    let server = Server::start(&["--insecure-cookies", "--max-sessions", "2"]);
    let browser = server.signed_in("alice").await;
    let phone = sign_in(&server.client()).await;
    assert_eq!(me(&browser, &phone).await.status(), StatusCode::OK);
    assert_eq!(browser.devices().await.len(), 2);
    let list = server
        .client()
        .get("/api/devices")
        .bearer_auth(phone["access_token"].as_str().unwrap());
    let list = json_of(list.send().await.unwrap()).await;
    let own: Vec<_> = list
        .as_array()
        .unwrap()
        .iter()
        .filter(|it| it["current"] == true)
        .collect();
    assert_eq!(own.len(), 1);
    // This is the third device. The browser was the first, so its session is evicted.
    let tablet = sign_in(&server.client()).await;
    assert_eq!(browser.subject().await, None);
    // The phone signs the tablet out, on the route that replaces its own tokens.
    let body = json!({ "password": "wonderland", "refresh_token": phone["refresh_token"] });
    let others = async |path: &str| {
        let request = server.client().post(path, &body);
        let request = request.bearer_auth(phone["access_token"].as_str().unwrap());
        request.send().await.unwrap()
    };
    assert_eq!(others("/api/sign-out-others").await.status(), 400);
    let phone = json_of(others("/api/token/sign-out-others").await).await;
    assert_eq!(
        me(&browser, &tablet).await.status(),
        StatusCode::UNAUTHORIZED
    );
    assert_eq!(me(&browser, &phone).await.status(), StatusCode::OK);
}

#[tokio::test]
async fn a_phone_signs_out_other_devices_and_the_copies_of_its_tokens() {
    let server = Server::lab();
    let phone = server.client();
    let (tablet, copied) = (sign_in(&phone).await, sign_in(&phone).await);
    let sign_out_others = async |password: &str| {
        let body = json!({ "password": password, "refresh_token": copied["refresh_token"] });
        let request = phone
            .post("/api/token/sign-out-others", &body)
            .bearer_auth(copied["access_token"].as_str().unwrap());
        request.send().await.unwrap()
    };
    assert_eq!(sign_out_others("guessed").await.status(), 401);
    let renewed = json_of(sign_out_others("wonderland").await).await;
    for (tokens, expected) in [
        (&tablet, [401, 400]),
        (&copied, [401, 400]),
        (&renewed, [200, 200]),
    ] {
        let asked = me(&phone, tokens).await.status();
        let refreshed = refresh(&phone, &tokens["refresh_token"]).await.status();
        assert_eq!([asked, refreshed], expected);
    }
}

/// Starts two servers that share a store and a token secret.
async fn two_servers(store: &str, more: &[&str]) {
    let flags = [
        &[
            "--insecure-cookies",
            "--store",
            store,
            "--token-secret",
            SECRET,
        ],
        more,
    ]
    .concat();
    let servers = [Server::start(&flags), Server::start(&flags)];
    let clients = [servers[0].client(), servers[1].client()];
    let first = sign_in(&clients[0]).await;
    let trades = (0..50).map(|number| {
        let (client, token) = (clients[number % 2].clone(), first["refresh_token"].clone());
        tokio::spawn(async move { json_of(refresh(&client, &token).await).await })
    });
    let trades: Vec<_> = trades.collect();
    let mut successors = BTreeSet::new();
    let mut second = Value::Null;
    for trade in trades {
        second = trade.await.unwrap();
        successors.insert(
            second["refresh_token"]
                .as_str()
                .expect("a successor")
                .to_owned(),
        );
    }
    assert_eq!(successors.len(), 1);

    let third = json_of(refresh(&clients[1], &second["refresh_token"]).await).await;
    for client in &clients {
        assert_eq!(me(client, &third).await.status(), StatusCode::OK, "{third}");
    }
    // For this server, the window of every token is over.
    let strict = Server::start(&[&flags[..], &["--token-window", "0s"]].concat());
    let reused = refresh(&strict.client(), &first["refresh_token"]).await;
    assert_eq!(json_of(reused).await, json!({ "error": "invalid_grant" }));
    assert_eq!(
        me(&strict.client(), &third).await.status(),
        StatusCode::UNAUTHORIZED
    );
    if more.is_empty() {
        assert_eq!(
            me(&clients[1], &third).await.status(),
            StatusCode::UNAUTHORIZED
        );
    } else {
        eventually("the other server refuses it", async || {
            me(&clients[1], &third).await.status() == StatusCode::UNAUTHORIZED
        })
        .await;
    }
    assert_eq!(
        refresh(&clients[1], &third["refresh_token"]).await.status(),
        StatusCode::BAD_REQUEST
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reuse_ends_the_session_on_two_servers_over_redis() {
    let url = test_servers::redis().url();
    two_servers(url, &[]).await;
    two_servers(url, &["--cache", "1s"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reuse_ends_the_session_on_two_servers_over_postgres() {
    let url = test_servers::postgres().url();
    two_servers(url, &[]).await;
    two_servers(url, &["--cache", "1s"]).await;
}

/// Starts a proxy that passes on one request per connection. Of three responses to refreshes, it
/// loses one and replaces one by a 429.
///
/// It must tell HTTP messages apart, which `test_support::relay` cannot.
async fn lossy(server: &str, refreshes: Arc<AtomicUsize>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let server = server.replace("http://", "");
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let (server, refreshes) = (server.clone(), Arc::clone(&refreshes));
            tokio::spawn(async move { pass_on(client, &server, &refreshes).await });
        }
    });
    format!("http://{address}")
}

async fn pass_on(mut client: TcpStream, server: &str, refreshes: &AtomicUsize) -> Option<()> {
    let mut request = Vec::new();
    let head = loop {
        client
            .read_buf(&mut request)
            .await
            .ok()
            .filter(|len| *len > 0)?;
        if let Some(end) = request.windows(4).position(|bytes| bytes == b"\r\n\r\n") {
            break String::from_utf8_lossy(&request[..end + 4]).to_lowercase();
        }
    };
    let len = head
        .lines()
        .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    while request.len() < head.len() + len.unwrap_or(0) {
        client
            .read_buf(&mut request)
            .await
            .ok()
            .filter(|len| *len > 0)?;
    }
    let line = request.windows(2).position(|bytes| bytes == b"\r\n")?;
    request.splice(line..line, *b"\r\nconnection: close");
    let mut upstream = TcpStream::connect(server).await.ok()?;
    upstream.write_all(&request).await.ok()?;
    let mut response = Vec::new();
    upstream.read_to_end(&mut response).await.ok()?;
    let is_refresh = head.starts_with("post /api/token/refresh");
    let limited = b"HTTP/1.1 429 Too Many Requests\r\nconnection: close\r\n\r\n{}";
    match is_refresh.then(|| refreshes.fetch_add(1, Ordering::Relaxed) % 3) {
        Some(0) => None,
        Some(1) => client.write_all(limited).await.ok(),
        _ => client.write_all(&response).await.ok(),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_phone_survives_a_killed_server_and_lost_responses_and_is_signed_out_from_a_browser() {
    // A store of its own, because the browser signs out all of alice's devices.
    let redis = test_servers::RedisServer::start(&[]);
    let (url, listen) = (redis.url(), format!("{}:3000", host()));
    let start = || {
        let flags = [
            "--listen",
            &listen,
            "--insecure-cookies",
            "--store",
            &url,
            "--token-secret",
            SECRET,
        ];
        let flags = [&flags[..], &["--token-life", "2s"]].concat();
        Server::start_in(std::path::Path::new("."), &flags)
    };
    let mut server = start();
    let heard = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&heard);
    let refreshes = Arc::new(AtomicUsize::new(0));
    let through = lossy(&server.base, Arc::clone(&refreshes)).await;
    let phone = tokio::spawn(async move {
        phone::run(&through, |me| {
            assert_eq!(me["subject"], "alice");
            counted.fetch_add(1, Ordering::Relaxed);
        })
        .await
    });
    let hears_more = async || {
        // Two refreshes that fail and their repetition, and then a response.
        for (what, counter, more) in [
            ("it refreshes", &refreshes, 3),
            ("it is answered", &heard, 1),
        ] {
            let before = counter.load(Ordering::Relaxed);
            eventually(what, async || {
                assert!(!phone.is_finished(), "the phone is signed out");
                counter.load(Ordering::Relaxed) >= before + more
            })
            .await;
        }
    };
    hears_more().await;
    server.kill();
    let server = start();
    hears_more().await;

    let browser = server.signed_in("alice").await;
    let devices = browser.devices().await;
    for device in devices.iter().filter(|device| device["current"] == false) {
        let out = browser.sign_out_device(device["id"].as_str().unwrap());
        assert!(out.await.status().is_success());
    }
    // Only a response that was under way still arrives.
    let answered = heard.load(Ordering::Relaxed);
    let told = tokio::time::timeout(crate::support::LIMIT, phone).await;
    told.expect("the phone is signed out").unwrap().unwrap();
    assert!(heard.load(Ordering::Relaxed) <= answered + 1);
}
