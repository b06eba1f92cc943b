//! Outages of the store: what begins one, and what ends it.

use std::error::Error as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use super::log::TARGET;
use crate::store::{ErrorKind, StoreError};
use crate::time::Timestamp;

/// An outage is over once a call has succeeded and none has failed for this time. If only part of a
/// store fails, successes and failures alternate.
const CALM: Duration = Duration::from_secs(5);

/// An outage is over if no call has failed for this time, even if nobody has retried what failed.
const FORGOTTEN: Duration = Duration::from_secs(10 * 60);

/// The demand of a call on a store, from least to most: one that is full or read-only can still
/// meet the first demands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Demand {
    Read,
    Change,
    SignIn,
    Visitor,
}

impl Demand {
    const fn below(self) -> Option<Self> {
        match self {
            Self::Read => None,
            Self::Change => Some(Self::Read),
            Self::SignIn => Some(Self::Change),
            Self::Visitor => Some(Self::SignIn),
        }
    }

    /// The effect on users while a store cannot do this.
    const fn effect(self) -> &'static str {
        match self {
            Self::Read => "sessions cannot be read",
            Self::Change => "sessions cannot be changed",
            Self::SignIn => "nobody can sign in",
            Self::Visitor => "new visitors get no session",
        }
    }
}

/// Watches the calls of a store for outages. A full store and a store unreachable are separate
/// outages: each has its own beginning and end.
#[derive(Debug, Default)]
pub(crate) struct Outages {
    reach: Watch,
    room: Watch,
}

#[derive(Debug, Default)]
struct Watch {
    is_out: AtomicBool,
    present: Mutex<Option<Outage>>,
}

#[derive(Debug)]
struct Outage {
    since: Timestamp,
    failed_at: Timestamp,
    /// The most that has worked since the last failure.
    works: Option<Demand>,
    /// The most that has failed.
    failed: Demand,
    /// The instant since which everything that had failed works again.
    back_at: Option<Timestamp>,
    calls: u64,
    /// The reasons that were reported, and the least demand that was reported.
    told: (Vec<String>, Demand),
    /// The causes that were reported, in the driver's words, and the instant of the last report.
    causes: (Vec<String>, Timestamp),
    /// The last failure, in words.
    problem: (Demand, String),
}

/// The number of reasons that are reported for one outage.
const REASONS: usize = 8;

/// A message to the operator about an outage: it has begun, has another reason, or is over.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum News {
    Problem(String),
    Over {
        since: Timestamp,
        lasted: Duration,
        calls: u64,
    },
}

impl News {
    /// Writes the line for the log.
    pub(crate) fn write(self) {
        match self {
            Self::Problem(problem) => tracing::error!(target: TARGET, "{problem}"),
            Self::Over {
                since,
                lasted,
                calls,
            } => tracing::info!(
                target: TARGET,
                "the session store works again: {calls} calls failed since {since}, within {} s",
                lasted.as_secs()
            ),
        }
    }
}

impl Outages {
    /// Notes that a call has succeeded, and returns the news to report, if any.
    pub(crate) fn succeeded(
        &self,
        demand: Demand,
        now: impl Fn() -> Timestamp,
    ) -> impl Iterator<Item = News> {
        let watches = [&self.reach, &self.room];
        let news = watches.map(|watch| watch.succeeded(demand, &now));
        news.into_iter().flatten()
    }

    /// Notes that a call has failed. Errors that concern a single session are not an outage.
    pub(crate) fn failed(
        &self,
        demand: Demand,
        error: &StoreError,
        now: impl Fn() -> Timestamp,
    ) -> Option<News> {
        match error.kind() {
            ErrorKind::Full => {
                // Small changes may still fit.
                let demand = demand.max(Demand::SignIn);
                self.room.failed(demand, "full".to_owned(), error, now())
            }
            ErrorKind::Unavailable if !error.is_contention() => {
                // A store that can change sessions can also begin them, unless it is full.
                let demand = demand.min(Demand::Change);
                self.reach
                    .failed(demand, "out of reach".to_owned(), error, now())
            }
            ErrorKind::Config => {
                // Each mistake needs a remedy of its own.
                let demand = demand.min(Demand::Change);
                self.reach.failed(demand, error.in_words(), error, now())
            }
            _ => None,
        }
    }

