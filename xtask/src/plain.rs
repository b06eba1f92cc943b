//! An earlier run of plain `cargo test`, whose results the tier `ci` takes over where its own run
//! would be the same.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use crate::counts::{Cause, Counts};
use crate::programs::{self, Build, Program};
use crate::steps::Report;
use crate::tier::Tier;
use crate::workspace::Workspace;
use crate::{files, process, schedule};

/// The results that need no second run.
#[derive(Debug, Default)]
pub(crate) struct PlainRun {
    /// By the label of the test program.
    programs: BTreeMap<String, Report>,
    /// By package.
    pub(crate) doctests: BTreeMap<String, Report>,
}

impl PlainRun {
    /// Reads the saved output of the run, which has used the tiers' compiler.
    ///
    /// # Errors
    ///
    /// When the file cannot be read, or the code has changed since it was written.
    pub(crate) fn read(workspace: &Workspace, log: &Path) -> Result<Self, String> {
        let output = files::read(log)?;
        let build = build_before(workspace, log)?;
        let mut run = Self::default();

        for program in &build.programs {
            let file = program.file.file_name().unwrap_or_default();
            let heading = format!("{})", file.to_string_lossy());
            if build.with_all_features.contains(&program.package) {
                let report = complete_report(&output, &heading, &program.label());
                run.programs
                    .extend(report.map(|report| (program.label(), report)));
            }
        }

        for package in &build.with_all_features {
            let heading = format!("Doc-tests {}", package.replace('-', "_"));
            let report = complete_report(&output, &heading, package);
            run.doctests
                .extend(report.map(|report| (package.clone(), report)));
        }
        Ok(run)
    }

    /// The result of this program, unless it has to run again.
    pub(crate) fn report(&self, program: &Program) -> Option<&Report> {
        self.programs.get(&program.label())
    }
}

/// Asks cargo for the programs of the run, because the output does not name their packages.
fn build_before(workspace: &Workspace, log: &Path) -> Result<Build, String> {
    let mut command = programs::linted_test(workspace);
    command.args(["--no-run", "--quiet", "--message-format", "json"]);
    let schedule = schedule::all(workspace)?;
    let mut build = Build::default();
    process::read(&mut command, |line| {
        build.add(line, &schedule);
    })?;

    let modified = |file: &Path| fs::metadata(file).and_then(|file| file.modified()).ok();
    let is_newer = |program: &Program| modified(&program.file) > modified(log);
    if build.programs.iter().any(is_newer) {
        return Err(format!("the code has changed since {}", log.display()));
    }
    Ok(build)
}

/// The result under the heading that ends with `heading`, if all that applies ran and passed.
fn complete_report(output: &str, heading: &str, label: &str) -> Option<Report> {
    let is_heading = |line: &str| crate::counts::program(line).is_some();
    let mut lines = output.lines();
    lines.find(|line| is_heading(line) && line.ends_with(heading))?;

    let mut counts = Counts::of(label);
    for line in lines.take_while(|line| !is_heading(line)) {
        if line.contains(Tier::SAMPLE_NOTE) {
            return None;
        }
        counts.add(line);
    }
    if counts.filtered_out > 0 {
        return None;
    }
    let mut report = programs::report(counts, Ok(()));

    // These have a step of their own.
    let timings = report
        .reasons
        .extract_if(.., |ignored| ignored.reason.starts_with("measures time"));
    report.ignored -= timings.map(|ignored| ignored.count).sum::<u64>();

    let is_complete = report.ignored == report.count(Cause::DoesNotApply);
    (is_complete && report.passed > 0 && report.failed == 0).then_some(report)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTPUT: &str = "     Running tests/http.rs (target/debug/deps/http-01)
running 3 tests
test a ... ok
test b ... ignored (it is not supported)
test timing::c ... ignored, measures time: cargo xtask test --only timing
test result: ok. 1 passed; 0 failed; 2 ignored;
     Running tests/http.rs (target/debug/deps/http-02)
running 2 tests
test a ... ok
test b ... ignored, it needs Redis: cargo xtask test
test result: ok. 1 passed; 0 failed; 1 ignored;
     Running tests/http.rs (target/debug/deps/http-03)
running 2 tests
test result: FAILED. 1 passed; 1 failed; 0 ignored;
     Running tests/http.rs (target/debug/deps/http-04)
running 2 tests
test a ... ok
     Running tests/http.rs (target/debug/deps/http-06)
running 1 test
test a ... ok
test result: ok. 1 passed; 0 failed; 0 ignored; 0 measured; 2 filtered out; finished in 0.01s
   Doc-tests app
running 4 tests
test result: ok. 4 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out; finished in 0.01s
";

    #[test]
    fn only_a_program_that_passed_all_that_applies_is_taken_over() {
        for (case, heading, expected) in [
            ("complete", "http-01)", Some((1, 1))),
            ("a server was missing", "http-02)", None),
            ("a test failed", "http-03)", None),
            ("it crashed", "http-04)", None),
            ("it did not run", "http-05)", None),
            ("tests were filtered out", "http-06)", None),
            ("doctests", "Doc-tests app", Some((4, 0))),
        ] {
            let report = complete_report(OUTPUT, heading, "app/http");
            let counts = report.map(|report| (report.passed, report.ignored));
            assert_eq!(counts, expected, "{case}");
        }

        let sample = OUTPUT.replace("test a ... ok", Tier::SAMPLE_NOTE);
        assert_eq!(complete_report(&sample, "http-01)", "app/http"), None);
    }
}
