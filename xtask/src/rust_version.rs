//! Compiles each public crate with the oldest Rust that it promises.
//!
//! Our lock file may be for a newer Rust. So that version's cargo chooses the dependencies, as
//! it would for a new application.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use crate::files::describe;
use crate::steps::{Context, Report};
use crate::workspace::Workspace;
use crate::{floors, process, tools};

pub(crate) fn check(context: &Context) -> Report {
    let workspace = &context.workspace;
    let mut report = Report::default();

    let mut by_version = BTreeMap::<_, String>::new();
    for member in workspace.public() {
        match &member.rust_version {
            Some(version) => {
                *by_version.entry(version).or_default() += &floors::with_features(member);
            }
            None => report.fail(format!("{} states no rust-version", member.name)),
        }
    }

    for (version, dependencies) in by_version {
        let version = format!("{}.{}", version.major, version.minor);
        report = report.and(Report::check(compile(workspace, &version, &dependencies)));
    }
    report
}

fn compile(workspace: &Workspace, version: &str, dependencies: &str) -> Result<(), String> {
    let manifest = workspace.application(&format!("rust-{version}"), dependencies)?;
    let lock_file = manifest.with_extension("lock");
    fs::remove_file(&lock_file).map_err(describe(&lock_file))?;

    // The promised version is often the latest, which conda-forge gets only weeks later.
    let own = process::output(Command::new("rustc").arg("--version"), process::LIMIT)?;
    let mut cargo = if own.contains(&format!("rustc {version}.")) {
        workspace.cargo(&[])
    } else {
        tools::cargo_of(workspace, version, &[])?
    };
    cargo.args(["check", "--quiet", "--keep-going", "--manifest-path"]);
    process::show(cargo.arg(manifest))
        .map_err(|why| format!("Rust {version} is too old ({why}): see above"))
}
