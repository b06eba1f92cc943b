//! The nodes of a cluster, and their slots.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all};
use parking_lot::RwLock;
use session_core::StoreError;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::redis::address::Address;
use crate::redis::connection::{Connection, Connector};
use crate::redis::error::unavailable;
use crate::redis::protocol::keys::SLOTS;
use crate::redis::routing::node::{Locator, Node};
use crate::redis::routing::single_flight::SingleFlight;
use crate::redis::routing::slot_map::{Master, SlotMap};
use crate::redis::routing::view::{ListedBy, Members, View, choose};

/// The time for which a node may be silent before the next one is asked, too.
const HEAD_START: Duration = Duration::from_millis(250);

/// The known nodes of a cluster.
#[derive(Debug)]
pub(crate) struct Cluster {
    map: Arc<RwLock<Map>>,
    refreshing: SingleFlight<()>,
}

#[derive(Debug)]
struct Map {
    identity: Arc<Identity>,
    /// The last map that was chosen.
    slot_map: SlotMap,
    nodes: HashMap<Address, Arc<Node>>,
    /// The masters by slot. Empty before the first update.
    masters: Vec<Option<Arc<Node>>>,
}

/// The facts by which a cluster is told from others.
#[derive(Debug)]
pub(crate) struct Identity {
    /// The addresses in the URL.
    seeds: Vec<Address>,
    members: RwLock<Members>,
}

impl Cluster {
    pub(crate) fn new(seeds: Vec<Address>) -> Self {
        let members = RwLock::default();
        let map = Map {
            identity: Arc::new(Identity { seeds, members }),
            slot_map: SlotMap::default(),
            nodes: HashMap::new(),
            masters: Vec::new(),
        };
        Self {
            map: Arc::new(RwLock::new(map)),
            refreshing: SingleFlight::default(),
        }
    }

    /// The node that serves a slot.
    pub(crate) async fn master_of(
        &self,
        slot: u16,
        connector: &Connector,
    ) -> Result<Arc<Node>, StoreError> {
        if let Some(node) = self.known_master_of(slot) {
            return Ok(node);
        }

        self.refresh(connector).await?;
        self.known_master_of(slot)
            .ok_or_else(|| unavailable("no cluster node serves the hash slot"))
    }

    /// The node that has taken over a slot from one that cannot be reached, if there is one.
    pub(crate) async fn successor_of(
        &self,
        node: &Arc<Node>,
        slot: u16,
        connector: &Connector,
    ) -> Option<Arc<Node>> {
        self.refresh(connector).await.ok()?;
        self.known_master_of(slot)
            .filter(|master| !Arc::ptr_eq(master, node))
    }

    /// The node at an address that another node gave.
    pub(crate) fn node_at(&self, address: Address) -> Arc<Node> {
        self.map.write().node_at(address)
    }

    /// Records that the node at `address` serves a slot.
    pub(crate) fn moved(&self, slot: u16, address: Address) -> Arc<Node> {
        let mut map = self.map.write();
        let node = map.node_at(address);
        if let Some(master) = map.masters.get_mut(usize::from(slot)) {
            *master = Some(Arc::clone(&node));
        }
        node
    }

    /// Asks which masters serve which slots.
    pub(crate) async fn slot_map(&self, connector: &Connector) -> Result<SlotMap, StoreError> {
        self.refresh(connector).await?;
        Ok(self.map.read().slot_map.clone())
    }

    pub(crate) fn known_master_of(&self, slot: u16) -> Option<Arc<Node>> {
        self.map.read().masters.get(usize::from(slot))?.clone()
    }

