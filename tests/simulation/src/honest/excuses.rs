//! The only reasons for which an honest device may be signed out, or lose an entry.
//!
//! Each is judged by what the users did and saw, never by what the product reports. Do not add one
//! to make a story pass: mend the product. The numbers are those of the manual's exceptions.

use std::time::Duration;

use super::handlers::Page;
use super::races::Race;
use super::trace::{Effect, Exchange, Outcome, Trace};
use super::{Action, Device};
use crate::setup::{Feature, MINUTE, Setup};

/// The idle timeout, less the tenth by which a use may go unrecorded.
const IDLE: Duration = MINUTE.saturating_mul(27);

/// The time for which a sign-in waits for its second factor.
const PENDING: Duration = MINUTE.saturating_mul(10);

/// The number of spare cookies that a request presents.
const SPARES: usize = 7;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Excuse {
    OwnWish,
    Timeout,
    /// The user has more devices than the limit allows.
    Limit,
    /// A sign-in that met a failure has left a session behind, which counts towards the limit.
    E8,
    /// The password has changed, but its request has failed.
    E14,
    /// A response with new credentials was lost.
    E26,
    /// The second step of a sign-in has failed, and has to start again.
    E29,
    /// A sign-in could not read the previous session.
    E35,
    /// A revocation or a sign-in has taken effect although its client got a 503.
    E51,
    E52(Race),
}

impl Excuse {
    /// Returns `true` if it counts on a day without an outage or a lost response.
    pub(super) const fn needs_no_failure(self) -> bool {
        matches!(
            self,
            Self::OwnWish | Self::Timeout | Self::Limit | Self::E52(_)
        )
    }
}

/// A story as it concerns what one device had at the time `since`.
#[derive(Clone, Copy)]
pub(super) struct History<'a> {
    pub(super) setup: &'a Setup,
    /// The visits of all devices, the final ones included.
    pub(super) traces: &'a [Trace],
    pub(super) device: Device,
    pub(super) since: Duration,
}

impl<'a> History<'a> {
    pub(super) fn excuses_for_sign_out(self) -> Vec<Excuse> {
        // The limit is an excuse only if somebody has got the place, and not lost it without one.
        let has_place = |other: Self| {
            let last = other.ever().last();
            last.is_some_and(|last| last.outcome == Outcome::Done)
                || !other.since_sign_in().excuses_with_races().is_empty()
        };
        let is_place_taken = self.others().any(has_place);

        let history = self.since_sign_in();
        let mut excuses = history.excuses_with_races();
        excuses.extend(history.eviction().filter(|_| is_place_taken));
        excuses
    }

    pub(super) fn excuses_for_loss(self, write: &Trace) -> Vec<Excuse> {
        let history = Self {
            since: write.began,
            ..self
        };
        // The user has asked for a new session, which starts empty.
        let starts_empty = |trace: &Trace| match trace.visit.action {
            Action::SignOutAndIn | Action::SignOutEverywhereAndIn => true,
            Action::SignIn => self.device.has_tokens(),
            _ => false,
        };

        let mut excuses = Self::applicable([
            (Excuse::OwnWish, history.visits().any(starts_empty)),
            (Excuse::E35, history.visits().any(could_not_read)),
        ]);
        // A visitor's session is nobody's, so neither other devices nor the limit can end it.
        excuses.extend(history.missed_credentials());
        if let Some(admitted) = self.first_admitted() {
            let since = admitted.max(write.began);
            let of_user = Self { since, ..self };
            excuses.extend(of_user.excuses());
            excuses.extend(of_user.eviction());
        }

        // A race for the credential signs the user out, so it must precede their last sign-in.
        let mut races = history.races_for_entry(write);
        races.extend(history.until_sign_in().races_for_credential());
        excuses.extend(races.into_iter().map(Excuse::E52));
        excuses
    }

    /// A device that never got its new credential presents the old one, as a thief would.
    pub(super) fn excuses_for_theft(self) -> Vec<Excuse> {
        let mut races = self.races_for_credential();
        races.retain(|race| *race == Race::OlderTokenLast);

        let mut excuses = self.missed_credentials();
        excuses.extend(races.into_iter().map(Excuse::E52));
        excuses
    }

    pub(super) fn excuses_with_races(self) -> Vec<Excuse> {
        let mut excuses = self.excuses();
        excuses.extend(self.races_for_credential().into_iter().map(Excuse::E52));
        excuses
    }

