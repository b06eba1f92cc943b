//! The linearizability check: could the oracle have given these replies one after another?
//!
//! The algorithm of Wing and Gong (1993) with the memory that Lowe (2017) added: of the calls that
//! had begun before any other that is left ended, try each as the next one; never try the same
//! state of the oracle after the same calls twice. A call whose reply is unknown may stand
//! anywhere after it began, or nowhere.

use std::collections::HashSet;
use std::fmt;

use session_core::Record;

use crate::call::Call;
use crate::oracle::Oracle;
use crate::plain::Session;
use crate::reading::{Reading, instants_in};
use crate::reply::Reply;
use crate::state::State;

/// One call of a concurrent history.
#[derive(Clone)]
pub(crate) struct Event {
    pub(crate) task: usize,
    pub(crate) call: Call,
    /// Nothing if the reply is unknown.
    pub(crate) reply: Option<(Reply<Record>, Reply<Session>)>,
    /// The place of its beginning in the order of all beginnings and ends.
    pub(crate) began: u64,
    pub(crate) ended: u64,
}

impl Event {
    /// Returns true if the two ran at the same time.
    pub(crate) const fn overlaps(&self, other: &Self) -> bool {
        self.began < other.ended && other.began < self.ended
    }

    pub(crate) fn said(&self) -> Option<&Reply<Record>> {
        self.reply.as_ref().map(|(reply, _)| reply)
    }
}

impl fmt::Debug for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            task, began, ended, ..
        } = self;
        match &self.reply {
            Some((_, plain)) => {
                write!(f, "{began:>3}..{ended:<3} task {task}: {:?}", self.call)?;
                write!(f, "\n      -> {plain:?}")
            }
            None => write!(
                f,
                "{began:>3}..    task {task}: {:?}\n      -> unknown",
                self.call
            ),
        }
    }
}

/// The calls, as numbers of events, in an order that explains their replies.
///
/// # Errors
///
/// The longest order that explains as many as it has, if none explains all.
pub(crate) fn order(
    start: &Oracle,
    reading: &Reading,
    events: &[Event],
) -> Result<Vec<usize>, Vec<usize>> {
    assert!(events.len() <= 64, "a history of at most 64 calls");
    let answered = |event: &Event| event.reply.is_some();
    let mut instants: Vec<_> = events
        .iter()
        .filter_map(Event::said)
        .flat_map(instants_in)
        .collect();
    instants.sort_unstable();
    instants.dedup();
    let mut search = Search {
        reading,
        events,
        instants,
        required: bits(events.iter().map(answered)),
        tried: HashSet::new(),
        order: Vec::new(),
        longest: Vec::new(),
    };
    if search.extend(start, 0) {
        Ok(search.order)
    } else {
        Err(search.longest)
    }
}

fn bits(flags: impl Iterator<Item = bool>) -> u64 {
    flags
        .enumerate()
        .fold(0, |bits, (at, flag)| bits | u64::from(flag) << at)
}

struct Search<'a> {
    reading: &'a Reading,
    events: &'a [Event],
    /// All instants that occur in any reply: one of them is that of a call whose reply is unknown.
    instants: Vec<u64>,
    required: u64,
    tried: HashSet<(u64, State)>,
    order: Vec<usize>,
    longest: Vec<usize>,
}

impl Search<'_> {
    fn extend(&mut self, oracle: &Oracle, done: u64) -> bool {
        if done & self.required == self.required {
            return true;
        }
        if !self.tried.insert((done, oracle.state.clone())) {
            return false;
        }
        let left = || (0..self.events.len()).filter(|at| done & (1 << at) == 0);
        let Some(first_end) = left().map(|at| self.events[at].ended).min() else {
            return false;
        };
        let mut next: Vec<_> = left()
            .filter(|at| self.events[*at].began < first_end)
            .collect();
        // Unknown ones last: they are taken in only if the replies need them.
        next.sort_by_key(|at| self.events[*at].reply.is_none());
        for at in next {
            for after in self.after(oracle, &self.events[at]) {
                self.order.push(at);
                if self.order.len() > self.longest.len() {
                    self.longest.clone_from(&self.order);
                }
                if self.extend(&after, done | 1 << at) {
                    return true;
                }
                self.order.pop();
            }
        }
        false
    }

    /// The oracle after `event`, at each instant at which it would give that reply.
    fn after(&self, oracle: &Oracle, event: &Event) -> Vec<Oracle> {
        let instants = match (&event.reply, self.reading) {
            (Some((reply, _)), reading) => reading.instants(oracle.state.now, &event.call, reply),
            (None, Reading::Exact) => vec![oracle.state.now],
            (None, Reading::Running(_)) => self.instants.clone(),
        };
        let mut after = Vec::new();
        for instant in instants {
            let mut next = oracle.clone();
            next.state.now = instant;
            let says = next.step(&event.call, event.said());
            let agrees = event
                .reply
                .as_ref()
                .is_none_or(|(_, plain)| self.reading.same(&says, plain));
            if agrees {
                after.push(next);
            }
        }
        after
    }
}
