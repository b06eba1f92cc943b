//! Reports as ignored what plain `cargo test` leaves out: the packages that are no default members,
//! and each test program with `test = false`, for the reason under `[package.metadata.tests]`.
//! There, `lib` stands for a library's unit tests.

use std::error::Error;
use std::process::ExitCode;

use cargo_metadata::{MetadataCommand, Package};
use libtest_mimic::{Arguments, Completion, Trial};
use test_example::Tier;

fn main() -> Result<ExitCode, Box<dyn Error>> {
    // Anywhere but in the root, the only default member is the package of the current folder.
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
    let workspace = MetadataCommand::new().current_dir(root).no_deps().exec()?;
    if workspace.workspace_default_members.len() <= 1 {
        return Err(format!("{root} is not the root of the workspace").into());
    }

    let mut trials = Vec::new();
    for package in &workspace.packages {
        let targets = || package.targets.iter();
        let is_default = workspace.workspace_default_members.contains(&package.id);
        if !is_default && targets().any(|target| target.test || target.doctest) {
            let reason = format!("it is no default member: cargo test -p {}", package.name);
            trials.push(ignored(&package.name, reason));
        }
        for program in targets().filter(|target| target.is_test() && !target.test) {
            let selection = format!("--test {}", program.name);
            trials.push(on_request(package, &program.name, &selection)?);
        }
        // A library without a reason has no unit tests.
        trials.extend(on_request(package, "lib", "--lib").ok());
    }

    // `cargo xtask test` runs them.
    if Tier::current().is_some() {
        trials.clear();
    }
    Ok(libtest_mimic::run(&Arguments::from_args(), trials).exit_code())
}

fn on_request(package: &Package, program: &str, selection: &str) -> Result<Trial, String> {
    let name = format!("{}/{program}", package.name);
    let reason = package
        .metadata
        .pointer(&format!("/tests/{program}/on-request"))
        .and_then(|reason| reason.as_str())
        .ok_or_else(|| format!("{name} has no `on-request` in [package.metadata.tests]"))?;

    let command = format!("cargo test -p {} {selection}", package.name);
    Ok(ignored(&name, format!("{reason}: {command}")))
}

fn ignored(name: &str, reason: String) -> Trial {
    Trial::ignorable_test(name, || Ok(Completion::ignored_with(reason)))
}
