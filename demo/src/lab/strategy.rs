//! The ways to keep sessions on several servers: one that fails, and its three cures.

use serde::{Deserialize, Serialize};

/// A way to keep sessions on several servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Strategy {
    /// Each server keeps its own sessions, and the balancer takes turns all the same.
    Isolated,
    /// Each server keeps its own sessions, and the balancer sends a client back to the server that
    /// has its session.
    Sticky,
    /// Each server keeps all sessions.
    Cluster,
    /// One storage keeps all sessions, and the servers ask it.
    Storage,
}

impl Strategy {
    pub(super) const ALL: [Self; 4] = [Self::Isolated, Self::Sticky, Self::Cluster, Self::Storage];
    /// The ways that work. The visitors use only these.
    pub(super) const CURES: [Self; 3] = [Self::Sticky, Self::Cluster, Self::Storage];

    /// Returns the first part of the paths that belong to this way.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Isolated => "isolated",
            Self::Sticky => "sticky",
            Self::Cluster => "cluster",
            Self::Storage => "storage",
        }
    }
}

/// One value for each way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct ByStrategy<T> {
    /// Left out of reports, which are about the visitors.
    #[serde(skip)]
    pub(super) isolated: T,
    pub(super) sticky: T,
    pub(super) cluster: T,
    pub(super) storage: T,
}

impl<T> ByStrategy<T> {
    pub(super) fn of(mut value: impl FnMut(Strategy) -> T) -> Self {
        Self {
            isolated: value(Strategy::Isolated),
            sticky: value(Strategy::Sticky),
            cluster: value(Strategy::Cluster),
            storage: value(Strategy::Storage),
        }
    }

    pub(super) const fn get(&self, strategy: Strategy) -> &T {
        match strategy {
            Strategy::Isolated => &self.isolated,
            Strategy::Sticky => &self.sticky,
            Strategy::Cluster => &self.cluster,
            Strategy::Storage => &self.storage,
        }
    }

    pub(super) const fn get_mut(&mut self, strategy: Strategy) -> &mut T {
        match strategy {
            Strategy::Isolated => &mut self.isolated,
            Strategy::Sticky => &mut self.sticky,
            Strategy::Cluster => &mut self.cluster,
            Strategy::Storage => &mut self.storage,
        }
    }
}
