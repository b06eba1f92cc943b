//! Errors of stores.

use std::error::Error;
use std::fmt;
use std::sync::Arc;

use crate::id::SessionId;
use crate::limits::TooLarge;
use crate::store::record::Record;

/// The target of log lines. Filters name it, so it does not follow the path of this file.
const LOG_TARGET: &str = "session_core::store::error";

/// An error of a store: its kind, whether the call may have taken effect, and the cause.
///
/// `Absent`, `Exists`, `Conflict`, `Revoked` and `LimitReached` are not errors, but regular
/// outcomes.
#[derive(Clone)]
pub struct StoreError {
    kind: ErrorKind,
    applied: Applied,
    is_contention: bool,
    is_overload: bool,
    is_unreplicated: bool,
    store: &'static str,
    /// Behind one pointer, because every call's result has room for this error.
    details: Option<Arc<Details>>,
}

#[derive(Clone, Default)]
struct Details {
    server: Option<String>,
    source: Option<Arc<dyn Error + Send + Sync>>,
    /// The result of an unreplicated change.
    on_primary: Option<Record>,
}

/// Shows the message and its causes, because `main` prints its error with `Debug`.
impl fmt::Debug for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.in_words())
    }
}

/// The kind of a [`StoreError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The store could not be reached, or did not answer in time. A retry may help.
    #[doc(alias("unreachable", "timeout"))]
    Unavailable,
    /// The store works, but a part of it that may hold the session does not answer. The request
    /// continues without a session, and its cookie is kept.
    Uncertain,
    /// Stored data cannot be read.
    Corrupt,
    /// A newer release wrote the stored data in a form that this one cannot read. Nothing is lost:
    /// servers of that release serve it.
    Newer,
    /// The session would exceed a [bound](crate::store::Bounds).
    TooLarge,
    /// The store is full. Live sessions are never evicted.
    Full,
    /// The store, or its server, is configured in a way that does not work.
    Config,
}

/// The effect of a call that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Applied {
    /// The call did not take effect, and will not.
    No,
    /// The call may have taken effect, or may still do so.
    Unknown,
}

impl StoreError {
    /// An error of `store` that left everything unchanged.
    #[must_use]
    pub const fn new(store: &'static str, kind: ErrorKind) -> Self {
        Self {
            kind,
            applied: Applied::No,
            is_contention: false,
            is_overload: false,
            is_unreplicated: false,
            store,
            details: None,
        }
    }

    /// Marks the error as one whose call may have taken effect.
    #[must_use]
    pub fn unknown(mut self) -> Self {
        self.applied = Applied::Unknown;
        self
    }

    /// Marks the error as one whose call certainly changed nothing.
    #[must_use]
    pub fn unchanged(mut self) -> Self {
        self.applied = Applied::No;
        self
    }

    /// Marks the error as one of contention: the store works, but other calls held or kept changing
    /// the same sessions. The call fails like any other, and no outage is reported.
    #[must_use]
    pub fn contention(mut self) -> Self {
        self.is_contention = true;
        self
    }

    /// Returns whether the error is one of [contention](Self::contention).
    #[must_use]
    pub const fn is_contention(&self) -> bool {
        self.is_contention
    }

    /// Marks the error as one of a store that replies to other calls, but cannot keep up.
    pub(crate) fn overloaded(mut self) -> Self {
        self.is_overload = true;
        self
    }

    pub(crate) const fn is_overload(&self) -> bool {
        self.is_overload
    }

    /// Marks the error of a change that the primary has applied, but too few replicas have
    /// received. Its outcome is unknown, because a failover may still undo it. The client of a
    /// renewal gets the new secret, so never mark a change that the primary has refused.
    #[must_use]
    pub fn unreplicated(mut self) -> Self {
        self.is_unreplicated = true;
        self.unknown()
    }

    pub(crate) const fn is_unreplicated(&self) -> bool {
        self.is_unreplicated
    }

    /// Adds the record that an [unreplicated](Self::unreplicated) change has left on the primary.
    pub(crate) fn with_record_on_primary(mut self, record: Record) -> Self {
        self.details_mut().on_primary = Some(record);
        self
    }

    pub(crate) fn record_on_primary(&self) -> Option<&Record> {
        self.details.as_ref()?.on_primary.as_ref()
    }

    /// Adapts the error for callers of a store that is already in use. To them, anything that the
    /// server refuses is an outage, such as a login after the password was changed: they cannot
    /// correct the configuration.
    #[must_use]
    pub fn in_use(self) -> Self {
        let kind = match self.kind {
            ErrorKind::Config => ErrorKind::Unavailable,
            kind => kind,
        };
        Self { kind, ..self }
    }

