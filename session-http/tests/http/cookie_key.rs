//! The cookie key as a text, and the manual's steps for changing it.

use session_core::{InvalidCookieKey, Sessions, TokenFormat};
use store_memory::MemoryStore;

use crate::world::{World, nothing, with_token};

const OLD: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
const NEW: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";

/// Returns `true` if a user who signed in with one format is signed in with the other.
async fn stays_signed_in(from: &TokenFormat, to: &TokenFormat) -> bool {
    let store = MemoryStore::new();
    let server = |format: &TokenFormat| World {
        sessions: Sessions::builder(store.clone())
            .token_format(format.clone())
            .build(),
        ..World::new()
    };

    let token = server(from).signed_in("alice").await;
    let done = server(to).play(with_token(&token), nothing).await;
    done.subject().await.is_some()
}

#[tokio::test]
async fn a_key_is_added_or_replaced_in_three_steps() {
    let old_bytes = std::array::from_fn(|at| u8::try_from(at).unwrap());

    for (before, old) in [
        (TokenFormat::default(), "plain"),
        (TokenFormat::with_mac(&old_bytes), OLD),
    ] {
        let texts = [
            format!("{old},{NEW}"),
            format!("\"{NEW}, {old}\"\r\n"),
            NEW.to_uppercase(),
        ];
        let [first, second, third] = texts.map(|text| TokenFormat::parse(&text).unwrap());

        // During a deployment, the servers of two steps run side by side.
        for (earlier, later) in [(&before, &first), (&first, &second), (&second, &third)] {
            assert!(stays_signed_in(earlier, later).await);
            assert!(stays_signed_in(later, earlier).await);
        }
        assert!(stays_signed_in(&before, &second).await);
        assert!(!stays_signed_in(&before, &third).await);
        assert!(!stays_signed_in(&third, &before).await);
    }

    assert!(!stays_signed_in(&TokenFormat::default(), &TokenFormat::with_mac(&old_bytes)).await);
}

#[test]
fn a_text_that_is_no_key_is_refused() {
    for text in ["", "secret", &NEW[1..], &format!("{NEW},"), &"é".repeat(32)] {
        assert_eq!(
            TokenFormat::parse(text).err(),
            Some(InvalidCookieKey::Malformed)
        );
    }
    assert_eq!(
        TokenFormat::parse(&"0".repeat(64)).err(),
        Some(InvalidCookieKey::Weak)
    );

    let unset = TokenFormat::from_env("NO_SUCH_COOKIE_KEY").unwrap_err();
    assert!(format!("{unset:?}").starts_with("set NO_SUCH_COOKIE_KEY"));
}
