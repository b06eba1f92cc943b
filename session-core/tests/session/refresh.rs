//! `refresh_once`: a provider's token is spent once, on any number of servers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures_util::future::{join, join_all};
use session_core::{Key, SessionError, SessionHandle};
use test_intercept::{Fault, Verb};
use tokio::time::{sleep, timeout};

use crate::support::{Jar, World, assert_fails};

/// The number of the provider's token. The first one is due.
const TOKEN: Key<u32> = Key::new("token");
const SECOND: Duration = Duration::from_secs(1);

/// A provider that takes a second, and counts its calls.
#[derive(Clone, Default)]
struct Provider(Arc<AtomicU32>);

impl Provider {
    fn calls(&self) -> u32 {
        self.0.load(Ordering::Relaxed)
    }

    async fn exchange(self, token: u32) -> u32 {
        self.0.fetch_add(1, Ordering::Relaxed);
        sleep(SECOND).await;
        token + 1
    }

    async fn refresh(&self, session: &SessionHandle) -> Result<Option<u32>, SessionError> {
        let provider = self.clone();
        let refresh = async move |token| Ok(provider.exchange(token).await);
        session
            .refresh_once(TOKEN, |token| *token == 1, refresh)
            .await
    }
}

async fn signed_in() -> (World, Jar, Provider) {
    let world = World::new();
    let mut jar = world.signed_in("alice").await;
    world.write(&mut jar, "token", 1).await;
    (world, jar, Provider::default())
}

#[tokio::test(start_paused = true)]
async fn fifty_requests_on_two_servers_cause_one_refresh_beside_other_writes() {
    for seed in 0..10 {
        let (one, jar, provider) = signed_in().await;
        let servers = [&one, &one.restarted(|it| it)];
        one.store.yield_by(seed);
        let request = async |number: u32| {
            let world = servers[number as usize % 2];
            world
                .write(&mut jar.clone(), &format!("tab {number}"), number)
                .await;
            provider.refresh(&world.request(&jar)).await.unwrap()
        };
        assert_eq!(join_all((0..50).map(request)).await, [Some(2); 50]);
        assert_eq!(provider.calls(), 1);
        let record = one.record(&jar).await;
        assert!(
            record
                .entries()
                .all(|(name, _)| !name.starts_with("session:lease"))
        );
    }
}

#[tokio::test(start_paused = true)]
async fn update_async_is_no_substitute() {
    let (one, jar, provider) = signed_in().await;
    let request = async |world: &World| {
        let refresh = |token: Option<u32>| provider.clone().exchange(token.unwrap());
        world
            .request(&jar)
            .update_async(TOKEN, refresh)
            .await
            .unwrap()
    };
    join(request(&one), request(&one.restarted(|it| it))).await;
    assert!(provider.calls() > 1);
}

