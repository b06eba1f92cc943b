//! Every flow that sets a cookie, behind gateways that drop or join cookies.

use std::time::Duration;

use http::StatusCode;
use session_core::{Adopted, Adoption, AttemptLimit, SessionError, SessionHandle};
use session_http::{Binding, CookieOptions, Sticky};
use test_example::User;
use test_intercept::{Fault, Verb};

use crate::browser::{Browser, COOKIE, Gateway};
use crate::client::{get, text};
use crate::suite::Case;
use crate::world::{Given, World, as_alice, insert_1, read_n, renew, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        behind_any_gateway_a_visitor_signs_in_with_their_entries_and_out,
        behind_any_gateway_a_second_factor_and_a_confirmation_work,
        behind_any_gateway_a_cookie_lasts_as_long_as_the_user_asked,
        behind_any_gateway_staff_act_as_a_user_and_a_web_view_opens,
        behind_any_gateway_sticky_bound_renamed_and_adopted_cookies_work,
        spares_do_not_pile_up_in_an_outage_behind_any_gateway,
        a_proxy_may_join_our_cookies_with_commas_but_no_other_can_forge_them,
    ]
}

type Done = Result<StatusCode, SessionError>;

/// The tutorial's sign-in, which also makes the browser known.
async fn password(session: SessionHandle, is_remembered: bool) -> Done {
    let attempt = session.count_attempt(AttemptLimit::PASSWORDS, "alice");
    attempt.await?.succeeded().await;

    let sign_in = session.sign_in_as(&User::new("alice"));
    sign_in.remember_if(is_remembered).await?;
    Ok(StatusCode::OK)
}

/// Checks who is signed in, also once every earlier cookie is refused.
async fn assert_user(world: &World, browser: &mut Browser, user: &str) {
    assert_eq!(browser.user(world).await, user, "{browser:?}");
    world.pass(100);
    assert_eq!(browser.user(world).await, user, "{browser:?}");
}

async fn assert_signs_out(world: &World, browser: &mut Browser) {
    let mut copy = browser.clone();
    browser.play(world, sign_out).await;

    let mut names = browser.cookie_names();
    names.retain(|name| name.starts_with(COOKIE) && !name.ends_with("-known"));
    assert_eq!(names, [""; 0], "{:?}", browser.gateway);
    assert_eq!(copy.user(world).await, "anonymous");
}

async fn behind_any_gateway_a_visitor_signs_in_with_their_entries_and_out(given: Given) {
    let world = given.with_users().world().await;
    for mut browser in Gateway::ALL.map(Browser::behind) {
        let clock = world.clock.clone();
        let slow_write = async move |session| {
            clock.advance(Duration::from_millis(1_100));
            insert_1(session).await
        };
        browser.play(&world, slow_write).await;
        assert_eq!(browser.play(&world, read_n).await, "Some(1)", "{browser:?}");

        browser
            .play(&world, |session| password(session, false))
            .await;
        assert_user(&world, &mut browser, "alice").await;

        // An automatic renewal, one that the application asks for, and a switch of teams.
        let first = browser.cookie();
        world.pass(15 * 60);
        assert_user(&world, &mut browser, "alice").await;
        assert_ne!(browser.cookie(), first);
        browser.play(&world, renew).await;
        browser.play(&world, as_alice).await;
        assert_user(&world, &mut browser, "alice").await;
        assert_eq!(browser.play(&world, read_n).await, "Some(1)");
        assert!(browser.cookie_names().len() <= 3, "{browser:?}");
        assert_signs_out(&world, &mut browser).await;

        // A sign-out that begins a visitor's session.
        browser.play(&world, as_alice).await;
        let leave = async |session: SessionHandle| {
            session.sign_out().await?;
            insert_1(session).await
        };
        browser.play(&world, leave).await;
        assert_user(&world, &mut browser, "anonymous").await;
        assert_eq!(browser.play(&world, read_n).await, "Some(1)");
    }
}

async fn behind_any_gateway_a_second_factor_and_a_confirmation_work(given: Given) {
    let world = given.with_users().world().await;
    for mut browser in Gateway::ALL.map(Browser::behind) {
        let first = async |session: SessionHandle| -> Done {
            let attempt = session.count_attempt(AttemptLimit::PASSWORDS, "alice");
            attempt.await?.succeeded().await;
            let sign_in = session.sign_in_as(&User::new("alice"));
            sign_in.require_second_factor("/").await?;
            Ok(StatusCode::OK)
        };
        let second = async |session: SessionHandle| -> Done {
            let tried = session.try_second_factor::<User>().await?;
            tried.finish("otp").await?;
            Ok(StatusCode::OK)
        };
        browser.play(&world, first).await;
        browser.play(&world, second).await;
        assert_user(&world, &mut browser, "alice").await;

        // The redirect to the sign-in page sets a marker, which the confirmation removes.
        world.pass(301);
        let page = get("/account/recent").header("sec-fetch-mode", "navigate");
        browser.receive(&world.request(browser.send(page)).await);

        let confirm = async |session: SessionHandle| -> Done {
            let user: User = session.user_to_confirm().await?;
            session.confirm(&user, "pwd").await?;
            Ok(StatusCode::OK)
        };
        browser.play(&world, confirm).await;
        assert_user(&world, &mut browser, "alice").await;
    }
}

