//! `cargo xtask test`: runs the steps, and prints the result of each and the counts.

mod summary;

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, available_parallelism};
use std::time::Duration;

use self::summary::summary;
use crate::counts::Cause;
use crate::plain::PlainRun;
use crate::process::now;
use crate::schedule::{self, Scheduled};
use crate::steps::{BUILD, Context, Report, Run, STEPS, Stage, Step};
use crate::tier::Tier;
use crate::workspace::Workspace;
use crate::{changes, selection, tools};

/// The options of `cargo xtask test`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Run what CI runs: also the slower tests of all packages, and the checks against releases
    #[arg(long, conflicts_with = "all")]
    ci: bool,
    /// Run everything, as before a release: also the whole matrix, other servers, and the soak
    #[arg(long)]
    all: bool,
    /// Run only these steps, separated by commas
    #[arg(long, value_name = "STEP", value_delimiter = ',', value_parser = step_names())]
    only: Vec<String>,
    /// Leave out what `cargo test` in .ci/run has just passed, given its output in this file
    #[arg(long, value_name = "FILE", requires = "ci", conflicts_with = "only")]
    after: Option<PathBuf>,
    /// Accept that these steps cannot run here, wholly or in part, which otherwise fails the
    /// release tier
    #[arg(long, value_name = "STEP", value_delimiter = ',', value_parser = step_names())]
    excuse: Vec<String>,
    /// List the steps with their reasons and programs, and run none
    #[arg(long)]
    list: bool,
    /// Install the programs that the steps need, and run none
    #[arg(long)]
    install: bool,
    /// Show the tests that pass, too
    #[arg(long)]
    verbose: bool,
    /// Say why tests were ignored
    #[arg(long)]
    reasons: bool,
    /// The number of test programs that run at the same time; by default one more than there are
    /// processors, since most tests wait
    #[arg(long, value_name = "NUMBER")]
    jobs: Option<NonZeroUsize>,
}

impl Options {
    /// The tier that was asked for, or the lowest that has all steps that were named.
    fn tier(&self) -> Tier {
        let asked = match (self.all, self.ci) {
            (true, _) => Tier::Release,
            (_, true) => Tier::Ci,
            _ => Tier::Quick,
        };
        let named = STEPS.iter().filter(|step| self.names(step));
        named.map(|step| step.tier).fold(asked, Tier::max)
    }

    fn names(&self, step: &Step) -> bool {
        self.only.iter().any(|name| name == step.name)
    }

    fn chooses(&self, step: &Step) -> bool {
        self.names(step) || self.only.is_empty() && step.tier <= self.tier()
    }

    /// Fails a step of which something could not run, if that stops a release.
    fn judge(&self, step: &str, report: &mut Report) {
        let is_needed = self.tier() == Tier::Release && !self.excuse.iter().any(|it| it == step);
        if is_needed && report.count(Cause::CouldNotRun) > 0 {
            report.fail(format!(
                "a release needs what could not run, or `--excuse {step}`"
            ));
        }
    }
}

fn step_names() -> Vec<&'static str> {
    STEPS.iter().map(|step| step.name).collect()
}

/// Runs the steps; `true` when nothing failed.
///
/// # Errors
///
/// When the workspace cannot be read, or a program is missing.
pub(crate) fn test(options: &Options) -> Result<bool, String> {
    if options.list {
        print!("{}", list(&schedule::all(&Workspace::load()?)?));
        return Ok(true);
    }
    let jobs = options
        .jobs
        .or_else(|| available_parallelism().ok()?.checked_add(1));
    let mut context = Context::new(
        Workspace::load()?,
        options.tier(),
        jobs.map_or(2, NonZeroUsize::get),
    );
    context.verbose = options.verbose;
    context.is_whole_tier = options.only.is_empty();
    match changes::packages(&context.workspace) {
        Ok(changed) => context.changed = changed,
        Err(why) => println!("no package counts as changed: {why}"),
    }
    context.unreleased = changes::unreleased(&context.workspace.root, crate::releases::LAST);
    if !context.changed.is_empty() {
        let names: Vec<_> = context.changed.iter().map(String::as_str).collect();
        println!("changed: {}", names.join(", "));
    }

    let started = now();
    if let Some(log) = &options.after {
        context.plain = PlainRun::read(&context.workspace, log)?;
    }
    let chosen = choose(options, &context)?;
    install_tools(&chosen, &context.workspace)?;
    if options.install {
        return Ok(true);
    }

    let mut results = run(&chosen, &context, |line| println!("{line}"));
    for (step, report, _) in &mut results {
        options.judge(step, report);
    }

    println!();
    for line in summary(&results, started.elapsed(), options) {
        println!("{line}");
    }
    Ok(results.iter().all(|(_, report, _)| report.failed == 0))
}

