//! A logout token is the first request after the machine was suspended.

use std::time::Duration;

use session_core::Sessions;
use session_core::store::{ClockSource, SessionStore, StoreFacts};
use test_intercept::{Fault, Intercept, Interceptor, Verb};

use super::World;

/// A store that says that it reads a server's clock.
#[derive(Debug)]
struct OnServer(StoreFacts);

impl<S: SessionStore> Interceptor<S> for OnServer {
    fn facts<'a>(&'a self, _: &'a S) -> &'a StoreFacts {
        &self.0
    }
}

#[tokio::test]
async fn the_token_is_judged_by_the_time_after_the_suspend() {
    let mut world = World::new();
    world.signed_in().await;
    let mut facts = world.store.facts().clone();
    facts.clock = ClockSource::Server;
    let sleeper = Sessions::builder(Intercept::new(world.store.clone(), OnServer(facts)))
        .wall_clock(world.clock.clone())
        .cleanup_interval(None)
        .build();
    sleeper.begin_sign_in("bob").await.unwrap();

    world.clock.advance(Duration::from_secs(200));
    let token = world.token(&world.claims());
    world.sessions = sleeper;

    world.store.fail_all(&Verb::ALL, Fault::Refused);
    assert_eq!(world.post(&token).await, 503);

    world.store.heal();
    assert_eq!(world.post(&token).await, 200);
    assert_eq!(world.how_many().await, 0);
}
