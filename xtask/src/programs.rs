//! The test programs of the workspace: built once, and run several at a time.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use cargo_metadata::Artifact;

use crate::counts::{Counts, Line};
use crate::process::{self, now};
use crate::schedule::{self, Scheduled};
use crate::selection;
use crate::steps::{Context, Report};
use crate::tier::Tier;
use crate::workspace::Workspace;

/// The release tier has long builds and long simulations.
const RELEASE_LIMIT: Duration = Duration::from_hours(3);

/// A program that `cargo test` built.
#[derive(Debug)]
pub(crate) struct Program {
    pub(crate) package: String,
    pub(crate) name: String,
    pub(crate) kind: Kind,
    pub(crate) step: &'static str,
    pub(crate) tier: Tier,
    pub(crate) file: PathBuf,
    /// The folder of its package, which is its working directory, as under `cargo test`.
    folder: PathBuf,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The unit tests of a library or a binary.
    Unit,
    /// A file or folder of a package's `tests/`.
    Integration,
    /// A binary as users run it.
    Binary,
}

/// The result of building the workspace.
#[derive(Debug, Default)]
pub(crate) struct Build {
    pub(crate) programs: Vec<Program>,
    /// One line for each target with warnings.
    pub(crate) warnings: Vec<String>,
    /// The packages that were built with all their features.
    pub(crate) with_all_features: BTreeSet<String>,
}

