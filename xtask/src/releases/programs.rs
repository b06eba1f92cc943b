//! The step `last-release`: the code of that release's manual and `examples/` compiles against
//! today's crates.
//!
//! Each page and each example becomes a doctest that is not run. So they use the workspace's own
//! build, with the dependencies of `tests/compat/data`.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::{LAST, QUICK};
use crate::steps::{Context, Report};
use crate::{files, process, programs, suites};

/// The files that a deliberate break keeps from compiling, each with a phrase of the changelog's
/// step for it. Empty this list after a release.
const EXCUSED: &[(&str, &str)] = &[];

/// The file in which a release lists its pages that have code.
const PAGES: &str = "examples/tests/docs.rs";

/// The examples that are parts of a program, and have no `main`.
const PARTS: [&str; 1] = ["examples/tests/readme.rs"];

pub(crate) fn check(context: &Context) -> Report {
    let workspace = &context.workspace;
    let folder = workspace.target.join("last-release");
    let library = folder.join("doctests.rs");

    let prepared = require_upgrade_steps(&workspace.root)
        .and_then(|()| unpack(&workspace.root, &folder))
        .and_then(|()| files::write(&library, &doctests(&folder)?));
    if prepared.is_err() {
        return Report::check(prepared);
    }

    let mut command = programs::cargo_test(context);
    command
        .arg("--doc")
        .env("RUSTDOC", workspace.root.join("xtask/last-release"))
        .env("LAST_RELEASE_DOCTESTS", library);
    programs::fail_if_empty(suites::cargo_tests(context, &mut command))
}

fn require_upgrade_steps(root: &Path) -> Result<(), String> {
    let changelog = files::read(&root.join("CHANGELOG.md"))?;
    let unreleased = changelog.split("\n## Release ").next().unwrap_or_default();

    match EXCUSED.iter().find(|(_, step)| !unreleased.contains(step)) {
        Some((file, step)) => Err(format!(
            "{file} is excused, but the changelog lacks {step:?}"
        )),
        None => Ok(()),
    }
}

fn unpack(root: &Path, folder: &Path) -> Result<(), String> {
    if folder.exists() {
        fs::remove_dir_all(folder).map_err(files::describe(folder))?;
    }
    fs::create_dir_all(folder).map_err(files::describe(folder))?;

    let archive = folder.join("release.tar");
    let mut git = Command::new("git");
    git.args(["archive", LAST, "--output"]).arg(&archive);
    process::output(git.current_dir(root), QUICK)
        .map_err(|why| format!("{why}\nThis step needs the history: `git fetch --unshallow`"))?;

    let mut tar = Command::new("tar");
    process::output(tar.arg("-xf").arg(archive).current_dir(folder), QUICK).map(drop)
}

/// Returns a library with one item for each page and example of the release in `folder`.
fn doctests(folder: &Path) -> Result<String, String> {
    let mut docs = Vec::new();

    let list = files::read(&folder.join(PAGES))?;
    let (_, list) = list.split_once("pages! {").ok_or("no list of pages")?;
    for line in list.lines().take_while(|line| *line != "}") {
        if let Some((_, page)) = line.trim_end_matches("\",").split_once("../../") {
            let text = files::read(&folder.join(page))?;
            docs.push((
                page.to_owned(),
                text.replace("```rust\n", "```rust,no_run\n"),
            ));
        }
    }

    for path in files::find(&folder.join("examples"), "rs") {
        let name = path.strip_prefix(folder).unwrap_or(&path).to_string_lossy();
        let is_program = !name.contains("/tests") && files::read(&path)?.contains("fn main(");
        if is_program || PARTS.contains(&&*name) {
            let test = format!("```no_run\n#[path = {path:?}]\nmod example;\nfn main() {{}}\n```");
            docs.push((name.into_owned(), test));
        }
    }

    docs.retain(|(file, _)| EXCUSED.iter().all(|(excused, _)| excused != file));
    let item = |(file, doc): &(String, String)| {
        let name = file.replace(['/', '.', '-'], "_");
        format!("#[doc = {doc:?}]\npub mod {name} {{}}\n")
    };
    Ok(docs.iter().map(item).collect())
}
