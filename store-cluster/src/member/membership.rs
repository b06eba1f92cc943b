//! The membership of one node: it runs the SWIM protocol, and reports changes.
//!
//! The crate foca implements the protocol without any I/O. This file sends its datagrams over the
//! mesh, runs its timers, and copies its view into the `Roster`, our own list of which nodes are
//! up, down or gone.

use std::collections::HashMap;
use std::num::{NonZeroU32, NonZeroUsize};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use foca::{AccumulatingRuntime, Config, Foca, NoCustomBroadcast, PeriodicParams, PostcardCodec};
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;
use rand::SeedableRng;
use rand::rngs::SmallRng;
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;

use super::identity::Member;
use super::roster::{Change, Roster};
use super::seeds::Seeds;
use crate::net::{Mesh, NodeName, Peer, Reachability, ticks};
use crate::replica::Presence;

/// The interval at which the roster is updated from the protocol's list of members. Its
/// notifications alone are not enough: one missed notification would never be corrected.
const UPDATE_EVERY: Duration = Duration::from_millis(100);
/// The interval at which nodes that are down are contacted. This reunites a cluster after a
/// partition.
const CONTACT_DOWN_EVERY: Duration = Duration::from_secs(5);
/// The interval at which one other node is sent the latest changes.
const GOSSIP_EVERY: Duration = Duration::from_millis(500);
/// The time within which all gossip about a lost node has ended. A node that forgot it sooner would
/// take that gossip for news, and spread it again.
const GOSSIP_SETTLES: Duration = Duration::from_mins(1);
/// The number of updates between two attempts of a node without live members to contact the others.
const CONTACT_WHEN_ALONE: u32 = 10;
/// The time for which a node is down before a warning is logged. The protocol's gossip that a node
/// leaves can arrive before that node's goodbye.
const WARN_AFTER: Duration = Duration::from_secs(1);
/// The number of nodes above which a warning is logged.
const MANY_NODES: usize = 32;

/// An event for the membership.
#[derive(Debug)]
pub(crate) enum Event {
    /// A datagram of the protocol has arrived.
    Datagram(Bytes),
    /// A peer was reached.
    Found(Peer),
    /// A peer has left for good.
    Left(Peer),
    /// The operator gives up on a node. The reply is true if the node is gone.
    Forget(NodeName, oneshot::Sender<bool>),
    /// This node leaves for good.
    Leave(oneshot::Sender<()>),
}

/// The function that is called when the presence of a node changes.
pub(crate) type OnChange = Box<dyn Fn(&Peer, Presence) + Send>;

/// The membership of one node.
pub(crate) struct Membership {
    foca: Foca<Member, PostcardCodec, SmallRng, NoCustomBroadcast>,
    runtime: AccumulatingRuntime<Member>,
    timers: FuturesUnordered<BoxFuture<'static, foca::Timer<Member>>>,
    /// Yields each node that went down, after [`WARN_AFTER`].
    warnings: FuturesUnordered<BoxFuture<'static, Peer>>,
    /// True once this node has left: the others no longer say goodbye to it.
    has_left: bool,
    mesh: Arc<Mesh>,
    roster: Arc<Mutex<Roster>>,
    seeds: Arc<Seeds>,
    on_change: OnChange,
    /// The time after which a node that is down is dropped.
    forget_after: Option<Duration>,
    /// The number of nodes for which the protocol is configured, including this one.
    size: usize,
    /// The number of updates in a row that found no live member.
    updates_alone: u32,
}

impl Membership {
    pub(crate) fn new(
        mesh: Arc<Mesh>,
        roster: Arc<Mutex<Roster>>,
        seeds: Arc<Seeds>,
        forget_after: Option<Duration>,
        on_change: OnChange,
    ) -> Self {
        let member = Member::new(mesh.local.peer.clone());
        let rng = SmallRng::seed_from_u64(getrandom::u64().unwrap_or(member.peer.incarnation));
        Self {
            foca: Foca::new(member, config(1, forget_after), rng, PostcardCodec),
            runtime: AccumulatingRuntime::new(),
            timers: FuturesUnordered::new(),
            warnings: FuturesUnordered::new(),
            has_left: false,
            mesh,
            roster,
            seeds,
            on_change,
            forget_after,
            size: 1,
            updates_alone: 0,
        }
    }