    /// Updates the map. If another call is doing so, waits for it instead.
    async fn refresh(&self, connector: &Connector) -> Result<(), StoreError> {
        let map = Arc::clone(&self.map);
        // A node that hangs must leave time to ask the others.
        let connector = Connector {
            timeout: connector.timeout / 2,
            ..connector.clone()
        };

        let refreshing = async move {
            let identity = Arc::clone(&map.read().identity);
            let known = identity.members.read().clone();
            // The set has an order of its own, so no master is always the first.
            let masters: HashSet<_> = map.read().nodes.keys().cloned().collect();
            let replicas = map.read().slot_map.replicas.clone();

            let survey = Survey {
                connector: connector.clone(),
                known,
                seed_count: 0,
                queries: JoinSet::new(),
                views: Vec::new(),
                failure: unavailable("no known cluster nodes"),
            };
            let mut view = survey.run(masters, &identity.seeds, replicas).await?;

            // A master stays where it answers, because a node whose IP address has changed may go
            // on listing the old one. Its slots still follow the new map.
            let disputed = map.read().disputed_by(&view.slot_map);
            let checks = disputed.iter().map(|master| answers(master, &connector));
            for (master, answers) in disputed.iter().zip(join_all(checks).await) {
                if answers {
                    view.slot_map.set_address(master);
                }
            }

            map.write().replace(view);
            Ok(())
        };
        self.refreshing.join(refreshing).await
    }
}

impl Identity {
    /// Connects to a master, and refuses it unless it is a node of this cluster.
    pub(crate) async fn connect(
        &self,
        address: &Address,
        connector: &Connector,
    ) -> Result<Connection, StoreError> {
        let foreign = || format!("the node at {address} is empty or belongs to another cluster");
        // The other nodes have noticed it, and list the master without an address.
        if address.port == 0 {
            return Err(unavailable(foreign()));
        }

        let connection = connector.connect(address).await?;
        let query = View::of(&connection, ListedBy::Cluster);
        let mut view = within(connector.timeout / 2, address, query).await?;
        // Only a node with unknown ids is worth the lookups.
        if !self.includes(&view) {
            view.is_seed = self.is_seed(address, connector).await;
        }
        if !self.includes(&view) {
            return Err(unavailable(foreign()));
        }
        Ok(connection)
    }

    fn includes(&self, view: &View) -> bool {
        self.members.read().include(view)
    }

    /// Returns whether the URL has this address, possibly under another name.
    async fn is_seed(&self, address: &Address, connector: &Connector) -> bool {
        if self.seeds.contains(address) {
            return true;
        }

        let seeds = join_all(self.seeds.iter().map(|seed| connector.resolve(seed)));
        let (seeds, node) = join(seeds, connector.resolve(address)).await;
        let node = node.unwrap_or_default();
        let mut seeds = seeds.into_iter().flatten().flatten();
        seeds.any(|seed| node.iter().any(|node| node.resolved == seed.resolved))
    }
}

impl Map {
    fn node_at(&mut self, address: Address) -> Arc<Node> {
        let node = self.nodes.entry(address.clone()).or_insert_with(|| {
            let locator = Locator::Member(address, Arc::clone(&self.identity));
            Arc::new(Node::new(locator))
        });
        Arc::clone(node)
    }

    /// The masters that have an open connection, but which `new` lists at another address.
    fn disputed_by(&self, new: &SlotMap) -> Vec<Master> {
        let is_disputed = |master: &&Master| {
            let connection = self.nodes.get(&master.address).and_then(|node| node.open());
            let listed = new.masters().find(|listed| listed.name == master.name);
            connection.is_some() && listed.is_some_and(|listed| listed.address != master.address)
        };
        Vec::from_iter(self.slot_map.masters().filter(is_disputed).cloned())
    }

    /// Replaces the map. Nodes that still serve slots keep their connections.
    fn replace(&mut self, view: View) {
        let slot_map = view.slot_map;

        // In a rebuilt cluster, a new node is the successor of the one that had its address.
        if !self.identity.members.read().overlap(&view.members) {
            self.nodes.retain(|_, node| node.open().is_some());
        }
        *self.identity.members.write() = view.members;

        let mut masters = vec![None; usize::from(SLOTS)];
        for range in slot_map.ranges() {
            let node = self.node_at(range.master.address.clone());
            for slot in range.first..=range.last {
                if let Some(master) = masters.get_mut(usize::from(slot)) {
                    *master = Some(Arc::clone(&node));
                }
            }
        }

        self.masters = masters;
        self.nodes
            .retain(|address, _| slot_map.masters().any(|master| master.address == *address));
        self.slot_map = slot_map;
    }
}

