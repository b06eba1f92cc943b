//! Outages of the store: what begins one, and what ends it.
//!
//! `Instrumented` passes the result of each call to `Outages`. So the log gets a few lines for an
//! outage instead of one for each failed call, and the health check can say what does not work.

use std::error::Error as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use super::contention::ContentionLog;
use super::log::TARGET;
use super::overload::Overload;
use super::size_log::SizeLog;
use crate::store::{ErrorKind, StoreError};
use crate::time::Timestamp;

/// An outage is over once a call has succeeded and none has failed for this time. If only part of a
/// store fails, successes and failures alternate.
const QUIET_PERIOD: Duration = Duration::from_secs(5);

/// An outage is over if no call has failed for this time, even if nobody has retried what failed.
const MAX_SILENCE: Duration = Duration::from_mins(10);

/// The kind of a call, from the least to the most demanding: a store that is full or read-only can
/// still do the first kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Operation {
    Read,
    Change,
    SignIn,
    /// Creating an anonymous session.
    Visitor,
}

impl Operation {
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
            Self::Change => "sessions cannot be updated",
            Self::SignIn => "users cannot sign in",
            Self::Visitor => "anonymous sessions cannot be created",
        }
    }
}

/// Tracks the calls of a store for outages. A full store and an unreachable store are separate
/// outages: each has its own beginning and end.
#[derive(Debug, Default)]
pub(crate) struct Outages {
    availability: Tracker,
    capacity: Tracker,
    pub(super) overload: Overload,
    /// A full session is no outage, but its refusals must not flood the log either.
    pub(crate) size_log: SizeLog,
    pub(crate) contention: ContentionLog,
}

#[derive(Debug, Default)]
struct Tracker {
    /// Mirrors `current.is_some()`, so that calls need no lock while all is well.
    is_active: AtomicBool,
    current: Mutex<Option<Outage>>,
}

#[derive(Debug)]
struct Outage {
    since: Timestamp,
    /// The time of the last failure.
    failed_at: Timestamp,
    /// The most demanding operation that is taken to work: a success raises it, and a failure
    /// lowers it. `None` if even reads fail.
    works: Option<Operation>,
    /// The most demanding operation that has failed.
    failed: Operation,
    /// The instant since which everything that had failed works again.
    back_at: Option<Timestamp>,
    /// The number of calls that have failed.
    calls: u64,
    logged: Logged,
    /// The last failure, and its description.
    problem: (Operation, String),
}

/// The failures of one outage that the log has had.
#[derive(Debug)]
struct Logged {
    /// The kinds of failure: "full", "overloaded", "unreachable", or a configuration error.
    reasons: Vec<String>,
    /// The causes, in the driver's words.
    causes: Vec<String>,
    /// The least demanding operation.
    easiest: Operation,
    /// The time of the last line.
    at: Timestamp,
}

impl Logged {
    /// Adds a failure and returns `true`, if it is worth a line: for a new reason, for a new cause,
    /// and when easier calls begin to fail as well.
    fn add_if_new(
        &mut self,
        operation: Operation,
        reason: String,
        cause: String,
        now: Timestamp,
    ) -> bool {
        let is_new_reason = self.reasons.len() < MAX_REASONS && !self.reasons.contains(&reason);
        // A server that was down may come back read-only. But in the first moments, a single fault
        // shows as many causes.
        let is_new_cause = now.since(self.at) >= QUIET_PERIOD
            && self.causes.len() < MAX_REASONS
            && !self.causes.contains(&cause);
        if !is_new_reason && !is_new_cause && self.easiest <= operation {
            return false;
        }

        if is_new_reason {
            self.reasons.push(reason);
        }
        self.causes.push(cause);
        self.easiest = self.easiest.min(operation);
        self.at = now;
        true
    }
}

/// The number of reasons, and of causes, after which a new one is no longer worth a line.
const MAX_REASONS: usize = 8;

/// A message to the operator about an outage: it has begun, has another reason, or is over.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum OutageReport {
    Problem(String),
    Over {
        since: Timestamp,
        lasted: Duration,
        calls: u64,
    },
}

impl OutageReport {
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
                "the session store has recovered: {calls} calls failed in the {} s since {since}",
                lasted.as_secs()
            ),
        }
    }
}

impl Outages {
    /// Returns `true` from the beginning of an outage until its end is reported.
    pub(crate) fn is_active(&self) -> bool {
        let is_active = |tracker: &Tracker| tracker.is_active.load(Ordering::Relaxed);
        is_active(&self.availability) || is_active(&self.capacity)
    }

