//! Random histories, one call after another, each reply compared with two models.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use fastrand::Rng;
use session_core::ManualClock;
use session_core::store::{Freshness, Record, Remember, SessionId, SharedStore, Subject};

use crate::call::{Call, now};
use crate::counts::{Counts, EARLIER_TRY, STALE_TICKET};
use crate::functions::Functions;
use crate::generate::Generator;
use crate::oracle::Oracle;
use crate::reading::Reading;
use crate::reply::Reply;
use crate::world::{Oversized, World};

/// The store under test, as a history meets it.
#[derive(Clone, Debug)]
pub struct UnderTest {
    /// Handles to the same sessions: calls are spread over them.
    pub handles: Vec<SharedStore>,
    /// The clock that the store goes by, if it stands still unless it is moved.
    pub clock: Option<ManualClock>,
    /// True if a load that takes a copy may be answered with an earlier state of the session.
    pub reads_copies: bool,
    /// True if the clock may move while a call is under way. A store that writes to a disk reads
    /// the time before others can see the change, so no order of the calls would explain what they
    /// see.
    pub moves_clock_during_calls: bool,
}

/// The amount of work of a run.
#[derive(Clone, Copy, Debug)]
pub struct Amount {
    /// Histories.
    pub histories: u64,
    /// Calls of each history.
    pub calls: usize,
}

/// A store that did what the contract does not allow.
#[derive(Debug)]
pub struct Violation {
    /// The seed of the history.
    pub seed: u64,
    steps: Vec<(Call, Reply<Record>)>,
    expected: String,
    model: &'static str,
}

/// Checks random histories. The seed of each follows from `seed`, the first being `seed` itself.
///
/// # Errors
///
/// The first [`Violation`].
pub async fn check(under: &UnderTest, amount: Amount, seed: u64) -> Result<Counts, Box<Violation>> {
    let mut counts = Counts::default();
    let mut seeds = Rng::with_seed(seed);
    let mut seed = seed;
    let bounds = under.handles[0].facts().bounds;
    let oversized = Oversized::of(&bounds);
    for _ in 0..amount.histories {
        let history = History::new(under, seed, oversized.clone());
        history.run(amount.calls, &mut counts).await?;
        counts.histories += 1;
        seed = seeds.u64(..);
    }
    Ok(counts)
}

/// Returns true if a run tries to go over the store's bounds.
#[must_use]
pub fn tries_bounds(under: &UnderTest) -> bool {
    Oversized::of(&under.handles[0].facts().bounds).is_some()
}

struct History<'a> {
    under: &'a UnderTest,
    seed: u64,
    generator: Generator,
    oracle: Oracle,
    functions: Functions,
    reading: Reading,
    steps: Vec<(Call, Reply<Record>)>,
}

impl<'a> History<'a> {
    fn new(under: &'a UnderTest, seed: u64, oversized: Option<Oversized>) -> Self {
        let facts = under.handles[0].facts();
        let clock = under.clock.as_ref();
        let start = now(clock).unwrap_or_default();
        let world = World::new(seed, 3, facts, oversized, clock.is_some());
        Self {
            under,
            seed,
            generator: Generator::new(world, clock.is_some()),
            oracle: Oracle::new(facts, start),
            functions: Functions::new(facts, start),
            reading: Reading::of(clock),
            steps: Vec::new(),
        }
    }

    async fn run(mut self, calls: usize, counts: &mut Counts) -> Result<(), Box<Violation>> {
        for _ in 0..calls {
            let call = self.generator.call(&self.oracle);
            if let Call::SignIn { ticket, .. } = &call {
                if self.oracle.is_stale(ticket) {
                    counts.detail(STALE_TICKET);
                } else if self.oracle.is_overtaken(ticket) {
                    counts.detail(EARLIER_TRY);
                }
            }
            let reply = self.perform(&call).await;
            counts.reply(&call, &reply);
            if call.id().is_some_and(|id| self.is_recent(id)) {
                counts.overlapping += 1;
            }
            self.steps.push((call.clone(), reply.clone()));
            self.compare(&call, &reply)?;
            self.generator.hear(&call, &reply);
        }
        self.tidy_up().await;
        Ok(())
    }

    async fn perform(&mut self, call: &Call) -> Reply<Record> {
        let at = self.generator.world.rng.usize(..self.under.handles.len());
        call.perform(&*self.under.handles[at], self.under.clock.as_ref())
            .await
    }

    fn is_recent(&self, id: SessionId) -> bool {
        let mut recent = self.steps.iter().rev().take(4);
        recent.any(|(call, _)| call.id() == Some(id))
    }

    fn compare(&mut self, call: &Call, reply: &Reply<Record>) -> Result<(), Box<Violation>> {
        if let (Call::Load { id, freshness }, Reply::Live(record)) = (call, reply)
            && self.under.reads_copies
            && matches!(freshness, Freshness::Any)
            && self.generator.heard(*id, record)
        {
            return Ok(());
        }
        let plain = reply.plain();
        if let Err(says) = self.reading.explain(&mut self.oracle, call, reply, &plain) {
            return Err(self.violation(format!("{says:?}"), "the naive oracle"));
        }
        let agreed = self
            .reading
            .agree(&mut self.functions, &self.oracle, call, reply);
        agreed.map_err(|says| {
            self.violation(
                format!("{:?}", says.plain()),
                "session-core's own functions",
            )
        })
    }

    fn violation(&self, expected: String, model: &'static str) -> Box<Violation> {
        Box::new(Violation {
            seed: self.seed,
            steps: self.steps.clone(),
            expected,
            model,
        })
    }

    /// Leaves as little as can be on a server that others use. Nothing is asserted of it.
    async fn tidy_up(&mut self) {
        for id in self.oracle.live_ids() {
            let remember = Remember::Id;
            self.perform(&Call::Delete { id, remember }).await;
        }
    }
}

/// The steps that have to do with the last one.
fn related(steps: &[(Call, Reply<Record>)]) -> Vec<&(Call, Reply<Record>)> {
    let Some((last, _)) = steps.last() else {
        return Vec::new();
    };
    let owners: BTreeMap<SessionId, Subject> = steps
        .iter()
        .filter_map(|(call, _)| match call {
            Call::SignIn { ticket, id, .. } => Some((*id, ticket.subject().clone())),
            _ => None,
        })
        .collect();
    let owner = last.id().and_then(|id| owners.get(&id));
    let subjects: BTreeSet<&Subject> = last.subject().into_iter().chain(owner).collect();
    let concerns = |call: &Call| {
        let owner = call.id().and_then(|id| owners.get(&id));
        matches!(call, Call::Advance(_))
            || call.id().is_some() && call.id() == last.id()
            || call
                .subject()
                .or(owner)
                .is_some_and(|subject| subjects.contains(subject))
    };
    steps.iter().filter(|(call, _)| concerns(call)).collect()
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let related = related(&self.steps);
        writeln!(
            f,
            "the history of seed {} breaks the contract at step {} ({} unrelated steps left out):",
            self.seed,
            self.steps.len(),
            self.steps.len() - related.len()
        )?;
        for (call, reply) in &related {
            writeln!(f, "  {call:?}\n      -> {}", reply.outcome(call))?;
        }
        let reply = self.steps.last().map(|(_, reply)| reply.plain());
        writeln!(f, "answered: {reply:?}")?;
        writeln!(f, "expected: {} (by {})", self.expected, self.model)
    }
}

impl std::error::Error for Violation {}
