//! CSRF protection: requests that other sites make a browser send.

use http::{Request, StatusCode, request};
use session_core::SessionError;
use session_http::{ApiClients, SameOrigin};

use crate::client::{assert_problem, cookie, detail, get, post, set_cookies, text, to, with};
use crate::suite::Case;
use crate::world::{Given, World, as_alice, insert_1, never_reached, renew};

pub(super) fn cases() -> Vec<Case> {
    cases![
        another_site_signs_nobody_in,
        a_refused_sign_in_says_what_is_missing,
        the_csrf_check_refuses_before_the_handler_if_the_application_wants_that,
        a_form_is_accepted_by_its_headers_or_by_its_csrf_token,
        a_csrf_token_is_new_with_each_sign_in_and_belongs_to_its_session,
        a_form_of_somebody_else_is_not_sent_as_the_present_user,
        for_browsers_refuses_other_origins_before_the_handler,
        for_browsers_lets_api_clients_sign_in_but_no_link,
        an_exemption_opens_its_path_and_nothing_else,
    ]
}

fn foreign(path: &str) -> [request::Builder; 5] {
    let request = || to(Request::post("/"), path);
    [
        request().header("sec-fetch-site", "cross-site"),
        request().header("sec-fetch-site", "same-site"),
        request().header("origin", "https://evil.example"),
        request()
            .header("origin", "https://evil.example")
            .header("x-forwarded-host", "evil.example"),
        request(),
    ]
}

/// SECURITY 45
async fn another_site_signs_nobody_in(given: Given) {
    let world = given.without_csrf_check().await;
    for request in foreign("/") {
        let response = world.play(request, as_alice).await;
        assert_eq!(set_cookies(&response), [""; 0]);
        assert_problem(response, 403, "cross-origin").await;
    }
    assert_eq!(world.how_many("alice").await, 0);
}

/// Under `NeedCsrfToken`, a sign-in as `curl` or a test sends it is refused, and says why.
async fn a_refused_sign_in_says_what_is_missing(given: Given) {
    let world = given.without_csrf_check().await;
    let enter = |request| world.play(request, as_alice);
    let refused = enter(to(Request::post("/"), "/")).await;
    let detail = detail(refused).await;
    assert!(detail.contains("`Sec-Fetch-Site: same-origin`"), "{detail}");
    assert!(detail.contains("for_browsers"), "{detail}");
    let allowed = to(Request::post("/"), "/").header("sec-fetch-site", "same-origin");
    assert_eq!(enter(allowed).await.status(), 200);
}

/// SECURITY 45
async fn the_csrf_check_refuses_before_the_handler_if_the_application_wants_that(given: Given) {
    let guard = SameOrigin::new().with_api_clients(ApiClients::NeedCsrfToken);
    let world = given.with_csrf(guard).await;
    for request in foreign("/") {
        let response = world.play(request, never_reached);
        assert_problem(response.await, 403, "cross-origin").await;
    }
    let response = world.play(post("/"), insert_1).await;
    assert_eq!(response.status(), 200);
}

/// Sends a form with this CSRF token, which the handler checks.
async fn transfer(world: &World, request: request::Builder, csrf: Option<String>) -> u16 {
    let response = world.play(request, async move |session| {
        session.require_same_origin(csrf.as_deref()).await?;
        Ok::<_, SessionError>(StatusCode::OK)
    });
    response.await.status().as_u16()
}

async fn csrf_token(world: &World, cookie: &str) -> String {
    let form = world.play(with(get("/"), cookie), async |session| {
        session.csrf_token().await
    });
    text(form.await).await
}

/// SECURITY 45
async fn a_form_is_accepted_by_its_headers_or_by_its_csrf_token(given: Given) {
    let world = given.without_csrf_check().await;
    let visitor = world.visitor().await;
    let csrf = csrf_token(&world, &visitor).await;
    let silent = || with(to(Request::post("/"), "/"), &visitor);
    let foreign = || silent().header("sec-fetch-site", "cross-site");
    let own = || silent().header("sec-fetch-site", "same-origin");
    for (request, csrf, status) in [
        (own(), None, 200),
        (silent(), Some(csrf.clone()), 200),
        (silent(), None, 403),
        (silent(), Some("x".to_owned()), 403),
        (foreign(), Some(csrf), 403),
    ] {
        assert_eq!(transfer(&world, request, csrf).await, status);
    }
}

