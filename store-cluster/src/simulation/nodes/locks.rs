//! Conditional writes on all nodes at once: through one fault after the other, and at a distance.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use session_core::adapter::{CookieAction, HandlerOutcome, Presented};
use session_core::store::record::EntryName;
use session_core::store::{ApplyOutcome, Change, SessionStore};
use session_core::{JsonText, Key, SessionError, SessionHandle, Sessions};
use tokio::time::sleep;

use super::network::Outage;
use super::world::{Verdict, World};
use crate::WriteAck;
use crate::simulation::plan::sample_size;
use crate::simulation::races::{Carts, Counter};

const NUMBER: Key<u64> = Key::new("number");
/// The number of seeds in the release tier.
const SEEDS: u64 = 45;
/// The latency of the network while callers race, in milliseconds.
const LATENCY: u64 = 10;

fn open(sessions: &Sessions, token: &str) -> SessionHandle {
    sessions.open(sessions.read([token.as_bytes()]))
}

/// Creates a session whose number is 0. Returns its cookie.
async fn visitor(sessions: Sessions) -> String {
    let session = sessions.open(Presented::nothing());
    session.insert(NUMBER, &0).await.unwrap();
    match session.commit(HandlerOutcome::Answered).await.cookie {
        CookieAction::Set { token, .. } => sessions.encode(&token),
        other => panic!("{other:?}"),
    }
}

async fn increment(session: SessionHandle) -> Result<u64, SessionError> {
    let next = |number: Option<u64>| number.unwrap_or(0) + 1;
    session.update(NUMBER, next).await
}

/// The state that the callers of one race share.
#[derive(Default)]
struct Race<T> {
    outcomes: Mutex<T>,
    is_over: AtomicBool,
}

impl<T> Race<T> {
    /// Waits for a moment. Returns false once the race is over.
    async fn goes_on(&self, rng: &mut fastrand::Rng) -> bool {
        sleep(Duration::from_millis(rng.u64(1..60))).await;
        !self.is_over.load(Ordering::Relaxed)
    }
}

impl World {
    pub(super) fn new_visitor(&mut self, machine: usize) -> String {
        self.request(machine, visitor)
    }

    pub(super) fn increment(&mut self, machine: usize, token: &str) -> Result<u64, SessionError> {
        self.request(machine, |sessions| increment(open(&sessions, token)))
    }

    pub(super) fn take(
        &mut self,
        machine: usize,
        token: &str,
    ) -> Result<Option<u64>, SessionError> {
        self.request(machine, |sessions| {
            let session = open(&sessions, token);
            async move { session.take(NUMBER).await }
        })
    }

    /// Lets `millis` pass on a fast network.
    fn pass(&mut self, millis: u64) {
        for _ in 0..millis / LATENCY {
            self.step(LATENCY);
        }
    }

    /// Lets node 0 insert carts while all nodes take them, without any fault.
    fn race_for_carts(&mut self) -> Verdict {
        let token = self.new_visitor(0);
        self.take(0, &token).unwrap();
        self.pass(100);
        let race = Arc::<Race<Carts>>::default();

        for machine in self.members.clone() {
            let race = Arc::clone(&race);
            let token = token.clone();
            let mut rng = self.rng.fork();
            self.spawn(machine, |sessions| async move {
                while race.goes_on(&mut rng).await {
                    let cart = open(&sessions, &token).take(NUMBER).await.unwrap();
                    race.outcomes.lock().removed.extend(cart);
                }
            });
        }

        let inserting = Arc::clone(&race);
        let own_token = token.clone();
        let mut rng = self.rng.fork();
        self.spawn(0, |sessions| async move {
            let id = open(&sessions, &own_token).id().await.unwrap().unwrap();
            let mut cart = 0_u64;
            while inserting.goes_on(&mut rng).await {
                cart += 1;
                // Through the store, which says what the cart has replaced.
                let name = EntryName::new(NUMBER.name()).unwrap();
                let change = Change::new().set(name, JsonText::encode(&cart).unwrap());
                let applied = sessions.store().apply(id, &change, None).await;
                let Ok(ApplyOutcome::Applied { previous, .. }) = applied else {
                    panic!("{applied:?}");
                };

                let replaced = previous.get(NUMBER.name()).map(|text| text.parse::<u64>());
                let mut carts = inserting.outcomes.lock();
                carts.inserted = cart;
                carts.removed.extend(replaced.map(Result::unwrap));
            }
        });

        self.pass(2_000);
        race.is_over.store(true, Ordering::Relaxed);
        self.pass(1_000);
        let left = self.take(0, &token).unwrap();
        race.outcomes.lock().check(left)
    }

