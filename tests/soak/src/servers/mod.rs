//! Stores on one server, which is frozen, killed, made unreachable and filled under the load of two
//! processes.

mod fault;
mod machine;
mod run;
mod sign_in;
mod worker;

pub use fault::Fault;
pub use machine::{Durability, Kind, Machine, open, prepare};
pub use run::{Report, run};
pub use session_conformance::{Proxy, Traffic};
pub use sign_in::sign_in_on_request;
pub use worker::work;