/// SECURITY 45
async fn a_csrf_token_is_new_with_each_sign_in_and_belongs_to_its_session(given: Given) {
    let world = given.without_csrf_check().await;
    let visitor = world.visitor().await;
    let before = csrf_token(&world, &visitor).await;
    let response = world.play(with(post("/"), &visitor), as_alice);
    let alice = cookie(&response.await).unwrap();
    let after = csrf_token(&world, &alice).await;
    assert_ne!(before, after);
    let bob = world.signed_in("bob").await;
    let silent = |cookie| with(to(Request::post("/"), "/"), cookie);
    let send =
        async |cookie, csrf: &str| transfer(&world, silent(cookie), Some(csrf.to_owned())).await;
    assert_eq!(send(&alice, &before).await, 403);
    assert_eq!(send(&alice, &after).await, 200);
    assert_eq!(send(&bob, &after).await, 409);
    assert_eq!(send(&bob, &before).await, 403);
}

/// In another tab, somebody else has signed in since the page was opened. Headers cannot tell: it
/// is a page of our own.
async fn a_form_of_somebody_else_is_not_sent_as_the_present_user(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;
    let of_visitor = csrf_token(&world, &visitor).await;
    let alice = world.signed_in("alice").await;
    let of_alice = csrf_token(&world, &alice).await;
    let renewed = world.play(with(post("/"), &alice), renew);
    let renewed = cookie(&renewed.await).unwrap();
    let alice_again = world.signed_in("alice").await;
    let bob = world.signed_in("bob").await;
    for (cookie, csrf, status) in [
        (&bob, &of_alice, 409),
        // The same user, after a renewal and after another sign-in.
        (&renewed, &of_alice, 200),
        (&alice_again, &of_alice, 200),
        // A visitor who has signed in, and a token of the application's own making.
        (&alice_again, &of_visitor, 200),
        (&bob, &"an.other".to_owned(), 200),
        // Nobody is signed in, so nothing is done in another name.
        (&visitor, &of_alice, 200),
    ] {
        let form = transfer(&world, with(post("/"), cookie), Some(csrf.clone()));
        assert_eq!(form.await, status, "{csrf}");
        let script = with(post("/"), cookie).header("x-csrf-token", csrf);
        let script = world.play(script, insert_1).await;
        assert_eq!(script.status(), status, "{csrf}");
    }
    let script = with(post("/"), &bob).header("x-csrf-token", &of_alice);
    let refused = world.play(script, insert_1).await;
    assert_problem(refused, 409, "another-user").await;
}

async fn for_browsers(given: &Given) -> World {
    let csrf = SameOrigin::for_browsers().with_exemption(|path| path == "/inner/play");
    given.with_csrf(csrf).await
}

/// SECURITY 122
async fn for_browsers_refuses_other_origins_before_the_handler(given: Given) {
    let world = for_browsers(&given).await;
    let [forms @ .., api_client] = foreign("/");
    let socket = || get("/").header("upgrade", "websocket");
    let others = [
        socket().header("origin", "https://blog.example.com"),
        to(Request::delete("/"), "/").header("origin", "null"),
    ];
    for request in forms.into_iter().chain(others) {
        let response = world.play(request, never_reached);
        assert_problem(response.await, 403, "cross-origin").await;
    }
    let link = get("/").header("sec-fetch-site", "cross-site");
    let own_socket = socket().header("origin", "https://example.com");
    for request in [post("/"), link, api_client, socket(), own_socket] {
        let response = world.request(request).await;
        assert_eq!(response.status(), 200);
        assert_eq!(set_cookies(&response), [""; 0]);
    }
}

/// SECURITY 122: over plain HTTP, a link from another site has no more headers than `curl`.
async fn for_browsers_lets_api_clients_sign_in_but_no_link(given: Given) {
    let world = for_browsers(&given).await;
    let api_client = || to(Request::post("/"), "/");
    let alice = cookie(&world.play(api_client(), as_alice).await).unwrap();
    let token = csrf_token(&world, &alice).await;
    let form = with(api_client(), &alice);
    assert_eq!(transfer(&world, form, Some(token)).await, 200);
    assert_problem(world.play(get("/"), as_alice).await, 403, "cross-origin").await;
}

/// SECURITY 123
async fn an_exemption_opens_its_path_and_nothing_else(given: Given) {
    let world = for_browsers(&given).await;
    let form = |path| to(Request::post("/"), path).header("sec-fetch-site", "cross-site");
    assert_eq!(world.request(form("/inner/play?a=1")).await.status(), 200);
    for path in ["/play", "/inner/play/a", "/?/inner/play"] {
        let refused = world.request(form(path)).await;
        assert_eq!(refused.status(), 403, "{path}");
        assert!(text(refused).await.contains("with_exemption"));
    }
    let sign_in = world.play(form("/inner/play"), as_alice).await;
    assert_problem(sign_in, 403, "cross-origin").await;
}
