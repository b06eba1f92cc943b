//! Processes that a test controls, such as the nodes of a cluster.
//!
//! [`Process`] starts one and sends it requests; the process itself calls [`serve_requests`].
//! Requests travel over its standard input and replies over its standard output, a line of JSON
//! each, so network faults do not affect them.

mod process;
mod serve;

use serde::{Deserialize, Serialize};

pub use process::{Failed, Process};
pub use serve::serve_requests;

/// A request or a reply, with the number that the two share.
#[derive(Debug, Serialize, Deserialize)]
struct Numbered<T> {
    number: u64,
    what: T,
}

/// The size of the buffer in front of each reader.
const BUFFER: usize = 64 << 10;
/// The largest number of lines that are written together.
const TOGETHER: usize = 256;
