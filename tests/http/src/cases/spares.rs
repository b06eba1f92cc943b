//! A visitor's cookie must not replace a user's.

use std::time::Duration;

use http::{Response, StatusCode, request};
use hyper::body::Incoming;
use session_core::adapter::{CookieAction, HandlerOutcome, Presented};
use session_core::{SessionError, SessionHandle};
use test_example::CookieJar;

use crate::client::{cookie, get, post, set_cookies, text, with};
use crate::site::IntoResponse;
use crate::suite::Case;
use crate::world::{Given, World, as_alice, insert_1, insert_2, read_n, renew, sign_in, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        a_server_with_a_wrong_host_leaves_the_users_cookie_alone,
        a_sign_out_is_final_on_a_server_with_a_wrong_host,
        a_sign_out_on_another_host_needs_the_secret,
        a_slow_first_write_leaves_the_cookie_of_a_sign_in_alone,
        a_slow_first_write_begins_a_session_like_any_other,
        a_program_and_a_first_factor_get_the_usual_cookie_however_slow,
        a_visitors_cookie_does_not_hide_a_thief_from_the_sign_out,
    ]
}

#[derive(Default)]
struct Browser(CookieJar);

impl Browser {
    fn request(&self) -> request::Builder {
        with(post("/"), &self.0.header()).header("user-agent", "Mozilla/5.0")
    }

    fn receive(&mut self, response: &Response<Incoming>) {
        assert_eq!(response.status(), 200);
        self.0.store(set_cookies(response));
    }

    /// Plays a request, and returns the body of its response.
    async fn play<F>(
        &mut self,
        world: &World,
        handler: impl FnOnce(SessionHandle) -> F + Send + 'static,
    ) -> String
    where
        F: Future<Output: IntoResponse> + Send + 'static,
    {
        let response = world.play(self.request(), handler).await;
        self.receive(&response);
        text(response).await
    }

    async fn user(&self, world: &World) -> String {
        text(world.visit("/greet", &self.0.header()).await).await
    }

    fn cookie_names(&self) -> Vec<String> {
        let name = |pair: String| pair.split_once('=').unwrap().0.to_owned();
        self.0.pairs().map(name).collect()
    }
}

/// Signs Alice in on a server with the right host, so that the world's server has a wrong one.
/// Returns her browser and its cookie.
async fn signed_in_elsewhere(world: &World) -> (Browser, String) {
    let request = Presented::nothing().of_cookie(["__Host-id".into()].into());
    let session = world.sessions.open(request.of_site("right.example", None));
    sign_in(&session, "alice").await.unwrap();

    let commit = session.commit(HandlerOutcome::Answered).await;
    let CookieAction::Set { token, .. } = commit.cookie else {
        panic!("{commit:?}");
    };
    let mut browser = Browser::default();
    browser
        .0
        .insert("__Host-id", &world.sessions.encode(&token));
    let cookie = browser.0.header();
    (browser, cookie)
}

/// Returns the response to a write that is stored at once, and whose handler then takes a second.
async fn slow_write(world: &World, request: request::Builder) -> Response<Incoming> {
    let clock = world.clock.clone();
    let write = async move |session: SessionHandle| {
        session.update("n", |_| 1).await?;
        clock.advance(Duration::from_secs(1));
        Ok::<_, SessionError>(StatusCode::OK)
    };
    world.play(request, write).await
}

/// SECURITY 146
async fn a_server_with_a_wrong_host_leaves_the_users_cookie_alone(given: Given) {
    let world = given.world().await;
    let (mut browser, alice) = signed_in_elsewhere(&world).await;

    browser.play(&world, insert_1).await;
    browser.play(&world, renew).await;
    assert_eq!(browser.play(&world, read_n).await, "Some(1)");
    assert_eq!(browser.user(&world).await, "anonymous");

    assert!(browser.0.pairs().any(|cookie| cookie == alice));
    assert_eq!(world.subject(&alice).await.as_deref(), Some("alice"));
}

/// SECURITY 35
async fn a_sign_out_is_final_on_a_server_with_a_wrong_host(given: Given) {
    let world = given.world().await;
    for has_written in [false, true] {
        let (mut browser, copy) = signed_in_elsewhere(&world).await;
        if has_written {
            browser.play(&world, insert_1).await;
        }

        browser.play(&world, sign_out).await;
        assert_eq!(browser.cookie_names(), [""; 0]);
        assert_eq!(world.subject(&copy).await, None, "{has_written}");
    }
}

async fn a_sign_out_on_another_host_needs_the_secret(given: Given) {
    let world = given.world().await;
    let (_, alice) = signed_in_elsewhere(&world).await;
    let other = world.visitor().await;

    // A token begins with its id.
    let id_end = "__Host-id=".len() + 22;
    let forged = [&alice[..id_end], &other[id_end..]].concat();
    world.play(with(post("/"), &forged), sign_out).await;
    assert_eq!(world.subject(&alice).await.as_deref(), Some("alice"));
}

async fn a_slow_first_write_leaves_the_cookie_of_a_sign_in_alone(given: Given) {
    let world = given.world().await;
    for has_expired_cookie in [false, true] {
        let mut browser = Browser::default();
        if has_expired_cookie {
            browser.play(&world, as_alice).await;
            world.pass(60 * 60);
        }

        let late = slow_write(&world, browser.request()).await;
        browser.play(&world, as_alice).await;
        browser.receive(&late);
        assert_eq!(browser.user(&world).await, "alice");

        browser.play(&world, sign_out).await;
        assert_eq!(browser.cookie_names(), [""; 0]);
    }
}

async fn a_slow_first_write_begins_a_session_like_any_other(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    browser.receive(&slow_write(&world, browser.request()).await);
    assert_eq!(browser.play(&world, read_n).await, "Some(1)");
    browser.play(&world, insert_2).await;

    browser.play(&world, as_alice).await;
    assert_eq!(browser.play(&world, read_n).await, "Some(2)");
    assert_eq!(browser.cookie_names(), ["__Host-id"]);
}

async fn a_program_and_a_first_factor_get_the_usual_cookie_however_slow(given: Given) {
    let world = given.world().await;
    let of_program = slow_write(&world, get("/")).await;

    let clock = world.clock.clone();
    let first_factor = world.play(Browser::default().request(), async move |session| {
        clock.advance(Duration::from_secs(1));
        let ticket = session.sessions().begin_sign_in("alice").await?;
        session.keep_ticket(&ticket).await?;
        Ok::<_, SessionError>(StatusCode::OK)
    });

    for response in [of_program, first_factor.await] {
        assert!(cookie(&response).unwrap().starts_with("__Host-id="));
    }
}

/// SECURITY 35
async fn a_visitors_cookie_does_not_hide_a_thief_from_the_sign_out(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    let late = slow_write(&world, browser.request()).await;
    browser.play(&world, as_alice).await;
    let mut thief = Browser(browser.0.clone());
    browser.receive(&late);

    thief.play(&world, renew).await;
    assert_eq!(thief.user(&world).await, "alice");
    world.pass(120);

    browser.play(&world, sign_out).await;
    assert_eq!(thief.user(&world).await, "anonymous");
}
