//! The part of a pool that a store provides: how to connect, and how to ask its server.

use std::time::Duration;

use crate::store::contract::error::StoreError;

/// The database-specific part of a pool.
pub trait Driver: Send + Sync + 'static {
    /// A connection of the driver.
    type Connection: Send + 'static;

    /// The store's name, for errors.
    const NAME: &'static str;

    /// `true` if a connection can be used again after its caller gave up on a statement.
    const SURVIVES_CANCELLATION: bool;

    /// Opens a connection, with the current login.
    fn connect(
        &self,
    ) -> impl Future<Output = Result<(Self::Connection, Role), ConnectError>> + Send;

    /// Waits for the end of any statement that is in flight, and asks for the server's role.
    /// Returns `None` if the connection must not be used.
    fn role(connection: &mut Self::Connection) -> impl Future<Output = Option<Role>> + Send;

    /// Asks whether the server has been running one of the store's statements for at least `age`.
    /// Returns `None` if the query fails.
    fn is_running(
        &self,
        connection: &mut Self::Connection,
        age: Duration,
    ) -> impl Future<Output = Option<bool>> + Send;
}

/// The role of a server: writable or read-only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It accepts writes.
    Primary,
    /// It is full, or about to be replaced by another server.
    ReadOnly,
}

/// The failure to open a connection.
#[derive(Debug)]
pub struct ConnectError {
    /// The error for the caller.
    pub error: StoreError,
    /// Set if the server said that it has too many connections.
    pub is_too_many: bool,
}

impl From<StoreError> for ConnectError {
    fn from(error: StoreError) -> Self {
        Self {
            error,
            is_too_many: false,
        }
    }
}
