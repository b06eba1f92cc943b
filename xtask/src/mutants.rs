//! Mutants: crates in which one line is broken, which their tests must catch.
//!
//! Every store uses session-core's apply path, so nothing that compares a store with it can see a
//! fault in it. In the cluster's replica a fault may show only after rare combinations of failures.
//!
//! All mutants of a crate are one program, built once in a copy of the workspace. A variable tells
//! it which line is broken in this run.

mod cluster;
mod session_core;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::files::{self, read, write};
use crate::process;
use crate::steps::{Context, Report};
use crate::tier::Tier;
use crate::workspace::Workspace;

/// One line that is replaced by another.
struct Mutation {
    /// The fault, in words.
    wrong: &'static str,
    /// Below the sources of the crate.
    file: &'static str,
    /// Stands in the file exactly once.
    line: &'static str,
    /// Does the same as `line` unless [`BROKEN`], which stands in it, is true.
    instead: &'static str,
}

/// The condition of a mutation: true in the run in which its line is broken.
const BROKEN: &str = "BROKEN";

/// The variable with the number of the line that is broken. Without it none is.
const VARIABLE: &str = "SESSION_TEST_MUTANT";

/// Goes to the end of a crate's `lib.rs`.
const SWITCH: &str = r#"
pub(crate) fn is_broken(line: usize) -> bool {
    static BROKEN: std::sync::LazyLock<Option<usize>> = std::sync::LazyLock::new(|| {
        std::env::var("SESSION_TEST_MUTANT").ok()?.parse().ok()
    });
    *BROKEN == Some(line)
}
"#;

/// The mutations of one crate, and the tests that must catch them.
struct Subject {
    name: &'static str,
    /// The arguments of `cargo test` that choose the test program.
    program: &'static [&'static str],
    /// Filters for its tests, each with the mutations that it must catch.
    tests: &'static [(&'static str, &'static [Mutation])],
}

const SUBJECTS: [Subject; 2] = [
    Subject {
        name: "session-core",
        program: &["-p", "test-histories", "--test", "histories"],
        tests: &[("", &session_core::MUTATIONS)],
    },
    Subject {
        name: "store-cluster",
        program: &["-p", "store-cluster", "--lib"],
        tests: &[
            ("loses_an_acknowledged_change", &cluster::OF_REPLICAS),
            ("in_the_known_stories", &cluster::OF_NODES),
            ("win_one_lock", &cluster::OF_LOCKS),
        ],
    },
];

/// The mutants to test.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Only those of this crate: session-core or store-cluster
    #[arg(value_parser = SUBJECTS.map(|subject| subject.name))]
    name: Option<String>,
}

/// The timeout of a build, and of a run.
const LIMIT: Duration = Duration::from_mins(15);

/// Tests every mutant: whether all were caught.
///
/// # Errors
///
/// When the workspace cannot be copied, a test fails although no line is broken, or a mutation does
/// not match its file or does not compile.
pub(crate) fn run(options: &Options) -> Result<bool, String> {
    let lab = Lab::set_up(Workspace::load()?)?;
    let name = options.name.as_deref();
    let (mut caught, mut count) = (0, 0);
    for subject in SUBJECTS {
        if name.is_some_and(|name| name != subject.name) {
            continue;
        }
        lab.build(&subject)?;
        for (test, _) in subject.tests {
            if let Some(how) = lab.violation(&subject, test, None)? {
                return Err(format!("the test fails although no line is broken: {how}"));
            }
        }

        for (line, (test, mutation)) in subject.mutations().enumerate() {
            let violation = lab
                .violation(&subject, test, Some(line))
                .map_err(|why| format!("{}: {why}", mutation.wrong))?;
            caught += usize::from(violation.is_some());
            count += 1;
            let (verdict, how) = match violation {
                Some(how) => ("caught", how),
                None => ("SURVIVED", format!("see {}", mutation.file)),
            };
            println!("{count:>2}  {verdict}: {}\n    {how}", mutation.wrong);
        }
    }
    println!("{caught} of {count} caught");
    Ok(caught == count && count > 0)
}

pub(crate) fn step(_: &Context) -> Report {
    Report::check(match run(&Options { name: None }) {
        Ok(true) => Ok(()),
        Ok(false) => Err("a mutant survived: see above".to_owned()),
        Err(why) => Err(why),
    })
}

impl Subject {
    /// Each mutation, after the filter for its test.
    fn mutations(&self) -> impl Iterator<Item = (&str, &Mutation)> {
        let tests = self.tests.iter();
        tests.flat_map(|(test, mutations)| mutations.iter().map(move |it| (*test, it)))
    }

    fn sources(&self) -> PathBuf {
        Path::new(self.name).join("src")
    }
}

