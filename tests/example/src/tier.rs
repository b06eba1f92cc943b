//! The tiers of tests/README.md. `xtask` and a build script include this file, so it uses only std.

use std::env;
use std::io::{self, Write as _};
use std::sync::Once;

/// The occasion on which a test or a step runs. Each tier includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tier {
    /// For every change.
    Quick,
    /// Before a change lands.
    Ci,
    /// Before a release.
    Release,
}

impl Tier {
    /// The variable that tells a test program the tier.
    pub const VARIABLE: &str = "SESSION_TEST_TIER";

    /// The line by which CI knows that it must run a program of plain `cargo test` again.
    pub const SAMPLE_NOTE: &str = "note: this is a sample; `cargo xtask test --all` plays more";

    /// Its name in the variable, and in manifests.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Quick => "quick",
            Self::Ci => "ci",
            Self::Release => "release",
        }
    }

    /// The tier of this name.
    pub fn named(name: &str) -> Option<Self> {
        let all = [Self::Quick, Self::Ci, Self::Release];
        all.into_iter().find(|tier| tier.name() == name)
    }

    /// The tier of this run, or `None` under plain cargo. Report what it leaves out as ignored.
    pub fn current() -> Option<Self> {
        let name = env::var(Self::VARIABLE).ok()?;
        let tier = Self::named(&name);
        assert!(tier.is_some(), "{name:?} is not quick, ci or release");
        tier
    }

    /// As [`Tier::current`], for a test that chooses the size of its sample.
    pub fn for_sample() -> Option<Self> {
        static NOTED: Once = Once::new();

        let tier = Self::current();
        if tier.is_none() {
            // The test harness would capture `println!`.
            NOTED.call_once(|| drop(writeln!(io::stdout(), "{}", Self::SAMPLE_NOTE)));
        }
        tier
    }

    /// Returns true if this run includes the tier, or an argument names the configuration.
    pub fn runs(self, configuration: &str) -> bool {
        self <= Self::current().unwrap_or(Self::Quick)
            || env::args().any(|argument| argument.split("::").next() == Some(configuration))
    }
}
