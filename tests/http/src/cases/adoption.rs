//! Browsers that come with the cookie of the system that the application used before.

use std::time::Duration;

use futures_util::future::join_all;
use session_core::{Adopted, Adoption};
use session_http::{CookieOptions, PreviousCookie, SameSite, SessionCookie};

use crate::client::{assert_problem, cookie, get, post, set_cookies, text, with};
use crate::suite::Case;
use crate::world::{Given, World, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        the_former_cookie_is_exchanged_for_ours_and_then_removed,
        twenty_first_requests_make_one_device,
        after_a_sign_out_the_former_cookie_opens_nothing,
        an_adopted_sign_in_is_not_recent,
        an_outage_of_the_former_system_is_a_503_only_for_pages_that_need_it,
        a_former_cookie_with_the_name_of_ours_is_replaced,
        another_site_can_neither_replace_our_cookie_nor_remove_the_former_one,
    ]
}

const LAPTOP: &str = "sessionid=the-laptop-of-alice";
const PHONE: &str = "sessionid=the-phone-of-alice";

async fn adopting(given: Given, ours: SessionCookie, former: PreviousCookie) -> World {
    let adoption = Adoption::new(
        Duration::from_hours(24),
        async |cookie: String| match cookie.ends_with("-of-alice") {
            true => Ok(Some(Adopted::new(cookie).user("alice").entry("n", &7))),
            false => Err("the former system is down".into()),
        },
    );
    let world = given.with(|transport, tokens| {
        (transport.with_cookie(ours)).with_adoption(tokens.sessions(), former, adoption)
    });
    world.await
}

async fn world(given: Given) -> World {
    let former = PreviousCookie::new("sessionid").with_domain("example.com");
    adopting(given, SessionCookie::default(), former).await
}

async fn the_former_cookie_is_exchanged_for_ours_and_then_removed(given: Given) {
    let world = world(given).await;
    let first = world.visit("/me", LAPTOP).await;
    assert_eq!(first.headers()["cache-control"], "no-store");
    let ours = cookie(&first).unwrap();
    assert_eq!(text(first).await, "alice");
    assert_eq!(world.n(&ours).await, Some(7));

    let both = format!("{LAPTOP}; {ours}");
    let second = world.visit("/me", &both).await;
    let [removal] = set_cookies(&second)[..] else {
        panic!("{:?}", second.headers());
    };
    assert!(removal.starts_with("sessionid=; Path=/; Domain=example.com; Secure;"));
    assert!(removal.contains("Max-Age=0"));
    assert_eq!(text(second).await, "alice");
}

async fn twenty_first_requests_make_one_device(given: Given) {
    let world = world(given).await;
    let responses = join_all((0..20).map(|_| world.visit("/me", LAPTOP))).await;
    for response in &responses {
        assert_eq!(response.status(), 200);
        assert_eq!(cookie(response), cookie(&responses[0]));
    }
    assert_eq!(world.how_many("alice").await, 1);
}

/// SECURITY 116
async fn after_a_sign_out_the_former_cookie_opens_nothing(given: Given) {
    let world = world(given).await;
    let signed_out = world.play(with(post("/"), LAPTOP), sign_out).await;
    let removals = set_cookies(&signed_out);
    assert!(removals.iter().any(|it| it.starts_with("sessionid=;")));
    world.pass(3_600);
    assert_eq!(world.visit("/me", LAPTOP).await.status(), 401);

    world.sessions.sign_out_user("alice").await.unwrap();
    world.pass(3_600);
    assert_eq!(world.visit("/me", PHONE).await.status(), 401);
}

async fn an_adopted_sign_in_is_not_recent(given: Given) {
    let world = world(given).await;
    let refused = world.visit("/recent", LAPTOP).await;
    assert_eq!(refused.status(), 401);
    assert!(world.subject(&cookie(&refused).unwrap()).await.is_some());
}

async fn an_outage_of_the_former_system_is_a_503_only_for_pages_that_need_it(given: Given) {
    let world = world(given).await;
    let plain = world.visit("/plain", "sessionid=x").await;
    assert_eq!(plain.status(), 200);
    let failed = world.visit("/me", "sessionid=x").await;
    assert_eq!(set_cookies(&failed), [""; 0]);
    assert_problem(failed, 503, "unavailable").await;
}

async fn a_former_cookie_with_the_name_of_ours_is_replaced(given: Given) {
    let world = adopting(given, SessionCookie::for_plain_http(), "id".into()).await;
    let former = "id=the-laptop-of-alice";
    let ours = cookie(&world.visit("/me", former).await).unwrap();
    let second = world.visit("/me", &ours).await;
    assert_eq!(set_cookies(&second), [""; 0]);
    assert_eq!(text(second).await, "alice");
    // The hook would fail if it were asked about our token.
    world.sessions.sign_out_user("alice").await.unwrap();
    assert_eq!(world.visit("/me", &ours).await.status(), 401);
}

async fn another_site_can_neither_replace_our_cookie_nor_remove_the_former_one(given: Given) {
    let strict = CookieOptions::new().with_same_site(SameSite::Strict);
    let world = adopting(given, strict.build().unwrap(), "sessionid".into()).await;
    let link = || with(get("/greet"), LAPTOP).header("sec-fetch-site", "cross-site");
    assert_eq!(set_cookies(&world.request(link()).await), [""; 0]);
    let signed_out = world
        .play(link().uri("https://example.com/"), sign_out)
        .await;
    assert_eq!(set_cookies(&signed_out), [""; 0]);
    assert_eq!(world.visit("/me", LAPTOP).await.status(), 200);
}
