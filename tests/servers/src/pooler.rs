//! A pooler in front of Postgres.

use std::net::TcpStream;
use std::process::Command;

use crate::port::on_free_port;
use crate::process::{Directory, Process, until};
use crate::programs;

/// A PgBouncer for one test, on this machine, in front of a Postgres of this machine. Dropped, it
/// ends and its files are removed.
#[derive(Debug)]
pub struct Pooler {
    _process: Process,
    port: u16,
}

impl Pooler {
    /// Starts one in front of the Postgres on port `server`, with these settings (`name = value`)
    /// besides the defaults. Whoever connects is the superuser.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn start(server: u16, settings: &[&str]) -> Self {
        on_free_port(|port| Self::start_on(port, server, settings)).unwrap_or_else(|why| {
            panic!("PgBouncer does not start: {why}; install Debian's pgbouncer")
        })
    }

    /// The version of the program, such as (1, 18).
    ///
    /// # Panics
    ///
    /// If it prints no version.
    #[must_use]
    pub fn version() -> (u32, u32) {
        let program = programs::program("pgbouncer", "pgbouncer", &[]).unwrap();
        let output = Command::new(program).arg("--version").output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        let version = printed.split_whitespace().nth(1).unwrap_or_default();
        let mut numbers = version.split('.').map(|number| number.parse().unwrap());
        (numbers.next().unwrap(), numbers.next().unwrap())
    }

    fn start_on(port: u16, server: u16, settings: &[&str]) -> Result<Self, String> {
        let program = programs::program("pgbouncer", "pgbouncer", &[])?;
        let directory = Directory::new(Some("postgres"))?;
        let file = format!(
            "[databases]\n* = host=127.0.0.1 port={server} user=postgres\n[pgbouncer]\n\
             listen_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\nauth_type = any\n{}\n",
            settings.join("\n")
        );
        directory.write("pgbouncer.ini", &file)?;
        let command = [&*program.to_string_lossy(), "pgbouncer.ini"].map(str::to_owned);
        // After `TERM`, newer versions wait for their clients.
        let process = Process::start(directory, "KILL", &command)?;
        if until(|| TcpStream::connect(("127.0.0.1", port)).is_ok()) {
            Ok(Self {
                _process: process,
                port,
            })
        } else {
            Err(format!("PgBouncer does not listen: {}", process.log()))
        }
    }

    /// The port that it listens on.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    /// The URL to connect to, as the superuser.
    #[must_use]
    pub fn url(&self) -> String {
        format!("postgres://postgres@127.0.0.1:{}/postgres", self.port)
    }
}
