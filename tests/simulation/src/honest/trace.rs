//! What a device has done and seen.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::handlers::{Log, Page};
use super::{Action, Visit};
use crate::world::{Outage, Symptom};

/// The course of a visit.
pub(super) struct Trace {
    pub(super) visit: Visit,
    pub(super) began: Duration,
    pub(super) ended: Duration,
    pub(super) outcome: Outcome,
    pub(super) exchanges: Vec<Exchange>,
    /// The logs of the requests that the user gave up during a stall. A handler may still add to
    /// them.
    pub(super) abandoned: Vec<Arc<Mutex<Log>>>,
    /// The outage in which it began, if any.
    pub(super) outage: Option<Outage>,
    /// Set if its calls to the store took time, so that others may have come in between.
    pub(super) met_delays: bool,
    /// Set if the user's password is another one afterwards.
    pub(super) has_changed_password: bool,
    /// The name of the entry that a write adds.
    pub(super) entry: String,
    /// The entries that a read has found.
    pub(super) entries: Vec<String>,
}

impl Trace {
    /// Returns `true` if a response was a 503.
    pub(super) fn has_failed(&self) -> bool {
        self.exchanges.iter().any(Exchange::has_failed)
    }

    /// Returns `true` if the store was not healthy, or the response was lost.
    pub(super) const fn met_failure(&self) -> bool {
        self.outage.is_some() || self.visit.is_lost
    }

    /// Returns `true` if a write may have taken effect although its caller got an error.
    pub(super) fn met_unknown_writes(&self) -> bool {
        let symptom = self.outage.map(|outage| outage.symptom);
        matches!(symptom, Some(Symptom::LosesReply | Symptom::Stalls))
    }

    /// Returns `true` if a response had a new cookie or new tokens.
    pub(super) fn has_new_credentials(&self) -> bool {
        self.exchanges
            .iter()
            .any(|exchange| exchange.effect == Effect::Replaces)
    }

    pub(super) fn is_refused_as(&self, name: &str) -> bool {
        self.outcome.is_refused_as(name)
    }
}

/// One request and its response.
pub(super) struct Exchange {
    pub(super) page: Page,
    /// The session cookie that the request had.
    pub(super) cookie: Option<String>,
    pub(super) has_token: bool,
    /// Set if it had an access token whose `expires_in` was over.
    pub(super) has_expired_token: bool,
    pub(super) sent: Duration,
    /// The time at which the request reached the server.
    pub(super) arrived: Duration,
    /// The time at which the response left the server.
    pub(super) answered: Duration,
    pub(super) received: Duration,
    /// Set if the store was not healthy when the request arrived.
    pub(super) met_outage: bool,
    pub(super) outcome: Outcome,
    pub(super) effect: Effect,
    pub(super) log: Log,
}

impl Exchange {
    pub(super) const fn has_failed(&self) -> bool {
        matches!(self.outcome, Outcome::Refused(503, _))
    }

    /// The time that the server took, apart from the wait for a slow pool.
    pub(super) fn time_in_product(&self) -> Duration {
        (self.answered - self.arrived).saturating_sub(self.log.pool_delay)
    }

    pub(super) const fn signs_in(&self) -> bool {
        matches!(self.page, Page::Of(action) if action.signs_in())
    }

    pub(super) fn revokes_credentials(&self) -> bool {
        match self.page {
            Page::Of(action) => action.revokes_credentials() && action != Action::SignInWithCode,
            Page::Password => true,
            Page::SignOut => false,
        }
    }

    /// Returns `true` if each was sent before the other's response had come.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        !std::ptr::eq(self, other) && self.sent <= other.received && other.sent <= self.received
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Outcome {
    Done,
    /// With the status, and the last part of the problem's type or OAuth's `error`.
    Refused(u16, String),
    Lost,
}

impl Outcome {
    pub(super) fn is_refused_as(&self, name: &str) -> bool {
        matches!(self, Self::Refused(_, why) if why == name)
    }
}

/// What a response does to the session cookie or the tokens of its client.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Effect {
    Keeps,
    Replaces,
    Removes,
}
