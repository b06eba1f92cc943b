//! The first lines of each single-file example name the crates that a copy of it needs.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const MANIFEST: &str = include_str!("../Cargo.toml");
const LOCK_FILE: &str = include_str!("../../Cargo.lock");

/// Returns the name and the text of each example that is one file.
fn examples() -> Vec<(String, String)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    let folders = [folder.to_owned(), folder.join("ported")];

    let mut examples = Vec::new();
    for entry in folders
        .iter()
        .flat_map(|folder| fs::read_dir(folder).unwrap())
    {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        if name.ends_with(".rs") && name != "tests.rs" {
            examples.push((name, fs::read_to_string(entry.path()).unwrap()));
        }
    }
    assert!(!examples.is_empty());
    examples
}

/// Returns each crate in the first lines, with the rest of its line.
fn named(example: &str) -> Vec<(&str, &str)> {
    let (_, block) = example.split_once("//! ```toml\n").unwrap_or_default();
    let (block, _) = block.split_once("//! ```\n").unwrap_or_default();
    block
        .lines()
        .map(|line| line.trim_start_matches("//! ").split_once(" = ").unwrap())
        .collect()
}

/// Returns the dependencies of this package with which a path in the code begins.
fn used(example: &str) -> BTreeSet<&'static str> {
    let is_in_path = |c: char| c.is_alphanumeric() || c == '_' || c == ':';
    let first_segments: BTreeSet<_> = example
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"))
        .flat_map(|line| line.split(|c| !is_in_path(c)))
        .filter_map(|path| path.split_once("::"))
        .map(|(first, _)| first.replace('_', "-"))
        .collect();
    assert!(
        !first_segments.contains("crate"),
        "a copy has no neighbours"
    );

    let (_, dependencies) = MANIFEST.split_once("\n[dependencies]\n").unwrap();
    dependencies
        .lines()
        .filter_map(|line| line.split([' ', '.']).next())
        .filter(|name| !name.is_empty() && first_segments.contains(&name.replace('_', "-")))
        .collect()
}

#[test]
fn an_example_names_exactly_the_crates_that_it_uses() {
    for (file, example) in examples() {
        let named: BTreeSet<_> = named(&example).into_iter().map(|(name, _)| name).collect();
        assert_eq!(named, used(&example), "{file}");
    }
}

#[test]
fn an_example_names_versions_that_the_workspace_has() {
    for (file, example) in examples() {
        for (name, source) in named(&example) {
            if source.starts_with("{ git = ") {
                continue;
            }

            let version = source.split('"').nth(1).unwrap();
            let entry = format!("name = \"{name}\"\nversion = \"{version}.");
            assert!(LOCK_FILE.contains(&entry), "{file}: {name} {version}");
        }
    }
}
