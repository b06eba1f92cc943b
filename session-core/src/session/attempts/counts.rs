//! The counts that an attempt consumes, and the buckets in which they are.
//!
//! A stranger consumes the account's count and the client's. Known browsers and confirmations
//! consume only the account's second count, which no stranger can use up.

use std::net::IpAddr;

use futures_util::future::{try_join, try_join_all};

use super::limit::AttemptLimit;
use crate::name::Subject;
use crate::session::error::SessionError;
use crate::session::sessions::Sessions;
use crate::session::stored::attempts::bucket::Bucket;
use crate::session::stored::attempts::history::{CAPACITY, Edit, Quota, Room, Scope, Usage};
use crate::session::stored::attempts::salt::{Hashed, Salt};
use crate::store::{ErrorKind, metadata};

/// The number of buckets that a limit has.
const BUCKETS: usize = 512;

/// The most that a count takes of a bucket. A larger count has *parts* in consecutive buckets.
pub(super) const MAX_PART: usize = CAPACITY / 2;

/// The number of parts in which an attempt looks for room. It bounds the cost of a refusal.
const MAX_PROBES: usize = 4;

/// An attempt's place in a count.
#[derive(Debug)]
pub(super) struct Count {
    pub(super) bucket: Bucket,
    pub(super) usage: Usage,
    pub(super) quota: Quota,
}

impl Count {
    pub(super) fn room(&self) -> Room {
        self.bucket.history().room_for(self.usage, self.quota)
    }
}

/// Returns the room for an attempt that needs all of these counts.
pub(super) fn room_in(counts: &[Count]) -> Room {
    counts.iter().map(Count::room).max().unwrap_or(Room::Free)
}

/// The hashed names of an attempt.
#[derive(Clone, Copy)]
pub(super) struct Names {
    account: Hashed,
    client: Hashed,
    spelling: u32,
}

impl Names {
    pub(super) fn new(sessions: &Sessions, salt: &Salt, site: &str, account: &str) -> Self {
        Self {
            account: hash_account(salt, account),
            client: hash_client(salt, sessions),
            // On another tenant's site, the same name is another user.
            spelling: salt.hash(&["spelling", site].concat(), account).key,
        }
    }
}

/// The counts of one limit.
#[derive(Clone, Copy)]
pub(super) struct Counts<'a> {
    pub(super) sessions: &'a Sessions,
    pub(super) limit: AttemptLimit,
}

