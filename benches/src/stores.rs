//! The measurement of stores, in rounds with a turn for every subject.

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;

use crate::group::{Filter, Group};
use crate::payload::Payload;
use crate::statistics::{median, percentile, turns};
use crate::subject::{Filled, Operation, Outcome, Role, Setup, Workload};

/// The sizes of sessions, in bytes.
pub const SIZES: [usize; 3] = [200, 2 << 10, 16 << 10];
/// The numbers of concurrent calls.
pub const IN_FLIGHT: [usize; 3] = [1, 16, 64];

/// The length of a run.
#[derive(Clone, Copy, Debug)]
pub struct Length {
    /// The number of sessions of up to 2 KB. There are a tenth as many larger ones.
    pub sessions: usize,
    /// The number of rounds, each with a turn for every subject.
    pub rounds: usize,
    /// The length of a turn.
    pub turn: Duration,
    /// `true` for rates by the processor time of this process, so that other load on the machine
    /// does not count.
    pub processor_time: bool,
}

impl Length {
    /// For published results. The speed of a shared machine changes within a second, so turns are
    /// short and many.
    pub const WHOLE: Self = Self {
        sessions: 20_000,
        rounds: 15,
        turn: Duration::from_millis(50),
        processor_time: false,
    };
    /// For a first impression.
    pub const QUICK: Self = Self {
        sessions: 10_000,
        rounds: 3,
        turn: Duration::from_millis(60),
        processor_time: false,
    };
    /// For tests of the benchmarks themselves.
    pub const SMOKE: Self = Self {
        sessions: 40,
        rounds: 1,
        turn: Duration::from_millis(1),
        processor_time: false,
    };

    const fn sessions_of(self, bytes: usize) -> usize {
        if bytes > 4 << 10 {
            self.sessions / 10
        } else {
            self.sessions
        }
    }
}

/// The results of a subject.
#[derive(Clone, Debug, Serialize)]
pub struct Row {
    /// The group.
    pub group: &'static str,
    /// The operation.
    pub operation: Operation,
    /// The size of the sessions, in bytes.
    pub bytes: usize,
    /// The number of concurrent calls.
    pub in_flight: usize,
    /// The subject.
    pub subject: &'static str,
    /// The subject's role in the comparison.
    pub role: Role,
    /// Calls a second: the median of the rounds.
    pub rate: f64,
    /// The median time of a call in seconds, if there was one in flight.
    pub p50: Option<f64>,
    /// The 99th percentile of the time of a call in seconds, if there was one in flight.
    pub p99: Option<f64>,
}

/// Runs the measurements that `filter` selects.
///
/// # Panics
///
/// If a call of a subject fails.
pub async fn measure(groups: &[Group], filter: &Filter, length: Length, seed: u64) -> Vec<Row> {
    let mut rows = Vec::new();
    for group in groups {
        for bytes in SIZES {
            let payload = Arc::new(Payload::of(bytes));
            let cells = cells(group, filter, &payload);
            if cells.is_empty() {
                continue;
            }
            eprintln!("{}, {}: filling", group.name, payload.label());
            let serving = group.service.start().await;
            let setup = Setup {
                sessions: (length.sessions_of(bytes) / group.divisor).max(1),
                payload,
                url: serving.url(),
            };
            let mut subjects = Vec::new();
            for contender in &group.contenders {
                let filled = (contender.open)(setup.clone()).await;
                subjects.push((contender.name, contender.role, filled));
            }
            for (operation, in_flight) in cells {
                let cell = Cell {
                    group: group.name,
                    operation,
                    bytes,
                    in_flight,
                    burst: group.burst,
                };
                rows.extend(cell.measure(&subjects, length, seed).await);
            }
        }
    }
    rows
}

/// The selected measurements of a group at one size. Creation is measured last, because the
/// sessions stay, and only with small ones.
fn cells(group: &Group, filter: &Filter, payload: &Payload) -> Vec<(Operation, usize)> {
    let all = group
        .operations
        .iter()
        .flat_map(|operation| IN_FLIGHT.map(|in_flight| (*operation, in_flight)));
    all.filter(|(operation, _)| *operation != Operation::Create || payload.bytes <= 200)
        .filter(|(operation, in_flight)| {
            filter.chooses_cell(group.name, *operation, &payload.label(), *in_flight)
        })
        .collect()
}

/// One measurement: the same operation, size and number of concurrent calls for all subjects of a
/// group.
struct Cell {
    group: &'static str,
    operation: Operation,
    bytes: usize,
    in_flight: usize,
    burst: usize,
}

type Opened = (&'static str, Role, Box<dyn Filled>);

impl Cell {
    async fn measure(&self, subjects: &[Opened], length: Length, seed: u64) -> Vec<Row> {
        // A short round warms up.
        for (_, _, subject) in subjects {
            subject
                .run(self.workload(length.turn / 3, length, seed))
                .await;
        }
        let mut outcomes: Vec<Vec<Outcome>> = vec![Vec::new(); subjects.len()];
        for at in turns(subjects.len(), length.rounds, seed) {
            let round = 1 + outcomes[at].len() as u64;
            let workload = self.workload(length.turn, length, seed.wrapping_add(round));
            outcomes[at].push(subjects[at].2.run(workload).await);
        }
        let rows = subjects.iter().zip(outcomes);
        rows.map(|((subject, role, _), outcomes)| {
            let rates: Vec<f64> = outcomes.iter().map(|outcome| outcome.rate).collect();
            let latencies: Vec<f64> = outcomes.into_iter().flat_map(|of| of.latencies).collect();
            Row {
                group: self.group,
                operation: self.operation,
                bytes: self.bytes,
                in_flight: self.in_flight,
                subject,
                role: *role,
                // The median, so that one round on a busy machine does not skew the result.
                rate: median(&rates).unwrap_or_default(),
                p50: percentile(&latencies, 50),
                p99: percentile(&latencies, 99),
            }
        })
        .collect()
    }

    const fn workload(&self, time: Duration, length: Length, seed: u64) -> Workload {
        Workload {
            operation: self.operation,
            in_flight: self.in_flight,
            time,
            burst: self.burst,
            seed,
            processor_time: length.processor_time,
        }
    }
}
