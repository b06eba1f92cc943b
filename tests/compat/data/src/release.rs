//! The code of a release, from git, and the programs that are built of it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The code of a release, below `target/releases`.
#[derive(Debug)]
pub struct Release {
    folder: PathBuf,
}

impl Release {
    /// Unpacks the commit or tag `name`, unless that was done before.
    ///
    /// # Errors
    ///
    /// If this clone does not have it.
    pub fn unpack(name: &str) -> Result<Self, String> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        if !name.starts_with(|first: char| first.is_ascii_alphanumeric())
            || !name.bytes().all(is_plain)
        {
            return Err(format!("{name:?} is no name of a release"));
        }
        let commit = output(git(&["rev-parse", "--verify", "--quiet"]).arg(format!("{name}^{{commit}}")))
            .map_err(|_| format!(
                "this clone does not have the release {name}: fetch the whole history, with `git fetch --unshallow --tags`"
            ))?;
        let folder = root().join("target/releases").join(name);
        let unpacked = folder.join("target/unpacked");
        if fs::read_to_string(&unpacked).is_ok_and(|before| before == commit) {
            return Ok(Self { folder });
        }
        fs::create_dir_all(folder.join("target")).map_err(|error| error.to_string())?;
        let mut packing = git(&["archive", commit.trim()])
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| format!("git: {error}"))?;
        let archive = packing.stdout.take().ok_or("git has no output")?;
        output(Command::new("tar").arg("-xC").arg(&folder).stdin(archive))?;
        let is_packed = packing.wait().is_ok_and(|status| status.success());
        if !is_packed {
            return Err(format!("git could not pack {name}"));
        }
        fs::write(unpacked, commit).map_err(|error| error.to_string())?;
        Ok(Self { folder })
    }

    /// The folder of the code.
    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Builds a program of a package, into a target folder that only this release uses. The first
    /// time takes minutes.
    ///
    /// # Errors
    ///
    /// If it does not compile.
    pub fn build(&self, package: &str, program: &str) -> Result<PathBuf, String> {
        let target = self.folder.join("target");
        let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
        let status = Command::new(cargo)
            .args(["build", "--locked", "--package", package, "--bin", program])
            .current_dir(&self.folder)
            .env("CARGO_TARGET_DIR", &target)
            .env("CARGO_PROFILE_DEV_DEBUG", "0")
            // Its lints are those of the compiler of its time.
            .env("RUSTFLAGS", "--cap-lints=warn")
            .env_remove("CARGO_ENCODED_RUSTFLAGS")
            .env_remove("RUSTC_WORKSPACE_WRAPPER")
            .status()
            .map_err(|error| format!("cargo: {error}"))?;
        if !status.success() {
            return Err(format!(
                "{program} of {} does not build",
                self.folder.display()
            ));
        }
        Ok(target.join("debug").join(program))
    }
}

/// The root of this repository.
#[must_use]
pub fn root() -> &'static Path {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.ancestors().nth(3).unwrap_or(package)
}

fn git(arguments: &[&str]) -> Command {
    let mut git = Command::new("git");
    git.args(arguments).current_dir(root());
    git
}

/// The output of a command.
///
/// # Errors
///
/// If it fails.
pub(crate) fn output(command: &mut Command) -> Result<String, String> {
    let ended = command.stderr(Stdio::inherit()).output();
    let ended = ended.map_err(|error| format!("{command:?}: {error}"))?;
    if !ended.status.success() {
        return Err(format!("{command:?}: {}", ended.status));
    }
    String::from_utf8(ended.stdout).map_err(|error| format!("{command:?}: {error}"))
}
