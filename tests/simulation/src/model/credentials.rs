//! Credentials: everything that opens a session, and for how long it does.

use std::time::Duration;

use super::{Checked, End, Kind, Model, Moment, Seen, SessionNo, Truth, ensure};
use crate::moves::Former;
use crate::setup::{CACHE_BOUND, Feature, MINUTE};

/// E2.
const OVERLAP: Duration = Duration::from_secs(30);

/// E8 and E12: the age of a session up to which its first use may go unrecorded.
const FIRST_USE: Duration = Duration::from_secs(30);

/// An index into [`Model::credentials`].
pub(crate) type CredentialNo = usize;

#[derive(Clone, Debug)]
pub(crate) struct Credential {
    pub(crate) form: Form,
    pub(crate) text: String,
    /// The cookie of the former system that stands for this one.
    pub(crate) former: Option<Former>,
    pub(crate) session: SessionNo,
    /// The time from which it is refused even if its session lives.
    pub(crate) end: End,
    /// The end of its generation, which is a part of `end`.
    pub(crate) revoked: End,
    issued: Moment,
    /// The time from which it has a successor that has been used or issued in its place.
    replaced: End,
    /// The end of the time in which a refresh token that is used again is not exchanged again.
    window: End,
    /// The number of secrets that the session had before this one.
    pub(super) serial: usize,
    /// Set once it is certain that it has come back.
    is_presented: bool,
    /// Set if it may have come back for the first time after a later one. Both then stay (E2).
    is_late: bool,
    /// For the cookie of a repeated form: the end of the time in which the first response may still
    /// arrive. Until then, its use ends no earlier cookie (E2).
    pub(super) undecided: End,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Form {
    Cookie,
    AccessToken,
    RefreshToken,
    /// The code of a link to a web view. Its session is the phone's.
    Link,
    /// The string of `Sessions::run`.
    String,
    /// An open stream, which needs no further proof.
    Stream,
}

impl Form {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Cookie => "a cookie",
            Self::AccessToken => "an access token",
            Self::RefreshToken => "a refresh token",
            Self::Link => "a link",
            Self::String => "a string",
            Self::Stream => "a stream",
        }
    }
}

