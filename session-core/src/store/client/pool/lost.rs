//! Statements on connections that the network has silently dropped.
//!
//! When a [hedged load](super::load) wins, each statement that is overdue fails as though the
//! server had reset its connection. A store then repeats a read, and reports a write as unknown.
//! A write fails only once the server says that it is not running, because it may just be slow. A
//! slow read is repeated too, so long reads must come in pages.

use std::io;
use std::sync::Arc;

use tokio::time::Instant;

use super::unanswered::until_not_running;
use super::{Driver, Lease, Pool, Purpose};
use crate::store::client::wait::now;

/// A guard that ends the wait for one statement if its connection is lost.
#[derive(Debug)]
pub struct Watch<D: Driver> {
    pool: Pool<D>,
    purpose: Purpose,
}

impl<D: Driver> Lease<D> {
    /// A watch for the next statement. Pass [`Read`](Purpose::Read) if that commits nothing.
    #[must_use]
    pub fn watch(&self, purpose: Purpose) -> Watch<D> {
        let pool = self.pool().clone();
        Watch { pool, purpose }
    }
}

impl<D: Driver> Watch<D> {
    /// Waits for the reply to a statement.
    ///
    /// # Errors
    ///
    /// That of the statement, or `TimedOut` if the connection is lost. It must be closed then.
    pub async fn reply<T, E: From<io::Error>>(
        self,
        statement: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let sent_at = now();
        let lost = async {
            let mut lost_before = self.pool.0.lost_before.subscribe();
            let _ = lost_before.wait_for(|before| sent_at < *before).await;
            if self.purpose != Purpose::Read {
                Box::pin(until_not_running(&Arc::downgrade(&self.pool.0))).await;
            }
            let why = "the connection is silent, although a new one works";
            io::Error::new(io::ErrorKind::TimedOut, why)
        };

        tokio::select! {
            biased;
            reply = statement => reply,
            error = lost => Err(error.into()),
        }
    }
}

impl<D: Driver> Pool<D> {
    /// Gives up the unanswered statements that were sent before this time.
    pub(super) fn count_as_lost(&self, before: Instant) {
        let lost_before = &self.0.lost_before;
        lost_before.send_modify(|latest| *latest = before.max(*latest));
    }

    /// Returns whether a statement that is still unanswered counts as lost.
    pub(super) fn is_lost(&self, sent_at: Instant) -> bool {
        sent_at < *self.0.lost_before.borrow()
    }
}
