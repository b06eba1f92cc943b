//! Programs of servers: where they are, and the packages they come from.

use std::env;
use std::path::PathBuf;

/// Finds a program in these folders, or in those of `PATH`.
pub(crate) fn find(name: &str, folders: &[PathBuf]) -> Option<PathBuf> {
    // Servers run under a POSIX shell.
    if cfg!(windows) {
        return None;
    }

    let path = env::var_os("PATH").unwrap_or_default();
    let folders = folders.iter().cloned().chain(env::split_paths(&path));
    folders
        .chain(["/usr/sbin".into()])
        .map(|folder| folder.join(name))
        .find(|file| file.is_file())
}

/// Finds a program, or says how to get it. Tests install nothing.
pub(crate) fn program(name: &str, package: &str, folders: &[PathBuf]) -> Result<PathBuf, String> {
    find(name, folders).ok_or_else(|| {
        format!(
            "{name} is not on this machine (Debian's package is {package}): `cargo xtask test` \
             installs what its tier needs, or says how to"
        )
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_missing_program_is_named_with_its_package() {
        let why = super::program("no-such-server", "its-package", &[]).unwrap_err();
        assert!(why.contains("package is its-package"), "{why}");
    }
}
