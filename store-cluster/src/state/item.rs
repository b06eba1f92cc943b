//! The unit of replication.

use std::collections::BTreeMap;

use session_core::{SessionId, Subject};

use super::fence::Fence;
use super::session::{Live, State};
use super::stamp::Incarnation;

/// The state of a session, or of a subject's fence, or a part of it. An operation is a list of
/// items.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Item {
    Session(SessionId, State),
    Fence(Subject, Fence),
}

impl Item {
    /// A live session, or a part of one.
    pub(crate) fn live(id: SessionId, live: Live) -> Self {
        Self::Session(id, State::Live(Box::new(live)))
    }
}

/// A version vector: for each node, the number of its last operation that is known. All operations
/// before that one are known, too.
pub(crate) type VersionVector = BTreeMap<Incarnation, u64>;
