//! The examples of a release as a test program.

use std::path::Path;
use std::process::Command;

use serde::Deserialize;

use crate::steps::Context;
use crate::{files, process};

/// The package, and its folder, whose library is the README and the pages of `docs/`.
const PAGES: &str = "examples";

/// The tests of the programs in it, which have them as modules.
const TESTS: &str = "examples/tests/main.rs";

/// Git's patterns for these tests and programs.
const PROGRAMS: [&str; 8] = [
    "examples/*.rs",
    ":!examples/openid",
    ":!examples/passkeys",
    ":!examples/phone.rs",
    ":!examples/tests/accounts_*.rs",
    ":!examples/tests/django.rs",
    ":!examples/tests/docs.rs",
    ":!examples/tests/release_build",
];

/// The package of the OpenID examples, which has a `tests.rs` of its own.
const OPENID: &str = "examples/openid";

/// The stores of the guide "Write a store".
const STORES: &str = "tests/third-party/src";

/// Runs an example in a process of its own, as rustdoc does: some move to another folder, say.
const RUN: &str = r#"fn run<T: std::process::Termination>(test: &str, main: fn() -> T) {
    if std::env::var_os("RUNS_ONE_EXAMPLE").is_some() {
        assert_eq!(main().report(), std::process::ExitCode::SUCCESS);
        return;
    }
    let (_, name) = test.split_once("::").unwrap();
    let mut program = std::process::Command::new(std::env::current_exe().unwrap());
    program.args([name, "--exact", "--nocapture"]).env("RUNS_ONE_EXAMPLE", "1");
    let output = program.output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && text.contains("1 passed"), "{text}{errors}");
}

"#;

/// The examples of a crate, as rustdoc lists them.
#[derive(Deserialize)]
struct Examples {
    doctests: Vec<Example>,
}

#[derive(Deserialize)]
struct Example {
    file: String,
    line: u32,
    #[serde(rename = "doctest_attributes")]
    attributes: Attributes,
    #[serde(rename = "doctest_code")]
    code: Option<Code>,
}

#[derive(Deserialize)]
struct Attributes {
    no_run: bool,
    compile_fail: bool,
    ignore: serde_json::Value,
}

#[derive(Deserialize)]
struct Code {
    code: String,
    /// The lines around an example that is no whole program.
    wrapper: Option<Wrapper>,
}

#[derive(Deserialize)]
struct Wrapper {
    before: String,
    after: String,
}

/// The examples of the README, of `docs/` and of the comments of the published crates, each in a
/// module of its own, unless the `earlier` releases have it.
///
/// # Errors
///
/// When rustdoc fails.
pub(super) fn documentation(context: &Context, earlier: &str) -> Result<String, String> {
    let (mut examples, mut unreadable) = (Vec::new(), None);
    process::read(&mut super::rustdoc(context, &[PAGES], "doctest"), |line| {
        if !line.starts_with('{') {
            println!("{line}");
            return;
        }

        // No line break follows a crate's list, so the next crate's is on the same line.
        for list in serde_json::Deserializer::from_str(line).into_iter::<Examples>() {
            match list {
                Ok(found) => examples.extend(found.doctests),
                Err(error) => unreadable = Some(error),
            }
        }
    })?;
    if let Some(error) = unreadable {
        return Err(format!("cannot read rustdoc's list of examples: {error}"));
    }
    examples.sort_by(|one, other| (&one.file, one.line).cmp(&(&other.file, other.line)));
    let modules = examples
        .iter()
        .filter_map(|example| module(example, earlier));
    Ok(std::iter::once(RUN.to_owned()).chain(modules).collect())
}

fn module(example: &Example, earlier: &str) -> Option<String> {
    let attributes = &example.attributes;
    if attributes.compile_fail || attributes.ignore != "None" {
        return None;
    }
    let code = example.code.as_ref()?;
    let (before, after) = match &code.wrapper {
        Some(wrapper) => (wrapper.before.as_str(), wrapper.after.as_str()),
        None => ("", ""),
    };
    let test = if attributes.no_run {
        ""
    } else {
        "\n#[test]\nfn works() { super::run(concat!(module_path!(), \"::works\"), main); }"
    };
    let file = example.file.trim_start_matches("examples/tests/../../");
    let name = file
        .to_lowercase()
        .replace(|c: char| !c.is_alphanumeric(), "_");
    let (line, code) = (example.line, &code.code);
    let body = format!("{{\n{before}{code}{after}{test}\n}}\n\n");
    (!earlier.contains(&body)).then(|| format!("mod {name}_{line} {body}"))
}

/// The root of the test program. It includes from git what none of the `earlier` releases has
/// unchanged: the programs of `examples/` with their tests, and each of the guide's stores.
///
/// # Errors
///
/// When git fails, or the stores cannot be listed.
pub(super) fn main(root: &Path, release: &str, earlier: &[String]) -> Result<String, String> {
    let include =
        |path: &str| format!(r#"include!(concat!(env!("OUT_DIR"), "/{release}/{path}"));"#);
    let mut main = format!(
        "// The examples that {release} showed. If one fails, programs of users fail, too: do not edit it.
#![allow(warnings, clippy::all)]

mod documentation;
"
    );

    if is_new(root, &PROGRAMS, earlier)? {
        main += &format!("\n{}\n", include(TESTS));
    }

    if is_new(root, &[OPENID], earlier)? {
        let tests = include(&format!("{OPENID}/tests.rs"));
        main += &format!("\nmod openid {{\n    {tests}\n}}\n");
    }

    let stores = root.join(STORES);
    for file in files::all(&stores).map_err(files::describe(&stores))? {
        let name = file.file_stem().unwrap_or_default().to_string_lossy();
        let path = format!("{STORES}/{name}.rs");
        if name != "lib" && is_new(root, &[&path], earlier)? {
            main += &format!("\npub mod {name} {{\n    {}\n}}\n", include(&path));
        }
    }
    Ok(main)
}

/// Returns true unless one of the `earlier` releases has all these paths as they are checked out.
fn is_new(root: &Path, paths: &[&str], earlier: &[String]) -> Result<bool, String> {
    for release in earlier {
        let mut diff = Command::new("git");
        diff.args(["diff", "--name-only", release, "--"])
            .args(paths);
        if process::output(diff.current_dir(root), super::QUICK)?.is_empty() {
            return Ok(false);
        }
    }
    Ok(true)
}
