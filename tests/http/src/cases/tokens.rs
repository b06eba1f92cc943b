//! Access tokens in requests, and the endpoints that refresh and revoke them.

use std::time::Duration;

use http::{Response, StatusCode};
use hyper::body::Incoming;
use serde_json::Value;
use session_core::adapter::Presented;
use session_core::{Clock, SystemClock};
use session_http::{ApiClients, SameOrigin};
use session_token::{Secret, SigningKey, TokenResponse, Tokens, TokensBuilder, Verifier};

use crate::client::{assert_problem, cookie, get, json, post, set_cookies, text, with};
use crate::suite::Case;
use crate::world::{Given, ISSUER, World, as_alice, insert_1, sign_in, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        a_token_opens_what_a_cookie_opens_and_gets_no_cookie,
        a_phone_that_signs_in_is_known_by_its_browser,
        a_refused_token_gets_a_challenge_and_never_falls_back_to_the_cookie,
        a_token_of_somebody_else_neither_hides_the_cookie_nor_passes_the_csrf_check,
        a_token_of_a_dropped_key_is_refused_like_an_expired_one,
        a_wrong_password_is_not_blamed_on_a_valid_token,
        a_sign_in_that_gets_neither_a_cookie_nor_tokens_is_an_error,
        signing_out_ends_a_token_at_once_except_for_stateless_checks,
        a_user_who_has_to_sign_in_again_is_not_told_to_refresh,
        a_service_without_sessions_checks_tokens_by_the_published_keys,
        the_endpoints_refresh_and_revoke,
        a_token_without_a_claim_or_of_a_banned_user_is_invalid,
        a_refresh_that_others_have_overtaken_gets_the_newest_token,
        a_client_that_has_only_signed_in_is_listed,
        a_client_with_another_name_is_told_so,
        a_phone_that_changes_its_password_gets_new_tokens,
    ]
}

pub(super) const INVALID: &str = r#"Bearer error="invalid_token""#;

/// Made by `openssl genpkey -algorithm ed25519`, for this test alone.
const DROPPED_KEY: &str = "-----BEGIN PRIVATE KEY-----
MC4CAQAwBQYDK2VwBCIEICpX437HoiG9K8UrlwgJHw8zwN3e0BpmrNYAtreZ4+wj
-----END PRIVATE KEY-----";

/// An application with tokens, and with CSRF protection for all unsafe methods.
pub(super) async fn world(given: Given) -> World {
    let guard = SameOrigin::new().with_api_clients(ApiClients::NeedCsrfToken);
    let world = given.with(|transport, tokens| {
        transport
            .with_same_origin(guard)
            .with_tokens(tokens.clone())
    });
    world.await
}

async fn fetch(world: &World, path: &str, authorization: &str) -> Response<Incoming> {
    world
        .request(get(path).header("authorization", authorization))
        .await
}

pub(super) async fn issue(world: &World) -> TokenResponse {
    let session = world.sessions.open(Presented::nothing());
    session.insert("role", &"editor").await.unwrap();
    sign_in(&session, "alice").await.unwrap();
    world.tokens.issue(&session).await.unwrap()
}

pub(super) fn assert_challenge(response: &Response<Incoming>, challenge: &str) {
    assert_eq!(response.status(), 401);
    let challenges = response.headers().get_all("www-authenticate");
    assert_eq!(challenges.iter().collect::<Vec<_>>(), [challenge]);
}

async fn a_token_opens_what_a_cookie_opens_and_gets_no_cookie(given: Given) {
    let world = world(given).await;
    let response = world.request(post("/grant")).await;
    assert_eq!(response.headers()["cache-control"], "no-store");
    assert_eq!(response.headers()["pragma"], "no-cache");
    assert_eq!(set_cookies(&response), [""; 0]);
    let issued = json(response).await;
    let bearer = format!("bearer {}", issued["access_token"].as_str().unwrap());
    for (path, expected) in [
        ("/bearer", "alice is editor"),
        ("/stateless", "alice is editor"),
        ("/me", "alice"),
        ("/greet", "alice"),
        ("/recent", "alice"),
    ] {
        let response = fetch(&world, path, &bearer).await;
        assert_eq!(response.status(), 200, "{path}");
        assert_eq!(set_cookies(&response), [""; 0], "{path}");
        assert_eq!(text(response).await, expected);
    }
    let response = fetch(&world, "/me", &bearer).await;
    let mut vary = response.headers().get_all("vary").iter();
    assert!(vary.any(|names| names.to_str().unwrap().contains("authorization")));
    // No other site can have sent it, so it needs no CSRF token.
    let write = async |headers: &[(&str, &str)]| {
        let request = http::Request::post("https://example.com/");
        let request = headers.iter().fold(request, |request, (name, value)| {
            request.header(*name, *value)
        });
        world.play(request, insert_1).await.status()
    };
    assert_eq!(write(&[("authorization", &bearer)]).await, StatusCode::OK);
    assert_eq!(write(&[]).await, StatusCode::FORBIDDEN);
}