    /// All excuses for the loss of a session, but an eviction or a race.
    fn excuses(self) -> Vec<Excuse> {
        let any = |is_case: fn(&Trace) -> bool| self.visits().any(is_case);

        let mut excuses = Self::applicable([
            (Excuse::OwnWish, self.was_asked_for()),
            (Excuse::Timeout, self.has_timed_out()),
            (Excuse::E14, any(has_failed_after_new_password)),
            (Excuse::E26, self.has_lost_credentials()),
            (Excuse::E29, any(has_code_failed)),
            (Excuse::E35, any(is_refused_for_unread_session)),
            (Excuse::E51, self.has_failed_too_late()),
        ]);
        excuses.extend(self.refusal_by_limit());
        excuses
    }

    /// The device's credentials were revoked, and no new ones reached it. Evictions do not count.
    fn missed_credentials(self) -> Vec<Excuse> {
        let setup = &Setup {
            limit: None,
            ..self.setup.clone()
        };
        let unlimited = History { setup, ..self };

        Self::applicable([
            (Excuse::E26, unlimited.has_lost_credentials()),
            (Excuse::E51, unlimited.has_failed_too_late()),
        ])
    }

    fn has_timed_out(self) -> bool {
        // A visitor's session has no idle timeout.
        let first_sign_in = self.ever().find(|trace| trace.visit.action.signs_in());
        let mut used_at = first_sign_in.map_or(self.since, |trace| trace.began.max(self.since));

        let mut was_idle = false;
        for trace in self.visits() {
            was_idle |= trace.ended >= used_at + IDLE;

            // A use during an outage may not have been recorded.
            let is_use = trace.outage.is_none() && trace.visit.action != Action::Poll;
            if is_use && trace.outcome == Outcome::Done {
                used_at = used_at.max(trace.began);
            }
        }

        let is_code_late = |trace: &Trace| {
            trace.is_refused_as("sign-in-expired") && trace.ended >= trace.began + PENDING
        };
        was_idle && self.setup.has(Feature::IdleTimeout) || self.visits().any(is_code_late)
    }

    /// The limit may have given the place to another device. It takes unused sessions first. Any
    /// other goes only if the limit evicts, and younger ones need all the places.
    pub(super) fn eviction(self) -> Option<Excuse> {
        let mut of_others = self.others().flat_map(Self::visits);
        if !of_others.any(|trace| trace.visit.action.signs_in()) {
            return None;
        }
        if self.has_unused_session() {
            return self.why_full();
        }

        let since = self.signed_in_before(self.since).unwrap_or(self.since);
        self.why_full_since(since).filter(|_| self.limit_evicts())
    }

    pub(super) fn limit_evicts(self) -> bool {
        self.setup.limit.is_some() && !self.setup.has(Feature::LimitRefuses)
    }

    pub(super) fn is_at_evicting_limit(self) -> bool {
        self.limit_evicts() && self.why_full().is_some()
    }

    /// Returns `true` if a minute has passed after a sign-in before the device came back.
    fn has_unused_session(self) -> bool {
        // An app need not come back before its access token expires.
        if self.device.has_tokens() && self.limit_evicts() {
            return false;
        }

        let is_used = |sign_in: &Exchange| {
            let healthy = self.visits().filter(|trace| trace.outage.is_none());
            healthy.flat_map(|trace| &trace.exchanges).any(|page| {
                !page.signs_in()
                    && page.sent >= sign_in.received
                    && page.arrived < sign_in.sent + MINUTE
            })
        };
        self.exchanges().any(|exchange| {
            exchange.signs_in() && exchange.effect == Effect::Replaces && !is_used(exchange)
        })
    }

    /// The limit has refused a device that had no session to keep.
    fn refusal_by_limit(self) -> Option<Excuse> {
        let is_signed_in =
            |trace: &Trace| trace.visit.action.signs_in() && trace.outcome == Outcome::Done;
        let has_signed_in = self.ever().any(is_signed_in);

        let was_refused = self.visits().any(|trace| {
            let action = trace.visit.action;
            let has_left = action == Action::SignOutAndIn || action.ends_own_session();
            trace.is_refused_as("limit-reached") && (has_left || !has_signed_in)
        });
        self.why_full().filter(|_| was_refused)
    }

    /// The plainest reason for which the user may have needed more places than the limit has.
    pub(super) fn why_full(self) -> Option<Excuse> {
        self.why_full_since(Duration::ZERO)
    }