    /// Notes that a store has room again, even if nobody has tried what needs it, and returns the
    /// news to report, if any.
    pub(crate) fn has_room(&self, now: impl Fn() -> Timestamp) -> Option<News> {
        self.room.succeeded(Demand::Visitor, now)
    }

    /// Returns `false` if the last call that read a session has failed.
    #[cfg(feature = "metrics")]
    pub(crate) fn can_read(&self) -> bool {
        let present = self.reach.present.lock();
        present.as_ref().is_none_or(|outage| outage.works.is_some())
    }

    /// Returns what does not work, in words.
    pub(crate) fn problems(&self) -> impl Iterator<Item = String> {
        let watches = [&self.reach, &self.room];
        watches.map(Watch::problem).into_iter().flatten()
    }
}

impl Watch {
    fn succeeded(&self, demand: Demand, now: impl Fn() -> Timestamp) -> Option<News> {
        if !self.is_out.load(Ordering::Relaxed) {
            return None;
        }
        let mut present = self.present.lock();
        let outage = present.as_mut()?;
        let now = now();
        outage.works = outage.works.max(Some(demand));
        if outage.works >= Some(outage.failed) {
            outage.back_at.get_or_insert(now);
        }
        let calm = now.since(outage.failed_at);
        if (outage.back_at.is_none() || calm < CALM) && calm < FORGOTTEN {
            return None;
        }
        let outage = present.take()?;
        self.is_out.store(false, Ordering::Relaxed);
        let back_at = outage.back_at.unwrap_or(outage.failed_at);
        Some(News::Over {
            since: outage.since,
            lasted: back_at.since(outage.since),
            calls: outage.calls,
        })
    }

    /// Two errors with the same `reason` are the same news, unless the second comes later and has
    /// another cause: a server that was down may come back read-only. In the first moments, a
    /// single fault shows in many ways.
    fn failed(
        &self,
        demand: Demand,
        reason: String,
        error: &StoreError,
        now: Timestamp,
    ) -> Option<News> {
        let mut present = self.present.lock();
        let outage = present.get_or_insert_with(|| Outage {
            since: now,
            failed_at: now,
            works: demand.below(),
            failed: demand,
            back_at: None,
            calls: 0,
            told: (Vec::new(), demand),
            causes: (Vec::new(), now),
            problem: (demand, String::new()),
        });
        self.is_out.store(true, Ordering::Relaxed);
        outage.failed_at = now;
        outage.calls += 1;
        // The outage is over only once a call as demanding as the hardest one that failed has
        // succeeded.
        outage.back_at = None;
        outage.failed = outage.failed.max(demand);
        outage.works = outage.works.min(demand.below());
        let problem = format!("{}: {}", demand.effect(), error.in_words());
        // Probes always show the latest problem, whether or not it is logged.
        outage.problem = (demand, problem.clone());

        // The log gets a line for a new reason, for a new cause, and when easier calls begin to
        // fail as well.
        let (reasons, least) = &mut outage.told;
        let is_known = reasons.contains(&reason) || reasons.len() >= REASONS;
        let (causes, told_at) = &mut outage.causes;
        let cause = error.source().map(ToString::to_string).unwrap_or_default();
        let has_changed =
            now.since(*told_at) >= CALM && causes.len() < REASONS && !causes.contains(&cause);
        if is_known && *least <= demand && !has_changed {
            return None;
        }
        causes.push(cause);
        *told_at = now;
        if !is_known {
            reasons.push(reason);
        }
        *least = demand.min(*least);
        Some(News::Problem(problem))
    }

