//! Random histories, one call after another: a store and two models of the contract agree on every
//! reply.
//!
//! `SESSION_TEST_HISTORIES=<number>` runs more or fewer of them.

use session_core::ManualClock;
use session_core::store::record::Revision;
use test_histories::{Amount, Counts, ReferenceStore, UnderTest, sequential};

use crate::{given_seed, memory, under};

const CALLS: usize = 60;

fn given_histories() -> Option<u64> {
    let given = std::env::var("SESSION_TEST_HISTORIES").ok();
    given.map(|number| number.parse().expect("a number"))
}

fn reference() -> UnderTest {
    let clock = ManualClock::default();
    under(ReferenceStore::new(clock.clone()), Some(clock))
}

/// Checks so many histories, in shares that run at the same time, each on a store of its own.
async fn check(open: fn() -> UnderTest, histories: u64) {
    let seed = given_seed();
    let histories = match seed {
        Some(_) => 1,
        None => given_histories().unwrap_or(histories),
    };
    let shares = histories.min(4);
    let running: Vec<_> = (0..shares)
        .map(|share| {
            let amount = Amount {
                histories: (histories + share) / shares,
                calls: CALLS,
            };
            let seed = seed.unwrap_or_else(|| Revision::random().to_u64());
            tokio::spawn(async move { sequential::check(&open(), amount, seed).await })
        })
        .collect();
    let mut counts = Counts::default();
    for share in running {
        let checked = share.await.expect("a share of the histories ends");
        counts.add(&checked.unwrap_or_else(|violation| {
            let seed = violation.seed;
            panic!("{violation}run it again with SESSION_TEST_SEED={seed}")
        }));
    }
    println!("{counts}");
    assert_eq!(counts.histories, histories);
    if histories >= 1_000 {
        let short = [counts.shortfalls(true), counts.missed_details()].concat();
        assert!(short.is_empty(), "the histories are too tame: {short:#?}");
    }
}

/// SECURITY 24, 26, 28, 29, 32: whatever the order of calls and however far the clock moves.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_thousand_random_histories_pass_on_the_memory_store() {
    check(memory, 10_000).await;
}

/// SECURITY 28: what expired is still there, and only session-core's functions say that it is dead.
/// (The memory store drops it.)
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn random_histories_pass_on_a_store_that_never_drops_what_expired() {
    check(reference, 1_000).await;
}