    /// As [`Self::why_full`], but counts only the sign-ins that were not over at that time.
    fn why_full_since(self, since: Duration) -> Option<Excuse> {
        let limit = self.setup.limit?;
        let mut devices = 0;
        let mut repeated = 0;
        let mut failed = 0;

        for history in self.others().chain([self]) {
            let signs_in = |trace: &&Trace| trace.visit.action.signs_in();
            let sign_ins: Vec<_> = Self { since, ..history }
                .visits()
                .filter(signs_in)
                .collect();
            failed += sign_ins.iter().filter(|trace| trace.met_failure()).count();

            // An app signs in without its tokens, and so is a new device each time.
            if history.device.has_tokens() {
                devices += sign_ins.len();
            } else {
                devices += sign_ins.len().min(1);
                let overlap = |pair: &&[&Trace]| pair[1].began <= pair[0].ended;
                repeated += sign_ins.windows(2).filter(overlap).count();
            }
        }

        let reasons = Self::applicable([
            (Excuse::Limit, devices > limit),
            (Excuse::E52(Race::TwoPlaces), devices + repeated > limit),
            (Excuse::E8, devices + repeated + failed > limit),
        ]);
        reasons.first().copied()
    }

    /// The user has signed out their other devices, or changed the password on one. Or they have
    /// signed out everywhere here, and an outage has come before the sign-in.
    fn was_asked_for(self) -> bool {
        let ends_others = |exchange: &Exchange| {
            let is_wish = matches!(
                exchange.page,
                Page::Of(Action::SignOutOthers | Action::SignOutEverywhereAndIn)
            );
            // A wish that was refused must have no effect. After a 503, nobody knows.
            let may_be_granted = exchange.outcome == Outcome::Done || exchange.has_failed();
            is_wish && may_be_granted || exchange.log.has_ended_sessions
        };
        let has_only_signed_out = |trace: &Trace| {
            trace.visit.action == Action::SignOutEverywhereAndIn && trace.has_failed()
        };

        // E22: an app revokes its own tokens last. If this device signs it out while that request
        // runs, the app is refused although its wish has been granted.
        let has_crossed = |of_app: &Exchange| {
            let is_meanwhile = |own: &Exchange| {
                ends_others(own) && own.arrived <= of_app.answered && of_app.arrived <= own.answered
            };
            of_app.page == Page::Of(Action::SignOutOthers)
                && matches!(of_app.outcome, Outcome::Refused(401, _))
                && !of_app.has_expired_token
                && self.exchanges().any(is_meanwhile)
        };
        let apps = self.others().filter(|other| other.device.has_tokens());

        self.others().flat_map(Self::exchanges).any(ends_others)
            || apps.flat_map(Self::exchanges).any(has_crossed)
            || self.visits().any(has_only_signed_out)
    }

    /// A response with new credentials was really lost. That is no excuse if the request was sent
    /// again, and certainly got newer ones.
    fn has_lost_credentials(self) -> bool {
        self.visits().any(|lost| {
            let is_made_good = |later: &Trace| {
                let is_answered_later = |it: &Exchange| {
                    let is_later = |first: &Exchange| first.answered < it.answered;
                    it.effect == Effect::Replaces && lost.exchanges.iter().all(is_later)
                };
                later.visit.action == lost.visit.action
                    && later.began <= lost.ended
                    && later.outcome == Outcome::Done
                    && later.exchanges.iter().any(is_answered_later)
                    && later.outage.is_none()
                    && !later.met_delays
            };
            lost.visit.is_lost
                && self.replaces_credentials(lost)
                && !self.visits().any(is_made_good)
        })
    }

    /// Returns `false` if the earlier credentials must go on working without the response.
    fn replaces_credentials(self, trace: &Trace) -> bool {
        let action = trace.visit.action;
        let is_strict_refresh =
            action == Action::Refresh && !self.setup.has(Feature::ForgivingRefresh);

        // A sign-in leaves the previous session alone, unless it needs its place.
        let takes_session =
            action.ends_own_session() || action.signs_in() && self.why_full().is_some();
        trace.has_new_credentials()
            && (is_strict_refresh || takes_session || action.revokes_credentials())
    }

    /// A write may have taken effect although its client got a 503 and nothing new. It was a
    /// revocation, or a sign-in for which the limit has evicted the browser's own session.
    fn has_failed_too_late(self) -> bool {
        // A browser gets the cookie of each such revocation as a spare, while it has room for one.
        let failed = self
            .exchanges()
            .filter(|form| form.revokes_credentials() && form.has_failed());
        let has_no_spare = self.device.has_tokens() || failed.count() > SPARES;

        let is_case = |it: &Exchange| {
            let evicts = it.signs_in() && self.is_at_evicting_limit();
            let takes_session = it.revokes_credentials() && has_no_spare || evicts;
            takes_session && it.has_failed() && it.effect == Effect::Keeps
        };

        self.visits().any(|trace| {
            // An app's handler signs in and then issues tokens, so any outage can come in between.
            // That does not excuse losing the session of a later attempt.
            let has_two_calls = self.device.has_tokens() && trace.visit.action == Action::SignIn;
            let may_have_written = |exchange: &&Exchange| {
                trace.met_unknown_writes() || has_two_calls && exchange.answered >= self.since
            };
            trace.exchanges.iter().filter(may_have_written).any(is_case)
        })
    }

