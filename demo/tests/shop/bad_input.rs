//! Bad input: each request gets an error that names the mistake, and the session does not change.

use std::io::{Read, Write};

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use crate::support::{Client, HTML, Server, problem, set_cookies};

/// Returns a server, a client whose session has some content, and that session as it is shown.
async fn a_session() -> (Server, Client, Value) {
    let server = Server::lab();
    let client = server.signed_in("alice").await;
    client.write("kept", &json!([1, {"two": "drei"}])).await;
    let session = client.session().await;
    (server, client, session)
}

async fn is_unchanged(mut server: Server, client: &Client, before: &Value) {
    let after = client.session().await;
    for field in ["id", "subject", "entries", "deadline"] {
        assert_eq!(after[field], before[field]);
    }
    assert!(server.is_running());
    assert!(!server.log().contains("panicked"), "{}", server.log());
}

fn put(client: &Client, name: &str, body: impl Into<reqwest::Body>) -> reqwest::RequestBuilder {
    client
        .request(Method::PUT, &format!("/api/session/entries/{name}"))
        .header("content-type", "application/json")
        .body(body)
}

#[tokio::test]
async fn invalid_json_is_refused() {
    let (server, client, before) = a_session().await;
    let deep = "[".repeat(50_000);
    let bad: Vec<&[u8]> = vec![
        b"",
        b" ",
        b"{",
        b"[1,]",
        b"nul",
        b"01",
        b"1 2",
        b"'a'",
        b"NaN",
        b"Infinity",
        b"{\"a\":1,}",
        b"\"\x01\"",
        b"\"\\x\"",
        b"\"unclosed",
        b"\xff\xfe",
        b"\"\xc3\x28\"",
        b"\"\xed\xa0\x80\"",
        b"\"\xf8\x88\x80\x80\x80\"",
        b"\x00",
        b"1\x00",
        b"\xef\xbb\xbf1",
        deep.as_bytes(),
    ];
    for body in bad {
        let shown = String::from_utf8_lossy(&body[..body.len().min(20)]).into_owned();
        let response = put(&client, "n", body.to_vec()).send().await.unwrap();
        assert_eq!(set_cookies(&response), [""; 0]);
        assert_eq!(problem(response, 400).await, "bad-json", "{shown:?}");
        if body.iter().all(u8::is_ascii_whitespace) {
            continue;
        }
        for path in [
            "/api/sign-in",
            "/api/slow",
            "/api/session/entries/n/increment",
            "/api/lab/store-fault",
        ] {
            let response = client
                .request(Method::POST, path)
                .header("content-type", "application/json")
                .body(body.to_vec())
                .send()
                .await
                .unwrap();
            assert_eq!(problem(response, 400).await, "bad-json", "{path} {shown:?}");
        }
    }
    is_unchanged(server, &client, &before).await;
}

