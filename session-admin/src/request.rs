//! The command's request, as it is sent to a running application: one JSON text in one line.

use std::fmt;

use serde::{Deserialize, Serialize};
use session_core::store::SessionId;

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Request {
    /// Some or all sessions, in the order of their ids; those of one user by the time of their
    /// sign-in.
    List {
        user: Option<String>,
        /// Leaves out anonymous visitors.
        signed_in: bool,
        contents: bool,
        limit: Option<usize>,
    },
    Show {
        id: SessionId,
        contents: bool,
    },
    Count {
        user: Option<String>,
    },
    End {
        #[serde(rename = "whose")]
        target: Target,
        #[serde(rename = "by")]
        author: Author,
    },
    Purge,
    Health,
    /// Gives up on a node of a cluster.
    Forget {
        node: String,
    },
}

/// The sessions to end.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Target {
    These(Vec<SessionId>),
    User(String),
    Everybody,
    AllButVisitors,
}

/// The administrator who ends sessions, and the reason, for the application's log.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Author {
    pub(crate) name: String,
    pub(crate) reason: Option<String>,
}

impl fmt::Display for Author {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.reason {
            Some(reason) => write!(f, "{}: {reason}", self.name),
            None => f.write_str(&self.name),
        }
    }
}