/// Variables for the programs of one run.
pub(crate) type Variables = Vec<(&'static str, OsString)>;

/// `cargo test` with clippy's compiler, which is rustc with more lints: `cargo clippy` and
/// `cargo test` would compile everything once each. `.ci/run` sets the same wrappers.
pub(crate) fn linted_test(workspace: &Workspace) -> Command {
    let compiler = workspace.root.join("xtask/clippy");

    let mut command = workspace.cargo(&["test"]);
    command.env("RUSTC_WORKSPACE_WRAPPER", compiler);
    // sccache does not know that script, and may call rustc instead: a denied lint would pass.
    command.env("RUSTC_WRAPPER", "");
    // Its lines are read: they must be plain whatever the environment says.
    command.env("CARGO_TERM_COLOR", "never");
    command
}

/// `cargo test` on the whole workspace.
///
/// Every call, in every tier, has the same features and compiler, so that nothing is compiled
/// twice.
pub(crate) fn cargo_test(context: &Context) -> Command {
    let mut command = linted_test(&context.workspace);
    command.args(["--workspace", "--all-features"]);
    command
}

/// Compiles the libraries and the test programs of the run.
///
/// # Errors
///
/// When something does not compile, clippy is missing, or a package declares its tiers wrongly.
pub(crate) fn build(context: &Context) -> Result<Build, String> {
    let clippy = Command::new("clippy-driver").arg("--version").output();
    if !clippy.is_ok_and(|output| output.status.success()) {
        return Err("clippy is missing: run `rustup component add clippy`".to_owned());
    }

    let mut command = cargo_test(context);
    command.args(selection::arguments(context)?);
    command.args(["--no-run", "--message-format", "json-render-diagnostics"]);
    let schedule = schedule::all(&context.workspace)?;
    let mut build = Build::default();
    process::read_for(&mut command, limit(context.tier), |line| {
        if !build.add(line, &schedule) {
            println!("{line}");
        }
    })
    .map_err(|why| format!("it does not compile ({why}): see above"))?;
    // The largest programs tend to run longest. If one started last, it would end up alone.
    let size = |program: &Program| program.file.metadata().map_or(0, |file| file.len());
    build.programs.sort_by_cached_key(|it| Reverse(size(it)));
    Ok(build)
}

/// The timeout of a build, or of a run of tests.
pub(crate) fn limit(tier: Tier) -> Duration {
    match tier {
        Tier::Release => RELEASE_LIMIT,
        Tier::Quick | Tier::Ci => process::LIMIT,
    }
}

impl Build {
    /// Takes the next line of cargo's output into account; `false` when it is meant for people.
    pub(crate) fn add(&mut self, line: &str, schedule: &[Scheduled<'_>]) -> bool {
        if !line.starts_with('{') {
            // "warning: `session-core` (lib test) generated 2 warnings"
            let warning = line.strip_prefix("warning: `");
            if let Some(warning) = warning.filter(|rest| rest.contains(" generated ")) {
                self.warnings.push(warning.replace('`', ""));
            }
            return false;
        }
        if let Ok(artifact) = serde_json::from_str::<Artifact>(line)
            && let Some(scheduled) = schedule.iter().find(|scheduled| {
                scheduled.package.id == artifact.package_id
                    && scheduled.target.name == artifact.target.name
                    && scheduled.target.kind == artifact.target.kind
            })
        {
            let member = scheduled.package;
            if artifact.features.len() == member.features.len() {
                self.with_all_features.insert(member.name.to_string());
            }
            self.programs.extend(program(artifact, scheduled));
        }
        true
    }
}

/// The program that cargo built, unless it is a library, an example or a benchmark.
fn program(artifact: Artifact, scheduled: &Scheduled<'_>) -> Option<Program> {
    let target = artifact.target;
    let package = scheduled.package;
    let kind = match artifact.profile.test {
        true if target.is_test() => Kind::Integration,
        true if target.is_lib() || target.is_bin() => Kind::Unit,
        false if target.is_bin() => Kind::Binary,
        _ => return None,
    };
    Some(Program {
        package: package.name.to_string(),
        name: target.name,
        kind,
        step: scheduled.step,
        tier: scheduled.tier,
        file: artifact.executable?.into(),
        folder: package.manifest_path.parent()?.into(),
    })
}

impl Program {
    /// A call to it.
    pub(crate) fn command(&self, variables: &Variables) -> Command {
        let mut command = Command::new(&self.file);
        command
            .current_dir(&self.folder)
            .env("CARGO_MANIFEST_DIR", &self.folder)
            .envs(variables.iter().map(|(name, value)| (name, value)));
        command
    }

    pub(crate) fn label(&self) -> String {
        match self.kind {
            Kind::Unit => self.name.clone(),
            Kind::Integration | Kind::Binary => format!("{}/{}", self.package, self.name),
        }
    }
}

/// Runs test programs, `jobs` at a time, each with these arguments. Prints a line for each that
/// ends, and all that matters of what a failed one printed.
pub(crate) fn run(
    context: &Context,
    jobs: usize,
    programs: &[&Program],
    arguments: &[&str],
    variables: &Variables,
) -> Report {
    let next = AtomicUsize::new(0);
    let total = Mutex::new(Report::default());
    thread::scope(|scope| {
        for _ in 0..jobs.min(programs.len()) {
            scope.spawn(|| {
                while let Some(program) = programs.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let mut command = program.command(variables);
                    command
                        .args(arguments)
                        .env(Tier::VARIABLE, context.tier.max(program.tier).name());
                    let (report, text) = run_one(program, &mut command, context);
                    let mut total = total.lock().unwrap_or_else(PoisonError::into_inner);
                    if report != Report::default() {
                        println!("{text}");
                    }
                    *total = std::mem::take(&mut *total).and(report);
                }
            });
        }
    });
    fail_if_empty(total.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// A filter that matches no test must not pass.
pub(crate) fn fail_if_empty(report: Report) -> Report {
    if report == Report::default() {
        return Report::check(Err("no test ran".to_owned()));
    }
    report
}

fn run_one(program: &Program, command: &mut Command, context: &Context) -> (Report, String) {
    if let Some(report) = context.plain.report(program) {
        let text = format!(
            "  {}: {} passed in plain `cargo test`",
            program.label(),
            report.passed
        );
        return (report.clone(), text);
    }

    let started = now();
    let mut counts = Counts::of(program.label());
    let mut text = String::new();
    let outcome = process::read_for(command, limit(context.tier), |line| {
        if counts.add(line) == Line::Notable || context.verbose {
            text.push_str(line);
            text.push('\n');
        }
    });
    let report = report(counts, outcome);
    if report.failed == 0 && !context.verbose {
        text.clear();
    }
    text.push_str(&format!(
        "  {}: {} passed, {} failed, {} ignored, {:.1} s",
        program.label(),
        report.passed,
        report.failed,
        report.ignored,
        started.elapsed().as_secs_f64()
    ));
    (report, text)
}

/// The counts, compared with how the program itself ended.
pub(crate) fn report(mut counts: Counts, outcome: Result<(), String>) -> Report {
    counts.end_program();
    let mut report = Report {
        passed: counts.passed,
        failed: counts.failed,
        ignored: counts.ignored,
        open_faults: counts.open_faults,
        reasons: counts.reasons,
        failures: counts.failures,
        checks: 0,
    };
    if let Err(why) = outcome {
        // A program that crashed has named no test, nor has one that did not compile.
        for program in counts.unfinished {
            report.fail(format!("{program}: ended before all its tests had run"));
        }
        if report.failed == 0 {
            report.fail(format!("{why}, but no test failed"));
        }
    }
    report
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::tests::example;

    fn artifact(package: &str, name: &str, kind: &str, test: bool) -> String {
        format!(
            r#"{{"reason":"compiler-artifact","package_id":"{package}","features":[],"filenames":[],
            "target":{{"kind":["{kind}"],"name":"{name}","src_path":"lib.rs"}},"fresh":true,
            "profile":{{"test":{test},"opt_level":"0","debug_assertions":true,"overflow_checks":true}},
            "executable":"/target/{name}"}}"#
        )
    }

    #[test]
    fn the_programs_of_members_are_found_in_the_output_of_cargo() {
        let workspace = Workspace::load().expect("cargo metadata");
        let schedule = schedule::all(&workspace).expect("valid");
        let mut members = workspace.members();
        let admin = members.find(|member| member.name == "session-admin");
        let admin = admin.expect("a member").id.repr.as_str();

        let mut build = Build::default();
        for (package, name, kind, test, expected) in [
            (admin, "session_admin", "lib", true, Some(Kind::Unit)),
            (admin, "manual", "test", true, Some(Kind::Integration)),
            (admin, "sessions", "bin", false, Some(Kind::Binary)),
            (admin, "end_all", "bench", true, None),
            ("dependency", "sessions", "bin", false, None),
        ] {
            assert!(build.add(&artifact(package, name, kind, test), &schedule));
            assert_eq!(build.programs.pop().map(|program| program.kind), expected);
        }
    }

    #[test]
    fn targets_with_warnings_are_named() {
        let mut build = Build::default();
        for line in [
            "warning: unused variable: `x`",
            "warning: `session-core` (lib test) generated 2 warnings",
            "    Finished `test` profile [unoptimized + debuginfo] target(s) in 1.2s",
        ] {
            assert!(!build.add(line, &[]), "{line} is for people");
        }
        assert_eq!(
            build.warnings,
            ["session-core (lib test) generated 2 warnings"]
        );
    }

    #[test]
    fn a_failed_test_a_crash_and_an_unexplained_status_each_count_once() {
        let error = || Err("exit status: 101".to_owned());
        for (case, failed, last_line, outcome, expected) in [
            ("all passed", 0, "", Ok(()), 0),
            ("tests failed", 2, "", error(), 2),
            ("a crash after them", 2, "running 3 tests", error(), 3),
            ("unexplained", 0, "", error(), 1),
        ] {
            let mut counts = Counts::default();
            counts.add(&format!("test result: ok. 7 passed; {failed} failed;"));
            counts.add(last_line);
            let report = report(counts, outcome);
            assert_eq!((report.passed, report.failed), (7, expected), "{case}");
            let names_status = report.failures.concat().contains("101");
            assert_eq!(names_status, case == "unexplained", "{case}");
        }
    }

    /// The shell, as if cargo had built it.
    #[cfg(unix)]
    fn shell(name: &str) -> Program {
        Program {
            package: "app".to_owned(),
            name: name.to_owned(),
            kind: Kind::Integration,
            step: "integration",
            tier: Tier::Quick,
            file: "/bin/sh".into(),
            folder: "/".into(),
        }
    }

    #[test]
    #[cfg(unix)]
    fn programs_run_at_the_same_time_and_their_counts_are_added_up() {
        let meeting = std::env::temp_dir().join(format!("meeting-{}", std::process::id()));
        std::fs::create_dir_all(&meeting).expect("a folder");
        // Each ends only once the other has begun.
        let script = "touch $MEETING/$$
            while [ $(ls $MEETING | wc -l) -lt 2 ]; do sleep 0.01; done
            echo 'running 2 tests'; echo 'test result: ok. 2 passed; 0 failed; 0 ignored'";

        let programs = [&shell("one"), &shell("two")];
        let context = Context::new(example(), Tier::Quick, 2);
        let variables = vec![("MEETING", meeting.clone().into_os_string())];
        let report = run(&context, 2, &programs, &["-c", script], &variables);

        assert_eq!((report.passed, report.failed), (4, 0));
        std::fs::remove_dir_all(meeting).expect("removed");
    }

    #[test]
    fn no_test_at_all_is_a_failure() {
        let context = Context::new(example(), Tier::Quick, 2);
        assert_eq!(run(&context, 2, &[], &[], &Vec::new()).failed, 1);
    }
}
