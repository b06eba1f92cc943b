//! Sending commands to the right server, before the deadline of the call.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_ok;
use redis::{RedisResult, Value};
use session_core::store::wait::Deadline;
use session_core::store::{Applied, ErrorKind, StoreError};
use tokio::time::sleep;

use crate::redis::address::Address;
use crate::redis::connection::memory::Memory;
use crate::redis::connection::{Connection, Connector};
use crate::redis::error::{
    Failure, Redirect, config, of_connecting, of_reply, timed_out, unavailable,
};
use crate::redis::protocol::command::{Command, SendOptions};
use crate::redis::protocol::reply::time_in;
use crate::redis::protocol::server_info::ServerInfo;
use crate::redis::routing::cluster::Cluster;
use crate::redis::routing::node::Node;
use crate::redis::routing::slot_map::{Master, SlotMap};

/// The servers of a store.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) connector: Connector,
    pub(crate) servers: Servers,
    /// The timeout of a call.
    pub(crate) timeout: Duration,
}

#[derive(Debug)]
pub(crate) enum Servers {
    /// A single server, or the master that sentinels name.
    One(Arc<Node>),
    Cluster(Cluster),
}

impl Servers {
    /// The name of the topology, for the scripts.
    pub(crate) const fn kind(&self) -> &'static str {
        match self {
            Self::One(_) => "one",
            Self::Cluster(_) => "cluster",
        }
    }
}

/// The largest number of redirections in a row.
const MAX_REDIRECTIONS: usize = 16;
/// The pause before a call to a moving slot is tried again.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

impl Client {
    /// The deadline of a call that begins now.
    pub(crate) fn deadline(&self) -> Deadline {
        Deadline::after(self.timeout)
    }

    /// Sends a command, follows redirections, and waits for the reply.
    ///
    /// A write is never sent again if a server may have executed it.
    pub(crate) async fn run(
        &self,
        command: Command,
        deadline: Deadline,
    ) -> Result<Value, StoreError> {
        let reply = self.follow(&Arc::new(command), deadline).await;
        reply.map_err(|error| self.connector.in_use.adapt(error))
    }

    async fn follow(
        &self,
        command: &Arc<Command>,
        deadline: Deadline,
    ) -> Result<Value, StoreError> {
        let mut options = SendOptions::default();
        let mut node = self.node_within(deadline, command.slot()).await?;
        // A demoted master and a lost connection share one retry.
        let mut has_retried = false;
        let mut redirections = 0;

        while redirections < MAX_REDIRECTIONS {
            redirections += 1;

            // If the node is unreachable, another one may have taken over its slots.
            let connection = match self.connection_within(deadline, &node).await {
                Ok(connection) => connection,
                Err(error) => {
                    let successor = Box::pin(self.successor_of(&node, command.slot()));
                    node = deadline.within(successor).await.flatten().ok_or(error)?;
                    continue;
                }
            };

            let sending = pin!(connection.send(command, options, deadline));
            let timed = connection.clock.timed(sending, |outcome| match outcome {
                Ok(Ok(reply)) => time_in(reply),
                _ => None,
            });
            let error = match timed.await {
                Ok(Ok(reply)) => return Ok(reply),
                Ok(Err(error)) => error,
                // The connection was closed before the command was sent.
                Err(error)
                    if error.applied() == Applied::No
                        && !connection.is_open()
                        && !deadline.has_passed() =>
                {
                    continue;
                }
                Err(error) => return Err(error),
            };

            // We go on only if the server says that it did nothing, or if the lost command changes
            // no session.
            let was_asking = std::mem::take(&mut options.asking);
            match of_reply(error, command.writes()) {
                Failure::NoScript => {
                    options.with_text = true;
                    options.asking = was_asking;
                }
                // The slot has moved for good, so later commands go there as well.
                Failure::Moved(there) => {
                    let (cluster, address) = self.redirect_target(&there, &connection)?;
                    node = cluster.moved(command.slot(), address);
                }
                // The slot is moving, and this key has moved already: only this command goes there.
                Failure::Ask(there) => {
                    let (cluster, address) = self.redirect_target(&there, &connection)?;
                    node = cluster.node_at(address);
                    options.asking = true;
                }
                // The last try must leave time for its reply, or nobody would know its outcome.
                Failure::TryAgain if deadline <= Deadline::after(self.timeout / 4) => {
                    let why = "the keys are split between two nodes during a slot migration";
                    return Err(unavailable(why).contention());
                }
                Failure::TryAgain => {
                    // The deadline bounds this wait, so it does not use up the redirections.
                    redirections = 0;
                    sleep(RETRY_PAUSE).await;
                    node = self.node_within(deadline, command.slot()).await?;
                }
                Failure::Unserved(error) => {
                    let successor = Box::pin(self.successor_of(&node, command.slot()));
                    node = deadline.within(successor).await.flatten().ok_or(error)?;
                }
                // A new connection may lead to the master that has taken over.
                Failure::Demoted(error) => {
                    connection.retire();
                    if std::mem::replace(&mut has_retried, true) {
                        return Err(error);
                    }
                }
                // The outcome of the command is unknown.
                Failure::Broken(error) => {
                    connection.retire();
                    if command.writes() || std::mem::replace(&mut has_retried, true) {
                        return Err(error);
                    }
                }
                Failure::Final(error) => return Err(error),
            }
        }

        Err(unavailable("too many cluster redirections"))
    }

