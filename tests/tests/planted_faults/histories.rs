//! Faults that the random histories catch.

use std::future::ready;

use async_trait::async_trait;
use session_conformance::{Opened, Suite};
use session_core::ManualClock;
use session_core::store::{ApplyOutcome, Change, Record, SessionId, SessionStore, StoreError};
use test_histories::{ReferenceStore, Split, with_histories};
use test_intercept::{Intercept, Interceptor};

use crate::fault::suite;
use crate::{Planted, caught};

pub(crate) fn planted() -> Vec<Planted> {
    vec![
        caught(
            "TrustsAHintOfThisRevision",
            || suite(TrustsAHintOfThisRevision),
            &["history_random_calls_are_answered_as_the_contract_says"],
        ),
        caught(
            "ReadsModifiesWrites",
            || split(Split::Apply),
            &["history_concurrent_calls_have_an_order_that_explains_them"],
        ),
        caught(
            "DecidesBeforeItSignsIn",
            || split(Split::SignIn),
            &["history_concurrent_calls_have_an_order_that_explains_them"],
        ),
        caught(
            "WritesEntriesThenHeader",
            || split(Split::Header),
            &["history_a_dropped_call_happens_whole_or_not_at_all"],
        ),
        caught(
            "EndsSessionsThenRaisesTheFence",
            || split(Split::Revoke),
            &["history_a_dropped_call_happens_whole_or_not_at_all"],
        ),
    ]
}

fn split(split: Split) -> Suite {
    let clock = ManualClock::default();
    let store = Intercept::new(ReferenceStore::new(clock.clone()), split);
    with_histories(Suite::new(move || ready(Opened::from(store.clone()))).clock(clock))
}

/// Starts from the caller's copy if the revision is right: a touch since then is undone.
#[derive(Clone, Debug)]
struct TrustsAHintOfThisRevision;

#[async_trait]
impl Interceptor<ReferenceStore> for TrustsAHintOfThisRevision {
    async fn apply(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        sound.step(|state, now| {
            let stored = state.live(id, now);
            if let (Some(stored), Some(seen)) = (stored, seen)
                && stored.revision() == seen.revision()
                && seen.is_live(now)
            {
                state.sessions.insert(id, seen.clone());
            }
        });
        sound.apply(id, change, seen).await
    }
}
