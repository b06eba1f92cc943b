//! The check that a request shows or changes only the right user's data, outside the session too.

use super::excuses::History;
use super::handlers::{Page, Served};
use super::trace::{Exchange, Outcome, Trace};
use super::{Action, Visit};
use crate::model::{Checked, ensure};

impl History<'_> {
    /// Checks that a visit has booked only by its last click, and only served its own user.
    pub(super) fn check_effects(self, trace: &Trace) -> Checked {
        for log in &trace.abandoned {
            let served = log.lock().served;
            ensure!(served.is_none(), "an abandoned click books", served);
        }

        for exchange in &trace.exchanges {
            let is_right = match exchange.log.served {
                None => true,
                Some(Served::User(user)) => user == self.device.user(),
                Some(Served::Visitor) => self.may_serve_visitor(trace, exchange),
            };
            let Exchange { page, log, .. } = exchange;
            ensure!(is_right, "{page:?} serves the wrong user", log.served);
        }
        Ok(())
    }

    fn may_serve_visitor(self, trace: &Trace, exchange: &Exchange) -> bool {
        // A phone must get a 401 instead of a visitor's cart.
        if exchange.page == Page::Of(Action::Query) {
            return !exchange.has_token || exchange.outcome != Outcome::Done;
        }

        // The handler has ignored an error that had a reason.
        let changes_password = |visit: Visit| {
            visit.device.user() == self.device.user() && visit.action.changes_password()
        };
        trace.outage.is_some()
            || self
                .traces
                .iter()
                .any(|other| changes_password(other.visit))
    }
}
