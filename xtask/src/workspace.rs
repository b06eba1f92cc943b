//! This workspace, as `cargo metadata` describes it.

use std::env;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use cargo_metadata::{Metadata, MetadataCommand, Package};

/// This workspace and its packages.
#[derive(Debug)]
pub(crate) struct Workspace {
    metadata: Metadata,
    pub(crate) root: PathBuf,
    pub(crate) target: PathBuf,
}

impl Workspace {
    /// Asks cargo about the workspace this program was built from.
    ///
    /// # Errors
    ///
    /// When cargo cannot be run, or cannot make out the workspace.
    pub(crate) fn load() -> Result<Self, String> {
        let mut command = MetadataCommand::new();
        // Anywhere but in the root, the only default member is the package of the current folder.
        let root = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
        let metadata = command.no_deps().current_dir(root).exec();
        metadata.map(Self::new).map_err(|error| error.to_string())
    }

    fn new(metadata: Metadata) -> Self {
        Self {
            root: metadata.workspace_root.clone().into(),
            target: metadata.target_directory.clone().into(),
            metadata,
        }
    }

    /// The crates of this workspace.
    pub(crate) fn members(&self) -> impl Iterator<Item = &Package> {
        self.metadata.workspace_packages().into_iter()
    }

    /// Returns true for a crate that plain `cargo test` tests.
    pub(crate) fn is_default(&self, member: &Package) -> bool {
        let defaults = &self.metadata.workspace_default_members;
        defaults.contains(&member.id)
    }

    /// The crates that may be published.
    pub(crate) fn public(&self) -> impl Iterator<Item = &Package> {
        let members = self.members();
        members.filter(|member| member.publish.as_ref().is_none_or(|to| !to.is_empty()))
    }

    /// The folder of the tools that are installed for this checkout alone.
    pub(crate) fn tools(&self) -> PathBuf {
        self.target.join("tools")
    }

    /// Writes an empty application with these dependencies to `target/<name>`, and returns its
    /// manifest. Cargo prefers the versions of this workspace for it.
    ///
    /// # Errors
    ///
    /// When the files cannot be written.
    pub(crate) fn application(&self, name: &str, dependencies: &str) -> Result<PathBuf, String> {
        let folder = self.target.join(name);
        let manifest = folder.join("Cargo.toml");
        let text = format!(
            "[package]\nname = \"application\"\nedition = \"2024\"\n[workspace]\n\
             [lints.cargo]\nunused_dependencies = \"allow\"\n\
             [profile.dev]\ndebug = false\n[dependencies]\n{dependencies}"
        );
        fs::create_dir_all(folder.join("src"))
            .and_then(|()| fs::write(folder.join("src/lib.rs"), ""))
            .and_then(|()| fs::write(&manifest, text))
            .and_then(|()| fs::copy(self.root.join("Cargo.lock"), folder.join("Cargo.lock")))
            .map_err(|error| format!("{}: {error}", folder.display()))?;
        Ok(manifest)
    }

    /// A call to cargo, from the root, with our tools at hand.
    pub(crate) fn cargo(&self, args: &[&str]) -> Command {
        let packages = self
            .tools()
            .join("conda")
            .read_dir()
            .into_iter()
            .flatten()
            .flatten();
        // Servers in certain versions must not hide those of the machine.
        let subcommands =
            packages.filter(|found| found.file_name().as_encoded_bytes().starts_with(b"cargo-"));
        let path = env::var_os("PATH").unwrap_or_default();
        let folders = [self.tools().join("bin")]
            .into_iter()
            .chain(subcommands.map(|package| package.path().join("bin")))
            .chain(env::split_paths(&path));
        let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        command.args(args).current_dir(&self.root);
        if let Ok(path) = env::join_paths(folders) {
            command.env("PATH", path);
        }
        command
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use serde_json::json;

    use super::*;

    /// A package with a test program `http`, whose id is its name.
    pub(crate) fn package(name: &str, version: &str) -> Package {
        let package = json!({
            "id": name, "name": name, "version": version, "rust_version": "1.95",
            "manifest_path": format!("/checkout/{name}/Cargo.toml"), "dependencies": [], "features": {},
            "targets": [{ "name": "http", "kind": ["test"], "src_path": "tests/http.rs" }],
        });
        serde_json::from_value(package).expect("a package")
    }

    /// A workspace of two public crates, a tool, and one dependency.
    pub(crate) fn example() -> Workspace {
        let mut packages = ["app", "core", "tool", "dep"].map(|name| package(name, "0.1.0"));
        packages[2].publish = Some(Vec::new());
        let metadata = json!({
            "packages": packages,
            "workspace_members": ["app", "core", "tool"], "workspace_default_members": ["app"],
            "workspace_root": "/checkout", "target_directory": "/checkout/target", "version": 1,
        });
        let metadata = serde_json::from_str(&metadata.to_string());
        Workspace::new(metadata.expect("valid metadata"))
    }

    fn names<'a>(packages: impl IntoIterator<Item = &'a Package>) -> Vec<&'a str> {
        let packages = packages.into_iter();
        packages.map(|package| package.name.as_str()).collect()
    }

    #[test]
    fn members_are_public_unless_they_say_otherwise() {
        let workspace = example();
        assert_eq!(names(workspace.members()), ["app", "core", "tool"]);
        assert_eq!(names(workspace.public()), ["app", "core"]);
    }
}
