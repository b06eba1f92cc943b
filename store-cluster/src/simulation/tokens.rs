//! Refresh tokens in a cluster: a token is a one-time number of its session, which any node trades
//! for the next.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use session_core::adapter::{HandlerOutcome, Presented, Repeats};
use session_core::{
    ManualClock, SessionError, SessionHandle, SessionId, Sessions, SignIn, Timeouts,
};

use super::plan::{Plan, env_number, sample_size};
use super::world::{Event, REST_TIMEOUT, START_UP, World};
use crate::replica::tests::store::{Host, ReplicaStore};
use crate::replica::{Effects, Now, Replica, ReplicaError};

/// The time after its exchange in which a token is accepted again, in milliseconds.
const WINDOW: u64 = 30_000;
/// After the window, a repeated token counts as stolen, even if its successor was never used.
const RULES: Repeats = Repeats {
    window: Duration::from_millis(WINDOW),
    forgive: false,
};
/// The number of seeds in the release tier.
const SEEDS: u64 = 40;
/// The number of tokens that a phone uses in a run.
const TOKENS: u32 = 60;
/// The time that a write is given to reach all nodes of a healthy cluster, in milliseconds.
const REPLICATION: u64 = 2_000;

/// One node of a simulated cluster.
#[derive(Clone, Debug)]
struct Node {
    world: Arc<Mutex<World>>,
    index: usize,
}

impl Host for Node {
    fn step<T>(
        &self,
        step: impl FnOnce(&mut Replica, Now, &mut Effects) -> Result<T, ReplicaError>,
    ) -> Result<T, ReplicaError> {
        let mut world = self.world.lock();
        if world.nodes[self.index].paused_until > world.now {
            return Err(ReplicaError::Unavailable);
        }

        // A crashed node has no outcome.
        let outcome = world.act(self.index, step);
        outcome.unwrap_or(Err(ReplicaError::Unavailable))
    }
}

/// An application on every node of a cluster, and a session whose tokens clients hold.
struct Site {
    world: Arc<Mutex<World>>,
    clock: ManualClock,
    servers: Vec<Sessions>,
    id: SessionId,
}

impl Site {
    async fn new(seed: u64) -> Self {
        let plan = Plan::of(seed);
        let world = Arc::new(Mutex::new(World::new(&plan)));
        let clock = ManualClock::default();

        let server = |index| {
            let world = Arc::clone(&world);
            let store = ReplicaStore::new(Node { world, index }, clock.clone());
            let timeouts = Timeouts::new(Duration::from_mins(10)).without_idle();
            Sessions::builder(store)
                .timeouts(timeouts)
                .cleanup_interval(None)
                .build()
        };
        let servers: Vec<_> = (0..plan.size).map(server).collect();
        world.lock().run_until(START_UP);

        let session = servers[0].open(Presented::nothing());
        let ticket = servers[0].begin_sign_in("alice").await.unwrap();
        session.sign_in(SignIn::new(ticket)).await.unwrap();
        let id = session.id().await.unwrap().unwrap();

        let site = Self {
            world,
            clock,
            servers,
            id,
        };
        site.pass(REPLICATION);
        site
    }

    /// Lets so many milliseconds pass.
    fn pass(&self, millis: u64) {
        let mut world = self.world.lock();
        let until = world.now + millis;
        world.run_until(until);
        self.clock.advance(Duration::from_millis(millis));
    }

    /// Ends all faults, and waits until all nodes have the same.
    fn heal(&self) {
        let mut world = self.world.lock();
        let before = world.now;
        world.come_to_rest(REST_TIMEOUT);
        assert!(world.has_converged(), "{:?}", world.violation);
        self.clock
            .advance(Duration::from_millis(world.now - before));
    }

    fn random(&self, below: usize) -> usize {
        self.world.lock().rng.usize(..below)
    }

    /// Trades a number on a random node that answers.
    async fn trade(&self, number: u32) -> Result<u32, SessionError> {
        loop {
            let server = &self.servers[self.random(self.servers.len())];
            let session = open(server, self.id);
            let outcome = session.exchange_number(number, RULES).await;
            if outcome.is_ok() {
                session.start_window(number).await;
            }
            session.commit(HandlerOutcome::Answered).await;

            match outcome {
                Err(SessionError::Store(_)) => self.pass(100),
                outcome => return outcome,
            }
        }
    }
}

/// Opens a session by its id alone, as a checked refresh token does.
#[expect(
    clippy::disallowed_methods,
    reason = "the simulated phone has no token that could be checked"
)]
fn open(server: &Sessions, id: SessionId) -> SessionHandle {
    server.open(Presented::vouched(id))
}

/// A phone whose answers are lost at times is never signed out, and each number has one successor,
/// whichever sides of a partition give it. Somebody who has copied a token is detected once the
/// partition has healed.
async fn run(seed: u64) {
    let site = Site::new(seed).await;
    let held = refresh_during_faults(&site, seed).await;
    site.heal();
    assert_copy_is_detected(&site, held, seed).await;
}

/// Lets the phone trade its tokens. Returns the one that it holds in the end.
async fn refresh_during_faults(site: &Site, seed: u64) -> u32 {
    // Each fault schedules the next, until the cluster is healed.
    site.world.lock().at(0, Event::Fault);

    let mut held = 0;
    while held < TOKENS {
        let next = site.trade(held).await;
        let is_next = matches!(next, Ok(next) if next == held + 1);
        assert!(is_next, "seed {seed}: {held} gives {next:?}");

        // One response in four is lost, and the phone presents the same token again.
        if site.random(4) > 0 {
            held += 1;
        }
        site.pass(50 + site.random(2_000) as u64);
    }
    held
}

/// Lets the phone and a thief take turns, both starting from the token `held`. The session must end
/// on all nodes within two turns each.
async fn assert_copy_is_detected(site: &Site, held: u32, seed: u64) {
    let mut holders = [held, held];
    let mut turns = 0;
    while let Ok(next) = site.trade(holders[turns % 2]).await {
        holders[turns % 2] = next;
        turns += 1;
        assert!(turns < 4, "seed {seed}: two holders are not found out");
        site.pass(WINDOW);
    }

    site.pass(REPLICATION);
    for server in &site.servers {
        let session = open(server, site.id);
        assert_eq!(session.subject().await.unwrap(), None, "seed {seed}");
    }
}

/// SECURITY 80
#[tokio::test]
#[ignore = "it is in a higher tier: cargo xtask test"]
async fn no_fault_signs_a_phone_out_or_hides_a_copied_token() {
    match env_number("CLUSTER_SEED") {
        Some(seed) => run(seed).await,
        None => {
            for seed in 1..=sample_size("CLUSTER_SEEDS", SEEDS) {
                run(seed).await;
            }
        }
    }
}
