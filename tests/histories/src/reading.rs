//! The time for a model: exact with a test clock, and inferred from the replies with a server's
//! clock.

use session_core::{ManualClock, Record, Timestamp};

use crate::call::{Call, now};
use crate::functions::Functions;
use crate::oracle::Oracle;
use crate::plain::{Session, millis};
use crate::reply::Reply;
use crate::state::{FOREVER, OVERLAP};

/// The longest step of a running clock from the last instant that was seen.
const PLAUSIBLE: u64 = 60_000;

/// The time, for a model.
#[derive(Clone, Debug)]
pub(crate) enum Reading {
    /// The clock stands still between two calls.
    Exact,
    /// The clock runs. Holds the last instant that occurred in a reply, if any did.
    Running(Option<u64>),
}

impl Reading {
    pub(crate) fn of(clock: Option<&ManualClock>) -> Self {
        match now(clock) {
            Some(_) => Self::Exact,
            None => Self::Running(None),
        }
    }

    /// The instants at which the store may have taken its step, if it gave `reply`.
    pub(crate) fn instants(&self, model: u64, call: &Call, reply: &Reply<Record>) -> Vec<u64> {
        let Self::Running(last) = self else {
            return vec![model];
        };
        let mut instants = vec![last.unwrap_or(model)];
        instants.extend(stamped(call, reply));
        if let Some(last) = last {
            instants.retain(|instant| instant.abs_diff(*last) <= PLAUSIBLE);
        }
        instants.dedup();
        instants
    }

    /// Records that the store took a step at `instant`.
    pub(crate) fn learn(&mut self, instant: u64, reply: &Reply<Record>) {
        if let Self::Running(last) = self
            && (last.is_some() || !reply.records().is_empty())
        {
            *last = Some(last.map_or(instant, |last| last.max(instant)));
        }
    }

    /// Compares the expectation of a model with a reply. With a running clock the instant of an end
    /// is unknown: no reply contains it.
    pub(crate) fn same(&self, expected: &Reply<Session>, reply: &Reply<Session>) -> bool {
        match (self, expected, reply) {
            (Self::Running(_), Reply::Ended(expected), Reply::Ended(reply)) => {
                expected.hashes == reply.hashes
            }
            _ => expected == reply,
        }
    }

    /// Returns `Ok` if the oracle can have given `reply`; it then has taken the step. Otherwise
    /// returns its expectation.
    pub(crate) fn explain(
        &mut self,
        oracle: &mut Oracle,
        call: &Call,
        reply: &Reply<Record>,
        plain: &Reply<Session>,
    ) -> Result<(), Box<Reply<Session>>> {
        if matches!(self, Self::Exact) {
            let says = oracle.step(call, Some(reply));
            return if says == *plain {
                Ok(())
            } else {
                Err(Box::new(says))
            };
        }
        let mut expected = None;
        for instant in self.instants(oracle.state.now, call, reply) {
            let mut next = oracle.clone();
            next.state.now = instant;
            let says = next.step(call, Some(reply));
            if self.same(&says, plain) {
                self.learn(instant, reply);
                *oracle = next;
                return Ok(());
            }
            expected.get_or_insert(says);
        }
        Err(Box::new(
            expected.unwrap_or(Reply::Never("no instant is plausible")),
        ))
    }

    /// As [`Reading::explain`], at the instant that the oracle found.
    pub(crate) fn agree(
        &self,
        functions: &mut Functions,
        oracle: &Oracle,
        call: &Call,
        reply: &Reply<Record>,
    ) -> Result<(), Box<Reply<Record>>> {
        if matches!(self, Self::Running(_)) {
            functions.now = Timestamp::from_millis(oracle.state.now);
        }
        let says = functions.step(call, reply);
        let both_ended = matches!((&says, reply), (Reply::Ended(_), Reply::Ended(_)));
        if says == *reply || both_ended && self.same(&says.plain(), &reply.plain()) {
            Ok(())
        } else {
            Err(Box::new(says))
        }
    }
}

/// The instants that a reply gives for its own step.
fn stamped(call: &Call, reply: &Reply<Record>) -> Vec<u64> {
    let record = match reply {
        Reply::Ticket(ticket) => return vec![ticket.issued_at().as_millis()],
        Reply::Created(record) | Reply::Applied { record, .. } | Reply::Admitted { record, .. } => {
            Session::of(record)
        }
        _ => return Vec::new(),
    };
    let mut instants = in_record(&record);
    if let Call::Apply { plan, .. } = call
        && let Some(life) = plan.shorten
    {
        instants.push(record.deadline.saturating_sub(millis(life)));
    }
    instants.sort_unstable();
    instants.dedup();
    instants.reverse();
    instants
}

/// All instants in a reply, also those of calls before it.
pub(crate) fn instants_in(reply: &Reply<Record>) -> Vec<u64> {
    let records = reply.records().into_iter();
    records
        .flat_map(|record| in_record(&Session::of(record)))
        .collect()
}

fn in_record(record: &Session) -> Vec<u64> {
    let mut instants = vec![record.last_seen, record.created];
    for secret in &record.secrets {
        instants.push(secret.issued);
        if secret.accepted_until < FOREVER {
            instants.push(secret.accepted_until.saturating_sub(OVERLAP));
        }
    }
    instants
}
