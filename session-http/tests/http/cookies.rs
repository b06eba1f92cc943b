//! How cookies are built, and what `Set-Cookie` says.

use session_core::{SessionHandle, SignIn, Timeouts};
use session_http::{CookieLifetime, CookieOptions, InvalidCookie, SameSite, SessionCookie, Sticky};
use std::assert_matches;
use std::time::Duration;

use crate::world::{
    Done, World, as_alice, get, own, read, renew, sign_out, transport, with_token, write,
};

fn refused(options: CookieOptions) -> InvalidCookie {
    options.build().unwrap_err()
}

#[test]
fn the_default_cookie_is_what_the_options_build() {
    assert_eq!(
        CookieOptions::new().build().unwrap(),
        SessionCookie::default()
    );
}

#[tokio::test]
async fn every_attribute_can_be_chosen() {
    let world = World::with_cookie(
        CookieOptions::new()
            .with_name("sid")
            .with_path("/app")
            .with_domain("Example.COM")
            .with_http_only(false)
            .with_same_site(SameSite::None)
            .with_partitioned(true)
            .with_lifetime(CookieLifetime::UntilDeadlineWithExpires),
    );
    let done = world.play(world.get(), write).await;
    let token = done.token();
    assert_eq!(
        done.set_cookies(),
        [format!(
            "sid={token}; Path=/app; Domain=example.com; Secure; SameSite=None; Partitioned; \
             Max-Age=34560000; Expires=Thu, 22 Jun 2034 03:33:20 GMT"
        )]
    );
}

#[tokio::test]
async fn a_cookie_for_plain_http_and_one_browser_session() {
    let world = World::with_cookie(
        CookieOptions::new()
            .with_name("id")
            .with_secure(false)
            .with_same_site(SameSite::Strict)
            .with_lifetime(CookieLifetime::BrowserSession),
    );
    let done = world.play(get(), write).await;
    let token = done.token();
    assert_eq!(
        done.set_cookies(),
        [format!("id={token}; Path=/; HttpOnly; SameSite=Strict")]
    );
}

/// SECURITY 9
#[test]
fn a_host_prefix_refuses_a_domain_another_path_and_plain_http_in_any_case() {
    for name in ["__Host-id", "__HOST-id", "__host-id"] {
        let cookie = CookieOptions::new().with_name(name);
        assert_eq!(
            refused(cookie.clone().with_domain("example.com")),
            InvalidCookie::PrefixForbidsDomain(name.into())
        );
        assert_eq!(
            refused(cookie.clone().with_path("/app")),
            InvalidCookie::PrefixNeedsRootPath(name.into())
        );
        assert_eq!(
            refused(cookie.with_secure(false)),
            InvalidCookie::PrefixNeedsSecure(name.into())
        );
    }
}

/// SECURITY 9
#[test]
fn a_secure_prefix_refuses_plain_http_in_any_case() {
    for name in ["__Secure-id", "__sEcUrE-id"] {
        let cookie = CookieOptions::new().with_name(name).with_path("/app");
        assert!(cookie.clone().with_domain("example.com").build().is_ok());
        assert_eq!(
            refused(cookie.with_secure(false)),
            InvalidCookie::PrefixNeedsSecure(name.into())
        );
    }
}

/// SECURITY 10
#[test]
fn same_site_none_and_partitioned_refuse_plain_http() {
    let plain = CookieOptions::new().with_name("id").with_secure(false);
    assert_eq!(
        refused(plain.clone().with_same_site(SameSite::None)),
        InvalidCookie::SameSiteNoneNeedsSecure
    );
    assert_eq!(
        refused(plain.with_partitioned(true)),
        InvalidCookie::PartitionedNeedsSecure
    );
}

/// Browsers keep a partitioned cookie in an embedded page only with `SameSite=None`.
#[test]
fn a_partitioned_cookie_is_one_that_embedded_pages_keep() {
    let attributes = |options: CookieOptions| options.build().unwrap().attributes().to_owned();
    assert_eq!(
        attributes(CookieOptions::new().with_partitioned(true)),
        "Path=/; Secure; HttpOnly; SameSite=None; Partitioned"
    );
    let chosen = CookieOptions::new().with_same_site(SameSite::Strict);
    assert_eq!(
        attributes(chosen.with_partitioned(true)),
        "Path=/; Secure; HttpOnly; SameSite=Strict; Partitioned"
    );
}

