//! The packages and files that have changed, according to git.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::process;
use crate::workspace::Workspace;

/// The branches into which a change may be merged. The first that exists counts.
const BRANCHES: [&str; 4] = ["origin/HEAD", "origin/main", "main", "HEAD"];

const GIT_LIMIT: Duration = Duration::from_mins(1);

/// The packages that differ from the merge base, with uncommitted changes and new files.
///
/// # Errors
///
/// When git is missing, or this is no checkout.
pub(crate) fn packages(workspace: &Workspace) -> Result<BTreeSet<String>, String> {
    let files = files(&workspace.root)?;
    let owners = files.iter().filter_map(|file| owner(workspace, file));
    Ok(owners.collect())
}

/// The files that differ from a release, or `None` if git cannot tell.
pub(crate) fn unreleased(root: &Path, release: &str) -> Option<Vec<PathBuf>> {
    let files = files_since(root, release).ok()?;
    Some(files.iter().map(|file| root.join(file)).collect())
}

/// The files that differ from the merge base, relative to `root`.
fn files(root: &Path) -> Result<Vec<String>, String> {
    let base = BRANCHES
        .iter()
        .find_map(|branch| commit(root, &["merge-base", "HEAD", branch]))
        .ok_or("git finds no commit to compare with")?;
    files_since(root, &base)
}

fn files_since(root: &Path, base: &str) -> Result<Vec<String>, String> {
    // A file that has moved changes both packages.
    let diff = ["diff", "--name-only", "--no-renames", "--relative", base];
    let edited = git(root, &diff)?;
    let new = git(root, &["ls-files", "--others", "--exclude-standard"])?;
    let files = edited.lines().chain(new.lines());
    Ok(files.map(str::to_owned).collect())
}

/// The commit that this call to git prints.
fn commit(root: &Path, arguments: &[&str]) -> Option<String> {
    // A warning may come before it.
    git(root, arguments).ok()?.lines().last().map(str::to_owned)
}

fn git(root: &Path, arguments: &[&str]) -> Result<String, String> {
    let mut git = Command::new("git");
    git.args(["-c", "core.quotePath=false"]).args(arguments);
    process::output(git.current_dir(root), GIT_LIMIT)
}

/// The innermost package that has this file, unless it is a page of text.
fn owner(workspace: &Workspace, file: &str) -> Option<String> {
    if file.ends_with(".md") {
        return None;
    }
    let file = workspace.root.join(file);
    let innermost = file.ancestors().find_map(|folder| {
        let manifest = folder.join("Cargo.toml");
        let mut members = workspace.members();
        members.find(|member| member.manifest_path == manifest)
    });
    innermost.map(|member| member.name.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_belongs_to_the_innermost_package() {
        let workspace = Workspace::load().expect("cargo metadata");
        for (file, expected) in [
            ("store-redis/src/gone.rs", Some("store-redis")),
            ("tests/conformance/src/lib.rs", Some("session-conformance")),
            ("tests/soak/Cargo.toml", Some("test-soak")),
            ("store-redis/README.md", None),
            ("Cargo.lock", None),
        ] {
            assert_eq!(owner(&workspace, file).as_deref(), expected, "{file}");
        }
    }

    #[test]
    #[cfg(unix)]
    fn changes_of_the_branch_count_whether_committed_or_not_and_those_of_main_do_not() {
        use std::fs;

        let root = std::env::temp_dir().join(format!("changes-{}", std::process::id()));
        fs::create_dir_all(&root).expect("a folder");
        let script = "
            commit() { git add . && git -c user.name=a -c user.email=a@b commit -m change; }
            git init -b main; echo 1 > same; echo 2 > edited; echo 3 > moved; commit
            git branch work; echo 4 > of-main; commit
            git checkout work; mv moved renamed; commit
            echo 5 > edited; echo 6 > new";
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(&root);
        shell.env("GIT_CONFIG_GLOBAL", "/dev/null");
        process::output(&mut shell, GIT_LIMIT).expect("a repository");

        let changed = files(&root).expect("a checkout");
        assert_eq!(changed, ["edited", "moved", "renamed", "new"]);

        // A branch stands in for a release.
        assert_eq!(unreleased(&root, "v0.0.0"), None);
        let expected = vec![root.join("edited"), root.join("new")];
        assert_eq!(unreleased(&root, "work"), Some(expected));
        fs::remove_dir_all(root).expect("removed");
    }
}
