//! The storage that the servers of the third way ask: a store server of its own, or a file.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::process::Stdio;
use std::time::Duration;

use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio::time::timeout;

use super::process::spawn;
use crate::tokens::random_secret;

/// The programs that are looked for.
const PROGRAMS: [&str; 2] = ["valkey-server", "redis-server"];
/// The ports that are tried. Systems give outgoing connections higher ones, so a killed server
/// finds its port free.
const PORTS: std::ops::Range<u16> = 20_000..30_000;
/// The name of the program's configuration in its folder.
const CONFIG: &str = "storage.conf";
/// The timeout for a program to end.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Runs a program until the standard input ends, which also happens when the lab is killed.
const UNTIL_INPUT_ENDS: &str = r#""$@" & read -r line; kill -9 $!; wait"#;

/// The storage.
#[derive(Debug)]
pub(super) struct Storage {
    /// The name that the page shows.
    pub(super) name: String,
    /// The URL for the servers.
    pub(super) url: String,
    /// The reason why the lab cannot kill the storage, if it cannot.
    pub(super) note: Option<&'static str>,
    /// The folder with its data, which is removed with the storage.
    folder: Option<TempDir>,
    /// The shell that runs the program.
    shell: Option<Child>,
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
            return Ok(Self {
                name: url.split(':').next().unwrap_or_default().to_owned(),
                url,
                note: Some("The lab did not start this storage, so it does not kill it."),
                folder: None,
                shell: None,
            });
        }
        let mut folder = tempfile::Builder::new();
        folder.prefix("demo-lab-");
        // Nobody else on this machine may read the password and the sessions.
        #[cfg(unix)]
        folder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
        let folder = folder
            .tempdir()
            .map_err(|error| format!("cannot create a temporary folder: {error}"))?;

        // The program runs under a POSIX shell.
        match PROGRAMS
            .into_iter()
            .find(|program| cfg!(unix) && is_installed(program))
        {
            Some(program) => Self::program(program, folder),
            None => Ok(Self {
                name: "one file (SQLite)".to_owned(),
                url: format!("sqlite:{}", folder.path().join("sessions.db").display()),
                note: Some(if cfg!(windows) {
                    "On Windows, the three servers share a file, which cannot be killed."
                } else {
                    "The three servers share a file, because neither valkey-server nor redis-server is installed. \
                     A file cannot be killed: install one of the two, and start the lab again."
                }),
                folder: Some(folder),
                shell: None,
            }),
        }
    }

    fn program(program: &str, folder: TempDir) -> Result<Self, String> {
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
        Ok(Self {
            name: program.to_owned(),
            url: format!("redis://:{password}@127.0.0.1:{port}"),
            note: None,
            folder: Some(folder),
            shell: None,
        })
    }

    /// Starts the program, if there is one and it is not running.
    ///
    /// # Errors
    ///
    /// A message that names the program.
    pub(super) fn start(&mut self) -> Result<(), String> {
        if let (None, None, Some(folder)) = (self.note, &self.shell, &self.folder) {
            let mut command = Command::new("sh");
            command
                .args(["-c", UNTIL_INPUT_ENDS, "sh", &self.name])
                .arg(folder.path().join(CONFIG))
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .stderr(Stdio::null());
            self.shell = Some(spawn(command)?);
        }
        Ok(())
    }

    /// Kills the program, if there is one.
    pub(super) async fn kill(&mut self) {
        if let Some(mut shell) = self.shell.take() {
            drop(shell.stdin.take());
            if timeout(EXIT_TIMEOUT, shell.wait()).await.is_err() {
                tracing::error!("{} did not exit in time", self.name);
            }
        }
    }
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
