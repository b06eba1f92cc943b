//! Bound cookies, with a scripted browser. `tests/browser` has the real one.

use std::time::Duration;

use http::{Request, Response, StatusCode, request};
use hyper::body::Incoming;
use session_core::{SessionHandle, Verdict};
use session_http::{ApiClients, Binding, CookieOptions, HeaderCarrier, Member, SameOrigin};
use test_intercept::{Fault, Verb};
use test_servers::DeviceKey;

use crate::client::{assert_problem, cookie, get, json, post, set_cookies, text, to, with};
use crate::suite::Case;
use crate::world::{Given, World, as_alice, insert_1, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        copied_cookies_open_nothing_once_the_bound_one_has_expired,
        a_browser_that_ignores_the_offer_notices_nothing,
        only_the_registered_key_gets_a_cookie_and_each_proof_only_one,
        a_key_is_registered_once_within_a_minute_by_whoever_got_the_offer,
        a_lost_response_at_any_step_locks_nobody_out,
        a_proof_is_no_use_of_the_session_and_an_ended_one_ends_the_binding,
        an_outage_or_a_skipped_proof_is_a_503_that_replaces_no_cookie,
        a_sign_out_does_not_wait_for_a_proof,
        a_link_from_another_site_reloads_once_and_stays_another_sites,
        a_browser_that_has_lost_its_key_can_sign_in_again,
        an_unknown_bound_cookie_is_removed_so_that_the_browser_gets_a_new_one,
        an_impersonation_is_bound_like_the_session_of_its_staff,
        routes_and_lists_know_which_devices_are_bound,
        settings_that_cannot_work_are_refused,
        a_proof_alone_makes_the_bound_cookie_required,
        a_renamed_cookie_keeps_its_bound_cookie,
        a_csrf_token_is_checked_without_a_proof,
        a_skipped_proof_counts_only_for_its_own_session,
        a_write_before_the_browser_could_prove_its_key_is_refused,
        the_endpoint_cannot_be_framed,
    ]
}

const LIFE: u64 = 600;
const OFFER: &str = "secure-session-registration";

async fn world(given: Given) -> World {
    let guard = SameOrigin::new().with_api_clients(ApiClients::NeedCsrfToken);
    let world = given.with(|transport, _| {
        let transport = transport
            .with_same_origin(guard)
            .with_binding(Binding::new());
        transport.with_header(HeaderCarrier::named("x-session").unwrap())
    });
    world.await
}

/// The browser's request to the endpoint, at its most foreign: another site has caused it, so it
/// has no cookies.
fn endpoint() -> request::Builder {
    to(Request::post("/"), "/session/binding").header("sec-fetch-site", "cross-site")
}

fn link(path: &str) -> request::Builder {
    let request = get(path).header("sec-fetch-mode", "navigate");
    request.header("sec-fetch-site", "cross-site")
}

fn header<B>(response: &Response<B>, name: &str) -> String {
    response.headers()[name].to_str().unwrap().to_owned()
}

/// A browser in which alice has signed in.
///
/// It has no cookie jar: each case decides which responses arrive, and which cookies are sent.
struct Browser<'w> {
    world: &'w World,
    key: DeviceKey,
    offer: String,
    id: String,
    own: String,
    bound: String,
}

impl<'w> Browser<'w> {
    async fn signed_in(world: &'w World) -> Self {
        let response = world.play(post("/"), as_alice).await;
        let own = set_cookies(&response)[0]
            .split_once(';')
            .unwrap()
            .0
            .to_owned();
        Self {
            world,
            key: DeviceKey::default(),
            offer: header(&response, OFFER),
            id: world.id(&own).await.unwrap().to_string(),
            own,
            bound: String::new(),
        }
    }

    /// Signs in, registers, and lets the bound cookie become required.
    async fn bound(world: &'w World) -> Self {
        let mut browser = Self::signed_in(world).await;
        browser.bound = cookie(&browser.register(&browser.key).await).unwrap();
        assert_eq!(status(world, &browser.cookies()).await, 200);
        world.pass(30);
        browser
    }

