//! Warnings about the way in which an application uses tokens. Each is logged once per process.

use std::sync::Once;

pub(crate) fn tokens_were_left_valid() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "`change_password` or `sign_out_others` was called with an access token, and stolen \
             copies of that client's tokens still work: call `Tokens::change_password` or \
             `Tokens::sign_out_others` instead"
        );
    });
}

pub(crate) fn tokens_have_default_timeouts() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "a refresh token was issued for a session with the default timeouts, so its client is \
             signed out after 30 idle minutes: choose `.timeouts(…)` at its sign-in"
        );
    });
}

pub(crate) fn reuse_may_be_a_lost_response() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "a session ends for a reused refresh token whose successor was never used, as after a \
             lost response: `TokensBuilder::forgive_lost_answers` keeps such clients signed in"
        );
    });
}
