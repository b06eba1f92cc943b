//! Warnings about a call that an application lacks. Each is logged once per process.

use std::collections::BTreeSet;
use std::sync::Once;

use parking_lot::Mutex;

use super::log::TARGET;
use crate::limits::Timeouts;

pub(crate) fn tokens_were_left_valid() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "`change_password` or `sign_out_others` was called in a request with an access token, \
             so stolen copies of that client's tokens still work: call `Tokens::change_password` \
             or `Tokens::sign_out_others` instead"
        );
    });
}

pub(crate) fn tokens_have_default_timeouts() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "a refresh token was issued for a session with the default timeouts, so the client \
             will be signed out after 30 idle minutes: set `.timeouts(…)` when signing it in"
        );
    });
}

pub(crate) fn reuse_may_be_a_lost_response() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "ending a session because a refresh token was reused before its replacement was ever \
             used: either the token was stolen or a response was lost. \
             `TokensBuilder::allow_lost_responses` keeps such clients signed in, but then theft \
             is only detected at the owner's next refresh"
        );
    });
}

/// Checks the timeouts that were passed to the method `setting`.
pub(crate) fn check_timeouts(setting: &'static str, timeouts: Timeouts) {
    static REPORTED: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    if timeouts.is_idle_overlooked() && REPORTED.lock().insert(setting) {
        tracing::warn!(
            target: TARGET,
            setting,
            "the absolute timeout is longer than a day, but sessions still expire after 30 idle \
             minutes: add `with_idle` or `without_idle` to `Timeouts::new`"
        );
    }
}

pub(crate) fn auth_time_is_missing() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            target: TARGET,
            "a single sign-on is treated as a recent sign-in, although the provider may not have \
             re-authenticated the user: pass the ID token's `auth_time` to `authenticated_at`. To \
             get that claim, send `max_age` in the authorization request"
        );
    });
}

pub(crate) fn user_at_is_missing(entry: &str) {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            target: TARGET,
            entry,
            "this session entry appears to identify the user, but the bridge is not configured to \
             use it, so signing out everywhere will miss this session: call `user_at`, \
             `axum_login` or `actix_identity` on the bridge"
        );
    });
}