    fn problem(&self) -> Option<String> {
        let present = self.present.lock();
        let outage = present.as_ref()?;
        let (demand, problem) = &outage.problem;
        let is_present = outage.works < Some(*demand);
        is_present.then(|| format!("{problem} (at {})", outage.failed_at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays calls, each with its second, and returns what is told.
    fn told(calls: &[(u64, Demand, Option<ErrorKind>)]) -> Vec<String> {
        let outages = Outages::default();
        let news = calls.iter().flat_map(|(second, demand, error)| {
            let now = || Timestamp::MIN + Duration::from_secs(*second);
            let news: Vec<_> = match error {
                None => outages.succeeded(*demand, now).collect(),
                Some(kind) => {
                    let error = StoreError::new("redis", *kind);
                    outages.failed(*demand, &error, now).into_iter().collect()
                }
            };
            news.into_iter().map(|news| match news {
                News::Problem(problem) => problem,
                News::Over { lasted, calls, .. } => format!("{calls} in {} s", lasted.as_secs()),
            })
        });
        news.collect()
    }

    use Demand::{Change, Read, SignIn, Visitor};

    const DOWN: Option<ErrorKind> = Some(ErrorKind::Unavailable);
    const FULL: Option<ErrorKind> = Some(ErrorKind::Full);

    #[test]
    fn an_outage_is_told_when_it_begins_and_when_it_is_over() {
        let told = told(&[
            (0, Read, None),
            (1, Read, DOWN),
            (2, Change, DOWN),
            (3, Read, DOWN),
            (10, Read, None),
            (11, Change, None),
            (12, Read, None),
        ]);
        assert_eq!(
            told,
            [
                "sessions cannot be read: redis store: out of reach",
                "3 in 10 s"
            ]
        );
    }

    #[test]
    fn where_calls_fail_and_succeed_in_turns_it_is_one_outage() {
        let calls: Vec<_> = (0..100)
            .map(|second| (second, Read, [DOWN, None][usize::from(second % 2 == 1)]))
            .collect();
        assert_eq!(told(&calls).len(), 1);
    }

    #[test]
    fn what_works_in_a_full_store_does_not_end_the_outage() {
        let mut calls = vec![
            (0, Visitor, FULL),
            (1, Change, FULL),
            (60, SignIn, None),
            (61, Read, None),
        ];
        let full = [
            "new visitors get no session: redis store: full",
            "nobody can sign in: redis store: full",
        ];
        assert_eq!(told(&calls), full);
        calls.push((62, Visitor, None));
        assert_eq!(told(&calls).last().unwrap(), "2 in 62 s");
    }

    #[test]
    fn a_store_that_has_room_again_has_no_problem() {
        let at = |second| move || Timestamp::MIN + Duration::from_secs(second);
        let outages = Outages::default();
        let full = StoreError::new("memory", ErrorKind::Full);
        assert!(outages.failed(Visitor, &full, at(0)).is_some());
        assert_eq!(outages.problems().count(), 1);
        assert_eq!(outages.has_room(at(1)), None);
        assert_eq!(outages.problems().count(), 0);
        assert!(matches!(
            outages.has_room(at(6)),
            Some(News::Over { calls: 1, .. })
        ));
    }

    #[test]
    fn another_reason_is_told_as_well() {
        let refused = Some(ErrorKind::Config);
        let told = told(&[
            (0, Read, DOWN),
            (1, Read, refused),
            (2, Read, DOWN),
            (700, Read, None),
        ]);
        assert!(told[1].contains("configuration refused"));
        assert_eq!(told.len(), 3);
    }

    #[test]
    fn a_later_cause_is_told_once_and_only_a_few_are() {
        let outages = Outages::default();
        let is_told = |second: u64, cause: &str| {
            let error = StoreError::new("redis", ErrorKind::Unavailable).because(cause);
            let now = || Timestamp::MIN + Duration::from_secs(second);
            outages.failed(Change, &error, now).is_some()
        };
        assert!(is_told(0, "refused"));
        assert!(!is_told(1, "read-only"));
        assert!(is_told(5, "read-only"));
        assert!(!is_told(20, "read-only"));
        assert!(!is_told(30, "refused"));
        let more = (40..400).filter(|second| is_told(*second, &second.to_string()));
        assert_eq!(more.count(), REASONS - 2);
    }

    #[test]
    fn what_concerns_one_session_is_no_outage() {
        for kind in [
            ErrorKind::Corrupt,
            ErrorKind::Newer,
            ErrorKind::TooLarge,
            ErrorKind::Uncertain,
        ] {
            assert_eq!(told(&[(0, Read, Some(kind))]), [""; 0]);
        }
        let busy = StoreError::new("redis", ErrorKind::Unavailable).contention();
        let news = Outages::default().failed(Change, &busy, || Timestamp::MIN);
        assert_eq!(news, None);
    }
}
