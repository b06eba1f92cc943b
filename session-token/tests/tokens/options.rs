//! Options that are refused when tokens are set up.

use std::time::Duration;

use session_core::Sessions;
use session_token::{InvalidKey, InvalidTokens, Secret, Tokens, TokensBuilder};
use store_memory::MemoryStore;

use crate::support::{ISSUER, SECRET, secret};

fn refusal(set_up: impl FnOnce(TokensBuilder) -> TokensBuilder) -> Option<InvalidTokens> {
    let sessions = Sessions::new(MemoryStore::new());
    let builder = Tokens::builder(sessions, ISSUER, secret(SECRET));
    set_up(builder).build().err()
}

/// SECURITY 55, 56: of 32 bytes, no fewer, and none that somebody thought of.
#[test]
fn secrets_that_are_short_or_can_be_guessed_are_refused() {
    assert!(Secret::parse(SECRET).is_ok());
    for (before, after) in [
        ("", "\n"),
        ("\u{feff}", "\r\n"),
        (" ", ""),
        ("\"", "\"\n"),
        ("'", "'"),
    ] {
        let saved = format!("{before}{SECRET}{after}");
        assert!(Secret::parse(&saved).is_ok(), "{saved:?}");
    }
    let weak = [
        "0".repeat(64),
        "0123456789abcdef".repeat(4),
        // "secret" and "your-256-bit-secret", written out and repeated.
        "736563726574".repeat(6)[..64].to_owned(),
        "796f75722d3235362d6269742d736563726574".repeat(2)[..64].to_owned(),
    ];
    for text in &weak {
        assert_eq!(Secret::parse(text).err(), Some(InvalidKey::Weak), "{text}");
    }
    let long = format!("{SECRET}00");
    for text in ["", "secret", &SECRET[..62], &long, &"ü".repeat(32)] {
        assert_eq!(
            Secret::parse(text).err(),
            Some(InvalidKey::Secret),
            "{text}"
        );
    }
}

#[test]
fn claims_that_are_not_the_applications_to_make_are_refused() {
    for name in ["iss", "sub", "sid", "exp", "cnf", "nbf", "session:csrf"] {
        let taken = Some(InvalidTokens::Claim(name.to_owned()));
        assert_eq!(refusal(|tokens| tokens.claim(name)), taken);
    }
    assert_eq!(refusal(|tokens| tokens.claim("role").claim("scope")), None);
}

/// SECURITY 75.
#[test]
fn a_window_is_at_most_a_twentieth_of_the_life_and_can_be_none() {
    let seconds = Duration::from_secs;
    assert_eq!(refusal(|it| it.lifetime(seconds(10))), None);
    assert_eq!(
        refusal(|it| it.lifetime(seconds(600)).window(seconds(30))),
        None
    );
    assert_eq!(refusal(|it| it.window(Duration::ZERO)), None);
    let long = refusal(|it| it.lifetime(seconds(600)).window(seconds(31)));
    assert_eq!(long, Some(InvalidTokens::Window));
    assert_eq!(
        refusal(|it| it.lifetime(Duration::ZERO)),
        Some(InvalidTokens::Life)
    );
    assert_eq!(refusal(|it| it.audience("")), Some(InvalidTokens::Empty));
}

#[test]
fn an_error_that_main_returns_says_what_to_do() {
    let error = Secret::parse("secret").unwrap_err();
    assert!(format!("{error:?}").contains("openssl rand -hex 32"));
}
