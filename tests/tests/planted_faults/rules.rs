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

/// The rules that a sign-in keeps to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SignsInBy {
    pub(crate) checks_shard: bool,
    pub(crate) checks_age: bool,
    pub(crate) checks_fence: bool,
    pub(crate) checks_tries: bool,
    pub(crate) checks_id: bool,
    /// Evicts sessions before anything is refused.
    pub(crate) ends_first: bool,
    /// Judges the size before anything else.
    pub(crate) sizes_first: bool,
    pub(crate) live_of: LiveOf,
    pub(crate) admit: Admit,
}

/// The contract's rules.
pub(crate) const SOUND: SignsInBy = SignsInBy {
    checks_shard: true,
    checks_age: true,
    checks_fence: true,
    checks_tries: true,
    checks_id: true,
    ends_first: false,
    sizes_first: false,
    live_of: |state, subject, now| state.live_of(subject, now),
    admit: |attempt| attempt.soundly(),
};

impl SignsInBy {
    fn step(
        &self,
        sound: &ReferenceStore,
        state: &mut StateMachine,
        now: Timestamp,
        (ticket, id, new, limit): (&Ticket, SessionId, &NewRecord, Option<SignInLimit>),
    ) -> Result<SignInOutcome, StoreError> {
        let facts = sound.facts();
        let size = new
            .check(&facts.bounds)
            .map_err(|reason| StoreError::too_large("reference", reason));
        if self.sizes_first {
            size?;
        }
        let in_shard = id.shard() == facts.sharding.shard_of(ticket.subject());
        if self.checks_shard && !in_shard {
            return Err(StoreError::new("reference", ErrorKind::Config));
        }
        let live = (self.live_of)(state, ticket.subject(), now);
        let owners = live.iter().filter_map(|(_, record)| record.header().owner);
        let tries = owners.filter(|owner| owner.nonce == ticket.nonce());
        let latest = tries.map(|owner| owner.attempt).max();
        if self.checks_age && ticket.is_stale(now, facts.ticket_life)
            || self.checks_fence && *ticket.fence() != state.fence(ticket.subject())
            || self.checks_tries && latest > Some(ticket.attempt())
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
        if self.ends_first {
            let tried = admit(ticket, None, &live, None, now).unwrap_or_default();
            for id in ended.iter().flatten().chain(&tried) {
                state.delete(*id, Remember::Id, now);
            }
        }
        if self.checks_id && state.is_taken(id, now) {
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