impl Mutation {
    /// Puts this mutation, the crate's `number`th, into a source.
    fn applied_to(&self, source: &str, number: usize) -> Result<String, String> {
        let instead = self
            .instead
            .replace(BROKEN, &format!("crate::is_broken({number})"));
        match source.matches(self.line).count() {
            1 => Ok(source.replacen(self.line, &instead, 1)),
            found => Err(format!(
                "{} has {found} times, not once: {}",
                self.file, self.line
            )),
        }
    }
}

/// The copy of the workspace.
struct Lab {
    root: PathBuf,
    original: Workspace,
}

impl Lab {
    fn set_up(original: Workspace) -> Result<Self, String> {
        let root = original.target.join("mutants/workspace");
        files::copy_checkout(&original.root, &root)?;
        Ok(Self { root, original })
    }

    /// Puts all mutations into a crate, and builds its test.
    fn build(&self, subject: &Subject) -> Result<(), String> {
        println!(
            "building {} with {} mutants",
            subject.name,
            subject.mutations().count()
        );
        let sources = self.root.join(subject.sources());
        for (number, (_, mutation)) in subject.mutations().enumerate() {
            let file = sources.join(mutation.file);
            write(&file, &mutation.applied_to(&read(&file)?, number)?)?;
        }
        let root = sources.join("lib.rs");
        write(&root, &(read(&root)? + SWITCH))?;
        let mut build = self.cargo(subject);
        match process::capture(build.arg("--no-run"), LIMIT)? {
            (true, _) => Ok(()),
            (false, said) => Err(format!("a mutant does not compile:\n{said}")),
        }
    }

    /// Runs a test with this line broken, or none. Returns the violation that it found.
    fn violation(
        &self,
        subject: &Subject,
        test: &str,
        line: Option<usize>,
    ) -> Result<Option<String>, String> {
        let mut cargo = self.cargo(subject);
        cargo
            .args([test, "--", "--include-ignored"])
            .envs(line.map(|line| (VARIABLE, line.to_string())));

        let (false, said) = process::capture(&mut cargo, LIMIT)? else {
            return Ok(None);
        };
        let other = || format!("the test failed for another reason:\n{said}");
        violation(&said).map(Some).ok_or_else(other)
    }

    fn cargo(&self, subject: &Subject) -> Command {
        let target = self.original.target.join("mutants/target");
        let mut command = self.original.cargo(&["test"]);
        command
            .args(subject.program)
            .current_dir(&self.root)
            .env("CARGO_TARGET_DIR", target)
            .env("CARGO_PROFILE_DEV_OPT_LEVEL", "1")
            .env(Tier::VARIABLE, Tier::Release.name())
            .env("CARGO_TERM_COLOR", "never")
            .env("RUST_BACKTRACE", "0");
        command
    }
}

/// The first answer that broke the contract: in which history, and of which test.
fn violation(said: &str) -> Option<String> {
    let mut test = "";
    for line in said.lines() {
        if let Some(name) = line.strip_prefix("---- ") {
            test = name.trim_end_matches(" stdout ----");
        }
        if line.contains("breaks the contract") {
            // What follows is for who repeats the run.
            let reason: String = line.trim_end_matches(':').chars().take(160).collect();
            return Some(format!("{test}: {reason}"));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_mutation_matches_one_line_and_breaks_it_under_its_condition() {
        let workspace = Workspace::load().expect("cargo metadata");
        for subject in SUBJECTS {
            for (_, mutation) in subject.mutations() {
                let sources = workspace.root.join(subject.sources());
                let sound = read(&sources.join(mutation.file)).expect("a source");
                let mutant = mutation.applied_to(&sound, 7).expect("one match");
                let changed = |(ours, theirs): &(&str, &str)| ours != theirs;
                let lines = sound.lines().zip(mutant.lines()).filter(changed).count();
                assert_eq!(lines, 1, "{}", mutation.wrong);
                assert_eq!(sound.lines().count(), mutant.lines().count());
                assert!(mutant.contains("crate::is_broken(7)"), "{}", mutation.wrong);
            }
        }
    }

    #[test]
    fn the_switch_reads_the_variable_that_is_set() {
        assert!(SWITCH.contains(VARIABLE));
    }

    #[test]
    fn a_mutant_is_caught_only_by_an_answer_that_broke_the_contract() {
        let said =
            "---- some_test stdout ----\nthe history of seed 7 breaks the contract at step 3:\n";
        let how = violation(said).expect("a violation");
        assert_eq!(
            how,
            "some_test: the history of seed 7 breaks the contract at step 3"
        );
        assert_eq!(violation("---- some_test stdout ----\ntoo tame\n"), None);
    }

    #[test]
    fn a_mutation_whose_line_is_gone_is_an_error() {
        let outcome = session_core::MUTATIONS[0].applied_to("fn another() {}", 0);
        assert!(outcome.is_err_and(|why| why.contains("0 times")));
    }
}
