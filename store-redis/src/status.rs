//! The status of the store: health, fullness and metrics.

use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::{join_all, select_ok};
use session_core::store::wait::Deadline;
use session_core::store::{SessionId, Shard, Status, StoreError, StoreStatus};

use crate::redis::error::{of_connecting, timed_out};
use crate::redis::protocol::server_info::ServerInfo;
use crate::redis::routing::client::Servers;
use crate::redis::routing::node::Node;
use crate::store::RedisStore;

/// The longest wait for one master of a cluster. A probe has two seconds for all of them.
const MASTER_TIMEOUT: Duration = Duration::from_secs(1);

/// The number of random slots that are tried while a master is down.
const SAMPLES: usize = 32;

/// A cluster is as full as the fullest of its masters. Redis does not count sessions, only all
/// keys.
///
/// A cluster that serves some slots is ready: another application server would reach no more.
#[async_trait]
impl Status for RedisStore {
    async fn status(&self) -> Result<StoreStatus, StoreError> {
        let client = &self.0.client;
        if let Servers::One(master) = &client.servers {
            return self.status_of(master).await;
        }

        let masters = client.masters().await?;
        let deadline = Deadline::after(MASTER_TIMEOUT);
        let queries = masters
            .iter()
            .map(|master| deadline.within(self.status_of(master)));
        let replies = join_all(queries).await;

        let mut status = StoreStatus::default();
        let mut is_master_down = false;
        for (master, reply) in masters.iter().zip(replies) {
            match reply.unwrap_or_else(|| Err(timed_out())) {
                Ok(own) => {
                    status.warnings.extend(own.warnings);
                    if own.fullness > status.fullness {
                        status.fullness = own.fullness;
                    }
                }
                Err(error) => {
                    let master = master.address().await?;
                    let why = error.in_words();
                    let warning = format!("the master {master} does not serve its sessions: {why}");
                    status.warnings.push(warning);
                    is_master_down = true;
                }
            }
        }

        // With a master down, the cluster may refuse all slots. One successful load rules that out.
        if is_master_down {
            let random_id = || SessionId::generate(Shard::random());
            let load = |_| Box::pin(self.0.load(random_id(), client.deadline()));
            select_ok((0..SAMPLES).map(load)).await?;

            // An empty list means ready.
            status.obstacles = Some(Vec::new());
        }
        Ok(status)
    }
}

impl RedisStore {
    async fn status_of(&self, master: &Node) -> Result<StoreStatus, StoreError> {
        let connector = &self.0.client.connector;
        let connection = master.connection(connector).await?;
        let info = connection
            .info(Some("memory"))
            .await
            .map_err(of_connecting)?;
        let info = ServerInfo::new(&info);

        let mut status = StoreStatus::default();
        status
            .warnings
            .extend(connector.in_use.check_eviction(connection.address(), &info));
        status.warnings.extend(master.warning());
        status.fullness = info.fullness();
        Ok(status)
    }
}
