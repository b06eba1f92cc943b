//! The crates that people have to compile: for sessions in their application, and for our tests.

use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

use crate::process;
use crate::steps::{Context, Report};
use crate::workspace::Workspace;

/// The most crates that a store in memory may add to an application with axum, tokio and serde:
/// ours and theirs.
const MOST: usize = 28;

/// The timeout for resolving the dependencies of an application.
const LIMIT: Duration = Duration::from_mins(2);

/// The dependencies of an application without sessions.
const WITHOUT: &str = r#"
axum = "0.8"
serde = { version = "1", features = ["derive"] }
tokio = { version = "1", features = ["full"] }
"#;

pub(crate) fn check(context: &Context) -> Report {
    let workspace = &context.workspace;
    let mut reuse = Command::new(workspace.root.join("xtask/reuse"));

    Report::check(added(workspace).and_then(|added| judge(&added))).and(Report::check(
        process::show(reuse.current_dir(&workspace.root)),
    ))
}

fn judge(added: &[String]) -> Result<(), String> {
    let list = added.join(", ");
    println!("{} crates more: {list}", added.len());
    if added.len() <= MOST {
        Ok(())
    } else {
        Err(format!("{} crates more, not {MOST}: {list}", added.len()))
    }
}

/// The crates that an application has more when it keeps sessions in memory.
fn added(workspace: &Workspace) -> Result<Vec<String>, String> {
    let ours = |name: &str| format!("{name} = {{ path = {:?} }}\n", workspace.root.join(name));
    let with = [WITHOUT, &ours("session-tower"), &ours("store-memory")].concat();
    // The two differ in nothing else: `axum` is a default feature of session-tower's, or named
    // here.
    let (without, with) = (crates(workspace, WITHOUT)?, crates(workspace, &with)?);
    Ok(with.difference(&without).cloned().collect())
}

/// The crates that an application with these dependencies is built of on this machine.
fn crates(workspace: &Workspace, dependencies: &str) -> Result<BTreeSet<String>, String> {
    let manifest = workspace.application("footprint", dependencies)?;
    let mut command = workspace.cargo(&["tree", "--edges", "normal,build", "--prefix", "none"]);
    command.args(["--format", "{p}", "--quiet", "--manifest-path"]);
    command.arg(&manifest);
    Ok(names(&process::output(&mut command, LIMIT)?))
}

/// The names in what `cargo tree` prints: `tokio v1.54.1`, and `(*)` after one that it has printed
/// before.
fn names(tree: &str) -> BTreeSet<String> {
    let lines = tree.lines().filter(|line| line.contains(" v"));
    lines
        .filter_map(|line| line.split(' ').next())
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crate_is_counted_once_however_often_it_is_printed() {
        let tree =
            "application v0.0.0 (/target)\ntokio v1.54.1\nbytes v1.12.0\ntokio v1.54.1 (*)\n";
        let expected = ["application", "bytes", "tokio"].map(str::to_owned);
        assert_eq!(names(tree), BTreeSet::from(expected));
    }

    #[test]
    fn one_crate_too_many_fails() {
        let crates = |count: usize| (0..count).map(|n| format!("crate-{n}")).collect::<Vec<_>>();
        assert!(judge(&crates(MOST)).is_ok());
        let error = judge(&crates(MOST + 1)).expect_err("too many");
        assert!(error.contains("crate-28"), "{error}");
    }
}
