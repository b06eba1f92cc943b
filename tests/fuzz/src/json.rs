//! Strings from applications and their users: values, names, and the return path after a sign-in.

use session_core::store::record::EntryName;
use session_core::{JsonText, SessionId, Subject, Timestamp, TokenFormat};
use session_http::return_path;
use url::Url;

/// A text that is taken for each of them.
///
/// # Panics
///
/// If it does not survive a round trip, or if the return path leads to another site.
pub fn json(input: &[u8]) {
    if let Some(token) = TokenFormat::default().decode(input) {
        assert_eq!(TokenFormat::default().encode(&token).as_bytes(), input);
    }
    let Ok(text) = std::str::from_utf8(input) else {
        return;
    };
    if let Ok(value) = JsonText::parse(text) {
        assert_eq!(value.as_str(), text);
        let _ = value.decode::<serde_json::Value>();
        if let Ok(time) = value.decode::<Timestamp>() {
            assert!(time <= Timestamp::MAX);
        }
    }
    if let Ok(name) = EntryName::new(text) {
        assert_eq!(name.as_str(), text);
    }
    if let Ok(name) = Subject::new(text) {
        assert_eq!(name.as_str(), text);
    }
    if let Ok(id) = text.parse::<SessionId>() {
        assert!(id.to_string().eq_ignore_ascii_case(text));
    }
    let site = Url::parse("https://shop.example/sign-in").unwrap();
    let back = site
        .join(return_path(text))
        .expect("a browser can go there");
    assert_eq!(back.origin(), site.origin(), "{text:?} leads away");
}
