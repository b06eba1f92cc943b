//! The site's address, and the cookie that follows from it.

use std::sync::Arc;

use http::Request;
use session_core::SessionError;
use session_core::adapter::{CookieAction, HandlerOutcome, Presented};
use session_http::{
    CookieOptions, InvalidSite, PreviousCookie, Problem, RequestHead, SameSite, SignInPage, Site,
    Transport,
};

use crate::world::{World, as_alice, nothing, with_token};

fn transport(address: &str) -> Transport {
    Transport::for_site(&Site::new(address).unwrap())
}

#[test]
fn addresses_are_read_as_people_write_them() {
    for (address, home, page) in [
        (
            "https://example.com",
            "https://example.com/",
            "https://example.com/a",
        ),
        (
            "\u{feff}\"HTTPS://Example.com:443/\"\r\n",
            "https://example.com/",
            "https://example.com/a",
        ),
        (
            "https://a.example/Shop",
            "https://a.example/Shop",
            "https://a.example/Shop/a",
        ),
        (
            "http://[::1]:3000/shop/",
            "http://[::1]:3000/shop/",
            "http://[::1]:3000/shop/a",
        ),
    ] {
        let site = Site::new(address).unwrap();
        for rest in ["", "?welcome=1", "#top", "?next=/a"] {
            assert_eq!(site.url(&format!("/{rest}")), format!("{home}{rest}"));
        }
        for route in ["/a", "a", "//a"] {
            assert_eq!(site.url(route), page);
        }
    }
}

#[test]
fn a_sign_in_form_on_the_start_page_has_the_sites_own_address() {
    let request = Request::get("/orders").header("accept", "text/html");
    let request = request.body(()).unwrap();

    for (home, page, location) in [
        ("/shop", "/", "/shop?"),
        ("/shop", "/?sign-in", "/shop?sign-in&"),
        ("/shop/", "/", "/shop/?"),
        ("", "/", "/?"),
    ] {
        let transport = Arc::new(transport(&format!("https://example.com{home}")));
        let way = SignInPage::new(page).way(&transport, RequestHead::from(&request), "/orders");
        let response = way.refuse(Problem::NOT_SIGNED_IN);

        let address = response.headers()["location"].to_str().unwrap();
        assert_eq!(address.split_once("return_to=").unwrap().0, location);
    }
}

#[test]
fn other_texts_are_refused() {
    for address in [
        "",
        "example.com",
        "localhost:3000",
        "https://",
        "https://:443",
        "https://example.com:",
        "https://example.com:99999",
        "https://*.example.com",
        "https://bücher.example",
        "https://user:password@example.com",
        "https://example.com?a",
        "https://example.com/#a",
        "https://example.com//evil.example",
        "https://example.com/a/..",
        "https://a.example,https://b.example",
        "postgres://example.com",
    ] {
        assert_eq!(Site::new(address), Err(InvalidSite::Malformed), "{address}");
    }
}

#[test]
fn an_international_domain_name_is_told_to_use_punycode() {
    let refusal = Site::new("https://bücher.example").unwrap_err();
    assert!(refusal.to_string().contains("punycode"), "{refusal}");
    assert!(Site::new("https://xn--bcher-kva.example").is_ok());
}

/// SECURITY 128
#[test]
fn plain_http_is_for_this_machine_unless_it_is_allowed() {
    for host in [
        "example.com",
        "0.0.0.0:3000",
        "192.168.1.7",
        "localhost.example",
        "127.0.0.1.example",
    ] {
        let address = format!("http://{host}");
        assert_eq!(
            Site::new(&address),
            Err(InvalidSite::PlainHttp(address.clone()))
        );

        let site = Site::allowing_http(&address).unwrap();
        assert_eq!(Transport::for_site(&site).cookie().name(), "id");
    }
}

#[test]
fn a_chosen_cookie_works_in_development_and_in_production() {
    let former = PreviousCookie::new("shop").with_secure(false);
    let options = CookieOptions::new()
        .with_name("__Host-shop")
        .with_former(former);
    let cookie = options.with_same_site(SameSite::Strict).build().unwrap();

    let production = transport("https://example.com").with_cookie(cookie.clone());
    assert_eq!(*production.cookie(), cookie);

    let development = transport("http://localhost").with_cookie(cookie);
    assert_eq!(development.cookie().name(), "shop");
    assert_eq!(
        development.cookie().attributes(),
        "Path=/; HttpOnly; SameSite=Strict"
    );
}

