//! Errors of the store.

use session_core::store::{ErrorKind, StoreError};

use crate::node::Obstacle;
use crate::replica::ReplicaError;

/// The store's name in errors, logs and metrics.
pub(crate) const NAME: &str = "cluster";

/// The reason why a node refuses single uses, in errors and warnings.
pub(crate) const NO_QUORUM: &str = "this node reaches too few others to have the quorum, and \
    refuses `take`, `take_item` and `spend_link`: repair the network, or run `sessions forget \
    NAME` for each node that has ended";

pub(crate) fn unavailable() -> StoreError {
    StoreError::new(NAME, ErrorKind::Unavailable)
}

pub(crate) fn config(why: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> StoreError {
    StoreError::new(NAME, ErrorKind::Config).because(why)
}

impl From<ReplicaError> for StoreError {
    fn from(error: ReplicaError) -> Self {
        match error {
            ReplicaError::Uncertain => Self::new(NAME, ErrorKind::Uncertain)
                .because("some nodes that may hold the session did not respond"),
            ReplicaError::Unavailable => {
                unavailable().because("this node is still copying sessions from the other nodes")
            }
            ReplicaError::Unsure => unavailable().because(
                "this node has just started without peers, and a node that holds the session may \
                 still join",
            ),
            ReplicaError::Retired => unavailable().because(Obstacle::Retired),
            ReplicaError::NoLock => {
                unavailable().because("timed out waiting for the other nodes to grant a lock")
            }
            ReplicaError::QueueFull => unavailable()
                .contention()
                .because("too many writes are waiting for locks"),
            ReplicaError::NoQuorum => unavailable().because(NO_QUORUM),
            ReplicaError::TooLarge(reason) => Self::too_large(NAME, reason),
            ReplicaError::Full => Self::new(NAME, ErrorKind::Full),
            ReplicaError::WrongShard => config("the session id does not match its subject's shard"),
        }
    }
}
