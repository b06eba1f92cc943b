//! Nodes of a cluster in one process, for tests.

use std::time::Duration;

use store_cluster::{ClusterStore, ClusterStoreBuilder};

use crate::authority::Authority;
use crate::time::TIME_LIMIT;

/// A cluster of its own: nodes that were started one after the other, and are linked by TLS.
/// `choose` makes their other settings.
pub async fn nodes<const N: usize>(
    authority: &Authority,
    choose: impl Fn(ClusterStoreBuilder) -> ClusterStoreBuilder,
) -> [ClusterStore; N] {
    let cluster = fresh_name();
    let mut nodes: Vec<ClusterStore> = Vec::new();
    for number in 0..N {
        let seeds = nodes.iter().map(|node| node.address().to_string());
        let seeds: Vec<_> = seeds.collect();
        let builder = ClusterStore::builder(&cluster)
            .listen("127.0.0.1:0")
            .node(&format!("node{number}"))
            .seeds(seeds.iter().map(String::as_str))
            .credentials(authority.credentials(&cluster))
            .timeout(TIME_LIMIT);
        let node = choose(builder).start().await.unwrap();
        node.ready().await;
        nodes.push(node);
    }
    are_linked(&nodes).await;
    nodes.try_into().expect("as many as were started")
}

/// The name of a cluster that nobody else uses.
pub fn fresh_name() -> String {
    format!("{:x}.test", fastrand::u64(..))
}

/// Waits until every node has a link to every other.
pub async fn are_linked(nodes: &[ClusterStore]) {
    let is_linked = |node: &ClusterStore| {
        let members = node.members().into_iter();
        members
            .filter(|member| member.is_linked && member.is_up && member.is_ready)
            .count()
            + 1
            == nodes.len()
    };
    // Not `eventually`: the compiler cannot prove its future `Send`, which the suite needs.
    let waiting = async {
        while !nodes.iter().all(is_linked) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let linked = tokio::time::timeout(TIME_LIMIT, waiting).await;
    linked.expect("all nodes are linked");
}
