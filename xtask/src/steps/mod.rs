//! A step of `cargo xtask test`, with its context and its report.

mod table;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::OnceLock;

pub(crate) use self::table::{BUILD, STEPS};
use crate::counts::{Cause, Ignored};
use crate::plain::PlainRun;
use crate::programs::{self, Build, Kind, Program};
use crate::tier::Tier;
use crate::tools::Tool;
use crate::workspace::Workspace;

/// One step of `cargo xtask test`.
#[derive(Debug)]
pub(crate) struct Step {
    /// Its name for `--only`.
    pub(crate) name: &'static str,
    /// The property that it checks, as `--list` prints it.
    pub(crate) why: &'static str,
    /// The lowest tier that has it.
    pub(crate) tier: Tier,
    pub(crate) stage: Stage,
    /// Programs that are installed before the first step runs.
    pub(crate) needs: &'static [Tool],
    pub(crate) run: Run,
}

/// The work of a step.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Run {
    /// Runs the test programs that the manifests give to this step.
    Programs(fn(&Context, &[&Program]) -> Report),
    Other(fn(&Context) -> Report),
}

/// The part of a run that a step belongs to. The steps of one stage run in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Before all others.
    First,
    /// Runs the programs that were built. They often wait, for servers and timeouts.
    Tests,
    /// Beside the tests, so that no processor is idle while they wait. Such a step must not replace
    /// a program in `target/debug`.
    Background,
    /// After all others, with the machine to itself: it measures time, or keeps every processor
    /// busy for long.
    Last,
}

/// The input of every step.
#[derive(Debug)]
pub(crate) struct Context {
    pub(crate) workspace: Workspace,
    /// Set if passing tests are shown too.
    pub(crate) verbose: bool,
    pub(crate) tier: Tier,
    /// Set if all steps of the tier run.
    pub(crate) is_whole_tier: bool,
    /// The packages that differ from the merge base.
    pub(crate) changed: BTreeSet<String>,
    /// The files that differ from the last release, if git can tell.
    pub(crate) unreleased: Option<Vec<PathBuf>>,
    /// The number of test programs that run at the same time.
    pub(crate) jobs: usize,
    /// The results that are taken over from plain `cargo test`.
    pub(crate) plain: PlainRun,
    built: OnceLock<Result<Build, String>>,
}

impl Context {
    pub(crate) fn new(workspace: Workspace, tier: Tier, jobs: usize) -> Self {
        Self {
            workspace,
            verbose: false,
            tier,
            is_whole_tier: false,
            changed: BTreeSet::new(),
            unreleased: None,
            jobs,
            plain: PlainRun::default(),
            built: OnceLock::new(),
        }
    }

    /// Returns true if a package's tests of this tier run. A changed package gets those of `ci`.
    pub(crate) fn runs(&self, package: &str, tier: Tier) -> bool {
        tier <= self.tier || tier == Tier::Ci && self.changed.contains(package)
    }

    /// The workspace's targets, built by the first step that asks for them.
    ///
    /// # Errors
    ///
    /// When they do not compile.
    pub(crate) fn build(&self) -> Result<&Build, String> {
        self.built
            .get_or_init(|| programs::build(self))
            .as_ref()
            .map_err(Clone::clone)
    }

    /// The programs of that build.
    ///
    /// # Errors
    ///
    /// As [`Context::build`].
    pub(crate) fn programs(&self) -> Result<&[Program], String> {
        self.build().map(|build| build.programs.as_slice())
    }

    /// The test programs of this run that meet a condition. A failed build has none.
    pub(crate) fn tests(&self, is_chosen: impl Fn(&Program) -> bool) -> Vec<&Program> {
        let programs = self.programs().into_iter().flatten();
        programs
            .filter(|program| program.kind != Kind::Binary && is_chosen(program))
            .filter(|program| self.runs(&program.package, program.tier))
            .collect()
    }

    /// The binary of this name in that build.
    pub(crate) fn binary(&self, name: &str) -> Result<&Program, String> {
        let mut programs = self.programs()?.iter();
        let found = programs.find(|it| it.kind == Kind::Binary && it.name == name);
        found.ok_or_else(|| format!("the program {name} was not built"))
    }
}

/// The result of a step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Report {
    /// The tests that passed.
    pub(crate) passed: u64,
    /// The checks that passed, such as that of the formatting. They do not count as tests.
    pub(crate) checks: u64,
    /// The tests and checks that failed.
    pub(crate) failed: u64,
    pub(crate) ignored: u64,
    /// The passed tests that show a known fault to be still there.
    pub(crate) open_faults: u64,
    /// One line for each thing that failed.
    pub(crate) failures: Vec<String>,
    pub(crate) reasons: Vec<Ignored>,
}

impl Report {
    /// The report of a step that is one check, which failed with this message or did not.
    pub(crate) fn check(outcome: Result<(), String>) -> Self {
        Self::findings(Vec::from_iter(outcome.err()))
    }

    /// The report of one check that lists its findings, and passes if there are none.
    pub(crate) fn findings(failures: Vec<String>) -> Self {
        Self {
            checks: failures.is_empty().into(),
            failed: (!failures.is_empty()).into(),
            failures,
            ..Self::default()
        }
    }

    pub(crate) fn fail(&mut self, why: String) {
        self.failed += 1;
        self.failures.push(why);
    }

    /// The sum of this and another.
    pub(crate) fn and(mut self, other: Self) -> Self {
        self.passed += other.passed;
        self.checks += other.checks;
        self.failed += other.failed;
        self.ignored += other.ignored;
        self.open_faults += other.open_faults;
        self.failures.extend(other.failures);
        self.reasons.extend(other.reasons);
        self
    }

    /// The report of a step that cannot run on this machine.
    pub(crate) fn could_not_run(reason: impl Into<String>) -> Self {
        let ignored = Ignored {
            cause: Cause::CouldNotRun,
            reason: reason.into(),
            first: String::new(),
            count: 1,
        };
        Self {
            ignored: 1,
            reasons: vec![ignored],
            ..Self::default()
        }
    }

    /// The number of tests that were ignored for this cause.
    pub(crate) fn count(&self, cause: Cause) -> u64 {
        self.reasons
            .iter()
            .filter(|ignored| ignored.cause == cause)
            .map(|ignored| ignored.count)
            .sum()
    }
}
