//! The store of the shared-storage deployment: a database server of its own, or a file.

use std::ffi::OsStr;
use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use session_core::store::SharedStore;
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio::sync::OnceCell;
use tokio::time::timeout;

use super::process::spawn;
use crate::api::provoke::Stored;
use crate::stores;
use crate::tokens::random_secret;

/// The programs that are looked for.
const PROGRAMS: [&str; 2] = ["valkey-server", "redis-server"];
/// The scheme of the store that servers cannot share.
const MEMORY: &str = "memory";
/// The ports that are tried. Systems give outgoing connections higher ones, so a killed server
/// finds its port free.
const PORTS: std::ops::Range<u16> = 20_000..30_000;
/// The name of the program's configuration in its folder.
const CONFIG: &str = "storage.conf";
/// The timeout for a program to end.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Runs a program until the standard input ends, which also happens when the lab is killed.
const UNTIL_INPUT_ENDS: &str = r#""$@" & read -r line; kill -9 $!; wait"#;
/// Removes a folder when the standard input ends.
#[cfg(unix)]
const REMOVE_WHEN_INPUT_ENDS: &str = r#"read -r line; command -p rm -rf -- "$1""#;

/// The storage.
#[derive(Debug)]
pub(super) struct Storage {
    pub(super) view: Arc<StorageView>,
    /// The folder with its data, which is removed with the storage.
    folder: Option<Folder>,
    /// The shell that runs the program.
    shell: Option<Child>,
}

/// The storage as the lab itself sees it, whether or not a server runs.
#[derive(Debug)]
pub(super) struct StorageView {
    /// The name that the page shows.
    pub(super) name: String,
    /// The URL for the servers.
    pub(super) url: String,
    /// The reason why the lab cannot kill the storage, if it cannot.
    pub(super) note: Option<&'static str>,
    /// For a storage that is a file, and so has no process to kill: a second file, which cuts the
    /// servers off from the storage while it exists.
    pub(super) outage_marker: Option<PathBuf>,
    store: OnceCell<SharedStore>,
}

impl StorageView {
    fn new(name: &str, url: String, note: Option<&'static str>) -> Self {
        Self {
            name: name.to_owned(),
            url,
            note,
            outage_marker: None,
            store: OnceCell::new(),
        }
    }

    /// Returns `true` for the file that stands in for a store server.
    pub(super) const fn is_file(&self) -> bool {
        self.outage_marker.is_some()
    }

    /// Returns `false` if each server opens a store of its own at this URL.
    pub(super) fn is_shared(&self) -> bool {
        !self.name.eq_ignore_ascii_case(MEMORY)
    }

    /// Returns the lab's own connection to the storage.
    ///
    /// # Errors
    ///
    /// A message that names the mistake in the URL, or the problem with its server.
    pub(super) async fn open(&self) -> Result<&SharedStore, String> {
        // Boxed, because the future is large.
        let open = async || Ok(Box::pin(stores::open(&self.url, Some("lab"))).await?.store);
        self.store.get_or_try_init(open).await
    }

    /// Returns the sessions in the storage, if it responds.
    pub(super) async fn sessions(&self) -> Option<Vec<Stored>> {
        Stored::all(self.open().await.ok()?).await.ok()
    }
}

/// A temporary folder that is removed however the lab ends.
#[derive(Debug)]
struct Folder {
    directory: TempDir,
    /// The shell that removes it if the lab is killed, or its terminal is closed.
    #[cfg(unix)]
    _remover: Child,
}

impl Folder {
    fn create() -> Result<Self, String> {
        let mut builder = tempfile::Builder::new();
        builder.prefix("demo-lab-");
        // Nobody else on this machine may read the password and the sessions.
        #[cfg(unix)]
        builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
        let directory = builder
            .tempdir()
            .map_err(|error| format!("cannot create a temporary folder: {error}"))?;

        Ok(Self {
            #[cfg(unix)]
            _remover: shell(REMOVE_WHEN_INPUT_ENDS, &[directory.path().as_os_str()])?,
            directory,
        })
    }

    fn path(&self) -> &Path {
        self.directory.path()
    }
}

