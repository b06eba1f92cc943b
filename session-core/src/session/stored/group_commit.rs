//! Group commit: the changes that wait for one session are stored as one.
//!
//! A store takes the changes of a session one after the other, each in at least one round trip. So
//! a few at a time go to the store, and the others wait here and are merged. This is above the
//! store, so it works with every store and layer.

use std::collections::btree_map::{BTreeMap, Entry};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::retry;
use crate::id::SessionId;
use crate::session::sessions::Sessions;
use crate::store::wait::Deadline;
use crate::store::{Applied, ApplyOutcome, Change, Record, StoreError};

/// The number of changes of one session that are sent without waiting. More than one, so that a
/// change on a broken connection does not hold up the others.
const IN_FLIGHT: usize = 4;

/// The maximum number of changes that wait for one session.
const WAITING: usize = 4096;

const BUSY: &str = "earlier writes to this session are still pending";

/// The key that changes must share to be merged. It includes their secrets, so that the request of
/// a revoked cookie cannot join that of a valid one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    session: SessionId,
    /// The hash of the secret with which the change is made.
    presented: Option<[u8; 32]>,
    /// The hash of the secret whose first use the change records.
    promoted: Option<[u8; 32]>,
}

type Reply = Result<ApplyOutcome, StoreError>;

/// The queues of the sessions that are being changed.
#[derive(Debug, Default)]
pub(crate) struct Queues(Mutex<BTreeMap<Key, Queue>>);

#[derive(Debug, Default)]
struct Queue {
    in_flight: usize,
    waiting: Vec<Waiter>,
}

#[derive(Debug)]
struct Waiter {
    change: Change,
    /// The waiter's copy of the record.
    seen: Record,
    /// `None` tells the waiter to send its change alone.
    reply: oneshot::Sender<Option<Reply>>,
}

enum Admission {
    /// A change that cannot be merged needs no permit.
    Send(Option<Permit>),
    Wait(oneshot::Receiver<Option<Reply>>),
    /// The queue is full.
    Refuse,
}

impl Sessions {
    /// Like [`retry::apply`]. The record in the reply may include other changes of the group.
    pub(crate) async fn apply_in_group(
        &self,
        id: SessionId,
        change: &Change,
        seen: &Record,
    ) -> Reply {
        match self.admit_change(id, change, seen) {
            Admission::Send(_permit) => retry::apply(self, id, change, seen).await,
            // Boxed, because it is rare, and would make the future of every change larger.
            Admission::Wait(reply) => Box::pin(self.wait_for_group(reply, id, change, seen)).await,
            Admission::Refuse => Err(self.busy(BUSY)),
        }
    }

    fn admit_change(&self, id: SessionId, change: &Change, seen: &Record) -> Admission {
        if !change.can_merge() {
            return Admission::Send(None);
        }

        let key = Key {
            session: id,
            presented: change.presented().map(|hash| *hash.as_bytes()),
            promoted: change.promotion().map(|hash| *hash.as_bytes()),
        };
        let mut queues = self.shared.queues.0.lock();
        let queue = queues.entry(key).or_default();

        if queue.in_flight < IN_FLIGHT {
            queue.in_flight += 1;
            let sessions = self.clone();
            return Admission::Send(Some(Permit { sessions, key }));
        }
        if queue.waiting.len() >= WAITING {
            return Admission::Refuse;
        }

        self.shared.spawner.note_caller();
        let (reply, receiver) = oneshot::channel();
        queue.waiting.push(Waiter {
            change: change.clone(),
            seen: seen.clone(),
            reply,
        });
        Admission::Wait(receiver)
    }

    /// Waits for the reply to the group. The time in the queue counts towards the store's timeout.
    async fn wait_for_group(
        &self,
        reply: oneshot::Receiver<Option<Reply>>,
        id: SessionId,
        change: &Change,
        seen: &Record,
    ) -> Reply {
        let reply = async {
            match reply.await.ok()? {
                Some(reply) => Some(reply),
                None => Some(retry::apply(self, id, change, seen).await),
            }
        };

        let deadline = Deadline::after(self.store().facts().time_limit);
        let reply = deadline.within(reply).await.flatten();
        // The time is up, or the group was dropped. Either way, it may have been sent.
        reply.unwrap_or_else(|| Err(self.busy(BUSY).unknown()))
    }

    /// Stores the changes of a group as one, and replies to each of them.
    async fn commit_group(&self, id: SessionId, mut group: Vec<Waiter>) {
        // The changes of requests that have timed out or were cancelled are left out.
        group.retain(|waiter| !waiter.reply.is_closed());
        let changes = group.iter().map(|waiter| &waiter.change);
        let (Some(merged), Some(last)) = (Change::merge(changes), group.last()) else {
            return;
        };
        let reply = retry::apply(self, id, &merged, &last.seen).await;

        // One change that is too large must not take the others with it.
        let is_too_large = reply
            .as_ref()
            .is_err_and(|error| error.is_capacity_error() && error.applied() == Applied::No);
        for waiter in group {
            let _ = waiter.reply.send((!is_too_large).then(|| reply.clone()));
        }
    }
}

/// The right to send one change of a session. It passes to those who wait when it is dropped, also
/// if its request was cancelled.
struct Permit {
    sessions: Sessions,
    key: Key,
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut queues = self.sessions.shared.queues.0.lock();
        let Entry::Occupied(mut entry) = queues.entry(self.key) else {
            return;
        };
        let queue = entry.get_mut();

        let waiting = std::mem::take(&mut queue.waiting);
        if !waiting.is_empty() && tokio::runtime::Handle::try_current().is_ok() {
            drop(queues);
            let next = Self {
                sessions: self.sessions.clone(),
                key: self.key,
            };
            // A task of its own, so that no request that goes away cancels the others' changes.
            self.sessions.shared.spawner.runtime().spawn(async move {
                next.sessions.commit_group(next.key.session, waiting).await;
                drop(next);
            });
            return;
        }

        queue.in_flight -= 1;
        if queue.in_flight == 0 {
            entry.remove();
        }
    }
}
