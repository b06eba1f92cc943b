//! The reference model: a plain list of sessions and of their credentials. It shares no logic with
//! the product.
//!
//! # The promises
//!
//! 1. **Signing out is final.** Nothing opens a session that has ended, nor, with the `Users` hook,
//!    one whose user is banned or has a new password.
//! 2. **Nobody is signed out without a cause** that the model knows.
//! 3. **Success is true.** What was acknowledged holds, and nothing valid is refused.
//! 4. **Nobody is anybody else,** and nobody reads another's entries or gains their factors.
//! 5. **Lists and events are true.**
//! 6. **A server that cannot keep these promises says so,** with an error or "not ready".
//!
//! # The exceptions
//!
//! `docs/guide/security.md` and its reference list them. The code names each by its number, such as
//! E1.

mod adoption;
mod binding;
mod credentials;
pub(crate) mod guesses;
mod lists;
mod mail;
mod sessions;
mod sign_ins;
mod submissions;
mod time;
mod users;

use std::time::Duration;

use self::adoption::Unmoved;
pub(crate) use self::binding::BoundCookie;
pub(crate) use self::credentials::{Credential, CredentialNo, Form};
use self::guesses::Guesses;
pub(crate) use self::lists::Seen;
pub(crate) use self::mail::Link;
pub(crate) use self::sessions::{Kind, Session, SessionNo};
use self::sign_ins::Revocation;
pub(crate) use self::sign_ins::{Attempt, Revoked};
use self::submissions::Submission;
pub(crate) use self::time::{End, Moment, Truth};
pub(crate) use self::users::Proof;
use self::users::{Account, Stamp};
use crate::moves::User;
use crate::setup::{CACHE_BOUND, Lifetime, Settings, Setup};

/// A broken promise.
#[derive(Debug)]
pub(crate) struct Failure {
    /// Failures of one cause have the same kind, whatever the seed.
    pub(crate) kind: String,
    pub(crate) detail: String,
}

pub(crate) type Checked<T = ()> = Result<T, Failure>;

/// Fails with a kind, which is a format string, and a value with details.
macro_rules! ensure {
    ($holds:expr, $kind:literal $(, $detail:expr)?) => {
        if !$holds {
            return Err($crate::model::Failure {
                kind: format!($kind),
                detail: String::new() $(+ &format!("{:?}", $detail))?,
            });
        }
    };
}
pub(crate) use ensure;

pub(crate) struct Model<'a> {
    pub(crate) setup: &'a Setup,
    pub(crate) sessions: Vec<Session>,
    pub(crate) credentials: Vec<Credential>,
    pub(crate) links: Vec<Link>,
    pub(crate) guesses: Guesses,
    revocations: Vec<Revocation>,
    /// The ends of generations: each revoked all credentials that its session had.
    generations: Vec<(SessionNo, End)>,
    /// Whether `end --all` has ever run.
    pub(crate) ended_all: Truth,
    /// Set once somebody has tried the first step of a sign-in.
    pub(crate) may_keep_tickets: bool,
    accounts: [Account; 2],
    /// The sessions whose end must be reported before the step is over, each with its cause.
    unreported: Vec<(SessionNo, &'static str)>,
    /// The sessions whose end has been reported.
    reported: Vec<SessionNo>,
    /// The shortest default timeouts that any server has had.
    pub(crate) shortest: Lifetime,
    /// The time for which a cache may miss a write (E1).
    stale_entries: Duration,

    /// The time of the current step.
    pub(crate) now: Moment,
    /// The settings of the server that takes the current step.
    pub(crate) server: Settings,
    /// Set if the store or the database has failed in the current step, or its server is
    /// misconfigured.
    pub(crate) is_troubled: bool,
    /// The time at which the current step began, if it was held while others were played.
    pub(crate) held_since: Option<Duration>,
    /// Set if the current step only leaves a notice of what it ends, for a server to report.
    pub(crate) reports_later: bool,
    /// Set once a notice may have named a session that somebody else removes (E13).
    pub(crate) has_doubtful_notice: bool,
    /// The end of the last step that was troubled.
    pub(crate) last_trouble: Option<Duration>,
    /// While deferred work may be held or lost: the credentials that have come back, and when.
    pub(crate) unrecorded: Option<Vec<(CredentialNo, Moment)>>,
}

impl<'a> Model<'a> {
    pub(crate) fn new(setup: &'a Setup, feed_reports_changes: bool) -> Self {
        let server = setup.first_settings();
        Self {
            setup,
            sessions: Vec::new(),
            credentials: Vec::new(),
            links: Vec::new(),
            guesses: Guesses::default(),
            revocations: Vec::new(),
            generations: Vec::new(),
            held_since: None,
            ended_all: Truth::No,
            may_keep_tickets: false,
            accounts: User::ALL.map(Account::new),
            unreported: Vec::new(),
            reported: Vec::new(),
            shortest: server.lifetime,
            stale_entries: match feed_reports_changes {
                true => CACHE_BOUND,
                false => setup.cache_age(),
            },
            now: Moment::default(),
            server,
            is_troubled: false,
            reports_later: false,
            has_doubtful_notice: false,
            last_trouble: None,
            unrecorded: None,
        }
    }

    /// Whether the current step was held in the middle of its work, so that each of its effects
    /// may have come before or after the steps in between.
    pub(crate) fn overlaps(&self) -> bool {
        self.held_since == Some(self.now.earliest)
    }

    /// A fact that the current step may have missed if it [overlaps](Self::overlaps) with others.
    pub(crate) fn unless_overlapping(&self, fact: impl Into<Truth>) -> Truth {
        fact.into()
            .min(Truth::from(!self.overlaps()).max(Truth::Maybe))
    }

    /// Whether an effect of the current step reaches something that `began` at some moment.
    fn reaches(&self, began: Moment) -> Truth {
        self.unless_overlapping(true)
            .max((began.latest < self.now.earliest).into())
    }

    /// Whether something happens that a server does as a best effort, and does not report if it
    /// fails.
    pub(crate) const fn unless_troubled(&self) -> Truth {
        match self.is_troubled {
            true => Truth::Maybe,
            false => Truth::Yes,
        }
    }
}