/// The steps that were asked for, and those for the changed packages that this machine can run.
fn choose(options: &Options, context: &Context) -> Result<Vec<&'static Step>, String> {
    let with_programs = selection::steps(context)?;
    let is_added = |step: &Step| {
        options.only.is_empty()
            && with_programs.contains(step.name)
            && install_tools(&[step], &context.workspace)
                .inspect_err(|why| println!("{} is left to `--ci`: {why}", step.name))
                .is_ok()
    };

    let is_chosen = |step: &&Step| options.chooses(step) || is_added(step);
    Ok(STEPS.iter().filter(is_chosen).collect())
}

/// Installs what the steps need, or names all that is missing before minutes go into the build.
fn install_tools(steps: &[&Step], workspace: &Workspace) -> Result<(), String> {
    let tools: BTreeMap<_, _> = steps
        .iter()
        .flat_map(|step| step.needs)
        .map(|tool| (tool.name, tool))
        .collect();
    tools::install_together(tools.values().copied(), workspace);

    let missing: Vec<_> = tools
        .values()
        .filter_map(|tool| tool.ensure(workspace).err())
        .collect();

    if missing.is_empty() {
        return Ok(());
    }
    Err(format!(
        "these tests need more programs; plain `cargo test` needs none.\n  {}",
        missing.join("\n  ")
    ))
}

/// The steps with their reasons and programs.
fn list(schedule: &[Scheduled<'_>]) -> String {
    let mut text = String::new();
    for (title, tier) in [
        ("cargo xtask test", Tier::Quick),
        ("with --ci, also", Tier::Ci),
        ("with --all, also", Tier::Release),
    ] {
        text.push_str(&format!("{title}:\n"));
        for step in STEPS.iter().filter(|step| step.tier == tier) {
            text.push_str(&format!("  {:<13} {}\n", step.name, step.why));

            for owned in schedule.iter().filter(|owned| owned.step == step.name) {
                let target = owned.target;
                if target.is_test() || target.is_bench() {
                    let program = format!("{}/{}", owned.package.name, target.name);
                    text.push_str(&format!("{:18}{program} ({})\n", "", owned.tier.name()));
                }
            }
        }
    }
    text
}

/// The name of a step, its report, and the time that it took.
type Outcome<'a> = (&'a str, Report, Duration);

/// Runs the steps, stage by stage. A failed build ends the run.
fn run<'a>(steps: &[&'a Step], context: &Context, say: impl Fn(String) + Sync) -> Vec<Outcome<'a>> {
    let is_hopeless = AtomicBool::new(false);
    let run_stage = |stage| {
        let mut results = Vec::new();
        for (position, step) in steps.iter().enumerate() {
            if step.stage == stage && !is_hopeless.load(Ordering::Relaxed) {
                let label = format!("[{}/{}] {}", position + 1, steps.len(), step.name);
                let (report, time) = run_step(step, &label, context, &say);
                is_hopeless.fetch_or(step.name == BUILD && report.failed > 0, Ordering::Relaxed);
                results.push((step.name, report, time));
            }
        }
        results
    };
    let mut results = run_stage(Stage::First);
    let mut background = Vec::new();
    thread::scope(|scope| {
        scope.spawn(|| background = run_stage(Stage::Background));
        results.extend(run_stage(Stage::Tests));
    });
    results.extend(background);
    results.extend(run_stage(Stage::Last));
    results
}

