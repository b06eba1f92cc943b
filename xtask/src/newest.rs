//! Checks our crates with the dependencies that a new application gets today.
//!
//! Cargo chooses one set of versions for the whole workspace, in which one crate's dependencies can
//! hold back another's, as sqlx does rusqlite. So each public crate is first resolved alone, and
//! compiled if that makes a difference. Then the quick tier runs with the workspace's versions.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cargo_metadata::{Metadata, MetadataCommand, Package, PackageId};

use crate::files::{self, describe};
use crate::process;
use crate::steps::{Context, Report};
use crate::workspace::Workspace;

/// The timeout of a cold build and the tests.
const LIMIT: Duration = Duration::from_hours(1);

/// A package and one of its dependencies, each in a certain version.
type Edge = (PackageId, PackageId);

pub(crate) fn check(context: &Context) -> Report {
    Report::check(run(&context.workspace))
}

fn run(workspace: &Workspace) -> Result<(), String> {
    let folder = workspace.target.join("newest");
    let sources = folder.join("sources");
    let target = folder.join("target");
    copy_unlocked(&workspace.root, &sources)?;

    check_each_alone(workspace, &sources, &target)?;

    let mut cargo = workspace.cargo(&["xtask", "test", "--only", "build,unit,suite,integration"]);
    cargo.current_dir(sources).env("CARGO_TARGET_DIR", target);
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

/// Compiles an application that depends on one public crate, wherever it gets a version of a
/// dependency that neither the workspace nor an earlier application has in that place.
fn check_each_alone(workspace: &Workspace, sources: &Path, target: &Path) -> Result<(), String> {
    let together = resolve(workspace, &sources.join("Cargo.toml"))?;
    let mut public = together.workspace_packages();
    public.retain(|copy| workspace.public().any(|member| member.name == copy.name));

    let mut applications = Vec::new();
    for member in public {
        for line in dependency_lines(member) {
            let alone = resolve(workspace, &unlocked_application(workspace, &line)?)?;
            applications.push((&member.name, line, edges(&alone)));
        }
    }
    // The smallest one that shows a fault is the quickest to compile, and names the right crate.
    applications.sort_by_key(|(_, _, edges)| edges.len());

    let mut covered = edges(&together);
    for (name, line, edges) in applications {
        if edges.is_subset(&covered) {
            continue;
        }
        covered.extend(edges);

        println!("{name} gets other versions when it is used alone");
        let manifest = unlocked_application(workspace, &line)?;
        let mut cargo = workspace.cargo(&["check", "--quiet", "--manifest-path"]);
        cargo.arg(manifest).env("CARGO_TARGET_DIR", target);
        process::show(&mut cargo)
            .map_err(|why| format!("{name} does not compile alone ({why}): see above"))?;
    }
    Ok(())
}

/// Returns the lines by which an application depends on a crate: with its default features, and
/// with all. An optional dependency can hold others back, too.
fn dependency_lines(member: &Package) -> BTreeSet<String> {
    let name = &member.name;
    let path = member.manifest_path.with_file_name("");
    let all_features: Vec<_> = member.features.keys().collect();

    let line = |features| format!("{name} = {{ path = {path:?}, features = {features:?} }}\n");
    BTreeSet::from([Vec::new(), all_features].map(line))
}

/// Writes an application without a lock file, and returns its manifest.
fn unlocked_application(workspace: &Workspace, dependency: &str) -> Result<PathBuf, String> {
    let manifest = workspace.application("newest/application", dependency)?;
    let lock_file = manifest.with_extension("lock");
    fs::remove_file(&lock_file).map_err(describe(&lock_file))?;
    Ok(manifest)
}

/// Lets cargo choose the versions for a manifest, which compiles nothing.
fn resolve(workspace: &Workspace, manifest: &Path) -> Result<Metadata, String> {
    let mut cargo = workspace.cargo(&["metadata", "--quiet", "--format-version=1"]);
    cargo
        .args(["--all-features", "--filter-platform=host-tuple"])
        .arg("--manifest-path")
        .arg(manifest);
    let output = process::output(&mut cargo, process::LIMIT)?;

    let json = output.lines().find(|line| line.starts_with('{'));
    MetadataCommand::parse(json.unwrap_or(&output)).map_err(|error| error.to_string())
}

/// Returns who depends on what, without the generated application itself.
fn edges(metadata: &Metadata) -> BTreeSet<Edge> {
    let mut edges = BTreeSet::new();
    let Some(graph) = &metadata.resolve else {
        return edges;
    };

    for node in &graph.nodes {
        if graph.root.as_ref() == Some(&node.id) {
            continue;
        }
        for dependency in &node.dependencies {
            edges.insert((node.id.clone(), dependency.clone()));
        }
    }
    edges
}