    /// Runs the protocol for as long as the node runs.
    pub(crate) async fn run(mut self, mut events: mpsc::Receiver<Event>) {
        let seeds = Arc::clone(&self.seeds);
        let drive = async {
            let mut updates = ticks(UPDATE_EVERY);
            loop {
                tokio::select! {
                    Some(event) = events.recv() => self.handle(event),
                    Some(timer) = self.timers.next() => {
                        log_error(self.foca.handle_timer(timer, &mut self.runtime));
                    }
                    Some(peer) = self.warnings.next(), if !self.has_left => {
                        self.warn_if_still_down(&peer);
                    }
                    _ = updates.tick() => self.update(),
                }
                self.perform();
            }
        };
        tokio::join!(seeds.keep_resolving(), drive);
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Datagram(datagram) => {
                let before = self.foca.num_members();
                log_error(self.foca.handle_data(&datagram, &mut self.runtime));
                // A new member must be in the roster before it is dialled.
                if self.foca.num_members() > before {
                    self.update();
                }
            }
            Event::Found(peer) => self.add_found(peer),
            Event::Left(peer) => {
                let changes = self.roster.lock().left(&peer);
                self.report(changes);
            }
            Event::Forget(node, done) => {
                let changes = self.roster.lock().forget(&node);
                // Report first: once the caller has its reply, no call may still wait for the
                // node.
                self.report(changes);
                let is_gone = self.roster.lock().is_gone(&node);
                // The caller may have been dropped.
                let _ = done.send(is_gone);
            }
            Event::Leave(done) => {
                self.has_left = true;
                log_error(self.foca.leave_cluster(&mut self.runtime));
                self.perform();
                let _ = done.send(());
            }
        }
    }

    /// Adds a peer that was just reached to the roster, and announces this node to it.
    fn add_found(&mut self, found: Peer) {
        // This incarnation may have corrected its start time to be accepted.
        let own = self.mesh.peer();
        if own != self.foca.identity().peer
            && let Some(identity) = self.foca.identity().next(own)
        {
            log_error(self.foca.change_identity(identity, &mut self.runtime));
        }

        let changes = self.roster.lock().found(&found);
        for (peer, presence) in changes {
            if presence == Presence::Down {
                // This deserves no warning: the protocol will report it as up in a moment.
                tracing::info!(?peer, "discovered a node");
                (self.on_change)(&peer, presence);
            } else {
                self.report(vec![(peer, presence)]);
            }
        }

        if !self.is_live(&found) {
            log_error(self.foca.announce(Member::new(found), &mut self.runtime));
        }
    }

    fn warn_if_still_down(&self, peer: &Peer) {
        let presence = self.roster.lock().presence(peer);
        if presence == Presence::Down {
            tracing::warn!(
                ?peer,
                ?presence,
                "a node is down or unreachable: restart it or repair the network, or run \
                 `sessions forget NAME` if it is gone for good"
            );
        }
    }

    /// Performs the actions that the protocol has requested.
    fn perform(&mut self) {
        while let Some((to, datagram)) = self.runtime.to_send() {
            // The protocol takes a node that is gone for one that is down, and would call it for a
            // day. If it restarts, it needs that call only while no seed can lead it here.
            let is_gone = self.roster.lock().presence(&to.peer) == Presence::Gone;
            if !is_gone || !self.has_live_seed() {
                self.mesh.send(to.peer.addr, datagram);
            }
        }
        while let Some((after, timer)) = self.runtime.to_schedule() {
            self.timers.push(sleep(after).map(|()| timer).boxed());
        }
        while let Some(notification) = self.runtime.to_notify() {
            tracing::debug!(?notification, "membership protocol");
        }
    }

    /// Returns true if this node is linked with a seed, is one itself, or needs none.
    fn has_live_seed(&self) -> bool {
        let own = self.mesh.local.peer.addr;
        let is_live =
            |seed| seed == own || matches!(self.mesh.reachability(seed), Reachability::Linked(_));
        self.seeds.are_only(own) || self.seeds.addrs().into_iter().any(is_live)
    }

    /// Updates the roster, the links and the protocol's configuration from the protocol's list of
    /// members.
    fn update(&mut self) {
        let live: HashMap<u64, Peer> = self
            .foca
            .iter_members()
            .map(|member| &member.id().peer)
            // When a process ends, its host refuses connections at once. The protocol needs seconds
            // to notice.
            .filter(|peer| self.mesh.reachability(peer.addr) != Reachability::PortClosed)
            .map(|peer| (peer.incarnation, peer.clone()))
            .collect();
        let changes = self.roster.lock().set_live(&live);
        self.report(changes);
        self.drop_lost();

        // Without its link, a closed port would be forgotten, and the node would count as up again.
        let mut addrs = self.roster.lock().addrs();
        let members = self.foca.iter_members().map(|member| &member.id().peer);
        let admitted = members.filter(|peer| self.roster.lock().admit(peer).is_ok());
        addrs.extend(admitted.map(|peer| peer.addr));
        addrs.extend(self.seeds.addrs());
        addrs.remove(&self.mesh.local.peer.addr);
        // Close the link to a replaced incarnation whose process still lives. Otherwise the
        // protocol would reject it, and it would try again at once, in an endless loop.
        self.mesh
            .set_addrs(&addrs, |peer| self.roster.lock().admit(peer).is_ok());

        self.contact_when_alone();
        self.resize(live.len() + 1);
    }

    /// Stops waiting for the nodes that have been down for `forget_after`.
    fn drop_lost(&self) {
        let Some(after) = self.forget_after else {
            return;
        };
        let updates = after.as_millis() / UPDATE_EVERY.as_millis();
        let updates = u64::try_from(updates).unwrap_or(u64::MAX);

        // A node that disputes this one's clock is not lost, and may be the one that is right.
        let disputing = self.mesh.addrs_with_other_clocks();
        let is_spared = |peer: &Peer| disputing.contains(&peer.addr);
        let changes = self.roster.lock().drop_absent(updates, is_spared);
        self.report(changes);
    }

    /// Contacts the known nodes if none is live, since the protocol itself stops trying then.
    fn contact_when_alone(&mut self) {
        if self.foca.iter_members().next().is_some() {
            self.updates_alone = 0;
            return;
        }

        self.updates_alone += 1;
        if self.updates_alone.is_multiple_of(CONTACT_WHEN_ALONE) {
            for peer in self.roster.lock().dialled() {
                let member = Member::new(peer.clone());
                log_error(self.foca.announce(member, &mut self.runtime));
            }
        }
    }

    fn resize(&mut self, size: usize) {
        if size == self.size {
            return;
        }
        if size > MANY_NODES && self.size <= MANY_NODES {
            tracing::warn!(
                size,
                "the cluster is large: every node stores all sessions and applies all writes, so \
                 more nodes add no capacity. Use fewer nodes, or a store with a server"
            );
        }

        self.size = size;
        log_error(self.foca.set_config(config(size, self.forget_after)));
    }

    fn is_live(&self, peer: &Peer) -> bool {
        self.foca
            .iter_members()
            .any(|member| member.id().peer.incarnation == peer.incarnation)
    }

    fn report(&self, changes: Vec<Change>) {
        for (peer, presence) in changes {
            tracing::info!(?peer, ?presence, "node state changed");
            (self.on_change)(&peer, presence);
            if presence == Presence::Down && !self.has_left {
                self.warnings.push(sleep(WARN_AFTER).map(|()| peer).boxed());
            }
        }
    }
}