/// The views that one update of the map has collected.
struct Survey {
    connector: Connector,
    known: Members,
    /// The number of IP addresses behind the URL, once they are looked up.
    seed_count: usize,
    queries: JoinSet<Result<View, StoreError>>,
    views: Vec<View>,
    /// The last error of a node.
    failure: StoreError,
}

impl Survey {
    /// Asks the masters, then the seeds, then the replicas, until no better view can follow.
    ///
    /// Replicas come last because a replica of Dragonfly lists its master at the port that it
    /// replicates from, which may be closed to clients (dragonflydb/dragonfly#7771).
    async fn run(
        mut self,
        masters: HashSet<Address>,
        seeds: &[Address],
        replicas: Vec<Master>,
    ) -> Result<View, StoreError> {
        self.ask(masters, ListedBy::Cluster).await;

        if !self.is_done() {
            let addresses = self.resolve(seeds).await;
            self.seed_count = addresses.len();
            self.ask(addresses, ListedBy::Url).await;
        }

        let replicas = HashSet::<_>::from_iter(replicas.into_iter().map(|replica| replica.address));
        self.ask(replicas, ListedBy::Cluster).await;
        while !self.is_done() && !self.queries.is_empty() {
            self.receive().await;
        }

        match choose(&self.known, &self.views, self.seed_count) {
            Some(choice) => Ok(choice.view.clone()),
            None if self.views.is_empty() => Err(self.failure),
            None => Err(unavailable("some node addresses belong to another cluster")),
        }
    }

    /// Looks up the IP addresses behind the seeds, and skips any seed whose lookup fails.
    async fn resolve(&mut self, seeds: &[Address]) -> Vec<Address> {
        let mut addresses = Vec::new();
        for lookup in join_all(seeds.iter().map(|seed| self.connector.resolve(seed))).await {
            match lookup {
                Ok(resolved) => addresses.extend(resolved),
                Err(error) => self.failure = error,
            }
        }
        addresses
    }

    /// Asks one node after the other, until the choice is final. Slow queries go on afterwards.
    async fn ask(&mut self, addresses: impl IntoIterator<Item = Address>, listed_by: ListedBy) {
        for address in addresses {
            if self.is_done() {
                return;
            }
            let query = query_view(self.connector.clone(), address, listed_by);
            self.queries.spawn(query);
            let _ = timeout(HEAD_START, self.receive()).await;
        }
    }

    /// Waits until one more query has ended.
    async fn receive(&mut self) {
        match self.queries.join_next().await {
            Some(Ok(Ok(view))) => self.views.push(view),
            Some(Ok(Err(error))) => self.failure = error,
            Some(Err(_)) | None => {}
        }
    }

    fn is_done(&self) -> bool {
        choose(&self.known, &self.views, self.seed_count).is_some_and(|choice| choice.is_final)
    }
}

/// Returns whether a new connection to a master's address reaches that master. An open one proves
/// nothing: its peer may have vanished, or may take no further connections.
async fn answers(master: &Master, connector: &Connector) -> bool {
    let view = query_view(connector.clone(), master.address.clone(), ListedBy::Cluster).await;
    view.is_ok_and(|view| view.own_id.as_ref() == Some(&master.name))
}

async fn query_view(
    connector: Connector,
    address: Address,
    listed_by: ListedBy,
) -> Result<View, StoreError> {
    let query = async { View::of(&connector.open(&address).await?, listed_by).await };
    let view = within(connector.timeout, &address, query).await?;

    // It was removed from the cluster, or has not joined it yet.
    if view.slot_map.ranges().is_empty() {
        return Err(unavailable(format!(
            "the node at {address} reports no slot assignments"
        )));
    }
    Ok(view)
}

async fn within(
    limit: Duration,
    node: &Address,
    query: impl Future<Output = Result<View, StoreError>>,
) -> Result<View, StoreError> {
    let view = timeout(limit, query).await;
    view.unwrap_or_else(|_| Err(unavailable(format!("timed out waiting for {node}"))))
}
