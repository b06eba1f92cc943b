//! The order of service in every queue in front of a server.
//!
//! First come, first served, for as long as that works, however slowly. It stops working when the
//! wait is as long as the callers' patience: each then gives up just after its turn has come, and
//! the server works for nobody. From then on the queue is *overloaded*. Callers that have waited
//! for half a second are *overdue*, and let all newer ones go first.
//!
//! Overdue callers may starve even under a load that could be served in order. So their failures
//! prove nothing: after a few seconds, the queue tries the usual order again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use crate::store::client::wait::now;

/// The time from which a call counts as slow. A caller that leaves earlier has other reasons.
pub(crate) const SLOW_CALL: Duration = Duration::from_millis(500);

/// The fewest wasted turns that begin an overload. Fewer may be chance.
const MIN_WASTED: usize = 8;

/// The weight of a wasted turn: an overload begins only if more than one in so many is wasted.
const WASTED_TURN: usize = 4;

/// The time for which a queue stays overloaded.
const OVERLOAD_TIME: Duration = Duration::from_secs(7);
/// The time for which an overload counts as recent. By then, a spike has caused the next one.
const RECENT_TIME: Duration = Duration::from_secs(20);

tokio::task_local! {
    static IS_URGENT: bool;
    static IN_VAIN: ();
    static OVERLOADED_AT: Option<Instant>;
}

/// Lets an urgent call go first during and just after an overload, unless it is overdue.
///
/// Sign-outs and hard renewals are urgent, and so is the rest of a sign-in that has had its first
/// turn. If each of its calls took its chance anew, the server would begin many sign-ins, and
/// finish few.
pub(crate) fn urgent_if<F: Future>(is_urgent: bool, call: F) -> impl Future<Output = F::Output> {
    IS_URGENT.scope(is_urgent, call)
}

/// Runs work whose client has left. Its calls wait for their replies, but count as given up.
pub(crate) fn in_vain<F: Future>(work: F) -> impl Future<Output = F::Output> {
    IN_VAIN.scope((), work)
}

pub(super) fn is_in_vain() -> bool {
    IN_VAIN.try_with(|()| ()).is_ok()
}

/// Runs the work of a batch, and lets the pool [learn](Backlog::adopt_overload) when the batcher's
/// last overload began.
pub(super) fn share_overload<F: Future>(
    overloaded_at: Option<Instant>,
    work: F,
) -> impl Future<Output = F::Output> {
    OVERLOADED_AT.scope(overloaded_at, work)
}

/// The callers that wait for a server, each with an item. They are numbered as they arrive.
#[derive(Debug)]
pub(super) struct Backlog<T> {
    waiting: BTreeMap<u64, (Instant, T)>,
    /// The waiting callers that [go first](urgent_if).
    urgent: BTreeSet<u64>,
    next_number: u64,
    /// Callers with lower numbers are overdue.
    overdue_below: u64,
    /// The number of wasted turns that begins an overload.
    max_wasted: usize,
    /// Each wasted turn adds [`WASTED_TURN`], and each turn takes one off.
    waste: usize,
    /// The beginning of the last overload.
    overloaded_at: Option<Instant>,
    /// The wait after which a caller is overdue in an overload.
    max_wait: Duration,
}

/// The number of a caller in a [`Backlog`], and the time at which it began to wait.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arrival {
    pub(super) number: u64,
    at: Instant,
}

