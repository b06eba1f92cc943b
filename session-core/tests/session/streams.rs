//! Sockets and streams that outlive their request, and the renewals of their cookie.

use std::time::Duration;

use session_core::SessionHandle;
use tokio::time::timeout;

use crate::support::{Jar, World, assert_fails};

async fn has_ended(stream: &SessionHandle) -> bool {
    timeout(Duration::from_mins(1), stream.ended())
        .await
        .is_ok()
}

async fn renew_routinely(world: &World, jar: &mut Jar, times: usize) {
    for _ in 0..times {
        let before = jar.0.clone();
        world.pass(16 * 60);
        world.who(jar).await;
        world.who(jar).await;
        assert_ne!(jar.0, before);
    }
    world.pass(2 * 60);
}

/// SECURITY 108. A record holds four secrets, so the stream's own is gone after four renewals.
#[tokio::test(start_paused = true)]
async fn a_stream_survives_routine_renewals_and_ends_when_its_cookie_is_revoked() {
    for (before, after) in [(1, 0), (6, 0), (0, 6), (6, 6)] {
        let world = World::new();
        let mut jar = world.signed_in("alice").await;
        let (waiting, touching) = (world.request(&jar), world.request(&jar));
        assert!(waiting.subject().await.unwrap().is_some());
        assert!(touching.subject().await.unwrap().is_some());
        renew_routinely(&world, &mut jar, before).await;
        assert!(!has_ended(&waiting).await, "{before}");
        touching.touch().await.unwrap();

        world.renew(&mut jar).await;
        renew_routinely(&world, &mut jar, after).await;
        assert!(has_ended(&waiting).await, "{before}, {after}");
        let touched = touching.touch().await;
        assert_fails!(touched, Ended);
    }
}
