//! `docs/reference/api.md` lists every Cargo feature and every visible method of a session, and
//! nothing else.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

const PAGE: &str = include_str!("../../docs/reference/api.md");
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

#[test]
fn the_page_lists_the_methods_of_a_session() {
    for (heading, folder, type_name) in [
        ("Session methods", "session-core/src", "SessionHandle"),
        ("Methods of `SignedIn`", "session-http/src", "Member"),
    ] {
        let listed = rows(heading)
            .iter()
            .flat_map(|cells| code_spans(cells[0]))
            .map(|call| call.split('(').next().unwrap().to_owned())
            .collect();

        let offered = sources(&Path::new(ROOT).join(folder))
            .iter()
            .flat_map(|source| visible_methods(source, type_name))
            .collect();
        assert_listed(&listed, &offered);
    }
}

#[test]
fn the_page_lists_the_features_of_each_crate() {
    let mut listed = BTreeSet::new();
    for cells in rows("Cargo features") {
        let is_default = cells[1].ends_with("(default)");
        for package in code_spans(cells[0]) {
            let features = code_spans(cells[1]);
            listed.extend(features.map(|feature| describe(package, feature, is_default)));
        }
    }

    assert_listed(&listed, &published_features());
}

#[track_caller]
fn assert_listed(listed: &BTreeSet<String>, offered: &BTreeSet<String>) {
    let missing: Vec<_> = offered.difference(listed).collect();
    let stale: Vec<_> = listed.difference(offered).collect();
    assert!(
        missing.is_empty() && stale.is_empty(),
        "docs/reference/api.md lacks {missing:?}, and should not list {stale:?}"
    );
}

/// The cells of each table row in a section, without the tables' headers.
fn rows(heading: &str) -> Vec<Vec<&'static str>> {
    let (_, rest) = PAGE.split_once(&format!("\n## {heading}\n")).unwrap();
    let section = rest.split("\n## ").next().unwrap();
    section
        .lines()
        .filter(|line| line.starts_with("| `"))
        .map(|line| line.split(" | ").collect())
        .collect()
}

fn code_spans(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// The text of each Rust file below a folder.
fn sources(folder: &Path) -> Vec<String> {
    let mut texts = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            texts.extend(sources(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            texts.push(fs::read_to_string(path).unwrap());
        }
    }
    texts
}

/// The methods of a type that its API reference shows. This relies on rustfmt's layout, because
/// asking rustdoc would compile the crate again.
fn visible_methods(source: &str, type_name: &str) -> Vec<String> {
    let mut methods = Vec::new();
    let mut is_inside = false;
    let mut is_hidden = false;

    for line in source.lines() {
        if line.starts_with("impl") {
            is_inside = line.split([' ', '<']).any(|word| word == type_name);
        }
        if !is_inside {
            continue;
        }

        if line == "    #[doc(hidden)]" {
            is_hidden = true;
        } else if line == "    }" {
            is_hidden = false;
        } else if line.starts_with("    pub ")
            && !is_hidden
            && let Some((_, signature)) = line.split_once(" fn ")
        {
            methods.push(signature.split(['(', '<']).next().unwrap().to_owned());
        }
    }
    methods
}

fn published_features() -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--offline", "--format-version=1"])
        .current_dir(ROOT)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();

    // `publish = false` shows as an empty list of registries.
    let packages = metadata["packages"].as_array().unwrap().iter();
    let published = packages.filter(|package| package["publish"].is_null());

    let mut described = BTreeSet::new();
    for package in published {
        let name = package["name"].as_str().unwrap();
        let mut features = package["features"].as_object().unwrap().clone();
        let defaults = features.remove("default").unwrap_or_default();
        let defaults = defaults.as_array().map_or(&[][..], Vec::as_slice);

        for feature in features.keys() {
            let is_default = defaults.iter().any(|default| default == feature);
            described.insert(describe(name, feature, is_default));
        }
    }
    described
}

fn describe(package: &str, feature: &str, is_default: bool) -> String {
    let mark = if is_default { " (default)" } else { "" };
    format!("{package}/{feature}{mark}")
}
