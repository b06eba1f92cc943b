//! The calls that wait for the result of a lookup.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::replica::LookupId;

/// The lookups in progress. A result may arrive before its caller begins to wait.
#[derive(Debug, Default)]
pub(super) struct LookupResults(Mutex<BTreeMap<LookupId, State>>);

#[derive(Debug)]
enum State {
    Done(bool),
    Waiting(oneshot::Sender<bool>),
}

impl LookupResults {
    /// Reports the result of a lookup: whether it is certain.
    pub(super) fn report(&self, lookup: LookupId, certain: bool) {
        let mut lookups = self.0.lock();
        match lookups.remove(&lookup) {
            // The caller may have been dropped.
            Some(State::Waiting(waiting)) => drop(waiting.send(certain)),
            _ => drop(lookups.insert(lookup, State::Done(certain))),
        }
    }

    /// Waits for the result of a lookup. The replica ends each of them within its timeout.
    pub(super) async fn wait(&self, lookup: LookupId) -> bool {
        let waiting = {
            let mut lookups = self.0.lock();
            if let Some(State::Done(certain)) = lookups.remove(&lookup) {
                return certain;
            }
            let (result, waiting) = oneshot::channel();
            lookups.insert(lookup, State::Waiting(result));
            waiting
        };
        waiting.await.unwrap_or(false)
    }
}