    /// Notes that a call has succeeded, and returns what to report, if anything.
    pub(crate) fn succeeded(
        &self,
        operation: Operation,
        now: impl Fn() -> Timestamp,
    ) -> impl Iterator<Item = OutageReport> {
        let availability = self.availability.succeeded(operation, &now);
        availability
            .into_iter()
            .chain(self.capacity.succeeded(operation, &now))
    }

    /// Notes that a call has failed. Errors that concern a single session are not an outage.
    pub(crate) fn failed(
        &self,
        operation: Operation,
        error: &StoreError,
        now: impl Fn() -> Timestamp,
    ) -> Option<OutageReport> {
        let reason = match error.kind() {
            ErrorKind::Full => {
                // Small changes may still fit.
                let operation = operation.max(Operation::SignIn);
                return self.capacity.failed(operation, "full".into(), error, now());
            }
            ErrorKind::Unavailable if error.is_contention() => return None,
            ErrorKind::Unavailable if error.is_overload() => "overloaded".into(),
            ErrorKind::Unavailable => "unreachable".into(),
            // Each mistake in the configuration is a reason of its own, so each is logged.
            ErrorKind::Config => error.in_words(),
            _ => return None,
        };

        // A store that can change sessions can also begin them, unless it is full.
        let operation = operation.min(Operation::Change);
        self.availability.failed(operation, reason, error, now())
    }

    /// Notes that a store has space again, even if nobody has tried what needs it, and returns what
    /// to report, if anything.
    pub(crate) fn has_space(&self, now: impl Fn() -> Timestamp) -> Option<OutageReport> {
        self.capacity.succeeded(Operation::Visitor, now)
    }

    /// Returns `false` if the last call that read a session has failed.
    #[cfg(feature = "metrics")]
    pub(crate) fn can_read(&self) -> bool {
        let current = self.availability.current.lock();
        current.as_ref().is_none_or(|outage| outage.works.is_some())
    }

    /// Returns descriptions of what does not work.
    pub(crate) fn problems(&self) -> impl Iterator<Item = String> {
        let trackers = [&self.availability, &self.capacity];
        let outages = trackers.map(Tracker::problem).into_iter().flatten();
        outages.chain(self.overload.problem().map(str::to_owned))
    }
}

impl Tracker {
    fn succeeded(&self, operation: Operation, now: impl Fn() -> Timestamp) -> Option<OutageReport> {
        if !self.is_active.load(Ordering::Relaxed) {
            return None;
        }

        let mut current = self.current.lock();
        let outage = current.as_mut()?;
        let now = now();
        outage.works = outage.works.max(Some(operation));
        if outage.works >= Some(outage.failed) {
            outage.back_at.get_or_insert(now);
        }

        let quiet = now.since(outage.failed_at);
        let has_recovered = outage.back_at.is_some() && quiet >= QUIET_PERIOD;
        if !has_recovered && quiet < MAX_SILENCE {
            return None;
        }

        let outage = current.take()?;
        self.is_active.store(false, Ordering::Relaxed);
        let back_at = outage.back_at.unwrap_or(outage.failed_at);
        Some(OutageReport::Over {
            since: outage.since,
            lasted: back_at.since(outage.since),
            calls: outage.calls,
        })
    }

    /// Begins or continues an outage. Returns a report unless the log already has such a failure.
    fn failed(
        &self,
        operation: Operation,
        reason: String,
        error: &StoreError,
        now: Timestamp,
    ) -> Option<OutageReport> {
        let mut current = self.current.lock();
        let outage = current.get_or_insert_with(|| Outage {
            since: now,
            failed_at: now,
            works: operation.below(),
            failed: operation,
            back_at: None,
            calls: 0,
            logged: Logged {
                reasons: Vec::new(),
                causes: Vec::new(),
                easiest: operation,
                at: now,
            },
            problem: (operation, String::new()),
        });
        self.is_active.store(true, Ordering::Relaxed);
        outage.failed_at = now;
        outage.calls += 1;

        // The outage is over only once a call as demanding as the hardest one that failed has
        // succeeded.
        outage.back_at = None;
        outage.failed = outage.failed.max(operation);
        outage.works = outage.works.min(operation.below());

        // Probes always show the latest problem, whether or not it is logged.
        let problem = format!("{}: {}", operation.effect(), error.in_words());
        outage.problem = (operation, problem.clone());

        let cause = error.source().map_or_default(ToString::to_string);
        let is_new = outage.logged.add_if_new(operation, reason, cause, now);
        is_new.then_some(OutageReport::Problem(problem))
    }

