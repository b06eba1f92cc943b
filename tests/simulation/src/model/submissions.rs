//! Forms that have revoked a cookie. For a minute, the same form recovers the session with it.

use super::{CredentialNo, End, Form, Model, SessionNo, Truth};
use crate::moves::Submitted;
use crate::setup::MINUTE;

#[derive(Clone, Copy, Debug)]
pub(super) struct Submission {
    cookie: CredentialNo,
    form: Submitted,
    happened: Truth,
    pub(super) end: End,
}

impl Model<'_> {
    pub(crate) fn submit(&mut self, cookie: CredentialNo, form: Submitted, happened: Truth) {
        let (s, end) = (
            self.credentials[cookie].session,
            End::after(self.now, MINUTE, ""),
        );
        let happened = self.unless_overlapping(happened);
        self.sessions[s].submissions.push(Submission {
            cookie,
            form,
            happened,
            end,
        });
    }

    /// Whether a request with a cookie repeats the form that has revoked it, in time.
    pub(crate) fn is_repeated(&self, c: CredentialNo, form: Submitted) -> Truth {
        let s = self.credentials[c].session;
        let all = self.sessions[s].submissions.iter();
        let same = all.filter(|first| (first.cookie, first.form) == (c, form));
        let in_time = same.map(|first| first.happened.min(first.end.is_ahead(self.now)));
        let end = self
            .end_of(s, None)
            .or(self.owner_end(s))
            .or(self.customer_end(s));
        // E52.
        let is_kept = Truth::from(self.credentials[c].serial + 3 > self.sessions[s].secrets);
        // E26.
        let is_kept = is_kept.min(self.credentials[c].former.is_none().into());
        let is_open = end.is_ahead(self.now).min(is_kept.max(Truth::Maybe));
        in_time.fold(Truth::No, Truth::max).min(is_open)
    }

    /// Records that a repeated form may have renewed the first response's cookie to a `new` one.
    pub(crate) fn recover(&mut self, s: SessionNo, new: Option<CredentialNo>) {
        if new.is_none() {
            self.add_secret(s, None);
        }
        for c in 0..self.credentials.len() {
            let cookie = &mut self.credentials[c];
            if Some(c) == new {
                // The first form may have overtaken this one while it was held.
                cookie.end = cookie.end.only_if(Truth::Maybe);
                cookie.undecided = End::after(self.now, MINUTE, "");
                cookie.revoked = cookie.revoked.only_if(Truth::Maybe);
            } else if cookie.session == s && cookie.form == Form::Cookie {
                // E52.
                cookie.undecided = cookie
                    .undecided
                    .or(End::at(self.now, "").only_if(Truth::Maybe));
                self.present(c, true, Truth::Maybe);
            }
        }
    }
}