/// Logs an error of the protocol. Each concerns a single datagram, and the protocol recovers on its
/// own.
fn log_error(result: Result<(), foca::Error>) {
    if let Err(error) = result {
        tracing::debug!(%error, "membership protocol");
    }
}

/// Returns the protocol's configuration for this number of nodes. A node that does not answer is
/// declared down after about 6 s with up to ten nodes, and a little later with more.
fn config(size: usize, forget_after: Option<Duration>) -> Config {
    let size = u32::try_from(size).ok().and_then(NonZeroU32::new);
    let defaults = Config::new_lan(size.unwrap_or(NonZeroU32::MIN));
    Config {
        // From then on, the roster alone remembers a lost node.
        remove_down_after: forget_after
            .map(|after| after.max(GOSSIP_SETTLES))
            .or(defaults.remove_down_after),
        periodic_announce_to_down_members: Some(PeriodicParams {
            frequency: CONTACT_DOWN_EVERY,
            // Three nodes at a time.
            num_members: NonZeroUsize::MIN.saturating_add(2),
        }),
        // Probes carry the changes, too, so one node at a time is enough.
        periodic_gossip: Some(PeriodicParams {
            frequency: GOSSIP_EVERY,
            num_members: NonZeroUsize::MIN,
        }),
        ..defaults
    }
}