async fn a_phone_that_signs_in_is_known_by_its_browser(given: Given) {
    let world = world(given).await;
    let agent = "Mozilla/5.0 (Android 16; Mobile; rv:140.0) Gecko/140.0 Firefox/140.0";
    let response = world
        .request(post("/grant").header("user-agent", agent))
        .await;
    assert_eq!(response.status(), 200);
    let devices = world.sessions.devices_of("alice").await.unwrap();
    let [phone] = devices.as_slice() else {
        panic!("{devices:?}");
    };
    assert_eq!(phone.labels["device"], "Firefox on Android");
}

/// SECURITY 68.
async fn a_refused_token_gets_a_challenge_and_never_falls_back_to_the_cookie(given: Given) {
    let world = world(given).await;
    let (expired, ended) = (issue(&world).await, issue(&world).await);
    let refresh = ended.refresh_token.unwrap();
    world.pass(600);
    let ended = issue(&world).await;
    world.tokens.revoke(&ended.access_token).await.unwrap();
    let alice = world.signed_in("alice").await;
    for (refused, paths) in [
        (
            expired.access_token,
            ["/bearer", "/stateless", "/me"].as_slice(),
        ),
        (refresh, &["/bearer", "/stateless", "/me"]),
        (ended.access_token, &["/bearer", "/me"]),
    ] {
        let bearer = format!("Bearer {refused}");
        for path in paths {
            let request = get(path).header("authorization", &bearer);
            let response = world.request(with(request, &alice)).await;
            assert_eq!(set_cookies(&response), [""; 0]);
            assert_challenge(&response, INVALID);
        }
        assert_eq!(fetch(&world, "/plain", &bearer).await.status(), 200);
    }
    for path in ["/bearer", "/stateless"] {
        let response = world.visit(path, &alice).await;
        assert_challenge(&response, "Bearer");
    }
}

/// Returns the `Authorization` of a token whose key the application does not have.
async fn with_another_secret(
    world: &World,
    issuer: &str,
    set_up: impl FnOnce(TokensBuilder) -> TokensBuilder,
) -> String {
    let secret = Secret::parse(&"0123456789abcdeffedcba9876543210".repeat(2)).unwrap();
    let tokens = set_up(Tokens::builder(world.sessions.clone(), issuer, secret));
    let session = world.sessions.open(Presented::nothing());
    sign_in(&session, "bob").await.unwrap();
    let issued = tokens.build().unwrap().issue(&session).await.unwrap();
    format!("Bearer {}", issued.access_token)
}

/// SECURITY 68: a proxy may add a token of its own to each request.
async fn a_token_of_somebody_else_neither_hides_the_cookie_nor_passes_the_csrf_check(given: Given) {
    let world = world(given).await;
    let alice = world.signed_in("alice").await;
    let of_proxy = with_another_secret(&world, "https://proxy.example", |it| it.audience(ISSUER));
    let of_proxy = of_proxy.await;
    let for_billing = with_another_secret(&world, ISSUER, |it| it.audience("billing")).await;
    let malformed = ["Bearer", "Bearer ", "Bearer a.b.c", "bearer ~"];
    for foreign in malformed.into_iter().chain([&*of_proxy, &*for_billing]) {
        let request = |path| get(path).header("authorization", foreign);
        let response = world.request(with(request("/me"), &alice)).await;
        assert_eq!(text(response).await, "alice", "{foreign}");
        // A client that needs a token is told to fetch one, as is a phone whose token is unknown.
        for path in ["/bearer", "/stateless"] {
            assert_challenge(&world.request(with(request(path), &alice)).await, INVALID);
        }
        assert_challenge(&world.request(request("/me")).await, INVALID);
        assert_eq!(world.request(request("/plain")).await.status(), 200);

        let form = post("/").header("authorization", foreign);
        let entered = cookie(&world.play(form, as_alice).await).expect("a cookie");
        assert_eq!(world.subject(&entered).await.as_deref(), Some("alice"));
        let form = http::Request::post("https://example.com/")
            .header("authorization", foreign)
            .header("sec-fetch-site", "cross-site");
        let response = world.play(with(form, &alice), insert_1).await;
        assert_eq!(response.status(), StatusCode::FORBIDDEN, "{foreign}");
    }
}