    /// Moves `since` to the time at which the user last gave their password on the device. Nothing
    /// before that excuses a sign-out, unless the limit has refused the sign-in.
    fn since_sign_in(self) -> Self {
        let sign_ins = self
            .ever()
            .filter(|trace| trace.visit.action.needs_no_session() && !trace.visit.is_lost)
            .filter(|trace| !trace.is_refused_as("limit-reached"));
        let since = sign_ins.map(|trace| trace.began).max().unwrap_or_default();
        Self { since, ..self }
    }

    /// Leaves out what was not over when the user last gave their password on the device.
    fn until_sign_in(self) -> Self {
        let until = self.since_sign_in().since;
        let earlier = self.traces.iter().take_while(|trace| trace.ended <= until);
        let traces = &self.traces[..earlier.count()];
        Self { traces, ..self }
    }

    /// The time at which the user last sent a password or code that had signed them in by `time`.
    pub(super) fn signed_in_before(self, time: Duration) -> Option<Duration> {
        self.admissions()
            .filter(|exchange| exchange.page.is_part_of_sign_in() && exchange.received <= time)
            .map(|exchange| exchange.sent)
            .max()
    }

    fn first_admitted(self) -> Option<Duration> {
        self.admissions().map(|exchange| exchange.sent).min()
    }

    /// Returns `true` if the device has a cart, and has never been signed in.
    pub(super) fn is_visitor(self) -> bool {
        let has_cart = self
            .ever()
            .any(|trace| trace.visit.action == Action::FillCart);
        has_cart && self.first_admitted().is_none()
    }

    /// The sign-ins whose credentials have reached the device.
    fn admissions(self) -> impl Iterator<Item = &'a Exchange> {
        self.ever()
            .filter(|trace| !trace.visit.is_lost)
            .flat_map(|trace| &trace.exchanges)
            .filter(|exchange| exchange.signs_in() && exchange.outcome == Outcome::Done)
    }

    /// The histories of the user's other devices.
    fn others(self) -> impl Iterator<Item = Self> {
        Device::ALL
            .into_iter()
            .filter(move |other| *other != self.device && other.user() == self.device.user())
            .map(move |device| Self { device, ..self })
    }

    /// The visits of the device that were not over at the time `since`.
    pub(super) fn visits(self) -> impl Iterator<Item = &'a Trace> {
        self.ever().filter(move |trace| trace.ended >= self.since)
    }

    pub(super) fn exchanges(self) -> impl Iterator<Item = &'a Exchange> {
        self.visits().flat_map(|trace| &trace.exchanges)
    }

    pub(super) fn ever(self) -> impl Iterator<Item = &'a Trace> {
        let traces = self.traces.iter();
        traces.filter(move |trace| trace.visit.device == self.device)
    }

    pub(super) fn applicable<T>(cases: impl IntoIterator<Item = (T, bool)>) -> Vec<T> {
        let cases = cases.into_iter().filter(|(_, applies)| *applies);
        cases.map(|(excuse, _)| excuse).collect()
    }
}

fn has_failed_after_new_password(trace: &Trace) -> bool {
    let action = trace.visit.action;
    // A sign-in that cannot read must assume that somebody else has changed the password.
    let is_distrusted = action == Action::SavePasswordAndSignIn
        && trace.outage.is_some_and(|outage| !outage.spares_reads)
        && trace.is_refused_as("revoked");

    action.changes_password()
        && trace.has_changed_password
        && trace.outage.is_some()
        && (trace.has_failed() || is_distrusted)
}

fn has_code_failed(trace: &Trace) -> bool {
    let is_failed_code = |exchange: &Exchange| {
        exchange.page == Page::Of(Action::SignInWithCode) && exchange.has_failed()
    };

    trace.exchanges.iter().any(is_failed_code)
        && trace.outcome != Outcome::Done
        && (trace.met_unknown_writes() || trace.is_refused_as("too-many-attempts"))
}

/// Only a handler that leaves it to the sign-in to load the session goes on after a failed read.
fn could_not_read(trace: &Trace) -> bool {
    let went_on = |exchange: &Exchange| {
        exchange.page.takes_password() && exchange.met_outage && exchange.effect == Effect::Replaces
    };

    matches!(trace.visit.action, Action::SignIn | Action::SignInWithCode)
        && trace.outage.is_some_and(|outage| !outage.spares_reads)
        && trace.exchanges.iter().any(went_on)
}

/// The first step has left behind a session that it could not read, which still takes a place.
fn is_refused_for_unread_session(trace: &Trace) -> bool {
    could_not_read(trace) && trace.is_refused_as("limit-reached")
}
