//! The plan of a run, and finding the smallest plan that still fails.

use test_example::Tier;

use super::faults::Fault;

/// Everything that determines a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) seed: u64,
    /// The number of nodes.
    pub(super) size: usize,
    /// The duration of calls and faults, in milliseconds.
    pub(super) lasts: u64,
    /// The kinds of faults that are left out.
    pub(super) without: Vec<Fault>,
}

impl Plan {
    pub(super) fn of(seed: u64) -> Self {
        let size = fastrand::Rng::with_seed(seed ^ 0x5eed)
            .choice([2, 3, 3, 3, 5, 5, 7, 16])
            .unwrap();
        Self {
            seed,
            size,
            lasts: 160_000 / (size as u64 + 3),
            without: Vec::new(),
        }
    }

    /// Returns the plan that the variables `CLUSTER_SEED`, `CLUSTER_LASTS` and `CLUSTER_WITHOUT`
    /// describe.
    pub(super) fn from_env() -> Option<Self> {
        let mut plan = Self::of(env_number("CLUSTER_SEED")?);
        if let Some(lasts) = env_number("CLUSTER_LASTS") {
            plan.lasts = lasts;
        }

        let without = std::env::var("CLUSTER_WITHOUT").unwrap_or_default();
        let is_named = |fault: &Fault| without.split(',').any(|name| name == fault.name());
        plan.without = Fault::ALL.into_iter().filter(is_named).collect();
        Some(plan)
    }

    /// Returns the smallest variant of this plan that still `fails`, with as few kinds of faults
    /// and as short as possible.
    pub(super) fn minimised(mut self, fails: impl Fn(&Self) -> bool) -> Self {
        for fault in Fault::ALL {
            let mut less = self.clone();
            less.without.push(fault);
            if fails(&less) {
                self = less;
            }
        }

        for eighths in [1, 2, 4, 6, 7] {
            let less = Self {
                lasts: self.lasts * eighths / 8,
                ..self.clone()
            };
            if fails(&less) {
                return less;
            }
        }
        self
    }

    /// Returns the variables with which the test repeats this run.
    pub(super) fn command(&self) -> String {
        let without: Vec<_> = self.without.iter().map(|fault| fault.name()).collect();
        format!(
            "CLUSTER_SEED={} CLUSTER_LASTS={} CLUSTER_WITHOUT={}",
            self.seed,
            self.lasts,
            without.join(",")
        )
    }
}

/// The size of a seeded run: what `variable` says, or else this tier's share of `in_release`.
pub(super) fn sample_size(variable: &str, in_release: u64) -> u64 {
    env_number(variable).unwrap_or(in_release.div_ceil(sample_step().into()))
}

/// This tier plays one in so many seeds or stories. Each number divides the next, so that a higher
/// tier plays all the known stories that a lower one does.
pub(super) fn sample_step() -> u8 {
    match Tier::for_sample() {
        Some(Tier::Release) => 1,
        Some(Tier::Ci) => 3,
        _ => 9,
    }
}

/// Reads a number from the environment. `None` if the variable is unset or is no number.
pub(super) fn env_number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}
