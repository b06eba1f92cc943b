//! The cookie for load balancers: when a response sets it, and when it must not.

use std::assert_matches;

use session_core::adapter::CommitOutcome;
use session_http::{CookieLifetime, CookieOptions, HeaderCarrier, InvalidCookie, Sticky};

use crate::world::{
    Done, World, as_alice, get, nothing, own, read, sign_out, transport, with_token, write,
};

const HOST: &str = "Path=/; Secure; HttpOnly; SameSite=Lax";
const GONE: &str = "Max-Age=0; Expires=Thu, 01 Jan 1970 00:00:00 GMT";

/// A server that the balancer calls `label`, with sessions of its own.
fn server(label: &str) -> World {
    World::with(transport().with_sticky(Sticky::new(label).unwrap()))
}

/// A navigation with this token, and with this `Cookie` header before it.
fn with_node(node: &str, token: &str) -> http::request::Builder {
    let cookies = format!("{node}; __Host-id={token}");
    get()
        .header("cookie", cookies)
        .header("sec-fetch-mode", "navigate")
}

fn sets_nothing(done: &Done) {
    assert_eq!(done.set_cookies(), [""; 0]);
}

#[tokio::test]
async fn a_new_session_gets_a_label_with_the_same_lifetime() {
    let b = server("b");
    let visitor = b.play(get(), write).await;
    assert_eq!(visitor.set_cookies().len(), 2);
    let session = visitor.set_cookies()[0].split_once("; ").unwrap().1;
    assert_eq!(session, format!("{HOST}; Max-Age=34560000"));
    assert_eq!(visitor.set_cookies()[1], format!("node=b; {session}"));
    assert_eq!(visitor.cache_control(), Some("no-store"));

    // A sign-in that is not remembered ends with the browser, and so does the label.
    let request = own().header("cookie", "node=b");
    let user = b.play(request, as_alice).await;
    assert_eq!(user.set_cookies()[1], format!("node=b; {HOST}"));
}

#[tokio::test]
async fn a_request_to_the_right_server_gets_no_label() {
    let b = server("b");
    let token = b.visitor().await;
    let done = b.play(with_node("node=b", &token), read).await;
    sets_nothing(&done);
    assert_eq!(done.cache_control(), Some("private"));
}

/// SECURITY 90
#[tokio::test]
async fn a_missing_or_wrong_label_is_corrected_for_as_long_as_the_session_can_last() {
    let b = server("b");
    let token = b.visitor().await;
    b.pass(60);
    let long = "x".repeat(4_000);
    for node in [
        "theme=dark",
        "node=a",
        "node=",
        "node=B",
        "node=b; node=a",
        "node=a; node=b",
        "node=b; node=b",
        "node=b%20",
        &format!("node={long}"),
    ] {
        let done = b.play(with_node(node, &token), read).await;
        assert!(done.session.id().await.unwrap().is_some(), "{node}");
        let [label] = done.set_cookies()[..] else {
            panic!("{node}: {:?}", done.set_cookies());
        };
        let seconds = label.strip_prefix(&format!("node=b; {HOST}; Max-Age="));
        let seconds: u64 = seconds.expect(label).parse().unwrap();
        assert!((34_560_000 - 60..=34_560_000).contains(&seconds), "{label}");
        assert_eq!(done.cache_control(), Some("no-store"));
        assert_eq!(done.vary(), ["cookie"]);
    }
}

#[tokio::test]
async fn a_sign_out_removes_both_cookies() {
    let b = server("b");
    let token = b.signed_in("alice").await;
    for node in ["node=b", "node=a", "theme=dark"] {
        let done = b.play(with_node(node, &token), sign_out).await;
        let removed = ["__Host-id", "node"].map(|name| format!("{name}=; {HOST}; {GONE}"));
        assert_eq!(done.set_cookies(), removed);
    }
}

/// With sessions in memory, a page that strays to another server must not sign anybody out.
#[tokio::test]
async fn a_session_of_another_server_keeps_its_cookies() {
    let (a, b) = (server("a"), server("b"));
    let token = b.signed_in("alice").await;
    for node in ["node=b", "node=a", "theme=dark"] {
        let stray = a.play(with_node(node, &token), read).await;
        assert_eq!(stray.subject().await, None);
        sets_nothing(&stray);
    }
    let back = b.play(with_node("node=b", &token), read).await;
    assert_eq!(back.subject().await.as_deref(), Some("alice"));
}

