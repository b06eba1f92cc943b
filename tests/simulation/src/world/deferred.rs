//! The work that servers do beside their responses.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;

use super::Hold;

/// The deferred work of all servers. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Deferred(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    is_frozen: bool,
    /// Set if work starts at once, as on a real server, and does not wait for the player.
    is_spawned: bool,
    /// Each with the hold on its server's calls.
    waiting: Vec<(Hold, BoxFuture<'static, ()>)>,
}

impl Deferred {
    pub(super) fn push(&self, hold: &Hold, work: BoxFuture<'static, ()>) {
        let mut state = self.0.lock();
        if state.is_spawned {
            tokio::spawn(work);
        } else {
            state.waiting.push((hold.clone(), work));
        }
    }

    pub(crate) fn spawn_from_now_on(&self) {
        self.0.lock().is_spawned = true;
    }

    pub(crate) fn set_frozen(&self, is_frozen: bool) {
        self.0.lock().is_frozen = is_frozen;
    }

    /// Does the work that is waiting, unless it is frozen, or its server's calls are held.
    pub(crate) async fn run(&self) {
        let waiting: Vec<_> = match &mut *self.0.lock() {
            state if state.is_frozen => return,
            state => state
                .waiting
                .extract_if(.., |(hold, _)| !hold.is_closed())
                .collect(),
        };
        for (_, work) in waiting {
            work.await;
        }
    }

    /// Drops the work that is waiting.
    pub(crate) fn lose(&self) {
        self.0.lock().waiting.clear();
    }
}

impl Drop for super::World<'_> {
    /// The work refers to its server, and that to the work.
    fn drop(&mut self) {
        self.deferred.lose();
    }
}