    fn cookies(&self) -> String {
        format!("{}; {}", self.own, self.bound)
    }

    async fn register(&self, key: &DeviceKey) -> Response<Incoming> {
        let request = endpoint().header("secure-session-response", key.register(&self.offer));
        self.world.request(request).await
    }

    async fn challenge(&self) -> String {
        let request = endpoint().header("sec-secure-session-id", &self.id);
        let response = self.world.request(request).await;
        assert_eq!(response.status(), 403);
        header(&response, "secure-session-challenge")
    }

    /// Sends both headers in quotes, as the draft has them.
    async fn send(&self, proof: &str) -> Response<Incoming> {
        let request = endpoint()
            .header("sec-secure-session-id", format!("\"{}\"", self.id))
            .header("secure-session-response", format!("\"{proof}\";a=1"));
        self.world.request(request).await
    }

    async fn refresh(&self) -> String {
        cookie(&self.send(&self.key.prove(&self.challenge().await)).await).unwrap()
    }
}

async fn status(world: &World, cookies: &str) -> StatusCode {
    world.visit("/me", cookies).await.status()
}

/// SECURITY 117
async fn copied_cookies_open_nothing_once_the_bound_one_has_expired(given: Given) {
    let world = world(given).await;
    let mut owner = Browser::bound(&world).await;
    let copy = owner.cookies();
    assert_eq!(status(&world, &owner.own).await, 401);
    let (_, token) = owner.own.split_once('=').unwrap();
    let in_header = world.request(get("/me").header("x-session", token)).await;
    assert_eq!(in_header.status(), 401);

    // The browser refreshes early, and requests with the previous cookie are still on their way.
    world.pass(LIFE - 120);
    owner.bound = owner.refresh().await;
    world.pass(119);
    assert_eq!(status(&world, &copy).await, 200);
    world.pass(1);
    assert_eq!(status(&world, &copy).await, 401);
    // Its expiry is part of its secret.
    assert_eq!(
        status(&world, &copy.replace("-bound=", "-bound=9")).await,
        503
    );
    assert_eq!(status(&world, &owner.cookies()).await, 200);
}

async fn a_browser_that_ignores_the_offer_notices_nothing(given: Given) {
    let world = world(given).await;
    let browser = Browser::signed_in(&world).await;
    world.pass(LIFE + 60);
    let page = world.request(with(link("/me"), &browser.own)).await;
    assert_eq!(set_cookies(&page), [""; 0]);
    assert_eq!(text(page).await, "alice");
    let plain = world.request(with(link("/plain"), &browser.own)).await;
    assert!(!plain.headers().contains_key("cache-control"));
    let visitor = world.play(get("/"), insert_1).await;
    assert!(!visitor.headers().contains_key(OFFER));
}

