//! The verdicts of outage scenarios: a wrong outcome that shows in some runs is never retried away,
//! and a wait fails only a timed run.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use async_trait::async_trait;
use libtest_mimic::Trial;
use parking_lot::Mutex;
use session_conformance::{Event, Outcome, Situation, Surroundings};
use session_core::store::{
    ApplyOutcome, Change, Record, Remember, SessionId, SessionStore, SharedStore, StoreError,
    Subject,
};
use test_histories::ReferenceStore;
use test_intercept::{Intercept, Interceptor, Verb};

use crate::fault::pause;
use crate::trial;

pub(crate) fn trials() -> [Trial; 2] {
    [
        trial(
            "verdicts::a_race_that_loses_a_sign_out_in_one_run_of_five_fails_each_such_run",
            a_rare_race,
        ),
        trial("verdicts::a_wait_fails_only_a_timed_run", a_wait),
    ]
}

/// Any scenario that lasts.
fn scenario() -> &'static Situation {
    let mut all = Situation::all().iter();
    all.find(|it| it.name() == "surroundings_a_full_server")
        .unwrap()
}

/// A store in memory, to which the event does nothing but set a flag when it is over.
struct InMemory {
    store: SharedStore,
    is_over: Arc<AtomicBool>,
}

impl InMemory {
    fn with(fault: impl Interceptor<ReferenceStore>, is_over: Arc<AtomicBool>) -> Self {
        let store = Arc::new(Intercept::new(ReferenceStore::default(), fault));
        Self { store, is_over }
    }
}

#[async_trait]
impl Surroundings for InMemory {
    async fn open(&self, _: u16) -> Result<SharedStore, StoreError> {
        Ok(Arc::clone(&self.store))
    }

    async fn begin(&mut self, _: Event) -> bool {
        true
    }

    async fn end(&mut self, _: Event) {
        self.is_over.store(true, SeqCst);
    }
}

/// The sign-outs of a scenario: on one device and everywhere, before, meanwhile and afterwards.
const SIGN_OUTS: usize = 6;

fn a_rare_race() {
    let rng = Mutex::new(fastrand::Rng::with_seed(38));
    let mut caught = Vec::new();
    for run in 1..=150 {
        // Each start draws anew, as a real race does: a second try would most likely pass.
        let drawn = Mutex::new(Vec::new());
        let outcome = scenario().run(|| {
            let mut rng = rng.lock();
            let loses = (rng.u8(..5) == 0).then(|| rng.usize(..SIGN_OUTS));
            drawn.lock().push(loses);
            let race = LosesASignOut {
                loses,
                ..LosesASignOut::default()
            };
            ready(InMemory::with(race, Arc::default()))
        });
        match (drawn.into_inner().as_slice(), outcome) {
            ([None], Ok(_)) => {}
            ([Some(lost)], Err(Outcome::Failed(why))) if why.contains("a sign-out was lost") => {
                caught.push((run, *lost));
            }
            (drawn, outcome) => panic!("run {run} lost the sign-outs {drawn:?}: {outcome:?}"),
        }
    }
    assert!(caught.iter().any(|(run, _)| *run <= 10), "{caught:?}");
    let was_caught = |number| caught.iter().any(|(_, lost)| *lost == number);
    assert!((0..SIGN_OUTS).all(was_caught), "{caught:?}");
}

/// A sign-out that arrives while a change is under way is confirmed, and overwritten by the change.
#[derive(Debug, Default)]
struct LosesASignOut {
    /// The number of the sign-out that loses the race, if one does.
    loses: Option<usize>,
    sign_outs: AtomicUsize,
    changes_under_way: AtomicUsize,
}

impl LosesASignOut {
    fn loses_this_one(&self) -> bool {
        let number = self.sign_outs.fetch_add(1, SeqCst);
        self.loses == Some(number) && self.changes_under_way.load(SeqCst) > 0
    }
}

#[async_trait]
impl Interceptor<ReferenceStore> for LosesASignOut {
    async fn apply(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        self.changes_under_way.fetch_add(1, SeqCst);
        for _ in 0..10 {
            pause().await;
        }
        let outcome = sound.apply(id, change, seen).await;
        self.changes_under_way.fetch_sub(1, SeqCst);
        outcome
    }

    async fn delete(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        pause().await;
        if self.loses_this_one() {
            return Ok(true);
        }
        sound.delete(id, remember).await
    }

    async fn revoke(
        &self,
        sound: &ReferenceStore,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        pause().await;
        if self.loses_this_one() {
            return Ok(Vec::new());
        }
        sound.revoke(subject, except).await
    }
}

fn a_wait() {
    let start = || {
        let is_over = Arc::default();
        ready(InMemory::with(SlowOnce(Arc::clone(&is_over)), is_over))
    };
    scenario().run(start).unwrap();
    let timed = scenario().run_timed(start);
    let is_late = matches!(&timed, Err(Outcome::Failed(why)) if why.contains("requests are slow"));
    assert!(is_late, "{timed:?}");
}

/// The first call after the outage takes long.
#[derive(Debug)]
struct SlowOnce(Arc<AtomicBool>);

#[async_trait]
impl Interceptor<ReferenceStore> for SlowOnce {
    async fn around<T, C>(&self, _: Verb, call: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        if self.0.swap(false, SeqCst) {
            tokio::time::sleep(Duration::from_secs(4)).await;
        }
        call.await
    }
}