#[tokio::test]
async fn json_of_another_shape_is_refused() {
    let (server, client, before) = a_session().await;
    let bad = [
        ("/api/sign-in", json!({"user": "alice"})),
        ("/api/sign-in", json!({"user": 1, "password": 2})),
        (
            "/api/sign-in",
            json!({"user": "alice", "password": "wonderland", "remember": "yes"}),
        ),
        (
            "/api/sign-in",
            json!({"user": "alice", "password": "wonderland", "id": "x"}),
        ),
        ("/api/sign-in", json!([])),
        ("/api/slow", json!({"ms": -1, "name": "a", "value": 1})),
        ("/api/slow", json!({"ms": 1e300, "name": "a", "value": 1})),
        ("/api/slow", json!({"ms": 1, "name": "a"})),
        ("/api/slow", json!({"ms": 1, "name": null, "value": 1})),
        ("/api/session/entries/n/increment", json!({"by": 1.5})),
        ("/api/session/entries/n/increment", json!({"by": "1"})),
        ("/api/session/entries/n/increment", json!({"by": 1e30})),
        ("/api/session/entries/n/increment", json!({"hold_ms": -5})),
        ("/api/lab/store-fault", json!({"kind": "fire", "ms": 1})),
        ("/api/lab/lose-response", json!({"after": "lunch"})),
    ];
    for (path, body) in bad {
        let response = client.call_with(path, &body).await;
        assert_eq!(problem(response, 400).await, "bad-json", "{path} {body}");
    }
    let out_of_bounds = [
        ("/api/slow", json!({"ms": 10_001, "name": "a", "value": 1})),
        (
            "/api/slow",
            json!({"ms": u64::MAX, "name": "a", "value": 1}),
        ),
        (
            "/api/session/entries/n/increment",
            json!({"hold_ms": 3_600_000}),
        ),
        (
            "/api/lab/store-fault",
            json!({"kind": "hang", "ms": 60_001}),
        ),
    ];
    for (path, body) in out_of_bounds {
        let response = client.call_with(path, &body).await;
        assert_eq!(
            problem(response, 400).await,
            "out-of-bounds",
            "{path} {body}"
        );
    }
    let path = "/api/session/entries/kept/increment";
    let response = client.call(path).await;
    assert_eq!(problem(response, 422).await, "not-a-number");
    is_unchanged(server, &client, &before).await;
}

#[tokio::test]
async fn numbers_that_would_overflow_stay_at_the_end_of_their_range() {
    let server = Server::lab();
    let client = server.client();
    client.write("n", &json!(i64::MAX)).await;
    let path = "/api/session/entries/n/increment";
    for by in [1, i64::MAX] {
        let response = client.call_with(path, &json!({"by": by})).await;
        assert_eq!(response.status(), StatusCode::OK);
    }
    assert_eq!(client.entry("n").await, i64::MAX);
}

#[tokio::test]
async fn a_body_without_the_json_content_type_is_refused() {
    let (server, client, before) = a_session().await;
    for kind in [
        "text/plain",
        "application/x-www-form-urlencoded",
        "application/jsonp",
        "garbage",
    ] {
        let request = client
            .request(Method::PUT, "/api/session/entries/n")
            .header("content-type", kind)
            .body("1");
        // From the application's own pages, the request has the wrong content type. From an API
        // client, nothing shows that the sender is an API client.
        let own = request
            .try_clone()
            .unwrap()
            .header("sec-fetch-site", "same-origin");
        assert_eq!(
            problem(own.send().await.unwrap(), 415).await,
            "unsupported-media-type"
        );
        assert_eq!(
            problem(request.send().await.unwrap(), 403).await,
            "cross-origin"
        );
    }
    is_unchanged(server, &client, &before).await;
}

/// SECURITY 43.
#[tokio::test]
async fn a_value_of_one_mebibyte_is_kept_and_a_longer_one_is_refused() {
    let (server, client, before) = a_session().await;
    let text = |len: usize| format!("\"{}\"", "x".repeat(len - 2));
    for len in [(1 << 20) + 1, (1 << 20) + (4 << 10), 2 << 20, 6 << 20] {
        let response = put(&client, "big", text(len)).send().await.unwrap();
        assert_eq!(problem(response, 413).await, "too-large", "{len}");
    }
    let response = client
        .call_with(
            "/api/sign-in",
            &json!({"user": "alice", "password": text(1 << 20)}),
        )
        .await;
    assert_eq!(problem(response, 413).await, "too-large");
    let response = put(&client, "big", text(1 << 20)).send().await.unwrap();
    assert_eq!(response.status(), StatusCode::NO_CONTENT);
    assert_eq!(
        client.entry("big").await.as_str().unwrap().len(),
        (1 << 20) - 2
    );
    // Three more values do not fit: names and values together may take up to 4 MiB.
    let mut statuses = Vec::new();
    for name in ["big-2", "big-3", "big-4"] {
        let response = put(&client, name, text(1 << 20)).send().await.unwrap();
        statuses.push(response.status().as_u16());
    }
    assert_eq!(statuses, [204, 204, 413]);
    for name in ["big", "big-2", "big-3"] {
        let gone = client.delete(&format!("/api/session/entries/{name}"));
        assert_eq!(gone.send().await.unwrap().status(), StatusCode::NO_CONTENT);
    }
    is_unchanged(server, &client, &before).await;
}

