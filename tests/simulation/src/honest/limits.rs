//! Limits of the world: losses that no server can prevent. Each has its argument here, and its
//! story in `stories/limits`.

use super::excuses::Excuse;
use super::open_faults::assert_needs;
use super::races::Race;

/// The application's database and the store share no transaction. Once the password is saved, every
/// session with the old stamp must end, and a store that is down cannot take one with the new.
#[test]
fn an_outage_between_a_new_password_and_its_sign_in_signs_the_user_out() {
    assert_needs(Excuse::E14, "limits/outage-after-a-new-password");
}

/// The app takes no lock, so the late response replaces its newest token with a spent one. It then
/// presents exactly what a thief would, and has no second place, as a browser has, for the other.
#[test]
fn a_refresh_that_is_overtaken_by_two_others_signs_the_app_out() {
    assert_needs(
        Excuse::E52(Race::OlderTokenLast),
        "limits/refresh-overtaken-by-two-others",
    );
}