impl Model<'_> {
    pub(crate) fn issue(&mut self, form: Form, text: &str, s: SessionNo, end: End) -> CredentialNo {
        let mut known = self.credentials.iter();
        if let Some(again) = known.position(|it| it.text == text && form == Form::RefreshToken) {
            return again;
        }
        let revoked = self.revoked_meanwhile(s);
        let overtaken = End::at(self.now, "").only_if(!self.unless_overlapping(true));
        self.credentials.push(Credential {
            form,
            text: text.to_owned(),
            former: None,
            session: s,
            end: end.or(revoked).or(overtaken),
            revoked,
            issued: self.now,
            replaced: End::NEVER,
            window: End::at(Moment::default(), "a later refresh"),
            serial: self.sessions[s].secrets,
            is_presented: false,
            is_late: false,
            undecided: End::at(Moment::default(), ""),
        });
        self.credentials.len() - 1
    }

    /// The end of the generation with which a held step began, and so of all that it is granted.
    pub(super) fn revoked_meanwhile(&self, s: SessionNo) -> End {
        let since = self.held_since.unwrap_or(Duration::MAX);
        let ends = self.generations.iter().filter(|(of, end)| {
            *of == s && end.sure_until > since && end.sure_until != self.now.earliest
        });
        ends.fold(End::NEVER, |first, (_, end)| first.or(*end))
    }

    /// The end of a credential, of its session or of its users, as the current server must see it.
    pub(crate) fn last_moment(&self, c: CredentialNo) -> End {
        let s = self.credentials[c].session;
        self.stored_end(c)
            .or(self.owner_end(s))
            .or(self.customer_end(s))
    }

    /// The same without its own expiry, which a request in progress outlasts, and without a cache.
    pub(crate) fn revocation_of(&self, c: CredentialNo) -> End {
        let Credential {
            session, revoked, ..
        } = self.credentials[c];
        revoked
            .or(self.end_of(session, None))
            .or(self.owner_end(session))
    }

    /// Whether the current server takes a credential for one of the current generation.
    pub(crate) fn is_unrevoked(&self, c: CredentialNo) -> Truth {
        self.as_seen(self.credentials[c].revoked, CACHE_BOUND)
            .is_ahead(self.now)
    }

    /// Whether the store accepts a credential, whatever has become of its users.
    pub(crate) fn is_stored(&self, c: CredentialNo) -> Truth {
        self.stored_end(c).is_ahead(self.now)
    }

    fn stored_end(&self, c: CredentialNo) -> End {
        let credential = &self.credentials[c];
        let session = self.end_of(credential.session, Some(self.server.lifetime));
        self.as_seen(credential.end.or(session), CACHE_BOUND)
    }

    pub(crate) fn works(&self, c: CredentialNo) -> Truth {
        self.last_moment(c).is_ahead(self.now)
    }

    /// Whether it works, and not just for the overlap.
    pub(crate) fn is_newest(&self, c: CredentialNo) -> Truth {
        let replaced = self.credentials[c].replaced;
        self.works(c).min(replaced.is_ahead(self.now))
    }

    /// Checks promises 1 and 2 for a credential that was accepted, or refused.
    pub(crate) fn check_verdict(&self, c: CredentialNo, is_accepted: bool) -> Checked {
        let Credential { form, session, .. } = self.credentials[c];
        let (form, session) = (form.name(), self.sessions[session].kind.name());
        let (works, cause) = (self.works(c), self.last_moment(c).cause);
        match is_accepted {
            true => ensure!(
                works.allows(true),
                "{form} of {session} works after {cause}"
            ),
            false => ensure!(
                self.unless_overlapping(works).allows(false),
                "{form} of {session} is refused"
            ),
        }
        Ok(())
    }

    /// Checks what a handler saw of the session that a request's credential opened.
    pub(crate) fn check_opened(
        &self,
        presented: Option<CredentialNo>,
        seen: Option<&Seen>,
    ) -> Checked<Option<SessionNo>> {
        let Some(c) = presented else {
            ensure!(
                seen.is_none(),
                "a request without a credential has a session"
            );
            return Ok(None);
        };
        self.check_verdict(c, seen.is_some())?;
        let s = self.credentials[c].session;
        seen.map(|seen| self.check_seen(s, seen).map(|()| s))
            .transpose()
    }

    /// Records that a credential has come back to a server. `is_kept` unless the response gave the
    /// client another session.
    pub(crate) fn present(&mut self, c: CredentialNo, is_kept: bool, happens: Truth) {
        let Credential { form, session, .. } = self.credentials[c];
        let happens = happens.min(self.unless_troubled()).min(self.is_stored(c));
        if let Some(unrecorded) = &mut self.unrecorded {
            unrecorded.push((c, self.now));
        }

        let began = self.sessions[session].began;
        if let Some(replaced) = self.sessions[session].replaces {
            let happens = happens.min(self.unless_deferred(began));
            self.sign_out(replaced, happens, "a new sign-in's first request");
        }

        let is_recorded = if is_kept { happens } else { happens.perhaps() };
        self.touch(session, is_recorded);
        // A later cookie is never deferred: its first use ends the earlier ones.
        let is_earlier = |it: &Credential| it.session == session && it.form == Form::Cookie;
        let is_later = form == Form::Cookie && self.credentials[..c].iter().any(is_earlier);
        let is_recorded = is_recorded.min(self.unless_deferred(began).max(is_later.into()));
        self.sessions[session].is_presented |= is_recorded == Truth::Yes;
        if form == Form::Cookie {
            let replaced = End::at(self.now, "a renewal");
            let end = End::after(self.now, OVERLAP, "a renewal's overlap");
            let mut arrival = self.now;
            arrival.earliest = self.held_since.unwrap_or(arrival.earliest);
            // E2: a browser that is killed may come back without a cookie that it has just got.
            let is_young = End::after(self.credentials[c].issued, MINUTE, "").is_ahead(arrival);
            let may_be_unsaved = is_young.min((is_later && self.is_remembered(session)).into());
            let own = &mut self.credentials[c];
            let is_recorded = is_recorded.min(!own.undecided.is_ahead(arrival));
            let is_recorded = is_recorded.min(!may_be_unsaved.perhaps());
            if !own.is_presented && happens != Truth::No && own.end.cause == end.cause {
                own.is_late = true;
                own.end = own.end.only_if(Truth::Maybe);
                own.replaced = own.replaced.only_if(Truth::Maybe);
            }
            own.is_presented |= is_recorded == Truth::Yes;
            let earlier = self.credentials[..c].iter_mut();
            for cookie in earlier.filter(|it| it.session == session && it.form == form) {
                let happens = is_recorded.min(Truth::from(!cookie.is_late).max(Truth::Maybe));
                cookie.replaced.advance(replaced, happens);
                cookie.end.advance(end, happens);
            }
        }
    }

    /// Returns whether a request records the first use of a session that `began` at some moment.
    fn unless_deferred(&self, began: Moment) -> Truth {
        let is_recent = End::after(began, FIRST_USE, "").is_ahead(self.now);
        let may_be_lost = self.unrecorded.is_some() && is_recent != Truth::No;
        Truth::from(!may_be_lost).max(Truth::Maybe)
    }

    /// Records that a session may have been given a secret, in a request with this credential.
    pub(crate) fn add_secret(&mut self, s: SessionNo, presented: Option<CredentialNo>) {
        self.sessions[s].secrets += 1;
        let secrets = self.sessions[s].secrets;
        // E52.
        let is_old = |c, it: &Credential| Some(c) != presented && it.serial + 3 <= secrets;
        self.revoke(s, Form::Cookie, is_old, Truth::Maybe, "four newer secrets");
    }

    /// Revokes a session's credentials, except a new cookie, and the impersonation that they began.
    pub(crate) fn revoke_credentials(
        &mut self,
        s: SessionNo,
        new: Option<CredentialNo>,
        happens: Truth,
        cause: &'static str,
    ) {
        let end = End::at(self.now, cause);
        let is_later = self.unless_overlapping(happens);
        for submission in &mut self.sessions[s].submissions {
            submission.end.advance(end, is_later);
        }
        self.generations.push((s, end.only_if(happens)));
        for c in (0..self.credentials.len()).filter(|c| Some(*c) != new) {
            let happens = happens.min(self.reaches(self.credentials[c].issued));
            let credential = &mut self.credentials[c];
            if credential.session == s {
                credential.revoked.advance(end, happens);
                credential.end.advance(end, happens);
            }
        }
        for impersonation in self.select(|it| it.kind == Kind::Impersonation(s)) {
            self.end(impersonation, happens, cause);
        }
    }

    pub(crate) fn revoke_links(&mut self, phone: SessionNo, happens: Truth, cause: &'static str) {
        self.revoke(phone, Form::Link, |_, _| true, happens, cause);
    }

    /// Records that a refresh token was exchanged, for `successor` if the response says so. Its
    /// window starts only if it `is_answered`.
    pub(crate) fn rotate(
        &mut self,
        c: CredentialNo,
        successor: Option<CredentialNo>,
        is_answered: Truth,
    ) {
        let happens = Truth::from(successor.is_some()).max(Truth::Maybe);
        let is_forgiving = self.setup.has(Feature::ForgivingRefresh);
        // E2: the write that starts the window may fail, or be lost in the background.
        let is_recorded = Truth::from(self.unrecorded.is_none() && !self.overlaps())
            .min(self.unless_troubled())
            .max(Truth::Maybe);
        let starts_window = is_answered.min(is_recorded);

        self.present(c, true, happens);
        let token = &mut self.credentials[c];
        token
            .replaced
            .advance(End::at(self.now, "a refresh"), happens);
        if !is_forgiving {
            let end = End::after(self.now, OVERLAP, "its use");
            token.end.advance(end, starts_window);
        }
        let (s, is_exchanged) = (token.session, happens.min(!token.window.is_ahead(self.now)));
        let window = End::after(self.now, OVERLAP, token.window.cause);
        match is_exchanged {
            Truth::Yes => token.window = window,
            Truth::Maybe => token.window.gone_from = window.gone_from,
            Truth::No => {}
        }
        if !is_forgiving {
            token.window.gone_from = token.end.gone_from;
        }
        for other in
            (0..self.credentials.len()).filter(|other| *other != c && Some(*other) != successor)
        {
            let happens = is_exchanged.min(self.reaches(self.credentials[other].issued));
            let other = &mut self.credentials[other];
            if other.session == s && other.form == Form::RefreshToken {
                other
                    .end
                    .advance(other.window.not_before(self.now), happens);
            }
        }
    }

    fn revoke(
        &mut self,
        s: SessionNo,
        form: Form,
        is_meant: impl Fn(CredentialNo, &Credential) -> bool,
        happens: Truth,
        cause: &'static str,
    ) {
        for c in 0..self.credentials.len() {
            let happens = happens.min(self.reaches(self.credentials[c].issued));
            let credential = &mut self.credentials[c];
            if credential.session == s && credential.form == form && is_meant(c, credential) {
                credential.end.advance(End::at(self.now, cause), happens);
            }
        }
    }

    /// An end as the current server sees it. If it has a cache, that may be so `stale`.
    pub(super) fn as_seen(&self, end: End, stale: Duration) -> End {
        match self.server.is_cached {
            true => end.through_cache(stale, self.now),
            false => end,
        }
    }
}