    fn keep_incrementing(&mut self, machine: usize, token: &str, race: &Arc<Race<Counter>>) {
        let race = Arc::clone(race);
        let token = token.to_owned();
        let mut rng = self.rng.fork();
        self.spawn(machine, |sessions| async move {
            while race.goes_on(&mut rng).await {
                let value = increment(open(&sessions, &token)).await;
                race.outcomes.lock().confirmed.extend(value);
            }
        });
    }

    /// Increments a counter on all nodes, through one fault after the other. Returns the number of
    /// confirmations.
    fn race_for_counter(&mut self) -> Result<usize, String> {
        let size = self.members.len();
        let token = self.new_visitor(0);
        let race = Arc::<Race<Counter>>::default();
        for machine in 0..size {
            self.keep_incrementing(machine, &token, &race);
        }

        for _ in 0..10 {
            let calm = self.rng.u64(300..900);
            self.pass(calm);

            let machine = self.rng.usize(..size);
            if self.rng.u8(..5) == 0 {
                self.replace_process(machine);
                self.keep_incrementing(machine, &token, &race);
            } else {
                self.disturb(machine);
            }
            self.pass(300);
            assert!(self.wait_until(60, Self::are_linked));
        }

        race.is_over.store(true, Ordering::Relaxed);
        self.wait(10);
        let last = self.take(0, &token).unwrap();
        let counter = race.outcomes.lock();
        counter.check(last).map(|()| counter.confirmed.len())
    }

    fn replace_process(&mut self, machine: usize) {
        if self.rng.bool() {
            self.kill(machine);
        } else {
            self.stop(machine);
        }

        let down = self.rng.u64(..2_000);
        self.pass(down);
        self.start(machine);
        assert!(self.wait_until(60, |world| world.is_serving(machine)));
    }

    /// Plays one fault, and repairs it. None splits the cluster for so long that both sides notice.
    fn disturb(&mut self, machine: usize) {
        let size = self.members.len();
        let other = (machine + self.rng.usize(1..size)) % size;
        let [here, there] = [machine, other].map(|machine| self.machines[machine].addr);
        let brief = self.rng.u64(..2_500);
        let is_long = size > 2 && self.rng.u8(..4) == 0;
        let lasts = if is_long { 9_000 } else { brief };

        match self.rng.u8(..8) {
            0 => {
                self.suspend(machine);
                self.pass(lasts);
                self.resume(machine);
            }
            1 => self.pause(machine, lasts / 1_000),
            2 => {
                self.network.lock().cut_off.insert(here);
                self.pass(brief);
                self.network.lock().cut_off.clear();
            }
            3 => {
                let until = self.now() + lasts;
                self.network.lock().late.insert((here, there), until);
                self.pass(lasts);
            }
            4 => {
                for (from, to) in [(here, there), (there, here)] {
                    self.network.lock().break_path(from, to, Outage::Filters);
                }
                self.pass(lasts);
                self.network.lock().outages.clear();
            }
            5 => {
                for peer in &self.machines {
                    self.network
                        .lock()
                        .break_path(here, peer.addr, Outage::Filters);
                }
                self.network.lock().outages.clear();
            }
            // It still receives, so it may get the lock, and be overruled before its push arrives.
            _ => {
                self.network.lock().slow.insert(here);
                self.pass(3_600);
                self.network.lock().slow.clear();
            }
        }
    }

    /// Runs the updates at once, each on the next node, with this latency. Returns the new values.
    fn update_all(&mut self, tokens: &[String], latency: u64) -> Vec<u64> {
        let results = Arc::new(Mutex::new(Vec::new()));
        let serving = self.serving();
        for (token, machine) in tokens.iter().zip(serving.iter().cycle()) {
            let results = Arc::clone(&results);
            self.spawn(*machine, |sessions| {
                let session = open(&sessions, token);
                async move {
                    let result = increment(session).await;
                    results.lock().push(result);
                }
            });
        }

        while results.lock().len() < tokens.len() {
            self.step(latency);
        }
        results.lock().drain(..).map(Result::unwrap).collect()
    }
}