    /// The node that serves a slot. Futures that are rarely needed are boxed, here and below, which
    /// keeps those of ordinary calls small.
    async fn node_within(&self, deadline: Deadline, slot: u16) -> Result<Arc<Node>, StoreError> {
        match self.known_node_for(slot) {
            Some(node) => Ok(node),
            None => with_deadline(deadline, Box::pin(self.node_for(slot))).await,
        }
    }

    async fn connection_within(
        &self,
        deadline: Deadline,
        node: &Node,
    ) -> Result<Arc<Connection>, StoreError> {
        match node.open() {
            Some(connection) => Ok(connection),
            None => with_deadline(deadline, Box::pin(node.connection(&self.connector))).await,
        }
    }

    /// Returns the estimate of the memory that the server of a slot uses.
    pub(crate) async fn memory(
        &self,
        slot: u16,
        deadline: Deadline,
    ) -> Result<Arc<Memory>, StoreError> {
        if let Some(connection) = self.known_node_for(slot).and_then(|node| node.open())
            && let Some(memory) = connection.known_memory().await
        {
            return Ok(memory);
        }

        let query = async {
            let connection = self.connection_for(slot).await?;
            let mut reply = connection.fresh_memory().await;
            // The server may have closed the connection while it was idle.
            if reply.is_err() && !connection.is_open() {
                reply = self.connection_for(slot).await?.fresh_memory().await;
            }
            reply.map_err(of_connecting)
        };

        let reply = with_deadline(deadline, Box::pin(query)).await;
        reply.map_err(|error| self.connector.in_use.adapt(error))
    }

    /// Returns whether the server of a slot is known to have `SET … IFEQ`.
    pub(crate) fn has_ifeq(&self, slot: u16) -> bool {
        self.last_connection(slot)
            .is_some_and(|connection| connection.has_ifeq)
    }

    /// The last connection to the server of a slot, open or not.
    pub(crate) fn last_connection(&self, slot: u16) -> Option<Arc<Connection>> {
        match &self.servers {
            Servers::One(node) => node.last(),
            Servers::Cluster(cluster) => cluster.known_master_of(slot)?.last(),
        }
    }

    /// Decides whether the store can start although the master of `slot` has failed with `error`.
    /// It can if that master is only unreachable, and another master of its cluster answers.
    pub(crate) async fn serves_without(
        &self,
        slot: u16,
        error: &StoreError,
    ) -> Result<(), StoreError> {
        let is_unreachable = error.kind() == ErrorKind::Unavailable;
        if is_unreachable && matches!(self.servers, Servers::Cluster(_)) {
            let masters = self
                .deadline()
                .within(self.masters())
                .await
                .and_then(Result::ok)
                .unwrap_or_default();
            let opening = masters
                .iter()
                .map(|node| Box::pin(node.connection(&self.connector)));
            if !masters.is_empty() && select_ok(opening).await.is_ok() {
                let missing = self.node_for(slot).await?.address().await?;
                tracing::warn!(
                    server = %missing,
                    %error,
                    "a master is unreachable: sign-ins through this process will fail until it \
                     responds"
                );
                return Ok(());
            }
        }

        Err(error.clone())
    }