/// SECURITY 43.
#[tokio::test]
async fn of_many_entries_written_at_once_those_beyond_the_bound_are_refused() {
    let (_server, client, _) = a_session().await;
    let mut tasks = Vec::new();
    for worker in 0..20 {
        let client = client.clone();
        tasks.push(tokio::spawn(async move {
            let (mut kept, mut refused) = (0, 0);
            for number in 0..60 {
                let name = format!("entry-{worker}-{number}");
                let response = put(&client, &name, "1").send().await.unwrap();
                match response.status() {
                    StatusCode::NO_CONTENT => kept += 1,
                    _ => {
                        assert_eq!(problem(response, 413).await, "too-large");
                        refused += 1;
                    }
                }
            }
            (kept, refused)
        }));
    }
    let (mut kept, mut refused) = (0, 0);
    for task in tasks {
        let counted = task.await.unwrap();
        kept += counted.0;
        refused += counted.1;
    }
    assert_eq!(kept + refused, 1_200);
    let entries = client.session().await["entries"].clone();
    assert_eq!(entries.as_object().unwrap().len(), kept + 1);
    assert_eq!(entries["kept"], json!([1, {"two": "drei"}]));
    assert!((1_000..=1_024).contains(&kept), "{kept}");
}

#[tokio::test]
async fn names_of_every_byte_are_kept_or_refused() {
    let (server, client, before) = a_session().await;
    for byte in 0..=255_u8 {
        let response = put(&client, &format!("a%{byte:02X}b"), "1")
            .send()
            .await
            .unwrap();
        match byte {
            0 => assert_eq!(problem(response, 400).await, "name"),
            1..=0x7f => {
                assert_eq!(response.status(), StatusCode::NO_CONTENT, "{byte:#x}");
                let name = format!("a{}b", char::from(byte));
                assert_eq!(client.entry(&name).await, 1, "{byte:#x}");
                let path = format!("/api/session/entries/a%{byte:02X}b");
                let gone = client.delete(&path).send().await.unwrap();
                assert_eq!(gone.status(), StatusCode::NO_CONTENT);
            }
            0x80.. => assert_eq!(problem(response, 400).await, "bad-request"),
        }
    }
    let long = "ä".repeat(127);
    let response = put(&client, &format!("{long}x"), "1").send().await.unwrap();
    assert_eq!(response.status(), StatusCode::NO_CONTENT, "255 bytes");
    let path = format!("/api/session/entries/{long}x");
    client.delete(&path).send().await.unwrap();
    for (name, kind) in [
        (format!("{long}xx"), "name"),
        ("x".repeat(10_000), "name"),
        ("session:csrf".to_owned(), "name"),
        ("session:ticket".to_owned(), "name"),
        ("session%3Alabels".to_owned(), "name"),
        ("%00".to_owned(), "name"),
        ("%C3%28".to_owned(), "bad-request"),
    ] {
        for request in [
            put(&client, &name, "1"),
            client.delete(&format!("/api/session/entries/{name}")),
            client.post(
                &format!("/api/session/entries/{name}/increment"),
                &json!({}),
            ),
        ] {
            let response = request.send().await.unwrap();
            assert_eq!(problem(response, 400).await, kind, "{name}");
        }
    }
    for name in ["", "a/b"] {
        let response = put(&client, name, "1").send().await.unwrap();
        assert_eq!(problem(response, 404).await, "not-found", "{name:?}");
    }
    is_unchanged(server, &client, &before).await;
}

