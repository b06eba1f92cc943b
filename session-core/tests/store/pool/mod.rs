//! The pool in front of a simulated server, in paused time.

mod dropped;
mod overload;
mod rules;
mod server;

use std::time::Duration;

use tokio::time::Instant;

const MILLISECOND: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(5);
const CONNECTIONS: usize = 10;

#[expect(clippy::disallowed_methods, reason = "tokio's clock is paused")]
fn now() -> Instant {
    Instant::now()
}