/// SECURITY 68
async fn a_token_of_a_dropped_key_is_refused_like_an_expired_one(given: Given) {
    let world = given.with_tokens().await;
    let alice = world.signed_in("alice").await;
    let key = SigningKey::from_pem(DROPPED_KEY).unwrap();
    for dropped in [
        with_another_secret(&world, ISSUER, |it| it).await,
        with_another_secret(&world, ISSUER, |it| it.sign_with(key)).await,
    ] {
        let put = || http::Request::put("https://example.com/").header("authorization", &dropped);
        for response in [
            world.play(put(), insert_1).await,
            world.play(put(), sign_out).await,
            world.play(with(put(), &alice), insert_1).await,
        ] {
            assert_challenge(&response, INVALID);
            assert_eq!(set_cookies(&response), [""; 0]);
        }
        assert_eq!(world.n(&alice).await, None);

        // The client attaches the token to its next sign-in, too.
        let again = post("/grant").header("authorization", &dropped);
        assert_eq!(world.request(again).await.status(), 200);
    }
}

/// Interceptors attach the token to a sign-in, too. After `invalid_token` they would refresh, and
/// send the password again.
async fn a_wrong_password_is_not_blamed_on_a_valid_token(given: Given) {
    let world = world(given).await;
    let bearer = world.bearer().await;
    let refuse = || {
        let request = post("/").header("authorization", &bearer);
        world.play(request, async |_| StatusCode::UNAUTHORIZED)
    };
    assert_challenge(&refuse().await, "Bearer");

    world.pass(600);
    assert_challenge(&refuse().await, INVALID);
}

async fn a_sign_in_that_gets_neither_a_cookie_nor_tokens_is_an_error(given: Given) {
    let world = world(given).await;
    let (valid, ended) = (issue(&world).await, issue(&world).await);
    world.tokens.revoke(&ended.access_token).await.unwrap();
    for held in [valid, ended] {
        let request = || {
            let bearer = format!("Bearer {}", held.access_token);
            post("/").header("authorization", bearer)
        };
        let response = world.play(request(), as_alice);
        assert_problem(response.await, 400, "no-cookie").await;
        // A phone that signs in again gets its tokens in the body.
        let tokens = world.tokens.clone();
        let response = world.play(request(), async move |session| {
            sign_in(&session, "alice").await?;
            Ok(tokens.issue(&session).await.unwrap().access_token)
        });
        let bearer = format!("Bearer {}", text(response.await).await);
        assert_eq!(text(fetch(&world, "/me", &bearer).await).await, "alice");
    }
}

/// SECURITY 66.
async fn signing_out_ends_a_token_at_once_except_for_stateless_checks(given: Given) {
    let world = world(given).await;
    let issued = issue(&world).await;
    let bearer = format!("Bearer {}", issued.access_token);
    world.tokens.revoke(&issued.access_token).await.unwrap();
    for path in ["/bearer", "/me"] {
        assert_challenge(&fetch(&world, path, &bearer).await, INVALID);
    }
    assert_eq!(fetch(&world, "/stateless", &bearer).await.status(), 200);
    world.clock.advance(Duration::from_mins(10));
    assert_eq!(fetch(&world, "/stateless", &bearer).await.status(), 401);
}

async fn a_user_who_has_to_sign_in_again_is_not_told_to_refresh(given: Given) {
    let world = world(given).await;
    let issued = issue(&world).await;
    world.pass(301);
    let response = fetch(
        &world,
        "/recent",
        &format!("Bearer {}", issued.access_token),
    )
    .await;
    let expected = r#"Bearer error="insufficient_user_authentication""#;
    assert_challenge(&response, expected);
}

async fn a_service_without_sessions_checks_tokens_by_the_published_keys(given: Given) {
    let world = world(given).await;
    let keys = world.request(get("/outside/keys")).await;
    assert_eq!(keys.headers()["cache-control"], "public, max-age=300");
    Verifier::from_jwks(ISSUER, ISSUER, &text(keys).await).unwrap();
    let path = "/outside/stateless";
    assert_challenge(&world.request(get(path)).await, "Bearer");
    assert_challenge(&fetch(&world, path, "Bearer x").await, INVALID);
    // Such a service has a clock of its own: the test clock has to agree with it.
    let early = format!("Bearer {}", issue(&world).await.access_token);
    assert_challenge(&fetch(&world, path, &early).await, INVALID);
    world.clock.set(SystemClock.now());
    let now = format!("Bearer {}", issue(&world).await.access_token);
    assert_eq!(
        text(fetch(&world, path, &now).await).await,
        "alice is editor"
    );
}

