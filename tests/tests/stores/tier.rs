//! The occasions on which a configuration runs: see tests/README.md.

/// Each tier includes those before it. A layer sees only the contract, which each store has
/// passed, so most combinations of a layer and a server wait for a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tier {
    Quick,
    Ci,
    Release,
}

impl Tier {
    /// Returns whether a configuration of this tier runs: `cargo xtask test` asked for the tier, or
    /// an argument names the configuration.
    pub(crate) fn runs(self, name: &str) -> bool {
        let asked = match std::env::var("SESSION_TEST_TIER").as_deref() {
            Err(_) | Ok("quick") => Self::Quick,
            Ok("ci") => Self::Ci,
            Ok("release") => Self::Release,
            Ok(other) => panic!("SESSION_TEST_TIER is {other:?}, not quick, ci or release"),
        };
        self <= asked || is_named(name)
    }
}

/// Returns whether an argument names a configuration.
fn is_named(name: &str) -> bool {
    std::env::args().any(|argument| argument.split("::").next() == Some(name))
}
