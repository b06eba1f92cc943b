//! The calls of a history, as plain data and as the arguments for the store.

use std::fmt;
use std::time::Duration;

use session_core::store::record::{EntryName, Renewal, Revision, SecretHash};
use session_core::store::{
    ApplyOutcome, Change, Clock, CreateOutcome, Freshness, LoadOutcome, NewRecord, Record,
    Remember, SessionId, SessionStore, SignInLimit, SignInOutcome, StoreError, Subject, Ticket,
};
use session_core::{JsonText, ManualClock, Timeouts};

use crate::plain::{Tombstone, short_hash, short_id, short_text};
use crate::reply::Reply;

/// One call, or a step of the clock.
#[derive(Clone)]
pub(crate) enum Call {
    Create {
        id: SessionId,
        draft: Draft,
    },
    Load {
        id: SessionId,
        freshness: Freshness,
    },
    Apply {
        id: SessionId,
        plan: Plan,
        seen: Option<Record>,
    },
    Delete {
        id: SessionId,
        remember: Remember,
    },
    Ticket {
        subject: Subject,
    },
    SignIn {
        ticket: Ticket,
        id: SessionId,
        draft: Draft,
        limit: Option<SignInLimit>,
    },
    SessionsOf {
        subject: Subject,
    },
    Revoke {
        subject: Subject,
        except: Option<SessionId>,
    },
    Advance(Duration),
}

/// A new record in plain parts, and as a store is given it.
#[derive(Clone)]
pub(crate) struct Draft {
    pub(crate) secret: SecretHash,
    pub(crate) timeouts: Timeouts,
    pub(crate) entries: Vec<(EntryName, JsonText)>,
    pub(crate) predecessor: Option<SessionId>,
    pub(crate) record: NewRecord,
}

impl Draft {
    pub(crate) fn new(
        secret: SecretHash,
        timeouts: Timeouts,
        entries: Vec<(EntryName, JsonText)>,
        predecessor: Option<SessionId>,
    ) -> Self {
        let record = NewRecord::new(secret, timeouts)
            .with_entries(entries.iter().cloned())
            .with_predecessor(predecessor);
        Self {
            secret,
            timeouts,
            entries,
            predecessor,
            record,
        }
    }
}

/// One edit of a plan.
#[derive(Clone)]
pub(crate) enum Edit {
    Set(EntryName, JsonText),
    Remove(EntryName),
    Clear,
}

/// A change in plain parts, and as a store is given it.
#[derive(Clone, Default)]
pub(crate) struct Plan {
    /// In the order in which they were asked for.
    pub(crate) edits: Vec<Edit>,
    pub(crate) guard: Option<Revision>,
    pub(crate) touch: bool,
    pub(crate) promote: Option<SecretHash>,
    pub(crate) renew: Option<Renewal>,
    pub(crate) shorten: Option<Duration>,
    pub(crate) settle: bool,
    pub(crate) change: Change,
}

impl Plan {
    /// Brings what the store is given in line with the parts.
    pub(crate) fn built(mut self) -> Self {
        let mut change = Change::new();
        for edit in &self.edits {
            change = match edit {
                Edit::Set(name, value) => change.set(name.clone(), value.clone()),
                Edit::Remove(name) => change.remove(name.clone()),
                Edit::Clear => change.clear(),
            };
        }
        if let Some(secret) = self.promote {
            change = change.promote(secret);
        }
        if let Some(renewal) = self.renew {
            change = change.renew(renewal);
        }
        if let Some(life) = self.shorten {
            change = change.shorten(life);
        }
        if self.settle {
            change = change.settle_predecessor();
        }
        if let Some(revision) = self.guard {
            change = change.guarded_by(revision);
        }
        if self.touch {
            change = change.touch();
        }
        self.change = change;
        self
    }

    /// Returns true if the change touches and does nothing else.
    pub(crate) fn is_pure_touch(&self) -> bool {
        self.touch
            && self.edits.is_empty()
            && self.promote.is_none()
            && self.renew.is_none()
            && self.shorten.is_none()
            && !self.settle
    }
}

impl Call {
    /// Makes the call on `store`.
    pub(crate) async fn perform(
        &self,
        store: &dyn SessionStore,
        clock: Option<&ManualClock>,
    ) -> Reply<Record> {
        let reply = self.try_perform(store, clock).await;
        reply.unwrap_or_else(|error| Reply::Failed(error.kind(), error.applied()))
    }