impl<T> Backlog<T> {
    /// An empty backlog, whose callers get their turns up to `at_once` at a time.
    pub(super) fn new(at_once: usize) -> Self {
        Self {
            waiting: BTreeMap::new(),
            urgent: BTreeSet::new(),
            next_number: 0,
            overdue_below: 0,
            // Each round of turns clears the waste, so the limit must be a share of one round.
            max_wasted: (at_once / WASTED_TURN).max(MIN_WASTED),
            waste: 0,
            overloaded_at: None,
            max_wait: SLOW_CALL,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn is_overloaded(&self) -> bool {
        self.became_overloaded_within(OVERLOAD_TIME)
    }

    fn was_recently_overloaded(&self) -> bool {
        self.became_overloaded_within(RECENT_TIME)
    }

    /// Returns `true` during and just after an overload, until the queue has caught up.
    pub(super) fn is_behind(&self) -> bool {
        let oldest = self.waiting.values().next();
        self.was_recently_overloaded() && oldest.is_some_and(|(at, _)| now() - *at >= self.max_wait)
    }

    fn became_overloaded_within(&self, time: Duration) -> bool {
        self.overloaded_at.is_some_and(|at| now() - at < time)
    }

    pub(super) const fn overloaded_at(&self) -> Option<Instant> {
        self.overloaded_at
    }

    /// Adopts the overload of the batcher whose batch is running. Both wait for the same server,
    /// but the busier queue notices much sooner.
    pub(super) fn adopt_overload(&mut self) {
        if let Ok(of_batcher) = OVERLOADED_AT.try_with(|at| *at) {
            self.overloaded_at = self.overloaded_at.max(of_batcher);
        }
    }

    pub(super) fn contains(&self, number: u64) -> bool {
        self.waiting.contains_key(&number)
    }

    /// The waiting callers, the oldest first.
    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = (u64, &T)> {
        self.waiting
            .iter()
            .map(|(number, (_, item))| (*number, item))
    }

    pub(super) fn push(&mut self, item: T) -> Arrival {
        let number = self.next_number;
        self.next_number += 1;

        if self.was_recently_overloaded() && IS_URGENT.try_with(|is_urgent| *is_urgent) == Ok(true)
        {
            self.urgent.insert(number);
        }

        let at = now();
        self.waiting.insert(number, (at, item));
        Arrival { number, at }
    }

    /// The waiting callers, in the order of service. Of those that are overdue, the newest have the
    /// most time left.
    pub(super) fn in_order(&mut self) -> impl Iterator<Item = (u64, &T)> {
        if self.is_overloaded() {
            let mut callers = self.waiting.range(self.overdue_below..);
            let first_in_time = callers.find(|(_, (at, _))| now() - *at < self.max_wait);
            self.overdue_below = first_in_time.map_or(self.next_number, |(number, _)| *number);
        }

        let urgent = self
            .urgent
            .range(self.overdue_below..)
            .filter_map(|number| self.waiting.get_key_value(number));
        let in_time = self
            .waiting
            .range(self.overdue_below..)
            .filter(|(number, _)| !self.urgent.contains(number));
        let overdue = self.waiting.range(..self.overdue_below).rev();

        urgent
            .chain(in_time)
            .chain(overdue)
            .map(|(number, (_, item))| (*number, item))
    }

    /// Notes that a call is sent to the server.
    pub(super) const fn note_turn(&mut self) {
        self.waste = self.waste.saturating_sub(1);
    }

    /// Notes that a caller whose call was sent has left before the reply.
    pub(super) fn note_wasted_turn(&mut self, caller: Arrival) {
        let patience = now() - caller.at;
        let was_served_in_order = !self.is_overloaded() && caller.number >= self.overdue_below;
        if !was_served_in_order || patience < SLOW_CALL {
            return;
        }

        self.waste += WASTED_TURN;
        if self.waste / WASTED_TURN >= self.max_wasted {
            self.waste = 0;
            self.overloaded_at = Some(now());
            // A request may have to queue several times.
            self.max_wait = SLOW_CALL.min(patience / 4);
        }
    }

    /// Removes a caller, if it is still waiting.
    pub(super) fn remove(&mut self, number: u64) -> Option<T> {
        self.urgent.remove(&number);
        self.waiting.remove(&number).map(|(_, item)| item)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    fn order(backlog: &mut Backlog<&'static str>) -> Vec<&'static str> {
        backlog.in_order().map(|(_, name)| *name).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn only_an_overload_changes_the_order() {
        let mut backlog = Backlog::new(1);
        let leavers = [(); MIN_WASTED].map(|()| backlog.push("leaver"));
        backlog.push("oldest");
        urgent_if(true, async { backlog.push("old") }).await;

        advance(4 * SLOW_CALL).await;
        for leaver in leavers {
            backlog.remove(leaver.number);
        }
        backlog.push("new");
        assert_eq!(order(&mut backlog), ["oldest", "old", "new"]);

        for leaver in leavers {
            backlog.note_wasted_turn(leaver);
        }
        urgent_if(true, async { backlog.push("urgent") }).await;
        assert_eq!(order(&mut backlog), ["urgent", "new", "old", "oldest"]);

        advance(RECENT_TIME).await;
        urgent_if(true, async { backlog.push("later") }).await;
        assert_eq!(
            order(&mut backlog),
            ["urgent", "new", "later", "old", "oldest"]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn an_overloaded_queue_is_behind_only_once_a_caller_has_waited() {
        let mut backlog = Backlog::new(1);
        backlog.overloaded_at = Some(now());
        backlog.push("caller");
        assert!(!backlog.is_behind());

        advance(SLOW_CALL).await;
        backlog.push("newer");
        assert!(backlog.is_behind());
    }
}