async fn behind_any_gateway_a_cookie_lasts_as_long_as_the_user_asked(given: Given) {
    let world = given.with_users().world().await;
    for gateway in Gateway::ALL {
        for (is_remembered, max_age) in [(false, None), (true, Some(30 * 24 * 60 * 60))] {
            // The visitor's cookie outlives the browser, and its spare has to be removed.
            let mut browser = Browser::behind(gateway);
            browser.play(&world, insert_1).await;

            let sign_in = move |session| password(session, is_remembered);
            browser.play(&world, sign_in).await;
            assert_eq!(browser.max_age, max_age, "{gateway:?}");
            assert_signs_out(&world, &mut browser).await;
        }
    }
}

async fn behind_any_gateway_staff_act_as_a_user_and_a_web_view_opens(given: Given) {
    let world = given.world().await;
    for gateway in Gateway::ALL {
        let mut browser = Browser::behind(gateway);
        browser.play(&world, as_alice).await;
        let act = async |session: SessionHandle| session.act_as("bob").await.map(|_| String::new());
        browser.play(&world, act).await;
        assert_user(&world, &mut browser, "bob").await;

        let stop =
            async |session: SessionHandle| session.stop_acting().await.map(|_| String::new());
        browser.play(&world, stop).await;
        assert_user(&world, &mut browser, "alice").await;

        let code = async |session: SessionHandle| session.web_view_code().await;
        let code = browser.play(&world, code).await;
        let open = async move |session: SessionHandle| -> Done {
            session.open_web_view(&code).await?;
            Ok(StatusCode::OK)
        };
        let mut view = Browser::behind(gateway);
        view.play(&world, open).await;
        assert_user(&world, &mut view, "alice").await;
    }
}

async fn behind_any_gateway_sticky_bound_renamed_and_adopted_cookies_work(given: Given) {
    let adoption = Adoption::new(Duration::from_hours(24), async |cookie: String| {
        Ok(Some(Adopted::new(cookie).user("bob")))
    });
    let cookie = CookieOptions::new().with_former("sid".into());
    let world = given.with(|transport, tokens| {
        transport
            .with_cookie(cookie.build().unwrap())
            .with_sticky(Sticky::new("b").unwrap())
            .with_binding(Binding::new())
            .with_adoption(tokens.sessions(), "legacy", adoption)
    });
    let world = world.await;

    for mut browser in Gateway::ALL.map(Browser::behind) {
        if browser.gateway != Gateway::OneName {
            let legacy = format!("a-session-behind-{:?}", browser.gateway);
            browser.jar.insert("legacy", &legacy);
            assert_user(&world, &mut browser, "bob").await;
        }

        browser.play(&world, as_alice).await;
        assert_user(&world, &mut browser, "alice").await;

        // The removal of a bound cookie must not take the place of the session's.
        browser.jar.insert("__Host-id-bound", "1");
        browser.play(&world, sign_out).await;
        assert!(!browser.cookie_names().contains(&COOKIE.to_owned()));
    }
}

async fn spares_do_not_pile_up_in_an_outage_behind_any_gateway(given: Given) {
    let world = given.world().await;
    for mut browser in Gateway::ALL.map(Browser::behind) {
        browser.play(&world, as_alice).await;
        assert_user(&world, &mut browser, "alice").await;

        // Each of these renewals may yet take effect.
        world.store.fail_all(&[Verb::Apply], Fault::CallLost);
        for _ in 0..12 {
            let response = world.play(browser.request(), renew).await;
            assert_eq!(response.status(), 503);
            browser.receive(&response);
        }
        let most = if browser.gateway == Gateway::OneName {
            2
        } else {
            9
        };
        assert!(browser.cookie_names().len() <= most, "{browser:?}");

        // Each page removes one, if the gateway lets no more through.
        world.store.heal();
        browser.play(&world, as_alice).await;
        for _ in 0..8 {
            assert_eq!(browser.user(&world).await, "alice");
        }
        assert!(browser.cookie_names().len() <= 2, "{browser:?}");
    }
}

async fn a_proxy_may_join_our_cookies_with_commas_but_no_other_can_forge_them(given: Given) {
    let world = given.with_users().world().await;
    let mut browser = Browser::default();
    browser
        .play(&world, |session| password(session, false))
        .await;
    let greet = async |cookies: String| text(world.visit("/greet", &cookies).await).await;

    let mut pairs = Vec::from_iter(browser.jar.pairs());
    assert_eq!(pairs.len(), 3);
    for separator in [",", ", "] {
        for _ in 0..pairs.len() {
            pairs.rotate_left(1);
            assert_eq!(greet(pairs.join(separator)).await, "alice", "{pairs:?}");
        }
    }

    let cookie = browser.cookie();
    assert_eq!(greet(format!("{cookie}, theme=dark")).await, "alice");
    for other in ["theme=", "__Host-id-theme=", "__Host-id-known=1, theme="] {
        assert_eq!(greet(format!("{other}dark, {cookie}")).await, "anonymous");
    }
}
