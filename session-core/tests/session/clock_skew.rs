//! The application's clock is not the store's.

use std::assert_matches;
use std::time::Duration;

use session_core::store::{ClockSource, Record, SessionId, SessionStore as _, StoreFacts};
use session_core::{Clock as _, ManualClock, SessionError, Sessions};
use store_memory::MemoryStore;
use test_intercept::{Intercept, Interceptor};

use crate::support::World;

/// A world whose application's clock is behind the store's by so many seconds.
fn behind_by(seconds: u64) -> World {
    let application = ManualClock::default();
    let world = World::with(|builder| builder.clock(application.clone()));
    assert_eq!(world.clock.now(), application.now());
    world.pass(seconds);
    world
}

#[tokio::test]
async fn a_revoked_cookie_is_refused_however_far_the_clock_is_behind() {
    for seconds in [1, 45, 3600] {
        for by_renewal in [false, true] {
            let world = behind_by(seconds);
            let mut owner = world.signed_in("alice").await;
            let copy = owner.clone();
            if by_renewal {
                world.renew(&mut owner).await;
            } else {
                world.sign_out_others(&mut owner).await;
            }

            assert_eq!(world.who(&mut copy.clone()).await, None, "{seconds} s");
            let refused = world.request(&copy).sign_out_everywhere().await;
            assert_matches!(
                refused,
                Err(SessionError::NotSignedIn),
                "{seconds} s: {refused:?}"
            );
            assert_eq!(world.who(&mut owner).await.as_deref(), Some("alice"));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_ends_with_its_revoked_cookie_although_the_clock_is_behind() {
    let world = behind_by(3600);
    let mut owner = world.signed_in("alice").await;
    let stream = world.request(&owner);
    assert_eq!(stream.subject().await.unwrap().as_deref(), Some("alice"));
    world.sign_out_others(&mut owner).await;
    let ended = tokio::time::timeout(Duration::from_secs(1), stream.ended()).await;
    assert!(ended.is_ok(), "the stream goes on");
}

/// A store that says that it reads a server's clock.
#[derive(Debug)]
struct OnServer(StoreFacts);

impl Interceptor<MemoryStore> for OnServer {
    fn facts<'a>(&'a self, _: &'a MemoryStore) -> &'a StoreFacts {
        &self.0
    }

    /// As a cache in front of it would.
    fn load_now(&self, store: &MemoryStore, id: SessionId) -> Option<Record> {
        store.load_now(id)
    }
}

/// A server of `world`'s store whose own clock shows `wall`.
fn server(world: &World, wall: &ManualClock) -> World {
    let mut facts = world.store.facts().clone();
    facts.clock = ClockSource::Server;
    let store = Intercept::new(world.store.inner.clone(), OnServer(facts));
    let sessions = Sessions::builder(store)
        .wall_clock(wall.clone())
        .cleanup_interval(None);
    let mut server = world.restarted(|builder| builder);
    server.sessions = sessions.build();
    server
}

#[tokio::test(start_paused = true)]
async fn sessions_are_judged_by_the_clock_of_their_store_from_the_first_request_on() {
    for (millis, side) in [
        (-3_600_000, "3600 s behind"),
        (3_600_000, "3600 s ahead of"),
    ] {
        let world = World::new();
        let mut jar = world.signed_in("alice").await;
        world.pass(16 * 60);
        let mut overlapping = jar.clone();
        world.who(&mut jar).await;
        world.who(&mut jar).await;

        let wall = ManualClock::at(world.clock.now().shifted(millis));
        let server = server(&world, &wall);
        assert!(server.who(&mut overlapping).await.is_some());
        let cookie = jar.0.clone();
        server.who(&mut jar).await;
        assert_eq!(jar.0, cookie, "no renewal is due");
        let health = server.sessions.health().await;
        assert!(
            health.is_ready && health.problems[0].contains(side),
            "{health}"
        );

        // Somebody sets the machine's clock.
        wall.set(world.clock.now());
        assert_eq!(server.sessions.now(), world.clock.now());
        assert_eq!(server.sessions.health().await.to_string(), "ready\n");
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_learns_the_time_even_if_it_has_the_session_at_hand() {
    let world = World::new();
    world.pass(3600);
    let jar = world.signed_in("alice").await;
    let behind = server(&world, &ManualClock::default());
    behind.request(&jar).id().await.unwrap();
    assert_eq!(behind.sessions.now(), world.clock.now());
}

#[tokio::test(start_paused = true)]
async fn a_request_just_after_an_end_is_not_taken_for_an_earlier_one() {
    let world = World::new();
    let server = server(&world, &ManualClock::default());
    let mut jar = server.signed_in("alice").await;
    // The estimate is now a millisecond behind.
    world.clock.advance(Duration::from_millis(1));
    world.sign_out(&mut jar.clone()).await;
    server.write(&mut jar, "n", 1).await;
    assert_eq!(server.read(&mut jar, "n").await, Some(1));
}
