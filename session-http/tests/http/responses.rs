//! What responses carry.

use std::assert_matches;
use std::time::Duration;

use http::header::{CACHE_CONTROL, SET_COOKIE, VARY};
use http::{HeaderMap, Request};
use session_core::adapter::CommitOutcome;
use session_http::CookieOptions;

use crate::world::{
    World, as_alice, get, nothing, own, read, sign_out, transport, with_token, write,
};

fn headers<const N: usize>(headers: [(http::HeaderName, &'static str); N]) -> HeaderMap {
    let mut map = HeaderMap::new();
    for (name, value) in headers {
        map.append(name, value.parse().unwrap());
    }
    map
}

/// SECURITY 20
#[tokio::test]
async fn a_response_whose_handler_did_not_use_the_session_is_left_alone() {
    let world = World::new();
    let token = world.visitor().await;
    for request in [get(), with_token(&token), with_token("junk")] {
        let before = headers([(CACHE_CONTROL, "public, max-age=60")]);
        let done = world.play_onto(before.clone(), request, nothing).await;
        assert_eq!(done.headers, before);
    }
}

/// SECURITY 20
#[tokio::test]
async fn a_read_without_a_session_makes_none() {
    let world = World::new();
    let done = world.play(get(), read).await;
    assert_eq!(done.set_cookies(), [""; 0]);
    assert_eq!(done.session.id().await.unwrap(), None);
}

/// SECURITY 17
#[tokio::test]
async fn whatever_sets_or_removes_a_cookie_is_stored_by_no_cache() {
    let world = World::new();
    let public = || headers([(CACHE_CONTROL, "public"), (CACHE_CONTROL, "max-age=60")]);
    let done = world.play_onto(public(), get(), write).await;
    assert_eq!(done.headers.get_all(CACHE_CONTROL).iter().count(), 1);
    assert_eq!(done.cache_control(), Some("no-store"));
    assert_eq!(done.vary(), ["cookie"]);

    let done = world
        .play_onto(public(), with_token(&done.token()), sign_out)
        .await;
    assert_eq!(done.set_cookies().len(), 1);
    assert_eq!(done.cache_control(), Some("no-store"));
}

/// SECURITY 17
#[tokio::test]
async fn what_was_read_before_the_session_ended_is_not_stored_either() {
    let world = World::new();
    let user = world.signed_in("alice").await;
    let done = world
        .play(with_token(&user), async |session| {
            assert!(session.subject().await.unwrap().is_some());
            let other = with_token(&user);
            world.play(other, sign_out).await;
            write(session).await;
        })
        .await;
    assert_matches!(done.commit.outcome, CommitOutcome::Ended);
    assert_eq!(done.set_cookies(), [""; 0]);
    assert_eq!(done.cache_control(), Some("no-store"));
}

#[tokio::test]
async fn vary_names_the_cookie_once() {
    let world = World::new();
    for vary in ["Cookie", "accept, COOKIE", "*"] {
        let done = world.play_onto(headers([(VARY, vary)]), get(), read).await;
        assert_eq!(done.vary(), [vary]);
    }
    let done = world
        .play_onto(headers([(VARY, "accept, x-cookie")]), get(), read)
        .await;
    assert_eq!(done.vary(), ["accept, x-cookie, cookie"]);
}

#[tokio::test]
async fn the_applications_own_cookies_stay() {
    let world = World::new();
    let before = headers([(SET_COOKIE, "theme=dark")]);
    let done = world.play_onto(before, get(), write).await;
    assert_eq!(done.set_cookies().len(), 2);
    assert_eq!(done.set_cookies()[0], "theme=dark");
}

/// SECURITY 25
#[tokio::test]
async fn a_replaced_token_gets_no_cookie_of_any_kind_but_by_a_sign_in() {
    let world = World::new();
    let token = world.visitor().await;
    let with_old = |method: &str| {
        let request = own().method(method);
        request.header("cookie", format!("__Host-id={token}"))
    };
    let signed_in = world.play(with_old("POST"), as_alice).await;
    world.play(with_token(&signed_in.token()), read).await;

    assert_eq!(
        world.play(with_old("GET"), write).await.set_cookies(),
        [""; 0]
    );
    let done = world
        .play(with_old("POST"), async |session| {
            session.insert("n", &1).await.unwrap_err();
        })
        .await;
    assert_eq!(done.set_cookies(), [""; 0]);
    let done = world.play(with_old("POST"), as_alice).await;
    assert_eq!(done.set_cookies().len(), 1);
}

/// A cookie with a path is set only from inside that path.
#[tokio::test]
async fn a_page_outside_the_cookies_path_sets_none_and_makes_no_session() {
    let options = || CookieOptions::new().with_name("id").with_path("/app");
    let world = World::with_cookie(options());
    let play = async |path: &str| {
        let request = Request::get(format!("https://example.com{path}"));
        world.play(request, write).await
    };
    for outside in ["/", "/ap", "/apple", "/other/app"] {
        let done = play(outside).await;
        assert_eq!(done.set_cookies(), [""; 0], "{outside}");
        assert_eq!(done.session.id().await.unwrap(), None, "{outside}");
        assert_eq!(done.session.get::<u32>("n").await.unwrap(), Some(1));
    }
    for inside in ["/app", "/app/", "/app/a/b?c=d"] {
        assert_eq!(play(inside).await.set_cookies().len(), 1, "{inside}");
    }
    let world = World::with_cookie(options().with_rewritten_paths(true));
    assert_eq!(world.play(get(), write).await.set_cookies().len(), 1);
}

/// For as long as another server's cache may miss a write, the browser sends a marker cookie.
#[tokio::test]
async fn after_a_write_the_browser_bypasses_the_cache() {
    let world = World::cached(Duration::from_secs(10));
    let done = world.play(get(), write).await;
    let token = done.token();
    assert_eq!(
        done.set_cookies().len(),
        1,
        "nobody has a copy of a new session"
    );
    let done = world.play(with_token(&token), read).await;
    assert_eq!(done.set_cookies(), [""; 0]);
    let done = world
        .play(with_token(&token), async |session| {
            session.insert("n", &2).await.unwrap();
        })
        .await;
    let record = done.session.record().await.unwrap().unwrap();
    let marker = format!(
        "__Host-id-changed={:016x}; Path=/; Secure; HttpOnly; SameSite=Lax; Max-Age=12",
        record.revision().to_u64()
    );
    assert_eq!(done.set_cookies(), [marker.as_str()]);
    assert_eq!(done.cache_control(), Some("no-store"));
}

#[tokio::test]
async fn the_marker_of_an_endless_cache_lasts_as_long_as_a_session_can() {
    let world = World::cached(Duration::MAX);
    let token = world.play(get(), write).await.token();
    let done = world
        .play(with_token(&token), async |session| {
            session.insert("n", &2).await.unwrap();
        })
        .await;
    assert!(done.set_cookies()[0].ends_with("Max-Age=34560002"));
}

/// SECURITY 46
#[tokio::test]
async fn a_sign_out_asks_the_browser_to_clear_site_data_if_the_application_wants_that() {
    for (wanted, expected) in [(true, Some(r#""cache", "storage""#)), (false, None)] {
        let world = World::with(transport().with_clear_site_data(wanted));
        let token = world.signed_in("alice").await;
        let done = world.play(with_token(&token), read).await;
        assert_eq!(done.headers.get("clear-site-data"), None);
        let done = world.play(with_token(&token), sign_out).await;
        let cleared = done.headers.get("clear-site-data");
        assert_eq!(cleared.map(|value| value.to_str().unwrap()), expected);
    }
}

/// SECURITY 42
#[tokio::test]
async fn an_unreachable_store_changes_no_cookie_and_what_came_of_it_is_not_shared() {
    let mut world = World::new();
    let token = world.visitor().await;
    world.lose_store();
    let request = with_token(&token).header("sec-fetch-mode", "navigate");
    let done = world
        .play(request, async |session| {
            session.get::<u32>("n").await.unwrap_err();
            session.insert("n", &2).await.unwrap_err();
        })
        .await;
    assert_eq!(done.set_cookies(), [""; 0]);
    assert_eq!(done.cache_control(), Some("private"));
    assert_eq!(done.vary(), ["cookie"]);
}

#[tokio::test]
async fn a_health_check_tells_only_whether_the_server_is_ready() {
    let world = World::new();
    let response = session_http::health_response(&world.sessions.health().await);
    assert_eq!(response.status(), 200);
    assert_eq!(response.body(), "ready\n");

    let mut health = world.sessions.health().await;
    health.problems.push("db.internal is slow".to_owned());
    assert_eq!(session_http::health_response(&health).body(), "ready\n");

    health.is_ready = false;
    let response = session_http::health_response(&health);
    assert_eq!(response.status(), 503);
    assert_eq!(response.body(), "not ready\n");
}
