//! Checks the Rust code of the workspace for systems on which this command runs no tests.

use crate::steps::{Context, Report};
use crate::workspace::Workspace;
use crate::{process, tools};

/// The version that the README asks for.
const RUST: &str = "1.100";

const TARGETS: [&str; 3] = [
    "x86_64-pc-windows-msvc",
    "aarch64-apple-darwin",
    "aarch64-unknown-linux-gnu",
];

pub(crate) fn check(context: &Context) -> Report {
    TARGETS
        .iter()
        .map(|target| Report::check(compile(&context.workspace, target)))
        .fold(Report::default(), Report::and)
}

fn compile(workspace: &Workspace, target: &str) -> Result<(), String> {
    let mut cargo = tools::cargo_of(workspace, RUST, &TARGETS)?;
    cargo
        .args(["check", "--quiet", "--keep-going", "--locked"])
        .args([
            "--workspace",
            "--all-features",
            "--lib",
            "--bins",
            "--tests",
        ])
        .args(["--target", target, "--target-dir"])
        .arg(workspace.target.join("targets"));

    // The C code of SQLite and aws-lc needs the headers of that system, and a check links nothing.
    let stand_in = workspace.root.join("xtask/no-cc");
    cargo
        .env("TARGET_CC", &stand_in)
        .env("TARGET_AR", &stand_in);

    process::show(&mut cargo).map_err(|why| format!("{target} ({why}): see above"))
}
