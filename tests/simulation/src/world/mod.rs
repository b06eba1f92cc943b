//! The real product, and its environment: stores, a network, clocks, servers and a provider.

mod app;
mod backend;
mod clock;
mod database;
mod deferred;
mod feed;
pub(crate) mod former;
mod hold;
mod network;
mod outage;
mod peer;
pub(crate) mod provider;
mod server;

use std::sync::Arc;

use parking_lot::Mutex;
use session_core::Event;
use tokio::sync::watch;

pub(crate) use self::app::{Handler, Request, Response};
pub(crate) use self::backend::Backend;
pub(crate) use self::clock::{SimulatedClock, in_simulated_time};
pub(crate) use self::database::{Database, Row};
pub(crate) use self::deferred::Deferred;
pub(crate) use self::hold::Hold;
pub(crate) use self::network::{HANG, Network};
use self::outage::Outages;
pub(crate) use self::outage::{Outage, Symptom};
pub(crate) use self::peer::Peer;
pub(crate) use self::server::{LAYERS, Server};
use crate::moves::FeedState;
use crate::setup::Setup;

/// The environment that all servers of a story share.
pub(crate) struct World<'a> {
    pub(crate) setup: &'a Setup,
    pub(crate) backend: &'a Backend,
    /// The true time, which is also the store's.
    pub(crate) clock: SimulatedClock,
    /// The clocks of the servers' machines.
    pub(crate) machine_clocks: [SimulatedClock; 3],
    pub(crate) network: Arc<Network>,
    pub(crate) outages: Outages,
    pub(crate) database: Database,
    /// The hold of the current step, and of the calls of a server that is started in it.
    pub(crate) hold: Hold,
    pub(crate) deferred: Deferred,
    /// For each machine, the feeds of the backend's stores.
    pub(crate) feeds: [[watch::Sender<FeedState>; 4]; 3],
    /// The events of all servers that the model has yet to see.
    pub(crate) events: Arc<Mutex<Vec<Event>>>,
}

impl<'a> World<'a> {
    pub(crate) fn new(setup: &'a Setup, backend: &'a Backend) -> Self {
        let clock = SimulatedClock::starting_at(backend.reset());
        let skews = setup.clocks.unwrap_or_default();
        Self {
            setup,
            backend,
            machine_clocks: skews.map(|seconds| clock.ahead_by(seconds)),
            outages: Outages::new(clock.clone()),
            clock,
            network: Arc::default(),
            database: Database::new(),
            hold: Hold::default(),
            deferred: Deferred::default(),
            feeds: Default::default(),
            events: Arc::default(),
        }
    }
}
