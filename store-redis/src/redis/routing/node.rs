//! Servers, and their connections.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use session_core::StoreError;
use tokio::time::sleep;

use crate::redis::address::Address;
use crate::redis::connection::{Connection, Connector};
use crate::redis::routing::cluster::Identity;
use crate::redis::routing::sentinels::Sentinels;
use crate::redis::routing::single_flight::SingleFlight;

/// The time that a server needs to notice that a connection was closed.
const CLOSE_DELAY: Duration = Duration::from_millis(20);

/// A server. The connection is opened when it is first needed, and again after it was lost.
#[derive(Debug)]
pub(crate) struct Node {
    locator: Arc<Locator>,
    current: Arc<Current>,
    connecting: SingleFlight<Arc<Connection>>,
}

/// The last connection to a server.
#[derive(Debug, Default)]
struct Current(Mutex<Option<Arc<Connection>>>);

/// The source of a server's address.
#[derive(Debug)]
pub(crate) enum Locator {
    Address(Address),
    /// A master of this cluster, which each new connection has to confirm.
    Member(Address, Arc<Identity>),
    /// The sentinels know its address. They are asked for each new connection, and while it
    /// exists.
    Sentinels(Arc<Sentinels>),
}

impl Node {
    pub(crate) fn new(locator: Locator) -> Self {
        Self {
            locator: Arc::new(locator),
            current: Arc::default(),
            connecting: SingleFlight::default(),
        }
    }

    /// The open connection, or a new one.
    pub(crate) async fn connection(
        &self,
        connector: &Connector,
    ) -> Result<Arc<Connection>, StoreError> {
        if let Some(connection) = self.open() {
            return Ok(connection);
        }

        let locator = Arc::clone(&self.locator);
        let current = Arc::clone(&self.current);
        let connector = connector.clone();
        let connecting = async move {
            // Another caller may have connected since the check above.
            if let Some(connection) = current.open() {
                return Ok(connection);
            }

            let address = locator.address(&current).await?;
            let mut connection = locator.connect(&address, &connector).await;
            // The server may grant no further connection while the last one is open.
            if connection.is_err() && current.close_unused() {
                sleep(CLOSE_DELAY).await;
                connection = locator.connect(&address, &connector).await;
            }
            let connection = Arc::new(connection?);

            if let Locator::Sentinels(sentinels) = &*locator {
                let watched = Arc::downgrade(&connection);
                tokio::spawn(Arc::clone(sentinels).close_when_replaced(watched));
            }

            let last = current.0.lock().replace(Arc::clone(&connection));
            if let Some(last) = last.filter(|last| last.address() != connection.address()) {
                let from = last.address();
                let to = connection.address();
                tracing::warn!(
                    %from,
                    %to,
                    "Redis has failed over: the sentinels report a new master"
                );
            }
            Ok(connection)
        };
        self.connecting.join(connecting).await
    }

    /// The last connection, open or not.
    pub(crate) fn last(&self) -> Option<Arc<Connection>> {
        self.current.0.lock().clone()
    }

    /// The current address.
    pub(crate) async fn address(&self) -> Result<Address, StoreError> {
        self.locator.address(&self.current).await
    }

    /// The warning about sentinels that disagree, if they do.
    pub(crate) fn warning(&self) -> Option<String> {
        match &*self.locator {
            Locator::Sentinels(sentinels) => sentinels.warning(),
            Locator::Address(_) | Locator::Member(..) => None,
        }
    }

    /// The open connection, if there is one.
    pub(crate) fn open(&self) -> Option<Arc<Connection>> {
        self.current.open()
    }
}

impl Locator {
    async fn address(&self, current: &Current) -> Result<Address, StoreError> {
        match self {
            Self::Address(address) | Self::Member(address, _) => Ok(address.clone()),
            Self::Sentinels(sentinels) => {
                let last = current.0.lock().clone();
                // Boxed, because the future is large, and only one kind of store needs it.
                Box::pin(sentinels.master(last.as_deref())).await
            }
        }
    }

    async fn connect(
        &self,
        address: &Address,
        connector: &Connector,
    ) -> Result<Connection, StoreError> {
        match self {
            Self::Member(_, cluster) => Box::pin(cluster.connect(address, connector)).await,
            Self::Address(_) | Self::Sentinels(_) => connector.connect(address).await,
        }
    }
}

impl Current {
    /// Closes the last connection unless a call is using it, and returns whether it did.
    fn close_unused(&self) -> bool {
        let last = self.0.lock();
        let unused = last
            .as_ref()
            .filter(|connection| Arc::strong_count(connection) == 1);
        unused.inspect(|connection| connection.close()).is_some()
    }

    fn open(&self) -> Option<Arc<Connection>> {
        self.0
            .lock()
            .as_ref()
            .filter(|connection| connection.is_ready())
            .cloned()
    }
}
