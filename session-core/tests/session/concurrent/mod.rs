//! The methods of one handle against each other, as under `join!`, `select!` and `spawn`.
//!
//! The first call of a pair runs up to one of its awaits, and then the second begins. The pair has
//! to end as one of its two orders does. A call may fail instead, or be dropped, and then it takes
//! effect completely or not at all. `exceptions.rs` names the pairs that do otherwise.
//!
//! Plain `cargo test` and CI play samples. `SESSION_TEST_TIER=release` plays everything.

mod calls;
mod exceptions;
mod scene;

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join};
use test_example::Tier;
use tokio::time::{sleep, timeout};

use calls::{CALLS, COMMIT, Call, NOTHING, Returned};
use exceptions::{EXCEPTIONS, Exception};
use scene::{Client, Effects, Handle, Scene};

/// The sample has one of this many pairs. It is a prime, so every call has its turn.
const SAMPLE: usize = 71;

/// As [`SAMPLE`], in CI. Any two calls still meet, with one client and handle or another.
const CI_SAMPLE: usize = 5;

/// A pair that takes longer counts as hanging.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The fate of the first call while the second one runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Overlap {
    Joined,
    /// It is not polled until the second has returned.
    Parked,
    Dropped,
    /// It goes on, and the second has a task of its own.
    Spawned,
}

#[derive(Clone, Copy)]
struct Pair {
    client: Client,
    handle: Handle,
    calls: [Call; 2],
}

#[derive(Debug)]
struct Outcome {
    returned: [Returned; 2],
    effects: Effects,
}

#[tokio::test(start_paused = true)]
async fn concurrent_calls_end_as_one_of_their_orders() {
    let step = match Tier::for_sample() {
        Some(Tier::Release) => 1,
        Some(Tier::Ci) => CI_SAMPLE,
        _ => SAMPLE,
    };
    let is_complete = step == 1;

    let mut wrong = Vec::new();
    let mut needless = BTreeSet::from_iter(EXCEPTIONS.iter().map(|exception| exception.name));
    for pair in pairs().into_iter().step_by(step) {
        for (overlap, fault) in Box::pin(pair.faults()).await {
            let names = pair.calls.map(|call| call.name);
            let mut exceptions = EXCEPTIONS.iter();
            match exceptions.find(|exception| exception.covers(&pair, overlap, &fault)) {
                Some(exception) => _ = needless.remove(exception.name),
                None => wrong.push(format!(
                    "{names:?} {overlap:?}, {:?}, {:?}: {fault:?}",
                    pair.client, pair.handle
                )),
            }
        }
    }

    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
    assert!(!is_complete || needless.is_empty(), "{needless:?}");
}