#[tokio::test]
async fn an_anonymous_visitor_who_writes_gets_a_session_and_a_label_of_the_server_that_responds() {
    let (a, b) = (server("a"), server("b"));
    let token = b.visitor().await;
    let stray = a.play(with_node("node=b", &token), write).await;
    assert!(stray.set_cookies()[0].starts_with("__Host-id="));
    assert!(stray.set_cookies()[1].starts_with("node=a; "));
}

#[tokio::test]
async fn a_request_without_a_session_gets_no_label() {
    let b = server("b");
    sets_nothing(&b.play(get(), read).await);
    let token = b.visitor().await;
    sets_nothing(&b.play(with_node("node=a", &token), nothing).await);
}

#[tokio::test]
async fn a_client_that_keeps_no_cookies_gets_no_label() {
    let header = HeaderCarrier::named("session-token").unwrap();
    let sticky = Sticky::new("b").unwrap();
    let b = World::with(transport().with_header(header).with_sticky(sticky));
    let made = b.play(get().header("session-token", ""), write).await;
    sets_nothing(&made);
    let token = made.headers["session-token"].to_str().unwrap().to_owned();
    let with_token = || get().header("session-token", &token);
    sets_nothing(&b.play(with_token(), read).await);
    sets_nothing(&b.play(with_token(), sign_out).await);
}

#[tokio::test]
async fn an_unreachable_store_changes_no_label() {
    let mut b = server("b");
    let token = b.visitor().await;
    b.lose_store();
    let done = b
        .play(with_node("node=a", &token), async |session| {
            session.get::<u32>("n").await.unwrap_err();
        })
        .await;
    sets_nothing(&done);
}

#[tokio::test]
async fn a_session_that_ended_meanwhile_changes_no_label() {
    let b = server("b");
    let token = b.visitor().await;
    let done = b
        .play(with_node("node=a", &token), async |session| {
            read(session).await;
            let other = with_token(&token);
            b.play(other, sign_out).await;
            session.insert("n", &2).await.unwrap();
        })
        .await;
    assert_matches!(done.commit.outcome, CommitOutcome::Ended);
    sets_nothing(&done);
}

#[tokio::test]
async fn the_label_has_the_attributes_of_the_sessions_cookie_and_may_have_another_name() {
    let cookie = CookieOptions::new()
        .with_name("sid")
        .with_path("/app")
        .with_domain("example.com")
        .with_lifetime(CookieLifetime::BrowserSession)
        .build()
        .unwrap();
    let sticky = Sticky::new("b").unwrap().with_name("app_node").unwrap();
    let b = World::with(transport().with_cookie(cookie).with_sticky(sticky));
    let made = b.play(b.get(), write).await;
    let label =
        "app_node=b; Path=/app; Domain=example.com; Secure; HttpOnly; SameSite=Lax".to_owned();
    assert_eq!(made.set_cookies()[1], label);
    let request = b.get().header("cookie", format!("sid={}", made.token()));
    assert_eq!(b.play(request, read).await.set_cookies(), [label]);
}

/// No address fits into a label, so none gets out.
#[test]
fn labels_and_names_are_words_that_every_balancer_reads() {
    for label in ["b", "eu-1_b", &"x".repeat(32)] {
        assert!(Sticky::new(label).is_ok(), "{label}");
    }
    let long = "x".repeat(33);
    for label in ["", "10.0.0.1", "b:3000", "b c", "b;", "b\r\n", "ä", &long] {
        let refused = Sticky::new(label).unwrap_err();
        assert_eq!(refused, InvalidCookie::Label(label.to_owned()));
    }
    let sticky = Sticky::new("b").unwrap();
    assert!(sticky.clone().with_name("shop_node2").is_ok());
    for name in ["", "__Host-node", "shop-node", "node=", &long] {
        let refused = sticky.clone().with_name(name).unwrap_err();
        assert_eq!(refused, InvalidCookie::Name(name.to_owned()));
    }
}