impl Counts<'_> {
    /// Reads the counts of an attempt by the known browser with this number.
    pub(super) async fn of_known(
        self,
        names: Names,
        browser: u32,
    ) -> Result<Vec<Count>, SessionError> {
        let name = second_count(names.account);
        let usage = Usage::new(name.key, browser, names.spelling);
        let own = self.find(name, usage, self.limit.of_account()).await?;
        if own.room() == Room::Free {
            return Ok(vec![own]);
        }

        // Whoever once knew the password can use the second count up.
        let of_stranger = self.of_stranger(names).await?;
        if room_in(&of_stranger) < own.room() {
            return Ok(of_stranger);
        }
        Ok(vec![own])
    }

    /// Reads the count of the account, and that of the client if it has one.
    pub(super) async fn of_stranger(self, names: Names) -> Result<Vec<Count>, SessionError> {
        let usage = Usage::new(names.account.key, names.client.key, names.spelling);
        let of_account = self.find(names.account, usage, self.limit.of_account());

        let (of_account, of_client) = try_join(of_account, self.of_client(names)).await?;
        Ok([of_account].into_iter().chain(of_client).collect())
    }

    async fn of_client(self, names: Names) -> Result<Option<Count>, SessionError> {
        if !self.sessions.client().has_public_address() {
            return Ok(None);
        }

        let usage = Usage::new(names.client.key, names.account.key, names.spelling);
        match self.find(names.client, usage, self.limit.of_client()).await {
            // A shard that is down must not stop more sign-ins than necessary. The attempt still
            // counts at its account.
            Err(SessionError::Store(error))
                if matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Uncertain) =>
            {
                Ok(None)
            }
            found => found.map(Some),
        }
    }

    /// Reads the parts of a count until one has room, or else returns the one with the most.
    async fn find(self, name: Hashed, usage: Usage, quota: Quota) -> Result<Count, SessionError> {
        let left_to_pair = |count: &Count| {
            let used = count.bucket.history().beside(usage, Scope::Pair).count();
            let per_pair = count.quota.per_pair.saturating_sub(used);
            Quota { per_pair, ..quota }
        };

        let mut best = self.probe(name, usage, quota, 0).await?;
        let probes = parts_of(quota).min(MAX_PROBES);
        // Most attempts end here, and each look at a bucket decodes it.
        if probes == 1 || best.room() == Room::Free {
            return Ok(best);
        }

        let mut left = left_to_pair(&best);
        for step in 1..probes {
            if best.room() == Room::Free || left.per_pair == 0 {
                break;
            }

            let next = self.probe(name, usage, left, step).await?;
            left = left_to_pair(&next);
            if next.room() < best.room() {
                best = next;
            }
        }
        Ok(best)
    }

    /// Reads one part. A pair always begins with the same one, and so finds its earlier attempts.
    async fn probe(
        self,
        name: Hashed,
        usage: Usage,
        quota: Quota,
        step: usize,
    ) -> Result<Count, SessionError> {
        let parts = parts_of(quota);
        let part = (usage.pair as usize % parts + step) % parts;
        let total = quota.total / parts + usize::from(part < quota.total % parts);

        Ok(Count {
            bucket: self.open_bucket(name, part).await?,
            usage,
            quota: Quota { total, ..quota },
        })
    }

    /// Empties both counts of an account.
    pub(super) async fn clear(self, salt: &Salt, account: &str) -> Result<(), SessionError> {
        let name = hash_account(salt, account);
        let parts = (0..parts_of(self.limit.of_account())).map(|part| async move {
            let mut bucket = self.open_bucket(name, part).await?;
            for count in [name, second_count(name)] {
                bucket.edit(Edit::Clear(count.key)).await?;
            }
            Ok::<_, SessionError>(())
        });
        try_join_all(parts).await.map(drop)
    }

    async fn open_bucket(self, name: Hashed, part: usize) -> Result<Bucket, SessionError> {
        let Self { sessions, limit } = self;
        let seconds = limit.window.as_secs();
        let number = (name.place as usize % BUCKETS + part) % BUCKETS;
        let subject = format!("{}{}:{seconds}:{number}", metadata::ATTEMPTS, limit.name);
        Ok(Bucket::open(sessions, Subject::new(subject)?, limit.window).await?)
    }
}

fn parts_of(quota: Quota) -> usize {
    quota.total.div_ceil(MAX_PART).clamp(1, BUCKETS)
}

fn hash_account(salt: &Salt, account: &str) -> Hashed {
    salt.hash("account", &account.trim().to_lowercase())
}

/// Returns the name of the count of an account's known browsers. It is in the same buckets.
const fn second_count(account: Hashed) -> Hashed {
    Hashed {
        key: !account.key,
        ..account
    }
}

pub(super) fn hash_client(salt: &Salt, sessions: &Sessions) -> Hashed {
    let client = sessions.client();
    let name = match client.claimed.or(client.address) {
        Some(IpAddr::V4(address)) => address.to_string(),
        // Behind NAT64, one network stands for all of IPv4 (RFC 6052, RFC 8215).
        Some(IpAddr::V6(address)) if matches!(address.segments(), [0x64, 0xff9b, ..]) => {
            address.to_string()
        }
        // A home connection often has a whole /56 network.
        Some(IpAddr::V6(address)) => format!("{:x}", address.to_bits() >> 72),
        None => String::new(),
    };
    salt.hash("client", &name)
}
