//! The example as its users have it: a copy outside the workspace.

#![cfg(unix)]

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

#[test]
fn a_copy_of_the_folder_needs_only_the_address_of_our_crates() {
    let example = env!("CARGO_MANIFEST_DIR");
    let folder = TempDir::new().unwrap();
    let copy = folder.path().join("my-site");
    run(Command::new("cp").args(["-r", example]).arg(&copy));

    // Paths, because git would miss what is not yet committed.
    let manifest = fs::read_to_string(copy.join("Cargo.toml")).unwrap();
    let manifest = manifest.replace("../../", &format!("{example}/../../"));
    fs::write(copy.join("Cargo.toml"), manifest).unwrap();

    let target = Path::new(env!("CARGO_TARGET_TMPDIR")).join("passkeys");
    run(Command::new(env!("CARGO"))
        .arg("build")
        .current_dir(&copy)
        .env_remove("RUSTC_WORKSPACE_WRAPPER")
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .env("CARGO_TARGET_DIR", target));
}

fn run(command: &mut Command) {
    let output = command.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
}
