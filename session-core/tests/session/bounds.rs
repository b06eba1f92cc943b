//! Bounds on the number and the size of sessions.

use session_core::Keep;

use crate::support::{Jar, World};

/// One account cannot fill a store with sessions.
#[tokio::test]
async fn a_subject_has_at_most_a_hundred_sessions_unless_the_application_says_otherwise() {
    let world = World::new();
    for _ in 0..130 {
        let mut jar = Jar::default();
        world.sign_in(&mut jar, "mallory").await;
    }
    let mut jar = Jar::default();
    let session = world.sign_in(&mut jar, "mallory").await;
    assert_eq!(session.devices().await.unwrap().len(), 100);
}

/// Anonymous visitors cannot fill memory with a few requests; a signed-in user has a higher limit.
#[tokio::test]
async fn an_anonymous_visitor_has_a_smaller_session_than_a_signed_in_user() {
    let world = World::new();
    let (mut jar, text) = (Jar::default(), "x".repeat(40 << 10));
    for (name, is_legal) in [("a", true), ("a", true), ("b", false)] {
        let session = world.request(&jar);
        let inserted = session.insert(name, &text).await;
        assert_eq!(inserted.is_ok(), is_legal, "{inserted:?}");
        world.answer(&session, &mut jar).await;
    }
    world.sign_in(&mut jar, "alice").await;
    let session = world.request(&jar);
    session.insert("b", &text).await.unwrap();
    assert_eq!(session.names().await.unwrap(), ["a", "b"]);
}

/// One account makes large visitors' sessions, which no limit counts: sign in, fill, sign out with
/// it all.
#[tokio::test]
async fn a_sign_out_makes_no_visitors_session_over_its_bound() {
    let world = World::new();
    let mut jar = world.signed_in("mallory").await;
    let session = world.request(&jar);
    for n in 0..3 {
        let name = format!("{n}");
        session.insert(&name, &"x".repeat(1_000_000)).await.unwrap();
    }
    world.answer(&session, &mut jar).await;
    let session = world.request(&jar);
    session.sign_out_keeping(Keep::All).await.unwrap();
    world.answer(&session, &mut jar).await;
    let kept = world.request(&jar).record().await.unwrap();
    let bytes = kept.map_or(0, |record| record.as_bytes().len());
    assert!(bytes < 70 << 10, "{bytes} bytes, and nobody is signed in");
}

/// A long request, such as that of a WebSocket, has an old copy of its session.
#[tokio::test]
async fn an_update_is_not_refused_for_entries_that_are_gone() {
    let world = World::new();
    let mut jar = Jar::default();
    let shop = world.request(&jar);
    shop.insert("cart", &"x".repeat(60 << 10)).await.unwrap();
    world.answer(&shop, &mut jar).await;
    let long = world.request(&jar);
    assert!(long.get::<String>("cart").await.unwrap().is_some());
    let shop = world.request(&jar);
    shop.remove::<String>("cart").await.unwrap();
    world.answer(&shop, &mut jar).await;
    let draft = "x".repeat(8 << 10);
    let written = long.update("draft", |_: Option<String>| draft.clone());
    assert_eq!(written.await.unwrap(), draft);
}

#[tokio::test]
async fn a_visitors_limit_is_exact_whatever_the_request_has_done() {
    const MAX: usize = 40;
    let world = World::new().restarted(|builder| builder.visitor_bytes(MAX));
    let mut rng = fastrand::Rng::with_seed(1);
    let jar = world.visitor_with("a", 1).await;
    let session = world.request(&jar);

    for step in 0..1000 {
        let name = rng.char('a'..='e').to_string();
        match rng.u8(..12) {
            0 => session.clear().await.unwrap(),
            1 => session.save().await.unwrap(),
            2 => session.remove::<String>(&name).await.unwrap(),
            3 => _ = session.take::<String>(&name).await.unwrap(),
            4 => _ = session.update(&name, |_| String::new()).await,
            _ => {}
        }

        let name = rng.char('a'..='e').to_string();
        let value = "x".repeat(rng.usize(..20));
        let mut size = format!("{name}{value:?}").len();
        for other in session.names().await.unwrap() {
            if other != name {
                size += other.len() + session.text(&other).await.unwrap().unwrap().len();
            }
        }

        let inserted = session.insert(&name, &value).await;
        assert_eq!(inserted.is_ok(), size <= MAX, "step {step}");
    }
}