/// Runs a step, and prints its result.
fn run_step(
    step: &Step,
    label: &str,
    context: &Context,
    say: impl Fn(String),
) -> (Report, Duration) {
    say(format!("{label} ..."));
    let started = now();
    let report = match step.run {
        Run::Programs(run) => run(context, &context.tests(|program| program.step == step.name)),
        Run::Other(run) => run(context),
    };
    let time = started.elapsed();
    // The summary has room for only a few of them.
    if report.failures.len() > 1 {
        report.failures.iter().cloned().for_each(&say);
    }
    let seconds = time.as_secs_f64();
    say(format!("{label}: {}, {seconds:.1} s", verdict(&report)));
    (report, time)
}

fn verdict(report: &Report) -> String {
    match (report.passed, report.failed, report.ignored) {
        (0, 0, 0) => "passed".to_owned(),
        (0, 0, 1) if report.count(Cause::CouldNotRun) == 1 => "could not run".to_owned(),
        (0, 1, 0) => "FAILED".to_owned(),
        (passed, failed, ignored) => {
            format!("{passed} passed, {failed} failed, {ignored} ignored")
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Condvar, Mutex, mpsc};

    use super::*;
    use crate::counts::Counts;
    use crate::programs;
    use crate::workspace::tests::example;

    fn step(name: &'static str, stage: Stage, run: fn(&Context) -> Report) -> Step {
        Step {
            name,
            why: "",
            tier: Tier::Quick,
            stage,
            needs: &[],
            run: Run::Other(run),
        }
    }

    fn good(_: &Context) -> Report {
        let mut counts = Counts::default();
        counts.add("test a ... ignored, it is in a higher tier");
        counts.add("test result: ok. 5 passed; 0 failed; 1 ignored;");
        programs::report(counts, Ok(()))
    }

    fn bad(_: &Context) -> Report {
        Report::check(Err("see above".to_owned()))
    }

    fn outcome(steps: &[Step]) -> (Vec<String>, Vec<String>) {
        let context = Context::new(example(), Tier::Quick, 1);
        let (say, said) = mpsc::channel();
        let steps: Vec<_> = steps.iter().collect();
        let mut results = run(&steps, &context, |line| say.send(line).expect("sent"));
        let said = said.try_iter().collect();
        for (_, _, time) in &mut results {
            *time = Duration::from_secs(1);
        }
        (
            said,
            summary(&results, Duration::from_secs(90), &options(&["--all"])),
        )
    }

    #[test]
    fn a_failing_step_does_not_keep_the_others_from_running() {
        let (said, summary) = outcome(&[
            step("one", Stage::First, bad),
            step("two", Stage::First, good),
        ]);
        assert_eq!(said.len(), 4);
        assert!(said[0].starts_with("[1/2] one ..."), "{said:?}");
        assert!(said[1].starts_with("[1/2] one: FAILED, "), "{said:?}");
        assert!(
            said[3].starts_with("[2/2] two: 5 passed, 0 failed, 1 ignored, "),
            "{said:?}"
        );
        assert_eq!(
            summary,
            [
                "FAILED: one: see above",
                "one              1 s   two              1 s",
                "2 steps in 1.5 min; 0 checks passed, which do not count as tests",
                "does not apply: 0 tests; --reasons says why",
                "left to a later tier: 1 tests, 0 configurations of the suite, 0 steps",
                "could not run: 0",
                "5 passed, 1 failed, 1 skipped"
            ]
        );
    }

    #[test]
    fn the_summary_fits_a_screen_unless_the_reasons_are_asked_for() {
        let result = |step: &Step| {
            let report = good(&Context::new(example(), Tier::Quick, 1));
            (
                step.name,
                report.and(Report::check(Err("wrong".to_owned()))),
                Duration::ZERO,
            )
        };
        let results: Vec<_> = STEPS.iter().map(result).collect();
        assert!(summary(&results, Duration::ZERO, &options(&["--all"])).len() <= 24);
        let long = summary(&results, Duration::ZERO, &options(&["--reasons"]));
        assert!(long.contains(&"ignored: unit: : a: it is in a higher tier".to_owned()));
    }

    #[test]
    fn failures_that_the_summary_leaves_out_stand_above_it() {
        fn many(_: &Context) -> Report {
            let failures = (0..30).map(|n| Report::check(Err(format!("number {n}"))));
            failures.fold(Report::default(), Report::and)
        }
        let (said, summary) = outcome(&[step("one", Stage::First, many)]);
        assert!(summary.contains(&"FAILED: 22 more, see above".to_owned()));
        assert!(said.contains(&"number 29".to_owned()));
    }

    #[test]
    fn a_failed_build_ends_the_run() {
        let (said, summary) = outcome(&[
            step("build", Stage::First, bad),
            step("lints", Stage::First, good),
            step("tests", Stage::Tests, good),
            step("docs", Stage::Background, good),
            step("timing", Stage::Last, good),
        ]);
        assert_eq!(said.len(), 2);
        assert_eq!(summary[0], "FAILED: build: see above");
        assert_eq!(
            summary.last().map(String::as_str),
            Some("0 passed, 1 failed, 0 skipped")
        );
    }

    #[test]
    fn the_background_runs_beside_the_tests_and_its_failures_count() {
        /// Passes only if another call is under way at the same time.
        fn meet(_: &Context) -> Report {
            static ARRIVED: Mutex<u32> = Mutex::new(0);
            static CHANGED: Condvar = Condvar::new();
            let mut arrived = ARRIVED.lock().expect("locked");
            *arrived += 1;
            CHANGED.notify_all();
            let met = CHANGED.wait_timeout_while(arrived, Duration::from_secs(30), |it| *it < 2);
            assert!(!met.expect("locked").1.timed_out(), "it ran alone");
            Report::check(Ok(()))
        }
        let (said, summary) = outcome(&[
            step("timing", Stage::Last, good),
            step("build", Stage::First, |_| Report::check(Ok(()))),
            step("tests", Stage::Tests, meet),
            step("docs", Stage::Background, meet),
            step("features", Stage::Background, bad),
        ]);
        assert_eq!(said[8], "[1/5] timing ...", "{said:?}");
        assert_eq!(summary[0], "FAILED: features: see above");
        assert_eq!(summary[7], "5 passed, 1 failed, 1 skipped");
    }

    pub(super) fn options(arguments: &[&str]) -> Options {
        #[derive(clap::Parser)]
        struct CommandLine {
            #[command(flatten)]
            options: Options,
        }
        let arguments = ["test"].iter().chain(arguments);
        let line = <CommandLine as clap::Parser>::try_parse_from(arguments).expect("valid options");
        line.options
    }

    fn chosen(arguments: &[&str]) -> Vec<&'static str> {
        let options = options(arguments);
        let chosen = STEPS.iter().filter(|step| options.chooses(step));
        chosen.map(|step| step.name).collect()
    }

    #[test]
    fn the_steps_of_higher_tiers_run_with_their_flag_or_by_their_names() {
        assert!(chosen(&[]).contains(&"lints") && !chosen(&[]).contains(&"docs"));
        assert!(chosen(&["--ci"]).contains(&"docs") && !chosen(&["--ci"]).contains(&"soak"));
        assert_eq!(chosen(&["--all"]).len(), STEPS.len());
        assert_eq!(chosen(&["--only", "soak,suite"]), ["suite", "soak"]);
    }

    #[test]
    fn every_step_is_listed_once() {
        let list = list(&[]);
        for step in STEPS {
            assert_eq!(list.matches(&format!("\n  {} ", step.name)).count(), 1);
        }
    }

    #[test]
    fn what_could_not_run_fails_a_release_unless_its_step_is_excused() {
        for (arguments, failed) in [
            (&["--ci"][..], 0),
            (&["--all"], 1),
            (&["--only", "containers,soak"], 1),
            (&["--all", "--excuse", "soak"], 1),
            (&["--all", "--excuse", "soak,containers"], 0),
        ] {
            let options = options(arguments);
            let mut report = Report::could_not_run("no Docker");
            options.judge("containers", &mut report);

            let results = [("containers", report, Duration::ZERO)];
            let text = summary(&results, Duration::ZERO, &options).join("\n");
            assert!(text.starts_with("could not run: containers: no Docker"));
            assert!(text.ends_with(&format!("\n0 passed, {failed} failed, 1 skipped")));
            assert_eq!(text.contains("\nexcused: soak"), arguments.len() == 3);
        }
    }
}
