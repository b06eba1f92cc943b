//! The attempts in one bucket: when they leave room for another, and how they are stored.

use std::num::NonZeroU32;
use std::time::Duration;

use crate::random;
use crate::time::Timestamp;

/// The number of usages that a bucket holds. It then has 7 KB.
pub(crate) const CAPACITY: usize = 256;

/// What one attempt has consumed of one count. All names are salted hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Usage {
    /// The name of the count.
    pub(crate) count: u32,
    /// Within the count, the same for all attempts of one client at one account.
    pub(crate) pair: u32,
    /// The account as it was typed, and its site. `Bob` and `bob` share a count, but they may be
    /// two users, and the password of one must not clear the guesses at the other.
    spelling: u32,
    /// The second at which it was consumed.
    at: u32,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// With a random number, by which its server finds it again.
    InProgress(NonZeroU32),
    Failed,
}

/// The attempts that one number of a limit counts together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scope {
    /// Those of one client at one account.
    Pair,
    Account,
    Client,
}

/// The usages that a count allows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Quota {
    /// Whose count it is.
    pub(crate) scope: Scope,
    pub(crate) total: usize,
    pub(crate) per_pair: usize,
}

/// The ages at which a usage changes its state.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ages {
    /// It counts as failed, if its server has not reported the outcome.
    pub(crate) lease: Duration,
    /// It no longer counts.
    pub(crate) window: Duration,
}

/// The room for one more attempt. Less room compares as greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Room {
    Free,
    /// There is none now, but there will be if an attempt in progress succeeds.
    Busy,
    /// As `UsedUp`, but only if the attempts whose outcome is overdue have failed.
    Overdue(Duration, Scope),
    /// The failed attempts in a scope have used it up, for this long.
    UsedUp(Duration, Scope),
}

/// A change of a bucket. Applying one twice, or late, does no harm.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Edit {
    /// Adds a usage, if there is room.
    Consume(Usage, Quota),
    /// Marks a usage as failed.
    Fail(Usage),
    /// Removes a usage.
    Rollback(Usage),
    /// Removes a usage, and the earlier failures of the same client at the same account.
    Forgive(Usage),
    /// Removes all usages of the count with this name.
    Clear(u32),
}

/// The usages of a bucket that count at one instant, in the order of their arrival.
#[derive(Clone, Debug)]
pub(crate) struct History {
    usages: Vec<Usage>,
    ages: Ages,
    now: u32,
}

impl History {
    /// Reads the stored form: five big-endian numbers for each usage.
    pub(crate) fn decode(bytes: &[u8], ages: Ages, now: Timestamp) -> Self {
        let now = u32::try_from(now.as_millis() / 1000).unwrap_or(u32::MAX);
        let (numbers, _) = bytes.as_chunks();
        let (rows, _) = numbers.as_chunks();

        let usages = rows
            .iter()
            .map(|row| Usage::from_row(row.map(u32::from_be_bytes)))
            .filter(|usage| usage.age(now) < ages.window)
            .collect();
        Self { usages, ages, now }
    }

    /// Returns the stored form of the newest usages that fit.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let excess = self.usages.len().saturating_sub(CAPACITY);
        let kept = self.usages.iter().skip(excess);

