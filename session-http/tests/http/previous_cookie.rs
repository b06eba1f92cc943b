//! Cookies that had another form before.

use session_http::{CookieOptions, InvalidCookie, PreviousCookie};

use crate::world::{World, get, read, sign_out, transport, with_token, write};

fn moved() -> World {
    World::with_cookie(
        CookieOptions::new()
            .with_former(
                PreviousCookie::new("sid")
                    .with_path("/app")
                    .with_domain("example.com"),
            )
            .with_former(PreviousCookie::new("old").with_secure(false)),
    )
}

#[tokio::test]
async fn a_former_form_is_read() {
    let world = moved();
    let token = world.visitor().await;
    for name in ["sid", "old", "__Host-id"] {
        let request = get().header("cookie", format!("{name}={token}"));
        let done = world.play(request, read).await;
        assert_eq!(
            done.session.get::<u32>("n").await.unwrap(),
            Some(1),
            "{name}"
        );
        assert_eq!(done.set_cookies(), [""; 0], "{name}");
    }
}

#[tokio::test]
async fn a_response_that_sets_the_new_form_removes_the_former_ones() {
    let world = moved();
    let done = world.play(get(), write).await;
    let token = done.token();
    assert_eq!(
        done.set_cookies(),
        [
            format!("__Host-id={token}; Path=/; Secure; HttpOnly; SameSite=Lax; Max-Age=34560000")
                .as_str(),
            "sid=; Path=/app; Domain=example.com; Secure; HttpOnly; SameSite=Lax; Max-Age=0; \
             Expires=Thu, 01 Jan 1970 00:00:00 GMT",
            "old=; Path=/; HttpOnly; SameSite=Lax; Max-Age=0; \
             Expires=Thu, 01 Jan 1970 00:00:00 GMT",
        ]
    );
}

#[tokio::test]
async fn a_sign_out_removes_the_former_forms_too() {
    let world = moved();
    let token = world.visitor().await;
    let request = get().header("cookie", format!("sid={token}"));
    let done = world.play(request, sign_out).await;
    let removed = done.set_cookies().into_iter();
    let names: Vec<_> = removed.map(|it| it.split('=').next().unwrap()).collect();
    assert_eq!(names, ["__Host-id", "sid", "old"]);
}

#[tokio::test]
async fn a_session_moves_to_the_current_cookie_name_before_the_former_one_is_removed() {
    let mut world = World::with_cookie(CookieOptions::new().with_name("sid"));
    let token = world.signed_in("alice").await;
    let sid = PreviousCookie::new("sid");
    let cookie = CookieOptions::new().with_former(sid).build().unwrap();
    world.transport = transport().with_cookie(cookie);
    let former = get().header("cookie", format!("sid={token}"));
    assert_eq!(world.play(former, read).await.set_cookies(), [""; 0]);
    world.pass(16 * 60);
    let former = get().header("cookie", format!("sid={token}"));
    let token = world.play(former, read).await.token();
    world.transport = transport();
    let done = world.play(with_token(&token), read).await;
    let subject = done.subject().await;
    assert_eq!(subject.as_deref(), Some("alice"));
}

/// A sibling domain can set a cookie of a former name: it must not replace the present one.
#[tokio::test]
async fn a_former_cookie_counts_only_if_the_present_one_opens_nothing() {
    let world = moved();
    let victim = world.signed_in("victim").await;
    world.pass(1);
    let attacker = world.signed_in("attacker").await;
    let who = async |cookies: String| {
        let done = world.play(get().header("cookie", cookies), read).await;
        done.subject().await
    };
    for cookies in [
        format!("__Host-id={victim}; sid={attacker}"),
        format!("sid={attacker}; old={attacker}; __Host-id={victim}"),
    ] {
        assert_eq!(who(cookies).await.as_deref(), Some("victim"));
    }
    let junk = format!("__Host-id=junk; sid={attacker}");
    assert_eq!(who(junk).await.as_deref(), Some("attacker"));
}

#[test]
fn the_present_form_is_no_former_one_and_a_former_one_must_be_possible() {
    let with = |former| CookieOptions::new().with_former(former).build();
    assert_eq!(
        with(PreviousCookie::new("__Host-id")),
        Err(InvalidCookie::FormerIsPresent)
    );
    assert!(with(PreviousCookie::new("__Host-id").with_partitioned(true)).is_ok());
    assert_eq!(
        with(PreviousCookie::new("__Host-sid").with_domain("example.com")),
        Err(InvalidCookie::PrefixForbidsDomain("__Host-sid".into()))
    );
    assert_eq!(
        with(PreviousCookie::new("a b")),
        Err(InvalidCookie::Name("a b".into()))
    );
}
