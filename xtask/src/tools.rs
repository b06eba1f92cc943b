//! The programs that the steps need, and how to get those that are not there.

mod install;
mod remedy;

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::Duration;

pub(crate) use self::install::is_root;
use self::install::{
    conda_folder, install_conda, install_crate, install_packages, install_python, python_folder,
};
use crate::process;
use crate::workspace::Workspace;

/// A program that a step needs.
#[derive(Debug)]
pub(crate) struct Tool {
    pub(crate) name: &'static str,
    /// The names of the program, the preferred one first. A module is named by its file.
    programs: &'static [&'static str],
    /// Where to get it, tried in turn.
    sources: &'static [Source],
}

/// Where a program comes from. Only Debian's packages are installed on the machine, all others in
/// this checkout.
#[derive(Debug)]
enum Source {
    /// The Debian package of the tool's name.
    Debian,
    /// This package of conda-forge.
    Conda(&'static str),
    /// This package of PyPI, with one more argument for pip.
    Python(&'static str, &'static str),
    /// The crate of the tool's name in this version, compiled.
    Crate(&'static str),
}

/// Licences, dependency edges, sources, advisories.
pub(crate) const CARGO_DENY: Tool = Tool {
    name: "cargo-deny",
    programs: &["cargo-deny"],
    sources: &[Source::Conda("cargo-deny=0.19"), Source::Crate("0.20.2")],
};

/// Checks the workflows of GitHub.
pub(crate) const ACTIONLINT: Tool = Tool {
    name: "actionlint",
    programs: &["actionlint"],
    sources: &[Source::Conda("actionlint=1.7")],
};

/// Every feature alone.
pub(crate) const CARGO_HACK: Tool = Tool {
    name: "cargo-hack",
    programs: &["cargo-hack"],
    sources: &[Source::Crate("0.6.45")],
};

/// A cookie jar that nobody here wrote.
pub(crate) const CURL: Tool = Tool::debian("curl", &["curl"]);

/// A compiler for libFuzzer.
pub(crate) const CXX: Tool = Tool::debian("g++", &["c++"]);

/// A load balancer in front of several servers.
pub(crate) const HAPROXY: Tool = Tool::debian("haproxy", &["haproxy"]);

/// Another load balancer.
pub(crate) const NGINX: Tool = Tool::debian("nginx", &["nginx"]);

/// A browser, for its cookie jar too.
pub(crate) const CHROMIUM: Tool = Tool::debian(
    "chromium",
    &["chromium", "chromium-browser", "google-chrome"],
);

/// Another browser.
pub(crate) const FIREFOX: Tool = Tool::debian("firefox-esr", &["firefox-esr", "firefox"]);

/// The engine of Safari, with its driver.
pub(crate) const WEBKIT: Tool = Tool::debian("webkit2gtk-driver", &["WebKitWebDriver"]);

/// A display for [`WEBKIT`].
pub(crate) const XVFB: Tool = Tool::debian("xvfb", &["Xvfb"]);

/// htmx 2 and 4, as pages load them.
pub(crate) const HTMX: Tool = Tool {
    name: "django-htmx",
    programs: &["django_htmx/__init__.py"],
    sources: &[Source::Python("django-htmx==1.29.0", "--no-deps")],
};

/// An OpenID provider. Its sign-in fails with the newest Authlib.
pub(crate) const OPENID_SERVER: Tool = Tool {
    name: "oidc-provider-mock",
    programs: &["bin/oidc-provider-mock"],
    sources: &[Source::Python("oidc-provider-mock==0.3.4", "authlib<1.7")],
};

/// A legacy application to move in from.
pub(crate) const DJANGO: Tool = Tool::debian("python3-django", &["django/__init__.py"]);

/// Lints Python.
pub(crate) const PYFLAKES: Tool = Tool::debian("pyflakes3", &["pyflakes3", "pyflakes"]);

/// Runs the manual's JavaScript.
pub(crate) const NODE: Tool = Tool::debian("nodejs", &["node"]);

/// Stands in for Vite, whose proxy takes the options of this library.
pub(crate) const NODE_HTTP_PROXY: Tool = Tool::debian("node-http-proxy", &["http-proxy/index.js"]);

/// Tokens as others make and check them.
pub(crate) const JOSE: Tool = Tool::debian("jose", &["jose"]);

/// Keys as people make them.
pub(crate) const OPENSSL: Tool = Tool::debian("openssl", &["openssl"]);

/// Signals for the servers that tests start.
pub(crate) const KILL: Tool = Tool::debian("procps", &["kill"]);

/// The installer of PyPI's packages.
const PIP: Tool = Tool::debian("python3-pip", &["pip3", "pip"]);

/// Tokens in Python.
pub(crate) const PYJWT: Tool = Tool::debian("python3-jwt", &["jwt/__init__.py"]);

/// An OAuth client.
pub(crate) const AUTHLIB: Tool = Tool::debian("python3-authlib", &["authlib/__init__.py"]);

/// Another OAuth client.
pub(crate) const OAUTHLIB: Tool = Tool::debian(
    "python3-requests-oauthlib",
    &["requests_oauthlib/__init__.py"],
);

/// Keys for [`PYJWT`].
pub(crate) const PYTHON_CRYPTOGRAPHY: Tool =
    Tool::debian("python3-cryptography", &["cryptography/__init__.py"]);

/// A server for the Redis store.
pub(crate) const REDIS: Tool = Tool::debian("redis-server", &["redis-server"]);

/// A server for the MySQL store.
pub(crate) const MARIADB: Tool = Tool::debian("mariadb-server", &["mariadbd"]);

/// A pooler in front of PostgreSQL.
pub(crate) const PGBOUNCER: Tool = Tool::debian("pgbouncer", &["pgbouncer"]);

/// Compose, for the files of `docs/containers`.
pub(crate) const COMPOSE: Tool = Tool::debian("docker-compose", &["docker-compose"]);

/// A server for the PostgreSQL store.
pub(crate) const POSTGRES: Tool = Tool::debian("postgresql", &["postgres"]);

/// A server for the Redis store that has `SET … IFEQ`.
pub(crate) const VALKEY: Tool = Tool {
    name: "Valkey 9.1",
    programs: &["valkey-server"],
    sources: &[Source::Conda("valkey-server=9.1")],
};

/// The Redis of the benchmarks.
pub(crate) const NEWEST_REDIS: Tool = Tool {
    name: "Redis 8.8",
    programs: &["redis-server"],
    sources: &[Source::Conda("redis-server=8.8")],
};

/// Other servers for the Redis store, which Debian does not have.
pub(crate) const OTHER_REDIS: [Tool; 3] = [
    VALKEY,
    Tool {
        name: "Redis 6.2",
        programs: &["redis-server"],
        sources: &[Source::Conda("redis-server=6.2")],
    },
    NEWEST_REDIS,
];

/// Other servers for the MySQL store than Debian's MariaDB: the oldest and the newest that it
/// supports.
pub(crate) const OTHER_MYSQL: [Tool; 2] = [
    Tool {
        name: "MySQL 8.0",
        programs: &["mysqld"],
        sources: &[Source::Conda("mysql-server=8.0")],
    },
    Tool {
        name: "MySQL 9.6",
        programs: &["mysqld"],
        sources: &[Source::Conda("mysql-server=9.6")],
    },
];

/// Networks of their own for the nodes of a cluster.
pub(crate) const IP: Tool = Tool::debian("iproute2", &["ip"]);

/// Lost packets in these networks.
pub(crate) const IPTABLES: Tool = Tool::debian("iptables", &["iptables"]);

/// Evaluates alerting rules.
pub(crate) const PROMTOOL: Tool = Tool::debian("prometheus", &["promtool"]);

/// Counts instructions.
pub(crate) const VALGRIND: Tool = Tool::debian("valgrind", &["valgrind"]);

impl Tool {
    /// The tool that the Debian package of this name installs.
    const fn debian(name: &'static str, programs: &'static [&'static str]) -> Self {
        Self {
            name,
            programs,
            sources: &[Source::Debian],
        }
    }

    /// Returns the path of the tool, after installing it if it is missing.
    ///
    /// # Errors
    ///
    /// When it could not be installed.
    pub(crate) fn ensure(&self, workspace: &Workspace) -> Result<PathBuf, String> {
        let folders = self.folders(workspace);
        if let Some(found) = find(self.programs, &folders) {
            return Ok(found);
        }
        let mut plan = Vec::new();
        let mut obstacles = Vec::new();
        for source in self.sources {
            match source.install(self.name, workspace) {
                Ok(commands) => plan.extend(commands),
                Err(why) => obstacles.push(why),
            }
        }
        if plan.is_empty() {
            return Err(format!(
                "{} is missing: {}",
                self.name,
                obstacles.join("; ")
            ));
        }
        // Steps run side by side, but a second apt-get would fail.
        static INSTALLING: Mutex<()> = Mutex::new(());
        let _guard = INSTALLING.lock().unwrap_or_else(PoisonError::into_inner);
        println!("{} is not on this machine. Installing it:", self.name);
        for command in &mut plan {
            println!("    {}", process::shown(command));
            // The program's presence decides: an old list of packages, say, may well do.
            if let Err(error) = process::show(command) {
                println!("{}: {error}", process::shown(command));
            }
            if let Some(found) = find(self.programs, &folders) {
                return Ok(found);
            }
        }
        Err(format!("{} could not be installed", self.name))
    }

    /// The folders in which it may be: a program in a certain version is looked for in that
    /// version's own.
    fn folders(&self, workspace: &Workspace) -> Vec<PathBuf> {
        let own = self.sources.iter().filter_map(|source| match source {
            Source::Conda(package) => Some(conda_folder(workspace, package).join("bin")),
            Source::Python(package, _) => Some(python_folder(workspace, package)),
            Source::Debian | Source::Crate(_) => None,
        });
        match self.sources {
            [Source::Conda(_)] => own.collect(),
            _ => own.chain(machine_folders(workspace)).collect(),
        }
    }
}

impl Source {
    /// The commands that install the tool of this name, or what is missing for them.
    fn install(&self, name: &str, workspace: &Workspace) -> Result<Vec<Command>, String> {
        let folders = machine_folders(workspace);
        match self {
            Self::Debian => install_packages(&[name], is_root(), &folders),
            Self::Conda(package) => {
                let folder = conda_folder(workspace, package);
                Ok(vec![install_conda(&conda(workspace)?, &folder, &[package])])
            }
            Self::Python(package, argument) => {
                let pip = PIP.ensure(workspace)?;
                Ok(vec![install_python(workspace, package, argument, &pip)])
            }
            Self::Crate(version) => Ok(vec![install_crate(workspace, name, version)]),
        }
    }
}

/// Installs those of Debian's tools that are missing with one `apt-get`, which is faster than one
/// for each. If that fails, [`Tool::ensure`] tries again, and says what is wrong.
pub(crate) fn install_together<'a>(tools: impl Iterator<Item = &'a Tool>, workspace: &Workspace) {
    let folders = machine_folders(workspace);
    let missing: Vec<_> = tools
        .filter(|tool| matches!(tool.sources, [Source::Debian]))
        .filter(|tool| find(tool.programs, &folders).is_none())
        .map(|tool| tool.name)
        .collect();
    if missing.is_empty() {
        return;
    }

    for mut command in install_packages(&missing, is_root(), &folders).unwrap_or_default() {
        println!("{}", process::shown(&command));
        let _ = process::show(&mut command);
    }
}

/// A call to the cargo of another version of Rust, which has the standard library of these targets
/// besides this machine's. It is installed from conda-forge if it is missing.
///
/// # Errors
///
/// When it could not be installed.
pub(crate) fn cargo_of(
    workspace: &Workspace,
    version: &str,
    targets: &[&str],
) -> Result<Command, String> {
    let folder = conda_folder(workspace, &format!("rust-{version}"));
    let has_target = |target: &&str| folder.join("lib/rustlib").join(target).exists();

    if !folder.join("bin/cargo").exists() || !targets.iter().all(has_target) {
        let host = process::output(
            Command::new("rustc").args(["--print", "host-tuple"]),
            Duration::from_secs(30),
        )?;
        let mut packages = vec![format!("rust={version}")];
        for target in targets.iter().chain([&host.trim()]) {
            packages.push(format!("rust-std-{target}={version}"));
        }

        // The machine's own C compiler will do.
        process::show(install_conda(&conda(workspace)?, &folder, &packages).arg("--no-deps"))
            .map_err(|why| format!("Rust {version} could not be installed: {why}"))?;
    }

    let mut cargo = Command::new(folder.join("bin/cargo"));
    cargo
        .env("RUSTC", folder.join("bin/rustc"))
        .current_dir(&workspace.root);
    Ok(cargo)
}

fn conda(workspace: &Workspace) -> Result<PathBuf, &'static str> {
    find(
        &["micromamba", "mamba", "conda"],
        &machine_folders(workspace),
    )
    .ok_or("neither micromamba, mamba nor conda is there to install it")
}

/// The folders in which this machine's programs are looked for.
fn machine_folders(workspace: &Workspace) -> Vec<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    std::iter::once(workspace.tools().join("bin"))
        .chain(env::split_paths(&path))
        // Administrators' programs, which not every `PATH` has.
        .chain([PathBuf::from("/usr/sbin")])
        .chain(postgres_folders(Path::new("/usr/lib/postgresql")))
        .chain([PathBuf::from("/usr/lib/python3/dist-packages")])
        .chain(PYTHON_FOLDERS.iter().cloned())
        .chain([PathBuf::from("/usr/share/nodejs")])
        .collect()
}

