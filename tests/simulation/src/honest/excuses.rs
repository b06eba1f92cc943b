//! The only reasons for which an honest device may be signed out, or lose an entry.
//!
//! Each is judged by what the users did and saw, never by what the product reports. Do not add one
//! to make a story pass: mend the product, or keep the story among the open faults.

use std::time::Duration;

use super::client::{Outcome, Trace};
use super::{Action, Device};
use crate::setup::{Feature, MINUTE, Setup};

/// The idle timeout, less the tenth by which a use may go unrecorded.
const IDLE: Duration = MINUTE.saturating_mul(27);

/// The time for which a sign-in waits for its second factor.
const PENDING: Duration = MINUTE.saturating_mul(10);

/// All visits of a story, the final ones included.
pub(super) struct History<'a> {
    pub(super) setup: &'a Setup,
    pub(super) traces: &'a [Trace],
}

impl History<'_> {
    pub(super) fn excuses_sign_out(&self, device: Device) -> bool {
        // The limit is an excuse only if somebody has got the place, and not lost it without one.
        let has_place = |other: Device| {
            let last = self.of(other).last();
            last.is_some_and(|last| last.outcome == Outcome::Done)
                || self.excuses(other, self.signed_in_at(other))
        };
        let is_place_taken = others(device).any(has_place);

        let since = self.signed_in_at(device);
        self.excuses(device, since) || self.was_evicted(device, since) && is_place_taken
    }

    pub(super) fn excuses_loss(&self, write: &Trace) -> bool {
        let device = write.visit.device;
        // The user has asked for a new session, which starts empty.
        let starts_empty = |trace: &Trace| match trace.visit.action {
            Action::SignOutAndIn | Action::SignOutEverywhereAndIn => true,
            Action::SignIn => device.has_tokens(),
            _ => false,
        };

        self.since(device, write.began).any(starts_empty)
            || self.excuses(device, write.began)
            || self.was_evicted(device, write.began)
    }

    /// A client that never got its new credential presents the old one, as a thief would.
    pub(super) fn excuses_theft(&self, user: &str) -> bool {
        let mut devices = Device::ALL.into_iter();
        devices.any(|device| {
            device.user().name() == user && self.has_lost_credentials(device, Duration::ZERO)
        })
    }

    /// All excuses but an eviction, for what a device had at the time `since`.
    fn excuses(&self, device: Device, since: Duration) -> bool {
        self.has_timed_out(device, since)
            || self.was_refused_by_limit(device, since)
            || self.was_asked_for(device, since)
            || self.has_lost_credentials(device, since)
            || self.since(device, since).any(is_listed_exception)
    }

    fn has_timed_out(&self, device: Device, since: Duration) -> bool {
        // A use during an outage may not have been recorded.
        let is_use = |trace: &&Trace| !trace.met_outage && trace.visit.action != Action::Poll;
        let uses = self.of(device).filter(is_use);
        let mut used_at = Duration::ZERO;
        let mut was_idle = false;
        for trace in uses {
            was_idle |= trace.began >= since && trace.began >= used_at + IDLE;
            if trace.outcome == Outcome::Done {
                used_at = trace.began;
            }
        }

        let is_code_late = |trace: &Trace| {
            is_refused_as(trace, "sign-in-expired") && trace.ended >= trace.began + PENDING
        };
        was_idle && self.setup.has(Feature::IdleTimeout)
            || self.since(device, since).any(is_code_late)
    }

    /// The limit may have given the place to another device. Each of its sign-ins takes one.
    fn was_evicted(&self, device: Device, since: Duration) -> bool {
        let sign_ins: Vec<_> = others(device)
            .flat_map(|other| self.of(other))
            .filter(|trace| trace.visit.action.signs_in())
            .collect();

        // A sign-in that has failed may have left a session behind.
        let places = sign_ins.len() + sign_ins.iter().filter(|trace| trace.has_failed).count();
        self.setup.limit.is_some_and(|limit| places >= limit)
            && sign_ins.iter().any(|trace| trace.ended >= since)
    }

    /// The limit has refused a device that had no session to keep.
    fn was_refused_by_limit(&self, device: Device, since: Duration) -> bool {
        let is_signed_in =
            |trace: &Trace| trace.visit.action.signs_in() && trace.outcome == Outcome::Done;
        let has_signed_in = self.of(device).any(is_signed_in);

        self.since(device, since).any(|trace| {
            let action = trace.visit.action;
            let has_left = action == Action::SignOutAndIn || action.ends_own_session();
            is_refused_as(trace, "limit-reached") && (has_left || !has_signed_in)
        })
    }

    /// The user has signed out their other devices, or changed the password on one. Or they have
    /// signed out everywhere here, and an outage has come before the sign-in.
    fn was_asked_for(&self, device: Device, since: Duration) -> bool {
        let ends_others = |trace: &Trace| {
            let has_run = trace.has_failed
                || trace.has_changed_password
                || !is_refused_as(trace, "not-signed-in");
            trace.visit.action.ends_other_sessions() && has_run
        };
        let has_only_signed_out = |trace: &Trace| {
            trace.visit.action == Action::SignOutEverywhereAndIn && trace.has_failed
        };

        others(device).any(|other| self.since(other, since).any(ends_others))
            || self.since(device, since).any(has_only_signed_out)
    }

    /// A response with new credentials was really lost (E26). That is no excuse if the request was
    /// sent again, and certainly got newer ones.
    fn has_lost_credentials(&self, device: Device, since: Duration) -> bool {
        self.since(device, since).any(|lost| {
            let is_made_good = |later: &Trace| {
                later.visit.action == lost.visit.action
                    && lost.began < later.began
                    && later.began <= lost.ended
                    && lost.ended <= later.ended
                    && later.outcome == Outcome::Done
                    && later.has_new_credentials
                    && !later.met_outage
                    && !later.met_delays
            };
            lost.visit.is_lost
                && self.replaces_credentials(lost)
                && !self.of(device).any(is_made_good)
        })
    }

    /// Returns `false` if the earlier credentials must go on working without the response.
    fn replaces_credentials(&self, trace: &Trace) -> bool {
        let action = trace.visit.action;
        let is_strict_refresh =
            action == Action::Refresh && !self.setup.has(Feature::ForgivingRefresh);
        trace.has_new_credentials
            && (is_strict_refresh || action.signs_in() || action.revokes_credentials())
    }

    /// The time at which the user last gave their password on a device. Nothing before that excuses
    /// a sign-out, unless the limit has refused the sign-in.
    fn signed_in_at(&self, device: Device) -> Duration {
        let sign_ins = self
            .of(device)
            .filter(|trace| trace.visit.action.needs_no_session() && !trace.visit.is_lost)
            .filter(|trace| !is_refused_as(trace, "limit-reached"));
        sign_ins.map(|trace| trace.began).max().unwrap_or_default()
    }

    pub(super) fn of(&self, device: Device) -> impl Iterator<Item = &Trace> {
        self.since(device, Duration::ZERO)
    }

    fn since(&self, device: Device, since: Duration) -> impl Iterator<Item = &Trace> {
        self.traces
            .iter()
            .filter(move |trace| trace.visit.device == device && trace.ended >= since)
    }
}

/// The numbered exceptions of the manual, each in its stated case.
fn is_listed_exception(trace: &Trace) -> bool {
    match trace.visit.action {
        // E14: `change_password` has failed although the password has changed.
        Action::ChangePassword => trace.has_failed && trace.has_changed_password,
        // E29: the second step of a sign-in has failed, and has to start again.
        Action::SignInWithCode => trace.has_failed && trace.outcome != Outcome::Done,
        _ => false,
    }
}

fn is_refused_as(trace: &Trace, name: &str) -> bool {
    matches!(&trace.outcome, Outcome::Refused(_, why) if why == name)
}

/// The other devices of the same user.
fn others(device: Device) -> impl Iterator<Item = Device> {
    let all = Device::ALL.into_iter();
    all.filter(move |other| *other != device && other.user() == device.user())
}
