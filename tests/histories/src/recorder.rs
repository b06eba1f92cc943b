//! The recorder: when each call began and ended, and what it was answered.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use session_core::ManualClock;
use session_core::store::{Applied, Record, SessionStore};

use crate::call::Call;
use crate::linearizability::Event;
use crate::reply::Reply;

/// A history while it happens.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    /// Counts beginnings and ends: the order in which they happen.
    ticks: AtomicU64,
    events: Mutex<Vec<Event>>,
}

impl Recorder {
    /// Performs a call and records it. One that is dropped on the way stays on record without an
    /// reply.
    pub(crate) async fn perform(
        &self,
        task: usize,
        call: Call,
        store: &dyn SessionStore,
        clock: Option<&ManualClock>,
    ) -> Reply<Record> {
        let at = {
            let mut events = self.events.lock();
            events.push(Event {
                task,
                call: call.clone(),
                reply: None,
                began: self.tick(),
                ended: u64::MAX,
            });
            events.len() - 1
        };
        let reply = call.perform(store, clock).await;
        if !matches!(reply, Reply::Failed(_, Applied::Unknown)) {
            let plain = reply.plain();
            let event = &mut self.events.lock()[at];
            event.ended = self.tick();
            event.reply = Some((reply.clone(), plain));
        }
        reply
    }

    fn tick(&self) -> u64 {
        self.ticks.fetch_add(1, Ordering::SeqCst)
    }

    /// All calls, in the order of their beginnings.
    pub(crate) fn events(&self) -> Vec<Event> {
        self.events.lock().clone()
    }
}
