//! The results of a replica's steps: effects that the caller performs, and outcomes.

use session_core::store::feed::FeedItem;
use session_core::store::{SessionId, Subject, TooLarge};

use crate::state::Incarnation;

/// An action that a replica asks its caller to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Fetch the frames that are waiting for this peer.
    Wake(Incarnation),
    /// Note that the peer has all of this replica's operations up to this number.
    Acknowledged { peer: Incarnation, seq: u64 },
    /// Update whose acknowledgements calls wait for: a peer has come, has gone, or has fetched all
    /// sessions.
    MembersChanged,
    /// Resume the caller of a lookup. The lookup is certain if every peer that may know the session
    /// has answered.
    LookupDone { lookup: LookupId, certain: bool },
    /// Publish an event of a session.
    Feed(FeedItem),
    /// Log that this node has ended a session after a merge: no caller learns of it.
    EndedByLimit { id: SessionId, subject: Subject },
    /// Report a state that only a bug, or two nodes with one identity, can produce.
    Alarm(Alarm),
}

/// A state that should be impossible.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Alarm {
    /// Two replicas with equal version vectors hold different sessions.
    Diverged { peer: Incarnation },
    /// A peer acknowledges operations that this replica has never made.
    UnknownOperations { peer: Incarnation },
}

pub(crate) type Effects = Vec<Effect>;

/// The number of a lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LookupId(pub(crate) u64);

/// The outcome of a call, and the operation that other nodes must acknowledge first.
#[derive(Clone, Debug)]
pub(crate) struct Written<T> {
    pub(crate) outcome: T,
    /// The number of the operation. `None` if there is none to wait for: nothing was changed, or
    /// the change was a touch, which is replicated later.
    pub(crate) seq: Option<u64>,
}

impl<T> Written<T> {
    pub(crate) const fn nothing(outcome: T) -> Self {
        Self { outcome, seq: None }
    }

    pub(crate) const fn as_op(outcome: T, seq: u64) -> Self {
        Self {
            outcome,
            seq: Some(seq),
        }
    }
}

/// The progress of a call about a session that this node does not have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LookedUp {
    /// No peer was asked yet.
    No,
    /// The peers were asked during the call, but one that may have the session did not answer.
    Partly,
    /// All peers were asked during the call, and none has the session.
    Yes,
}

/// The reason why a replica refuses a call. Nothing was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReplicaError {
    /// The session is unknown here, and not every peer that may have it was asked.
    Uncertain,
    /// The node has not received everything from its peers yet.
    Unavailable,
    /// The node has started alone a moment ago, and others may have the session.
    Unsure,
    /// A newer process has replaced this node, or an operator has removed it from the cluster.
    Retired,
    /// The votes for a lock have not arrived in time.
    NoLock,
    /// Too many writes wait for locks.
    QueueFull,
    /// Another side of a partition may be serving single uses.
    NoQuorum,
    TooLarge(TooLarge),
    /// The node has no capacity left, or the session holds too many names of removed entries.
    Full,
    /// The id is not in its subject's shard.
    WrongShard,
}

impl From<TooLarge> for ReplicaError {
    fn from(reason: TooLarge) -> Self {
        Self::TooLarge(reason)
    }
}