/// SECURITY 11
#[test]
fn http_prefixes_need_secure_and_http_only_and_one_the_host_too() {
    for name in ["__Http-id", "__HTTP-id", "__Host-Http-id", "__host-HTTP-id"] {
        let cookie = CookieOptions::new().with_name(name);
        assert!(cookie.clone().build().is_ok(), "{name}");
        assert_eq!(
            refused(cookie.clone().with_http_only(false)),
            InvalidCookie::PrefixNeedsHttpOnly(name.into())
        );
        assert_eq!(
            refused(cookie.with_secure(false)),
            InvalidCookie::PrefixNeedsSecure(name.into())
        );
    }
    let with_domain = |name| {
        CookieOptions::new()
            .with_name(name)
            .with_domain("a.example")
    };
    assert!(with_domain("__Http-id").build().is_ok());
    assert_eq!(
        refused(with_domain("__Host-Http-id")),
        InvalidCookie::PrefixForbidsDomain("__Host-Http-id".into())
    );
}

/// SECURITY 12
#[test]
fn what_a_browser_would_drop_is_refused_when_built() {
    let named = |len: usize| CookieOptions::new().with_name("n".repeat(len)).build();
    assert!(named(4000).is_ok());
    assert_matches!(named(4096), Err(InvalidCookie::TooLong { max: 4096, .. }));
    let at = |len: usize| {
        CookieOptions::new()
            .with_name("id")
            .with_path(format!("/{}", "p".repeat(len - 1)))
            .build()
    };
    assert!(at(1024).is_ok());
    assert_matches!(at(1025), Err(InvalidCookie::TooLong { max: 1024, .. }));
}

/// SECURITY 12
#[test]
fn names_paths_and_domains_outside_the_grammar_are_refused() {
    for name in [
        "", "a b", "a=b", "a;b", "a,b", "\"a\"", "a\r\nb", "ä", "a\0", "(a)",
    ] {
        let cookie = CookieOptions::new().with_name(name);
        assert_eq!(refused(cookie), InvalidCookie::Name(name.into()));
    }
    for path in [
        "",
        "app",
        "/a;b",
        "/a\r\nSet-Cookie: x=y",
        "/ä",
        "/a\0",
        "/a ",
    ] {
        let cookie = CookieOptions::new().with_name("id").with_path(path);
        assert_eq!(refused(cookie), InvalidCookie::Path(path.into()));
    }
    let long = format!("{}.example", "a".repeat(64));
    for domain in [
        "",
        ".",
        ".example.com",
        "example.com.",
        "a..b",
        "-a.example",
        "a_b.example",
        "ä.example",
        "192.0.2.1",
        "[::1]",
        "example.com; Secure",
        "a\r\nb",
        &long,
    ] {
        let cookie = CookieOptions::new().with_name("id").with_domain(domain);
        assert_eq!(refused(cookie), InvalidCookie::Domain(domain.into()));
    }
}

/// SECURITY 13
#[tokio::test]
async fn max_age_ends_with_the_absolute_deadline_and_never_later_than_400_days() {
    let world =
        World::with_cookie(CookieOptions::new().with_lifetime(CookieLifetime::UntilDeadline));
    world.pass(1);
    let token = world.signed_in("alice").await;
    // An hour later, a renewal keeps the deadline of twelve hours, and so is given eleven.
    for _ in 0..4 {
        world.pass(15 * 60);
        world.play(with_token(&token), write).await;
    }
    let done = world.play(with_token(&token), renew).await;
    assert!(
        done.set_cookies()[0].ends_with("; Max-Age=39600"),
        "{:?}",
        done.set_cookies()
    );

    let done = world
        .play(own(), async |session| {
            let ticket = world.sessions.begin_sign_in("bob").await.unwrap();
            let for_ever = Timeouts::new(Duration::MAX).without_idle();
            session
                .sign_in(SignIn::new(ticket).timeouts(for_ever))
                .await
                .unwrap();
        })
        .await;
    assert!(done.set_cookies()[0].ends_with("; Max-Age=34560000"));
}

/// SECURITY 13
#[tokio::test]
async fn the_server_ends_a_session_whatever_the_client_keeps() {
    let world = World::new();
    let token = world.signed_in("alice").await;
    world.pass(12 * 3600);
    let done = world
        .play(with_token(&token), async |session| {
            assert_eq!(session.subject().await.unwrap(), None);
        })
        .await;
    assert!(!done.commit.is_signed_in);
}

