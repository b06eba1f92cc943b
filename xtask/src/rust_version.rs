//! The minimum Rust version of each public crate: no crate that it depends on may need a newer one.
//!
//! Whether its own code needs a newer one is checked by clippy (`incompatible_msrv`), as far as the
//! standard library is concerned.

use cargo_metadata::Package;

use crate::steps::{Context, Report};
use crate::workspace::Workspace;

pub(crate) fn check(context: &Context) -> Report {
    judge(&context.workspace)
}

fn judge(workspace: &Workspace) -> Report {
    let members = workspace.public();
    members
        .map(|member| Report::check(judge_one(workspace, member)))
        .fold(Report::default(), Report::and)
}

fn judge_one(workspace: &Workspace, member: &Package) -> Result<(), String> {
    let name = &member.name;
    let stated = member.rust_version.as_ref();
    let stated = stated.ok_or_else(|| format!("{name} states no rust-version"))?;
    let newer: Vec<String> = workspace
        .tree(member)
        .into_iter()
        .filter_map(|package| {
            let needs = package.rust_version.as_ref()?;
            (needs > stated).then(|| format!("{} {} needs {needs}", package.name, package.version))
        })
        .collect();
    if newer.is_empty() {
        Ok(())
    } else {
        Err(format!(
            "{name} states Rust {stated}, but {}",
            newer.join(", ")
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::tests::example;

    #[test]
    fn a_dependency_that_needs_a_newer_rust_is_named_through_the_whole_tree() {
        assert_eq!(
            judge(&example()),
            Report {
                passed: 2,
                ..Report::default()
            }
        );
        let report = judge(&example().with_rust_version("dep", Some("1.95.1")));
        // `app` depends on it through `core`.
        assert_eq!(report.failed, 2);
        let failures = report.failures.concat();
        assert!(failures.contains("app states Rust 1.95.0, but dep 0.1.0 needs 1.95.1"));
        assert_eq!(judge(&example().with_rust_version("dep", None)).passed, 2);
    }

    #[test]
    fn crates_may_state_different_versions_but_each_must_state_one() {
        let newer = example().with_rust_version("app", Some("1.96.0"));
        assert_eq!(judge(&newer).failed, 0);
        let report = judge(&example().with_rust_version("app", None));
        assert_eq!(report.failures, ["app states no rust-version"]);
    }
}
