//! The waits of a write: for its lock, and for the other nodes to confirm and acknowledge it.

use std::time::Duration;

use session_core::store::StoreError;
use tokio::time::timeout;

use crate::error::unavailable;
use crate::net::Uptime;
use crate::node::{AckPolicy, WriteAck};
use crate::replica::{Effects, Intent, Now, Replica, ReplicaError, Written};
use crate::store::ClusterStore;

impl ClusterStore {
    /// Returns the outcome of a write once enough nodes have acknowledged it.
    pub(crate) async fn replicated<T>(
        &self,
        written: Written<T>,
        ack: AckPolicy,
    ) -> Result<T, StoreError> {
        if let Some(seq) = written.seq {
            self.wait_for_acks(seq, ack, self.0.facts.time_limit)
                .await?;
        }
        Ok(written.outcome)
    }

    /// Runs a write that has to wait for a lock, and returns its outcome once that is confirmed and
    /// acknowledged.
    ///
    /// The wait for the lock comes on top of the timeout. Otherwise a node whose round trip fits
    /// into the timeout only once, because it is distant or busy, would serve no conditional write.
    pub(crate) async fn write_locked<T: Send + 'static>(
        &self,
        intent: Intent,
        ack: AckPolicy,
        write: impl FnOnce(&mut Replica, Now, &mut Effects) -> Result<Written<T>, ReplicaError>
        + Send
        + 'static,
    ) -> Result<T, StoreError> {
        let elapsed = Uptime::start();
        let (mut pending, lock_wait) = self.node().serve(|replica, now, effects| {
            let pending = replica.queue(now, intent, write, effects)?;
            Ok((pending, replica.options.lock_wait()))
        })?;

        let written = match timeout(lock_wait, &mut pending.written).await {
            Ok(written) => written.ok(),
            // Within a step, so that the write has either run, or never will.
            Err(_) => self.node().step(|_, _, _| {
                let written = pending.written.try_recv().ok();
                if written.is_none() {
                    pending.confirmed.close();
                }
                written
            }),
        };
        let Written { outcome, seq } = written.unwrap_or(Err(ReplicaError::NoLock))?;
        let Some(seq) = seq else {
            return Ok(outcome);
        };

        // A caller that was polled late still gets the whole timeout.
        let unused = lock_wait.saturating_sub(elapsed.read());
        let limit = self.0.facts.time_limit.saturating_add(unused);
        let confirmed = async {
            let why = "too few nodes have confirmed that this node still held the lock";
            match timeout(limit, pending.confirmed).await {
                Ok(Ok(())) => Ok(()),
                Ok(Err(_)) | Err(_) => Err(unavailable().unknown().because(why)),
            }
        };
        tokio::try_join!(confirmed, self.wait_for_acks(seq, ack, limit))?;
        Ok(outcome)
    }

    /// Waits at most `within` until other nodes have acknowledged this node's changes up to `seq`.
    pub(crate) async fn wait_for_acks(
        &self,
        seq: u64,
        ack: AckPolicy,
        within: Duration,
    ) -> Result<(), StoreError> {
        let acks = &self.0.node.acks;
        let limit = self.0.facts.time_limit;
        let acknowledged = async {
            match ack {
                AckPolicy::Reachable => {
                    acks.wait_for_reached(seq, limit / 2).await;
                    acks.wait(seq, WriteAck::ONE).await;
                }
                AckPolicy::Required(required) => acks.wait(seq, required).await,
            }
        };

        timeout(within, acknowledged).await.map_err(|elapsed| {
            tracing::debug!(
                seq,
                ?ack,
                "applied a session change locally, but timed out waiting for acknowledgement"
            );
            unavailable().unknown().because(elapsed)
        })
    }
}