async fn the_endpoints_refresh_and_revoke(given: Given) {
    let world = world(given).await;
    let token = issue(&world).await.refresh_token.unwrap();
    // An API client: nothing in its request shows where it comes from.
    let send = async |path: &str, form: String| {
        let request = http::Request::post(format!("https://example.com/outside/{path}"));
        world.send(request, form).await
    };
    let form = format!("grant_type=refresh_token&refresh_token={token}");
    let response = send("refresh", form.clone()).await;
    assert_eq!(response.status(), 200);
    assert_eq!(response.headers()["cache-control"], "no-store");
    assert_eq!(response.headers()["content-type"], "application/json");
    let response = send("revoke", format!("token={token}")).await;
    assert_eq!(response.status(), 200);
    let response = send("refresh", form).await;
    assert_eq!(response.status(), 400);
    assert_eq!(text(response).await, r#"{"error":"invalid_grant"}"#);
}

async fn a_token_without_a_claim_or_of_a_banned_user_is_invalid(given: Given) {
    let world = world(given.with_users()).await;
    let session = world.tokens.new_session();
    sign_in(&session, "alice").await.unwrap();
    let without_role = world.tokens.issue(&session).await.unwrap();
    let bearer = format!("Bearer {}", without_role.access_token);
    for path in ["/bearer", "/stateless"] {
        assert_challenge(&fetch(&world, path, &bearer).await, INVALID);
    }
    world.db.change("alice", |user| user.is_banned = true);
    assert_challenge(&fetch(&world, "/me", &bearer).await, INVALID);
}

/// Returns the response to a refresh by `client`.
async fn refresh(world: &World, client: &str, token: &Value) -> Value {
    let token = token.as_str().unwrap();
    let form = format!("grant_type=refresh_token&client_id={client}&refresh_token={token}");
    let response = world.send(post("/outside/refresh"), form).await;
    json(response).await
}

/// SECURITY 74
async fn a_refresh_that_others_have_overtaken_gets_the_newest_token(given: Given) {
    let world = world(given).await;
    let next = async |token: &Value| refresh(&world, "app", token).await["refresh_token"].take();
    let first = Value::from(issue(&world).await.refresh_token);
    let second = next(&first).await;
    world.pass(29);
    let newest = next(&next(&second).await).await;
    assert_eq!(next(&first).await, newest);
    // Each token has a window of its own.
    world.pass(1);
    assert_eq!(next(&second).await, newest);
    assert_eq!(next(&first).await, Value::Null);
    assert_eq!(world.how_many("alice").await, 0);
}

async fn a_client_that_has_only_signed_in_is_listed(given: Given) {
    let world = world(given).await;
    assert_eq!(world.request(post("/grant")).await.status(), 200);
    world.pass(63);
    assert_eq!(world.sessions.devices_of("alice").await.unwrap().len(), 1);
}

async fn a_client_with_another_name_is_told_so(given: Given) {
    let world = world(given).await;
    let token = Value::from(issue(&world).await.refresh_token);
    let refused = refresh(&world, "my-phone", &token).await;
    assert_eq!(refused["error"], "invalid_grant");
    assert!(
        refused["error_description"]
            .to_string()
            .contains("client_id")
    );
    assert!(refresh(&world, "app", &token).await["access_token"].is_string());
}

/// SECURITY 133
async fn a_phone_that_changes_its_password_gets_new_tokens(given: Given) {
    let world = given.with_users().with_tokens().await;
    let laptop = world.signed_in("alice").await;
    let issued = issue(&world).await;
    let old = format!("Bearer {}", issued.access_token);

    let tokens = world.tokens.clone();
    let db = world.db.clone();
    let change = async move |phone| {
        let refresh_token = issued.refresh_token.unwrap();
        let save = db.set_password_hash("alice", "new");
        let new_tokens = tokens.change_password(&phone, &refresh_token, save).await;
        format!("Bearer {}", new_tokens.unwrap().access_token)
    };
    let response = world
        .play(post("/").header("authorization", &old), change)
        .await;
    assert_eq!(set_cookies(&response), [""; 0]);

    let new = text(response).await;
    assert_eq!(fetch(&world, "/bearer", &new).await.status(), 200);
    assert_challenge(&fetch(&world, "/bearer", &old).await, INVALID);
    assert_eq!(world.visit("/current", &laptop).await.status(), 401);
}