#[tokio::test]
async fn renaming_the_cookie_of_a_site_without_https_signs_nobody_out() {
    let mut world = World::with(transport("http://localhost"));
    let token = world.signed_in("alice").await;

    let renamed = CookieOptions::new()
        .with_name("__Host-shop")
        .with_former(PreviousCookie::new("__Host-id"));
    world.transport = transport("http://localhost").with_cookie(renamed.build().unwrap());

    let request = Request::get("/").header("cookie", format!("id={token}"));
    let done = world.play(request, nothing).await;
    assert_eq!(done.subject().await.as_deref(), Some("alice"));
}

#[tokio::test]
async fn changing_the_address_of_a_live_site_signs_nobody_out() {
    let mut world = World::with(transport("https://example.com:8443"));
    let cookie = world.transport.cookie().clone();
    let token = world.signed_in("alice").await;

    for address in ["https://example.com", "https://example.com/shop"] {
        world.transport = transport(address);
        assert_eq!(world.transport.cookie(), &cookie);

        let done = world.play(with_token(&token), nothing).await;
        assert_eq!(done.subject().await.as_deref(), Some("alice"));
    }
}

#[tokio::test]
async fn a_refusal_names_plain_http_if_only_the_scheme_is_wrong() {
    let world = World::with(transport("https://example.com"));

    for (origin, host, is_plain) in [
        ("http://192.168.1.7:3000", "192.168.1.7:3000", true),
        ("http://example.com", "example.com", true),
        // A proxy without TLS has replaced `Host`.
        ("http://example.com", "127.0.0.1:3000", true),
        ("https://www.example.com", "127.0.0.1:3000", false),
        ("http://other.example", "example.com", false),
    ] {
        let request = Request::post("/").header("origin", origin);
        let (_, session) = world.open(request.header("host", host));

        let refusal = session.require_same_origin(None).await;
        let Err(SessionError::CrossOrigin { detail, .. }) = refusal else {
            panic!("{origin} at {host}: {refusal:?}");
        };
        assert_eq!(detail.contains("plain HTTP"), is_plain, "{detail}");
        assert_eq!(detail.contains("steal sessions"), is_plain, "{detail}");
        assert_eq!(detail.contains("proxy"), !is_plain, "{detail}");
    }
}

/// SECURITY 146
#[tokio::test]
async fn a_cookie_opens_its_session_only_on_its_own_site() {
    let at = |address, domain: Option<&str>| {
        let cookie = CookieOptions::new().with_name("id");
        let cookie = domain.into_iter().fold(cookie, CookieOptions::with_domain);
        let site = Site::allowing_http(address).unwrap();
        Transport::for_site(&site).with_cookie(cookie.build().unwrap())
    };
    let shared = Some("example.com");

    for (home, other, domain, opens) in [
        ("https://a.example", "https://b.example", None, false),
        ("https://example.com", "https://b.example.com", None, false),
        ("https://b.example.com", "https://example.com", None, false),
        (
            "https://myexample.com",
            "https://example.com",
            shared,
            false,
        ),
        (
            "https://a.example.com",
            "https://b.example.com",
            shared,
            true,
        ),
        ("https://example.com", "https://b.example.com", shared, true),
        (
            "http://example.com",
            "https://Example.com:8443/a",
            None,
            true,
        ),
        ("https://example.com", "https://www.example.com", None, true),
    ] {
        let mut world = World::with(at(home, None));
        let token = world.signed_in("1").await;
        // A client can send any `Host`.
        let request = || Request::get(home).header("cookie", format!("id={token}"));

        world.transport = at(other, domain);
        let subject = world.play(request(), nothing).await.subject().await;
        assert_eq!(subject.is_some(), opens, "{home} at {other}");

        // A refusal signs nobody out.
        world.transport = at(home, None);
        let subject = world.play(request(), nothing).await.subject().await;
        assert!(subject.is_some());
    }
}

#[tokio::test]
async fn a_session_that_names_no_site_stays_signed_in() {
    let world = World::new();
    let as_last_release = Presented::nothing().of_cookie(["__Host-id".into()].into());
    let session = world.sessions.open(as_last_release);
    as_alice(&session).await;

    let commit = session.commit(HandlerOutcome::Answered).await;
    let CookieAction::Set { token, .. } = commit.cookie else {
        panic!("{commit:?}");
    };
    let request = with_token(&world.sessions.encode(&token));
    assert!(world.play(request, nothing).await.subject().await.is_some());
}
