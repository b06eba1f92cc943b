//! The suite as a test program: its arguments, its second process, and its closing report.

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use libtest_mimic::{Arguments, Completion, Failed, FormatSetting, Trial};
use parking_lot::Mutex;

use super::{Outcome, Suite};
use crate::case::{Case, Need};
use crate::gaps::{self, Report};
use crate::outages::Situation;
use crate::process;

impl Suite {
    /// Runs the cases that the program's arguments choose, each as a test of its own. Then it
    /// prints what it has not checked.
    pub fn main(self) -> ExitCode {
        run(vec![(String::new(), self)], Report::default())
    }

    /// As [`Suite::main`], for several stores in one program. What a store is called begins the
    /// names of its cases. They run at the same time, so give each store data of its own.
    pub fn main_of(suites: impl IntoIterator<Item = (String, Self)>) -> ExitCode {
        Self::main_with_notes(&[], suites)
    }

    /// As [`Suite::main_of`], for this repository's stores, whose other tests close most gaps. Each
    /// note has the first words of a promise, and the line that the closing report prints below it.
    #[doc(hidden)]
    pub fn main_with_notes(
        notes: &'static [(&'static str, &'static str)],
        suites: impl IntoIterator<Item = (String, Self)>,
    ) -> ExitCode {
        let prefixed = suites
            .into_iter()
            .map(|(name, suite)| (format!("{name}::"), suite))
            .collect();
        run(prefixed, Report::new(notes))
    }

    fn trials(self, prefix: &str, report: &Arc<Mutex<Report>>) -> Vec<Trial> {
        if let Some(reason) = self.ignored.clone() {
            report.lock().has_ignored_suites = true;
            let ignore = || Ok(Completion::ignored_with(reason));
            return vec![Trial::ignorable_test(format!("{prefix}all_cases"), ignore)];
        }

        let suite = Arc::new(self);
        let mut trials = Vec::new();

        for case in suite.cases() {
            let name = format!("{prefix}{}", case.name);
            let suite_name = prefix.trim_end_matches("::").to_owned();
            let suite = Arc::clone(&suite);
            let report = Arc::clone(report);
            trials.push(Trial::ignorable_test(name, move || {
                suite.run_and_report(&case, &suite_name, &report)
            }));
        }

        if let Some(run_scenario) = &suite.run_scenario_timed {
            for scenario in Situation::all() {
                let run_scenario = Arc::clone(run_scenario);
                let run =
                    move || completion(run_scenario(scenario).err().unwrap_or(Outcome::Passed));
                let name = format!("timing::{prefix}{}", scenario.name());
                trials.push(Trial::ignorable_test(name, run).with_ignored_flag(true));
            }
        }
        trials
    }

    fn run_and_report(
        &self,
        case: &Case,
        suite_name: &str,
        report: &Mutex<Report>,
    ) -> Result<Completion, Failed> {
        let outcome = self.run(case);
        let mut report = report.lock();

        match &outcome {
            Outcome::Ignored(reason) => report.note(suite_name, reason),
            // One failure says why. The same again for each case would bury it.
            Outcome::Failed(_) if self.open.has_failed() => {
                if report.has(suite_name, gaps::UNOPENED) {
                    return Ok(Completion::ignored());
                }
                report.note(suite_name, gaps::UNOPENED.reason);
            }
            _ if case.needs.contains(&Need::Load) => {
                if let Some(gap) = self.gap_under_load() {
                    report.note(suite_name, gap.reason);
                }
            }
            _ => {}
        }
        completion(outcome)
    }
}

/// Runs suites, each with the prefix of its tests' names.
fn run(mut suites: Vec<(String, Suite)>, report: Report) -> ExitCode {
    // A program may call `main` several times.
    static RUNS: AtomicUsize = AtomicUsize::new(0);
    let number = RUNS.fetch_add(1, Ordering::Relaxed);
    for (prefix, suite) in &mut suites {
        suite.id = Some(format!("{number} {prefix}"));
    }

    if let Ok(id) = std::env::var(process::SUITE_VARIABLE) {
        let wanted = suites
            .iter()
            .find(|(_, suite)| suite.id.as_ref() == Some(&id));
        if let Some((_, suite)) = wanted
            && let Some(backend) = &suite.backend
        {
            process::serve(suite.runtime(), backend);
        }
        return ExitCode::SUCCESS;
    }

    let arguments = Arguments::from_args();
    let report = Arc::new(Mutex::new(report));
    let trials = suites
        .into_iter()
        .flat_map(|(prefix, suite)| suite.trials(&prefix, &report));
    let conclusion = libtest_mimic::run(&arguments, trials.collect());

    if conclusion.num_passed + conclusion.num_failed + conclusion.num_ignored > 0 {
        let mut report = report.lock();
        report.is_filtered = conclusion.num_filtered_out > 0;
        if arguments.format == Some(FormatSetting::Json) {
            eprintln!("{report}");
        } else {
            println!("{report}");
        }
    }
    conclusion.exit_code()
}

fn completion(outcome: Outcome) -> Result<Completion, Failed> {
    match outcome {
        Outcome::Passed => Ok(Completion::Completed),
        Outcome::Ignored(reason) => Ok(Completion::ignored_with(reason)),
        Outcome::Failed(message) => Err(Failed::from(message)),
    }
}
