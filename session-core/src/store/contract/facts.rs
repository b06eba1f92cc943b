//! Static properties of a store.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use crate::id::{SessionId, Sharding};
use crate::limits::Bounds;
use crate::name::Subject;
use crate::store::contract::error::{ErrorKind, StoreError};
use crate::store::contract::outcome::ApplyOutcome;
#[cfg(doc)]
use crate::store::contract::outcome::Freshness;
use crate::store::record::{NewRecord, Refusal};
use crate::ticket::TICKET_LIFE;
use crate::time::{Clock, SystemClock, Timestamp};

/// Static properties of a store.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[doc(alias = "StoreInfo")]
pub struct StoreFacts {
    /// The store's name in errors, logs and metrics.
    pub name: &'static str,
    /// The order in which calls take effect.
    pub consistency: Consistency,
    /// The clock that stamps and judges the sessions.
    pub clock: ClockSource,
    /// The function that places subjects in shards.
    pub sharding: Sharding,
    /// The largest session that the store accepts.
    pub bounds: Bounds,
    /// The time for which a ticket is valid.
    #[doc(alias = "ticket_ttl")]
    pub ticket_life: Duration,
    /// The longest time by which a read with [`Freshness::Any`] may lag behind changes made on
    /// other servers; `None` if the store never answers from a copy.
    #[doc(alias("staleness", "cache"))]
    pub copies: Option<Duration>,
    /// The timeout of every call. A call that is retried because its outcome is
    /// unknown has this time for all attempts. A cluster's wait for a lock comes on top.
    #[doc(alias = "timeout")]
    pub time_limit: Duration,
    /// `true` while the store, or one behind it, is still being opened. The other properties may
    /// then be defaults, so a layer must read them again later.
    pub is_provisional: bool,
    /// Present if the store is an `Encrypted`, and `true` while it is known to have sessions under
    /// unkeyed aliases. For `store-layers`.
    #[doc(hidden)]
    pub has_unkeyed_aliases: Option<Arc<AtomicBool>>,
    /// Present if the store is an `Encrypted`, and `true` while a server is known to hide users in
    /// it. For `store-layers`.
    #[doc(hidden)]
    pub has_hidden_users: Option<Arc<AtomicBool>>,
}

impl StoreFacts {
    /// The properties of a linearizable store that reads the clock of this process, with default
    /// limits.
    #[must_use]
    pub fn new(name: &'static str) -> Self {
        Self {
            name,
            consistency: Consistency::Linearizable,
            clock: ClockSource::Process(Arc::new(SystemClock)),
            sharding: Sharding::default(),
            bounds: Bounds::default(),
            ticket_life: TICKET_LIFE,
            copies: None,
            time_limit: Duration::from_secs(5),
            is_provisional: false,
            has_unkeyed_aliases: None,
            has_hidden_users: None,
        }
    }

    /// Checks that a session of `subject` may have this id: both must be in the same shard.
    ///
    /// # Errors
    ///
    /// `Config` if they are not.
    pub fn check_shard(&self, id: SessionId, subject: &Subject) -> Result<(), StoreError> {
        if self.sharding.shard_of(subject) == id.shard() {
            Ok(())
        } else {
            Err(StoreError::new(self.name, ErrorKind::Config)
                .because("the session id does not match its subject's shard"))
        }
    }

    /// Checks a new session against the [`bounds`](Self::bounds).
    ///
    /// # Errors
    ///
    /// `TooLarge` if it exceeds one of them.
    pub fn check_size(&self, record: &NewRecord) -> Result<(), StoreError> {
        record
            .check(&self.bounds)
            .map_err(|reason| StoreError::too_large(self.name, reason))
    }

    /// The store's result for a change that [`Record::apply`](crate::Record::apply) refused.
    ///
    /// # Errors
    ///
    /// `TooLarge` if the session would exceed a bound.
    pub fn refused(&self, refusal: Refusal) -> Result<ApplyOutcome, StoreError> {
        match refusal {
            Refusal::Absent => Ok(ApplyOutcome::Absent),
            Refusal::Conflict => Ok(ApplyOutcome::Conflict),
            Refusal::TooLarge(reason) => Err(StoreError::too_large(self.name, reason)),
        }
    }
}

/// Clocks and flags are equal if they are shared.
impl PartialEq for StoreFacts {
    fn eq(&self, other: &Self) -> bool {
        // Without `..`, so that a new property cannot be missed.
        let Self {
            name,
            consistency,
            clock,
            sharding,
            bounds,
            ticket_life,
            copies,
            time_limit,
            is_provisional,
            has_unkeyed_aliases,
            has_hidden_users,
        } = self;
        let shared = |flag: &Option<Arc<AtomicBool>>| flag.as_ref().map(Arc::as_ptr);

        *name == other.name
            && *consistency == other.consistency
            && clock.is_same(&other.clock)
            && *sharding == other.sharding
            && *bounds == other.bounds
            && *ticket_life == other.ticket_life
            && *copies == other.copies
            && *time_limit == other.time_limit
            && *is_provisional == other.is_provisional
            && shared(has_unkeyed_aliases) == shared(&other.has_unkeyed_aliases)
            && shared(has_hidden_users) == shared(&other.has_hidden_users)
    }
}

/// The order in which calls take effect. A weaker consistency compares as greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Consistency {
    /// Every call takes effect at one instant between its start and its end.
    Linearizable,
    /// Every call on a single session takes effect at one instant. A call on all sessions of a
    /// subject takes effect on each of them between its start and its end, but not on all at the
    /// same instant, and a limit on sign-ins holds in each place that keeps sessions.
    PerSession,
    /// Calls through one node take effect at one instant. Other nodes see them once they have been
    /// replicated. Conditional writes exclude each other on all nodes that are connected.
    Eventual,
}

/// The clock that stamps and judges a store's sessions.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ClockSource {
    /// A clock in this process, which the store reads within each step.
    Process(Arc<dyn Clock>),
    /// The clock of the server that keeps the sessions.
    Server,
    /// A clock in this process that replaces the server's in tests: its time is sent with each
    /// call.
    Test(Arc<dyn Clock>),
}

impl ClockSource {
    /// Replaces the clock: [`Process`](Self::Process) with another one, [`Server`](Self::Server)
    /// with a [`Test`](Self::Test) clock.
    pub fn replace(&mut self, clock: impl Clock) {
        let clock = Arc::new(clock);
        *self = match self {
            Self::Process(_) => Self::Process(clock),
            Self::Server | Self::Test(_) => Self::Test(clock),
        };
    }

    /// The clock of this process that agrees best with the store's: the operating system's if the
    /// store reads its server's.
    #[must_use]
    pub fn local(&self) -> Arc<dyn Clock> {
        match self {
            Self::Process(clock) | Self::Test(clock) => Arc::clone(clock),
            Self::Server => Arc::new(SystemClock),
        }
    }

    /// The time that a call sends to the server in place of the server's own: `None` except with a
    /// [`Test`](Self::Test) clock.
    #[must_use]
    pub fn test_time(&self) -> Option<Timestamp> {
        match self {
            Self::Test(clock) => Some(clock.now()),
            Self::Process(_) | Self::Server => None,
        }
    }

    fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Server, Self::Server) => true,
            (Self::Process(one), Self::Process(other)) | (Self::Test(one), Self::Test(other)) => {
                Arc::ptr_eq(one, other)
            }
            _ => false,
        }
    }
}
