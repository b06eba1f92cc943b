//! The caching headers of a response that depends on a session.

use std::time::Duration;

use http::{Response, request};
use hyper::body::Incoming;
use session_core::{LinkPurpose, SessionError, SessionHandle};
use session_http::HeaderCarrier;
use test_example::User;

use crate::client::{get, set_cookies, text, with};
use crate::site::later;
use crate::suite::Case;
use crate::world::{Given, World};

pub(super) fn cases() -> Vec<Case> {
    cases![
        a_body_that_is_first_to_read_the_session_is_for_no_shared_cache,
        a_body_that_takes_the_session_from_the_request_is_for_no_shared_cache,
        a_response_to_a_token_is_for_no_shared_cache,
        a_page_that_only_checks_a_link_is_for_no_cache,
        a_streamed_file_keeps_its_caching_headers,
        the_applications_cache_control_becomes_private_unless_it_names_shared_caches,
        no_header_for_cdns_outranks_private,
        no_header_for_cdns_stays_beside_a_cookie,
        a_header_that_forbids_a_cdn_to_store_stays,
    ]
}

type Header = (&'static str, &'static str);

/// Headers that some shared cache obeys instead of `Cache-Control`.
const FOR_CDNS: [Header; 5] = [
    ("cdn-cache-control", "max-age=60"),
    ("cloudflare-cdn-cache-control", "max-age=60"),
    ("edge-control", "cache-maxage=60s"),
    ("surrogate-control", "max-age=60"),
    ("x-accel-expires", "60"),
];

/// Returns the lines of a header.
fn lines<'r>(response: &'r Response<Incoming>, name: &str) -> Vec<&'r str> {
    let values = response.headers().get_all(name).into_iter();
    values.map(|value| value.to_str().unwrap()).collect()
}

#[track_caller]
fn assert_caching(response: &Response<Incoming>, cache_control: &str, vary: &str) {
    assert_eq!(lines(response, "cache-control"), [cache_control]);
    assert_eq!(lines(response, "vary"), [vary]);
}

/// Plays a handler that reads the session, and responds with these headers.
async fn read(world: &World, request: request::Builder, headers: &[Header]) -> Response<Incoming> {
    let headers = headers.to_vec();
    let response = world.play(request, async move |session| {
        let subject = session.subject().await?.unwrap_or_default();
        Ok::<_, SessionError>(later(async { subject }).with(headers))
    });
    response.await
}

/// SECURITY 106
async fn a_body_that_is_first_to_read_the_session_is_for_no_shared_cache(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    let cases: [(&[Header], _); 3] = [
        (&[], "no-store"),
        (&[("content-length", "5"), ("etag", "\"1\"")], "no-store"),
        (&[("cache-control", "max-age=60")], "max-age=60, private"),
    ];
    for path in ["/", "/twice", "/guarded"] {
        for (headers, expected) in cases {
            let response = world.play(with(get(path), &alice), async move |session| {
                let subject = async move { session.subject().await.unwrap().unwrap() };
                later(subject).with(headers.iter().copied())
            });
            let response = response.await;
            assert_caching(&response, expected, "cookie");
            assert_eq!(text(response).await, "alice");
        }
    }
}

/// SECURITY 106
async fn a_body_that_takes_the_session_from_the_request_is_for_no_shared_cache(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    for (cookie, expected, page) in [(&*alice, "no-store", "alice"), ("", "private", "anonymous")] {
        let response = world.visit("/later", cookie).await;
        assert_caching(&response, expected, "cookie");
        assert_eq!(text(response).await, page);
    }
}

/// SECURITY 106
async fn a_response_to_a_token_is_for_no_shared_cache(given: Given) {
    let world = given.with(|transport, tokens| {
        let header = HeaderCarrier::named("X-Session").unwrap();
        transport.with_header(header).with_tokens(tokens.clone())
    });
    let world = world.await;
    let bearer = world.bearer().await;
    for (path, expected, page) in [
        ("/later", "no-store", "alice"),
        // It reads the token, and never the session.
        ("/stateless", "private", "alice is editor"),
    ] {
        let response = world
            .request(get(path).header("authorization", &bearer))
            .await;
        assert_caching(&response, expected, "cookie, x-session, authorization");
        assert_eq!(text(response).await, page);
    }
    let alice = world.signed_in("alice").await;
    let (_, token) = alice.split_once('=').unwrap();
    let response = world
        .request(get("/later").header("x-session", token))
        .await;
    assert_caching(&response, "no-store", "cookie, x-session");
    assert_eq!(text(response).await, "alice");
}

