//! Postgres.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use crate::port::on_free_port;
use crate::process::{Directory, Process, until};
use crate::server::{Kind, Server};
use crate::{images, programs, system};

pub(crate) const KIND: Kind = Kind {
    name: "Postgres",
    argument: "postgres",
    variable: "SESSION_TEST_POSTGRES_URL",
    images: images::POSTGRES,
    // Homebrew's client package has `initdb`, too.
    is_installed: || programs::find("postgres", &installed()).is_some(),
    local: || {
        let server = PostgresServer::try_start(&["fsync=off"])?;
        Ok((server.url(), Box::new(server)))
    },
};

/// The Postgres that all tests of this process share, as its superuser. Found or started when it is
/// first asked for, which may take seconds and blocks the caller's thread.
///
/// It may be started with `fsync=off`: whoever tests what a crash leaves starts a
/// [`PostgresServer`].
///
/// # Panics
///
/// If there is none and none can be started.
pub fn postgres() -> &'static Server {
    static SHARED: OnceLock<Server> = OnceLock::new();
    SHARED.get_or_init(|| Server::find(&KIND))
}

/// Makes the data if there are none, or copies those of a primary, and starts the server on them.
const START: &str = r#"
initdb=$1 postgres=$2 primary=$3
shift 3
# On macOS, it does not start without a locale.
export LC_ALL=C
if ! [ -e made ]; then
    if [ "$primary" ]; then
        "${initdb%/*}/pg_basebackup" --pgdata=data --dbname="$primary" \
            --write-recovery-conf --checkpoint=fast --no-sync || exit
    else
        "$initdb" --pgdata=data --username=postgres --auth=trust \
            --encoding=UTF8 --locale=C --no-sync || exit
    fi
    : >made
fi
exec "$postgres" -D data "$@"
"#;

/// A Postgres for one test, on this machine, for tests that pause, kill and restart it, as its
/// superuser. Dropped, it ends and its data are removed.
#[derive(Debug)]
pub struct PostgresServer {
    process: Process,
    port: u16,
    programs: PathBuf,
}

impl PostgresServer {
    /// Starts one, with these settings (`name=value`) besides the defaults.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn start(settings: &[&str]) -> Self {
        Self::try_start(settings).unwrap_or_else(|why| {
            panic!("Postgres does not start: {why}; install Debian's postgresql")
        })
    }

    fn try_start(settings: &[&str]) -> Result<Self, String> {
        on_free_port(|port| Self::start_on(port, "", settings))
    }

    /// Starts a standby of this one, with streaming replication.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn standby(&self) -> Self {
        on_free_port(|port| Self::start_on(port, &self.url(), &[])).unwrap()
    }

    fn start_on(port: u16, primary: &str, settings: &[&str]) -> Result<Self, String> {
        let postgres = programs::program("postgres", "postgresql", &installed())?;
        let programs = postgres
            .parent()
            .ok_or("postgres is in no folder")?
            .to_owned();
        // It refuses to run as root.
        let directory = Directory::new(Some("postgres"))?;
        let initdb = programs.join("initdb");
        let mut command: Vec<String> = ["sh", "-c", START, "start"].map(str::to_owned).into();
        command.extend([initdb, postgres].map(|path| path.to_string_lossy().into_owned()));
        command.push(primary.to_owned());
        let defaults = [
            &format!("port={port}"),
            "listen_addresses=127.0.0.1",
            "unix_socket_directories=",
            "max_connections=400",
        ];
        for setting in defaults.iter().chain(settings) {
            command.extend(["-c".to_owned(), (*setting).to_owned()]);
        }
        let server = Self {
            process: Process::start(directory, "QUIT", &command)?,
            port,
            programs,
        };
        server.wait_until_ready()?;
        Ok(server)
    }

    /// The URL to connect to, as its superuser.
    #[must_use]
    pub fn url(&self) -> String {
        format!("postgres://postgres@127.0.0.1:{}/postgres", self.port)
    }

    /// The port it listens on.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    /// Freezes it (`SIGSTOP` to all its processes): it accepts connections and answers nothing.
    pub fn pause(&mut self) {
        self.process.control("pause").unwrap();
    }

    /// Resumes it.
    pub fn resume(&mut self) {
        self.process.control("resume").unwrap();
    }

    /// Kills it (`SIGKILL` to all its processes).
    pub fn kill(&mut self) {
        self.process.control("kill").unwrap();
    }

    /// Starts it again on its data, after [`PostgresServer::kill`], and waits until it is ready.
    ///
    /// # Panics
    ///
    /// If it does not start.
    pub fn restart(&mut self) {
        let is_up = until(|| {
            // It exits while what is left of the one before goes on. If it runs, this does nothing.
            self.process.control("start").unwrap();
            self.is_ready()
        });
        assert!(
            is_up,
            "Postgres does not start again: {}",
            self.process.log()
        );
    }

    /// As [`PostgresServer::restart`], as the standby of a primary that is not there.
    ///
    /// # Panics
    ///
    /// If it does not start.
    pub fn restart_as_standby(&mut self) {
        std::fs::write(self.process.path("data/standby.signal"), "").unwrap();
        self.restart();
    }

    /// As [`PostgresServer::restart`], and it offers TLS with this certificate and key (PEM).
    ///
    /// # Panics
    ///
    /// If it does not start.
    pub fn restart_with_tls(&mut self, chain: &str, key: &str) {
        let data = self.process.path("data");
        for (name, text) in [
            ("server.crt", chain),
            ("server.key", key),
            ("postgresql.auto.conf", "ssl = on\n"),
        ] {
            // It refuses a key that others may read.
            system::write_private(&data, name, text).unwrap();
        }
        self.restart();
    }

    fn is_ready(&self) -> bool {
        Command::new(self.programs.join("pg_isready"))
            .args(["--quiet", "--host=127.0.0.1", "--timeout=1"])
            .arg(format!("--port={}", self.port))
            .stdin(Stdio::null())
            .status()
            .is_ok_and(|status| status.success())
    }

    fn wait_until_ready(&self) -> Result<(), String> {
        // Each check for readiness starts a program, which would slow down `initdb`.
        if until(|| self.process.path("made").exists()) && until(|| self.is_ready()) {
            Ok(())
        } else {
            Err(format!("Postgres is not ready: {}", self.process.log()))
        }
    }
}

/// Debian's folders of Postgres, the newest version first.
fn installed() -> Vec<PathBuf> {
    let Ok(versions) = std::fs::read_dir("/usr/lib/postgresql") else {
        return Vec::new();
    };
    let mut versions: Vec<_> = versions
        .flatten()
        .filter_map(|entry| {
            Some((
                entry.file_name().to_str()?.parse::<u32>().ok()?,
                entry.path(),
            ))
        })
        .collect();
    versions.sort();
    versions
        .into_iter()
        .rev()
        .map(|(_, path)| path.join("bin"))
        .collect()
}
