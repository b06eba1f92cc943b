//! A browser whose responses arrive in another order than they were sent.

use std::time::Duration;

use http::{Response, StatusCode, request};
use hyper::body::Incoming;
use session_core::{SessionError, SessionHandle, SignIn};
use test_intercept::{Fault, Verb};

use super::races::around;
use crate::browser::Browser;
use crate::client::{assert_problem, get, post, set_cookies};
use crate::suite::Case;
use crate::world::{Given, World, as_alice, insert_1, insert_2, read_n, renew, sign_in, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        all_first_writes_of_a_visitor_are_kept,
        two_sessions_that_disagree_are_not_mixed,
        a_slow_first_write_does_not_replace_a_cart,
        a_handler_that_is_slow_after_its_first_write_does_not_replace_a_cart,
        a_slow_first_write_succeeds_although_the_store_fails_afterwards,
        slow_images_before_and_after_a_sign_in_sign_nobody_out,
        an_image_that_restores_the_cookie_of_a_cart_leaves_it_its_spare,
        the_spares_of_a_burst_are_removed,
        a_page_is_served_while_two_sessions_cannot_be_joined,
        a_first_write_leaves_the_cookie_of_a_sign_in_alone,
        a_visitors_cookie_does_not_hide_a_thief_from_the_sign_out,
        a_renewal_leaves_the_cookie_of_a_sign_in_alone,
        of_two_sign_ins_the_later_wins_and_the_other_ends,
        a_cookie_that_is_four_renewals_late_signs_nobody_out,
        a_renewal_in_doubt_signs_nobody_out,
        a_write_beside_a_sign_in_is_kept_or_refused,
        a_sign_out_that_overtakes_a_switch_of_teams_is_final,
        a_browser_that_is_killed_after_a_renewal_stays_remembered,
    ]
}

type Done = Result<StatusCode, SessionError>;

async fn names(session: SessionHandle) -> Result<String, SessionError> {
    Ok(session.names().await?.join(" "))
}

