//! Names of the first release that nothing here uses. They keep working for programs that do.

#![allow(deprecated, reason = "everything here is")]

use crate::limits::Bounds;
use crate::store::contract::change::Change;
use crate::store::record::{Header, NewRecord, Record, Refusal, Slot};
use crate::ticket::Ticket;
use crate::time::Timestamp;

/// The instants of a record that depend on the time at which it was changed.
///
/// The first release let a server correct them by its own clock.
#[deprecated = "record timestamps no longer need to be corrected"]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServerInstants(u16);

impl ServerInstants {
    /// The instants that a change of `before`, or the beginning of a session, has set in `after`.
    fn set_in(before: Option<&Record>, after: &Record) -> Self {
        let before = before.map(Record::header);
        let after = after.header();
        let was = |instant: fn(&Header) -> Timestamp| before.as_ref().map(instant);
        let is_set = |was: Option<Timestamp>, is: Timestamp| was != Some(is) && is < Timestamp::MAX;

        let mut set = vec![
            is_set(was(|header| header.created_at), after.created_at),
            is_set(was(|header| header.last_seen_at), after.last_seen_at),
            is_set(was(|header| header.deadline), after.deadline),
        ];

        for slot in &after.slots {
            let slots = before.iter().flat_map(|before| &before.slots);
            let was = slots.clone().find(|was| was.hash == slot.hash);
            let instants: [fn(&Slot) -> Timestamp; 2] =
                [|slot| slot.issued_at, |slot| slot.accepted_until];
            set.extend(instants.map(|instant| is_set(was.map(instant), instant(slot))));
        }

        let bits = set.iter().zip(0..).map(|(is, bit)| u16::from(*is) << bit);
        Self(bits.sum())
    }

    /// Returns whether there are none.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// The offsets of the instants in the packed record. Each has eight bytes, big-endian.
    pub fn offsets(self) -> impl Iterator<Item = usize> {
        // One bit for each instant. The first three are at byte 16. Then come two for each of at
        // most four secrets, whose slots begin at byte 56, have 49 bytes each, and start with a
        // hash of 32.
        let offset = |bit| match bit {
            0..3 => 16 + 8 * bit,
            bit => 56 + (bit - 3) / 2 * 49 + 32 + (bit - 3) % 2 * 8,
        };
        (0..11)
            .filter(move |bit| self.0 & (1 << bit) != 0)
            .map(offset)
    }
}

impl Record {
    /// Like [`Record::apply`], and also returns the instants of the new record that `now`
    /// determined.
    ///
    /// # Errors
    ///
    /// The [`Refusal`], judged on this record.
    #[deprecated = "use `apply`"]
    pub fn apply_stamped(
        &self,
        change: &Change,
        now: Timestamp,
        bounds: &Bounds,
    ) -> Result<(Self, ServerInstants), Refusal> {
        let record = self.apply(change, now, bounds)?;
        let set = ServerInstants::set_in(Some(self), &record);
        Ok((record, set))
    }

    /// Moves the instants in `stamped` by `delta` milliseconds.
    #[must_use]
    #[deprecated = "record timestamps no longer need to be corrected"]
    pub fn shifted(self, stamped: ServerInstants, delta: i64) -> Self {
        let mut bytes = self.as_bytes().to_vec();
        for offset in stamped.offsets() {
            if let Some(field) = bytes
                .get_mut(offset..)
                .and_then(|rest| rest.first_chunk_mut())
            {
                let instant = Timestamp::from_millis(u64::from_be_bytes(*field));
                *field = instant.shifted(delta).as_millis().to_be_bytes();
            }
        }
        Self::from_bytes(bytes).unwrap_or(self)
    }
}

impl NewRecord {
    /// Like [`NewRecord::begin`] without a ticket, and also returns the instants that `now`
    /// determined.
    #[must_use]
    #[deprecated = "use `begin`"]
    pub fn anonymous(&self, now: Timestamp) -> (Record, ServerInstants) {
        let record = self.begin(None, now);
        let set = ServerInstants::set_in(None, &record);
        (record, set)
    }

    /// Like [`NewRecord::begin`] with a ticket, and also returns the instants that `now`
    /// determined.
    #[must_use]
    #[deprecated = "use `begin`"]
    pub fn signed_in(&self, ticket: &Ticket, now: Timestamp) -> (Record, ServerInstants) {
        let record = self.begin(Some(ticket), now);
        let set = ServerInstants::set_in(None, &record);
        (record, set)
    }
}

