//! What is read from requests.

use http::HeaderValue;
use proptest::prelude::{any, prop, proptest};
use session_core::adapter::SessionToken;
use session_core::store::record::SessionSecret;
use session_core::store::{SessionId, Shard};
use session_core::{Keep, SignIn, Verdict};

use crate::world::{World, get, own, read, with_token};

fn forged(world: &World) -> String {
    world.sessions.encode(&SessionToken {
        id: SessionId::generate(Shard::random()),
        secret: SessionSecret::generate(),
    })
}

/// SECURITY 5
#[tokio::test]
async fn hostile_values_are_no_tokens_and_never_reach_the_store() {
    let mut world = World::new();
    world.lose_store();
    let long = "A".repeat(10_000);
    let values: [&[u8]; 10] = [
        b"",
        b"*",
        b"'",
        b"{}",
        b"\x80\xff",
        "ä".as_bytes(),
        b"\"",
        long.as_bytes(),
        b"../../x",
        b"a=b",
    ];
    for value in values {
        let header = [b"__Host-id=", value].concat();
        let request = get().header("cookie", HeaderValue::from_bytes(&header).unwrap());
        let (_, session) = world.open(request);
        assert_eq!(
            session.verdict().await.unwrap(),
            Verdict::Unknown,
            "{value:?}"
        );
    }
}

/// SECURITY 6
#[tokio::test]
async fn a_token_in_the_url_is_ignored() {
    let world = World::new();
    let token = world.visitor().await;
    let url = format!("https://example.com/;__Host-id={token}?__Host-id={token}&id={token}");
    let done = world.play(http::Request::get(url), read).await;
    assert_eq!(done.verdict().await, Verdict::None);
}

/// SECURITY 15
#[tokio::test]
async fn several_cookies_of_one_name_are_tried_in_whatever_order() {
    let world = World::new();
    let token = world.visitor().await;
    let never_issued = forged(&world);
    let orders = [
        format!("__Host-id={token}; __Host-id={never_issued}; __Host-id=junk"),
        format!("__Host-id={never_issued}; __Host-id=junk; __Host-id={token}"),
        format!("__Host-id=junk; a=b;__Host-id=\"{token}\" ;__Host-id={never_issued}"),
    ];
    for order in orders {
        let done = world.play(get().header("cookie", &order), read).await;
        assert_eq!(done.verdict().await, Verdict::Accepted, "{order}");
        assert_eq!(done.set_cookies(), [""; 0]);
    }
}

/// SECURITY 15
#[tokio::test]
async fn eight_well_formed_tokens_are_tried_and_no_more_whatever_junk_is_between() {
    let world = World::new();
    let token = world.visitor().await;
    let nth = |n: usize| {
        let mut cookies = Vec::new();
        for at in 1..=9 {
            cookies.push("__Host-id=junk".to_owned());
            let token = if at == n {
                token.clone()
            } else {
                forged(&world)
            };
            cookies.push(format!("__Host-id={token}"));
        }
        get().header("cookie", cookies.join("; "))
    };
    let verdict = async |n| {
        let done = world.play(nth(n), read).await;
        done.verdict().await
    };
    assert_eq!(verdict(8).await, Verdict::Accepted);
    assert_eq!(verdict(9).await, Verdict::Unknown);
}

#[tokio::test]
async fn names_are_compared_exactly() {
    let world = World::new();
    let token = world.visitor().await;
    for name in ["__host-id", "__Host-id2", "id", "x__Host-id"] {
        let done = world
            .play(get().header("cookie", format!("{name}={token}")), read)
            .await;
        assert_eq!(done.verdict().await, Verdict::None, "{name}");
    }
}

#[tokio::test]
async fn other_bytes_in_the_header_hide_no_cookie() {
    let world = World::new();
    let token = world.visitor().await;
    let mut header = b"bad=\xff\xfe; =; ;; \t; __Host-id=".to_vec();
    header.extend(token.as_bytes());
    header.extend(b"; \x80=1");
    let request = get().header("cookie", HeaderValue::from_bytes(&header).unwrap());
    let done = world.play(request, read).await;
    assert_eq!(done.verdict().await, Verdict::Accepted);
}

#[tokio::test]
async fn a_prefetch_renews_nothing() {
    let world = World::new();
    let token = world.signed_in("alice").await;
    world.play(with_token(&token), read).await;
    world.pass(16 * 60);
    for (name, value) in [
        ("sec-purpose", "prefetch"),
        ("sec-purpose", "prefetch;prerender"),
        ("purpose", "Prefetch"),
        ("x-moz", "prefetch"),
    ] {
        let request = with_token(&token).header(name, value);
        assert_eq!(
            world.play(request, read).await.set_cookies(),
            [""; 0],
            "{value}"
        );
    }
    assert_eq!(
        world
            .play(with_token(&token), read)
            .await
            .set_cookies()
            .len(),
        1
    );
}

/// SECURITY 45
#[tokio::test]
async fn the_csrf_token_is_the_sessions_own_and_new_with_each_sign_in() {
    let world = World::new();
    let token = world.signed_in("alice").await;
    let csrf = async |token: &str| {
        let done = world.play(with_token(token), read).await;
        done.session.csrf_token().await.unwrap()
    };
    let first = csrf(&token).await;
    assert_eq!(csrf(&token).await, first);
    let request = own().header("cookie", format!("__Host-id={token}"));
    let done = world
        .play(request, async |session| {
            let ticket = world.sessions.begin_sign_in("alice").await.unwrap();
            let sign_in = SignIn::new(ticket).keep(Keep::All);
            session.sign_in(sign_in).await.unwrap();
            assert!(!session.is_csrf_token(&first).await.unwrap());
        })
        .await;
    assert_ne!(csrf(&done.token()).await, first);
}

proptest! {
    #[test]
    fn no_cookie_header_makes_reading_fail(
        headers in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..200), 0..4),
    ) {
        let world = World::new();
        let mut request = get();
        for header in headers {
            if let Ok(value) = HeaderValue::from_bytes(&header) {
                request = request.header("cookie", value);
            }
        }
        let _ = world.open(request);
    }
}
