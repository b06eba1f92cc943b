//! The watchdog, which finds a connection that the network has silently dropped.
//!
//! Such a connection looks like one to a slow server. It counts as lost if it stays silent while a
//! new one gets a reply. Its sockets are closed then, as though the server had reset them: reads
//! and unsent writes go to the next connection, and the outcome of the other writes is unknown.
//!
//! A task of the connection does the watching, so calls need no timer of their own for it.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use session_core::store::runtime::Task;
use session_core::store::wait::Deadline;
use tokio::time::sleep;

use crate::redis::address::Address;
use crate::redis::connection::socket::{Pinger, Traffic};
use crate::redis::connection::{Connection, Connector};

/// The wait for a reply, after which a ping is sent.
const OVERDUE: Duration = Duration::from_millis(125);

/// The wait for the reply to that, after which a new connection is tried.
const PING_TIMEOUT: Duration = Duration::from_millis(375);

/// The further wait for writes, which cannot be repeated. TCP retransmits after about 0.2 and
/// 0.6 s, so a new connection may well be first after a short pause of the network.
const WRITE_GRACE: Duration = Duration::from_millis(500);

struct Watchdog {
    connector: Connector,
    address: Address,
    pinger: Pinger,
    reads: Arc<Traffic>,
    writes: Option<Arc<Traffic>>,
}

/// Watches a connection whose first socket carries only plain reads.
pub(super) fn start(connection: &Connection, connector: &Connector) -> Task {
    let reads = &connection.reads.sender().socket;
    let writes = connection.writes.as_ref();
    let watchdog = Watchdog {
        connector: connector.clone(),
        address: connection.address.clone(),
        pinger: reads.pinger(),
        reads: reads.traffic(),
        writes: writes.map(|writes| writes.sender().socket.traffic()),
    };
    Task::spawn(&reads.runtime, watchdog.run())
}

impl Watchdog {
    async fn run(self) {
        while !self.next_silence_is_a_loss().await {}

        tracing::warn!(
            server = %self.address,
            "a connection to Redis is silent, although a new one works: reconnecting"
        );
        self.reads.close();

        if let Some(writes) = &self.writes {
            let replies = writes.replies();
            sleep(WRITE_GRACE).await;
            if writes.replies() == replies {
                writes.close();
            }
        }
    }

    /// Waits until a reply is overdue, and returns whether the connection is lost.
    async fn next_silence_is_a_loss(&self) -> bool {
        let overdue_write = async {
            match &self.writes {
                Some(writes) => writes.until_unanswered_for(OVERDUE).await,
                None => pending().await,
            }
        };
        tokio::select! {
            () = self.reads.until_unanswered_for(OVERDUE) => {}
            () = overdue_write => {}
        }

        // A server may hold writes back, so only the socket for reads can tell.
        let replies = self.reads.replies();
        let is_silent = || self.reads.replies() == replies;
        self.pinger.ping();
        sleep(PING_TIMEOUT).await;

        // Boxed, because the future is large and rarely needed.
        is_silent() && Box::pin(self.answers_new_connection()).await && is_silent()
    }

    /// A proxy may answer a ping itself while its server is slow, so this asks for more.
    async fn answers_new_connection(&self) -> bool {
        let Ok(connection) = self.connector.open(&self.address).await else {
            return false;
        };

        let query = connection.info(Some("replication"));
        let reply = Deadline::after(self.connector.timeout).within(query).await;
        matches!(reply, Some(Ok(_)))
    }
}
