//! Operations that are sent together, each with its caller.

use std::time::Duration;

use tokio::sync::oneshot;

use crate::store::client::batch::BatchSender;
use crate::store::client::wait::Deadline;
use crate::store::contract::error::StoreError;

/// A caller that waits for a reply until its deadline.
pub(super) struct Caller<A> {
    pub(super) deadline: Deadline,
    pub(super) reply: oneshot::Sender<Result<A, StoreError>>,
}

impl<A> Caller<A> {
    /// Sends the reply. It is dropped if the caller is gone.
    fn reply(self, reply: Result<A, StoreError>) {
        let _ = self.reply.send(reply);
    }

    fn is_waiting(&self, now: Deadline) -> bool {
        !self.reply.is_closed() && now < self.deadline
    }
}

/// Operations, and their callers in the same order.
pub(super) struct Batch<S: BatchSender> {
    operations: Vec<S::Operation>,
    callers: Vec<Caller<S::Answer>>,
}

impl<S: BatchSender> Batch<S> {
    pub(super) fn with_capacity(operations: usize) -> Self {
        Self {
            operations: Vec::with_capacity(operations),
            callers: Vec::with_capacity(operations),
        }
    }

    pub(super) fn push(&mut self, operation: S::Operation, caller: Caller<S::Answer>) {
        self.operations.push(operation);
        self.callers.push(caller);
    }

    pub(super) fn operations(&self) -> &[S::Operation] {
        &self.operations
    }

    /// The latest deadline of the callers; `None` if there are none.
    pub(super) fn deadline(&self) -> Option<Deadline> {
        self.callers.iter().map(|caller| caller.deadline).max()
    }

    /// Removes operations whose callers are gone or too late, and fails these.
    pub(super) fn remove_late(&mut self, too_late: impl Fn() -> StoreError) {
        let now = Deadline::after(Duration::ZERO);
        if self.callers.iter().all(|caller| caller.is_waiting(now)) {
            return;
        }

        let operations = std::mem::take(&mut self.operations);
        let callers = std::mem::take(&mut self.callers);
        for (operation, caller) in operations.into_iter().zip(callers) {
            if caller.is_waiting(now) {
                self.push(operation, caller);
            } else {
                caller.reply(Err(too_late()));
            }
        }
    }

    /// Splits the batch. The first half comes last, so that it is popped first.
    pub(super) fn halves(mut self) -> [Self; 2] {
        let middle = self.operations.len() / 2;
        let second = Self {
            operations: self.operations.split_off(middle),
            callers: self.callers.split_off(middle),
        };
        [second, self]
    }

    /// Hands out the replies, which are in the order of the operations.
    pub(super) fn reply(self, replies: Vec<Result<S::Answer, StoreError>>) {
        for (caller, reply) in self.callers.into_iter().zip(replies) {
            caller.reply(reply);
        }
    }

    pub(super) fn fail(self, error: &StoreError) {
        for caller in self.callers {
            caller.reply(Err(error.clone()));
        }
    }
}
