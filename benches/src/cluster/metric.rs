//! The metrics of a cluster.

use serde::Serialize;

use crate::subject::Role;

/// A metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Metric {
    /// p50 and p99 of the time until the last node has a write, for this number of nodes.
    Propagation(usize),
    /// The same for an end.
    EndPropagation(usize),
    WritesLocal,
    WritesSpread,
    WritesOne,
    LatencyOne,
    LatencyDefault,
    /// The median time of `insert` and `update`, for this number of nodes, which are so many
    /// milliseconds apart.
    CallLatency(usize, u64),
    /// Their processor time on all of this number of nodes.
    CallCost(usize),
    /// The time for this number of them at once.
    BurstTime(usize),
    /// The number of those that fail.
    BurstFailures(usize),
    /// The time until a new node has this number of sessions.
    Bootstrap(usize),
    Tombstone,
    Killed,
    Hung,
    Partitioned,
}

impl Metric {
    /// The description and the unit, as the table shows them.
    pub(crate) fn words(self) -> (String, &'static str) {
        let (words, unit) = match self {
            Self::Propagation(nodes) => {
                let words = format!(
                    "a write is on the last of {nodes} nodes, 1,000 writes a second: p50 / p99"
                );
                return (words, "ms");
            }
            Self::EndPropagation(nodes) => {
                let words = format!(
                    "an end is on the last of {nodes} nodes, 1,000 ends a second: p50 / p99"
                );
                return (words, "ms");
            }
            Self::Bootstrap(sessions) => {
                let words =
                    format!("a new node has {sessions} sessions, from the start of its process");
                return (words, "s");
            }
            Self::CallLatency(nodes, distance) => {
                let words = format!("`insert` / `update` on {nodes} nodes, {distance} ms apart");
                return (words, "ms");
            }
            Self::CallCost(nodes) => {
                let words = format!("`insert` / `update`: processor time of all {nodes} nodes");
                return (words, "µs");
            }
            Self::BurstTime(calls) => {
                let words = format!("`insert` / `update`: {calls} at once on 3 nodes");
                return (words, "s");
            }
            Self::BurstFailures(calls) => {
                let words = format!("`insert` / `update`: failures among the {calls}");
                return (words, "calls");
            }
            Self::WritesLocal => (
                "writes of one of 3 nodes, 64 in flight, acknowledged by none",
                "thousand/s",
            ),
            Self::WritesSpread => ("the same, until all of them are on all nodes", "thousand/s"),
            Self::WritesOne => (
                "the same, each acknowledged by one other node",
                "thousand/s",
            ),
            Self::LatencyOne => (
                "a write until one other of 3 nodes has acknowledged it: p50 / p99",
                "ms",
            ),
            Self::LatencyDefault => ("the same by default, until both have: p50 / p99", "ms"),
            Self::Tombstone => ("memory of an end that is remembered", "B"),
            Self::Killed => ("a node that was killed is noticed", "ms"),
            Self::Hung => ("a node that hangs is noticed", "s"),
            Self::Partitioned => ("a cut that no packet passes is noticed", "s"),
        };
        (words.to_owned(), unit)
    }
}

/// The results of a subject for one metric.
#[derive(Clone, Debug, Serialize)]
pub struct ClusterRow {
    pub(crate) metric: Metric,
    pub(crate) subject: &'static str,
    pub(crate) role: Role,
    pub(crate) values: Vec<f64>,
}

impl ClusterRow {
    /// The subject.
    #[must_use]
    pub const fn subject(&self) -> &'static str {
        self.subject
    }
}

/// A row of results.
pub(crate) fn row(
    metric: Metric,
    contender: &super::ClusterContender,
    values: Vec<f64>,
) -> ClusterRow {
    ClusterRow {
        metric,
        subject: contender.name,
        role: contender.role,
        values,
    }
}
