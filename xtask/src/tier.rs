//! The tiers of tests. A package declares those of its own in its manifest:
//!
//! ```toml
//! [package.metadata.tiers]
//! default = "ci"     # of all its test programs; "quick" if it says nothing
//! soak = "release"   # of one test program, which cannot be lower
//! ```

use std::collections::BTreeMap;

use cargo_metadata::Package;
use serde::Deserialize;

/// The occasion on which a test or a step runs. Each tier includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Tier {
    /// For every change.
    #[default]
    Quick,
    /// Before a change lands.
    Ci,
    /// Before a release.
    Release,
}

impl Tier {
    /// The variable that tells a test program the tier, for configurations that it declares itself.
    pub(crate) const VARIABLE: &str = "SESSION_TEST_TIER";

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Quick => "quick",
            Self::Ci => "ci",
            Self::Release => "release",
        }
    }
}

/// The tiers of one package's test programs. Its unit tests run whenever it is built.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct Tiers {
    #[serde(default)]
    default: Tier,
    #[serde(flatten)]
    programs: BTreeMap<String, Tier>,
}

impl Tiers {
    /// Reads what a package declares.
    ///
    /// # Errors
    ///
    /// When it names an unknown tier or test program, or gives one a lower tier than the default.
    pub(crate) fn of(package: &Package) -> Result<Self, String> {
        let refused = |why| format!("{}: [package.metadata.tiers]: {why}", package.name);
        let Some(declared) = package.metadata.get("tiers") else {
            return Ok(Self::default());
        };
        let tiers = Self::deserialize(declared).map_err(|error| refused(error.to_string()))?;
        for (name, tier) in &tiers.programs {
            if !test_programs(package).any(|program| program == name) {
                return Err(refused(format!("there is no test program {name}")));
            }
            if *tier < tiers.default {
                return Err(refused(format!("{name} is lower than the default")));
            }
        }
        Ok(tiers)
    }

    /// The tier of a test program.
    pub(crate) fn program(&self, name: &str) -> Tier {
        self.programs.get(name).copied().unwrap_or(self.default)
    }
}

/// The names of a package's integration tests.
pub(crate) fn test_programs(package: &Package) -> impl Iterator<Item = &str> {
    let tests = package.targets.iter().filter(|target| target.is_test());
    tests.map(|target| target.name.as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::workspace::tests::package;

    fn tiers(declared: &serde_json::Value) -> Result<Tiers, String> {
        let mut app = package("app", "0.1.0");
        app.metadata = json!({ "tiers": declared });
        Tiers::of(&app)
    }

    #[test]
    fn a_program_has_its_own_tier_or_that_of_its_package() {
        let tier = |declared| tiers(&declared).expect("valid").program("http");
        assert_eq!(tier(json!({})), Tier::Quick);
        assert_eq!(tier(json!({ "default": "ci" })), Tier::Ci);
        assert_eq!(
            tier(json!({ "default": "ci", "http": "release" })),
            Tier::Release
        );
    }

    #[test]
    fn a_declaration_that_would_have_no_effect_is_refused() {
        for wrong in [
            json!({ "htpp": "ci" }),
            json!({ "http": "nightly" }),
            json!({ "default": "ci", "http": "quick" }),
        ] {
            assert!(tiers(&wrong).is_err(), "{wrong}");
        }
    }
}
