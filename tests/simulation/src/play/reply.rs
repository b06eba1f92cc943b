//! What a move learns from a request, and the refusals that it may expect.

use serde_json::Value;
use session_core::SessionError;

use super::Player;
use crate::model::{Checked, CredentialNo, End, Seen, SessionNo, Truth, ensure};
use crate::story::Trouble;
use crate::world::Response;

/// The result of a request.
pub(super) struct Reply<T> {
    pub(super) presented: Option<CredentialNo>,
    /// The session that the handler found.
    pub(super) opened: Option<SessionNo>,
    pub(super) seen: Option<Seen>,
    /// The end of its credential's generation, session or user, apart from what it has done itself.
    pub(super) revoked: End,
    /// The cookie that the response sets.
    pub(super) cookie: Option<CredentialNo>,
    pub(super) removes_cookie: bool,
    /// The session of that cookie, if it is a new one. So far, the model takes it for a visitor's.
    pub(super) created: Option<SessionNo>,
    /// The handler's return value.
    pub(super) value: Option<T>,
    pub(super) outcome: Outcome,
    /// The refusals that any request may get if its credential is old.
    pub(super) if_stale: [(&'static str, Truth); 4],
}

#[derive(Debug, PartialEq)]
pub(super) enum Outcome {
    Done,
    /// With the last part of the problem's type, or OAuth's `error`.
    Refused(String),
    Failed,
}

impl Outcome {
    /// Checks the outcome against a list of refusals, each with whether it is due. Returns whether
    /// the request has taken effect.
    pub(super) fn expect(&self, what: &str, refusals: &[(&str, Truth)]) -> Checked<Truth> {
        match self {
            Self::Done => {
                for (refusal, is_due) in refusals {
                    ensure!(is_due.allows(false), "{what} is not refused as {refusal}");
                }
                Ok(Truth::Yes)
            }
            Self::Refused(refusal) => {
                let mut same = refusals.iter().filter(|(name, _)| name == refusal);
                let may_be_due = same.any(|(_, is_due)| is_due.allows(true));
                ensure!(may_be_due, "{what} is refused as {refusal}");
                Ok(Truth::No)
            }
            Self::Failed => Ok(Truth::Maybe),
        }
    }
}

impl<T> Reply<T> {
    /// As [`Outcome::expect`].
    pub(super) fn expect(&self, what: &str, refusals: &[(&str, Truth)]) -> Checked<Truth> {
        let refusals = [refusals, &self.if_stale].concat();
        self.outcome.expect(what, &refusals)
    }
}

impl Player<'_> {
    /// Reads the status of a response, and checks promise 6: only trouble excuses an error.
    pub(super) fn outcome(&mut self, response: &Response) -> Checked<Outcome> {
        self.update_time();
        self.narrate_outcome(&response.status);

        let is_unavailable = response.status == 503;
        let is_other_error = response.status >= 500 && !is_unavailable;
        ensure!(
            !(is_other_error && self.is_database_down()),
            "an outage of the database is no 503"
        );
        // E14.
        self.model.is_troubled |= is_unavailable && self.model.is_changing_password();

        Ok(match response.status {
            200..300 => Outcome::Done,
            // It may have done a part of its work before it was refused.
            400..500 if self.resumed.is_some_and(|resumed| resumed.is_disturbed) => Outcome::Failed,
            400..500 => {
                let body: Value = serde_json::from_str(&response.body).unwrap_or_default();
                let name = body["type"]
                    .as_str()
                    .or(body["error"].as_str())
                    .and_then(|name| name.rsplit(':').next());
                Outcome::Refused(name.unwrap_or(&response.body).to_owned())
            }
            _ => self.failed(&response.body)?,
        })
    }

    pub(super) fn is_database_down(&self) -> bool {
        self.trouble == Some(Trouble::DatabaseDown) && self.server.settings.has_users
    }

    /// As [`Player::outcome`], for a direct call that has failed.
    pub(super) fn failed(&mut self, error: &dyn std::fmt::Debug) -> Checked<Outcome> {
        self.update_time();
        let is_excused = self.resumed.map_or(self.model.is_troubled, |resumed| {
            resumed.is_disturbed || self.model.is_changing_password()
        });
        ensure!(is_excused, "a healthy site fails", error);
        Ok(Outcome::Failed)
    }

    /// The refusals of a call that only the signed-in user may make, in person.
    pub(super) fn in_person(&self, opened: Option<SessionNo>) -> [(&'static str, Truth); 2] {
        let actor = opened.and_then(|s| self.model.actor_of(s));
        [self.signed_in(opened), ("acting", actor.is_some().into())]
    }

    /// The refusal of a call that replaces the cookie, in a request with a token.
    pub(super) fn no_cookie<T>(&self, reply: &Reply<T>) -> (&'static str, Truth) {
        let has_token = self.is_token(reply.presented) && reply.opened.is_some();
        ("no-cookie", has_token.into())
    }

    /// The refusal of a call that needs a user.
    pub(super) fn signed_in(&self, opened: Option<SessionNo>) -> (&'static str, Truth) {
        ("not-signed-in", self.user_of(opened).is_none().into())
    }
}

/// Turns the error that names `Tokens` into a refusal. As a 500, it would pass for a failure.
pub(super) fn as_refusal(error: SessionError) -> SessionError {
    match error {
        SessionError::Usage { detail } if detail.contains("`Tokens::") => SessionError::NoCookie,
        error => error,
    }
}