    /// A connection to the server of a slot.
    pub(crate) async fn connection_for(&self, slot: u16) -> Result<Arc<Connection>, StoreError> {
        let node = self.node_for(slot).await?;
        match node.connection(&self.connector).await {
            Ok(connection) => Ok(connection),
            Err(error) => {
                let node = self.successor_of(&node, slot).await.ok_or(error)?;
                node.connection(&self.connector).await
            }
        }
    }

    /// Waits for the reply to a query that was sent to one server.
    pub(crate) async fn await_reply<T>(
        &self,
        query: impl Future<Output = RedisResult<T>>,
    ) -> Result<T, StoreError> {
        let reply = self.deadline().within(query).await;
        reply.ok_or_else(timed_out)?.map_err(unavailable)
    }

    /// All servers that have sessions.
    pub(crate) async fn masters(&self) -> Result<Vec<Arc<Node>>, StoreError> {
        match &self.servers {
            Servers::One(node) => Ok(vec![Arc::clone(node)]),
            Servers::Cluster(cluster) => {
                let slot_map = cluster.slot_map(&self.connector).await?;
                let addresses = slot_map.masters().map(|master| master.address.clone());
                Ok(addresses.map(|address| cluster.node_at(address)).collect())
            }
        }
    }

    /// Asks which masters serve which slots.
    pub(crate) async fn slot_map(&self) -> Result<SlotMap, StoreError> {
        match &self.servers {
            Servers::One(node) => {
                // A hosted server may become a replica without closing its connections.
                if let Some(connection) = node.open()
                    && self.slot_map_at(&connection).await.is_err()
                {
                    connection.retire();
                }
                Ok(SlotMap::of_one(node.address().await?))
            }
            Servers::Cluster(cluster) => cluster.slot_map(&self.connector).await,
        }
    }

    /// The connection to a master.
    pub(crate) async fn connection_to(
        &self,
        master: &Master,
    ) -> Result<Arc<Connection>, StoreError> {
        let node = match &self.servers {
            Servers::One(node) => Arc::clone(node),
            Servers::Cluster(cluster) => cluster.node_at(master.address.clone()),
        };
        node.connection(&self.connector).await
    }

    /// Asks a master which masters serve which slots.
    pub(crate) async fn slot_map_at(&self, master: &Connection) -> Result<SlotMap, StoreError> {
        if let Servers::Cluster(_) = &self.servers {
            return SlotMap::known_to(master).await;
        }

        let info = master
            .info(Some("replication"))
            .await
            .map_err(unavailable)?;
        ServerInfo::new(&info).check_role()?;
        Ok(SlotMap::of_one(master.address().clone()))
    }

    fn known_node_for(&self, slot: u16) -> Option<Arc<Node>> {
        match &self.servers {
            Servers::One(node) => Some(Arc::clone(node)),
            Servers::Cluster(cluster) => cluster.known_master_of(slot),
        }
    }

    async fn node_for(&self, slot: u16) -> Result<Arc<Node>, StoreError> {
        match &self.servers {
            Servers::One(node) => Ok(Arc::clone(node)),
            Servers::Cluster(cluster) => cluster.master_of(slot, &self.connector).await,
        }
    }

    /// The node that has taken over a slot from `node`. Only a cluster can have one.
    async fn successor_of(&self, node: &Arc<Node>, slot: u16) -> Option<Arc<Node>> {
        match &self.servers {
            Servers::One(_) => None,
            Servers::Cluster(cluster) => cluster.successor_of(node, slot, &self.connector).await,
        }
    }

    fn redirect_target(
        &self,
        there: &Redirect,
        here: &Connection,
    ) -> Result<(&Cluster, Address), StoreError> {
        match (&self.servers, there.seen_from(here.address())) {
            (Servers::Cluster(cluster), Some(address)) => Ok((cluster, address)),
            (Servers::Cluster(_), None) => Err(unavailable(
                "received a cluster redirection without a target address",
            )),
            (Servers::One(_), _) => Err(config("the server is a Redis Cluster node")),
        }
    }
}

/// Applies the deadline to a step that precedes the sending of a command.
async fn with_deadline<T>(
    deadline: Deadline,
    preparing: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, StoreError> {
    deadline
        .within(preparing)
        .await
        .unwrap_or_else(|| Err(timed_out()))
}
