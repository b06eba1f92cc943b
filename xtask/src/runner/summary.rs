//! The last screen of `cargo xtask test`.

use std::time::Duration;

use super::{Options, Outcome};
use crate::counts::Cause;
use crate::steps::{Report, STEPS};
use crate::tier::Tier;

/// The number of failures that the summary names. All of them stand above it.
const FAILURES_SHOWN: usize = 8;

/// One screen: what could not run, the failures, the time of each step, and the counts.
pub(super) fn summary(results: &[Outcome<'_>], time: Duration, options: &Options) -> Vec<String> {
    let mut lines = Vec::new();
    let mut failures = Vec::new();
    for (name, report, _) in results {
        for ignored in &report.reasons {
            if ignored.cause == Cause::CouldNotRun {
                lines.push(format!("could not run: {name}: {ignored}"));
            } else if options.reasons {
                lines.push(format!("ignored: {name}: {ignored}"));
            }
        }
        for failure in &report.failures {
            failures.push(format!("FAILED: {name}: {failure}"));
        }
    }
    let more = failures.len().saturating_sub(FAILURES_SHOWN);
    lines.extend(failures.into_iter().take(FAILURES_SHOWN));
    if more > 0 {
        lines.push(format!("FAILED: {more} more, see above"));
    }
    for row in results.chunks(4) {
        let times = row
            .iter()
            .map(|(name, _, time)| format!("{name:<13} {:>4.0} s", time.as_secs_f64()));
        lines.push(times.collect::<Vec<_>>().join("   "));
    }

    let sum = |count: fn(&Report) -> u64| -> u64 {
        results.iter().map(|(_, report, _)| count(report)).sum()
    };
    lines.push(format!(
        "{} steps in {:.1} min; {} checks passed, which do not count as tests",
        results.len(),
        time.as_secs_f64() / 60.0,
        sum(|report| report.checks)
    ));

    let later = sum(|report| report.count(Cause::LaterTier));
    let configurations = sum(|report| report.count(Cause::LaterConfiguration));
    let later_steps = STEPS.iter().filter(|it| it.tier > options.tier()).count();
    let could_not_run = sum(|report| report.count(Cause::CouldNotRun));
    let others =
        sum(|report| report.ignored).saturating_sub(later + configurations + could_not_run);
    lines.push(format!(
        "does not apply: {others} tests; --reasons says why"
    ));
    lines.push(format!(
        "left to a later tier: {later} tests, {configurations} configurations of the suite, \
         {later_steps} steps"
    ));
    if options.tier() == Tier::Quick {
        lines.push(format!("left to `--ci`: {}", left_to_ci(results)));
    }
    lines.push(format!("could not run: {could_not_run}"));
    let open_faults = sum(|report| report.open_faults);
    if open_faults > 0 {
        lines.push(format!(
            "open faults: {open_faults}, whose tests pass as long as they occur"
        ));
    }
    if !options.excuse.is_empty() {
        lines.push(format!("excused: {}", options.excuse.join(", ")));
    }

    lines.push(format!(
        "{} passed, {} failed, {} skipped",
        sum(|report| report.passed),
        sum(|report| report.failed),
        sum(|report| report.ignored)
    ));
    lines
}

/// The steps of the tier `ci`, for the summary of a quick run.
fn left_to_ci(results: &[Outcome<'_>]) -> String {
    let steps = STEPS.iter().filter(|step| step.tier == Tier::Ci);
    let names = steps.map(|step| {
        if results.iter().any(|(name, ..)| *name == step.name) {
            format!("{} (for the unchanged packages)", step.name)
        } else {
            step.name.to_owned()
        }
    });
    names.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::counts::Counts;
    use crate::programs;
    use crate::runner::tests::options;

    #[test]
    fn the_summary_of_a_quick_run_names_what_is_left_to_ci() {
        let results = [("system", Report::default(), Duration::ZERO)];
        let text = summary(&results, Duration::ZERO, &options(&[])).join("\n");
        let left = "\nleft to `--ci`: system (for the unchanged packages), recorded, containers, ";
        assert!(text.contains(left), "{text}");
    }

    #[test]
    fn the_summary_counts_the_open_faults() {
        let mut counts = Counts::default();
        for name in [
            "honest::open_faults::a",
            "honest::open_faults::b",
            "honest::c",
        ] {
            counts.add(&format!("test {name} ... ok"));
        }
        let results = [("unit", programs::report(counts, Ok(())), Duration::ZERO)];
        let text = summary(&results, Duration::ZERO, &options(&[])).join("\n");
        assert!(text.contains("\nopen faults: 2, "), "{text}");
    }
}
