//! Takes the examples that each release's `main.rs` includes from git.
//!
//! Most releases have a whole copy of `examples/`, which takes a minute to compile and run. Only
//! the oldest and the newest copy are included, unless `SESSION_TEST_TIER` is `release`.
//!
//! Without the history, only these programs fail to compile: the quick tier builds the library.

#[path = "../data/src/history.rs"]
mod history;
#[allow(dead_code, reason = "the rest is for tests")]
#[path = "../../example/src/tier.rs"]
mod tier;

use std::collections::BTreeMap;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use tier::Tier;

/// The text before `RELEASE/FILE` in an `include!`.
const INCLUDED: &str = r#"env!("OUT_DIR"), "/"#;

/// Stands in for a copy that is left out.
const LEFT_OUT: &str = r#"
#[test]
#[ignore = "it is in a higher tier: build it with SESSION_TEST_TIER=release"]
fn examples() {}
"#;

/// The tests among the examples that need their own package: its manifests, or its binaries.
const PACKAGE_TESTS: [&str; 2] = ["mod copies;", "mod tenancy_nginx;"];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=tests");
    println!("cargo::rerun-if-env-changed={}", Tier::VARIABLE);
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("cargo sets OUT_DIR")?);
    let paths = included_paths()?;

    if let Err(why) = unpack(&paths, &out) {
        // Cargo runs this script again as long as a file that it watches is missing.
        println!("cargo::rerun-if-changed=missing-history");

        for file in paths.iter().map(|path| out.join(path)) {
            fs::create_dir_all(file.with_file_name(""))?;
            fs::write(file, format!("compile_error!({:?});", why.to_string()))?;
        }
    }
    Ok(())
}

/// Each `RELEASE/FILE` that a program includes.
fn included_paths() -> io::Result<Vec<String>> {
    let mut paths = Vec::new();
    for folder in Path::new("tests").read_dir()? {
        let main = folder?.path().join("main.rs");
        if !main.is_file() {
            continue;
        }

        for rest in fs::read_to_string(main)?.split(INCLUDED).skip(1) {
            paths.extend(rest.split('"').next().map(str::to_owned));
        }
    }
    Ok(paths)
}

/// Writes each `RELEASE/FILE` below `out`, with its modules.
fn unpack(paths: &[String], out: &Path) -> Result<(), Box<dyn Error>> {
    let mut copies = BTreeMap::<_, Vec<_>>::new();
    for path in paths {
        let (release, file) = path.split_once('/').ok_or("a release and a file")?;
        let (folder, _) = file.rsplit_once('/').ok_or("a file in a folder")?;
        // Tests have the programs above them as modules.
        let folder = folder.trim_end_matches("/tests");

        let commit = history::commit(release)?;
        let target = out.join(release);
        fs::create_dir_all(&target)?;
        history::unpack(&commit, folder, &target)?;

        if folder.starts_with("examples") {
            // Some tests compare their code with the manual's.
            history::unpack(&commit, "docs", &target)?;

            let copy = (ancestors(&commit)?, path);
            copies.entry(folder).or_default().push(copy);
        }
    }

    for file in paths.iter().map(|path| out.join(path)) {
        fs::write(&file, includable(&fs::read_to_string(&file)?))?;
    }

    mend_race(out)?;

    if Tier::current() == Some(Tier::Release) {
        return Ok(());
    }
    for copies in copies.values_mut() {
        copies.sort();
        if let [_oldest, intermediate @ .., _newest] = copies.as_slice() {
            for (_, path) in intermediate {
                fs::write(out.join(path), LEFT_OUT)?;
            }
        }
    }
    Ok(())
}

/// Gives Release 11's tests of `b2b` the yield that today's have, in `travel`. Without it, requests
/// that should be concurrent sometimes are not. The example and the assertions stay as they were.
fn mend_race(out: &Path) -> io::Result<()> {
    const APP: &str = "SPA,\n            )\n            .unwrap()";
    const YIELD: &str = ".layer(axum::middleware::map_request(async |request: Request<Body>| {
        tokio::task::yield_now().await;
        request
    }))";

    let file = out.join("fe9dd304/examples/b2b/tests.rs");
    let code = fs::read_to_string(&file)?;
    fs::write(file, code.replace(APP, &[APP, YIELD].concat()))
}

/// The length of a commit's history, which grows from one release to the next.
fn ancestors(commit: &str) -> Result<u32, Box<dyn Error>> {
    let count = history::output(&mut history::git(&["rev-list", "--count", commit]))?;
    Ok(count.trim().parse()?)
}

/// Blanks a file's own documentation and attributes, which `include!` does not accept, and the
/// [`PACKAGE_TESTS`].
fn includable(code: &str) -> String {
    let is_left_out = |line: &str| {
        line.starts_with("//!") || line.starts_with("#![") || PACKAGE_TESTS.contains(&line)
    };
    let lines = code
        .lines()
        .map(|line| if is_left_out(line) { "" } else { line });
    lines.collect::<Vec<_>>().join("\n")
}
