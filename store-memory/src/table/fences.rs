//! Fences: marks of revoked subjects, by which older tickets are refused.
//!
//! A sign-in takes a *ticket* when it begins. Signing the subject out everywhere raises its fence,
//! so that a sign-in which was already under way cannot complete.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use session_core::store::{Fence, Subject, Ticket, Timestamp};

/// The largest number of fences in one stripe. If there are more, the oldest is pruned early,
/// and all tickets older than it are refused.
const MAX_FENCES: usize = 1024;

/// The fences of one stripe's subjects.
///
/// Each revoke gets the next number, and a ticket carries a number that was given before it was
/// issued. So the numbers tell which came first, even if the clock jumps. A fence is pruned in
/// three steps:
///
/// 1. When it is older than the life of a ticket, new tickets start to carry its number or a later
///    one.
/// 2. After another life of a ticket, no valid ticket carries an earlier number, so such tickets
///    are refused.
/// 3. Now no fence up to that number makes a difference, and they are removed.
///
/// A clock that jumps can only delay this, or refuse a ticket that was still valid.
#[derive(Debug, Default)]
pub(crate) struct Fences {
    /// The last number that was given.
    last: u64,
    /// The lowest number that new tickets carry, and the time since which they do.
    ticket_base: u64,
    ticket_base_since: Timestamp,
    /// Tickets with a lower number are refused.
    floor: u64,
    /// The number of each subject's latest revoke.
    raised: HashMap<Subject, u64>,
    /// Sorted by number.
    queue: VecDeque<Revoke>,
}

#[derive(Debug)]
struct Revoke {
    number: u64,
    since: Timestamp,
    subject: Subject,
}

impl Fences {
    /// Issues a ticket for `subject` at `now`.
    pub(crate) fn ticket(&self, subject: &Subject, now: Timestamp) -> Ticket {
        let number = self.fence(subject).max(self.ticket_base);
        Ticket::new(subject.clone(), Fence::from_u64(number), now)
    }

    /// Raises the fence of `subject`, which makes all its earlier tickets invalid.
    pub(crate) fn raise(&mut self, subject: &Subject, now: Timestamp) {
        if self.queue.len() == MAX_FENCES {
            self.prune_first();
        }

        self.last += 1;
        self.queue.push_back(Revoke {
            number: self.last,
            since: now,
            subject: subject.clone(),
        });
        self.raised.insert(subject.clone(), self.last);
    }

    /// Returns whether `ticket`, which is not stale, was issued since its subject was last revoked.
    pub(crate) fn admits(&self, ticket: &Ticket) -> bool {
        let oldest = self.fence(ticket.subject()).max(self.floor);
        let number = ticket.fence().to_u64();
        number.is_some_and(|number| (oldest..=self.last).contains(&number))
    }

    /// The time of the next step of [`prune`](Self::prune), whose branches these mirror. `life` is
    /// that of a ticket. `None` if there are no fences.
    pub(crate) fn first_due(&self, life: Duration) -> Option<Timestamp> {
        let first = self.queue.front()?;
        Some(if first.number <= self.floor {
            Timestamp::MIN
        } else if self.floor < self.ticket_base {
            self.ticket_base_since + life
        } else {
            first.since + life
        })
    }

    /// Takes at most `steps` towards pruning fences that no longer make a difference.
    pub(crate) fn prune(&mut self, now: Timestamp, life: Duration, steps: usize) {
        for _ in 0..steps {
            if self.first_due(life).is_none_or(|due| now < due) {
                return;
            }

            let first = self.queue.front();
            if first.is_some_and(|first| first.number <= self.floor) {
                // Step 3: the floor refuses every ticket that this fence would.
                self.prune_first();
            } else if self.floor < self.ticket_base {
                // Step 2: the tickets with a number below the base are stale by now.
                self.floor = self.ticket_base;
            } else {
                // Step 1: raise the base to the newest fence that is as old as `life`.
                let due = self
                    .queue
                    .iter()
                    .take_while(|fence| now >= fence.since + life)
                    .last();
                self.ticket_base = due.map_or(self.ticket_base, |last| last.number);
                self.ticket_base_since = now;
            }
        }
    }

