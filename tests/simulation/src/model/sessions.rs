//! Sessions: whose they are, what they hold, and when they end.

use std::ops::{Range, RangeInclusive};

use session_core::SessionId;

use super::{BoundCookie, End, Model, Moment, Proof, Stamp, Submission, Truth, Unmoved};
use crate::moves::{Claims, User};
use crate::setup::{CACHE_BOUND, Lifetime, MINUTE, Storage};

/// An index into [`Model::sessions`].
pub(crate) type SessionNo = usize;

#[derive(Clone, Debug)]
pub(crate) struct Session {
    /// `None` if nobody has learned it, because the call that may have created the session failed.
    pub(crate) id: Option<SessionId>,
    pub(crate) kind: Kind,
    pub(crate) user: Option<User>,
    pub(crate) claims: Option<Claims>,
    /// The session that ends when this one's cookie comes back.
    pub(crate) replaces: Option<SessionNo>,
    /// A session whose old cookie the browser had. A sign-in or a sign-out here may end it.
    pub(crate) outlives: Option<SessionNo>,
    /// Set once it is certain that a credential has come back.
    pub(crate) is_presented: bool,
    /// Set once a refresh token has been issued for it.
    pub(crate) has_tokens: bool,
    /// Set once a response has carried its "remember me" cookie.
    pub(crate) has_lasting_cookie: bool,
    pub(crate) storage: Storage,
    /// Set once a server has dropped the key under which it began (E7).
    pub(crate) is_abandoned: bool,
    /// Set for a session of the former system, until it has certainly moved in.
    pub(crate) unmoved: Option<Unmoved>,
    /// Whether a key is registered for it.
    pub(crate) has_key: Truth,
    /// The times at which its key was proved.
    pub(crate) key_proofs: Vec<Moment>,
    /// The end of the time in which it needs no bound cookie.
    pub(super) unbound: End,
    /// Its first bound cookie, of which the thief has a copy.
    pub(crate) copied: Option<BoundCookie>,
    pub(super) stamp: Stamp,
    pub(crate) proofs: Vec<Proof>,
    pub(super) submissions: Vec<Submission>,
    /// The users who have taken the first step of a sign-in in it.
    pub(crate) begun_by: Vec<(User, Truth)>,
    /// The calls of `cancel_sign_in`.
    pub(crate) cancellations: Vec<(Moment, Truth)>,

    pub(crate) began: Moment,
    pub(super) last_used: Moment,
    pub(super) lifetime: Lifetime,
    pub(super) takes_defaults: bool,
    /// Its end by anything but a timeout.
    pub(super) end: End,

    /// The values that its note has had, each with the time at which it was overwritten.
    pub(crate) notes: Vec<(Option<String>, End)>,
    /// The values that its counter may have.
    pub(crate) count: RangeInclusive<u32>,
    /// The number of secrets that may have been issued for it.
    pub(super) secrets: usize,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Kind {
    Visitor,
    SignedIn,
    /// Within the session of a phone.
    WebView(SessionNo),
    /// Within the session of a member of staff.
    Impersonation(SessionNo),
}

impl Kind {
    pub(crate) const fn outer(self) -> Option<SessionNo> {
        match self {
            Self::WebView(outer) | Self::Impersonation(outer) => Some(outer),
            Self::Visitor | Self::SignedIn => None,
        }
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Visitor => "a visitor's session",
            Self::SignedIn => "a session",
            Self::WebView(_) => "a web view",
            Self::Impersonation(_) => "an impersonation",
        }
    }
}

