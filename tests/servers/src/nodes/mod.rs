//! Processes that do what a test tells them, such as the nodes of a cluster.
//!
//! [`Process`] starts one and gives it orders; the process itself calls [`obey`]. Orders travel
//! over its standard input and answers over its standard output, a line of JSON each, so the way to
//! a node is never what fails.

mod obey;
mod process;

use serde::{Deserialize, Serialize};

pub use obey::obey;
pub use process::{Failed, Process};

/// An order or an answer, with the number that the two share.
#[derive(Debug, Serialize, Deserialize)]
struct Numbered<T> {
    number: u64,
    what: T,
}

/// The size of the buffer in front of each reader.
const BUFFER: usize = 64 << 10;
/// The largest number of lines that are written together.
const TOGETHER: usize = 256;