#[tokio::test]
async fn unknown_paths_and_methods_are_reported() {
    let (server, client, before) = a_session().await;
    for path in [
        "/api",
        "/api/",
        "/api/nothing",
        "/api/lab/nothing",
        "/api/session/entries",
    ] {
        let response = client.fetch(path).await;
        assert_eq!(problem(response, 404).await, "not-found", "{path}");
    }
    for (method, path) in [
        (Method::PATCH, "/api/session"),
        (Method::DELETE, "/api/session"),
        (Method::GET, "/api/sign-in"),
        (Method::GET, "/api/session/entries/n"),
        (Method::GET, "/api/lab/panic"),
    ] {
        let request = client.request(method, path).json(&json!({}));
        assert_eq!(
            problem(request.send().await.unwrap(), 405).await,
            "method-not-allowed"
        );
    }
    for id in ["x", "%FF", "00000000000000000000000000000000", "", "a/b"] {
        let response = client.sign_out_device(id).await;
        assert_eq!(problem(response, 404).await, "not-found", "{id}");
    }
    let response = client.fetch("/nothing").await;
    assert_eq!(response.status(), StatusCode::NOT_FOUND);
    assert_eq!(response.headers()["content-type"], HTML);
    is_unchanged(server, &client, &before).await;
}

#[tokio::test]
async fn without_the_lab_its_endpoints_are_not_there() {
    let server = Server::start(&["--insecure-cookies"]);
    let response = server.client().call("/api/lab/panic").await;
    assert_eq!(problem(response, 404).await, "not-found");
}

#[tokio::test]
async fn invalid_forms_are_refused_with_a_page() {
    let (server, client, before) = a_session().await;
    for (path, body) in [
        ("/cart", ""),
        ("/cart", "action=add"),
        ("/cart", "action=steal&tea=assam"),
        ("/cart", "action=add&tea=coffee"),
        ("/cart", "action=add&tea=%FF"),
        ("/sign-in", ""),
        ("/sign-in", "user=alice"),
    ] {
        let response = client.submit(path, body).await;
        assert_eq!(response.status(), StatusCode::BAD_REQUEST, "{path} {body}");
        assert_eq!(response.headers()["content-type"], HTML);
        // People are not told about fields and parsers.
        let text = response.text().await.unwrap();
        assert!(!text.contains("eserialize"), "{text}");
    }
    for len in [100_000, 3_000_000] {
        let huge = format!("action=add&tea={}", "x".repeat(len));
        let response = client.submit("/cart", &huge).await;
        assert_eq!(response.status(), StatusCode::PAYLOAD_TOO_LARGE);
    }
    is_unchanged(server, &client, &before).await;
}

#[tokio::test]
async fn what_is_not_http_does_no_harm() {
    let (server, client, before) = a_session().await;
    for request in [
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03".as_slice(),
        b"GET / HTTP/1.1\r\nHost: a\r\nCookie: id=\0\r\n\r\n",
        b"GET /\xff\xfe HTTP/1.1\r\nHost: a\r\n\r\n",
        b"GET / HTTP/9.9\r\n\r\n",
        b"\r\n\r\n\r\n\r\n",
        b"PUT /api/session/entries/n HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: -1\r\n\r\n1",
        b"PUT /api/session/entries/n HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n1\r\n0\r\n\r\n",
    ] {
        let response = server.raw(request);
        assert!(response.is_empty() || response.starts_with("HTTP/1.1 4"), "{response}");
    }
    let huge = format!(
        "GET / HTTP/1.1\r\nHost: a\r\nCookie: id={}\r\n\r\n",
        "A".repeat(1 << 20)
    );
    let mut stream = server.connect();
    // The server may close the connection before it has read everything.
    let _ = stream.write_all(huge.as_bytes());
    let mut response = Vec::new();
    let _ = stream.read_to_end(&mut response);
    assert!(response.is_empty() || response.starts_with(b"HTTP/1.1 4"));
    is_unchanged(server, &client, &before).await;
}
