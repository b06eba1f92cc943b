//! Checks of the sessions that the product shows to handlers, in lists and in events.

use session_core::{EndCause, Event, EventKind, SessionId};

use super::{Checked, Model, SessionNo, Truth, ensure};
use crate::moves::User;
use crate::setup::Lifetime;

/// A session as a handler or an operator is shown it.
#[derive(Clone, Debug)]
pub(crate) struct Seen {
    pub(crate) id: SessionId,
    pub(crate) user: Option<String>,
    pub(crate) actor: Option<String>,
    pub(crate) note: Option<String>,
}

impl Model<'_> {
    /// Checks promises 3 and 4.
    pub(crate) fn check_seen(&self, s: SessionNo, seen: &Seen) -> Checked {
        let session = &self.sessions[s];
        let kind = session.kind.name();
        let is_same = session.id.is_none_or(|id| id == seen.id)
            && seen.user.as_deref() == session.user.map(User::name)
            && seen.actor.as_deref() == self.actor_of(s).map(User::name);
        ensure!(is_same, "{kind} is shown as somebody else's", seen);
        let mut notes = session.notes.iter().filter(|(note, _)| *note == seen.note);
        let is_possible = notes.any(|(_, overwritten)| {
            let overwritten = self.as_seen(*overwritten, self.stale_entries);
            overwritten.is_ahead(self.now) != Truth::No
        });
        ensure!(is_possible, "{kind} has a wrong entry", seen.note);
        Ok(())
    }

    /// Checks that a list has the live sessions that `belong` in it, and no others. Whoever made it
    /// knew these `defaults`.
    pub(crate) fn check_list(
        &self,
        list: &str,
        listed: &[SessionId],
        defaults: Option<Lifetime>,
        belongs: impl Fn(SessionNo) -> Truth,
    ) -> Checked {
        let expected = |s| {
            let is_live = self.end_of(s, defaults).is_ahead(self.now);
            belongs(s)
                .min(is_live)
                .min(self.reaches(self.sessions[s].began))
        };
        for s in self.select(|it| it.id.is_some()) {
            let kind = self.sessions[s].kind.name();
            match self.sessions[s].id.is_some_and(|id| listed.contains(&id)) {
                true => ensure!(expected(s).allows(true), "{list} wrongly has {kind}"),
                false => ensure!(expected(s).allows(false), "{list} lacks {kind}"),
            }
        }
        let without_id = self.select(|it| it.id.is_none());
        let is_explained = without_id.into_iter().any(|s| expected(s) != Truth::No)
            || listed.iter().all(|id| self.find(*id).is_some());
        ensure!(is_explained, "{list} has a session that nobody created");
        Ok(())
    }

    /// Checks a step's events: every end that was acknowledged is reported once, with its user and
    /// its cause, and no other.
    pub(crate) fn check_events(&mut self, events: &[Event], was_misconfigured: bool) -> Checked {
        let unreported = std::mem::take(&mut self.unreported);
        for event in events {
            let is_end = matches!(event.kind, EventKind::Destroyed(_) | EventKind::Expired);
            let session = event.session.and_then(|id| self.find(id));
            let Some(s) = session.filter(|_| is_end) else {
                continue;
            };
            let (name, kind) = (event.kind.name(), self.sessions[s].kind.name());
            let may_be_over = self.is_live(s).allows(false);
            ensure!(may_be_over, "{kind} that must live is reported as {name}");
            let may_repeat = self.has_doubtful_notice && self.device_of(s) != s;
            let is_first = !self.reported.contains(&s);
            ensure!(
                is_first || may_repeat,
                "the end of {kind} is reported twice"
            );
            self.reported.push(s);

            let user = self.sessions[s].user.map(User::name);
            let mut subjects = event.subject.iter();
            // A server without the key can only repeat the name that is stored.
            let is_hidden = |name: &str| name.starts_with("~user:") && was_misconfigured;
            let is_theirs = subjects.all(|it| Some(it.as_str()) == user || is_hidden(it.as_str()));
            ensure!(is_theirs, "{name} names another user", event.subject);
            if let Some((_, cause)) = unreported.iter().find(|(ended, _)| *ended == s) {
                let is_true = matches_cause(event.kind, cause);
                ensure!(
                    is_true,
                    "the end of {kind} by {cause} is reported as {name}"
                );
            }
        }
        for (s, cause) in unreported {
            let kind = self.sessions[s].kind.name();
            let is_reported = self.reported.contains(&s);
            ensure!(is_reported, "no event reports the end of {kind} by {cause}");
        }
        Ok(())
    }
}

/// Whether an event can stand for an end that the model puts down to `cause`.
fn matches_cause(event: EventKind, cause: &str) -> bool {
    let expected = match cause {
        "a sign-out" | "a revocation" => EndCause::SignOut,
        "sign_out_others" | "sign_out_device" => EndCause::SignOutOthers,
        "sign_out_everywhere" => EndCause::SignOutEverywhere,
        "the provider's logout" => EndCause::Provider,
        "a ban" => EndCause::UserGone,
        "a new password" => EndCause::StampChanged,
        "the reuse of a refresh token" => EndCause::ReuseSuspected,
        _ if cause.starts_with("`sessions end") => EndCause::Staff,
        _ => return true,
    };
    let causes = [expected, EndCause::Replaced, EndCause::WithOuter];
    causes.map(EventKind::Destroyed).contains(&event)
}
