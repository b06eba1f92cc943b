//! Session layers inside each other: one for the application, and others for some of its routes.

use http::{Request, StatusCode};

use crate::client::{assert_problem, cookie, get, post, set_cookies, text, to, with};
use crate::suite::Case;
use crate::world::{Given, as_alice, insert_1, never_reached, read_n, sign_in, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        a_customer_is_no_administrator,
        a_cookie_opens_nothing_under_the_name_of_another,
        each_layer_signs_in_and_out_by_its_own_cookie,
        stricter_csrf_protection_inside_counts_for_its_routes,
        two_layers_with_one_cookie_set_it_once,
        a_token_of_the_outer_layer_opens_nothing_inside,
    ]
}

/// SECURITY 91
async fn a_customer_is_no_administrator(given: Given) {
    let world = given.world().await;
    let customer = world.signed_in("1").await;
    let refused = world.visit("/admin/me", &customer).await;
    assert_problem(refused, 401, "not-signed-in").await;
    let inside = world.play(with(get("/admin"), &customer), read_n).await;
    assert_eq!(text(inside).await, "None");
}

/// SECURITY 91: both layers have their sessions in one store.
async fn a_cookie_opens_nothing_under_the_name_of_another(given: Given) {
    let world = given.world().await;
    let customer = world.signed_in("1").await;
    let entered = world.play(with(post("/admin"), &customer), async |session| {
        sign_in(&session, "1").await?;
        Ok(StatusCode::OK)
    });
    let administrator = cookie(&entered.await).unwrap();
    for (path, own, stolen) in [
        ("/admin/me", &administrator, &customer),
        ("/me", &customer, &administrator),
    ] {
        let (name, _) = own.split_once('=').unwrap();
        let (_, token) = stolen.split_once('=').unwrap();
        let renamed = format!("{name}={token}");
        let refused = world.visit(path, &renamed).await;
        assert_problem(refused, 401, "not-signed-in").await;
        let own = world.visit(path, own).await;
        assert_eq!(text(own).await, "1");
    }
}

async fn each_layer_signs_in_and_out_by_its_own_cookie(given: Given) {
    let world = given.world().await;
    let customer = world.signed_in("alice").await;
    let entered = world.play(with(post("/admin"), &customer), async |session| {
        sign_in(&session, "root").await?;
        Ok(StatusCode::OK)
    });
    let administrator = cookie(&entered.await).unwrap();
    assert!(administrator.starts_with("__Secure-admin="));

    let both = format!("{customer}; {administrator}");
    for (path, name) in [("/me", "alice"), ("/admin/me", "root")] {
        let response = world.visit(path, &both).await;
        assert_eq!(text(response).await, name);
    }
    let left = world.play(with(post("/admin"), &both), sign_out).await;
    assert!(cookie(&left).unwrap().starts_with("__Secure-admin="));
    assert_eq!(world.subject(&administrator).await, None);
    assert_eq!(world.subject(&customer).await.as_deref(), Some("alice"));
}

/// SECURITY 91
async fn stricter_csrf_protection_inside_counts_for_its_routes(given: Given) {
    let world = given.without_csrf_check().await;
    let alice = world.signed_in("alice").await;
    let foreign = |path| {
        let request = with(to(Request::post("/"), path), &alice);
        request.header("sec-fetch-site", "cross-site")
    };
    assert_eq!(world.play(foreign("/"), insert_1).await.status(), 200);
    let refused = world.play(foreign("/guarded"), never_reached);
    assert_problem(refused.await, 403, "cross-origin").await;
}

async fn two_layers_with_one_cookie_set_it_once(given: Given) {
    let world = given.world().await;
    let entered = world.play(post("/guarded"), as_alice);
    let alice = cookie(&entered.await).unwrap();
    let inside = world.play(with(post("/guarded"), &alice), insert_1).await;
    assert_eq!(set_cookies(&inside), [""; 0]);
    assert_eq!(world.n(&alice).await, Some(1));
    let left = world.play(with(post("/guarded"), &alice), sign_out).await;
    assert!(cookie(&left).is_some());
    assert_eq!(world.subject(&alice).await, None);
}

/// SECURITY 91
async fn a_token_of_the_outer_layer_opens_nothing_inside(given: Given) {
    let world = given.with_tokens().await;
    let token = world.bearer().await;
    let fetch = |path| world.request(get(path).header("authorization", &token));
    assert_eq!(text(fetch("/bearer").await).await, "alice is editor");
    for path in ["/admin/me", "/admin/bearer"] {
        assert_eq!(fetch(path).await.status(), 401);
    }
}
