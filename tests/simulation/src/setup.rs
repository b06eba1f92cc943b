//! The configuration of a site, and the documented procedures that change it while it runs.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::story::is_default;

pub(crate) const SECOND: Duration = Duration::from_secs(1);
pub(crate) const MINUTE: Duration = Duration::from_mins(1);
pub(crate) const HOUR: Duration = Duration::from_hours(1);

/// The life of a bound cookie.
pub(crate) const BOUND_LIFE: Duration = Duration::from_mins(15);

/// The bound of every cache.
pub(crate) const CACHE_BOUND: Duration = Duration::from_secs(5);

/// The age of copies with [`Feature::LongCacheAge`].
const LONG_CACHE_AGE: Duration = Duration::from_mins(10);

/// The site as a story begins. The default is the plainest one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Setup {
    /// The number of servers besides the first.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) more_servers: usize,
    /// The seconds by which each server's clock is ahead of the store's. With `None`, the store
    /// reads the servers' clock, as one in their own process does.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) clocks: Option<[i64; 3]>,
    /// The names of the features that are switched on.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) features: Vec<Feature>,
    /// The number of sessions that a user may have.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) limit: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Feature {
    Actix,
    Sharded,
    Cached,
    /// Caches keep their copies far longer than their bound, so they depend on the feed.
    LongCacheAge,
    Encrypted,
    /// `hide_users`, once the site is encrypted.
    HiddenUsers,
    IdleTimeout,
    /// Cookies are renewed every 2 minutes, not every 15.
    FrequentRenewal,
    /// The limit refuses a sign-in instead of evicting the oldest session.
    LimitRefuses,
    /// The default for refresh tokens. Without it, they have a strict `window`.
    ForgivingRefresh,
    /// The `Users` hook, from the beginning.
    Users,
    /// A thief tries each credential on each server as soon as it must be refused there.
    EagerThief,
    /// The site has replaced another session system, and adopts its sessions.
    Adoption,
    /// Bound cookies.
    Binding,
}

impl Setup {
    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// The `max_age` of every cache. It is short beside a store with a clock of its own, because a
    /// cache then judges expiry by the operating system's clock, which is not simulated.
    pub(crate) fn cache_age(&self) -> Duration {
        match self.has(Feature::LongCacheAge) && self.clocks.is_none() {
            true => LONG_CACHE_AGE,
            false => CACHE_BOUND,
        }
    }

    pub(crate) fn first_settings(&self) -> Settings {
        let keys = match self.has(Feature::Encrypted) {
            true => Keys::One(0),
            false => Keys::None,
        };
        Settings {
            storage: Storage {
                keys,
                hides_users: self.has(Feature::HiddenUsers),
                stores: Stores::Old,
            },
            cookie_keys: Keys::None,
            is_cached: self.has(Feature::Cached),
            has_users: self.has(Feature::Users),
            lifetime: Lifetime {
                absolute: Lifetime::LONGEST,
                idle: self.has(Feature::IdleTimeout).then_some(30 * MINUTE),
            },
        }
    }
}

/// The settings of a server that a deployment can change.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Settings {
    pub(crate) storage: Storage,
    pub(crate) cookie_keys: Keys,
    pub(crate) is_cached: bool,
    /// Set if it has the `Users` hook.
    pub(crate) has_users: bool,
    /// The timeouts of sign-ins that set none of their own.
    pub(crate) lifetime: Lifetime,
}

/// The stores and the encryption of a server.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Storage {
    pub(crate) keys: Keys,
    pub(crate) hides_users: bool,
    pub(crate) stores: Stores,
}

/// The stages of `docs/operations/rotate-keys.md`. Keys are numbered.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Keys {
    None,
    WritePlain,
    ReadPlain,
    One(u8),
    Two { writes: u8, accepts: u8 },
}

impl Keys {
    pub(crate) const fn is_changing(self) -> bool {
        !matches!(self, Self::None | Self::One(_))
    }

    /// The three steps to the first key, or to the next one.
    fn stages(self) -> [Self; 3] {
        let Self::One(old) = self else {
            return [Self::WritePlain, Self::ReadPlain, Self::One(0)];
        };

        let new = old + 1;
        let two = |writes, accepts| Self::Two { writes, accepts };
        [two(old, new), two(new, old), Self::One(new)]
    }
}

/// The stages of `store-layers/src/draining/mod.rs`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Stores {
    Old,
    Draining,
    Switched,
    New,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Lifetime {
    pub(crate) absolute: Duration,
    pub(crate) idle: Option<Duration>,
}

impl Lifetime {
    /// No signed-in session lives longer.
    pub(crate) const LONGEST: Duration = HOUR.saturating_mul(4);

    pub(crate) const REMEMBERED: Self = Self::new(Self::LONGEST, None);
    pub(crate) const PHONE: Self = Self::new(Self::LONGEST, Some(HOUR.saturating_mul(2)));
    pub(crate) const VISITOR: Self = Self::new(HOUR.saturating_mul(6), None);
    const SHORT: Self = Self::new(HOUR, Some(MINUTE.saturating_mul(10)));

    const fn new(absolute: Duration, idle: Option<Duration>) -> Self {
        Self { absolute, idle }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Procedure {
    Restart,
    /// Switches encryption on, or replaces the key.
    NewKey,
    /// Adds a cookie key, or replaces it.
    NewCookieKey,
    ToggleHiddenUsers,
    MoveStore,
    ToggleCache,
    ShortenTimeouts,
    /// Sets the `Users` hook.
    AddUsers,
}

impl Procedure {
    /// The settings of each step, which all servers take before any takes the next. Empty if the
    /// procedure does not apply.
    pub(crate) fn steps(self, from: Settings) -> Vec<Settings> {
        let change = |change: &dyn Fn(&mut Settings)| {
            let mut to = from;
            change(&mut to);
            to
        };
        let with_keys = |keys| change(&|to| to.storage.keys = keys);
        let with_stores = |stores| change(&|to| to.storage.stores = stores);
        let with_cookie_keys = |keys| change(&|to| to.cookie_keys = keys);
        match (self, from.storage.keys) {
            (Self::Restart, _) => vec![from],
            (Self::NewKey, keys) => keys.stages().map(with_keys).into(),
            (Self::NewCookieKey, _) => from.cookie_keys.stages().map(with_cookie_keys).into(),
            (Self::ToggleHiddenUsers, Keys::One(_)) => {
                vec![change(&|to| to.storage.hides_users ^= true)]
            }
            (Self::MoveStore, _) if from.storage.stores == Stores::Old => {
                let stages = [Stores::Draining, Stores::Switched, Stores::New];
                stages.map(with_stores).into()
            }
            (Self::ToggleCache, _) => vec![change(&|to| to.is_cached ^= true)],
            (Self::AddUsers, _) => vec![change(&|to| to.has_users = true)],
            (Self::ShortenTimeouts, _) => vec![change(&|to| to.lifetime = Lifetime::SHORT)],
            (Self::ToggleHiddenUsers | Self::MoveStore, _) => Vec::new(),
        }
    }
}
