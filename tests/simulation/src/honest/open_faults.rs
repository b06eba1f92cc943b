//! Faults that need a new design. Each has its story in `stories/open`, which fails today, and
//! random stories keep clear of them.
//!
//! ```text
//! cargo test -p test-simulation -- --ignored open_faults::
//! ```

use super::{Action, Step, Visit};
use crate::replay;
use crate::setup::{Feature, Setup};
use crate::world::{Outage, STARTS_BEFORE_STORES, Symptom};

/// Returns `true` if a scene may run into one of these faults.
pub(super) fn may_occur_in(scene: &[Step], setup: &Setup) -> bool {
    let visits: Vec<_> = scene.iter().filter_map(Step::visit).collect();
    let outage = scene.iter().find_map(Step::outage);
    let is_slow = outage.is_some() || scene.iter().any(|step| matches!(step, Step::SlowStore(_)));
    let has_two_aliases =
        setup.has(Feature::HiddenUsers) && setup.more_servers >= STARTS_BEFORE_STORES;

    visits.iter().enumerate().any(|(at, visit)| {
        let mut other_tabs = visits
            .iter()
            .enumerate()
            .filter(|(index, other)| *index != at && other.device == visit.device);

        outage.is_some_and(|outage| is_hit_by(*visit, outage))
            || has_two_aliases && visit.action == Action::SignInWithCode
            || other_tabs.any(|(_, other)| is_crossed_by(*visit, *other, is_slow, setup))
    })
}

fn is_hit_by(visit: Visit, outage: Outage) -> bool {
    let has_late_write = matches!(outage.symptom, Symptom::LosesReply | Symptom::Stalls);

    has_late_write && visit.action.revokes_credentials()
        || !outage.spares_reads && loads_session_late(visit)
        || visit.action == Action::SavePasswordAndSignIn
}

fn is_crossed_by(visit: Visit, other: Visit, is_slow: bool, setup: &Setup) -> bool {
    let action = visit.action;
    if other.action == Action::Poll {
        return false;
    }
    if other.action != action {
        let may_renew = is_slow && !other.device.has_tokens();
        return action.signs_in() || action.revokes_credentials() && may_renew;
    }

    // The same form is sent twice. One sign-in may end the other's session.
    let may_end_other = action.signs_in() && setup.limit.is_some() || action.ends_own_session();
    let are_delivered = !visit.is_lost && !other.is_lost;
    are_delivered && (loads_session_late(visit) || is_slow && may_end_other)
}

/// Returns `true` if the handler leaves it to the sign-in to load the browser's session.
const fn loads_session_late(visit: Visit) -> bool {
    let is_password_form = matches!(
        visit.action,
        Action::SignIn | Action::SignInWithCode | Action::SignOutAndIn
    );
    is_password_form && !visit.device.has_tokens()
}

fn replay_open(name: &str) {
    replay::<Step>(&format!("stories/open/{name}.jsonl"), "keyed-memory");
}

/// The server cannot tell which of the two credentials is valid, and the client can hold only one.
#[test]
#[ignore = "it is an open fault"]
fn a_renewal_that_takes_effect_after_its_error_signs_nobody_out() {
    replay_open("renewal-after-its-error");
}

/// The new password ends the session, and the retry finds nobody signed in.
#[test]
#[ignore = "it is an open fault"]
fn an_outage_between_a_new_password_and_its_sign_in_signs_nobody_out() {
    replay_open("outage-after-a-new-password");
}

/// E35: the store comes back between the failed loads and the sign-in, which then copies nothing.
#[test]
#[ignore = "it is an open fault"]
fn a_sign_in_at_the_end_of_an_outage_keeps_the_entries() {
    replay_open("sign-in-at-the-end-of-an-outage");
}

/// The write reaches the old session after its entries were copied.
#[test]
#[ignore = "it is an open fault"]
fn a_write_beside_a_sign_in_is_kept() {
    replay_open("write-beside-a-sign-in");
}

/// The response with the old session's new cookie arrives last, and replaces the new session's.
/// The same can happen beside `renew`.
#[test]
#[ignore = "it is an open fault"]
fn an_automatic_renewal_beside_a_sign_in_signs_nobody_out() {
    replay_open("renewal-beside-a-sign-in");
}

/// The limit lets the second sign-in end the first one's session, whose cookie arrives last.
#[test]
#[ignore = "it is an open fault"]
fn two_sign_ins_whose_responses_cross_sign_nobody_out() {
    replay_open("crossing-sign-ins");
}

/// The first tab has replaced the session before the second loads it, and a tombstone does not name
/// the successor that has the entries.
#[test]
#[ignore = "it is an open fault"]
fn a_password_form_from_two_tabs_keeps_the_entries() {
    replay_open("password-from-two-tabs");
}

/// One server has taken the ticket under a keyed alias, and the other judges it under an unkeyed
/// one.
#[test]
#[ignore = "it is an open fault"]
fn a_second_factor_is_accepted_under_the_other_alias_of_a_hidden_user() {
    replay_open("second-factor-under-another-alias");
}