    async fn try_perform(
        &self,
        store: &dyn SessionStore,
        clock: Option<&ManualClock>,
    ) -> Result<Reply<Record>, StoreError> {
        Ok(match self {
            Self::Create { id, draft } => match store.create(*id, &draft.record).await? {
                CreateOutcome::Created(record) => Reply::Created(record),
                CreateOutcome::Exists => Reply::Exists,
            },
            Self::Load { id, freshness } => match store.load(*id, *freshness).await? {
                LoadOutcome::Live(record) => Reply::Live(record),
                LoadOutcome::Ended(ended) => Reply::Ended(Tombstone::of(&ended)),
                LoadOutcome::Absent => Reply::Absent,
            },
            Self::Apply { id, plan, seen } => match store
                .apply(*id, &plan.change, seen.as_ref())
                .await?
            {
                ApplyOutcome::Applied { previous, record } => Reply::Applied { previous, record },
                ApplyOutcome::Absent => Reply::Absent,
                ApplyOutcome::Conflict => Reply::Conflict,
            },
            Self::Delete { id, remember } => Reply::Deleted(store.delete(*id, *remember).await?),
            Self::Ticket { subject } => Reply::Ticket(store.ticket(subject).await?),
            Self::SignIn {
                ticket,
                id,
                draft,
                limit,
            } => match store.sign_in(ticket, *id, &draft.record, *limit).await? {
                SignInOutcome::Admitted { record, mut ended } => {
                    ended.sort_unstable();
                    Reply::Admitted { record, ended }
                }
                SignInOutcome::Revoked => Reply::Revoked,
                SignInOutcome::Exists => Reply::Exists,
                SignInOutcome::LimitReached => Reply::LimitReached,
            },
            Self::SessionsOf { subject } => {
                let mut sessions = store.sessions_of(subject).await?;
                sessions.sort_by_key(|(id, _)| *id);
                Reply::Sessions(sessions)
            }
            Self::Revoke { subject, except } => {
                let mut ended = store.revoke(subject, *except).await?;
                ended.sort_unstable();
                Reply::EndedAll(ended)
            }
            Self::Advance(duration) => {
                if let Some(clock) = clock {
                    clock.advance(*duration);
                }
                Reply::Advanced
            }
        })
    }

    /// The id that the call names, if it names one.
    pub(crate) fn id(&self) -> Option<SessionId> {
        match self {
            Self::Create { id, .. }
            | Self::Load { id, .. }
            | Self::Apply { id, .. }
            | Self::Delete { id, .. }
            | Self::SignIn { id, .. } => Some(*id),
            Self::Revoke { except, .. } => *except,
            Self::Ticket { .. } | Self::SessionsOf { .. } | Self::Advance(_) => None,
        }
    }

    /// The subject that the call names, if it names one.
    pub(crate) fn subject(&self) -> Option<&Subject> {
        match self {
            Self::Ticket { subject }
            | Self::SessionsOf { subject }
            | Self::Revoke { subject, .. } => Some(subject),
            Self::SignIn { ticket, .. } => Some(ticket.subject()),
            _ => None,
        }
    }
}

/// The current time of the test clock, if there is one.
pub(crate) fn now(clock: Option<&ManualClock>) -> Option<u64> {
    clock.map(|clock| clock.now().as_millis())
}

impl fmt::Debug for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(id) = self.id() {
            write!(f, "{} ", short_id(id.as_bytes()))?;
        }
        match self {
            Self::Create { draft, .. } => write!(f, "create {draft:?}"),
            Self::Load { freshness, .. } => write!(f, "load {freshness:?}"),
            Self::Apply { plan, seen, .. } => {
                write!(f, "apply {plan:?}")?;
                match seen {
                    Some(seen) => write!(f, " seen r{:04x}", seen.revision().to_u64() >> 48),
                    None => Ok(()),
                }
            }
            Self::Delete { remember, .. } => write!(f, "delete, remember {remember:?}"),
            Self::Ticket { subject } => write!(f, "ticket {subject}"),
            Self::SignIn {
                ticket,
                draft,
                limit,
                ..
            } => write!(
                f,
                "sign_in {} ticket {:04x}/{} {limit:?} {draft:?}",
                ticket.subject(),
                ticket.nonce() >> 48,
                ticket.attempt(),
            ),
            Self::SessionsOf { subject } => write!(f, "sessions_of {subject}"),
            Self::Revoke { subject, .. } => write!(f, "revoke {subject}"),
            Self::Advance(duration) => write!(f, "the clock moves by {duration:?}"),
        }
    }
}

impl fmt::Debug for Draft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.entries.iter();
        let entries: Vec<_> = entries.map(|(name, value)| shown(name, value)).collect();
        write!(
            f,
            "{{r{:04x} {} absolute {:?} idle {:?} {entries:?}",
            self.record.revision().to_u64() >> 48,
            short_hash(&self.secret),
            self.timeouts.absolute(),
            self.timeouts.idle(),
        )?;
        if let Some(id) = &self.predecessor {
            write!(f, " after {}", short_id(id.as_bytes()))?;
        }
        f.write_str("}")
    }
}

impl fmt::Debug for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{r{:04x}", self.change.revision().to_u64() >> 48)?;
        if let Some(guard) = self.guard {
            write!(f, " if r{:04x}", guard.to_u64() >> 48)?;
        }
        for edit in &self.edits {
            match edit {
                Edit::Set(name, value) => write!(f, " set {}", shown(name, value))?,
                Edit::Remove(name) => write!(f, " remove {}", short_text(name.as_str()))?,
                Edit::Clear => f.write_str(" clear")?,
            }
        }
        if self.touch {
            f.write_str(" touch")?;
        }
        if let Some(secret) = &self.promote {
            write!(f, " promote {}", short_hash(secret))?;
        }
        if let Some(renewal) = &self.renew {
            let how = if renewal.soft {
                "softly renew"
            } else {
                "renew"
            };
            let (old, new) = (short_hash(&renewal.replaces), short_hash(&renewal.issue));
            write!(f, " {how} {old} by {new}")?;
        }
        if let Some(life) = self.shorten {
            write!(f, " shorten to {life:?}")?;
        }
        if self.settle {
            f.write_str(" settle")?;
        }
        f.write_str("}")
    }
}

fn shown(name: &EntryName, value: &JsonText) -> String {
    let (name, value) = (short_text(name.as_str()), short_text(value.as_str()));
    format!("{name} = {value}")
}
