//! Reports as ignored each test program that plain `cargo test` leaves out.
//!
//! Such a program has `test = false`, and its reason under `[package.metadata.on-request]`.

use std::error::Error;
use std::process::ExitCode;

use cargo_metadata::{MetadataCommand, Package};
use libtest_mimic::{Arguments, Completion, Trial};

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let workspace = MetadataCommand::new().no_deps().exec()?;
    let is_plain = std::env::var_os("SESSION_TEST_TIER").is_none();

    let mut trials = Vec::new();
    for package in &workspace.packages {
        let targets = package.targets.iter();
        for program in targets.filter(|target| target.is_test() && !target.test) {
            let trial = ignored(package, &program.name)?;
            // `cargo xtask test` runs them.
            trials.extend(is_plain.then_some(trial));
        }
    }

    Ok(libtest_mimic::run(&Arguments::from_args(), trials).exit_code())
}

fn ignored(package: &Package, program: &str) -> Result<Trial, String> {
    let name = format!("{}/{program}", package.name);
    let reason = package
        .metadata
        .pointer(&format!("/on-request/{program}"))
        .and_then(|reason| reason.as_str())
        .ok_or_else(|| format!("{name} has no reason in [package.metadata.on-request]"))?;

    let message = format!("{reason}: cargo test -p {} --test {program}", package.name);
    Ok(Trial::ignorable_test(name, || {
        Ok(Completion::ignored_with(message))
    }))
}
