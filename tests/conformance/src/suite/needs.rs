//! The needs of cases that a suite cannot meet.

use session_core::store::{ClockSource, Consistency};

use super::Suite;
use crate::backend::{Backend, Kind};
use crate::case::Need;
use crate::gaps::{self, Gap};
use crate::opened::Opened;

impl Suite {
    /// The reason why a case with this need does not apply, as far as is known without opening the
    /// store.
    pub(super) fn lacks(&self, need: Need) -> Option<&'static str> {
        let kind = self.backend.as_ref().map(|backend| backend.kind);
        match need {
            Need::Clock | Need::InjectedClock if self.clock.is_none() => {
                Some(gaps::TEST_CLOCK.reason)
            }
            Need::RunningClock if self.clock.is_some() => Some(gaps::RUNNING_CLOCK.reason),
            Need::OneNode if self.is_across_nodes => {
                Some("it tests unconditional calls, which are only linearizable through one node")
            }
            Need::Neighbour if self.neighbour.is_none() => Some(gaps::NEIGHBOUR.reason),
            Need::Workers if !self.has_workers => Some(gaps::WORKERS.reason),
            Need::Bounded if self.bounded.is_none() => Some(gaps::BOUNDED.reason),
            Need::Refusals if self.refuse.is_none() => Some(gaps::REFUSALS.reason),
            Need::Surroundings if self.run_scenario.is_none() => Some(gaps::OUTAGES.reason),
            Need::SecondHandle | Need::SecondProcess | Need::Proxy
                if !matches!(
                    self.consistency,
                    Consistency::Linearizable | Consistency::PerSession
                ) =>
            {
                Some(gaps::EVENTUAL.reason)
            }
            Need::SecondProcess if kind.is_none() || self.id.is_none() => {
                Some(gaps::SECOND_PROCESS.reason)
            }
            Need::Proxy if kind.is_none() => Some(gaps::PROXY.reason),
            Need::Proxy if kind == Some(Kind::File) => Some("a file-based store has no network"),
            Need::SecondProcess | Need::Proxy => self.lacks(Need::RunningClock),
            Need::IdsAgain if self.consistency == Consistency::Eventual => Some(
                "cluster nodes remember an id after its session ends, and ids are never \
                     reused anyway",
            ),
            Need::OneInstant if self.consistency == Consistency::PerSession => {
                Some("it needs atomic calls across all sessions of a subject")
            }
            Need::OneLimit if self.consistency == Consistency::PerSession => Some(
                "it needs one limit across all sessions of a subject, not one per underlying store",
            ),
            _ => None,
        }
    }

    pub(super) fn has_nodes(&self) -> bool {
        self.backend.as_deref().is_some_and(Backend::has_nodes)
    }

    /// The gap that the cases under load leave, although they have run.
    pub(super) fn gap_under_load(&self) -> Option<Gap> {
        let kind = self.backend.as_ref().map(|backend| backend.kind);
        if kind == Some(Kind::File) || self.consistency == Consistency::Eventual {
            return None;
        }

        if !self.has_nodes() {
            return Some(gaps::ONE_ADDRESS);
        }
        self.work.is_none().then_some(gaps::LIGHT_LOAD)
    }
}

/// The reason why a case with this need does not apply to the opened store.
pub(super) fn lacks(opened: &Opened, need: Need) -> Option<&'static str> {
    let store = &opened.handles()[0];
    let abilities = store.abilities();
    match need {
        Need::SecondHandle if opened.handles().len() < 2 => Some(gaps::SECOND_HANDLE.reason),
        Need::InjectedClock if !matches!(store.facts().clock, ClockSource::Process(_)) => {
            Some("the store uses its server's clock, which a test clock can only simulate")
        }
        Need::Watch if abilities.watch.is_none() => Some("the store has no Watch"),
        Need::Scan if abilities.scan.is_none() => Some("the store has no Scan"),
        Need::Purge if abilities.purge.is_none() => Some(gaps::PURGE.reason),
        _ => None,
    }
}
