//! Request coalescing: work that is done once for all callers who need it at the same time.

use parking_lot::Mutex;
use session_core::StoreError;
use session_core::store::runtime::Spawner;
use tokio::sync::watch;

use crate::redis::error::unavailable;

/// Work that concurrent callers share, and its result. It goes on if they give up: under load, each
/// of them may have less time left than the work takes.
#[derive(Debug)]
pub(crate) struct SingleFlight<T> {
    latest: Mutex<Option<Flight<T>>>,
    spawner: Spawner,
}

/// The result, once there is one. The sender is dropped when the work has ended.
type Flight<T> = watch::Receiver<Option<Result<T, StoreError>>>;

impl<T> Default for SingleFlight<T> {
    fn default() -> Self {
        Self {
            latest: Mutex::default(),
            spawner: Spawner::default(),
        }
    }
}

impl<T: Clone + Send + Sync + 'static> SingleFlight<T> {
    /// Waits for the work that is in flight, or else does `work`, which must have a timeout.
    pub(crate) async fn join(
        &self,
        work: impl Future<Output = Result<T, StoreError>> + Send + 'static,
    ) -> Result<T, StoreError> {
        let mut flight = self.flight(work);
        let result = flight
            .wait_for(Option::is_some)
            .await
            .ok()
            .and_then(|result| result.clone());
        result.unwrap_or_else(|| Err(unavailable("the async runtime has shut down")))
    }

    fn flight(
        &self,
        work: impl Future<Output = Result<T, StoreError>> + Send + 'static,
    ) -> Flight<T> {
        let runtime = self.spawner.runtime_for_socket();
        let mut latest = self.latest.lock();

        // `has_changed` fails once the sender is dropped, so `Ok` means that the work still runs.
        if let Some(flight) = &*latest
            && flight.has_changed().is_ok()
        {
            return flight.clone();
        }

        let (sender, flight) = watch::channel(None);
        runtime.spawn(async move { sender.send_replace(Some(work.await)) });
        *latest = Some(flight.clone());
        flight
    }
}
