//! Idle connections, and their checks.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::{Connection, Driver, Pool, Purpose, Role};
use crate::store::client::wait::Deadline;

/// The time for which an idle connection is kept. Proxies and firewalls drop connections that are
/// idle for 50 s or more, often silently.
const MAX_IDLE: Duration = Duration::from_secs(30);

/// The time for which an idle connection is used without a check. The server may have closed it,
/// and a change that is sent on a closed connection fails with an unknown outcome.
const TRUSTED_IDLE: Duration = Duration::from_millis(100);

/// The longest wait for the reply to a check, unless the server counts as slow.
pub(super) const CHECK_TIMEOUT: Duration = Duration::from_millis(500);
/// The longest wait while it does.
const SLOW_CHECK_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Idle<D: Driver> {
    connection: Connection<D>,
    trusted_until: Deadline,
    kept_until: Deadline,
}

/// The way in which an idle connection is checked, if that is due.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Check {
    /// In a round trip of its own, before it is used.
    First,
    /// By the load that uses it.
    ByLoad,
}

impl<D: Driver> Pool<D> {
    /// Pings the idle connection that was used last, so that it is kept for another 30 s. Opens
    /// none, and does nothing while the pool is busy.
    pub async fn keep_alive(&self) {
        let is_quiet = self
            .0
            .idle
            .lock()
            .last()
            .is_some_and(|idle| !idle.is_trusted());
        if is_quiet
            && let Ok(_slot) = self.0.slots.try_acquire()
            && let Some(connection) = self.reuse(Purpose::Read, Check::First).await
        {
            self.keep(connection);
        }
    }

    /// Makes the next calls check the idle connections. When one is lost, the others often are too.
    pub fn distrust_idle(&self) {
        let now = Deadline::after(Duration::ZERO);
        for idle in self.0.idle.lock().iter_mut() {
            idle.trusted_until = now;
        }
    }

    /// Closes the idle connections.
    pub fn close_idle(&self) {
        let idle = std::mem::take(&mut *self.0.idle.lock());
        drop(idle);
    }

    /// Closes the idle connections, except those that have answered a moment ago.
    pub(super) fn close_untrusted(&self) {
        self.0.idle.lock().retain(Idle::is_trusted);
    }

    /// Takes an idle connection that is not known to be broken, and closes those that it passes
    /// over.
    pub(super) async fn reuse(&self, purpose: Purpose, check: Check) -> Option<Connection<D>> {
        while let Some(idle) = self.take_idle() {
            let is_trusted = idle.is_trusted();
            let mut connection = idle.connection;
            let is_due = connection.check_at.has_passed();
            // A read-only connection is replaced when its check is due, because a new one may reach
            // the new primary; and at once if another connection has reached a primary since.
            let has_successor = connection.primaries != self.0.primaries.load(Ordering::SeqCst);
            let is_outdated = connection.role == Role::ReadOnly && (is_due || has_successor);
            if is_outdated || !connection.canary.is_usable() {
                continue;
            }

            if !connection.serves(purpose) {
                return None;
            }
            connection.is_checked = is_trusted && !is_due;
            if connection.is_checked || check == Check::ByLoad {
                return Some(connection);
            }

            let deadline = Deadline::after(self.check_timeout());
            let role = Box::pin(D::role(&mut connection.inner));
            match deadline.within(role).await {
                Some(Some(role)) if connection.confirm(role) => return Some(connection),
                // The connection is broken, or its server has changed roles.
                Some(_) => {}
                // The check timed out. The others are probably unresponsive as well.
                None => self.close_untrusted(),
            }
        }
        None
    }

    /// The wait for the reply to a check. One that hangs must leave the call time to connect.
    pub(super) fn check_timeout(&self) -> Duration {
        if self.0.slow_until.lock().has_passed() {
            CHECK_TIMEOUT.min(self.0.timeout / 4)
        } else {
            SLOW_CHECK_TIMEOUT.min(self.0.timeout / 2)
        }
    }

    /// Notes the time for which a call held its connection. While replies are slow, an overdue
    /// check is no sign of a lost connection.
    pub(super) fn note_reply(&self, took: Duration) {
        if took > CHECK_TIMEOUT / 2 {
            self.count_as_slow(SLOW_CHECK_TIMEOUT);
        }
    }

    pub(super) fn count_as_slow(&self, time: Duration) {
        let mut slow_until = self.0.slow_until.lock();
        *slow_until = Deadline::after(time).max(*slow_until);
    }

    pub(super) fn keep(&self, connection: Connection<D>) {
        self.0.idle.lock().push(Idle {
            connection,
            trusted_until: Deadline::after(TRUSTED_IDLE),
            kept_until: Deadline::after(MAX_IDLE),
        });
    }

    /// Takes the idle connection that was used last. Closes those that were idle for too long.
    fn take_idle(&self) -> Option<Idle<D>> {
        let mut idle = self.0.idle.lock();
        let old = idle.partition_point(|idle| idle.kept_until.has_passed());
        idle.drain(..old);
        idle.pop()
    }
}

impl<D: Driver> Idle<D> {
    fn is_trusted(&self) -> bool {
        !self.trusted_until.has_passed()
    }
}
