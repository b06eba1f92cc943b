//! Cuts the code out of the manual's pages, so that the tests use the very text that people copy.
//!
//! The first block under "Vite" in `docs/frameworks/front-ends.md` becomes `front-ends/vite-1.js`,
//! for `recipe!` or `script!`. A block that no test names fails the build.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

const PAGES: [&str; 3] = ["front-ends", "leptos", "other-frameworks"];

/// Fragments for crates that this package does not depend on.
const UNTESTED: [&str; 2] = ["front-ends/aide-1.rs", "front-ends/utoipa-1.rs"];

fn main() -> io::Result<()> {
    // A block that has left its page must not live on from an earlier build.
    let out = PathBuf::from(env::var_os("OUT_DIR").unwrap());
    fs::remove_dir_all(&out)?;

    let tests = read_all("tests")? + &read_all("src/bin")?;
    for page in PAGES {
        let path = format!("../../docs/frameworks/{page}.md");
        println!("cargo::rerun-if-changed={path}");
        fs::create_dir_all(out.join(page))?;

        for (name, code) in blocks(&fs::read_to_string(path)?) {
            let name = format!("{page}/{name}");
            let is_known = tests.contains(&name) || UNTESTED.contains(&name.as_str());
            assert!(is_known, "no test uses {name}");
            fs::write(out.join(name), code)?;
        }
    }
    Ok(())
}

fn read_all(folder: impl AsRef<Path>) -> io::Result<String> {
    fs::read_dir(folder)?
        .map(|entry| fs::read_to_string(entry?.path()))
        .collect()
}

/// Returns the file name and the text of each block of code, except manifests.
fn blocks(page: &str) -> Vec<(String, String)> {
    let mut blocks = Vec::new();
    let mut section = String::new();
    let mut number = 0;

    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        if line.starts_with('#') {
            let title = line.trim_start_matches(['#', ' ']);
            section = title.to_lowercase().replace(' ', "-");
            number = 0;
        } else if let Some(language) = line.strip_prefix("```") {
            let code: Vec<_> = lines.by_ref().take_while(|line| *line != "```").collect();
            number += 1;
            if language != "toml" {
                blocks.push((
                    format!("{section}-{number}.{language}"),
                    code.join("\n") + "\n",
                ));
            }
        }
    }
    blocks
}
