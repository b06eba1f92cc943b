//! Sessions of the former system. One exists here from its first request on; until a request has
//! certainly been judged, only a sign-out of its user or of everybody is final (E17).

use session_core::SessionId;

use super::{CredentialNo, End, Form, Kind, Model, SessionNo, Stamp, Truth};
use crate::moves::Former;
use crate::world::former;

/// The state of a former session that has not certainly moved in.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Unmoved {
    Untried,
    /// A request has failed, and may have created it.
    Tried,
}

impl Model<'_> {
    /// Returns the credential that stands both for a former cookie and for `text`, the cookie that
    /// it is exchanged for.
    pub(crate) fn former_cookie(
        &mut self,
        former: Former,
        id: SessionId,
        text: &str,
    ) -> CredentialNo {
        let mut known = self.credentials.iter();
        if let Some(c) = known.position(|it| it.former == Some(former)) {
            return c;
        }
        let s = self.create(Some(id));
        self.end_silently(s, Truth::Yes, "never having moved in");
        let session = &mut self.sessions[s];
        session.unmoved = Some(Unmoved::Untried);
        session.notes = vec![(Some(former::NOTE.to_owned()), End::NEVER)];
        if former.0.is_some() {
            (session.kind, session.user, session.takes_defaults) = (Kind::SignedIn, former.0, true);
        }
        let c = self.issue(Form::Cookie, text, s, End::NEVER);
        self.credentials[c].former = Some(former);
        c
    }

    /// Records a request with the former cookie of a session.
    pub(crate) fn adopt(&mut self, s: SessionNo, is_judged: bool) {
        let Some(unmoved) = self.sessions[s].unmoved else {
            return;
        };
        let user = self.sessions[s].user;
        let signed_out = user.map_or(Truth::No, |user| self.was_revoked(user));
        let is_full = user.is_some_and(|user| self.is_at_limit(user, Some(s), None));
        let is_doubtful = !is_judged || is_full || unmoved == Unmoved::Tried;
        let is_refused = (signed_out.max(self.ended_all)).max(Truth::from(is_doubtful).perhaps());
        if let Some(user) = user.filter(|_| is_full && self.is_troubled) {
            // E8. After a lost reply, nobody knows whom the store has evicted.
            for other in self.select(|it| it.user == Some(user) && !it.is_presented) {
                self.end_silently(other, Truth::Maybe, "the limit");
            }
        }

        let session = &mut self.sessions[s];
        let mut end = End::at(self.now, "a sign-out before it moved in").only_if(is_refused);
        if unmoved == Unmoved::Untried {
            (session.began, session.last_used) = (self.now, self.now);
            session.storage = self.server.storage;
            session.stamp = Stamp::NONE;
            if user.is_some() {
                session.lifetime = self.server.lifetime;
            }
        } else {
            // It may be the one from before, or begin now.
            (session.began.latest, session.last_used.latest) = (self.now.latest, self.now.latest);
            session.stamp.may_be_absent();
            if user.is_some() {
                session.lifetime = self.setup.first_settings().lifetime;
            }
            end = end.or(session.end.only_if(Truth::Maybe));
        }
        session.end = end;
        session.unmoved = (!is_judged).then_some(Unmoved::Tried);
        self.reported.retain(|it| *it != s);
    }
}
