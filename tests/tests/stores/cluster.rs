//! Clusters of one node, and of three.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use session_conformance::Suite;
use session_core::ManualClock;
use session_core::store::{Bounds, Consistency, SessionId};
use store_cluster::{ClusterStore, ClusterStoreBuilder, WriteAck};
use test_example::Tier::{self, Quick, Release};
use test_intercept::{Intercept, Interceptor, Verb};
use test_support::authority::Authority;
use test_support::cluster::{self, fresh_name};

use crate::{bounded, twice};

pub(crate) fn suites() -> [(Tier, &'static str, Suite); 2] {
    let authority = Arc::new(Authority::new());
    let one = bounded(|clock, max| async move {
        twice(started(builder(&fresh_name(), clock).max_sessions(max)).await)
    });
    let three = bounded(move |clock, max| three(Arc::clone(&authority), max, clock));
    [
        (
            Release,
            "cluster_one",
            one.consistency(Consistency::Eventual),
        ),
        (
            Quick,
            "cluster_three",
            three.consistency(Consistency::Eventual).across_nodes(),
        ),
    ]
}

fn builder(cluster: &str, clock: ManualClock) -> ClusterStoreBuilder {
    ClusterStore::builder(cluster)
        .listen("127.0.0.1:0")
        .clock(clock)
}

async fn started(builder: ClusterStoreBuilder) -> ClusterStore {
    let store = builder.insecure_plaintext().start().await.unwrap();
    store.ready().await;
    store
}

/// A cluster of one node.
pub(crate) async fn one(clock: ManualClock) -> ClusterStore {
    started(builder(&fresh_name(), clock)).await
}

/// As [`one`], for larger sessions.
pub(crate) async fn one_within(clock: ManualClock, bounds: Bounds) -> ClusterStore {
    started(builder(&fresh_name(), clock).bounds(bounds)).await
}

/// Three nodes, linked by TLS, of which each call goes to another than the one before, and returns
/// once all have acknowledged it.
async fn three(
    authority: Arc<Authority>,
    max: usize,
    clock: ManualClock,
) -> Intercept<ClusterStore, Turns> {
    let nodes: [_; 3] = cluster::nodes(&authority, |builder| {
        builder
            .clock(clock.clone())
            .max_sessions(max)
            .acknowledge(WriteAck::AllAlive)
            .acknowledge_touches(WriteAck::AllAlive)
    })
    .await;
    let first = nodes[0].clone();
    let calls = AtomicUsize::new(0);
    Intercept::new(first, Turns { nodes, calls })
}

/// Sends each call to another node than the one before.
#[derive(Debug)]
struct Turns {
    nodes: [ClusterStore; 3],
    calls: AtomicUsize,
}

impl Interceptor<ClusterStore> for Turns {
    fn route<'a>(&'a self, _: &'a ClusterStore, _: Verb, _: Option<SessionId>) -> &'a ClusterStore {
        let call = self.calls.fetch_add(1, Ordering::Relaxed);
        &self.nodes[call % self.nodes.len()]
    }
}
