//! Random texts for both decoders: refused without a panic, whatever they are.

use proptest::prelude::*;

use crate::support::{World, sign};

/// Members as tokens have them, with values of every kind.
fn members() -> impl Strategy<Value = String> {
    let names = prop::sample::select(vec![
        "alg", "typ", "kid", "crit", "iss", "aud", "sub", "sid", "exp", "iat", "nbf", "x",
    ]);
    let value = prop_oneof![
        any::<i64>().prop_map(|number| number.to_string()),
        any::<f64>().prop_map(|number| format!("{number:e}")),
        ".{0,12}".prop_map(|text| serde_json::Value::from(text).to_string()),
        Just("\"HS256\"".to_owned()),
        Just("\"at+jwt\"".to_owned()),
        Just("[[[{}]]]".to_owned()),
        Just("nul".to_owned()),
    ];
    let member = (names, value).prop_map(|(name, value)| format!("\"{name}\":{value}"));
    let members = prop::collection::vec(member, 0..12);
    members.prop_map(|members| format!("{{{}}}", members.join(",")))
}

proptest! {
    #[test]
    fn no_text_is_taken_for_a_token(text in "[A-Za-z0-9_.=-]{0,120}|\\PC{0,60}") {
        let world = World::new();
        prop_assert!(world.tokens.verify(&text).is_err());
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        prop_assert!(runtime.block_on(world.tokens.refresh(&text)).is_err());
    }

    /// The application's own secret signs them, so they get as far as a token can.
    #[test]
    fn no_random_members_make_a_token(header in members(), claims in members()) {
        let world = World::new();
        prop_assert!(world.tokens.verify(&sign(&header, &claims)).is_err());
        let typed = r#"{"typ":"at+jwt","alg":"HS256"}"#;
        prop_assert!(world.tokens.verify(&sign(typed, &claims)).is_err());
    }
}
