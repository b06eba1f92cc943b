//! Runs the quick tier with the dependencies that a new application gets today.

use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::files::{self, describe};
use crate::process;
use crate::steps::{Context, Report};
use crate::workspace::Workspace;

/// The timeout of a cold build and the tests.
const LIMIT: Duration = Duration::from_secs(60 * 60);

pub(crate) fn check(context: &Context) -> Report {
    Report::check(run(&context.workspace))
}

fn run(workspace: &Workspace) -> Result<(), String> {
    let folder = workspace.target.join("newest");
    let sources = folder.join("sources");
    copy_unlocked(&workspace.root, &sources)?;

    let mut cargo = workspace.cargo(&["xtask", "test", "--only", "build,unit,suite,integration"]);
    cargo
        .current_dir(sources)
        .env("CARGO_TARGET_DIR", folder.join("target"));
    process::show_for(&mut cargo, LIMIT).map_err(|why| format!("{why}: see above"))
}

/// Copies the checkout without what keeps cargo from the newest versions: the lock file, and each
/// `rust-version`.
fn copy_unlocked(root: &Path, copy: &Path) -> Result<(), String> {
    files::copy_checkout(root, copy)?;

    let lock_file = copy.join("Cargo.lock");
    fs::remove_file(&lock_file).map_err(describe(&lock_file))?;
    for file in files::find(copy, "toml") {
        let text = files::read(&file)?;
        files::write(&file, &text.replace("\nrust-version", "\n# rust-version"))?;
    }
    Ok(())
}
