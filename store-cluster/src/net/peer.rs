//! The identity of a node.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use session_core::Timestamp;

/// The name of a node, which stays the same across restarts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct NodeName(Arc<str>);

/// The maximum length of a name, in bytes.
pub(crate) const MAX_NAME: usize = 64;

impl NodeName {
    /// Creates a name. Returns `None` unless it has 1 to 64 printable ASCII characters without
    /// spaces.
    pub(crate) fn new(name: &str) -> Option<Self> {
        let fits = (1..=MAX_NAME).contains(&name.len());
        let is_printable = name.bytes().all(|byte| byte.is_ascii_graphic());
        (fits && is_printable).then(|| Self(name.into()))
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Serialize for NodeName {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for NodeName {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = <&str>::deserialize(deserializer)?;
        Self::new(name).ok_or_else(|| serde::de::Error::custom("invalid node name"))
    }
}

/// One incarnation of a node. A restart begins with an empty memory, and is another one.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Peer {
    pub(crate) node: NodeName,
    /// A random number, drawn at each start, so that operation numbers are never reused.
    pub(crate) incarnation: u64,
    /// The start of the process, in milliseconds by its own clock. Of two incarnations of one node,
    /// the later is valid. An incarnation may correct it: see `start_time.rs`.
    started_at: u64,
    /// The address at which other nodes reach it.
    pub(crate) addr: SocketAddr,
}

impl Peer {
    pub(crate) const fn new(
        node: NodeName,
        incarnation: u64,
        started_at: Timestamp,
        addr: SocketAddr,
    ) -> Self {
        Self {
            node,
            incarnation,
            started_at: started_at.as_millis(),
            addr,
        }
    }

    pub(crate) const fn started_at(&self) -> Timestamp {
        Timestamp::from_millis(self.started_at)
    }

    pub(crate) fn with_start(&self, started_at: Timestamp) -> Self {
        Self::new(self.node.clone(), self.incarnation, started_at, self.addr)
    }

    /// Returns true if this is a later incarnation of the same node than `other`.
    pub(crate) fn replaces(&self, other: &Self) -> bool {
        self.node == other.node
            && (self.started_at, self.incarnation) > (other.started_at, other.incarnation)
    }
}

impl fmt::Debug for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{:016x}@{}", self.node, self.incarnation, self.addr)
    }
}
