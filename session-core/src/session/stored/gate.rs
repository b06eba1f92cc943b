//! The gate: may this credential be used with this record?
//!
//! Every way into a session asks [`Sessions::check`], through `read`, and gets the [`Live`] session
//! from it. A new reason to refuse is a variant of [`Refusal`], and a new way in one of
//! [`Credential`].
//!
//! Three later steps can only take away what the gate has granted, because they need more than the
//! record: the proof of a bound session's device, the application's table of users, and
//! [`refresh_token::check_number`].

use super::generation::{self, Generation};
use super::link::{ChildLink, Code};
use super::live::Live;
use super::one_time_link::OneTimeLink;
use super::refresh_token;
use super::reserved::{self, CODE};
use super::submission::Submission;
use crate::id::SessionId;
use crate::session::presented::Presented;
use crate::session::sessions::Sessions;
use crate::store::encryption;
use crate::store::record::{Record, SecretState, SecretVerdict};
use crate::time::Timestamp;
use crate::token::SessionSecret;

/// The claim with which a session is asked for.
///
/// Each variant needs a column in `session-http/tests/gate/table.rs`, whose test reads this enum.
#[derive(Clone, Copy)]
pub(crate) enum Credential<'a> {
    /// The secret of a cookie, and the time at which its request arrived.
    Cookie(&'a SessionSecret, Timestamp),
    /// A cookie that a form has revoked less than a minute ago. It counts only together with the
    /// proof in that form, which the caller has to verify.
    Resubmitted(&'a SessionSecret),
    /// An access token, whose signature the caller has checked. Only one with a generation can be
    /// revoked while its session lives.
    AccessToken(Option<Generation>),
    /// The number of a refresh token, whose signature the caller has checked.
    RefreshToken(u32),
    /// The secret of a web view's code.
    Code(&'a SessionSecret),
    /// The secret of a one-time link, and the purpose for which it is presented.
    OneTimeLink(&'a SessionSecret, &'a str),
    /// The credential of a request or a stream that was let in earlier.
    Admitted(&'a Live),
    /// A child session, by its id and its link, which asks for its parent.
    Child(SessionId, &'a ChildLink),
    /// Any credential that the session may have, as for a list.
    Any,
}

/// The gate's decision.
pub(crate) enum Validity {
    Usable(Live),
    /// A child session: usable if its parent accepts it as a [`Credential::Child`].
    NeedsParent(Live),
    /// The record is encrypted, and this server has no key.
    Encrypted,
    /// The store still has the session, but the application has shortened its timeouts.
    TimedOut(Record),
    /// The session lives, but this credential does not open it.
    Refused(Refusal, Record),
}

/// The reason why a credential does not open a live session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// A cookie that was replaced less than a minute ago.
    Superseded,
    /// A cookie or a refresh token that was replaced longer ago. It may have been stolen.
    Reused,
    /// Another credential that the session has withdrawn.
    Revoked,
    /// Nothing shows that the credential ever was the session's.
    Unknown,
}

impl Sessions {
    /// Decides whether `credential` opens the session. `request` is the one that asks, if any.
    pub(crate) fn check(
        &self,
        id: SessionId,
        record: Record,
        credential: Credential<'_>,
        request: Option<&Presented>,
    ) -> Validity {
        if encryption::key_of(&record).is_some() {
            return Validity::Encrypted;
        }
        if self.has_timed_out(&record)
            && request.is_none_or(|request| self.timeouts_apply_to(&record, request))
        {
            return Validity::TimedOut(record);
        }

        let mut live = match credential {
            Credential::Cookie(secret, _) | Credential::Resubmitted(secret) => {
                Live::of_cookie(id, secret, record)
            }
            _ => Live::without_cookie(id, record),
        };

        match self.check_credential(&mut live, credential, request) {
            Err(refusal) => Validity::Refused(refusal, live.record),
            Ok(()) if live.link.is_some() => Validity::NeedsParent(live),
            Ok(()) => Validity::Usable(live),
        }
    }

    /// Applies the rule for this kind of credential, and notes in `live` what it has found.
    fn check_credential(
        &self,
        live: &mut Live,
        credential: Credential<'_>,
        request: Option<&Presented>,
    ) -> Result<(), Refusal> {
        match credential {
            Credential::Cookie(secret, arrived_at) => {
                live.presented = Some(check_cookie(live, secret, arrived_at, request)?);
                Ok(())
            }
            Credential::Resubmitted(secret) => {
                let is_recent =
                    check_cookie(live, secret, self.now(), request) == Err(Refusal::Superseded);
                let submission = Submission::that_revoked(&live.secret, &live.record);
                require(is_recent && submission.is_some(), Refusal::Unknown)
            }
            Credential::AccessToken(generation) => check_token(live, generation),
            Credential::RefreshToken(number) => {
                let checked = check_token(live, Some(Generation::of_refresh_number(number)));
                if checked == Err(Refusal::Revoked)
                    && refresh_token::is_reuse_after_revocation(&live.record, self.now())
                {
                    return Err(Refusal::Reused);
                }
                checked
            }
            Credential::Code(secret) => {
                let code = reserved::read::<Code>(&live.record, CODE);
                let is_valid = code.is_some_and(|code| code.accepts(secret, self.now()));
                require(is_valid, Refusal::Unknown)
            }
            Credential::OneTimeLink(secret, purpose) => {
                let link = OneTimeLink::of(&live.record);
                let is_valid = link.is_some_and(|link| link.accepts(secret, purpose));
                require(is_valid, Refusal::Unknown)
            }
            Credential::Admitted(earlier) => {
                require(!is_revoked(earlier, &live.record), Refusal::Revoked)
            }
            Credential::Child(child, link) => {
                require(link.is_confirmed_by(&live.record, child), Refusal::Revoked)
            }
            Credential::Any => Ok(()),
        }
    }

    /// Returns whether a session that its store still holds has run out of shortened timeouts.
    fn has_timed_out(&self, record: &Record) -> bool {
        let expires_at = self.expires_at(record);
        expires_at < record.expires_at() && expires_at <= self.now()
    }
}

/// Judges a cookie by the time at which its request arrived. But a revoked secret is refused even
/// to requests in progress.
fn check_cookie(
    live: &Live,
    secret: &SessionSecret,
    arrived_at: Timestamp,
    request: Option<&Presented>,
) -> Result<SecretState, Refusal> {
    if request.is_some_and(|request| !reserved::is_of_cookie(&live.record, request)) {
        return Err(Refusal::Unknown);
    }

    match live.record.judge(&live.secret, arrived_at) {
        SecretVerdict::Accepted(state) => Ok(state),
        SecretVerdict::Superseded => Err(Refusal::Superseded),
        SecretVerdict::Outdated => Err(Refusal::Reused),
        // A record keeps four secrets, but its lineage covers all of them.
        SecretVerdict::Unknown if reserved::is_of_lineage(&live.record, secret) => {
            Err(Refusal::Reused)
        }
        SecretVerdict::Unknown => Err(Refusal::Unknown),
    }
}

/// Judges a signed token by the generation in which it was issued.
fn check_token(live: &mut Live, generation: Option<Generation>) -> Result<(), Refusal> {
    // No tokens are issued to an impersonator.
    require(live.actor().is_none(), Refusal::Unknown)?;
    let Some(generation) = generation else {
        return Ok(());
    };

    let current = live.generation();
    live.ahead = (generation > current).then_some(generation);
    require(generation >= current, Refusal::Revoked)
}

/// Returns whether the credential that opened a session `earlier` is revoked in a later record.
/// Automatic renewals revoke nothing, although a few of them push the secret out of the record.
pub(crate) fn is_revoked(earlier: &Live, record: &Record) -> bool {
    if earlier.generation() < Generation::of(record) {
        return true;
    }
    // A signed token is revoked by a new generation alone.
    if earlier.cookie.is_none() {
        return false;
    }

    // A cookie can also be revoked without a new generation: a visitor's session has none, and a
    // sign-in that has just issued tokens keeps its own.
    if record.slots().any(|slot| slot.hash == earlier.secret) {
        record.was_cut(&earlier.secret)
    } else {
        !generation::is_unrevoked(&earlier.record, record)
    }
}

const fn require(condition: bool, otherwise: Refusal) -> Result<(), Refusal> {
    if condition { Ok(()) } else { Err(otherwise) }
}
