//! Compiles the public crates with the oldest version of each dependency that they ask for.
//!
//! Stable cargo cannot be told to choose those. So an application is generated that depends on our
//! crates, and pins each of their dependencies.

use std::collections::{BTreeMap, BTreeSet};

use cargo_metadata::semver::{Version, VersionReq};
use cargo_metadata::{DependencyKind, Package};

use crate::process;
use crate::steps::{Context, Report};
use crate::workspace::Workspace;

/// The crates that are compiled apart, because sqlx or they have higher floors than the others.
const WITH_SQLX: [&str; 5] = [
    "session-admin",
    "store-cluster",
    "store-mysql",
    "store-postgres",
    "store-url",
];

/// The dependencies of which sqlx needs a newer version than we do.
const RAISED_BY_SQLX: &[&str] = &[
    "futures-util",
    "rand",
    "rustls-pki-types",
    "serde",
    "serde_json",
    "thiserror",
];

/// A feature that is left out: its peer has higher floors, and its code is that of older versions.
const NEWEST_PEER: &str = "actix-session-0-12";

pub(crate) fn check(context: &Context) -> Report {
    let workspace = &context.workspace;
    let has_sqlx = |member: &&Package| WITH_SQLX.contains(&member.name.as_str());
    let (with_sqlx, others): (Vec<_>, Vec<_>) = workspace.public().partition(has_sqlx);
    Report::check(compile(workspace, &others, &[])).and(Report::check(compile(
        workspace,
        &with_sqlx,
        RAISED_BY_SQLX,
    )))
}

fn compile(workspace: &Workspace, members: &[&Package], unpinned: &[&str]) -> Result<(), String> {
    let mut dependencies: String = members.iter().copied().map(with_features).collect();

    // No target matches, so a pin chooses the version without compiling anything.
    dependencies += "[target.'cfg(any())'.dependencies]\n";
    let has_sqlx = !unpinned.is_empty();
    let floors: BTreeSet<_> = workspace
        .public()
        .filter(|member| has_sqlx || members.contains(member))
        .flat_map(|member| &member.dependencies)
        .filter(|edge| edge.kind != DependencyKind::Development && edge.path.is_none())
        .filter(|edge| edge.rename.as_deref() != Some(NEWEST_PEER))
        .filter(|edge| !unpinned.contains(&edge.name.as_str()))
        .filter_map(|edge| Some(((&edge.name, &edge.rename), floor(&edge.req)?)))
        .collect();
    // Of several floors, the highest comes last and stays.
    let pins = BTreeMap::from_iter(floors);
    for (index, ((name, _), version)) in pins.iter().enumerate() {
        dependencies += &format!(
            "pin-{index} = {{ package = {name:?}, version = \"={version}\", default-features = false }}\n"
        );
    }

    let manifest = workspace.application("floors", &dependencies)?;
    let mut command = workspace.cargo(&["check", "--quiet", "--keep-going", "--manifest-path"]);
    process::show(command.arg(manifest))
        .map_err(|why| format!("a dependency's floor is too low ({why}): see above"))
}

/// The line by which an application depends on a crate, with all features but [`NEWEST_PEER`].
pub(crate) fn with_features(member: &Package) -> String {
    let path = member.manifest_path.with_file_name("");
    let features: Vec<_> = member
        .features
        .keys()
        .filter(|name| *name != NEWEST_PEER)
        .collect();
    format!(
        "{} = {{ path = {path:?}, features = {features:?} }}\n",
        member.name
    )
}

/// The oldest version that a requirement admits. Its lower bound comes first.
fn floor(requirement: &VersionReq) -> Option<Version> {
    let bound = requirement.comparators.first()?;
    let (minor, patch) = (bound.minor.unwrap_or(0), bound.patch.unwrap_or(0));
    Some(Version::new(bound.major, minor, patch))
}
