//! E52: the races between the requests of one browser or app, one by one.

use super::Action;
use super::excuses::History;
use super::handlers::Page;
use super::trace::{Effect, Exchange, Outcome, Trace};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Race {
    /// In an outage, a write is too late for the copy that a sign-in makes.
    WriteDuringSignIn,
    /// Another tab writes and ends the session, of which a sign-in then has only an earlier copy.
    WriteBeforeEnd,
    /// A write begins a session while a sign-in without one is under way.
    FirstWriteBesideSignIn,
    /// An app refreshes without a lock, and a late response brings a token that it has since spent.
    OlderTokenLast,
    /// In an outage, the second of two sign-ins ends the session of the first, and gets none.
    CrossingSignIns,
    /// Both sessions of a sign-in that is sent twice count towards the limit.
    TwoPlaces,
}

/// An exchange, with the visit to which it belongs.
#[derive(Clone, Copy)]
struct Tab<'a>(&'a Trace, &'a Exchange);

impl History<'_> {
    /// The races in which the device may have lost its credential, since the time in question.
    pub(super) fn races_for_credential(&self) -> Vec<Race> {
        let races = [
            (Race::OlderTokenLast, self.is_older_token_last()),
            (Race::CrossingSignIns, self.have_sign_ins_crossed()),
        ];
        Self::applicable(races)
    }

    /// The races in which an entry may have been left behind.
    pub(super) fn races_for_entry(&self, write: &Trace) -> Vec<Race> {
        let is_beside_sign_in = |like: &dyn Fn(&Exchange, Tab<'_>) -> bool| {
            self.any_pair(|Tab(trace, exchange), sign_in| {
                std::ptr::eq(trace, write)
                    && exchange.outcome == Outcome::Done
                    && sign_in.1.signs_in()
                    && sign_in.1.sent < exchange.received
                    && like(exchange, sign_in)
            })
        };
        let is_before_end = is_beside_sign_in(&|write, sign_in| self.ends_early(write, sign_in));
        let is_first = is_beside_sign_in(&|write, _| {
            write.page == Page::Of(Action::FillCart) && write.effect == Effect::Replaces
        });

        Self::applicable([
            (Race::WriteDuringSignIn, is_beside_sign_in(&is_after_copy)),
            (Race::WriteBeforeEnd, is_before_end),
            (Race::FirstWriteBesideSignIn, is_first),
        ])
    }

    fn is_sent_twice(&self, Tab(_, sign_in): Tab<'_>) -> bool {
        let mut exchanges = self.ever().flat_map(|trace| &trace.exchanges);
        exchanges.any(|other| other.page == sign_in.page && other.overlaps(sign_in))
    }

    /// Returns `true` if a third request may have ended the session after a write, and before the
    /// sign-in could read it again: it had another sign-in's cookie, or met a new password.
    fn ends_early(&self, write: &Exchange, Tab(trace, sign_in): Tab<'_>) -> bool {
        let has_new_password = trace.visit.action == Action::SavePasswordAndSignIn;
        let is_twice = self.is_sent_twice(Tab(trace, sign_in));

        let ends_session = |third: &Exchange| {
            third.overlaps(sign_in)
                && !std::ptr::eq(third, write)
                && third.answered >= write.arrived
                && (has_new_password || is_twice && third.cookie != sign_in.cookie)
        };
        sign_in.arrived <= write.answered && self.exchanges().any(ends_session)
    }

    /// Returns `true` if the app has got a token and spent it while another refresh was under way.
    fn is_older_token_last(&self) -> bool {
        let refreshes = || {
            self.exchanges().filter(|exchange| {
                exchange.page == Page::Of(Action::Refresh) && exchange.outcome == Outcome::Done
            })
        };

        refreshes().any(|late| {
            let overtakes =
                |other: &&Exchange| other.overlaps(late) && other.received <= late.received;
            let others = || refreshes().filter(overtakes);

            // The server has no excuse for a token that was spent before the request arrived.
            others()
                .filter(|second| late.arrived <= second.answered)
                .any(|second| others().any(|first| first.received < second.sent))
        })
    }

    fn have_sign_ins_crossed(&self) -> bool {
        self.any_pair(|Tab(trace, first), Tab(_, second)| {
            // On a slow store, the sign-in that is admitted first may be answered last.
            let may_be_first = first.answered <= second.answered || is_slow(trace);
            // After a lost reply, the second may be refused although it has evicted the first.
            let has_no_cookie = second.met_outage && second.effect == Effect::Keeps;

            first.signs_in()
                && second.signs_in()
                && (self.is_at_evicting_limit() || trace.visit.action.ends_own_session())
                && first.effect == Effect::Replaces
                && may_be_first
                && has_no_cookie
        })
    }

    /// Returns `true` if two exchanges of the browser overlap, and are `like` this.
    fn any_pair(&self, like: impl Fn(Tab<'_>, Tab<'_>) -> bool) -> bool {
        let tabs = || {
            self.visits().flat_map(|trace| {
                trace
                    .exchanges
                    .iter()
                    .map(move |exchange| Tab(trace, exchange))
            })
        };
        let has_partner =
            |one: Tab<'_>| tabs().any(|other| one.1.overlaps(other.1) && like(one, other));
        !self.device.has_tokens() && tabs().any(has_partner)
    }
}

/// On a slow store, the copy is made at some time between the handler's call and its response.
fn is_after_copy(write: &Exchange, Tab(_, sign_in): Tab<'_>) -> bool {
    let began = sign_in.log.sign_in_began;
    sign_in.met_outage && began.is_some_and(|began| write.answered >= began)
}

const fn is_slow(trace: &Trace) -> bool {
    trace.met_delays || trace.outage.is_some()
}