#[tokio::test]
async fn only_remember_me_outlives_the_browser_on_a_site_that_needs_consent() {
    let lifetime = CookieLifetime::BrowserSessionUnlessRemembered;
    let cookie = CookieOptions::new().with_lifetime(lifetime).build();
    let transport = transport().with_cookie(cookie.unwrap());
    let world = World::with(transport.with_sticky(Sticky::new("b").unwrap()));

    let assert_persistent = |done: &Done, expected: bool| {
        let mut cookies = done.set_cookies();
        cookies.retain(|cookie| !cookie.contains("Max-Age=0"));
        assert_ne!(cookies.len(), 0);
        for cookie in cookies {
            assert_eq!(cookie.contains("Max-Age"), expected, "{cookie}");
        }
    };

    // A request without the balancer's cookie is given it again.
    let visitor = world.play(get(), write).await;
    assert_persistent(&visitor, false);
    assert_persistent(&world.play(with_token(&visitor.token()), read).await, false);
    assert_persistent(&world.play(own(), as_alice).await, false);

    let remember = async |session: &SessionHandle| {
        let ticket = world.sessions.begin_sign_in("bob").await.unwrap();
        let sign_in = SignIn::new(ticket).remember_if(true);
        session.sign_in(sign_in).await.unwrap();
    };
    let bob = world.play(own(), remember).await;
    assert_persistent(&bob, true);
    assert_persistent(&world.play(with_token(&bob.token()), read).await, true);
    let bob = world.play(with_token(&bob.token()), renew).await;
    assert_persistent(&bob, true);

    // As in the tutorial, a flash message begins a visitor's session.
    let leave = async |session: &SessionHandle| {
        sign_out(session).await;
        session.flash("You are signed out.").await.unwrap();
    };
    assert_persistent(&world.play(with_token(&bob.token()), leave).await, false);
}

/// SECURITY 16
#[tokio::test]
async fn removal_repeats_what_places_the_cookie_and_lies_in_the_past() {
    let world = World::with_cookie(
        CookieOptions::new()
            .with_name("__Secure-id")
            .with_path("/app")
            .with_domain("example.com")
            .with_same_site(SameSite::None)
            .with_partitioned(true)
            .with_lifetime(CookieLifetime::BrowserSession),
    );
    let token = world.visitor().await;
    let done = world
        .play(
            get().header("cookie", format!("__Secure-id={token}")),
            sign_out,
        )
        .await;
    assert_eq!(
        done.set_cookies(),
        [
            "__Secure-id=; Path=/app; Domain=example.com; Secure; HttpOnly; SameSite=None; Partitioned; \
          Max-Age=0; Expires=Thu, 01 Jan 1970 00:00:00 GMT"
        ]
    );
}

/// SECURITY 18
#[tokio::test]
async fn a_token_shows_in_no_debug_output() {
    let world = World::new();
    let (exchange, session) = world.open(own());
    as_alice(&session).await;
    let commit = session
        .commit(session_core::adapter::HandlerOutcome::Answered)
        .await;
    let mut headers = http::HeaderMap::new();
    exchange.write(&world.sessions, &commit, &mut headers);
    let cookie = headers["set-cookie"].to_str().unwrap();
    let (token, _) = cookie["__Host-id=".len()..].split_once(';').unwrap();

    let (exchange, reopened) = world.open(with_token(token));
    reopened.subject().await.unwrap();
    let shown = format!(
        "{commit:?} {headers:?} {exchange:?} {session:?} {reopened:?} {:?}",
        world.transport
    );
    // The secret is the second half of the token.
    assert!(!shown.contains(&token[22..]), "{shown}");
    assert!(shown.contains("Sensitive"));
}

/// OWASP Session Management Cheat Sheet, "Expire and Max-Age Attributes": on a computer that
/// several people use, a sign-in ends with the browser.
#[tokio::test]
async fn the_cookie_of_a_sign_in_ends_with_the_browser_unless_it_asks_to_be_remembered() {
    let world = World::new();
    let sign_in = async |remember: Option<Duration>| {
        let done = world.play(own(), async |session| {
            let ticket = world.sessions.begin_sign_in("alice").await.unwrap();
            let mut sign_in = SignIn::new(ticket);
            if let Some(life) = remember {
                sign_in = sign_in.remember(life);
            }
            session.sign_in(sign_in).await.unwrap();
        });
        let done = done.await;
        (done.set_cookies()[0].to_string(), done.token())
    };
    let (cookie, _) = sign_in(None).await;
    assert!(cookie.ends_with("; SameSite=Lax"), "{cookie}");
    let month = Duration::from_hours(30 * 24);
    let (cookie, token) = sign_in(Some(month)).await;
    assert!(cookie.ends_with("; Max-Age=2592000"), "{cookie}");

    // A renewal remembers it, too.
    let renewed = world.play(with_token(&token), renew).await;
    assert!(renewed.set_cookies()[0].contains("; Max-Age="));
}

#[test]
fn the_cookie_for_plain_http_is_the_one_that_its_options_make() {
    let options = CookieOptions::new().with_name("id").with_secure(false);
    assert_eq!(SessionCookie::for_plain_http(), options.build().unwrap());
}