    fn problem(&self) -> Option<String> {
        let current = self.current.lock();
        let outage = current.as_ref()?;
        let (operation, problem) = &outage.problem;
        let is_current = outage.works < Some(*operation);
        is_current.then(|| format!("{problem} (at {})", outage.failed_at))
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    /// Plays calls, each with its second and its error (`None` for a success), and returns what is
    /// reported.
    fn reported(calls: &[(u64, Operation, Option<ErrorKind>)]) -> Vec<String> {
        let outages = Outages::default();
        let report = calls.iter().flat_map(|(second, operation, error)| {
            let now = || Timestamp::MIN + Duration::from_secs(*second);
            let report: Vec<_> = match error {
                None => outages.succeeded(*operation, now).collect(),
                Some(kind) => {
                    let error = StoreError::new("redis", *kind);
                    outages
                        .failed(*operation, &error, now)
                        .into_iter()
                        .collect()
                }
            };
            report.into_iter().map(|report| match report {
                OutageReport::Problem(problem) => problem,
                OutageReport::Over { lasted, calls, .. } => {
                    format!("{calls} in {} s", lasted.as_secs())
                }
            })
        });
        report.collect()
    }

    use Operation::{Change, Read, SignIn, Visitor};

    const DOWN: Option<ErrorKind> = Some(ErrorKind::Unavailable);
    const FULL: Option<ErrorKind> = Some(ErrorKind::Full);

    #[test]
    fn an_outage_is_reported_when_it_begins_and_when_it_is_over() {
        let reported = reported(&[
            (0, Read, None),
            (1, Read, DOWN),
            (2, Change, DOWN),
            (3, Read, DOWN),
            (10, Read, None),
            (11, Change, None),
            (12, Read, None),
        ]);

        assert_eq!(
            reported,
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

        assert_eq!(reported(&calls).len(), 1);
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
            "anonymous sessions cannot be created: redis store: full",
            "users cannot sign in: redis store: full",
        ];
        assert_eq!(reported(&calls), full);

        calls.push((62, Visitor, None));
        assert_eq!(reported(&calls).last().unwrap(), "2 in 62 s");
    }

    #[test]
    fn a_store_that_has_space_again_has_no_problem() {
        let at = |second| move || Timestamp::MIN + Duration::from_secs(second);
        let outages = Outages::default();
        let full = StoreError::new("memory", ErrorKind::Full);

        assert!(outages.failed(Visitor, &full, at(0)).is_some());
        assert_eq!(outages.problems().count(), 1);

        // The problem is gone at once, but the end is only reported after `QUIET_PERIOD`.
        assert_eq!(outages.has_space(at(1)), None);
        assert_eq!(outages.problems().count(), 0);
        assert_matches!(
            outages.has_space(at(6)),
            Some(OutageReport::Over { calls: 1, .. })
        );
    }

    #[test]
    fn another_reason_is_reported_as_well() {
        let refused = Some(ErrorKind::Config);
        let reported = reported(&[
            (0, Read, DOWN),
            (1, Read, refused),
            (2, Read, DOWN),
            (700, Read, None),
        ]);

        assert!(reported[1].contains("configuration error"));
        assert_eq!(reported.len(), 3);
    }

    #[test]
    fn a_later_cause_is_reported_once_and_only_a_few_are() {
        let outages = Outages::default();
        let is_reported = |second: u64, cause: &str| {
            let error = StoreError::new("redis", ErrorKind::Unavailable).because(cause);
            let now = || Timestamp::MIN + Duration::from_secs(second);
            outages.failed(Change, &error, now).is_some()
        };

        // A new cause has to wait for `QUIET_PERIOD`, and a known one is not repeated.
        assert!(is_reported(0, "refused"));
        assert!(!is_reported(1, "read-only"));
        assert!(is_reported(5, "read-only"));
        assert!(!is_reported(20, "read-only"));
        assert!(!is_reported(30, "refused"));

        // The two causes above count towards the limit.
        let more = (40..400).filter(|second| is_reported(*second, &second.to_string()));
        assert_eq!(more.count(), MAX_REASONS - 2);
    }

    #[test]
    fn what_concerns_one_session_is_no_outage() {
        for kind in [
            ErrorKind::Corrupt,
            ErrorKind::Newer,
            ErrorKind::TooLarge,
            ErrorKind::Uncertain,
        ] {
            assert_eq!(reported(&[(0, Read, Some(kind))]), [""; 0]);
        }

        let busy = StoreError::new("redis", ErrorKind::Unavailable).contention();
        let report = Outages::default().failed(Change, &busy, || Timestamp::MIN);
        assert_eq!(report, None);
    }
}
