//! The only reasons for which an honest request may get an error, even if its retry succeeds.

use std::time::Duration;

use super::Action;
use super::excuses::{Excuse, History};
use super::handlers::Page;
use super::trace::{Exchange, Outcome, Trace};

/// The time for which a session may be unavailable after its change of password has failed.
const PASSWORD_CHANGE: Duration = Duration::from_secs(30);

/// The attempts that a sign-in gets at its second factor.
const ATTEMPTS: usize = 5;

impl History<'_> {
    /// Returns `true` if a response is right as it is, and needs no excuse.
    pub(super) fn is_due(self, trace: &Trace, exchange: &Exchange) -> bool {
        match exchange.outcome {
            Outcome::Done | Outcome::Lost => true,
            Outcome::Refused(503, _) => exchange.met_outage || self.is_changing_password(exchange),
            Outcome::Refused(400 | 401, _) if self.lacks_credentials(exchange) => true,
            Outcome::Refused(409, ref why) if why == "already-signed-in" => {
                // The other of two tabs has sent its code first.
                self.signed_in_before(exchange.sent) >= Some(trace.began)
            }
            Outcome::Refused(..) => is_about_session(exchange) && self.is_overtaken(exchange),
        }
    }

    pub(super) fn excuses_for_refusal(self, trace: &Trace, exchange: &Exchange) -> Vec<Excuse> {
        if exchange.has_failed() {
            return Self::applicable([(Excuse::E14, self.has_change_just_failed(exchange))]);
        }
        if exchange.outcome.is_refused_as("limit-reached") {
            return Vec::from_iter(self.why_full().filter(|_| !self.limit_evicts()));
        }
        if exchange.outcome.is_refused_as("too-many-attempts") {
            return Self::applicable([(Excuse::E29, self.has_lost_all_attempts(trace, exchange))]);
        }
        if !is_about_session(exchange) {
            return Vec::new();
        }

        // A user who gives their password does not depend on an earlier session.
        let since = if exchange.page.is_part_of_sign_in() {
            trace.began
        } else {
            self.signed_in_before(exchange.sent).unwrap_or_default()
        };
        let history = Self { since, ..self };

        let mut excuses = history.excuses_with_races();
        excuses.extend(history.eviction());
        excuses
    }

    /// The page needs a user, but the device has yet to sign in, or to refresh its access token.
    fn lacks_credentials(self, exchange: &Exchange) -> bool {
        let is_signed_out = self.signed_in_before(exchange.sent).is_none_or(|since| {
            self.exchanges().any(|other| {
                other.page == Page::SignOut && (since..=exchange.answered).contains(&other.arrived)
            })
        });
        exchange.page.needs_user() && (is_signed_out || exchange.has_expired_token)
    }

    /// Another tab has had the request's credential replaced while it was under way. A password is
    /// good without one.
    fn is_overtaken(self, exchange: &Exchange) -> bool {
        let replaces_credential = |other: &Exchange| {
            other.signs_in() || other.revokes_credentials() || other.page == Page::SignOut
        };
        let mut beside = self.exchanges().filter(|other| other.overlaps(exchange));
        !exchange.page.takes_password() && beside.any(replaces_credential)
    }

    /// The store and the database cannot take a new password in the same instant.
    fn is_changing_password(self, exchange: &Exchange) -> bool {
        self.exchanges()
            .any(|other| is_password_change(other) && other.overlaps(exchange))
    }

    /// A guess has to be counted before it is checked, and the store may fail after that.
    fn has_lost_all_attempts(self, trace: &Trace, exchange: &Exchange) -> bool {
        let lost = self.exchanges().filter(|other| {
            other.page == Page::Of(Action::SignInWithCode)
                && other.has_failed()
                && (trace.began..exchange.answered).contains(&other.arrived)
        });
        lost.count() >= ATTEMPTS
    }

    fn has_change_just_failed(self, exchange: &Exchange) -> bool {
        self.exchanges().any(|other| {
            let aftermath = other.answered..other.answered + PASSWORD_CHANGE;
            is_password_change(other) && other.has_failed() && aftermath.contains(&exchange.arrived)
        })
    }
}

fn is_password_change(exchange: &Exchange) -> bool {
    exchange.page == Page::Of(Action::ChangePassword) && exchange.log.has_ended_sessions
}

/// Returns `true` if a refusal says that the credential or its session is no longer good.
fn is_about_session(exchange: &Exchange) -> bool {
    let mut names = ["conflict", "ended", "invalid_grant", "superseded"].into_iter();
    matches!(exchange.outcome, Outcome::Refused(401, _))
        || names.any(|name| exchange.outcome.is_refused_as(name))
}
