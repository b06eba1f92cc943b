//! The attempts in one bucket: when they leave room for another, and how they are stored.

use std::time::Duration;

use crate::random;
use crate::time::Timestamp;

/// The number of attempts that a bucket holds. It then has 7 KB.
pub(crate) const CAPACITY: usize = 256;

/// The id of an attempt that has failed.
const FAILED: u32 = 0;

/// One attempt in the bucket of its account, or in that of its client. Names are salted hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tally {
    /// The account or the client whose bucket it is in.
    pub(crate) key: u32,
    /// The other of the two.
    pub(crate) other: u32,
    /// The account as it was typed. `Bob` and `bob` share a count, but they may be two users, and
    /// the password of one must not clear the guesses at the other.
    pub(crate) spelling: u32,
    /// The second at which it was counted.
    pub(crate) at: u32,
    /// A random number while it is in progress, and then [`FAILED`].
    pub(crate) id: u32,
}

/// The attempts that one number of a limit counts together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scope {
    /// Those of one client at one account.
    Pair,
    Account,
    Client,
}

/// The attempts that a bucket allows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Quota {
    /// The meaning of `key`.
    pub(crate) scope: Scope,
    /// With the same `key`.
    pub(crate) per_key: usize,
    /// With the same `key` and `other`.
    pub(crate) per_pair: usize,
}

/// The ages at which an attempt changes its state.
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
    /// The failed attempts in a scope have used it up, for this long.
    UsedUp(Duration, Scope),
}

/// A change of a bucket. Applying one twice does no harm.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Edit {
    /// Adds an attempt, if there is room.
    Enter(Tally, Quota),
    /// Marks an attempt as failed.
    Fail(Tally),
    /// Removes an attempt.
    Withdraw(Tally),
    /// Removes an attempt, and the failed ones of the same client at the same account.
    Forgive(Tally),
    /// Removes all attempts with this key.
    Clear(u32),
}

/// The attempts of a bucket that count at one instant, in the order of their arrival.
#[derive(Clone, Debug)]
pub(crate) struct Tallies {
    all: Vec<Tally>,
    ages: Ages,
    now: u32,
}

impl Tallies {
    /// Reads the stored form: five big-endian numbers for each attempt.
    pub(crate) fn decode(bytes: &[u8], ages: Ages, now: Timestamp) -> Self {
        let now = u32::try_from(now.as_millis() / 1000).unwrap_or(u32::MAX);
        let (numbers, _) = bytes.as_chunks();
        let (rows, _) = numbers.as_chunks();

        let stored = rows.iter().map(|row| {
            let [key, other, spelling, at, id] = row.map(u32::from_be_bytes);
            Tally {
                key,
                other,
                spelling,
                at,
                id,
            }
        });
        let all = stored
            .filter(|tally| tally.age(now) < ages.window)
            .collect();
        Self { all, ages, now }
    }

    /// Returns the stored form of the newest attempts that fit.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let excess = self.all.len().saturating_sub(CAPACITY);
        let kept = self.all.iter().skip(excess);

        kept.flat_map(|tally| [tally.key, tally.other, tally.spelling, tally.at, tally.id])
            .flat_map(u32::to_be_bytes)
            .collect()
    }

    pub(crate) fn room_for(&self, new: Tally, quota: Quota) -> Room {
        let of_key = self.room_in(quota.scope, quota.per_key, new);
        let of_pair = self.room_in(Scope::Pair, quota.per_pair, new);
        of_key.max(of_pair)
    }

    fn room_in(&self, scope: Scope, max: usize, new: Tally) -> Room {
        let is_counted = |tally: &&Tally| match scope {
            Scope::Pair => tally.has_pair_of(new),
            Scope::Account | Scope::Client => tally.key == new.key,
        };
        let counted = || self.all.iter().filter(is_counted);
        if counted().count() < max {
            return Room::Free;
        }

        // There is room again once fewer than `max` failures are left.
        let failed = counted().filter(|tally| tally.has_failed(self.ages, self.now));
        let Some(decisive) = failed.rev().nth(max.saturating_sub(1)) else {
            return Room::Busy;
        };
        let retry_after = self.ages.window.saturating_sub(decisive.age(self.now));
        Room::UsedUp(retry_after, scope)
    }

    /// Applies an edit, and returns whether it has found room, or anything to change.
    pub(crate) fn apply(&mut self, edit: Edit) -> bool {
        let Self { ages, now, .. } = *self;
        match edit {
            Edit::Enter(new, quota) => self.enter(new, quota),
            Edit::Fail(own) => {
                let found = self.all.iter_mut().find(|tally| tally.is(own));
                found.map(|tally| tally.id = FAILED).is_some()
            }
            Edit::Withdraw(own) => self.remove(|tally| tally.is(own)),
            Edit::Forgive(own) => self.remove(|tally| {
                let is_alike = tally.has_pair_of(own) && tally.spelling == own.spelling;
                tally.is(own) || (is_alike && tally.has_failed(ages, now))
            }),
            Edit::Clear(key) => self.remove(|tally| tally.key == key),
        }
    }

    fn enter(&mut self, new: Tally, quota: Quota) -> bool {
        // A write whose reply was lost has added it.
        if self.all.iter().any(|tally| tally.is(new)) {
            return true;
        }
        if self.room_for(new, quota) != Room::Free {
            return false;
        }

        let at = self.now;
        self.all.push(Tally { at, ..new });
        true
    }

    fn remove(&mut self, is_meant: impl Fn(&Tally) -> bool) -> bool {
        let before = self.all.len();
        self.all.retain(|tally| !is_meant(tally));
        self.all.len() < before
    }
}

impl Tally {
    /// A new attempt. It gets its time when it enters a bucket.
    pub(crate) fn new(key: u32, other: u32, spelling: u32) -> Self {
        Self {
            key,
            other,
            spelling,
            at: 0,
            id: u32::from_be_bytes(random::bytes()).max(FAILED + 1),
        }
    }

    fn is(&self, own: Self) -> bool {
        self.id == own.id && self.has_pair_of(own)
    }

    fn has_pair_of(&self, own: Self) -> bool {
        self.key == own.key && self.other == own.other
    }

    fn has_failed(&self, ages: Ages, now: u32) -> bool {
        self.id == FAILED || self.age(now) >= ages.lease
    }

    fn age(&self, now: u32) -> Duration {
        Duration::from_secs(now.saturating_sub(self.at).into())
    }
}
