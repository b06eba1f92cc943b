//! Rate limits, with `governor`. Each server counts for itself.

use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::num::NonZeroU32;

use governor::{DefaultKeyedRateLimiter, Quota, RateLimiter};

const PER_ACCOUNT: Quota = Quota::per_hour(NonZeroU32::new(10).unwrap());
const PER_CLIENT: Quota = Quota::per_hour(NonZeroU32::new(100).unwrap());

/// Keys are hashed into this many counters, which bounds the memory that made-up ones can take.
const COUNTERS: u64 = 1 << 20;

pub struct Attempts {
    by_account: DefaultKeyedRateLimiter<u64>,
    by_client: DefaultKeyedRateLimiter<u64>,
    hasher: RandomState,
}

impl Default for Attempts {
    fn default() -> Self {
        Self {
            by_account: RateLimiter::keyed(PER_ACCOUNT),
            by_client: RateLimiter::keyed(PER_CLIENT),
            hasher: RandomState::new(),
        }
    }
}

impl Attempts {
    /// Counts an attempt at a form, whether or not the account exists.
    pub fn allows(&self, form: &str, email: &str, client: Option<IpAddr>) -> bool {
        let account = self.hasher.hash_one((form, email.to_lowercase())) % COUNTERS;
        let client = self.hasher.hash_one(client) % COUNTERS;
        self.by_client.check_key(&client).is_ok() && self.by_account.check_key(&account).is_ok()
    }
}