    /// The number of the subject's latest revoke, or 0 if none is remembered.
    fn fence(&self, subject: &Subject) -> u64 {
        self.raised.get(subject).copied().unwrap_or_default()
    }

    fn prune_first(&mut self) {
        let Some(first) = self.queue.pop_front() else {
            return;
        };

        // A fence that was raised again stays, with its later number.
        if self.fence(&first.subject) == first.number {
            self.floor = self.floor.max(first.number);
            self.ticket_base = self.ticket_base.max(self.floor);
            self.raised.remove(&first.subject);
        }

        if self.queue.is_empty() {
            // Also frees the memory, which may be large after many revokes.
            self.queue = VecDeque::new();
            self.raised = HashMap::new();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIFE: Duration = Duration::from_mins(10);
    const MILLI: Duration = Duration::from_millis(1);

    fn start() -> Timestamp {
        Timestamp::from_millis(1_000_000_000)
    }

    fn subject(name: &str) -> Subject {
        Subject::new(name).unwrap()
    }

    fn subjects() -> (Fences, Subject, Subject) {
        (Fences::default(), subject("alice"), subject("bob"))
    }

    fn admits(fences: &Fences, ticket: &Ticket, now: Timestamp) -> bool {
        !ticket.is_stale(now, LIFE) && fences.admits(ticket)
    }

    /// Forgets as many fences as possible at `now`.
    fn prune(fences: &mut Fences, now: Timestamp) {
        fences.prune(now, LIFE, 10_000);
    }

    fn is_empty(fences: &Fences) -> bool {
        fences.raised.is_empty() && fences.queue.is_empty()
    }

    #[test]
    fn a_raised_fence_refuses_older_tickets_and_no_younger_one() {
        let (mut fences, alice, bob) = subjects();
        let before = fences.ticket(&alice, start());
        let other = fences.ticket(&bob, start());

        fences.raise(&alice, start());
        let after = fences.ticket(&alice, start());

        assert!(!admits(&fences, &before, start()));
        assert!(admits(&fences, &other, start()));
        assert!(admits(&fences, &after, start()));
    }

    #[test]
    fn a_fence_is_its_subjects_own() {
        let (mut fences, alice, bob) = subjects();
        let before = fences.ticket(&bob, start());

        fences.raise(&alice, start());
        let after = fences.ticket(&bob, start());

        assert_eq!(before.fence(), after.fence());
        assert_ne!(fences.ticket(&alice, start()).fence(), after.fence());
    }

    #[test]
    fn a_fence_is_pruned_in_time_and_outlives_every_older_ticket() {
        let (mut fences, alice, _) = subjects();
        let before = fences.ticket(&alice, start());
        fences.raise(&alice, start());

        let last = start() + LIFE - MILLI;
        prune(&mut fences, last);
        assert!(!before.is_stale(last, LIFE));
        assert!(!admits(&fences, &before, last));
        assert_eq!(fences.first_due(LIFE), Some(start() + LIFE));

        prune(&mut fences, start() + LIFE);
        assert_eq!(fences.first_due(LIFE), Some(start() + LIFE * 2));

        prune(&mut fences, start() + LIFE * 2);
        assert!(is_empty(&fences));
        assert_eq!(fences.first_due(LIFE), None);
    }

    #[test]
    fn pruning_refuses_no_valid_ticket() {
        let (mut fences, alice, bob) = subjects();
        let mut issued = VecDeque::new();
        let mut now = start();

        for minute in 0..200 {
            if minute % 7 == 0 && minute < 150 {
                fences.raise(&subject(&minute.to_string()), now);
            }
            if minute == 30 {
                fences.raise(&alice, now);
                issued.clear();
            }

            issued.push_back(fences.ticket(&alice, now));
            issued.push_back(fences.ticket(&bob, now));
            prune(&mut fences, now);

            issued.retain(|ticket| !ticket.is_stale(now, LIFE));
            for ticket in &issued {
                assert!(admits(&fences, ticket, now), "in minute {minute}");
            }
            now = now + Duration::from_mins(1);
        }

        assert!(is_empty(&fences));
    }

    #[test]
    fn a_pruned_fence_that_is_raised_again_refuses_earlier_tickets() {
        let (mut fences, alice, _) = subjects();
        fences.raise(&alice, start());
        let with_fence = fences.ticket(&alice, start() + LIFE);

        prune(&mut fences, start() + LIFE);
        let now = start() + LIFE * 2;
        prune(&mut fences, now);
        assert!(is_empty(&fences));

        let without_fence = fences.ticket(&alice, now);
        fences.raise(&alice, now);
        assert!(!admits(&fences, &with_fence, now));
        assert!(!admits(&fences, &without_fence, now));
    }

    #[test]
    fn a_clock_that_steps_back_makes_no_old_ticket_good_again() {
        let (mut fences, alice, _) = subjects();
        let before = fences.ticket(&alice, start());
        fences.raise(&alice, start());

        prune(&mut fences, start() + LIFE);
        prune(&mut fences, start() + LIFE * 2);
        assert!(is_empty(&fences));
        assert!(!admits(&fences, &before, start() + MILLI));

        let after = fences.ticket(&alice, start() + MILLI);
        assert!(admits(&fences, &after, start() + MILLI));
    }

    #[test]
    fn a_ticket_from_a_clock_that_ran_ahead_does_not_outlive_the_fence() {
        let (mut fences, alice, _) = subjects();
        let hour = Duration::from_hours(1);
        let ahead = fences.ticket(&alice, start() + hour);
        fences.raise(&alice, start());

        for minute in 0..=60 {
            prune(&mut fences, start() + Duration::from_mins(minute));
        }
        assert!(is_empty(&fences));

        assert!(!ahead.is_stale(start() + hour, LIFE));
        assert!(!admits(&fences, &ahead, start() + hour));
    }

    #[test]
    fn a_fence_that_is_pruned_early_fails_closed() {
        let mut fences = Fences::default();
        let tickets: Vec<_> = (0..MAX_FENCES + 10)
            .map(|number| fences.ticket(&subject(&number.to_string()), start()))
            .collect();

        for ticket in &tickets {
            fences.raise(ticket.subject(), start());
        }
        assert_eq!(fences.queue.len(), MAX_FENCES);
        assert!(fences.raised.len() <= MAX_FENCES);

        for ticket in &tickets {
            assert!(!admits(&fences, ticket, start()));
        }

        let later = fences.ticket(tickets[0].subject(), start());
        assert!(admits(&fences, &later, start()));
    }

    #[test]
    fn one_subject_revoked_often_pushes_no_other_out() {
        let (mut fences, alice, bob) = subjects();
        let ticket = fences.ticket(&bob, start());

        for _ in 0..MAX_FENCES * 2 {
            fences.raise(&alice, start());
        }

        assert_eq!(fences.queue.len(), MAX_FENCES);
        assert_eq!(fences.raised.len(), 1);
        assert!(admits(&fences, &ticket, start()));
    }

    #[test]
    fn a_ticket_that_this_store_cannot_have_issued_is_refused() {
        let (fences, alice, _) = subjects();
        let foreign = Ticket::new(alice.clone(), Fence::from_u64(7), start());
        let strange = Ticket::new(alice, Fence::from_bytes(*b"not a number"), start());

        assert!(!admits(&fences, &foreign, start()));
        assert!(!admits(&fences, &strange, start()));
    }
}
