//! A copy of `accounts` passes its tests outside the workspace, and is safe as a release build.

#![cfg(unix)]

mod release_build;

use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use tokio::process::Command;

#[tokio::test]
async fn a_copy_of_the_folder_needs_only_the_address_of_our_crates() {
    let folder = TempDir::new().unwrap();
    let copy = copy_into(&folder).await;
    let target = Path::new(env!("CARGO_TARGET_TMPDIR")).join("accounts");
    run(cargo(&copy, &target).arg("test")).await;
}

async fn copy_into(folder: &TempDir) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let copy = folder.path().join("my-site");
    let example = root.join("examples/accounts");
    run(Command::new("cp").arg("-r").args([&example, &copy])).await;

    // Paths, because git would miss what is not yet committed.
    let manifest = fs::read_to_string(copy.join("Cargo.toml")).unwrap();
    let manifest: String = manifest
        .lines()
        .map(|line| with_path(line, root) + "\n")
        .collect();
    fs::write(copy.join("Cargo.toml"), manifest).unwrap();
    copy
}

fn cargo(copy: &Path, target: &Path) -> Command {
    let mut cargo = Command::new(env!("CARGO"));
    cargo
        .current_dir(copy)
        .env_remove("RUSTC_WORKSPACE_WRAPPER")
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .env("CARGO_TARGET_DIR", target);
    cargo
}

/// If this line of a manifest has one of our crates, points it to the checkout.
fn with_path(line: &str, root: &Path) -> String {
    match line.split_once(r#" = { git = ""#) {
        Some((name, rest)) => {
            let (_address, rest) = rest.split_once('"').unwrap();
            format!("{name} = {{ path = {:?}{rest}", root.join(name))
        }
        None => line.to_owned(),
    }
}

async fn run(command: &mut Command) {
    let output = command.output().await.unwrap();
    let text = [output.stdout, output.stderr].concat();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&text)
    );
}