impl Model<'_> {
    pub(crate) fn all(&self) -> Range<SessionNo> {
        0..self.sessions.len()
    }

    pub(crate) fn select(&self, wanted: impl Fn(&Session) -> bool) -> Vec<SessionNo> {
        self.all().filter(|s| wanted(&self.sessions[*s])).collect()
    }

    /// A user's own sessions, live or not.
    pub(crate) fn sessions_of(&self, user: User) -> Vec<SessionNo> {
        self.select(|it| it.kind == Kind::SignedIn && it.user == Some(user))
    }

    pub(crate) fn find(&self, id: SessionId) -> Option<SessionNo> {
        self.sessions.iter().position(|it| it.id == Some(id))
    }

    /// The session that stands for this one in a list of devices.
    pub(crate) fn device_of(&self, s: SessionNo) -> SessionNo {
        self.sessions[s].kind.outer().unwrap_or(s)
    }

    pub(crate) fn actor_of(&self, s: SessionNo) -> Option<User> {
        match self.sessions[s].kind {
            Kind::Impersonation(staff) => self.sessions[staff].user,
            _ => None,
        }
    }

    /// Adds an empty session of a visitor. Without an id, it only may exist.
    pub(crate) fn create(&mut self, id: Option<SessionId>) -> SessionNo {
        let is_unknown = Truth::from(id.is_none() || self.overlaps()).perhaps();
        self.sessions.push(Session {
            id,
            kind: Kind::Visitor,
            user: None,
            claims: None,
            replaces: None,
            outlives: None,
            is_presented: false,
            has_tokens: false,
            has_lasting_cookie: false,
            storage: self.server.storage,
            is_abandoned: false,
            unmoved: None,
            has_key: Truth::No,
            key_proofs: Vec::new(),
            unbound: End::NEVER,
            copied: None,
            stamp: Stamp::NONE,
            proofs: Vec::new(),
            submissions: Vec::new(),
            begun_by: Vec::new(),
            cancellations: Vec::new(),
            began: self.now,
            last_used: self.now,
            lifetime: Lifetime::VISITOR,
            takes_defaults: false,
            end: End::at(self.now, "a failure").only_if(is_unknown),
            notes: vec![(None, End::NEVER)],
            count: 0..=0,
            secrets: 0,
        });
        self.sessions.len() - 1
    }

    /// Makes a new session a web view or an impersonation. It has the outer one's timeouts, and a
    /// web view the factors of its sign-in.
    pub(crate) fn nest(&mut self, s: SessionNo, kind: Kind, user: Option<User>) {
        let outer = &self.sessions[kind.outer().unwrap()];
        self.sessions[s] = Session {
            kind,
            user,
            lifetime: outer.lifetime,
            takes_defaults: outer.takes_defaults,
            proofs: match kind {
                Kind::WebView(_) => {
                    let of_sign_in = outer.proofs.iter().filter(|proof| proof.since == 0);
                    of_sign_in.cloned().collect()
                }
                _ => Vec::new(),
            },
            ..self.sessions[s].clone()
        };
        if let Kind::Impersonation(staff) = kind {
            self.sessions[s].end = self.sessions[s].end.or(self.revoked_meanwhile(staff));
        }
    }

    /// Whether a session is live, on whichever server and under whichever of its timeouts.
    pub(crate) fn is_live(&self, s: SessionNo) -> Truth {
        self.end_of(s, None).is_ahead(self.now)
    }

    /// The end of a session, as a server with these default timeouts must see it.
    pub(crate) fn end_of(&self, s: SessionNo, defaults: Option<Lifetime>) -> End {
        let session = &self.sessions[s];
        let timeout = |lifetime: Lifetime, cause| {
            let idle = lifetime
                .idle
                .map(|idle| End::after(session.last_used, idle, cause));
            End::after(session.began, lifetime.absolute, cause).or(idle.unwrap_or(End::NEVER))
        };
        let mut end = session.end.or(timeout(session.lifetime, "its timeout"));
        if session.takes_defaults {
            let cause = "a shortened timeout";
            end.advance(timeout(self.shortest, cause), Truth::Maybe);
            end = defaults.map_or(end, |defaults| end.or(timeout(defaults, cause)));
        }
        let outer = session.kind.outer();
        outer.map_or(end, |outer| end.or(self.end_of(outer, defaults)))
    }

    /// The end of a session as the current server sees it, through its cache.
    pub(super) fn seen_end_of(&self, s: SessionNo) -> End {
        self.as_seen(self.end_of(s, Some(self.server.lifetime)), CACHE_BOUND)
    }

    /// Records a use, which is also one of the outer session.
    pub(crate) fn touch(&mut self, s: SessionNo, happens: Truth) {
        // E4. A touch that failed is only made up for after that interval.
        let recorded = self.now.earliest.saturating_sub(MINUTE);
        let is_healthy = self.last_trouble.is_none_or(|trouble| trouble < recorded);
        let happens = happens.min(self.unless_troubled()).min(self.is_live(s));

        // E4. A touch may be lost while the stored use is younger than a tenth of the timeout.
        let Lifetime { idle, absolute } = self.sessions[s].lifetime;
        let deferrable = self
            .now
            .earliest
            .saturating_sub(idle.unwrap_or(absolute) / 10);
        let recorded = match self.unrecorded {
            Some(_) => recorded.min(deferrable),
            None => recorded,
        };
        for s in [s, self.device_of(s)] {
            let last_used = &mut self.sessions[s].last_used;
            if happens != Truth::No {
                last_used.latest = self.now.latest;
            }
            if happens == Truth::Yes && is_healthy {
                last_used.earliest = last_used.earliest.max(recorded);
            }
        }
    }

    pub(crate) fn write(&mut self, s: SessionNo, note: Option<String>, happens: Truth) {
        let happens = self.unless_overlapping(happens);
        let notes = &mut self.sessions[s].notes;
        for (_, end) in notes.iter_mut() {
            end.advance(End::at(self.now, "a later write"), happens);
        }
        if happens != Truth::No {
            notes.push((note, End::NEVER));
        }
    }

    pub(crate) fn increment(&mut self, s: SessionNo, happens: Truth) {
        let count = &mut self.sessions[s].count;
        let least = count.start() + u32::from(happens == Truth::Yes);
        *count = least..=count.end() + u32::from(happens != Truth::No);
    }

    /// Whether a session's cookie must outlive the browser.
    pub(crate) fn is_remembered(&self, s: SessionNo) -> bool {
        self.sessions[s].kind == Kind::SignedIn && !self.sessions[s].takes_defaults
    }

    /// Ends a session, and those that it has replaced.
    pub(crate) fn sign_out(&mut self, s: SessionNo, happens: Truth, cause: &'static str) {
        if let Some(replaced) = self.sessions[s].replaces {
            // E12.
            let is_found = self.is_live(s).max(Truth::Maybe);
            self.sign_out(replaced, happens.min(is_found), cause);
        }
        // E7.
        let is_found = Truth::from(!self.sessions[s].is_abandoned).max(Truth::Maybe);
        self.end(s, happens.min(is_found), cause);
    }

    /// Ends a session. Its end, and that of the sessions within it, must be reported (E27).
    pub(crate) fn end(&mut self, s: SessionNo, happens: Truth, cause: &'static str) {
        if happens.min(self.unless_troubled()) == Truth::Yes && !self.reports_later {
            let ending = self.all().filter(|it| *it == s || self.device_of(*it) == s);
            let live = ending.filter(|it| self.is_live(*it) == Truth::Yes);
            self.unreported
                .extend(Vec::from_iter(live.map(|it| (it, cause))));
        }
        self.end_silently(s, happens, cause);
    }

    pub(crate) fn end_silently(&mut self, s: SessionNo, happens: Truth, cause: &'static str) {
        let end = End::at(self.now, cause);
        let happens = happens.min(self.reaches(self.sessions[s].began));
        self.sessions[s].end.advance(end, happens);
    }
}
