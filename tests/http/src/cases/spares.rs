//! Spare cookies: who gets them, what they open, and when they go.

use std::time::Duration;

use http::StatusCode;
use session_core::adapter::{CookieAction, HandlerOutcome, Presented};
use session_core::{SessionError, SessionHandle};
use session_http::{CookieOptions, PreviousCookie};

use crate::browser::{Browser, Gateway};
use crate::client::{cookie, post, set_cookies, text, with};
use crate::suite::Case;
use crate::world::{Given, World, as_alice, insert_1, read_n, renew, sign_in, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        a_spare_has_the_attributes_of_the_cookie,
        a_program_gets_one_cookie,
        the_images_of_a_page_share_one_spare,
        a_visitors_spare_lasts_a_day,
        slow_first_writes_share_a_spare_that_lasts_as_long_as_their_cookie,
        a_spare_counts_only_beside_the_cookie,
        no_spare_undoes_a_sign_out_on_a_server_of_the_last_release,
        the_spares_of_a_former_form_are_removed_with_it,
        each_layer_has_spares_of_its_own,
        a_server_with_a_wrong_host_leaves_the_users_cookie_alone,
        a_sign_out_is_final_on_a_server_with_a_wrong_host,
        a_sign_out_on_another_host_needs_the_secret,
        the_visitors_cookie_of_the_last_release_is_read,
    ]
}

/// SECURITY 8
async fn a_spare_has_the_attributes_of_the_cookie(given: Given) {
    let options = CookieOptions::new().with_name("__Secure-id");
    let cookie = options.with_domain("example.com").build().unwrap();
    let world = given
        .with(|transport, _| transport.with_cookie(cookie))
        .await;

    let response = world.play(Browser::default().request(), as_alice).await;
    let [first, spare, last] = set_cookies(&response)[..] else {
        panic!("{:?}", response.headers());
    };
    assert_eq!(first, last);
    assert_eq!(response.headers()["cache-control"], "no-store");

    let (name, rest) = spare.split_once('=').unwrap();
    assert_eq!(format!("__Secure-id={rest}"), first);
    assert!(
        name.starts_with("__Secure-id-") && name.len() == 20,
        "{name}"
    );
}

async fn a_program_gets_one_cookie(given: Given) {
    let world = given.world().await;
    let response = world.play(post("/"), insert_1).await;
    assert!(cookie(&response).unwrap().starts_with("__Host-id="));
}

async fn the_images_of_a_page_share_one_spare(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    for _ in 0..3 {
        browser.receive(&world.play(Browser::default().image(), insert_1).await);
    }
    assert_eq!(browser.cookie_names().len(), 2);

    browser.play(&world, as_alice).await;
    assert_eq!(browser.cookie_names().len(), 2);
}

/// Behind a gateway that hides spares, nothing else removes those of concurrent first writes.
async fn a_visitors_spare_lasts_a_day(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    let response = world.play(browser.request(), insert_1).await;
    assert!(set_cookies(&response)[1].ends_with("; Max-Age=86400"));

    browser.receive(&response);
    assert!(browser.max_age > Some(86_400));
}

/// A late cookie may replace a remembered user's, whose spare then counts only beside this spare.
async fn slow_first_writes_share_a_spare_that_lasts_as_long_as_their_cookie(given: Given) {
    let world = given.world().await;
    let clock = world.clock.clone();
    let slow = async move |session: SessionHandle| {
        session.update("n", |_: Option<u32>| 1).await?;
        clock.advance(Duration::from_secs(1));
        Ok::<_, SessionError>(StatusCode::OK)
    };

    let response = world.play(Browser::default().request(), slow).await;
    let [cookie, own, shared, _] = set_cookies(&response)[..] else {
        panic!("{:?}", response.headers());
    };
    assert!(own.ends_with("; Max-Age=86400"), "{own}");
    assert_eq!(shared, cookie.replace("-id=", "-id-00000001="));
}

/// SECURITY 35
async fn a_spare_counts_only_beside_the_cookie(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    browser.play(&world, as_alice).await;

    browser.jar.store(["__Host-id=;"]);
    assert_eq!(browser.user(&world).await, "anonymous");
    browser.play(&world, insert_1).await;
    assert_eq!(browser.user(&world).await, "anonymous");
}

