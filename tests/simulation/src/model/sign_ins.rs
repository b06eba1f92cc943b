//! Sign-ins: what refuses one, what it replaces, and whom the limit evicts for it.

use std::time::Duration;

use super::{Checked, CredentialNo, End, Kind, Model, Moment, Proof, SessionNo, Truth, ensure};
use crate::moves::{Claims, Device, Factor, Login, Names, User};
use crate::setup::{Feature, Lifetime, MINUTE, SECOND, Storage};

const TICKET_LIFE: Duration = Duration::from_mins(10);

/// The time within which two sign-ins of a user with one cookie count as one form.
const DOUBLE_CLICK: Duration = Duration::from_secs(10);

/// A sign-in that has begun.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Attempt {
    pub(crate) device: Device,
    pub(crate) login: Login,
    pub(crate) began: Moment,
    pub(crate) storage: Storage,
    /// The password in the row that was verified; `None` with a ticket.
    pub(crate) password: Option<u32>,
    /// Set if a one-time code completes it.
    pub(crate) has_code: bool,
    /// Set if an earlier request with its ticket may have lost a reply of the store (E29).
    pub(crate) was_retried: bool,
    /// Set if its request was let in as the same user, by a credential that may have ended since.
    pub(crate) may_have_lost_session: bool,
}

impl Attempt {
    /// The timeouts that it sets for itself.
    pub(crate) const fn lifetime(self) -> Option<Lifetime> {
        match (self.login, self.device) {
            (Login::Remembered(_), Device::Phone(_)) => Some(Lifetime::PHONE),
            (Login::Remembered(_), _) => Some(Lifetime::REMEMBERED),
            _ => None,
        }
    }

    /// Whether the provider has asked for nothing, because the user signed in there an hour ago.
    pub(crate) const fn is_silent(self) -> bool {
        self.password.is_none()
            && matches!(
                self.claims(),
                Some(Claims(_, Names::Both(2) | Names::Sid(2)))
            )
    }

    pub(crate) const fn claims(self) -> Option<Claims> {
        match self.login {
            Login::Provider(claims) => Some(claims),
            _ => None,
        }
    }
}

/// The scope of a sign-out of many sessions.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Revoked {
    User {
        user: User,
        except: Option<SessionNo>,
    },
    Provider(Claims),
}

#[derive(Debug)]
pub(super) struct Revocation {
    whom: Revoked,
    at: Moment,
    happened: Truth,
}

/// If both sides have a `sid`, it alone decides. Otherwise `sub` does.
fn is_named(began: Option<Claims>, logout: Claims) -> bool {
    began.is_some_and(|began| match (began.sid(), logout.sid()) {
        (Some(own), Some(named)) => own == named,
        _ => began.sub().is_some() && began.sub() == logout.sub(),
    })
}