#[tokio::test(start_paused = true)]
async fn a_request_with_an_outdated_copy_tests_again_and_a_fresh_value_costs_no_call() {
    let (world, jar, provider) = signed_in().await;
    let slow = world.request(&jar);
    slow.id().await.unwrap();
    provider.refresh(&world.request(&jar)).await.unwrap();
    assert_eq!(provider.refresh(&slow).await.unwrap(), Some(2));
    drop(world.store.calls());
    assert_eq!(provider.refresh(&slow).await.unwrap(), Some(2));
    assert_eq!(world.store.calls(), []);
    assert_eq!(provider.calls(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_disconnects_and_an_outage_after_the_refresh_lose_no_token() {
    for fault in [Fault::Refused, Fault::AnswerLost, Fault::CallLost] {
        let (world, mut jar, provider) = signed_in().await;
        let session = world.request(&jar);
        assert!(
            timeout(SECOND / 2, provider.refresh(&session))
                .await
                .is_err()
        );
        world.store.fail_all(&[Verb::Apply], fault);
        sleep(3 * SECOND).await;
        world.store.heal();
        sleep(SECOND).await;
        assert_eq!(world.read(&mut jar, "token").await, Some(2));
        assert_eq!(provider.calls(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_lease_whose_reply_is_lost_is_recognised() {
    let (world, jar, provider) = signed_in().await;
    world.store.fail(Verb::Apply, Fault::AnswerLost);
    assert_eq!(
        provider.refresh(&world.request(&jar)).await.unwrap(),
        Some(2)
    );
}

#[tokio::test(start_paused = true)]
async fn a_refresh_that_fails_hangs_or_panics_fails_those_who_wait_and_frees_the_next() {
    for way in ["fails", "hangs", "panics"] {
        let (world, jar, provider) = signed_in().await;
        let (holder, waiter) = (world.request(&jar), world.request(&jar));
        let refresh = async move |_| {
            sleep(SECOND * if way == "hangs" { 60 } else { 1 }).await;
            assert_ne!(way, "panics");
            Err(SessionError::Revoked)
        };
        let held = tokio::spawn(async move { holder.refresh_once(TOKEN, |_| true, refresh).await });
        sleep(SECOND / 2).await;
        assert_fails!(provider.refresh(&waiter).await, NotRefreshed);
        match (way, held.await) {
            ("fails", Ok(result)) => assert_fails!(result, Revoked),
            ("hangs", Ok(result)) => assert_fails!(result, NotRefreshed),
            (_, result) => assert!(result.unwrap_err().is_panic()),
        }
        assert_eq!(provider.calls(), 0);
        assert_eq!(provider.refresh(&waiter).await.unwrap(), Some(2));
    }
}

#[test]
fn a_server_that_dies_delays_the_others_by_one_lease() {
    let runtime = || {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        builder.enable_time().start_paused(true).build().unwrap()
    };
    let (world, jar, provider) = runtime().block_on(async {
        let (world, jar, provider) = signed_in().await;
        let _ = timeout(SECOND / 2, provider.refresh(&world.request(&jar))).await;
        (world, jar, provider)
    });
    runtime().block_on(async {
        let time = async {
            for (seconds, calls) in [(14, 1), (1, 2)] {
                world.pass(seconds);
                sleep(SECOND).await;
                assert_eq!(provider.calls(), calls);
            }
        };
        let (token, ()) = join(provider.refresh(&world.request(&jar)), time).await;
        assert_eq!(token.unwrap(), Some(2));
    });
}

#[tokio::test(start_paused = true)]
async fn a_value_of_the_application_wins_and_a_sign_out_ends_the_refresh() {
    for signs_out in [false, true] {
        let (world, jar, provider) = signed_in().await;
        let meanwhile = async {
            sleep(SECOND / 2).await;
            match signs_out {
                true => world.sign_out(&mut jar.clone()).await,
                false => drop(world.write(&mut jar.clone(), "token", 7).await),
            }
        };
        let (result, ()) = join(provider.refresh(&world.request(&jar)), meanwhile).await;
        match signs_out {
            true => assert_fails!(result, Ended),
            false => assert_eq!(result.unwrap(), Some(7)),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_result_is_kept_if_another_tab_revokes_the_cookie_meanwhile() {
    let (world, mut jar, provider) = signed_in().await;
    let session = world.request(&jar);
    let revoke = async {
        sleep(SECOND / 2).await;
        world.renew(&mut jar).await;
        assert_fails!(session.touch().await, Ended);
    };
    let _ = join(provider.refresh(&session), revoke).await;
    assert_eq!(world.read(&mut jar, "token").await, Some(2));
}

#[tokio::test(start_paused = true)]
async fn a_failed_read_after_the_claim_leaves_no_lease() {
    let (world, jar, provider) = signed_in().await;
    let (session, mut pause) = (world.request(&jar), world.store.pause(&[Verb::Apply]));
    let fail = async {
        pause.arrival().await;
        world.store.fail(Verb::Load, Fault::Refused);
        drop(pause);
    };
    assert_fails!(join(provider.refresh(&session), fail).await.0, Store(_));
    sleep(SECOND).await;
    assert_eq!(
        provider.refresh(&world.request(&jar)).await.unwrap(),
        Some(2)
    );
}
