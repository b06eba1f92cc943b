//! Session events for the panels that are open.

use std::sync::Arc;

use parking_lot::Mutex;
use session_core::store::SessionId;
use session_core::{Event, Observer};
use tokio::sync::broadcast;

/// The maximum number of open panels.
const MAX_LISTENERS: usize = 256;
/// The maximum number of open panels for one session. It is below the number of connections that a
/// browser opens to one site.
const MAX_OF_SESSION: usize = 4;
/// The number of events queued for a slow panel. Older events are dropped.
const BACKLOG: usize = 256;

/// An observer that passes the session events of this process on to open panels. Clones share the
/// same panels.
#[derive(Clone, Debug)]
pub(crate) struct Live {
    events: broadcast::Sender<Event>,
    /// The session of each open panel.
    shown: Arc<Mutex<Vec<SessionId>>>,
}

impl Live {
    pub(crate) fn new() -> Self {
        Self {
            events: broadcast::Sender::new(BACKLOG),
            shown: Arc::default(),
        }
    }

    /// Returns the events from now on.
    pub(crate) fn events(&self) -> broadcast::Receiver<Event> {
        self.events.subscribe()
    }

    /// Reserves a permit for one more panel, or returns `None` if too many are open.
    pub(crate) fn open(&self, id: SessionId, is_visitor: bool) -> Option<Permit> {
        let mut shown = self.shown.lock();
        let of_session = shown.iter().filter(|other| **other == id).count();
        // Half of the permits are reserved for signed-in users.
        let max = MAX_LISTENERS / if is_visitor { 2 } else { 1 };
        if shown.len() >= max || of_session >= MAX_OF_SESSION {
            return None;
        }
        shown.push(id);
        Some(Permit {
            shown: Arc::clone(&self.shown),
            id,
        })
    }
}

/// The permit of one open panel, released on drop.
#[derive(Debug)]
pub(crate) struct Permit {
    shown: Arc<Mutex<Vec<SessionId>>>,
    pub(crate) id: SessionId,
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut shown = self.shown.lock();
        if let Some(index) = shown.iter().position(|other| *other == self.id) {
            shown.swap_remove(index);
        }
    }
}

impl Observer for Live {
    fn observe(&self, event: &Event) {
        // Sending fails only if no panel is open.
        let _ = self.events.send(event.clone());
    }
}
