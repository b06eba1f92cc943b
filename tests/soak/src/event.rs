//! The journal of calls, one line of JSON each.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use session_core::{SessionId, Subject, Timestamp};

/// The sink of events, in the order in which one caller made them.
pub type Journal = Arc<dyn Fn(Event) + Send + Sync>;

/// The time from the beginning of a call to its answer. Without an answer its outcome is unknown,
/// and it may take effect at any later time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// The beginning.
    pub begun: Timestamp,
    /// The acknowledgement.
    pub ended: Option<Timestamp>,
}

/// The result of a read of a session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Found {
    /// It is not there.
    Nothing,
    /// It lives. Who looked does not know what it should hold.
    Alive,
    /// It lives and holds this, as its owner saw, or anybody after all writes were over.
    Read(Sight),
}

/// The content of a session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sight {
    /// The numbers in its entries.
    pub entries: BTreeMap<String, u64>,
    /// The last use.
    pub last_seen: Timestamp,
}

/// Something that a call did, may have done, or found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Event {
    /// A session begins.
    Began {
        /// The session.
        id: SessionId,
        /// Its subject.
        subject: Option<Subject>,
        /// The time of the call.
        span: Span,
        /// The instant of the answer with the ticket.
        ticket_at: Option<Timestamp>,
        /// After how many milliseconds it expires, if that is soon.
        life: Option<u64>,
    },
    /// Entries are set, or removed if there is no number. None: the session was touched.
    Wrote {
        /// The session.
        id: SessionId,
        /// The entries.
        entries: Vec<(String, Option<u64>)>,
        /// The numbers that this node of a cluster held before, if the answer says so. They are
        /// overwritten on every node.
        before: BTreeMap<String, u64>,
        /// The time of the call.
        span: Span,
        /// The last use of the session, as the answer says.
        last_seen: Option<Timestamp>,
    },
    /// One is added to the entry of a session that counts.
    Counted {
        /// The session.
        id: SessionId,
        /// True if it was acknowledged.
        is_certain: bool,
    },
    /// Sessions are ended.
    Ended {
        /// The sessions.
        ids: Vec<SessionId>,
        /// The time of the call.
        span: Span,
    },
    /// A subject's sessions are ended, and the sign-ins that are under way refused.
    Revoked {
        /// The subject.
        subject: Subject,
        /// The one that stays.
        except: Option<SessionId>,
        /// Those that ended, as the answer says.
        ids: Vec<SessionId>,
        /// The time of the call.
        span: Span,
    },
    /// A sign-in under a limit may have ended any of a subject's sessions.
    Evicted {
        /// The subject.
        subject: Subject,
        /// The beginning.
        begun: Timestamp,
    },
    /// A session was looked at.
    Saw {
        /// The session.
        id: SessionId,
        /// The time of the call.
        span: Span,
        /// The result.
        found: Found,
    },
    /// A subject's sessions were listed.
    Listed {
        /// The subject.
        subject: Subject,
        /// The number of sessions.
        count: usize,
        /// The most sessions that the subject may have.
        limit: usize,
    },
    /// A call went on past its timeout.
    Hung {
        /// The operation.
        operation: String,
    },
}
