//! The runtime from which batches are sent.

use std::thread;

use session_core::store::batch::{BatchFailure, BatchSender, Batcher, Batching};
use session_core::store::wait::Deadline;
use session_core::store::{Applied, SessionId, StoreError};
use tokio::runtime::{Builder, Handle};

use super::TIMEOUT;

/// Replies with the name of the thread that has sent the operation.
struct ThreadNames(Handle);

impl BatchSender for ThreadNames {
    type Operation = ();
    type Answer = Option<String>;
    type Connection = ();

    fn store(&self) -> &'static str {
        "test"
    }

    fn in_doubt(&self) -> Applied {
        Applied::No
    }

    fn bytes(&self, (): &()) -> usize {
        1
    }

    fn session(&self, (): &()) -> Option<SessionId> {
        None
    }

    fn runtime(&self) -> Option<Handle> {
        Some(self.0.clone())
    }

    async fn connection(&self, _: Deadline) -> Result<(), StoreError> {
        // Keeps the first call under way until the second has arrived.
        tokio::task::yield_now().await;
        Ok(())
    }

    async fn send(
        &self,
        (): (),
        operations: &[()],
    ) -> Result<Vec<Result<Self::Answer, StoreError>>, BatchFailure> {
        let name = thread::current().name().map(str::to_owned);
        Ok(vec![Ok(name); operations.len()])
    }
}

#[tokio::test]
async fn a_batch_is_sent_from_the_runtime_of_its_socket() {
    let runtime = Builder::new_multi_thread()
        .worker_threads(1)
        .thread_name("socket")
        .enable_time()
        .build()
        .unwrap();
    let batcher = Batcher::new(ThreadNames(runtime.handle().clone()), Batching::default());

    let deadline = Deadline::after(TIMEOUT);
    let (alone, batched) = tokio::join!(batcher.call((), deadline), batcher.call((), deadline));
    runtime.shutdown_background();

    assert_eq!(alone.unwrap().as_deref(), thread::current().name());
    assert_eq!(batched.unwrap().as_deref(), Some("socket"));
}