impl Storage {
    /// Chooses the storage: that of `url` if there is one, otherwise Valkey or Redis if it is
    /// installed, otherwise a file.
    ///
    /// # Errors
    ///
    /// A message that says which file cannot be written.
    pub(super) fn find(url: Option<String>) -> Result<Self, String> {
        if let Some(url) = url {
            let name = url.split(':').next().unwrap_or_default();
            let note = if name.eq_ignore_ascii_case(MEMORY) {
                "With --storage memory: there is no storage: the servers share nothing."
            } else {
                "The lab did not start this storage, so it does not kill it."
            };
            return Ok(Self {
                view: Arc::new(StorageView::new(name, url.clone(), Some(note))),
                folder: None,
                shell: None,
            });
        }
        let folder = Folder::create()?;

        // The program runs under a POSIX shell.
        match PROGRAMS
            .into_iter()
            .find(|program| cfg!(unix) && is_installed(program))
        {
            Some(program) => Self::program(program, folder),
            None => Ok(Self::file(folder)),
        }
    }

    fn file(folder: Folder) -> Self {
        let url = format!("sqlite:{}", folder.path().join("sessions.db").display());
        Self {
            view: Arc::new(StorageView {
                outage_marker: Some(folder.path().join("outage")),
                ..StorageView::new("one file (SQLite)", url, None)
            }),
            folder: Some(folder),
            shell: None,
        }
    }

    fn program(program: &str, folder: Folder) -> Result<Self, String> {
        let port = free_port().ok_or("no port from 20000 to 29999 is free")?;
        let password = random_secret();
        let dir = folder.path();
        let config = format!(
            "bind 127.0.0.1\nport {port}\nrequirepass {password}\ndir \"{}\"\nsave \"\"\nappendonly yes\n\
             appendfsync always\n",
            dir.display()
        );
        fs::write(dir.join(CONFIG), config)
            .map_err(|error| format!("cannot write to {}: {error}", dir.display()))?;

        let url = format!("redis://:{password}@127.0.0.1:{port}");
        Ok(Self {
            view: Arc::new(StorageView::new(program, url, None)),
            folder: Some(folder),
            shell: None,
        })
    }

    /// Starts the program if it is not running, or lets the servers reach the file.
    ///
    /// # Errors
    ///
    /// A message that names the program or the file.
    pub(super) fn start(&mut self) -> Result<(), String> {
        if let Some(marker) = &self.view.outage_marker {
            if marker.exists() {
                fs::remove_file(marker)
                    .map_err(|error| format!("cannot remove {}: {error}", marker.display()))?;
            }
        } else if let (None, Some(folder)) = (&self.shell, &self.folder) {
            let config = folder.path().join(CONFIG);
            let command = [OsStr::new(&self.view.name), config.as_os_str()];
            self.shell = Some(shell(UNTIL_INPUT_ENDS, &command)?);
        }
        Ok(())
    }

    /// Kills the program, or cuts the servers off from the file.
    pub(super) async fn kill(&mut self) {
        if let Some(marker) = &self.view.outage_marker
            && let Err(error) = fs::write(marker, "")
        {
            tracing::error!("cannot write {}: {error}", marker.display());
        }

        if let Some(mut shell) = self.shell.take() {
            drop(shell.stdin.take());
            if timeout(EXIT_TIMEOUT, shell.wait()).await.is_err() {
                tracing::error!("{} did not exit in time", self.view.name);
            }
        }
    }
}

/// Starts a script whose standard input ends with the lab.
fn shell(script: &str, arguments: &[&OsStr]) -> Result<Child, String> {
    let mut command = Command::new("/bin/sh");
    command
        .args(["-c", script, "sh"])
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    spawn(command)
}

fn is_installed(program: &str) -> bool {
    let version = std::process::Command::new(program)
        .arg("--version")
        .stdin(Stdio::null())
        .output();
    version.is_ok_and(|output| output.status.success())
}

fn free_port() -> Option<u16> {
    let start = fastrand::u16(PORTS);
    let mut ports = (start..PORTS.end).chain(PORTS.start..start);
    ports.find(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok())
}