    /// Adds the cause, such as the driver's error.
    #[must_use]
    #[doc(alias = "with_source")]
    pub fn because(mut self, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        self.details_mut().source = Some(Arc::from(source.into()));
        self
    }

    /// Names the server in the message of an [`Unavailable`](ErrorKind::Unavailable), unless it
    /// names one already. Pass a host and a port, never a URL: that may have a password.
    ///
    /// ```
    /// use session_core::{ErrorKind, StoreError};
    ///
    /// let error = StoreError::new("redis", ErrorKind::Unavailable).at_server("cache:6379");
    /// assert_eq!(error.to_string(), "redis store: out of reach at cache:6379");
    /// ```
    #[must_use]
    pub fn at_server(mut self, address: impl fmt::Display) -> Self {
        if self.kind == ErrorKind::Unavailable {
            self.details_mut()
                .server
                .get_or_insert_with(|| address.to_string());
        }
        self
    }

    fn details_mut(&mut self) -> &mut Details {
        Arc::make_mut(self.details.get_or_insert_default())
    }

    /// The error for a session that would exceed a bound.
    #[must_use]
    pub fn too_large(store: &'static str, reason: TooLarge) -> Self {
        Self::new(store, ErrorKind::TooLarge).because(reason)
    }

    /// The error for a record that cannot be read: [`ErrorKind::Newer`] if a newer release wrote
    /// it, else [`ErrorKind::Corrupt`].
    #[must_use]
    pub fn corrupt(store: &'static str, reason: Corrupt) -> Self {
        let kind = if reason == Corrupt::NEWER {
            ErrorKind::Newer
        } else {
            ErrorKind::Corrupt
        };
        Self::new(store, kind).because(reason)
    }

    /// The kind of the error.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// Returns whether the call took effect.
    #[must_use]
    pub const fn applied(&self) -> Applied {
        self.applied
    }

    /// Returns whether the store might have accepted a smaller session.
    pub(crate) const fn is_capacity_error(&self) -> bool {
        matches!(self.kind, ErrorKind::TooLarge | ErrorKind::Full)
    }

    /// The store's name, as in [`StoreFacts::name`](crate::store::StoreFacts::name).
    #[must_use]
    pub const fn store(&self) -> &'static str {
        self.store
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let problem = match self.kind {
            ErrorKind::Unavailable if self.is_contention => "the session is busy",
            ErrorKind::Unavailable if self.is_overload => {
                "overloaded, or this application's CPUs are saturated"
            }
            ErrorKind::Unavailable => "out of reach",
            ErrorKind::Uncertain => "a node or shard that may hold the session is not responding",
            ErrorKind::Corrupt => "stored data cannot be read",
            ErrorKind::Newer => {
                "the stored data was written by a newer release and cannot be read by this one"
            }
            ErrorKind::TooLarge => "the session is too large",
            ErrorKind::Full => "full",
            ErrorKind::Config => "configuration error",
        };
        write!(f, "{} store: {problem}", self.store)?;
        if let Some(details) = &self.details
            && let Some(server) = &details.server
        {
            write!(f, " at {server}")?;
        }

        match self.applied {
            Applied::No => Ok(()),
            Applied::Unknown => f.write_str(" (the change may have been applied)"),
        }
    }
}

impl Error for StoreError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(self.details.as_ref()?.source.as_deref()?)
    }
}

/// The reason why a stored record cannot be read: it is damaged, or a newer release wrote it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot decode the stored record: {0}")]
pub struct Corrupt(pub(in crate::store) &'static str);

impl Corrupt {
    /// The record has a layout that only a newer release knows.
    pub(in crate::store) const NEWER: Self = Self("written by a newer release");
}

/// Leaves a session that cannot be read out of a list, and logs it.
///
/// # Errors
///
/// Any error except `Corrupt` and `Newer`.
pub fn skip_corrupt<T>(
    id: SessionId,
    read: Result<Option<T>, StoreError>,
) -> Result<Option<(SessionId, T)>, StoreError> {
    match read {
        Err(error) if matches!(error.kind(), ErrorKind::Corrupt | ErrorKind::Newer) => {
            let error = &error as &dyn Error;
            tracing::warn!(
                target: LOG_TARGET,
                session = %id,
                error,
                "skipping an unreadable session while listing sessions: upgrade this server if a \
                 newer one wrote it, or remove it with `sessions end ID`"
            );
            Ok(None)
        }
        read => Ok(read?.map(|record| (id, record))),
    }
}
