//! Cases that depend on the bytes sent: several cookie lines, HTTP/2, hostile clients.

use http::Request;

use crate::client::{exchange, get, send_http_2, set_cookies, text};
use crate::suite::Case;
use crate::world::Given;

pub(super) fn cases() -> Vec<Case> {
    cases![
        all_cookie_lines_of_http_1_are_read_whatever_bytes_they_hold,
        cookies_that_http_2_splits_are_all_read,
        over_http_2_the_csrf_check_compares_the_origin_with_the_authority,
        hostile_cookies_get_a_response_and_the_server_lives,
        a_token_in_the_url_or_in_the_body_is_ignored,
        a_token_stands_in_no_other_part_of_any_response,
    ]
}

const HEAD: &[u8] = b"GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nCookie: ";
const END: &[u8] = b"\r\n\r\n";

/// SECURITY 14
async fn all_cookie_lines_of_http_1_are_read_whatever_bytes_they_hold(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;
    let lines = b"a=\xff\xfe; theme=dark\r\nCookie: __Host-id=junk\r\nCookie: ";
    let response = exchange(world.address, &[HEAD, lines, visitor.as_bytes(), END]).await;
    assert!(response.starts_with("HTTP/1.1 200 OK\r\n"), "{response}");
    assert!(response.contains("Some(1)"), "{response}");
    assert!(!response.contains("set-cookie"), "{response}");
}

/// SECURITY 14
async fn cookies_that_http_2_splits_are_all_read(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;
    let mut request = Request::get(format!("http://{}/", world.address));
    for cookie in ["theme=dark", &visitor, "__Host-id=junk", "lang=en"] {
        request = request.header("cookie", cookie);
    }
    let response = send_http_2(world.address, request).await;
    assert_eq!(text(response).await, "Some(1)");
}

/// SECURITY 45
async fn over_http_2_the_csrf_check_compares_the_origin_with_the_authority(given: Given) {
    let guard =
        session_http::SameOrigin::new().with_api_clients(session_http::ApiClients::NeedCsrfToken);
    let world = given
        .over_plain_http(|transport| transport.with_same_origin(guard))
        .await;
    let own = format!("http://{}", world.address);
    for (origin, status) in [(&*own, 200), ("http://evil.example", 403)] {
        let request = Request::post(format!("{own}/")).header("origin", origin);
        assert_eq!(send_http_2(world.address, request).await.status(), status);
    }
}

/// SECURITY 5
async fn hostile_cookies_get_a_response_and_the_server_lives(given: Given) {
    let world = given.world().await;
    let long = "A".repeat(10_000);
    let many = "__Host-id=x; ".repeat(1_000);
    let valid = world.visitor().await;
    let (name, token) = valid.split_once('=').unwrap();
    for cookie in [
        b"__Host-id=".as_slice(),
        b"__Host-id=*; __Host-id='; __Host-id={}",
        b"__Host-id=\x80\x81\xff",
        b";;;===;=;",
        format!("__Host-id={long}").as_bytes(),
        many.as_bytes(),
        b"__Host-id",
        b"__Host-id=\"\"; __Host-id=%00; __Host-id=a\tb; __Host-id=../../etc/passwd",
        // Almost the cookie of a session.
        format!("{valid}A").as_bytes(),
        format!("{valid}=").as_bytes(),
        format!("{valid}ä").as_bytes(),
        format!("x{valid}").as_bytes(),
        format!("{name}={}", &token[..42]).as_bytes(),
        format!("{name}={}", token.to_uppercase()).as_bytes(),
        format!("{}={token}", name.to_uppercase()).as_bytes(),
    ] {
        let response = exchange(world.address, &[HEAD, cookie, END]).await;
        assert!(response.starts_with("HTTP/1.1 200 OK\r\n"), "{response}");
        assert!(response.contains("None"), "{response}");
        assert!(!response.contains("set-cookie"), "{response}");
    }
    for broken in [b"__Host-id=a\0b".as_slice(), b"__Host-id=a\nb: c"] {
        let response = exchange(world.address, &[HEAD, broken, END]).await;
        assert!(response.starts_with("HTTP/1.1 "), "{response}");
        assert!(!response.contains("set-cookie"), "{response}");
    }
    assert_eq!(world.request(get("/")).await.status(), 200);
}

/// SECURITY 6
async fn a_token_in_the_url_or_in_the_body_is_ignored(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    let (_, token) = alice.split_once('=').unwrap();
    for (path, body) in [
        (format!("/greet?{alice}"), ""),
        (format!("/greet?id={token}"), ""),
        ("/greet".to_owned(), &*alice),
    ] {
        let request = get(&path)
            .header("content-type", "application/x-www-form-urlencoded")
            .header("x-session-id", token);
        let response = world.send(request, body).await;
        assert_eq!(set_cookies(&response), [""; 0]);
        assert_eq!(text(response).await, "anonymous");
    }
}

/// SECURITY 18
async fn a_token_stands_in_no_other_part_of_any_response(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    let (_, token) = alice.split_once('=').unwrap();
    for path in [
        "/",
        "/me",
        "/greet",
        "/account/orders",
        "/plain",
        "/nowhere",
    ] {
        let response = world.visit(path, &alice).await;
        for (name, value) in response.headers() {
            let value = String::from_utf8_lossy(value.as_bytes());
            assert!(name == "set-cookie" || !value.contains(token), "{name}");
        }
        assert!(!text(response).await.contains(token));
    }
}
