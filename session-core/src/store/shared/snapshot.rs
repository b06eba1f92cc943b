//! Sessions as they were just read. The rules run on them, and what they decide is collected here.
//!
//! This is the `View` of `commit` and of `DatabaseStore`, which write the decision afterwards. A
//! snapshot concerns at most one subject, so its reads ignore the subject that they are given.

use std::collections::BTreeMap;

use crate::id::SessionId;
use crate::name::Subject;
use crate::store::contract::change::Change;
use crate::store::contract::error::{StoreError, skip_corrupt};
use crate::store::contract::feed::is_news;
use crate::store::contract::outcome::{Ended, LoadOutcome, Remember};
use crate::store::record::Record;
use crate::store::shared::rules::View;
use crate::ticket::{Fence, Ticket};
use crate::time::Timestamp;

/// The parts of a [`Snapshot`] that are read for a step.
#[derive(Clone, Copy, Debug, Default)]
pub struct Scope<'a> {
    /// The session with this id.
    pub session: Option<SessionId>,
    /// The fence of this subject.
    pub fence: Option<&'a Subject>,
    /// The live sessions of this subject, and their mark.
    pub sessions: Option<&'a Subject>,
}

impl Scope<'_> {
    /// One session.
    #[must_use]
    pub const fn session(id: SessionId) -> Self {
        Self {
            session: Some(id),
            fence: None,
            sessions: None,
        }
    }
}

/// The sessions that one step concerns, as they were at one instant, and the changes that were
/// decided on them.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The instant, by the store's clock.
    pub now: Timestamp,
    /// The session with the id that was asked for, or why it cannot be read.
    pub session: Result<LoadOutcome, StoreError>,
    /// The live sessions of the subject, with or without the application's entries, or why one
    /// cannot be read.
    pub sessions: BTreeMap<SessionId, Result<Record, StoreError>>,
    /// A fingerprint of these sessions, by which a server notices that they have changed.
    pub mark: Option<String>,
    /// The fence of the subject; `None` if nobody has revoked its tickets for as long as one is
    /// valid.
    pub fence: Option<Fence>,
    /// The decision: the next record of a session.
    pub(crate) written: Option<Written>,
    /// The decision: the sessions that end, and what is kept of them.
    pub(crate) ended: Vec<(SessionId, Ended)>,
    /// The decision: the next fence of the subject.
    pub(crate) raised: Option<(Subject, Fence)>,
}

/// The next record of a session.
#[derive(Clone, Debug)]
pub(crate) struct Written {
    pub(crate) id: SessionId,
    /// The present record; `None` if there must be no session with this id.
    pub(crate) before: Option<Record>,
    pub(crate) after: Record,
    /// `true` if other servers must be notified.
    pub(crate) is_news: bool,
    /// `true` if a full store may refuse the write.
    pub(crate) needs_room: bool,
}

impl Snapshot {
    /// A store without any of these sessions, at `now`.
    #[must_use]
    pub const fn new(now: Timestamp) -> Self {
        Self {
            now,
            session: Ok(LoadOutcome::Absent),
            sessions: BTreeMap::new(),
            mark: None,
            fence: None,
            written: None,
            ended: Vec::new(),
            raised: None,
        }
    }

    /// The same with this session.
    #[must_use]
    pub fn with_session(self, session: Result<LoadOutcome, StoreError>) -> Self {
        Self { session, ..self }
    }
}

impl View for Snapshot {
    type Error = StoreError;

    fn now(&self) -> Timestamp {
        self.now
    }

    fn load(&self, id: SessionId) -> Result<LoadOutcome, StoreError> {
        // A step asks only for the id of its scope, or for one of the subject's sessions.
        match self.sessions.get(&id) {
            Some(record) => record.clone().map(LoadOutcome::Live),
            None => self.session.clone(),
        }
    }

    fn sessions_of(&self, _: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.sessions
            .iter()
            .map(|(id, record)| skip_corrupt(*id, record.clone().map(Some)))
            .filter_map(Result::transpose)
            .collect()
    }

    fn ids_of(&self, _: &Subject) -> Result<Vec<SessionId>, StoreError> {
        Ok(self.sessions.keys().copied().collect())
    }

    fn is_revoked(&self, ticket: &Ticket) -> Result<bool, StoreError> {
        Ok(self
            .fence
            .as_ref()
            .is_some_and(|fence| fence != ticket.fence()))
    }

    fn raise_fence(&mut self, subject: &Subject) -> Result<(), StoreError> {
        // The fence must change even from `u64::MAX`, which stands for an unreadable one.
        let present = self.fence.as_ref().and_then(Fence::to_u64);
        let next = present.map_or(0, |fence| fence.wrapping_add(1));

        // A fence is at least the current time, so that it never repeats one that was purged.
        let next = Fence::from_u64(next.max(self.now.as_millis()));
        self.raised = Some((subject.clone(), next));
        Ok(())
    }

    fn insert(
        &mut self,
        id: SessionId,
        record: &Record,
        leaving: &[SessionId],
    ) -> Result<(), StoreError> {
        for id in leaving {
            self.end(*id, Remember::Id)?;
        }

        self.written = Some(Written {
            id,
            before: None,
            after: record.clone(),
            is_news: false,
            needs_room: true,
        });
        Ok(())
    }

    fn replace(
        &mut self,
        id: SessionId,
        change: &Change,
        before: &Record,
        after: &Record,
    ) -> Result<(), StoreError> {
        self.written = Some(Written {
            id,
            before: Some(before.clone()),
            after: after.clone(),
            is_news: is_news(change, before, after),
            needs_room: change.needs_room(),
        });
        Ok(())
    }

    fn end(&mut self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        let ended = match self.load(id) {
            Ok(LoadOutcome::Live(record)) => Ended::of(&record, self.now, remember),
            Ok(LoadOutcome::Ended(_) | LoadOutcome::Absent) => return Ok(false),
            // A session that cannot be read can still be ended.
            Err(_) => Ended {
                at: self.now,
                secrets: Vec::new(),
            },
        };

        self.ended.push((id, ended));
        Ok(true)
    }
}
