//! Two processes on the same data, as on two application servers. A lock or a cache in a `static`
//! passes every case that runs in one process.

use std::sync::atomic::{AtomicBool, Ordering};

use fastrand::Rng;
use session_core::store::{Freshness, LoadOutcome};
use tokio::task::yield_now;
use tokio::time::sleep;

use crate::case::Case;
use crate::context::{Context, fresh_subject};
use crate::expect::ExpectLoaded;
use crate::process::{COUNTER, SecondProcess, increment, sign_in_alone};
use crate::sample::{millis, set};

pub(super) fn cases() -> Vec<Case> {
    cases![
        clause_04_two_processes_never_undo_a_sign_out: SecondProcess,
        clause_05_two_processes_never_both_apply_to_one_revision: SecondProcess,
        clause_11_two_processes_keep_one_limit: OneLimit + SecondProcess,
        clause_12_two_processes_let_no_sign_in_escape_a_revoke: SecondProcess,
        clause_16_two_processes_read_each_others_writes: SecondProcess + Load,
    ]
}

const ROUNDS: usize = 30;

/// The most calls of this process in one race, so that the other is not starved of the lock.
const CALLS: usize = 12;

pub(super) const LOCK_HINT: &str =
    "Is the lock in the database, and does it stop every other writer of the shard?";

/// Repeats `ours` while the second process makes one call. Returns the results of both.
async fn race<T: Future<Output = usize>>(
    rng: &mut Rng,
    theirs: impl Future<Output = usize>,
    ours: impl Fn() -> T,
) -> Vec<usize> {
    let is_over = AtomicBool::new(false);
    let calling = async {
        sleep(millis(rng.u64(0..3))).await;
        let result = theirs.await;
        is_over.store(true, Ordering::SeqCst);
        result
    };
    let repeating = async {
        let mut results = Vec::new();
        while results.len() < CALLS && !is_over.load(Ordering::SeqCst) {
            results.push(ours().await);
            yield_now().await;
        }
        results
    };

    let (result, mut results) = tokio::join!(calling, repeating);
    results.push(result);
    results
}

async fn clause_04_two_processes_never_undo_a_sign_out(given: Context) {
    let mut other = SecondProcess::start(&given).await;
    let mut rng = given.rng();

    for _ in 0..ROUNDS {
        let id = given.visitor().await.id;
        let edit = || async {
            given.apply(id, &set("a", "1"), None).await.unwrap();
            0
        };
        race(&mut rng, other.delete(id), edit).await;

        assert!(
            !matches!(given.load(id).await.unwrap(), LoadOutcome::Live(_)),
            "One process deleted a session while another changed it. \
             It must stay ended, but it is live. {LOCK_HINT}"
        );
    }
}

async fn clause_05_two_processes_never_both_apply_to_one_revision(given: Context) {
    let mut other = SecondProcess::start(&given).await;
    let mut rng = given.rng();
    let id = given.visitor().await.id;

    let mut applied = 0;
    for _ in 0..ROUNDS {
        let ours = || async { increment(given.store(), id).await.unwrap() };
        let added = race(&mut rng, other.increment(id), ours).await;
        applied += added.iter().sum::<usize>();
    }

    let record = given.load(id).await.live();
    let stored = record.get(COUNTER).unwrap_or("missing");
    assert!(
        stored == applied.to_string(),
        "Two processes added 1 to a counter, each time requiring the revision that they had read. \
         {applied} changes were reported as applied, but the counter is {stored}. {LOCK_HINT}"
    );
}

async fn clause_11_two_processes_keep_one_limit(given: Context) {
    let mut other = SecondProcess::start(&given).await;
    let mut rng = given.rng();

    for _ in 0..ROUNDS {
        let subject = fresh_subject();
        let ours = || sign_in_alone(given.store(), &subject);
        let evicted = race(&mut rng, other.sign_in_alone(&subject), ours).await;

        let live = given.listed(&subject).await.len();
        let most = evicted.into_iter().fold(live, usize::max);
        assert!(
            most == 1,
            "Two processes signed one user in under a limit of 1 session, \
             and the user had {most} at once. {LOCK_HINT}"
        );
    }
}

async fn clause_12_two_processes_let_no_sign_in_escape_a_revoke(given: Context) {
    let mut other = SecondProcess::start(&given).await;
    let mut rng = given.rng();

    for _ in 0..ROUNDS {
        let subject = fresh_subject();
        let ticket = given.ticket(&subject).await;
        let sign_in = || async {
            let id = given.id_of(&subject);
            given.sign_in(&ticket, id, None).await.unwrap();
            0
        };
        race(&mut rng, other.revoke(&subject), sign_in).await;

        let live = given.listed(&subject).await.len();
        assert!(
            live == 0,
            "One process revoked a user while another signed the user in with an older ticket. \
             No session may survive, but {live} did. {LOCK_HINT}"
        );
    }
}

async fn clause_16_two_processes_read_each_others_writes(given: Context) {
    const HINT: &str = "Do both open the same data, and is nothing cached in the process?";

    let mut other = SecondProcess::start(&given).await;
    let store = given.store();
    let freshness = match store.facts().copies {
        Some(_) => Freshness::Source,
        None => Freshness::Any,
    };

    // These reads fill any cache.
    let (subject, user) = given.some_user().await;
    store.load(user.id, freshness).await.live();
    given.listed(&subject).await;

    other.increment(user.id).await;
    let record = store.load(user.id, freshness).await.live();
    assert!(
        record.get(COUNTER) == Some("1"),
        "Another process set an entry, and this one still loads the session without it. {HINT}"
    );

    other.revoke(&subject).await;
    let loaded = store.load(user.id, freshness).await.unwrap();
    assert!(
        !matches!(loaded, LoadOutcome::Live(_)) && given.listed(&subject).await.is_empty(),
        "Another process revoked a user, and this one still loads or lists the session. {HINT}"
    );
}