/// The folders in which the system's Python looks for modules.
static PYTHON_FOLDERS: LazyLock<Vec<PathBuf>> = LazyLock::new(|| {
    let program = if cfg!(target_os = "linux") {
        "/usr/bin/python3"
    } else {
        "python3"
    };
    let mut python = Command::new(program);
    python.args(["-c", "import sys; print(*sys.path[1:], sep='\\n')"]);

    let folders = process::output(&mut python, Duration::from_secs(30));
    folders
        .unwrap_or_default()
        .lines()
        .map(PathBuf::from)
        .collect()
});

/// Debian's folders for the programs of Postgres, the newest version first.
fn postgres_folders(home: &Path) -> Vec<PathBuf> {
    let mut versions: Vec<(u32, PathBuf)> = home
        .read_dir()
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|entry| {
            let version = entry.file_name().to_str()?.parse().ok()?;
            Some((version, entry.path().join("bin")))
        })
        .collect();
    versions.sort();
    versions.into_iter().rev().map(|(_, path)| path).collect()
}

fn find(programs: &[&str], folders: &[PathBuf]) -> Option<PathBuf> {
    programs
        .iter()
        .flat_map(|program| folders.iter().map(move |folder| folder.join(program)))
        .find(|file| is_executable(file) || is_module(file))
}