/// SECURITY 35
async fn no_spare_undoes_a_sign_out_on_a_server_of_the_last_release(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    let clicks = [browser.request(), browser.request()];
    for click in clicks {
        browser.receive(&world.play(click, as_alice).await);
    }

    // That server ends only the cookie's session, and begins a visitor's for its flash message.
    world
        .play(with(post("/"), &browser.cookie()), sign_out)
        .await;
    browser.jar.store([format!("{};", world.visitor().await)]);
    assert_eq!(browser.user(&world).await, "anonymous");

    // Neither does the first click's spare count once this release has set a cookie.
    browser.play(&world, renew).await;
    assert_eq!(browser.user(&world).await, "anonymous");
    assert_eq!(browser.cookie_names().len(), 2);
}

async fn the_spares_of_a_former_form_are_removed_with_it(given: Given) {
    let former = PreviousCookie::new("sid").with_domain("example.com");
    let cookie = CookieOptions::new().with_former(former).build().unwrap();
    let world = given
        .with(|transport, _| transport.with_cookie(cookie))
        .await;

    let mut browser = Browser::default();
    browser.jar.insert("sid", "old");
    browser.jar.insert("sid-0123abcd", "old");
    let response = world.play(browser.request(), as_alice).await;

    let removal = "sid-0123abcd=; Path=/; Domain=example.com;";
    let headers = set_cookies(&response);
    assert!(headers.iter().any(|header| header.starts_with(removal)));
    browser.receive(&response);
    assert_eq!(browser.cookie_names().len(), 2);
}

/// SECURITY 91
async fn each_layer_has_spares_of_its_own(given: Given) {
    let world = given.world().await;
    let mut browser = Browser::default();
    browser.play(&world, as_alice).await;
    let as_root = async |session| {
        sign_in(&session, "root").await?;
        Ok::<_, SessionError>(StatusCode::OK)
    };
    browser.receive(&world.play(browser.send(post("/admin")), as_root).await);
    assert_eq!(browser.cookie_names().len(), 4);

    // Alice's token is no better as the administrator's spare than as their cookie.
    let planted = browser
        .cookie()
        .replace("__Host-id", "__Secure-admin-2d711642");
    let cookies = format!("__Secure-admin=x; {planted}");
    assert_eq!(world.visit("/admin/me", &cookies).await.status(), 401);

    // Two layers with one cookie set it once.
    browser.receive(&world.play(browser.send(post("/guarded")), renew).await);
    assert_eq!(browser.cookie_names().len(), 4);

    browser.play(&world, sign_out).await;
    assert_eq!(browser.cookie_names().len(), 2);
    let admin = world.visit("/admin/me", &browser.cookies()).await;
    assert_eq!(text(admin).await, "root");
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
        .jar
        .insert("__Host-id", &world.sessions.encode(&token));
    let cookie = browser.jar.header();
    (browser, cookie)
}

/// SECURITY 146
async fn a_server_with_a_wrong_host_leaves_the_users_cookie_alone(given: Given) {
    let world = given.world().await;
    let (mut browser, alice) = signed_in_elsewhere(&world).await;

    browser.play(&world, insert_1).await;
    browser.play(&world, renew).await;
    assert_eq!(browser.play(&world, read_n).await, "Some(1)");
    assert_eq!(browser.user(&world).await, "anonymous");

    assert!(browser.jar.pairs().any(|cookie| cookie == alice));
    assert_eq!(world.subject(&alice).await.as_deref(), Some("alice"));
    assert_eq!(browser.cookie_names().len(), 2);

    // Each of these begins a session, whose spare never comes back.
    let (mut browser, _) = signed_in_elsewhere(&world).await;
    browser.gateway = Gateway::OneName;
    for _ in 0..3 {
        browser.play(&world, insert_1).await;
    }
    assert_eq!(browser.cookie_names().len(), 2);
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

async fn the_visitors_cookie_of_the_last_release_is_read(given: Given) {
    let release = include_str!("../../../compat/LAST_RELEASE").trim();
    assert_eq!(release, "97dd8818", "delete `Marker::Visitor`, and this");

    let world = given.world().await;
    let mut browser = Browser::default();
    let visitor = world.visitor().await.replace("-id=", "-id-visitor=");
    browser.jar.store([format!("{visitor};")]);
    assert_eq!(browser.play(&world, read_n).await, "Some(1)");

    browser.play(&world, as_alice).await;
    assert_eq!(browser.play(&world, read_n).await, "Some(1)");
    assert!(!browser.cookies().contains("visitor"));
}