/// SECURITY 20
async fn a_streamed_file_keeps_its_caching_headers(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    for path in ["/", "/twice", "/guarded", "/admin"] {
        for of_a_file in [
            ("content-length", "4"),
            ("etag", "\"1\""),
            ("last-modified", "Thu, 01 Jan 2026 00:00:00 GMT"),
        ] {
            let headers = [of_a_file, ("cache-control", "max-age=60")]
                .into_iter()
                .chain(FOR_CDNS);
            let file = later(async { "file".into() }).with(headers.clone());
            let response = world.play(with(get(path), &alice), async |_| file).await;
            for (name, value) in headers {
                assert_eq!(lines(&response, name), [value], "{path}");
            }
            assert_eq!(lines(&response, "vary"), [""; 0], "{path}");
        }
    }
}

/// SECURITY 106
async fn the_applications_cache_control_becomes_private_unless_it_names_shared_caches(
    given: Given,
) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    let cases: [(&[_], _); 8] = [
        (&["max-age=60"], "max-age=60, private"),
        (&["no-cache"], "no-cache, private"),
        (
            &["max-age=60", "immutable"],
            "max-age=60, immutable, private",
        ),
        // This keeps only the named header from shared caches.
        (&["private=\"x\""], "private=\"x\", private"),
        (&["Private, max-age=60"], "Private, max-age=60"),
        (&["no-store"], "no-store"),
        (&["max-age=60, PUBLIC"], "max-age=60, PUBLIC"),
        (&["s-maxage=60"], "s-maxage=60"),
    ];
    for (own, expected) in cases {
        let own = own.iter().map(|line| ("cache-control", *line));
        let own: Vec<_> = own.chain([("vary", "accept")]).collect();
        let response = read(&world, with(get("/"), &alice), &own).await;
        assert_caching(&response, expected, "accept, cookie");
    }
}

/// SECURITY 106
async fn no_header_for_cdns_outranks_private(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    for (own, stays) in [
        (None, false),
        (Some("max-age=60"), false),
        (Some("private"), false),
        (Some("no-store, s-maxage=60"), false),
        (Some("public"), true),
    ] {
        let headers = own.map(|own| ("cache-control", own));
        let headers: Vec<_> = headers.into_iter().chain(FOR_CDNS).collect();
        let response = read(&world, with(get("/"), &alice), &headers).await;
        for (name, _) in FOR_CDNS {
            assert_eq!(
                response.headers().contains_key(name),
                stays,
                "{name}, {own:?}"
            );
        }
    }
}

/// SECURITY 17
async fn no_header_for_cdns_stays_beside_a_cookie(given: Given) {
    let world = given.world().await;
    let response = world.play(get("/"), async |session| {
        session.insert("n", &1).await?;
        let page = later(async { String::new() }).with([("cache-control", "public")]);
        Ok::<_, SessionError>(page.with(FOR_CDNS))
    });
    let response = response.await;
    assert_eq!(set_cookies(&response).len(), 1);
    assert_caching(&response, "no-store", "cookie");
    for (name, _) in FOR_CDNS {
        assert_eq!(lines(&response, name), [""; 0], "{name}");
    }
}

/// A cache may be set up to obey nothing else.
async fn a_header_that_forbids_a_cdn_to_store_stays(given: Given) {
    let world = given.world().await;
    let headers = [("edge-control", "no-store"), ("x-accel-expires", "0")];
    let response = read(&world, get("/"), &headers).await;
    for (name, value) in headers {
        assert_eq!(lines(&response, name), [value]);
    }
}

/// SECURITY 106
async fn a_page_that_only_checks_a_link_is_for_no_cache(given: Given) {
    const HOUR: Duration = Duration::from_hours(1);
    const RESET: LinkPurpose<User> = LinkPurpose::new("reset", HOUR, |user| &user.email);

    let world = given.with_users().world().await;
    let alice = User::new("alice");
    let token = world.sessions.issue_link(RESET, &alice).await.unwrap();

    let page = async move |session: SessionHandle| {
        Ok::<_, SessionError>(session.check_link(RESET, &token).await?.email)
    };
    let response = world.play(get("/"), page).await;
    assert_eq!(lines(&response, "cache-control"), ["no-store"]);
    assert_eq!(text(response).await, alice.email);
}
