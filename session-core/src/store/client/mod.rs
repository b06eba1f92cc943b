//! The parts of a server's client. Nothing here decides anything about a session.
//!
//! | for | modules |
//! |---|---|
//! | reaching the server | `server_url`, `login`, `pem`, `redact`, `startup` |
//! | queueing for it | `batch`, `limiter` and `pool`, which queue in a `backlog` and read `hints` |
//! | its notifications and its clock | `listener`, `estimate` |
//! | tasks, timeouts and retries | `runtime`, `wait`, `backoff` |
//! | the log | `throttle` |

pub(crate) mod backlog;
#[doc(hidden)]
pub mod backoff;
pub mod batch;
pub(crate) mod estimate;
pub(crate) mod hints;
mod limiter;
#[doc(hidden)]
pub mod listener;
pub mod login;
pub mod pem;
#[doc(hidden)]
pub mod pool;
pub(super) mod redact;
pub mod runtime;
#[doc(hidden)]
pub mod server_url;
#[doc(hidden)]
pub mod startup;
#[doc(hidden)]
pub mod throttle;
pub mod wait;