/// Signing in by two steps of a store that is on a server.
pub mod sign_in {
    use async_trait::async_trait;
    use futures_util::future::try_join_all;

    use crate::id::SessionId;
    use crate::limits::SignInLimit;
    use crate::name::Subject;
    use crate::store::client::wait::{Deadline, Turns, now};
    use crate::store::contract::error::{ErrorKind, StoreError};
    use crate::store::contract::outcome::{Remember, SignInOutcome};
    use crate::store::contract::session_store::SessionStore;
    use crate::store::record::{NewRecord, Record};
    use crate::store::shared::commit::{self, Committed, Server};
    use crate::store::shared::rules::{self, View as _};
    use crate::store::shared::sign_in_limit::{admit, is_always_admitted};
    use crate::store::shared::snapshot::Scope;
    use crate::ticket::Ticket;
    use crate::time::Timestamp;

    pub use crate::store::shared::sign_in_limit::SignInRefusal;
    pub use crate::ticket::TICKET_LIFE;

    /// The input of one step on the server.
    #[deprecated = "call `admit` in the same atomic operation that inserts the session"]
    #[derive(Clone, Copy, Debug)]
    pub struct SignInStep<'a> {
        /// The ticket.
        pub ticket: &'a Ticket,
        /// The id of the new session.
        pub id: SessionId,
        /// The new session.
        pub record: &'a NewRecord,
        /// The decision; `None` if there is no limit and so nothing to decide.
        pub decision: Option<&'a Decision>,
    }

    /// The live sessions of a subject at one instant.
    #[deprecated = "call `admit` in the same atomic operation that inserts the session"]
    #[derive(Clone, Debug)]
    pub struct SubjectSessions {
        /// The sessions, as [`SessionStore::sessions_of`] returns them.
        pub sessions: Vec<(SessionId, Record)>,
        /// The instant, by the store's clock.
        pub now: Timestamp,
        /// A fingerprint of the ids and revisions of all these sessions, including those that
        /// cannot be read. The server computes it.
        pub mark: String,
    }

    /// The result of [`admit`]. It is valid until the sessions on which it is based change.
    #[deprecated = "call `admit` in the same atomic operation that inserts the session"]
    #[derive(Clone, Debug)]
    pub struct Decision {
        /// The [mark](SubjectSessions::mark) of the sessions on which the decision is based.
        pub mark: String,
        /// The sessions to evict; `None` if the limit is reached and the sign-in is refused.
        pub leaving: Option<Vec<SessionId>>,
    }

    /// The two steps of a sign-in on a server.
    #[deprecated = "call `admit` in the same atomic operation that inserts the session"]
    #[async_trait]
    pub trait SignInSteps: SessionStore {
        /// The largest number of sessions that [`begin`](Self::begin) ends. If more must be
        /// evicted, they end in advance, this many at a time, so that no step blocks the server for
        /// long.
        const ENDED_AT_ONCE: usize;

        /// Reads the subject's live sessions.
        ///
        /// # Errors
        ///
        /// As [`SessionStore::sessions_of`].
        async fn look(
            &self,
            subject: &Subject,
            deadline: Deadline,
        ) -> Result<SubjectSessions, StoreError>;

        /// Inserts the session and ends those that are evicted, in one atomic step. Returns `None`
        /// if the subject's sessions have changed since the decision.
        ///
        /// # Errors
        ///
        /// As [`SessionStore::sign_in`].
        async fn begin(
            &self,
            step: SignInStep<'_>,
            deadline: Deadline,
        ) -> Result<Option<SignInOutcome>, StoreError>;
    }

    /// Signs in by the two steps of `store`: an implementation of [`SessionStore::sign_in`].
    ///
    /// # Errors
    ///
    /// As [`SessionStore::sign_in`]; `Unavailable` if other sign-ins keep changing the subject's
    /// sessions until `deadline`.
    #[deprecated = "call `admit` in the same atomic operation that inserts the session"]
    pub async fn sign_in_by_steps<S: SignInSteps>(
        store: &S,
        turns: &Turns<Subject>,
        step: SignInStep<'_>,
        limit: Option<SignInLimit>,
        deadline: Deadline,
    ) -> Result<SignInOutcome, StoreError> {
        let subject = step.ticket.subject();
        store.facts().check_shard(step.id, subject)?;
        if is_always_admitted(step.ticket, limit) {
            let outcome = store.begin(step, deadline).await?;
            return outcome.ok_or_else(|| overtaken(store));
        }

        // Sign-ins of one user at the same time would only overtake each other.
        let _turn = deadline.within(turns.turn(subject.clone())).await;
        let mut gone = Vec::new();
        while !deadline.has_passed() {
            let SubjectSessions {
                sessions,
                now,
                mark,
            } = store.look(subject, deadline).await?;
            let predecessor = step.record.predecessor();
            let leaving = match admit(step.ticket, predecessor, &sessions, limit, now) {
                // These are more sessions than one step can end. They end first, and then the rules
                // judge those that are left.
                Ok(leaving) if leaving.len() > S::ENDED_AT_ONCE => {
                    for some in leaving.chunks(S::ENDED_AT_ONCE) {
                        let ending = some.iter().map(|id| store.delete(*id, Remember::Id));
                        try_join_all(ending).await.map_err(StoreError::unknown)?;
                    }
                    gone.extend(leaving);
                    continue;
                }
                Ok(leaving) => Some(leaving),
                Err(SignInRefusal::LimitReached) => None,
                Err(SignInRefusal::Revoked) => return Ok(SignInOutcome::Revoked),
            };

            let decision = Decision { mark, leaving };
            let decided = SignInStep {
                decision: Some(&decision),
                ..step
            };
            match store.begin(decided, deadline).await? {
                // The subject's sessions have changed since the decision, so decide again.
                None => {}
                Some(SignInOutcome::Admitted { record, ended }) => {
                    gone.extend(ended);
                    let ended = gone;
                    return Ok(SignInOutcome::Admitted { record, ended });
                }
                Some(refused) => return Ok(refused),
            }
        }

        // If sessions have been evicted already, the call did have an effect.
        Err(if gone.is_empty() {
            overtaken(store)
        } else {
            overtaken(store).unknown()
        })
    }

    fn overtaken<S: SessionStore>(store: &S) -> StoreError {
        StoreError::new(store.facts().name, ErrorKind::Unavailable)
            .because("too many concurrent sign-ins for this user")
    }

    /// [`SignInSteps::look`] for the stores of this project.
    #[doc(hidden)]
    pub async fn look<S: Server>(
        server: &S,
        subject: &Subject,
        deadline: Deadline,
    ) -> Result<SubjectSessions, StoreError> {
        let scope = Scope {
            sessions: Some(subject),
            ..Scope::default()
        };
        let found = server.read(scope, deadline).await?;
        Ok(SubjectSessions {
            sessions: found.sessions_of(subject)?,
            now: found.now,
            mark: found.mark.unwrap_or_default(),
        })
    }

    /// [`SignInSteps::begin`] for the stores of this project.
    #[doc(hidden)]
    pub async fn begin<S: Server>(
        server: &S,
        step: SignInStep<'_>,
        deadline: Deadline,
    ) -> Result<Option<SignInOutcome>, StoreError> {
        let facts = server.facts();
        let SignInStep { ticket, id, .. } = step;
        let Some(Decision { mark, leaving }) = step.decision else {
            let signing_in = commit::sign_in(server, ticket, id, step.record, None, deadline);
            return signing_in.await.map(Some);
        };

        let scope = Scope {
            session: Some(id),
            fence: Some(ticket.subject()),
            sessions: Some(ticket.subject()),
        };
        let mut found = server.read(scope, deadline).await?;

        // The caller's decision only holds for the sessions that it saw. If they have changed, it
        // must decide again.
        if found.mark.as_ref() != Some(mark) {
            return Ok(None);
        }

        // Everything but the limit, which the caller has judged.
        let record = match rules::sign_in(&mut found, facts, ticket, id, step.record, None)? {
            SignInOutcome::Admitted { record, .. } => record,
            refused => return Ok(Some(refused)),
        };
        let Some(leaving) = leaving else {
            return Ok(Some(SignInOutcome::LimitReached));
        };

        let decision = commit::Decision {
            id,
            before: None,
            after: record.clone(),
            now: found.now,
            ticket: Some(ticket.clone()),
            // The sessions can still change before the commit, so the server checks the mark once
            // more.
            mark: Some(mark.clone()),
            leaving: leaving.clone(),
            is_news: false,
            needs_room: true,
            begun: now(),
        };
        Ok(match server.commit(decision, deadline).await? {
            Committed::Done => Some(SignInOutcome::Admitted {
                record,
                ended: leaving.clone(),
            }),
            Committed::Missed(_) | Committed::ClockDiffers(_) => None,
        })
    }
}
