//! This workspace, as `cargo metadata` describes it.

use std::collections::BTreeSet;
use std::env;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use cargo_metadata::{DependencyKind, Metadata, MetadataCommand, Package};

/// This workspace, its packages and those it depends on.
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
        let metadata = command.current_dir(env!("CARGO_MANIFEST_DIR")).exec();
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

    /// Those that may be published.
    pub(crate) fn public(&self) -> impl Iterator<Item = &Package> {
        let members = self.members();
        members.filter(|member| member.publish.as_ref().is_none_or(|to| !to.is_empty()))
    }

    /// All packages that a package is built of, but not those that only its tests need.
    pub(crate) fn tree(&self, package: &Package) -> Vec<&Package> {
        let mut found = BTreeSet::from([&package.id]);
        let mut next = vec![&package.id];
        while let Some(id) = next.pop() {
            let nodes = self.metadata.resolve.iter().flat_map(|it| &it.nodes);
            for edge in nodes
                .filter(|node| node.id == *id)
                .flat_map(|node| &node.deps)
            {
                let mut kinds = edge.dep_kinds.iter();
                let is_built = kinds.any(|it| it.kind != DependencyKind::Development);
                if is_built && found.insert(&edge.pkg) {
                    next.push(&edge.pkg);
                }
            }
        }
        let packages = self.metadata.packages.iter();
        packages.filter(|other| found.contains(&other.id)).collect()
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
        let packages = self.tools().join("conda").read_dir();
        let packages = packages.into_iter().flatten().flatten();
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
        let edge = |to, kind| json!({ "name": to, "pkg": to, "dep_kinds": [{ "kind": kind }] });
        let metadata = json!({
            "packages": packages,
            "resolve": { "nodes": [
                { "id": "app", "dependencies": [], "deps": [edge("core", "normal")] },
                { "id": "core", "dependencies": [], "deps": [edge("dep", "build"), edge("tool", "dev")] },
            ]},
            "workspace_members": ["app", "core", "tool"],
            "workspace_root": "/checkout", "target_directory": "/checkout/target", "version": 1,
        });
        let metadata = serde_json::from_str(&metadata.to_string());
        Workspace::new(metadata.expect("valid metadata"))
    }

    impl Workspace {
        /// The same workspace with another minimum Rust version for one package.
        pub(crate) fn with_rust_version(mut self, name: &str, version: Option<&str>) -> Self {
            let mut packages = self.metadata.packages.iter_mut();
            let package = packages.find(|it| it.name == name).expect("a package");
            package.rust_version = version.map(|it| it.parse().expect("a version"));
            self
        }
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

    #[test]
    fn what_only_tests_need_is_not_in_the_tree_of_a_package() {
        let workspace = example();
        let mut members = workspace.members();
        let app = members.next().expect("a member");
        assert_eq!(names(workspace.tree(app)), ["app", "core", "dep"]);
    }
}
