//! The stores at the bottom. They are opened once, and emptied between stories.

use std::sync::Arc;

use session_core::store::{Remember, SessionId, Shard, Sharding, SharedStore};
use session_core::{Clock as _, ManualClock, StoreError, Timestamp};
use store_cluster::{ClusterStore, WriteAck};
use store_memory::MemoryStore;
use store_mysql::MySqlStore;
use store_postgres::PostgresStore;
use store_redis::RedisStore;
use store_sqlite::SqliteStore;
use tempfile::TempDir;
use test_servers::eventually;
use tokio::runtime::{Builder, Handle, Runtime};

use crate::setup::{HOUR, MINUTE};

/// One store: a handle for each node if it is a cluster, and otherwise just one.
type Nodes = Vec<SharedStore>;

pub(crate) struct Backend {
    /// Two shards that a site begins with, and two that it can move to.
    pub(super) stores: [Nodes; 4],
    /// Set if the feeds report changed entries, too.
    pub(crate) reports_changes: bool,
    /// The clock of all four.
    pub(super) clock: ManualClock,
    /// Runs in real time, for stores that do I/O.
    runtime: Runtime,
    does_io: bool,
    _folder: TempDir,
}

impl Backend {
    pub(crate) fn open(kind: &str) -> Self {
        let mut runtime = Builder::new_multi_thread();
        let runtime = runtime.worker_threads(1).enable_all().build().unwrap();
        let (clock, folder) = (ManualClock::default(), TempDir::new().unwrap());
        let open = |()| {
            let store = Box::pin(open_store(kind, clock.clone(), &folder));
            runtime.block_on(store).unwrap()
        };
        Self {
            stores: [(); 4].map(open),
            reports_changes: kind.ends_with("memory"),
            clock,
            runtime,
            does_io: !kind.ends_with("memory"),
            _folder: folder,
        }
    }

    pub(crate) fn sharding(&self) -> &Sharding {
        &self.stores[0][0].facts().sharding
    }

    /// The runtime on which calls must run, unless they can run in simulated time.
    pub(super) fn io(&self) -> Option<Handle> {
        self.does_io.then(|| self.runtime.handle().clone())
    }

    /// Empties the stores, and returns the time at which the next story begins.
    pub(super) fn reset(&self) -> Timestamp {
        let stores = || self.stores.iter().map(|nodes| &nodes[0]);
        super::network::in_real_time(self.runtime.handle(), async {
            for store in stores() {
                let scan = store.abilities().scan.unwrap();
                for (id, _) in scan.some(usize::MAX, |_| true).await.unwrap() {
                    store.delete(id, Remember::Id).await.unwrap();
                }
            }
            // Stores remember ended sessions and sign-outs for some minutes.
            self.clock.advance(HOUR);
            for purge in stores().filter_map(|store| store.abilities().purge) {
                purge.purge_expired(1_000).await.unwrap();
            }
        });
        self.clock.now()
    }
}

async fn open_store(kind: &str, clock: ManualClock, folder: &TempDir) -> Result<Nodes, StoreError> {
    let id = SessionId::generate(Shard::random()).to_string();
    let name = format!("test_{}_", &id[..16]);
    let store: SharedStore = match kind {
        "cluster" => return start_cluster(&id, clock).await,
        "memory" => Arc::new(MemoryStore::builder().clock(clock).build()),
        "keyed-memory" => {
            let store = MemoryStore::builder().sharding(Sharding::keyed(&[7; 32]));
            Arc::new(store.clock(clock).build())
        }
        "sqlite" => {
            let store = SqliteStore::builder(folder.path().join(name));
            Arc::new(store.clock(clock).timeout(MINUTE).open().await?)
        }
        "redis" => {
            let store = RedisStore::builder(test_servers::redis().url()).prefix(&name);
            Arc::new(store.clock(clock).timeout(MINUTE).connect().await?)
        }
        "postgres" => {
            let store = PostgresStore::builder(test_servers::postgres().url())
                .schema(name)
                .clock(clock)
                .timeout(MINUTE)
                .connections(2);
            store.migrate().await?;
            Arc::new(store.connect().await?)
        }
        "mysql" => {
            let store = MySqlStore::builder(test_servers::mysql().url())
                .table_prefix(name)
                .clock(clock)
                .timeout(MINUTE)
                .connections(2);
            store.migrate().await?;
            Arc::new(store.connect().await?)
        }
        _ => panic!("there is no store {kind:?}: see the README"),
    };
    Ok(vec![store])
}

/// Starts three nodes on loopback. A call returns once all of them have its change, because the
/// model knows no replication lag.
async fn start_cluster(name: &str, clock: ManualClock) -> Result<Nodes, StoreError> {
    let mut nodes: Vec<ClusterStore> = Vec::new();
    for number in 0..3 {
        let seeds: Vec<_> = nodes.iter().map(|it| it.address().to_string()).collect();
        let node = ClusterStore::builder(&format!("{name}.test"))
            .listen("127.0.0.1:0")
            .node(&format!("node{number}"))
            .seeds(seeds.iter().map(String::as_str))
            .insecure_plaintext()
            .acknowledge(WriteAck::AllAlive)
            .acknowledge_ends(WriteAck::AllAlive)
            .acknowledge_touches(WriteAck::AllAlive)
            .timeout(MINUTE)
            .clock(clock.clone())
            .start()
            .await?;
        node.ready().await;
        nodes.push(node);
    }
    let is_linked = |node: &ClusterStore| {
        let members = node.members().into_iter();
        members.filter(|it| it.is_linked && it.is_ready).count() == 2
    };
    eventually("all nodes are linked", async || nodes.iter().all(is_linked)).await;
    Ok(nodes.into_iter().map(|it| Arc::new(it) as _).collect())
}