fn is_module(file: &Path) -> bool {
    file.extension()
        .is_some_and(|extension| extension == "py" || extension == "js")
        && file.is_file()
}

#[cfg(windows)]
fn is_executable(file: &Path) -> bool {
    file.with_extension("exe").is_file()
}

#[cfg(unix)]
fn is_executable(file: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt as _;

    file.metadata()
        .is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;
    use crate::workspace::tests::example;

    #[test]
    fn the_preferred_name_wins_over_the_first_folder() {
        let scratch = env::temp_dir().join(format!("find-{}", std::process::id()));
        let folders = [scratch.join("one"), scratch.join("two")];
        for (folder, name, mode) in [
            (&folders[0], "other", 0o755),
            (&folders[0], "best", 0o644),
            (&folders[1], "best", 0o755),
        ] {
            std::fs::create_dir_all(folder).expect("folder");
            let file = folder.join(name);
            std::fs::write(&file, "").expect("file");
            std::fs::set_permissions(&file, std::fs::Permissions::from_mode(mode)).expect("mode");
        }
        assert_eq!(
            find(&["best", "other"], &folders),
            Some(folders[1].join("best"))
        );
        assert_eq!(
            find(&["absent", "other"], &folders),
            Some(folders[0].join("other"))
        );
        assert_eq!(find(&["absent"], &folders), None);
        std::fs::remove_dir_all(scratch).expect("removed");
    }

    #[test]
    fn a_crate_is_installed_in_the_pinned_version_into_the_checkout() {
        let command = process::shown(&install_crate(&example(), "cargo-deny", "0.20.2"));
        assert_eq!(
            command,
            "cargo install --locked --debug --version 0.20.2 --root /checkout/target/tools cargo-deny"
        );
    }

    #[test]
    fn a_server_of_conda_forge_is_installed_into_the_checkout_alone() {
        let folder = conda_folder(&example(), "redis-server=6.2");
        let install = install_conda(Path::new("micromamba"), &folder, &["redis-server=6.2"]);
        let command = process::shown(&install);
        assert!(command.starts_with("micromamba create "), "{command}");
        let folder = "/checkout/target/tools/conda/redis-server=6.2";
        assert!(
            command.ends_with(&format!(" --prefix {folder} redis-server=6.2")),
            "{command}"
        );
    }

    #[test]
    fn a_package_of_pypi_is_installed_into_the_checkout_alone() {
        let pip = Path::new("pip3");
        let install = install_python(&example(), "django-htmx==1.29.0", "--no-deps", pip);
        assert_eq!(
            process::shown(&install),
            "pip3 install --quiet --no-deps django-htmx==1.29.0 --target \
             /checkout/target/tools/python/django-htmx==1.29.0"
        );
    }
}
