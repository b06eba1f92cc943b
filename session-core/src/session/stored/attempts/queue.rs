//! The edits that wait for a bucket. One writer at a time stores them, all that wait as one change,
//! so a burst of attempts takes a few round trips, and conflicts only with other servers.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::history::Edit;
use super::singleton::Singleton;
use crate::name::Subject;
use crate::store::StoreError;

/// The maximum number of edits that wait for one bucket.
const MAX_WAITING: usize = 4096;

/// The outcome of an edit: `true` if it was applied, and the bucket's record after it.
pub(super) type Reply = Result<(bool, Singleton), StoreError>;

#[derive(Debug)]
pub(super) struct Waiter {
    pub(super) edit: Edit,
    pub(super) reply: oneshot::Sender<Reply>,
}

/// The queues of the buckets that have a [`Writer`].
#[derive(Debug, Default)]
pub(crate) struct BucketQueues(Arc<Mutex<HashMap<Subject, Vec<Waiter>>>>);

/// The right to write a bucket, and the duty to empty its queue.
pub(super) struct Writer {
    queues: BucketQueues,
    /// `None` once the queue is gone.
    subject: Option<Subject>,
}

impl BucketQueues {
    /// Adds a waiter, and returns the bucket's writer if it had none. A full queue drops the
    /// waiter.
    pub(super) fn push(&self, subject: &Subject, waiter: Waiter) -> Option<Writer> {
        match self.0.lock().entry(subject.clone()) {
            Entry::Occupied(queue) if queue.get().len() >= MAX_WAITING => None,
            Entry::Occupied(mut queue) => {
                queue.get_mut().push(waiter);
                None
            }
            Entry::Vacant(place) => {
                place.insert(vec![waiter]);
                Some(Writer {
                    queues: Self(Arc::clone(&self.0)),
                    subject: Some(subject.clone()),
                })
            }
        }
    }
}

impl Writer {
    /// Takes all who wait. If nobody does, the writer has finished.
    pub(super) fn next_batch(&mut self) -> Option<Vec<Waiter>> {
        let mut queues = self.queues.0.lock();
        let batch = std::mem::take(queues.get_mut(self.subject.as_ref()?)?);
        if batch.is_empty() {
            queues.remove(&self.subject.take()?);
            return None;
        }
        Some(batch)
    }

    /// Adds those who have come since a batch was taken.
    pub(super) fn top_up(&self, batch: &mut Vec<Waiter>) {
        let mut queues = self.queues.0.lock();
        if let Some(queue) = self.subject.as_ref().and_then(|own| queues.get_mut(own)) {
            batch.append(queue);
        }
    }
}

impl Drop for Writer {
    /// Lets the next edit start a new writer, if this one's runtime has ended.
    fn drop(&mut self) {
        if let Some(subject) = &self.subject {
            self.queues.0.lock().remove(subject);
        }
    }
}