/// Sends a request for each set of entries at once, from a browser without a cookie.
async fn first_writes(world: &World, writes: &[&'static [(&str, u32)]]) -> Browser {
    let mut browser = Browser::default();
    for &entries in writes {
        let write = async move |session: SessionHandle| -> Done {
            for (name, value) in entries {
                session.insert(*name, value).await?;
            }
            Ok(StatusCode::OK)
        };
        browser.receive(&world.play(Browser::default().request(), write).await);
        world.clock.advance(Duration::from_millis(1));
    }
    browser
}

/// Checks that the browser is left with one session, whose cookie alone opens it.
async fn assert_settled(world: &World, browser: &mut Browser, user: Option<&str>) {
    for _ in 0..2 {
        assert_eq!(browser.user(world).await, user.unwrap_or("anonymous"));
        world.pass(100);
    }
    assert_eq!(browser.cookie_names().len(), 2, "{browser:?}");
    assert_eq!(world.subject(&browser.cookie()).await.as_deref(), user);
}

async fn all_first_writes_of_a_visitor_are_kept(given: Given) {
    let world = given.world().await;
    let mut browser = first_writes(&world, &[&[("a", 1)], &[("b", 1)]]).await;
    assert_eq!(browser.play(&world, names).await, "a b");
    assert_settled(&world, &mut browser, None).await;
    assert_eq!(browser.play(&world, names).await, "a b");

    // More than one request can present.
    let mut browser = Browser::default();
    for number in 0..12 {
        let write = async move |session: SessionHandle| -> Done {
            session.insert(&format!("entry-{number}"), &1).await?;
            Ok(StatusCode::OK)
        };
        browser.receive(&world.play(Browser::default().request(), write).await);
    }
    assert_settled(&world, &mut browser, None).await;
    assert_eq!(browser.play(&world, names).await.split(' ').count(), 12);
}

/// Somebody has verified their own address in one session, and entered another in the second.
async fn two_sessions_that_disagree_are_not_mixed(given: Given) {
    let world = given.world().await;
    let writes: [&[_]; 2] = [&[("n", 1), ("is-verified", 1)], &[("n", 2)]];
    let mut browser = first_writes(&world, &writes).await;
    assert_eq!(browser.play(&world, names).await, "n");
    assert_eq!(browser.play(&world, read_n).await, "Some(2)");
}

/// Plays a request that leaves without a cookie, and whose handler takes a second to write.
async fn slow_first_write(
    world: &World,
    request: fn(&Browser) -> request::Builder,
) -> Response<Incoming> {
    let clock = world.clock.clone();
    let slow = async move |session| {
        clock.advance(Duration::from_secs(1));
        insert_1(session).await
    };
    world.play(request(&Browser::default()), slow).await
}

async fn a_slow_first_write_does_not_replace_a_cart(given: Given) {
    let world = given.world().await;
    for request in [Browser::request, Browser::image] {
        let mut browser = Browser::default();
        browser.receive(&world.play(request(&browser), insert_2).await);
        browser.receive(&slow_first_write(&world, request).await);
        assert_eq!(browser.play(&world, read_n).await, "Some(2)");
    }
}

async fn a_handler_that_is_slow_after_its_first_write_does_not_replace_a_cart(given: Given) {
    let world = given.world().await;
    for status in [StatusCode::OK, StatusCode::INTERNAL_SERVER_ERROR] {
        let mut browser = first_writes(&world, &[&[("n", 2)]]).await;

        let clock = world.clock.clone();
        let slow = async move |session: SessionHandle| -> Done {
            session.update("n", |_: Option<u32>| 1).await?;
            clock.advance(Duration::from_secs(1));
            Ok(status)
        };
        browser.receive(&world.play(Browser::default().request(), slow).await);
        assert_eq!(browser.play(&world, read_n).await, "Some(2)", "{status}");
    }
}

async fn a_slow_first_write_succeeds_although_the_store_fails_afterwards(given: Given) {
    let world = given.world().await;
    let clock = world.clock.clone();
    let store = world.store.clone();
    let slow = async move |session: SessionHandle| -> Done {
        session.update("n", |_: Option<u32>| 1).await?;
        clock.advance(Duration::from_secs(1));
        store.fail_all(&[Verb::Apply], Fault::Refused);
        Ok(StatusCode::OK)
    };

    let mut browser = Browser::default();
    browser.play(&world, slow).await;
    world.store.heal();
    assert_eq!(browser.play(&world, read_n).await, "Some(1)");
}

async fn slow_images_before_and_after_a_sign_in_sign_nobody_out(given: Given) {
    let world = given.world().await;
    let first = slow_first_write(&world, Browser::image).await;
    let second = slow_first_write(&world, Browser::image).await;

    let mut browser = Browser::default();
    let signed_in = world.play(browser.request(), as_alice).await;
    browser.receive(&first);
    browser.receive(&signed_in);

    // By the time this page arrives, the images' spare is that of the second.
    let page = world.request(browser.send(get("/greet"))).await;
    browser.receive(&second);
    browser.receive(&page);
    assert_settled(&world, &mut browser, Some("alice")).await;
}

async fn an_image_that_restores_the_cookie_of_a_cart_leaves_it_its_spare(given: Given) {
    let world = given.world().await;
    for request in [Browser::request, Browser::image] {
        let mut browser = Browser::default();
        browser.receive(&world.play(request(&browser), insert_2).await);
        let cart = browser.cookie();

        let first = slow_first_write(&world, Browser::image).await;
        let last = slow_first_write(&world, Browser::image).await;
        browser.receive(&first);

        let clock = world.clock.clone();
        let slow_read = async move |session| {
            clock.advance(Duration::from_secs(1));
            read_n(session).await
        };
        browser.receive(&world.play(browser.image(), slow_read).await);
        assert_eq!(browser.cookie(), cart);

        browser.receive(&last);
        assert_eq!(browser.play(&world, read_n).await, "Some(2)");
    }
}

async fn the_spares_of_a_burst_are_removed(given: Given) {
    let world = given.world().await;
    let writes: [&[_]; 60] = [&[("n", 1)]; 60];
    let mut browser = first_writes(&world, &writes).await;
    for _ in 0..10 {
        assert_eq!(browser.play(&world, read_n).await, "Some(1)");
    }
    assert_eq!(browser.cookie_names().len(), 2);
}

async fn a_page_is_served_while_two_sessions_cannot_be_joined(given: Given) {
    let world = given.world().await;
    let mut browser = first_writes(&world, &[&[("a", 1)], &[("b", 1)]]).await;

    world.store.fail_all(&[Verb::Apply], Fault::Refused);
    let page = world.play(browser.send(get("/")), names).await;
    assert_eq!(page.status(), 200);
    browser.receive(&page);

    world.store.heal();
    assert_eq!(browser.play(&world, names).await, "a b");
}

async fn a_first_write_leaves_the_cookie_of_a_sign_in_alone(given: Given) {
    let world = given.world().await;
    let kinds = [Browser::request, Browser::image];
    for (request, has_expired_cookie) in kinds
        .into_iter()
        .flat_map(|kind| [(kind, false), (kind, true)])
    {
        let mut browser = Browser::default();
        if has_expired_cookie {
            browser.play(&world, as_alice).await;
            world.pass(60 * 60);
        }

        let late = world.play(request(&browser), insert_1).await;
        browser.play(&world, as_alice).await;
        browser.receive(&late);
        assert_settled(&world, &mut browser, Some("alice")).await;

        browser.play(&world, sign_out).await;
        assert_eq!(browser.cookie_names(), [""; 0]);
    }
}

/// SECURITY 35
async fn a_visitors_cookie_does_not_hide_a_thief_from_the_sign_out(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    let late = world.play(browser.request(), insert_1).await;
    browser.play(&world, as_alice).await;
    let mut thief = browser.clone();
    browser.receive(&late);

    thief.play(&world, renew).await;
    assert_eq!(thief.user(&world).await, "alice");
    world.pass(120);

    browser.play(&world, sign_out).await;
    assert_eq!(thief.user(&world).await, "anonymous");
}

async fn a_renewal_leaves_the_cookie_of_a_sign_in_alone(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    browser.play(&world, as_alice).await;
    world.pass(15 * 60);

    let poll = world.play(browser.request(), read_n).await;
    assert!(!set_cookies(&poll).is_empty());
    browser.play(&world, as_alice).await;
    browser.user(&world).await;
    browser.receive(&poll);
    assert_settled(&world, &mut browser, Some("alice")).await;
}

/// SECURITY 143
async fn of_two_sign_ins_the_later_wins_and_the_other_ends(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    let as_bob = async |session| {
        sign_in(&session, "bob").await?;
        insert_1(session).await
    };
    let late = world.play(browser.request(), as_bob).await;
    world.pass(1);
    browser.play(&world, as_alice).await;
    browser.receive(&late);

    assert_eq!(browser.play(&world, read_n).await, "None");
    assert_settled(&world, &mut browser, Some("alice")).await;
    assert_eq!(world.how_many("bob").await, 0);
}

async fn a_cookie_that_is_four_renewals_late_signs_nobody_out(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    browser.play(&world, as_alice).await;
    world.pass(15 * 60);

    let late = world.play(browser.request(), read_n).await;
    for _ in 0..4 {
        browser.play(&world, renew).await;
    }
    browser.receive(&late);
    for _ in 0..2 {
        assert_eq!(browser.user(&world).await, "alice");
        world.pass(100);
    }
}

async fn a_renewal_in_doubt_signs_nobody_out(given: Given) {
    let world = given.world().await;
    for (fault, has_late_cookie) in [
        (Fault::AnswerLost, false),
        (Fault::AnswerLost, true),
        (Fault::CallLost, false),
        (Fault::CallLost, true),
    ] {
        let mut browser = Browser::default();
        browser.play(&world, as_alice).await;
        assert_settled(&world, &mut browser, Some("alice")).await;
        if has_late_cookie {
            browser.receive(&slow_first_write(&world, Browser::request).await);
        }

        // The server cannot find out whether the store has taken the write.
        let store = world.store.clone();
        let renewing = async move |session: SessionHandle| {
            session.subject().await?;
            store.fail_all(&[Verb::Load], Fault::Refused);
            store.fail_all(&[Verb::Apply], fault);
            renew(session).await
        };
        let failed = world.play(browser.request(), renewing).await;
        assert_eq!(failed.status(), 503);
        assert_eq!(failed.headers()["cache-control"], "no-store");
        browser.receive(&failed);

        world.store.heal();
        world.pass(100);
        assert_eq!(browser.user(&world).await, "alice", "{fault:?}");
    }
}

async fn a_write_beside_a_sign_in_is_kept_or_refused(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    browser.play(&world, insert_1).await;
    let cart = || browser.send(post("/cart"));

    // One write has loaded the session before the sign-in, and one arrives after it.
    let signing_in = world.play(browser.request(), as_alice);
    let (slow, _stopped) = around(&world, cart(), insert_2, signing_in).await;
    assert_problem(slow, 409, "ended").await;
    assert_problem(world.play(cart(), insert_1).await, 409, "ended").await;

    let clear = async |session: SessionHandle| session.clear().await.map(|()| StatusCode::OK);
    assert_problem(world.play(cart(), clear).await, 409, "ended").await;

    // Neither a page view nor a second click is refused.
    for request in [browser.send(get("/cart")), browser.request()] {
        assert_eq!(world.play(request, insert_1).await.status(), 200);
    }

    // The visitor has stopped the sign-in, and goes on shopping.
    world.clock.advance(Duration::from_millis(600));
    assert_eq!(world.play(cart(), insert_2).await.status(), 200);
    assert_eq!(browser.play(&world, read_n).await, "Some(2)");
}

/// SECURITY 35
async fn a_sign_out_that_overtakes_a_switch_of_teams_is_final(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    browser.play(&world, as_alice).await;

    let late = world.play(browser.request(), as_alice).await;
    browser.play(&world, sign_out).await;
    browser.receive(&late);
    assert_eq!(browser.user(&world).await, "anonymous");
    assert_eq!(world.how_many("alice").await, 0);

    // Whoever has planted a visitor's cookie cannot sign its victim out with it.
    browser.play(&world, insert_1).await;
    let mut planter = browser.clone();
    browser.play(&world, as_alice).await;
    planter.play(&world, sign_out).await;
    assert_eq!(browser.user(&world).await, "alice");
}

async fn a_browser_that_is_killed_after_a_renewal_stays_remembered(given: Given) {
    let world = given.world().await;
    let remember = async |session: SessionHandle| -> Done {
        let ticket = session.sessions().begin_sign_in("alice").await?;
        session
            .sign_in(SignIn::new(ticket).remember_if(true))
            .await?;
        Ok(StatusCode::OK)
    };

    for (visit, user) in [(30, "alice"), (61, "anonymous")] {
        let mut browser = Browser::default();
        browser.play(&world, remember).await;
        browser.user(&world).await;
        world.pass(24 * 60 * 60);

        let mut saved = browser.clone();
        browser.user(&world).await;
        assert_ne!(browser.cookie(), saved.cookie());
        world.pass(visit);
        browser.user(&world).await;

        // After a longer visit, only a thief can have the earlier cookie.
        world.pass(60 * 60);
        assert_eq!(saved.user(&world).await, user);
    }
}
