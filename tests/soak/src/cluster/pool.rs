//! The sessions that the load chooses from.

use std::collections::{HashSet, VecDeque};
use std::time::Instant;

use fastrand::Rng;
use session_core::{SessionId, Subject};

use crate::cluster::moment::now;

/// The number of ended sessions that are kept for later reads.
const OVER: usize = 4096;

/// A session that seems to live.
#[derive(Clone, Debug)]
pub(crate) struct Held {
    pub(crate) id: SessionId,
    pub(crate) subject: Option<Subject>,
    /// The number of its newest secret.
    pub(crate) secret: u64,
    pub(crate) lives_until: Instant,
}

#[derive(Debug, Default)]
pub(crate) struct Pool {
    live: Vec<Held>,
    /// Those of them, or of those taken out, that have ended.
    ended: HashSet<SessionId>,
    /// The last ones that ended.
    over: VecDeque<SessionId>,
}

impl Pool {
    pub(crate) fn add(&mut self, held: Held) {
        self.live.push(held);
    }

    /// Takes out a session that seems to live, so that nobody else writes to it.
    pub(crate) fn take(&mut self, rng: &mut Rng) -> Option<Held> {
        while !self.live.is_empty() {
            let held = self.live.swap_remove(rng.usize(..self.live.len()));
            if !self.ended.remove(&held.id) && held.lives_until > now() {
                return Some(held);
            }
        }
        None
    }

    /// A session that seems to live, and stays: somebody may write to it at the same time.
    pub(crate) fn any(&mut self, rng: &mut Rng) -> Option<Held> {
        let held = self.take(rng)?;
        self.add(held.clone());
        Some(held)
    }

    /// A session that has ended.
    pub(crate) fn any_over(&self, rng: &mut Rng) -> Option<SessionId> {
        let at = (!self.over.is_empty()).then(|| rng.usize(..self.over.len()))?;
        self.over.get(at).copied()
    }

    /// A session has ended that is in the pool, or may come back to it.
    pub(crate) fn end(&mut self, id: SessionId) {
        self.ended.insert(id);
        self.bury(id);
    }

    /// A session that was taken out is not there any more.
    pub(crate) fn bury(&mut self, id: SessionId) {
        self.over.push_back(id);
        if self.over.len() > OVER {
            self.over.pop_front();
        }
    }
}