        kept.flat_map(|usage| usage.to_row())
            .flat_map(u32::to_be_bytes)
            .collect()
    }

    pub(crate) fn room_for(&self, new: Usage, quota: Quota) -> Room {
        let in_total = self.room_in(quota.scope, quota.total, new);
        let of_pair = self.room_in(Scope::Pair, quota.per_pair, new);
        in_total.max(of_pair)
    }

    /// Returns the usages that count together with `new` in a scope.
    pub(crate) fn beside(
        &self,
        new: Usage,
        scope: Scope,
    ) -> impl DoubleEndedIterator<Item = &Usage> {
        self.usages.iter().filter(move |usage| match scope {
            Scope::Pair => usage.has_pair_of(new),
            Scope::Account | Scope::Client => usage.count == new.count,
        })
    }

    fn room_in(&self, scope: Scope, max: usize, new: Usage) -> Room {
        let counted = || self.beside(new, scope);
        if counted().count() < max {
            return Room::Free;
        }

        // There is room again once fewer than `max` failures are left.
        let failed = counted().filter(|usage| usage.counts_as_failed(self.ages, self.now));
        let Some(decisive) = failed.rev().nth(max.saturating_sub(1)) else {
            return Room::Busy;
        };
        let retry_after = self.ages.window.saturating_sub(decisive.age(self.now));

        let reported = counted().filter(|usage| usage.state == State::Failed);
        if reported.count() < max {
            return Room::Overdue(retry_after, scope);
        }
        Room::UsedUp(retry_after, scope)
    }

    /// Applies an edit. Returns `false` if it has found no room, or nothing to store.
    pub(crate) fn apply(&mut self, edit: Edit) -> bool {
        match edit {
            Edit::Consume(new, quota) => self.consume(new, quota),
            Edit::Fail(own) => {
                let found = self.usages.iter_mut().find(|usage| usage.is(own));
                found.map(|usage| usage.state = State::Failed).is_some()
            }
            Edit::Rollback(own) => {
                self.usages.retain(|usage| !usage.is(own));
                // A write that has timed out may yet add it, unless another one comes first.
                true
            }
            Edit::Forgive(own) => self.forgive(own),
            Edit::Clear(count) => {
                let before = self.usages.len();
                self.usages.retain(|usage| usage.count != count);
                self.usages.len() < before
            }
        }
    }

    fn consume(&mut self, new: Usage, quota: Quota) -> bool {
        // A write whose reply was lost has added it.
        if self.usages.iter().any(|usage| usage.is(new)) {
            return true;
        }
        if self.room_for(new, quota) != Room::Free {
            return false;
        }

        let at = self.now;
        self.usages.push(Usage { at, ..new });
        true
    }

    fn forgive(&mut self, own: Usage) -> bool {
        let Some(position) = self.usages.iter().position(|usage| usage.is(own)) else {
            return false;
        };
        let later = self.usages.split_off(position + 1);
        self.usages.pop();

        self.usages.retain(|usage| {
            let is_alike = usage.has_pair_of(own) && usage.spelling == own.spelling;
            !(is_alike && usage.counts_as_failed(self.ages, self.now))
        });
        self.usages.extend(later);
        true
    }
}

impl Usage {
    /// The usage of a new attempt. It gets its time when it enters a bucket.
    pub(crate) fn new(count: u32, pair: u32, spelling: u32) -> Self {
        let id = NonZeroU32::new(random::short_number());
        Self {
            count,
            pair,
            spelling,
            at: 0,
            state: State::InProgress(id.unwrap_or(NonZeroU32::MIN)),
        }
    }

    fn from_row([count, pair, spelling, at, state]: [u32; 5]) -> Self {
        Self {
            count,
            pair,
            spelling,
            at,
            state: NonZeroU32::new(state).map_or(State::Failed, State::InProgress),
        }
    }

    const fn to_row(self) -> [u32; 5] {
        let state = match self.state {
            State::InProgress(id) => id.get(),
            State::Failed => 0,
        };
        [self.count, self.pair, self.spelling, self.at, state]
    }

    fn is(&self, own: Self) -> bool {
        self.state == own.state && self.has_pair_of(own)
    }

    fn has_pair_of(&self, own: Self) -> bool {
        self.count == own.count && self.pair == own.pair
    }

    fn counts_as_failed(&self, ages: Ages, now: u32) -> bool {
        self.state == State::Failed || self.age(now) >= ages.lease
    }

    fn age(&self, now: u32) -> Duration {
        Duration::from_secs(now.saturating_sub(self.at).into())
    }
}
