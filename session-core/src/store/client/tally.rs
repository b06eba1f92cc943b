//! A count of things that are alive, such as queued writes or open connections.

use std::sync::Arc;

/// Counts the [`Counted`] guards that it has handed out, until they are dropped.
#[derive(Debug, Default)]
pub struct Tally(Arc<()>);

/// One unit of a [`Tally`].
#[derive(Debug)]
#[must_use = "it counts only until it is dropped"]
pub struct Counted {
    _tally: Arc<()>,
}

impl Tally {
    /// Counts one more, for as long as the guard lives.
    pub fn add(&self) -> Counted {
        Counted {
            _tally: Arc::clone(&self.0),
        }
    }

    /// Returns the number of guards that are alive.
    #[must_use]
    pub fn count(&self) -> usize {
        // One reference is the tally's own.
        Arc::strong_count(&self.0) - 1
    }
}
