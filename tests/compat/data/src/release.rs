//! The code of a release, from git, and the programs that are built of it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::history::{self, root};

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
        let commit = history::commit(name)?;
        let folder = root().join("target/releases").join(name);
        let unpacked = folder.join("target/unpacked");
        if fs::read_to_string(&unpacked).is_ok_and(|before| before == commit) {
            return Ok(Self { folder });
        }
        fs::create_dir_all(folder.join("target")).map_err(|error| error.to_string())?;
        history::unpack(&commit, ".", &folder)?;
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

    /// Builds one of today's files as one more program of the release's demo, whose dependencies it
    /// shares.
    ///
    /// # Errors
    ///
    /// If it does not compile.
    pub fn build_file(&self, file: &Path) -> Result<PathBuf, String> {
        let name = file.file_stem().unwrap_or_default().to_string_lossy();
        let section = format!("\n[[bin]]\nname = {name:?}\npath = {file:?}\n");

        let path = self.folder.join("demo/Cargo.toml");
        let manifest = fs::read_to_string(&path).map_err(|error| error.to_string())?;
        if !manifest.contains(&section) {
            fs::write(path, manifest + &section).map_err(|error| error.to_string())?;
        }
        self.build("demo", &name)
    }
}
