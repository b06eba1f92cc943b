//! Tokens, the forms that exchange them, and the keys that verify them.

use std::assert_matches;

use session_token::{Algorithm, Verifier, VerifyingKey};

use crate::{Application, ISSUER, wait};

/// A form that asks for new tokens, a form that revokes one, or an access token; the first byte
/// says which. `{refresh}` and `{token}` stand for those of somebody who is signed in.
///
/// # Panics
///
/// If a token is refused that was just accepted, or if an access token is accepted whose claims
/// cannot be read.
pub fn tokens(input: &[u8]) {
    let Some((kind, text)) = input.split_first() else {
        return;
    };
    let Ok(text) = std::str::from_utf8(text) else {
        return;
    };
    wait(async {
        let Application {
            tokens, session, ..
        } = Application::start().await;
        let issued = tokens.issue(&session).await.unwrap();
        let refresh = issued.refresh_token.unwrap_or_default();
        let text = text
            .replace("{refresh}", &refresh)
            .replace("{token}", &issued.access_token);
        match kind % 3 {
            0 => {
                let first = tokens.answer_refresh(text.as_bytes()).await.status;
                let second = tokens.answer_refresh(text.as_bytes()).await.status;
                // A client that has lost the answer tries again.
                assert_matches!((first, second), (200, 200) | (400, 400));
            }
            1 => {
                let status = tokens.answer_revoke(text.as_bytes()).await.status;
                assert_matches!(status, 200 | 400);
            }
            _ => {
                if let Ok(token) = tokens.verify(&text) {
                    token
                        .claims::<serde_json::Value>()
                        .expect("accepted claims can be read");
                    assert!(tokens.introspect(&text).await.unwrap().is_active());
                }
            }
        }
    });
}

/// A set of keys, or a single one.
pub fn keys(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else {
        return;
    };
    let _ = Verifier::from_jwks(ISSUER, ISSUER, text);
    for algorithm in [
        Algorithm::Hs256,
        Algorithm::EdDsa,
        Algorithm::Es256,
        Algorithm::Rs256,
    ] {
        let _ = VerifyingKey::from_jwk(text, algorithm);
    }
}
