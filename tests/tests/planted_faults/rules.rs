//! Signing in by other rules, in one atomic step.

use async_trait::async_trait;
use session_core::store::StateMachine;
use session_core::store::{
    ErrorKind, NewRecord, Record, Remember, SessionId, SessionStore, SignInLimit, SignInOutcome,
    StoreError, Subject, Ticket, Timestamp, admit,
};
use test_histories::ReferenceStore;
use test_intercept::Interceptor;

pub(crate) type Live = [(SessionId, Record)];
pub(crate) type Ended = Option<Vec<SessionId>>;
pub(crate) type Admit = fn(&Attempt<'_>) -> Ended;
pub(crate) type LiveOf = fn(&StateMachine, &Subject, Timestamp) -> Vec<(SessionId, Record)>;

/// A sign-in to be admitted, and the sessions beside it.
#[derive(Clone, Copy)]
pub(crate) struct Attempt<'a> {
    pub(crate) ticket: &'a Ticket,
    pub(crate) predecessor: Option<SessionId>,
    pub(crate) live: &'a Live,
    pub(crate) limit: Option<SignInLimit>,
    pub(crate) now: Timestamp,
}

impl Attempt<'_> {
    /// The result that the contract asks for.
    pub(crate) fn soundly(&self) -> Ended {
        self.seeing(self.live)
    }

    /// The result that the contract would ask for if these sessions lived.
    pub(crate) fn seeing(&self, live: &Live) -> Ended {
        admit(self.ticket, self.predecessor, live, self.limit, self.now).ok()
    }
}

/// A check of a sign-in that is left out, or made at the wrong time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mistake {
    IgnoresTheShard,
    IgnoresTheAge,
    IgnoresTheFence,
    IgnoresLaterTries,
    IgnoresTakenIds,
    /// Evicts sessions before anything is refused.
    EndsFirst,
    /// Judges the size before anything else.
    SizesFirst,
}

/// The rules that a sign-in keeps to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SignsInBy {
    pub(crate) mistake: Option<Mistake>,
    pub(crate) live_of: LiveOf,
    pub(crate) admit: Admit,
}

/// The contract's rules.
pub(crate) const SOUND: SignsInBy = SignsInBy {
    mistake: None,
    live_of: |state, subject, now| state.live_of(subject, now),
    admit: |attempt| attempt.soundly(),
};

impl SignsInBy {
    pub(crate) fn but(self, mistake: Mistake) -> Self {
        let mistake = Some(mistake);
        Self { mistake, ..self }
    }

    fn step(
        &self,
        sound: &ReferenceStore,
        state: &mut StateMachine,
        now: Timestamp,
        (ticket, id, new, limit): (&Ticket, SessionId, &NewRecord, Option<SignInLimit>),
    ) -> Result<SignInOutcome, StoreError> {
        let makes = |mistake| self.mistake == Some(mistake);
        let facts = sound.facts();
        let size = new
            .check(&facts.bounds)
            .map_err(|reason| StoreError::too_large("reference", reason));
        if makes(Mistake::SizesFirst) {
            size?;
        }
        let in_shard = id.shard() == facts.sharding.shard_of(ticket.subject());
        if !makes(Mistake::IgnoresTheShard) && !in_shard {
            return Err(StoreError::new("reference", ErrorKind::Config));
        }
        let live = (self.live_of)(state, ticket.subject(), now);
        let owners = live.iter().filter_map(|(_, record)| record.header().owner);
        let tries = owners.filter(|owner| owner.nonce == ticket.nonce());
        let latest = tries.map(|owner| owner.attempt).max();
        if !makes(Mistake::IgnoresTheAge) && ticket.is_stale(now, facts.ticket_life)
            || !makes(Mistake::IgnoresTheFence) && *ticket.fence() != state.fence(ticket.subject())
            || !makes(Mistake::IgnoresLaterTries) && latest > Some(ticket.attempt())
        {
            return Ok(SignInOutcome::Revoked);
        }
        // Past the check, a late try passes for the latest.
        let mut judged = ticket.clone();
        while latest > Some(judged.attempt()) {
            judged = judged.next_attempt();
        }
        let ended = (self.admit)(&Attempt {
            ticket: &judged,
            predecessor: new.predecessor(),
            live: &live,
            limit,
            now,
        });
        if makes(Mistake::EndsFirst) {
            let tried = admit(ticket, None, &live, None, now).unwrap_or_default();
            for id in ended.iter().flatten().chain(&tried) {
                state.delete(*id, Remember::Id, now);
            }
        }
        if !makes(Mistake::IgnoresTakenIds) && state.is_taken(id, now) {
            return Ok(SignInOutcome::Exists);
        }
        let Some(ended) = ended else {
            return Ok(SignInOutcome::LimitReached);
        };
        new.check(&facts.bounds)
            .map_err(|reason| StoreError::too_large("reference", reason))?;
        for id in &ended {
            state.delete(*id, Remember::Id, now);
        }
        let record = new.begin(Some(ticket), now);
        state.sessions.insert(id, record.clone());
        Ok(SignInOutcome::Admitted { record, ended })
    }
}

#[async_trait]
impl Interceptor<ReferenceStore> for SignsInBy {
    async fn sign_in(
        &self,
        sound: &ReferenceStore,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        sound.step(|state, now| self.step(sound, state, now, (ticket, id, new, limit)))
    }
}
