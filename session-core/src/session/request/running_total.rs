//! The running total that `size.rs` keeps in a request's state.

use crate::store::record::Revision;

/// The size of the application's entries, as the handle shows them.
#[derive(Clone, Copy, Debug)]
pub(super) struct RunningTotal {
    pub(super) bytes: usize,
    /// The total is void once any of these has been replaced.
    pub(super) sources: Sources,
}

/// The revisions of all that the entries come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sources {
    pub(super) record: Option<Revision>,
    pub(super) in_flight: Option<Revision>,
    pub(super) pending: Revision,
}
