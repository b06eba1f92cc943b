//! Faults that show only on a busy database of several nodes, or on one that refuses requests.

use std::assert_matches;
use std::collections::HashMap;
use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use libtest_mimic::Trial;
use parking_lot::Mutex;
use session_conformance::{Outcome, Suite};
use session_core::store::{
    Bounds, CreateOutcome, ErrorKind, Freshness, LoadOutcome, NewRecord, Record, SessionId,
    SessionStore, StoreError, Subject,
};
use test_histories::ReferenceStore;
use test_intercept::{Intercept, Interceptor, Verb};

use crate::{Planted, caught, trial};

const PRIMARY: &str = "primary";

/// The cases that read on one node what has returned on another.
const STALE_READS: [&str; 5] = [
    "clause_10_a_session_is_listed_once_its_sign_in_has_returned",
    "clause_10_a_session_is_not_listed_once_its_end_has_returned",
    "clause_16_what_one_handle_wrote_the_other_reads",
    "clause_16_what_one_handle_ended_is_dead_to_the_other",
    "clause_16_a_limit_holds_over_all_handles",
];
const REFUSAL: &str = "clause_03_a_refusal_by_the_server_is_an_error";

pub(crate) fn planted() -> Vec<Planted> {
    vec![
        caught(
            "LagsBehindLargeWrites",
            || on_primary(true, &Arc::default()).nodes(["replica"]),
            &STALE_READS,
        )
        .saying("under load"),
        caught("LagsBehindTheApplication", lags_behind_work, &STALE_READS).saying("under load"),
        caught(
            "TakesARefusalForNoRows",
            || refusing(Refusal::NoRows),
            &[REFUSAL],
        )
        .saying("was refused by the server"),
    ]
}

pub(crate) fn trials() -> [Trial; 3] {
    [
        trial("nodes::a_lag_needs_the_address_and_the_load", || {
            for case in STALE_READS {
                let one_address = on_primary(true, &Arc::default());
                assert_eq!(one_address.run_case(case), Outcome::Passed);

                let light_load = on_primary(false, &Arc::default()).nodes(["replica"]);
                assert_eq!(light_load.run_case(case), Outcome::Passed);
            }
        }),
        trial("nodes::a_refusal_may_be_any_error", || {
            assert_eq!(refusing(Refusal::Error).run_case(REFUSAL), Outcome::Passed);
        }),
        trial("nodes::a_switch_without_effect_checks_nothing", || {
            let outcome = refusing(Refusal::None).run_case(REFUSAL);
            assert_matches!(outcome, Outcome::Ignored(_));
        }),
    ]
}

fn lags_behind_work() -> Suite {
    let is_lagging = Arc::default();
    let suite = on_primary(false, &is_lagging).nodes([PRIMARY, "replica"]);
    suite.busy_with(move |address| {
        assert_eq!(address, PRIMARY);
        is_lagging.store(true, Ordering::SeqCst);
        ready(())
    })
}

fn on_primary(lags_behind_large_writes: bool, is_lagging: &Arc<AtomicBool>) -> Suite {
    let sound = ReferenceStore::default();
    let is_lagging = Arc::clone(is_lagging);

    Suite::on_server(PRIMARY, move |address| {
        let node = Node {
            is_replica: address != PRIMARY,
            lags_behind_large_writes,
            is_lagging: Arc::clone(&is_lagging),
            sessions: Mutex::default(),
            lists: Mutex::default(),
        };
        ready(Ok::<_, Infallible>(Intercept::new(sound.clone(), node)))
    })
}

/// A node that forwards its writes. A replica that lags answers each read as it did before.
#[derive(Debug)]
struct Node {
    is_replica: bool,
    lags_behind_large_writes: bool,
    is_lagging: Arc<AtomicBool>,
    sessions: Mutex<HashMap<SessionId, LoadOutcome>>,
    lists: Mutex<HashMap<Subject, Vec<(SessionId, Record)>>>,
}

impl Node {
    fn is_stale(&self) -> bool {
        self.is_replica && self.is_lagging.load(Ordering::SeqCst)
    }
}

#[async_trait]
impl Interceptor<ReferenceStore> for Node {
    async fn create(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        new: &NewRecord,
    ) -> Result<CreateOutcome, StoreError> {
        let small = Bounds {
            session_bytes: 100_000,
            ..Bounds::default()
        };
        if self.lags_behind_large_writes && new.check(&small).is_err() {
            self.is_lagging.store(true, Ordering::SeqCst);
        }
        sound.create(id, new).await
    }

    async fn load(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        let current = sound.load(id, freshness).await?;
        if !self.is_stale() {
            return Ok(current);
        }
        Ok(self.sessions.lock().entry(id).or_insert(current).clone())
    }

    async fn sessions_of(
        &self,
        sound: &ReferenceStore,
        subject: &Subject,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let current = sound.sessions_of(subject).await?;
        if !self.is_stale() {
            return Ok(current);
        }

        let mut lists = self.lists.lock();
        Ok(lists.entry(subject.clone()).or_insert(current).clone())
    }
}

/// The store's reply while its server is told to refuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Refusal {
    None,
    Error,
    /// An error, except that a list is empty.
    NoRows,
}

fn refusing(refusal: Refusal) -> Suite {
    let is_on = Arc::new(AtomicBool::new(false));
    let throttled = Throttled {
        refusal,
        is_on: Arc::clone(&is_on),
    };
    let store = Intercept::new(ReferenceStore::default(), throttled);

    let suite = Suite::on_server(PRIMARY, move |_| ready(Ok::<_, Infallible>(store.clone())));
    suite.refusing(move |_, is_refusing| {
        is_on.store(is_refusing && refusal != Refusal::None, Ordering::SeqCst);
        ready(())
    })
}

#[derive(Clone, Debug)]
struct Throttled {
    refusal: Refusal,
    is_on: Arc<AtomicBool>,
}

#[async_trait]
impl Interceptor<ReferenceStore> for Throttled {
    async fn around<T, C>(&self, verb: Verb, call: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        let is_swallowed = verb == Verb::SessionsOf && self.refusal == Refusal::NoRows;
        if self.is_on.load(Ordering::SeqCst) && !is_swallowed {
            return Err(StoreError::new("reference", ErrorKind::Config));
        }
        call.await
    }

    async fn sessions_of(
        &self,
        sound: &ReferenceStore,
        subject: &Subject,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        if self.is_on.load(Ordering::SeqCst) {
            return Ok(Vec::new());
        }
        sound.sessions_of(subject).await
    }
}
