//! Loads, which check their own connection, and so take one round trip on a quiet server too.
//!
//! A load brings the server's role with it, and is safe to repeat. But a connection that a firewall
//! has dropped looks like a slow one. So an overdue load is *hedged*: it is also sent on a new
//! connection, and the first reply counts.
//!
//! A hedge costs a login and a connection beyond the limit, so two rules keep hedges rare:
//!
//! - While one load has the spare slot, the others check their connections first, as other calls
//!   do. If a firewall has dropped all connections, they then log in together.
//! - If the overdue reply wins, the server is only slow. For a minute, the pool then waits longer
//!   before it hedges a load or gives up on a check. Checking first would not do: in a pooler's
//!   queue, a check is as slow as a load.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::idle::CHECK_TIMEOUT;
use super::{Check, Driver, Lease, Pool, Purpose, Slot};
use crate::store::client::wait::Deadline;
use crate::store::contract::error::StoreError;

/// The time for which a server counts as slow after an overdue reply.
const SLOW_TIME: Duration = Duration::from_secs(60);

impl<D: Driver> Pool<D> {
    /// Runs a load, usually without checking an idle connection first. The caller applies the
    /// timeout.
    ///
    /// `send` must only read, and fail unless [`Lease::confirm`] accepts the role in its reply. It
    /// may be called three times, and twice at once.
    ///
    /// # Errors
    ///
    /// The error of `send` on a checked connection, or the driver's if no connection is open.
    pub async fn load<T, E, F>(&self, send: impl Fn(Lease<D>) -> F) -> Result<T, E>
    where
        E: From<StoreError>,
        F: Future<Output = Result<T, E>>,
    {
        if let Some(spare) = self.spare_slot() {
            let lease = self.acquire_with(Purpose::Read, Check::ByLoad).await?;
            if lease.is_checked() {
                drop(spare);
                return send(lease).await;
            }

            // Boxed, because the future is large, and a busy server rarely needs it.
            if let Some(reply) = Box::pin(self.hedged(lease, spare, &send)).await {
                return Ok(reply);
            }
        }
        send(self.acquire_for_batch(Purpose::Read).await?).await
    }

    /// Takes the slot for a hedge. Returns `None` if the load must check its connection first.
    fn spare_slot(&self) -> Option<Slot> {
        Some(Slot {
            permit: Arc::clone(&self.0.spare_slot).try_acquire_owned().ok()?,
            _write: None,
        })
    }

    /// Sends a load on an unchecked connection, and hedges it. Returns `None` if it has failed.
    async fn hedged<T, E, F>(
        &self,
        lease: Lease<D>,
        spare: Slot,
        send: &impl Fn(Lease<D>) -> F,
    ) -> Option<T>
    where
        F: Future<Output = Result<T, E>>,
    {
        let overdue_at = Deadline::after(CHECK_TIMEOUT);
        let mut first = Box::pin(send(lease));
        tokio::select! {
            biased;
            reply = &mut first => {
                // A slow statement just before may have put the hedge off.
                if reply.is_ok() && overdue_at.has_passed() {
                    self.count_as_slow(SLOW_TIME);
                }
                return reply.ok();
            }
            () = sleep(self.check_timeout()) => {}
        }

        let second = async {
            let lease = match self.open_spare(spare).await {
                Some(lease) => lease,
                // The server grants no further connection, but another idle one may work.
                None => self.acquire_for_batch(Purpose::Read).await.ok()?,
            };
            let is_new = !lease.is_reused();
            let reply = send(lease).await.ok()?;

            if is_new {
                // The other idle connections are probably unresponsive as well.
                self.close_untrusted();
            }
            Some(reply)
        };
        tokio::select! {
            biased;
            Ok(reply) = first => {
                self.count_as_slow(SLOW_TIME);
                Some(reply)
            }
            Some(reply) = Box::pin(second) => Some(reply),
            else => None,
        }
    }

    /// Opens a connection beyond the limit, since silent ones may hold all slots. It counts as
    /// unchecked, so the connection that loses the race is closed, whichever it is.
    async fn open_spare(&self, slot: Slot) -> Option<Lease<D>> {
        let mut connection = self.connect().await.ok()?;
        connection.is_checked = false;
        Some(Lease::new(self.clone(), connection, slot, false))
    }
}
