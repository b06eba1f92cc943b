//! Warnings that explain why clients are signed out. Anybody can cause most of them, so each is
//! logged once per process.

use std::sync::Once;
use std::time::Duration;

/// The hint for a client that posts JSON.
pub(crate) const SEND_A_FORM: &str = "send a form (application/x-www-form-urlencoded), not JSON";

pub(crate) fn of_json() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!("a request to refresh or revoke a token was refused: {SEND_A_FORM}");
    });
}

pub(crate) fn of_another_client(expected: &str) {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            expected,
            "a refresh was refused because of its `client_id`. If that is your app's, name it with \
             `TokensBuilder::client`, and keep the tokens of the old name valid with \
             `accept_client`"
        );
    });
}

pub(crate) fn of_another_secret() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "a refresh token was refused because it does not fit this server's token secret and \
             client name. It may be old or made up. If phones are being signed out, give all \
             servers the same secret and name, and change them only with `accept` and \
             `accept_client`"
        );
    });
}

pub(crate) fn of_another_key() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "an access token was refused because it names this issuer, but fits none of this \
             server's keys. It may be old or made up. If clients keep getting 401, give all \
             servers the same token secret and signing key, and `publish` a key before it signs"
        );
    });
}

pub(crate) fn of_short_window(window: Duration) {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            ?window,
            "access tokens are so short-lived that a client has less than 30 s to repeat a refresh \
             whose response was lost, and is signed out after that: call `allow_lost_responses`, \
             or confirm this time with `window`"
        );
    });
}
