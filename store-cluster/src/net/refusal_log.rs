//! The log of refused connections.

use std::fmt::Display;
use std::net::SocketAddr;
use std::time::Duration;

use session_core::store::throttle::Throttle;

use super::uptime::Uptime;

/// The log of refused connections, limited to one line a second, since anybody can connect.
#[derive(Debug)]
pub(super) struct RefusalLog {
    uptime: Uptime,
    throttle: Throttle<Duration>,
}

impl RefusalLog {
    pub(super) fn new() -> Self {
        Self {
            uptime: Uptime::start(),
            throttle: Throttle::new(1, Duration::from_secs(1)),
        }
    }

    /// Logs a refused connection, or counts it if the limit is reached.
    pub(super) fn log(&self, addr: SocketAddr, reason: impl Display) {
        if let Some(skipped) = self.throttle.admit(self.uptime.read()) {
            tracing::warn!(%addr, %reason, skipped, "rejected a connection");
        }
    }
}
