//! A node runs on background threads, and lives as long as its store.

use std::sync::mpsc;
use std::time::Duration;

use session_core::store::{Remember, SessionStore};
use store_cluster::ClusterStore;
use test_support::authority::Authority;
use test_support::cluster;
use tokio::runtime::{Builder, Runtime};

use crate::outages::{builder, created, is_live, started};

fn application() -> Runtime {
    let mut runtime = Builder::new_multi_thread();
    runtime.worker_threads(1).enable_all().build().unwrap()
}

#[test]
fn a_node_replicates_while_its_application_is_busy() {
    let authority = Authority::new();
    let idle = application();
    let busy = application();
    let one = idle.block_on(started(builder(&authority, "one", &[])));
    let two = busy.block_on(started(builder(&authority, "two", &[&one])));
    idle.block_on(cluster::are_linked(&[one.clone(), two.clone()]));

    let (_release, released) = mpsc::channel::<()>();
    let (report, is_blocked) = mpsc::channel();
    busy.spawn(async move {
        report.send(()).unwrap();
        released.recv()
    });
    is_blocked.recv().unwrap();

    idle.block_on(async {
        let id = created(&one).await;
        assert_eq!(two.usage().sessions, 1);

        assert!(one.delete(id, Remember::Secrets).await.unwrap());
        assert!(!is_live(&two, id).await);
    });
}

#[test]
fn the_port_is_free_as_soon_as_the_store_is_dropped() {
    let address = format!("127.0.0.1:{}", test_servers::free_port());
    application().block_on(async {
        for _ in 0..50 {
            let builder = ClusterStore::builder("shop").listen(&address);
            drop(builder.insecure_plaintext().start().await.unwrap());
        }
    });
}

#[tokio::test(start_paused = true)]
async fn a_node_follows_a_paused_clock() {
    let node = started(builder(&Authority::new(), "one", &[])).await;
    let id = created(&node).await;

    tokio::time::sleep(Duration::from_secs(10)).await;
    assert!(is_live(&node, id).await);
    node.leave().await.unwrap();
}