/// Returns the number of confirmed increments.
fn play(seed: u64) -> Result<usize, String> {
    let mut world = World::new(seed, false);
    world.ack = seed.is_multiple_of(4).then_some(WriteAck::ONE);
    let size = [3, 5, 2, 3, 4][usize::try_from(seed % 5).unwrap()];
    world.start_cluster(size)?;

    for machine in &world.machines {
        machine.clock.set_offset(world.rng.i64(-4..=4));
    }
    world.race_for_carts()?;
    world.race_for_counter()
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn no_single_fault_lets_two_nodes_win_one_lock() {
    let seeds = sample_size("CLUSTER_STORIES", SEEDS);
    let mut confirmed = 0;
    for seed in 0..seeds {
        confirmed +=
            play(seed).unwrap_or_else(|what| panic!("seed {seed} breaks the contract: {what}"));
    }

    println!("{seeds} seeds: {confirmed} increments confirmed");
    assert!(confirmed as u64 > 50 * seeds, "too few to show anything");
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn nodes_whose_round_trip_fits_into_the_timeout_once_serve_rival_updates() {
    for size in [2, 3, 5] {
        let mut world = World::new(0, false);
        world.start_cluster(size).unwrap();
        let tokens = vec![world.new_visitor(0); 2 * size];

        let mut values = world.update_all(&tokens, 350);
        values.sort_unstable();
        assert_eq!(values, Vec::from_iter(1..=tokens.len() as u64));
    }
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_burst_fails_no_update_while_round_trips_take_nearly_the_timeout_and_nodes_join() {
    let mut world = World::new(0, false);
    world.start_cluster(2).unwrap();
    let tokens = world.request(0, |sessions| {
        join_all((0..2_000).map(move |_| visitor(sessions.clone())))
    });

    for _ in 0..2 {
        let machine = world.add_machine();
        world.start(machine);
    }
    for round in 1..=6 {
        assert_eq!(world.update_all(&tokens, 450), vec![round; tokens.len()]);
    }
    assert!(world.wait_until(60, |world| world.is_serving(2) && world.is_serving(3)));
}

/// Starts three nodes, of which the last hangs with the lock of a session. Returns its cookie, too.
fn with_hanging_holder() -> (World, String) {
    let mut world = World::new(0, false);
    world.start_cluster(3).unwrap();
    let token = world.new_visitor(0);

    world.spawn(2, |sessions| {
        let session = open(&sessions, &token);
        async move { drop(increment(session).await) }
    });
    world.step(LATENCY);
    world.suspend(2);
    world.step(LATENCY);
    (world, token)
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_node_that_hangs_with_the_lock_delays_no_sign_out() {
    let (mut world, token) = with_hanging_holder();
    world.spawn(0, |sessions| {
        let session = open(&sessions, &token);
        async move { drop(session.sign_out().await) }
    });
    world.pass(5 * LATENCY);

    let id = world.request(1, |sessions| {
        let session = open(&sessions, &token);
        async move { session.id().await.unwrap() }
    });
    assert_eq!(id, None);
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_node_that_hangs_with_the_lock_fails_no_plain_write() {
    let (mut world, token) = with_hanging_holder();
    let began = world.now();
    world.request(0, |sessions| {
        let session = open(&sessions, &token);
        async move {
            session.insert(NUMBER, &7).await.unwrap();
            session.save().await.unwrap();
        }
    });

    assert!(world.now() - began > 1_000, "nobody held the lock");
    assert_eq!(world.increment(1, &token).unwrap(), 8);
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_node_that_hangs_with_the_lock_fails_no_update() {
    let (mut world, token) = with_hanging_holder();
    let began = world.now();
    assert_eq!(world.increment(0, &token).unwrap(), 1);
    assert!(world.now() - began > 1_000, "nobody held the lock");
    assert_eq!(world.increment(1, &token).unwrap(), 2);
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_renewal_whose_confirmation_is_lost_signs_nobody_out() {
    let mut world = World::new(0, false);
    world.start_cluster(2).unwrap();
    let token = world.new_visitor(0);
    world.increment(0, &token).unwrap();

    let response = Arc::new(Mutex::new(None));
    world.spawn(0, |sessions| {
        let session = open(&sessions, &token);
        let response = Arc::clone(&response);
        async move {
            let renewed = session.renew().await;
            let commit = session.commit(HandlerOutcome::Failed).await;
            if let CookieAction::Set { token, .. } = commit.cookie {
                *response.lock() = Some((renewed.is_ok(), sessions.encode(&token)));
            }
        }
    });

    // The request, the vote, the write. Then the link is reset before the release arrives.
    world.pass(3 * LATENCY);
    let [here, there] = [0, 1].map(|machine| world.machines[machine].addr);
    world
        .network
        .lock()
        .break_path(here, there, Outage::Filters);
    world.network.lock().outages.clear();
    world.wait(10);

    let (is_confirmed, cookie) = response.lock().take().expect("a new cookie");
    assert!(!is_confirmed);
    assert_eq!(world.increment(1, &cookie).unwrap(), 2);
}
