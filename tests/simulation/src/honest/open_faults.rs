//! Faults that need a new design. Each has its story in `stories/open`, which fails today, and
//! random stories keep clear of them.
//!
//! ```text
//! cargo test -p test-simulation -- --ignored open_faults::
//! ```

use super::{Action, Step, Visit};
use crate::replay;
use crate::setup::{Feature, Setup};
use crate::world::{STARTS_BEFORE_STORES, Symptom};

/// Returns `true` if a scene may run into one of these faults.
pub(super) fn may_occur_in(scene: &[Step], setup: &Setup) -> bool {
    let visits: Vec<_> = scene.iter().filter_map(Step::visit).collect();
    let outage = scene.iter().find_map(Step::outage);
    let is_slow = outage.is_some() || scene.iter().any(|step| matches!(step, Step::SlowStore(_)));

    let has_late_write = outage
        .is_some_and(|outage| matches!(outage.symptom, Symptom::LosesReply | Symptom::Stalls));
    if has_late_write
        && visits
            .iter()
            .any(|visit| visit.action.revokes_credentials())
    {
        return true;
    }

    let has_two_aliases =
        setup.has(Feature::HiddenUsers) && setup.more_servers >= STARTS_BEFORE_STORES;
    if has_two_aliases
        && visits
            .iter()
            .any(|visit| visit.action == Action::SignInWithCode)
    {
        return true;
    }

    let crosses = |sign_in: &Visit, other: &Visit| match other.action {
        Action::Poll => false,
        action if action != sign_in.action => true,
        _ if sign_in.is_lost || other.is_lost => false,
        // These handlers load the session only after they have checked the password.
        Action::SignIn | Action::SignInWithCode | Action::SignOutAndIn
            if !other.device.has_tokens() =>
        {
            true
        }
        // One of the two ends the other's session, and their responses may overtake each other.
        action => is_slow && (setup.limit.is_some() || action.ends_own_session()),
    };
    visits.iter().enumerate().any(|(at, sign_in)| {
        let mut others = visits.iter().enumerate().filter(|(index, _)| *index != at);
        sign_in.action.signs_in()
            && others.any(|(_, other)| other.device == sign_in.device && crosses(sign_in, other))
    })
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

/// The write reaches the old session after its entries were copied.
#[test]
#[ignore = "it is an open fault"]
fn a_write_beside_a_sign_in_is_kept() {
    replay_open("write-beside-a-sign-in");
}

/// The response with the old session's new cookie arrives last, and replaces the new session's.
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