impl Model<'_> {
    /// Ends many sessions, and the sign-ins that are under way for them.
    pub(crate) fn sign_out_all(&mut self, whom: Revoked, happens: Truth, cause: &'static str) {
        match whom {
            Revoked::User { user, except } => {
                let mut sessions = self.sessions_of(user);
                sessions.retain(|s| Some(*s) != except);
                for &s in &sessions {
                    self.end(s, happens, cause);
                }
                // A visitor's session that one of them replaced is not the user's.
                for s in sessions {
                    self.sign_out(s, happens.perhaps(), cause);
                }

                // E35.
                let happens = happens.min(self.unless_troubled());
                self.end_links(happens, cause, |link| link.is_own && link.row.user == user);
            }
            Revoked::Provider(logout) => {
                for s in self.select(|it| is_named(it.claims, logout)) {
                    self.sign_out(s, happens, cause);
                }
            }
        }
        self.revocations.push(Revocation {
            whom,
            at: self.now,
            happened: happens,
        });
    }

    /// Whether a user was ever signed out everywhere, or on all other devices.
    pub(super) fn was_revoked(&self, user: User) -> Truth {
        let is_theirs =
            |it: &&Revocation| matches!(it.whom, Revoked::User { user: of, .. } if of == user);
        let revocations = self.revocations.iter().filter(is_theirs);
        revocations.fold(Truth::No, |all, it| all.max(it.happened))
    }

    /// Whether the user of a sign-in is banned, or has another password than the verified one.
    pub(crate) fn is_outdated(&self, attempt: Attempt) -> Truth {
        let row = self.row(attempt.login.user());
        let has_other_password = attempt.password.is_some_and(|it| it != row.password);
        self.unless_overlapping(self.is_banned(row.user) || has_other_password)
    }

    /// Whether a sign-in must be refused as revoked.
    pub(crate) fn is_revoked(&self, attempt: Attempt) -> Truth {
        // E6.
        let spans_a_step = Truth::from(attempt.storage != self.server.storage).perhaps();
        let is_late = !End::after(attempt.began, TICKET_LIFE, "").is_ahead(self.now);
        self.unless_overlapping(self.is_signed_out(attempt))
            .max(self.is_outdated(attempt))
            .max(spans_a_step)
            .max(is_late)
            .max(Truth::from(attempt.was_retried || attempt.may_have_lost_session).perhaps())
    }

    /// Returns `true` if only a sign-out of `user` everywhere, within the last minute, can have
    /// caused an `end`.
    pub(crate) fn is_by_recent_sign_out(&self, end: End, user: User) -> bool {
        self.revocations.iter().any(|revocation| {
            matches!(revocation.whom, Revoked::User { user: of, except: None } if of == user)
                && revocation.happened == Truth::Yes
                && revocation.at.earliest <= end.sure_until
                && end.gone_from <= revocation.at.latest
                && End::after(revocation.at, MINUTE, "").is_ahead(self.now) == Truth::Yes
        })
    }

    /// Whether a session came of the code for a sign-in that was `pending`, and has begun no other.
    pub(crate) fn has_finished(&self, s: SessionNo, pending: SessionNo) -> bool {
        let session = &self.sessions[s];
        session.replaces == Some(pending)
            && session
                .proofs
                .iter()
                .any(|proof| proof.factor == Some(Factor::Otp))
            && self.generations.iter().all(|(of, _)| *of != s)
    }

    /// The cancellation of a sign-in that waits in a session.
    pub(crate) fn cancellation(&self, s: SessionNo, attempt: Attempt) -> End {
        let ends = self.sessions[s].cancellations.iter().map(|(at, happened)| {
            let is_since = !End::at(attempt.began, "").is_ahead(*at);
            End::at(*at, "cancel_sign_in").only_if(is_since.min(*happened))
        });
        ends.fold(End::NEVER, End::or)
    }

    /// Whether a sign-out has overtaken a sign-in.
    fn is_signed_out(&self, attempt: Attempt) -> Truth {
        let is_recent = |moment| End::after(moment, TICKET_LIFE, "").is_ahead(self.now);
        let refuses = |Revocation { whom, at, happened }: &Revocation| {
            let is_since = !End::at(attempt.began, "").is_ahead(*at);
            let applies = match *whom {
                Revoked::User { user, .. } => is_since.min((user == attempt.login.user()).into()),
                Revoked::Provider(logout) if !is_named(attempt.claims(), logout) => Truth::No,
                // The provider's own session has ended, so its ID tokens are stale.
                Revoked::Provider(logout) => {
                    let sid = attempt.claims().and_then(Claims::sid).and(logout.sid());
                    is_recent(*at).min(sid.is_some().into()).max(is_since)
                }
            };
            applies.min(*happened)
        };
        self.revocations
            .iter()
            .map(refuses)
            .fold(Truth::No, Truth::max)
    }

    /// Whether the user has no room for another session, besides one that `replaces` another.
    pub(super) fn is_at_limit(
        &self,
        user: User,
        replaces: Option<SessionNo>,
        defaults: Option<Lifetime>,
    ) -> bool {
        // What this very request ends, it may end only after the sign-in.
        let end = |s| {
            let outdated = self.owner_end(s).only_if(defaults.is_some().into());
            let end = self.end_of(s, defaults).or(outdated);
            end.noticed_within(Duration::from_millis(1))
        };
        let may_live = |s| end(s).is_ahead(self.now) != Truth::No;
        let others = self
            .sessions_of(user)
            .into_iter()
            .filter(|s| Some(*s) != replaces && may_live(*s));
        self.setup.limit.is_some_and(|max| others.count() >= max)
    }

    /// Whether the limit may refuse a sign-in. Sessions that have run out of shortened timeouts, or
    /// have an outdated stamp, do not count.
    pub(crate) fn may_refuse(&self, user: User, replaces: Option<SessionNo>) -> bool {
        // E11.
        let step = self.now.earliest..=self.now.latest;
        let is_ending = |s: SessionNo| step.contains(&self.sessions[s].end.sure_until);
        let is_disturbed = self.is_troubled || self.sessions_of(user).into_iter().any(is_ending);
        let defaults = (!is_disturbed).then_some(self.server.lifetime);
        self.setup.has(Feature::LimitRefuses) && self.is_at_limit(user, replaces, defaults)
    }

    /// Checks that the limit may evict these sessions for a sign-in, and ends them.
    pub(crate) fn evict(
        &mut self,
        evicted: &[SessionNo],
        user: User,
        replaces: Option<SessionNo>,
    ) -> Checked {
        if self.setup.has(Feature::LimitRefuses) {
            for s in self.sessions_of(user) {
                let is_outdated = !self.owner_end(s).is_ahead(self.now);
                self.end_silently(s, is_outdated.perhaps(), "a new password");
            }
        }
        for &s in evicted {
            let session = &self.sessions[s];
            // The same request may have adopted a session of another user.
            let is_explained = session.user == Some(user) || session.end.cause == "the limit";
            ensure!(is_explained, "the limit evicts another user");
            if self.counts(s) && Some(s) != replaces {
                // E11.
                let is_full = self.is_at_limit(user, replaces, None);
                ensure!(is_full, "the limit evicts a session although there is room");
            }
            // E8.
            if self.counts(s) && session.is_presented {
                let refuses = self.setup.has(Feature::LimitRefuses);
                ensure!(!refuses, "a limit that should refuse evicts a session");
                // A former session has its number before it moves in.
                let is_older = |it: &SessionNo| {
                    *it < s && self.sessions[*it].began.earliest <= session.began.earliest
                };
                let mut older = self.counted(user).into_iter().filter(is_older);
                let is_oldest = older.all(|it| evicted.contains(&it) || Some(it) == replaces);
                let may_be_abandoned = self.may_be_abandoned(s);
                ensure!(
                    is_oldest || may_be_abandoned,
                    "the limit spares an older session"
                );
            }
        }
        // After a lost reply, nobody knows whom the store has evicted.
        if self.is_troubled && self.is_at_limit(user, replaces, None) {
            for s in self.sessions_of(user) {
                self.end_silently(s, Truth::Maybe, "the limit");
            }
        }
        for &s in evicted {
            self.end_silently(s, Truth::Yes, "the limit");
        }
        Ok(())
    }

    /// Returns `true` if a sign-in copied the session at most a second before this request.
    pub(crate) fn is_just_replaced(&self, c: CredentialNo) -> bool {
        let arrived = self.held_since.unwrap_or(self.now.earliest);
        self.sessions.iter().any(|session| {
            session.replaces == Some(self.credentials[c].session)
                && arrived < session.began.latest + SECOND
        })
    }

    /// Returns `true` if a session may be an hour old, and was used only in its first minute.
    fn may_be_abandoned(&self, s: SessionNo) -> bool {
        let session = &self.sessions[s];
        session.last_used.earliest < session.began.latest + MINUTE
            && self.now.latest >= session.began.earliest + 60 * MINUTE
    }

    /// Makes a new session that of a sign-in, in a request that had opened `previous`.
    pub(crate) fn admit(
        &mut self,
        s: SessionNo,
        attempt: Attempt,
        previous: Option<SessionNo>,
    ) -> Checked {
        let user = attempt.login.user();
        // A user who signs in again stays remembered.
        let remembered =
            previous.filter(|it| self.is_remembered(*it) && self.sessions[*it].user == Some(user));
        let lifetime = attempt
            .lifetime()
            .or(remembered.map(|it| self.sessions[it].lifetime));
        let session = &mut self.sessions[s];
        (session.kind, session.user) = (Kind::SignedIn, Some(user));
        session.claims = attempt.claims();
        session.replaces = previous;
        session.lifetime = lifetime.unwrap_or(self.server.lifetime);
        session.takes_defaults = lifetime.is_none();
        let proof = |factor, at| Proof {
            factor,
            at,
            happened: Truth::Yes,
            since: 0,
        };
        session.proofs = vec![proof(attempt.has_code.then_some(Factor::Otp), self.now)];
        if attempt.is_silent() {
            session.proofs.clear();
        } else if attempt.password.is_some() {
            session
                .proofs
                .push(proof(Some(Factor::Password), attempt.began));
        }
        self.end_outlived(s, None, Truth::Maybe, "a sign-in");
        self.sessions[s].outlives = None;
        match attempt.password {
            Some(verified) => self.stamp_with(s, [verified], Truth::Yes),
            None => self.stamp(s, self.server.has_users.into()),
        }
        if self.overlaps() {
            let end = End::at(self.now, "a sign-out during its sign-in");
            let happens = self.is_signed_out(attempt);
            self.sessions[s].end.advance(end, happens);
        }
        if let Some(previous) = previous {
            self.take_over(s, user, previous);
        }
        let is_kept = |max| self.counted(user).len() <= max;
        let limit = self.setup.limit;
        ensure!(limit.is_none_or(is_kept), "a user exceeds the limit");
        Ok(())
    }

    /// Returns whether somebody other than `user` is signed in to a session, or has begun to.
    pub(crate) fn is_of_another(&self, s: SessionNo, user: User) -> Truth {
        let session = &self.sessions[s];
        let has_other_user =
            self.actor_of(s).is_some() || session.user.is_some_and(|it| it != user);

        // A step that was held may have seen the session before the other user came.
        let is_seen = Truth::from(self.held_since.is_none()).max(Truth::Maybe);
        let others = session.begun_by.iter().filter(|(other, _)| *other != user);
        others
            .map(|(_, happened)| is_seen.min(*happened))
            .fold(has_other_user.into(), Truth::max)
    }

    /// Ends a session in whose browser another user signs in, and that of its impersonator.
    pub(crate) fn end_for_another(&mut self, s: SessionNo, happens: Truth) {
        let happens = happens.min(self.unless_troubled());
        let cause = "another user's sign-in";
        let is_found = self.is_live(s).max(Truth::Maybe);
        self.end_outlived(s, None, happens.min(is_found), cause);
        if self.actor_of(s).is_some() {
            self.sign_out(self.device_of(s), happens, cause);
        }
        self.sign_out(s, happens, cause);
    }

    /// Ends the sessions whose old cookies the browser had before `s`, except `spared`.
    pub(crate) fn end_outlived(
        &mut self,
        s: SessionNo,
        spared: Option<SessionNo>,
        happens: Truth,
        cause: &'static str,
    ) {
        let Some(outlived) = self.sessions[s].outlives else {
            return;
        };

        let is_found = self.is_live(outlived).max(Truth::Maybe);
        self.end_outlived(outlived, spared, happens.min(is_found), cause);
        if Some(outlived) != spared {
            self.sign_out(outlived, happens, cause);
        }
    }

    /// The same user keeps the entries of the previous session, and nobody else gets them.
    fn take_over(&mut self, s: SessionNo, user: User, previous: SessionNo) {
        let before = self.sessions[previous].clone();
        self.end_outlived(previous, None, Truth::Maybe, "a sign-in");
        if self.actor_of(previous).is_some() || before.user.is_some_and(|it| it != user) {
            return self.end_for_another(previous, self.is_live(s));
        }

        let is_copied = !self.is_of_another(previous, user);
        if is_copied == Truth::No {
            return;
        }
        let (mut notes, mut count) = (before.notes, before.count);
        for (_, end) in notes.iter_mut().filter(|_| self.held_since.is_some()) {
            if Some(end.gone_from) >= self.held_since {
                *end = End::NEVER;
            }
        }
        if is_copied
            .min(self.is_live(previous))
            .min(self.unless_troubled())
            != Truth::Yes
        {
            notes.push((None, End::NEVER));
            count = 0..=*count.end();
        }
        (self.sessions[s].notes, self.sessions[s].count) = (notes, count);
    }

    /// A double click: `s` may get the entries of a session that the same user has just got for the
    /// cookie of `replaced`.
    pub(crate) fn click_again(&mut self, s: SessionNo, user: User, replaced: SessionNo) {
        for first in self.select(|it| it.user == Some(user) && it.replaces == Some(replaced)) {
            let first = self.sessions[first].clone();
            if End::after(first.began, DOUBLE_CLICK, "").is_ahead(self.now) == Truth::No {
                continue;
            }

            let second = &mut self.sessions[s];
            second.notes.extend(first.notes);
            second.count = 0..=*first.count.end().max(second.count.end());
        }
    }

    /// The sessions that certainly count towards the limit on the current server.
    fn counted(&self, user: User) -> Vec<SessionNo> {
        let mut sessions = self.sessions_of(user);
        // E5.
        sessions.retain(|s| self.counts(*s) && self.sessions[*s].storage == self.server.storage);
        sessions
    }

    /// Whether a session is certainly live, and no other stands in its place.
    pub(crate) fn counts(&self, s: SessionNo) -> bool {
        let successors = self.select(|it| it.replaces == Some(s));
        let is_replaced = successors.iter().any(|it| self.is_live(*it) != Truth::No);
        self.is_live(s) == Truth::Yes && !is_replaced
    }
}
