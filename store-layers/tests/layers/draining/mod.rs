//! Draining one store into another: where sessions are found, what holds over both, what a failure
//! of either does.

mod faults;
mod limit;
mod moving;
mod revoking;
pub(crate) mod world;
