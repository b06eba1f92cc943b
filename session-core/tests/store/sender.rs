//! A sender with the settings of the SQL stores, for tests that simulate a busy site.

use session_core::store::batch::{BatchFailure, BatchSender};
use session_core::store::wait::Deadline;
use session_core::store::{Applied, SessionId, StoreError};

/// The simulated destination of batches.
pub(crate) trait Backend: Send + Sync + 'static {
    fn in_doubt(&self) -> Applied;

    fn has_free_connection(&self) -> bool;

    /// Executes a batch of so many operations.
    fn execute(&self, operations: usize) -> impl Future<Output = Result<(), StoreError>> + Send;
}

pub(crate) struct Sender<B>(pub(crate) B);

impl<B: Backend> BatchSender for Sender<B> {
    type Operation = ();
    type Answer = ();
    type Connection = ();

    fn store(&self) -> &'static str {
        "test"
    }

    fn in_doubt(&self) -> Applied {
        self.0.in_doubt()
    }

    fn bytes(&self, (): &()) -> usize {
        1
    }

    fn session(&self, (): &()) -> Option<SessionId> {
        None
    }

    fn worth_sending(&self, under_way: usize) -> usize {
        12 * under_way.saturating_sub(1)
    }

    fn has_free_connection(&self) -> bool {
        self.0.has_free_connection()
    }

    async fn connection(&self, _: Deadline) -> Result<(), StoreError> {
        Ok(())
    }

    async fn send(
        &self,
        (): (),
        operations: &[()],
    ) -> Result<Vec<Result<(), StoreError>>, BatchFailure> {
        let executed = self.0.execute(operations.len()).await;
        executed.map_err(BatchFailure::All)?;
        Ok(vec![Ok(()); operations.len()])
    }
}
