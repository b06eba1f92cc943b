//! `cargo xtask fuzz`: fuzzes the project's parsers, and a node of a cluster, with libFuzzer.

use std::num::NonZeroUsize;
use std::process::Command;
use std::thread;
use std::time::Duration;

use crate::process;
use crate::programs::cargo_test;
use crate::steps::{Context, Report};
use crate::tier::Tier;
use crate::workspace::Workspace;

/// The options of `cargo xtask fuzz`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Only this fuzz target: a folder of tests/fuzz/kept
    target: Option<String>,
    /// The time for each target
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    minutes: u32,
}

/// The time for each target in `cargo xtask test --all`.
const SHORT: Duration = Duration::from_secs(10);

/// The timeout of a call beyond what it was asked for: to read the inputs that are there, and
/// for the last one.
const AROUND: Duration = Duration::from_mins(5);

/// Runs it; `true` when no input broke anything.
///
/// # Errors
///
/// When the program does not compile, or there is no such target.
pub(crate) fn run(options: &Options) -> Result<bool, String> {
    let cores = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let context = Context::new(Workspace::load()?, Tier::Release, cores);
    let time = Duration::from_mins(1) * options.minutes;
    let report = fuzz(&context, options.target.as_deref(), time)?;
    for failure in &report.failures {
        println!("{failure}");
    }
    Ok(report.failed == 0)
}

/// A short run of every target.
pub(crate) fn step(context: &Context) -> Report {
    fuzz(context, None, SHORT).unwrap_or_else(|why| Report::check(Err(why)))
}

fn fuzz(context: &Context, only: Option<&str>, time: Duration) -> Result<Report, String> {
    process::show(program(context).arg("--no-run"))?;
    let mut names = targets(&context.workspace)?;
    names.retain(|name| only.is_none_or(|only| only == name));
    if names.is_empty() {
        return Err("tests/fuzz/kept has no such folder".to_owned());
    }
    let mut total = Report::default();
    for some in names.chunks(context.jobs.max(1)) {
        total = thread::scope(|scope| {
            let running: Vec<_> = some
                .iter()
                .map(|name| scope.spawn(|| one(context, name, time)))
                .collect();
            let panicked = |_| Err("its run panicked".to_owned());
            let outcomes = running
                .into_iter()
                .map(|it| it.join().unwrap_or_else(panicked));
            outcomes.map(Report::check).fold(total, Report::and)
        });
    }
    Ok(total)
}

/// The test of the corpus, compiled as a fuzzer.
fn program(context: &Context) -> Command {
    let mut command = cargo_test(context);
    let compiler = context.workspace.root.join("xtask/fuzzing");
    command.env("RUSTC_WORKSPACE_WRAPPER", compiler);
    command.args(["--quiet", "--test", "kept"]);
    command
}

/// The fuzz targets, by the folders of their corpora.
fn targets(workspace: &Workspace) -> Result<Vec<String>, String> {
    let kept = workspace.root.join("tests/fuzz/kept");
    let folders = kept.read_dir().map_err(|error| error.to_string())?;
    let names = folders.flatten().map(|folder| folder.file_name());
    let mut names: Vec<_> = names.filter_map(|name| name.into_string().ok()).collect();
    names.sort();
    Ok(names)
}

fn one(context: &Context, name: &str, time: Duration) -> Result<(), String> {
    let workspace = &context.workspace;
    let fuzz = workspace.root.join("tests/fuzz");
    let (words, kept) = (fuzz.join("words"), fuzz.join("kept").join(name));
    let new = workspace.target.join("fuzz").join(name);
    std::fs::create_dir_all(&new).map_err(|error| error.to_string())?;
    let mut command = program(context);
    command
        .env("SESSION_TEST_FUZZ", name)
        .arg("--")
        .arg(format!("-max_total_time={}", time.as_secs()))
        .arg("-timeout=20")
        .arg(format!("-dict={}", words.display()))
        // What breaks something is kept at once: it fails the ordinary test until that is mended.
        .arg(format!("-artifact_prefix={}/", kept.display()))
        .args([&new, &kept]);
    let (is_good, text) = process::capture(&mut command, time + AROUND)?;
    if is_good {
        let last = text.lines().last().unwrap_or_default();
        println!("  {name}: {last}");
        return Ok(());
    }
    // The other lines report progress.
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        println!("{line}");
    }
    Err(format!(
        "an input breaks {name}: see above, and the new file in tests/fuzz/kept/{name}"
    ))
}
