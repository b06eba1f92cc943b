//! The memory that a session takes, measured with a new process for each store.

use std::any::Any;
use std::process::Command;

use futures_util::future::BoxFuture;
use serde::Serialize;
use session_core::store::SessionStore;
use store_cluster::ClusterStore;

use crate::cluster::CLUSTER;
use crate::group::Filter;
use crate::ours::roomy;
use crate::payload::Payload;
use crate::subject::Role;
use crate::template::{Template, id_for};

/// The name of this measurement in tables and filters.
pub(crate) const BYTES: &str = "bytes";

/// The size of the sessions.
pub(crate) const SIZE: usize = 200;

/// A store whose memory is measured.
#[derive(Debug)]
pub struct Weight {
    /// Its name in tables.
    pub name: &'static str,
    /// The store's role in the comparison.
    pub role: Role,
    /// Whether it is a node of a cluster, which the filter `cluster` selects as well.
    pub is_node: bool,
    /// Fills the store.
    pub fill: Fill,
}

/// Creates a store and fills it with this number of sessions, which have these entries.
pub type Fill = fn(usize, Payload) -> BoxFuture<'static, Box<dyn Any>>;

/// The result of a store.
#[derive(Clone, Debug, Serialize)]
pub struct WeightRow {
    /// The store.
    pub store: String,
    /// The store's role in the comparison.
    pub role: Role,
    /// The resident bytes that each session added.
    pub bytes: usize,
}

impl Weight {
    /// Our stores in memory, with anonymous and with signed-in sessions.
    #[must_use]
    pub fn all() -> Vec<Self> {
        vec![
            Self {
                name: "store-memory, anonymous",
                role: Role::Ours,
                is_node: false,
                fill: |sessions, payload| Box::pin(fill(roomy(), sessions, payload, false)),
            },
            Self {
                name: "store-memory, signed in",
                role: Role::Ours,
                is_node: false,
                fill: |sessions, payload| Box::pin(fill(roomy(), sessions, payload, true)),
            },
            Self {
                name: "store-cluster, anonymous",
                role: Role::Ours,
                is_node: true,
                fill: |sessions, payload| {
                    Box::pin(async move { fill(node().await, sessions, payload, false).await })
                },
            },
            Self {
                name: "store-cluster, signed in",
                role: Role::Ours,
                is_node: true,
                fill: |sessions, payload| {
                    Box::pin(async move { fill(node().await, sessions, payload, true).await })
                },
            },
        ]
    }

    /// Measures the bytes that each session adds to this process, which should be new.
    pub(crate) async fn weigh(&self, sessions: usize) -> usize {
        let payload = Payload::of(SIZE);
        let before = resident();
        let store = (self.fill)(sessions, payload).await;
        let bytes = resident().saturating_sub(before) / sessions;
        drop(store);
        bytes
    }
}

/// Measures each store in a new process of this program.
pub(crate) fn measure(weights: &[Weight], filter: &Filter, sessions: usize) -> Vec<WeightRow> {
    let chosen = weights.iter().filter(|weight| {
        filter.chooses(&[BYTES]) || weight.is_node && filter.chooses(&[CLUSTER, "memory"])
    });
    let rows = chosen.map(|weight| {
        eprintln!("{BYTES}: {}", weight.name);
        WeightRow {
            store: weight.name.to_owned(),
            role: weight.role,
            bytes: weigh_apart(weight, sessions),
        }
    });
    rows.collect()
}

/// Measures the bytes that each of so many sessions takes, in a new process of this program.
pub(crate) fn weigh_apart(weight: &Weight, sessions: usize) -> usize {
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--weigh", weight.name, "--sessions", &sessions.to_string()])
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    text.trim().parse().unwrap()
}

/// A cluster of one node.
async fn node() -> ClusterStore {
    let builder = ClusterStore::builder("weighed").listen("127.0.0.1:0");
    let store = builder.insecure_plaintext().start().await.unwrap();
    store.ready().await;
    store
}

async fn fill(
    store: impl SessionStore + 'static,
    sessions: usize,
    payload: Payload,
    signed_in: bool,
) -> Box<dyn Any> {
    let template = Template::new(&payload).await;
    for user in 0..sessions {
        if signed_in {
            template.sign_in(&store, user, id_for(&store, user)).await;
        } else {
            template.create(&store).await;
        }
    }
    Box::new(store)
}

/// The resident bytes of this process. Linux only.
pub(crate) fn resident() -> usize {
    const PAGE: usize = 4096;
    let statm = std::fs::read_to_string("/proc/self/statm").unwrap();
    let pages = statm.split(' ').nth(1).unwrap();
    pages.parse::<usize>().unwrap() * PAGE
}

#[cfg(test)]
mod tests {
    use store_memory::MemoryStore;

    use super::*;

    #[tokio::test]
    #[cfg_attr(not(target_os = "linux"), ignore = "it needs /proc")]
    async fn a_store_is_filled_with_so_many_sessions_and_this_process_has_a_size() {
        for signed_in in [false, true] {
            let filled = fill(roomy(), 100, Payload::of(SIZE), signed_in).await;
            let store = filled.downcast::<MemoryStore>().unwrap();
            assert_eq!(store.usage().sessions, 100);
        }
        assert!(resident() > 1 << 20);
    }
}
