//! `MariaDB`, or `MySQL`.

mod cluster;

use std::env;
use std::ffi::OsString;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::port::on_free_port;
use crate::process::{Directory, Process, until};
use crate::programs;
use crate::server::{Kind, Server};

pub(crate) const KIND: Kind = Kind {
    name: "MySQL",
    argument: "mysql",
    variable: "SESSION_TEST_MYSQL_URL",
    images: &[],
    is_installed: || program().is_ok(),
    local: || {
        let server = MySqlServer::try_start(&["innodb-flush-log-at-trx-commit=2"])?;
        Ok((server.url(), Box::new(server)))
    },
};

/// The server that all tests of this process share, as its superuser. Found or started when it is
/// first asked for, which may take seconds and blocks the caller's thread.
///
/// # Panics
///
/// If there is none and none can be started.
pub fn mysql() -> &'static Server {
    static SHARED: OnceLock<Server> = OnceLock::new();
    SHARED.get_or_init(|| Server::find(&KIND))
}

/// Names another program than Debian's `MariaDB`: of another version, or `MySQL`'s.
const PROGRAM: &str = "SESSION_TEST_MYSQL_SERVER";

/// Makes the data if there are none, and starts the server on them.
///
/// A server that starts deletes all temporary tables in its `tmpdir`, which crashes any other
/// server that has one there. So each has its own.
const START: &str = r#"
server=$1
shift
export TMPDIR="$PWD"
case $("$server" --no-defaults --version) in
*MariaDB*) set -- --skip-name-resolve "$@" ;;
*) is_mysql=1; set -- --mysqlx=0 --disable-log-bin "$@" ;;
esac
if ! [ -e made ]; then
    if [ "$is_mysql" ]; then
        "$server" --no-defaults --datadir="$PWD/data" --initialize-insecure || exit
    else
        PATH=${server%/*}:$PATH
        mariadb-install-db --no-defaults --datadir="$PWD/data" --auth-root-authentication-method=normal \
            --skip-test-db --skip-name-resolve || exit
    fi
    printf '%s\n' 'SET sql_log_bin = 0;' 'CREATE DATABASE IF NOT EXISTS app;' >init.sql
    : >made
fi
[ -e settings ] && set -- "$@" $(cat settings)
exec "$server" --no-defaults --datadir="$PWD/data" --socket="$PWD/socket" --init-file="$PWD/init.sql" "$@"
"#;

/// A server for one test, on this machine, for tests that pause, kill and restart it. Dropped, it
/// ends and its data are removed.
#[derive(Debug)]
pub struct MySqlServer {
    process: Process,
    port: u16,
}

impl MySqlServer {
    /// Starts one, with these settings (`name=value`) besides the defaults.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn start(settings: &[&str]) -> Self {
        Self::try_start(settings).unwrap_or_else(|why| {
            panic!("MariaDB does not start: {why}; install Debian's mariadb-server")
        })
    }

    fn try_start(settings: &[&str]) -> Result<Self, String> {
        on_free_port(|port| Self::start_on(&program()?, port, settings))
    }

    fn start_on(program: &Path, port: u16, settings: &[&str]) -> Result<Self, String> {
        // It refuses to run as root.
        let directory = Directory::new(Some("mysql"))?;
        let mut command: Vec<String> = ["sh", "-c", START, "start"].map(str::to_owned).into();
        command.push(program.to_string_lossy().into_owned());
        let defaults = [
            &format!("port={port}"),
            "bind-address=127.0.0.1",
            "max-connections=400",
        ];
        for setting in defaults.iter().chain(settings) {
            command.push(format!("--{setting}"));
        }
        let server = Self {
            // MariaDB can hang on a TERM during its start, and its files are removed anyway.
            process: Process::start(directory, "KILL", &command)?,
            port,
        };
        if until(|| server.is_ready()) {
            Ok(server)
        } else {
            Err(format!("MariaDB is not ready: {}", server.process.log()))
        }
    }

    /// The URL to connect to, as its superuser, with an empty database.
    #[must_use]
    pub fn url(&self) -> String {
        format!("mysql://root@127.0.0.1:{}/app", self.port)
    }

    /// The port it listens on.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    /// Freezes it: it accepts connections and answers nothing.
    pub fn pause(&mut self) {
        self.process.control("pause").unwrap();
    }

    /// Resumes it.
    pub fn resume(&mut self) {
        self.process.control("resume").unwrap();
    }

    /// Kills it.
    pub fn kill(&mut self) {
        self.process.control("kill").unwrap();
    }

    /// Starts it again on its data, after [`MySqlServer::kill`], and waits until it is ready.
    ///
    /// # Panics
    ///
    /// If it does not start.
    pub fn restart(&mut self) {
        self.process.control("start").unwrap();
        assert!(
            until(|| self.is_ready()),
            "MariaDB does not start again: {}",
            self.process.log()
        );
    }

    /// As [`MySqlServer::restart`], with settings (`name=value`) that override those of its start.
    ///
    /// # Panics
    ///
    /// If it does not start.
    pub fn restart_with(&mut self, settings: &[&str]) {
        let arguments = Vec::from_iter(settings.iter().map(|setting| format!("--{setting}")));
        std::fs::write(self.process.path("settings"), arguments.join("\n")).unwrap();
        self.restart();
    }

    fn is_ready(&self) -> bool {
        TcpStream::connect(("127.0.0.1", self.port)).is_ok()
    }
}

fn program() -> Result<PathBuf, String> {
    let named: Option<OsString> = env::var_os(PROGRAM).filter(|named| !named.is_empty());
    match named {
        Some(named) => std::path::absolute(named).map_err(|error| format!("{PROGRAM}: {error}")),
        None => mariadb(),
    }
}

fn mariadb() -> Result<PathBuf, String> {
    programs::program("mariadbd", "mariadb-server", &[])
}
