//! The pairs that may end like neither of their orders. None of them may grant anything.
//!
//! The reference of `SessionHandle` warns of each.

use super::scene::{Client, Handle};
use super::{Fault, Overlap, Pair};

pub(super) struct Exception {
    pub(super) name: &'static str,
    /// `true` if the pair may take too long, instead of ending wrongly.
    is_slow: bool,
    applies: fn(&Pair, Overlap) -> bool,
}

impl Exception {
    pub(super) fn covers(&self, pair: &Pair, overlap: Overlap, fault: &Fault) -> bool {
        let is_its_fault = match fault {
            Fault::Hangs => self.is_slow,
            Fault::LikeNoOrder { .. } => !self.is_slow,
            Fault::Grants(_) => false,
        };
        is_its_fault && (self.applies)(pair, overlap)
    }
}

const TURN_TAKERS: &[&str] = &["update", "update_async", "take"];
const SIGN_INS: &[&str] = &["sign_in_as(alice)", "sign_in_as(bob)"];

pub(super) const EXCEPTIONS: &[Exception] = &[
    Exception {
        name: "`update_async` has no revision to guard its write before there is a session",
        is_slow: false,
        applies: |pair, _| {
            pair.client == Client::NewVisitor
                && pair.handle == Handle::Unloaded
                && pair.has(&["update_async"], &["insert", "update", "update_async"])
        },
    },
    Exception {
        name: "a parked `update` or `take` keeps its turn, so the next one fails after 30 s",
        is_slow: true,
        applies: |pair, overlap| overlap == Overlap::Parked && pair.has(TURN_TAKERS, TURN_TAKERS),
    },
    Exception {
        name: "a new session gets the value from before a `refresh_once` in progress",
        is_slow: false,
        applies: |pair, _| {
            pair.has(&["refresh_once"], SIGN_INS)
                || pair.has(&["refresh_once"], &["sign_out_keeping"])
        },
    },
    Exception {
        name: "`change_password` signs out a session that its request begins meanwhile",
        is_slow: false,
        applies: |pair, _| {
            pair.has(&["change_password"], SIGN_INS) || pair.has(&["change_password"], &["act_as"])
        },
    },
    Exception {
        name: "a dropped `change_password` stops halfway",
        is_slow: false,
        applies: |pair, overlap| {
            overlap == Overlap::Dropped && pair.calls[0].name == "change_password"
        },
    },
];

impl Pair {
    /// Returns whether the pair has a call from each list, in either order.
    fn has(&self, one: &[&str], other: &[&str]) -> bool {
        let [first, second] = self.calls.map(|call| call.name);
        one.contains(&first) && other.contains(&second)
            || one.contains(&second) && other.contains(&first)
    }
}
