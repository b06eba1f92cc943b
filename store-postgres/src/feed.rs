//! The feed: stores that use the same tables notify each other with NOTIFY.
//!
//! A *gap* tells readers that they may have missed something. A *nonce* is a number that a reader
//! sends through the feed, to learn when it has received everything before it.

use std::time::Duration;

use session_core::store::feed::{FeedItem, FeedPublisher};
use session_core::store::listener::Channel;
use session_core::store::pool::Role;
use session_core::store::{Applied, StoreError};
use sqlx::Executor as _;
use sqlx::postgres::{PgListener, PgPoolOptions};

use crate::error::{Failure, NAME, unapplied};
use crate::sql::driver::{ROLE, role};
use crate::sql::server::PostgresServer;

/// The time after which an idle connection is checked.
const SILENCE: Duration = Duration::from_secs(2);

/// The channel of a store's tables, and the way to connect to it.
pub(crate) struct Notifications {
    pub(crate) server: PostgresServer,
    pub(crate) name: String,
    /// `false` if a pooler may share the connection with other clients.
    pub(crate) may_change_settings: bool,
    pub(crate) timeout: Duration,
}

impl Channel for Notifications {
    const STORE: &str = NAME;
    const CAPACITY: usize = 4096;
    const RETRY_PAUSE: Duration = Duration::from_millis(500);

    type Subscription = PgListener;

    async fn connect(&self) -> Result<PgListener, StoreError> {
        let opening = async {
            // sqlx only listens on connections of a pool. Each attempt makes a new pool, because a
            // connection that hangs returns to its pool late or never.
            let pool = PgPoolOptions::new()
                .max_connections(1)
                .idle_timeout(None)
                .max_lifetime(None)
                // sqlx adds this to an `Instant`, which panics if it overflows.
                .acquire_timeout(self.timeout.min(Duration::from_secs(u32::MAX.into())));
            let connect = |options| pool.clone().connect_with(options);
            let pool = self.server.log_in(connect).await?;

            let mut listener = PgListener::connect_with(&pool).await?;
            listener.eager_reconnect(false);
            // The feed may be silent for longer than the server keeps an idle connection.
            if self.may_change_settings {
                listener.execute("SET idle_session_timeout = 0").await?;
            }
            listener.listen(&self.name).await?;
            Ok(listener)
        };

        match tokio::time::timeout(self.timeout, opening).await {
            Ok(opened) => opened.map_err(unapplied),
            Err(_) => Err(Failure::timed_out(Applied::No)),
        }
    }

    /// Publishes notifications until the connection is lost, or another server may have taken over.
    async fn receive(&self, mut listener: PgListener, publisher: &FeedPublisher) {
        loop {
            match tokio::time::timeout(SILENCE, listener.try_recv()).await {
                Ok(Ok(Some(notification))) => {
                    publisher.send(item(notification.payload()).unwrap_or(FeedItem::Gap));
                }
                // `None` is how sqlx reports a lost connection.
                Ok(Ok(None) | Err(_)) => return,
                Err(_) => {
                    // A lost connection is as silent as an idle one.
                    let reply = tokio::time::timeout(self.timeout, listener.fetch_one(ROLE));
                    let role = reply.await.map(|row| role(&row?));
                    if !matches!(role, Ok(Ok(Role::Primary))) {
                        return;
                    }
                }
            }
        }
    }

    fn log_failure(&self, error: &StoreError) {
        tracing::warn!(%error, "lost the change feed's LISTEN connection; reconnecting");
    }
}

/// Reads a notification: a letter, then an id or a nonce.
fn item(payload: &str) -> Option<FeedItem> {
    let (kind, rest) = payload.split_at_checked(1)?;
    match kind {
        "e" => Some(FeedItem::Ended(rest.parse().ok()?)),
        "r" => Some(FeedItem::Renewed(rest.parse().ok()?)),
        "n" => Some(FeedItem::Echo(u64::from_str_radix(rest, 16).ok()?)),
        _ => None,
    }
}

/// The notification that carries a nonce.
pub(crate) fn nonce_payload(nonce: u64) -> String {
    format!("n{nonce:x}")
}

#[cfg(test)]
mod tests {
    use session_core::store::{SessionId, Shard};

    use super::*;

    #[test]
    fn a_notification_is_an_end_a_renewal_or_a_nonce_and_anything_else_is_a_gap() {
        let id = SessionId::generate(Shard::random());
        assert_eq!(item(&format!("e{id}")), Some(FeedItem::Ended(id)));
        assert_eq!(item(&format!("r{id}")), Some(FeedItem::Renewed(id)));

        for nonce in [0, 1, u64::MAX] {
            assert_eq!(item(&nonce_payload(nonce)), Some(FeedItem::Echo(nonce)));
        }

        for other in ["", "e", "n", "ng", "x", "é", "e123", &format!("x{id}")] {
            assert_eq!(item(other), None, "{other}");
        }
    }
}
