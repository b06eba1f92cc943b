//! Errors of the store.

use session_core::store::{ErrorKind, StoreError};

use crate::node::Obstacle;
use crate::replica::ReplicaError;

/// The store's name in errors, logs and metrics.
pub(crate) const NAME: &str = "cluster";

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
                .because("not every node that may have the session has answered"),
            ReplicaError::Unavailable => {
                unavailable().because("this node is still fetching sessions from the others")
            }
            ReplicaError::Unsure => unavailable().because(
                "this node started alone a moment ago, and another may still join with the session",
            ),
            ReplicaError::Retired => unavailable().because(Obstacle::Retired),
            ReplicaError::TooLarge(reason) => Self::too_large(NAME, reason),
            ReplicaError::Full => Self::new(NAME, ErrorKind::Full),
            ReplicaError::WrongShard => config("the session's id is not in its subject's shard"),
        }
    }
}