async fn only_the_registered_key_gets_a_cookie_and_each_proof_only_one(given: Given) {
    let world = world(given).await;
    let browser = Browser::bound(&world).await;
    let challenge = browser.challenge().await;
    let unsigned = browser
        .key
        .signed(r#"{"alg":"none","typ":"dbsc+jwt"}"#, &challenge);
    for proof in [
        DeviceKey::default().prove(&challenge),
        DeviceKey::default().register(&format!("challenge={challenge}")),
        browser
            .key
            .signed(r#"{"alg":"ES256","typ":"JWT"}"#, &challenge),
        format!("{}.", unsigned.rsplit_once('.').unwrap().0),
        unsigned,
    ] {
        let refused = browser.send(&proof).await;
        assert_eq!(set_cookies(&refused), [""; 0]);
        assert_problem(refused, 403, "proof-refused").await;
    }
    let proof = browser.key.prove(&challenge);
    assert!(cookie(&browser.send(&proof).await).is_some());
    // Chromium repeats its last proof, and must get a new challenge for it.
    let repeated = browser.send(&proof).await;
    assert_eq!(set_cookies(&repeated), [""; 0]);
    let next = header(&repeated, "secure-session-challenge");
    assert!(next != challenge && next.ends_with(&format!(";id=\"{}\"", browser.id)));
    // A thief on the device cannot sign in advance.
    world.pass(120);
    assert_eq!(cookie(&browser.send(&browser.key.prove(&next)).await), None);
}

async fn a_key_is_registered_once_within_a_minute_by_whoever_got_the_offer(given: Given) {
    let world = world(given).await;
    let mut browser = Browser::signed_in(&world).await;
    let offer = std::mem::take(&mut browser.offer);
    assert!(offer.starts_with(r#"(ES256 RS256);path="/session/binding";challenge=""#));
    browser.offer = format!("challenge=\"{}.guessed\"", browser.id);
    assert_eq!(browser.register(&browser.key).await.status(), 403);

    browser.offer = offer;
    let registered = browser.register(&browser.key).await;
    let set = set_cookies(&registered)[0].to_owned();
    let told = json(registered).await;
    assert_eq!(told["session_identifier"], browser.id);
    let [name, attributes] = ["name", "attributes"].map(|it| told["credentials"][0][it].as_str());
    assert!(set.starts_with(&format!("{}=", name.unwrap())));
    assert!(set.ends_with(&format!("; {}; Max-Age={LIFE}", attributes.unwrap())));
    assert_eq!(browser.register(&DeviceKey::default()).await.status(), 403);
    browser.refresh().await;

    let late = Browser::signed_in(&world).await;
    world.pass(60);
    assert_eq!(late.register(&late.key).await.status(), 403);
}

async fn a_lost_response_at_any_step_locks_nobody_out(given: Given) {
    let world = world(given).await;
    let unaware = Browser::signed_in(&world).await;
    assert_eq!(unaware.register(&unaware.key).await.status(), 200);
    let mut browser = Browser::bound(&world).await;
    browser.challenge().await;
    for _ in 0..6 {
        browser.refresh().await;
    }
    assert_eq!(status(&world, &browser.cookies()).await, 200);
    world.pass(LIFE + 60);
    browser.bound = browser.refresh().await;
    assert_eq!(status(&world, &browser.cookies()).await, 200);
    assert_eq!(status(&world, &unaware.own).await, 200);
}

async fn a_proof_is_no_use_of_the_session_and_an_ended_one_ends_the_binding(given: Given) {
    let world = world(given).await;
    let (idle, leaving) = (Browser::bound(&world).await, Browser::bound(&world).await);
    let signed_out = world
        .play(with(post("/"), &leaving.cookies()), sign_out)
        .await;
    let is_removal = |it: &&str| it.starts_with("__Host-id-bound=") && it.ends_with("Max-Age=0");
    assert!(set_cookies(&signed_out).iter().any(is_removal));
    world.pass(20 * 60);
    idle.refresh().await;
    world.pass(10 * 60);
    for browser in [idle, leaving] {
        let told = json(browser.send("").await).await;
        assert_eq!(told["continue"], false);
    }
}

async fn an_outage_or_a_skipped_proof_is_a_503_that_replaces_no_cookie(given: Given) {
    let world = world(given).await;
    let mut browser = Browser::bound(&world).await;
    let proof = browser.key.prove(&browser.challenge().await);
    for (verb, fault) in [
        (Verb::Load, Fault::Uncertain),
        (Verb::Apply, Fault::Refused),
    ] {
        world.store.fail(verb, fault);
        assert_problem(browser.send(&proof).await, 503, "unavailable").await;
    }
    let skipped = with(post("/"), &browser.own).header("secure-session-skipped", "quota_exceeded");
    let refused = world.play(skipped, insert_1).await;
    assert_eq!(set_cookies(&refused), [""; 0]);
    assert_problem(refused, 503, "unproven").await;
    browser.bound = browser.refresh().await;
    assert_eq!(status(&world, &browser.cookies()).await, 200);
}

async fn a_sign_out_does_not_wait_for_a_proof(given: Given) {
    let world = world(given).await;
    let browser = Browser::bound(&world).await;
    let skipped = with(post("/"), &browser.own).header("secure-session-skipped", "quota_exceeded");
    assert_eq!(world.play(skipped, sign_out).await.status(), 200);
    assert_eq!(world.how_many("alice").await, 0);
}

async fn a_link_from_another_site_reloads_once_and_stays_another_sites(given: Given) {
    let world = world(given).await;
    let browser = Browser::bound(&world).await;
    let page = world.request(with(link("/later"), &browser.own)).await;
    assert_eq!(
        (page.status().as_u16(), &*header(&page, "refresh")),
        (200, "0")
    );
    let marker = cookie(&page).unwrap();
    let reload = |cookies: &str| {
        let request = with(get("/"), &format!("{cookies}; {marker}"));
        (request.header("sec-fetch-mode", "navigate")).header("sec-fetch-site", "same-origin")
    };
    let signed_in = world.play(reload(&browser.cookies()), as_alice).await;
    assert_eq!(signed_in.status(), 403);
    // The marker stays, for a redirect that follows.
    assert_eq!(set_cookies(&signed_in), [""; 0]);
    let without_key = world.request(reload(&browser.own)).await;
    assert!(!without_key.headers().contains_key("refresh"));

    // A script of a sibling host causes no proof either, and must not replace the cookie.
    let script = with(get("/"), &browser.own).header("sec-fetch-site", "same-site");
    assert_eq!(set_cookies(&world.play(script, insert_1).await), [""; 0]);
}

async fn a_browser_that_has_lost_its_key_can_sign_in_again(given: Given) {
    let world = world(given).await;
    let browser = Browser::bound(&world).await;
    let first_step = world.play(
        with(post("/"), &browser.own),
        async |session: SessionHandle| {
            assert_eq!(session.verdict().await?, Verdict::Unproven);
            insert_1(session).await
        },
    );
    let visitor = cookie(&first_step.await).unwrap();
    let again = world.play(with(post("/"), &visitor), as_alice).await;
    assert_eq!(status(&world, &cookie(&again).unwrap()).await, 200);
    assert_eq!(world.how_many("alice").await, 1);
}

async fn an_unknown_bound_cookie_is_removed_so_that_the_browser_gets_a_new_one(given: Given) {
    let world = world(given).await;
    let (browser, other) = (Browser::bound(&world).await, Browser::bound(&world).await);
    let mixed = format!("{}; {}", browser.own, other.bound);
    let refused = world.play(with(post("/"), &mixed), insert_1).await;
    assert!(set_cookies(&refused)[0].ends_with("Max-Age=0"));
    assert!(cookie(&refused).unwrap().starts_with("__Host-id-bound="));
    assert_problem(refused, 503, "unproven").await;
}

async fn an_impersonation_is_bound_like_the_session_of_its_staff(given: Given) {
    let world = world(given).await;
    let mut browser = Browser::bound(&world).await;
    let acting = world
        .play(
            with(post("/"), &browser.cookies()),
            async |session: SessionHandle| session.act_as("bob").await.map(|()| StatusCode::OK),
        )
        .await;
    assert!(!acting.headers().contains_key(OFFER));
    browser.own = cookie(&acting).unwrap();
    assert_eq!(status(&world, &browser.own).await, 401);
    assert_eq!(status(&world, &browser.cookies()).await, 200);
}

async fn routes_and_lists_know_which_devices_are_bound(given: Given) {
    let world = world(given).await;
    let (bound, unbound) = (
        Browser::bound(&world).await,
        Browser::signed_in(&world).await,
    );
    for (cookies, expected) in [(bound.cookies(), "true"), (unbound.own, "false")] {
        let page = world.play(with(get("/"), &cookies), async |session: SessionHandle| {
            let user = Member::of(&session).await.unwrap();
            let devices = user.devices().await.unwrap();
            let listed = devices.iter().find(|it| it.current).unwrap().is_bound;
            assert_eq!([listed, user.require_bound().is_ok()], [user.is_bound(); 2]);
            listed.to_string()
        });
        assert_eq!(text(page.await).await, expected);
    }
}

async fn settings_that_cannot_work_are_refused(given: Given) {
    assert!(
        Binding::new()
            .with_lifetime(Duration::from_secs(299))
            .is_err()
    );
    for path in ["", "binding", "//evil.example", "/a\"b"] {
        assert!(Binding::new().with_path(path).is_err(), "{path}");
    }
    for host in ["*", "https://app.example.com", "app.example.com:8443"] {
        assert!(Binding::new().with_initiator(host).is_err(), "{host}");
    }
    let shared = CookieOptions::new()
        .with_name("id")
        .with_domain("example.com");
    let world = given
        .with(|transport, _| {
            (transport.with_cookie(shared.build().unwrap())).with_binding(Binding::new())
        })
        .await;
    let signed_in = world.play(post("/"), as_alice).await;
    assert!(!signed_in.headers().contains_key(OFFER));
}

/// SECURITY 117
async fn a_proof_alone_makes_the_bound_cookie_required(given: Given) {
    let world = world(given).await;
    let browser = Browser::signed_in(&world).await;
    browser.register(&browser.key).await;
    browser.refresh().await;
    world.pass(29);
    assert_eq!(status(&world, &browser.own).await, 200);
    browser.refresh().await;
    world.pass(1);
    assert_eq!(status(&world, &browser.own).await, 401);
}

async fn a_renamed_cookie_keeps_its_bound_cookie(given: Given) {
    let renamed = CookieOptions::new().with_name("__Host-shop");
    let renamed = renamed.with_former("__Host-id".into()).build().unwrap();
    let world =
        given.with(|transport, _| transport.with_cookie(renamed).with_binding(Binding::new()));
    let world = world.await;
    let browser = Browser::bound(&world).await;
    let former = browser.cookies().replace("__Host-shop", "__Host-id");
    assert_eq!(status(&world, &former).await, 200);
    // The browser proves nothing as long as it has the cookie, so an expired one is removed.
    world.pass(LIFE);
    let page = world.play(with(get("/"), &former), insert_1).await;
    assert!(cookie(&page).unwrap().starts_with("__Host-id-bound="));
    assert!(set_cookies(&page)[0].contains("Max-Age=0"));
}

async fn a_csrf_token_is_checked_without_a_proof(given: Given) {
    let world = world(given).await;
    let token_of = async |cookies: &str| {
        let page = world.play(with(get("/"), cookies), async |session| {
            session.csrf_token().await
        });
        text(page.await).await
    };
    let of_bob = token_of(&world.signed_in("bob").await).await;
    let browser = Browser::bound(&world).await;
    let own = token_of(&browser.cookies()).await;
    for (token, expected, left) in [("guessed", 403, 1), (&of_bob, 409, 1), (&own, 200, 0)] {
        let request = with(to(Request::post("/"), "/"), &browser.own)
            .header("x-csrf-token", token)
            .header("secure-session-skipped", "quota_exceeded");
        assert_eq!(world.play(request, sign_out).await.status(), expected);
        assert_eq!(world.how_many("alice").await, left);
    }
}

async fn a_skipped_proof_counts_only_for_its_own_session(given: Given) {
    let world = world(given).await;
    let browser = Browser::bound(&world).await;
    let other = r#"unreachable;session_identifier="123""#;
    let both = format!(
        r#"{other}, server_error;session_identifier="{}""#,
        browser.id
    );
    for (skipped, expected) in [(other, 401), (&both, 503)] {
        let request = with(get("/me"), &browser.own).header("secure-session-skipped", skipped);
        assert_eq!(world.request(request).await.status(), expected);
    }
}

async fn a_write_before_the_browser_could_prove_its_key_is_refused(given: Given) {
    let world = world(given).await;
    let browser = Browser::bound(&world).await;
    world.pass(LIFE);
    let refused = world.play(with(post("/"), &browser.cookies()), insert_1);
    assert_problem(refused.await, 503, "unproven").await;
}

async fn the_endpoint_cannot_be_framed(given: Given) {
    let response = world(given).await.request(endpoint()).await;
    assert_eq!(header(&response, "x-frame-options"), "DENY");
}
