//! The limit, which holds in each store.

use std::assert_matches;

use session_core::LimitPolicy;
use session_core::store::{SessionStore, SignInOutcome};

use super::world::{World, at_most, ids};

#[tokio::test]
async fn the_limit_holds_in_the_store_that_a_sign_in_goes_to() {
    let world = World::new();
    let limit = at_most(2, LimitPolicy::EndOldest);
    for number in [0, 0, 0, 1, 1, 1, 0, 1] {
        let server = world.server(number);
        let ticket = server.ticket(&world.alice).await.unwrap();
        let (id, answer) = world.sign_in(server, &ticket, limit).await;
        assert_matches!(answer.unwrap(), SignInOutcome::Admitted { .. });
        assert!(world.listed().await.contains(&id));
        for store in [&world.old, &world.new] {
            assert!(ids(&store.inner, &world.alice).await.len() <= 2);
        }
        world.clock.advance(std::time::Duration::from_millis(1));
    }
    assert_eq!(world.listed().await.len(), 4);
}