/// The first factor passes on the request's edits, but not those that the other call has saved.
#[tokio::test(start_paused = true)]
async fn no_call_loses_earlier_edits_to_the_first_factor_of_another_user() {
    let is_first_factor = |call: &Call| call.name == "require_second_factor";
    let is_wanted = |pair: &Pair| {
        pair.client == Client::Alice
            && pair.handle == Handle::Edited
            && pair.calls.iter().any(is_first_factor)
    };

    let mut wrong = Vec::new();
    for pair in pairs().into_iter().filter(is_wanted) {
        for (overlap, fault) in Box::pin(pair.faults()).await {
            let covers = |exception: &Exception| exception.covers(&pair, overlap, &fault);
            if !EXCEPTIONS.iter().any(covers) {
                let names = pair.calls.map(|call| call.name);
                wrong.push(format!("{names:?} {overlap:?}: {fault:?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

fn pairs() -> Vec<Pair> {
    let mut pairs = Vec::new();
    for client in [Client::NewVisitor, Client::KnownVisitor, Client::Alice] {
        for handle in [Handle::Unloaded, Handle::Edited] {
            for first in CALLS.iter().chain([&COMMIT]) {
                pairs.extend(CALLS.iter().map(|second| Pair {
                    client,
                    handle,
                    calls: [*first, *second],
                }));
            }
        }
    }
    pairs
}

#[derive(Debug)]
#[expect(dead_code, reason = "a failure prints the fields")]
enum Fault {
    Hangs,
    Grants(String),
    LikeNoOrder { awaits: usize, outcome: Outcome },
}

impl Pair {
    /// Plays the pair with every overlap, at every await of the first call.
    async fn faults(self) -> Vec<(Overlap, Fault)> {
        let [first, second] = self.calls;
        let overlaps: &[_] = match (first.name, second.name) {
            ("commit", _) => &[Overlap::Spawned],
            // Between them, these need all that a dropped call may have held.
            (_, "get" | "user" | "update" | "take" | "sign_out") => {
                &[Overlap::Joined, Overlap::Parked, Overlap::Dropped]
            }
            _ => &[Overlap::Joined, Overlap::Parked],
        };

        let mut orders = Vec::new();
        let mut faults = Vec::new();
        for awaits in 1.. {
            for &overlap in overlaps {
                let outcome = match self.play(overlap, awaits).await {
                    None => return faults,
                    Some(Ok(outcome)) => outcome,
                    Some(Err(fault)) => {
                        faults.push((overlap, fault));
                        continue;
                    }
                };
                if !self.has_order(&outcome, &mut orders).await {
                    faults.push((overlap, Fault::LikeNoOrder { awaits, outcome }));
                }
            }
        }
        faults
    }

    /// Returns `None` if the first call does not wait so many times.
    async fn play(self, overlap: Overlap, awaits: usize) -> Option<Result<Outcome, Fault>> {
        let scene = Scene::new(self.client, self.handle).await;
        let [first, second] = self.calls.map(|call| (call.begin)(scene.request.clone()));
        let first = suspend(first, awaits).await?;

        let both = async {
            match overlap {
                Overlap::Joined => join(first, second).await,
                Overlap::Spawned => join(first, tokio::spawn(second).map(Result::unwrap)).await,
                Overlap::Parked => {
                    let second = second.await;
                    (first.await, second)
                }
                Overlap::Dropped => {
                    drop(first);
                    let second = second.await;
                    // Another task may be finishing the first.
                    sleep(TIMEOUT / 5).await;
                    (Err("dropped".to_owned()), second)
                }
            }
        };
        let Ok(returned) = timeout(TIMEOUT, both).await else {
            return Some(Err(Fault::Hangs));
        };

        let returned = returned.into();
        let effects = scene.finish().await.map_err(Fault::Grants);
        Some(effects.map(|effects| Outcome { returned, effects }))
    }

    /// Returns whether consecutive calls can end like this. `played` caches their outcomes.
    async fn has_order(self, outcome: &Outcome, played: &mut Vec<Outcome>) -> bool {
        let [first, second] = self.calls;
        let orders = [
            [first, second],
            [second, first],
            [first, NOTHING],
            [second, NOTHING],
            [NOTHING, NOTHING],
        ];

        for (index, calls) in orders.into_iter().enumerate() {
            if index == played.len() {
                let mut order = self.play_in_order(calls).await;
                // Every other order begins with the second call.
                order.returned.rotate_left(index % 2);
                played.push(order);
            }

            let order = played.get(index).unwrap();
            let mut results = outcome.returned.iter().zip(&order.returned);
            if order.effects == outcome.effects
                && results.all(|(got, in_order)| got.is_err() || got == in_order)
            {
                return true;
            }
        }
        false
    }

    async fn play_in_order(self, calls: [Call; 2]) -> Outcome {
        let scene = Scene::new(self.client, self.handle).await;
        let [first, second] = calls.map(|call| (call.begin)(scene.request.clone()));
        Outcome {
            returned: [first.await, second.await],
            effects: scene.finish().await.unwrap(),
        }
    }
}

/// Polls a call until it has had to wait so many times. Returns `None` if it is done before that.
async fn suspend<T>(mut call: BoxFuture<'_, T>, mut awaits: usize) -> Option<BoxFuture<'_, T>> {
    // With a fresh budget, tokio adds no awaits of its own.
    tokio::task::yield_now().await;

    let is_waiting = poll_fn(|context| {
        awaits -= 1;
        match call.poll_unpin(context) {
            Poll::Pending if awaits > 0 => Poll::Pending,
            polled => Poll::Ready(polled.is_pending()),
        }
    });
    is_waiting.await.then_some(call)
}
