//! `MariaDB`, or `MySQL`.

use std::env;
use std::ffi::OsString;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use crate::process::{Directory, Process, free_port, on_free_port, until};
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
    echo 'CREATE DATABASE IF NOT EXISTS app;' >init.sql
    : >made
fi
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

    /// Starts two nodes of a Galera cluster, always of `MariaDB`. The second has two votes, so that
    /// it goes on without the first.
    ///
    /// # Panics
    ///
    /// If they cannot be started.
    #[must_use]
    pub fn galera(settings: &[&str]) -> [Self; 2] {
        on_free_port(|port| {
            let first = Self::node(port, "", 1, settings)?;
            let seed = format!("127.0.0.1:{port}");
            Ok([first, Self::node(free_port()?, &seed, 2, settings)?])
        })
        .unwrap()
    }

    /// Starts three nodes of a Galera cluster with one vote each, always of `MariaDB`.
    ///
    /// # Panics
    ///
    /// If they cannot be started.
    #[must_use]
    pub fn galera_of_three(settings: &[&str]) -> [Self; 3] {
        on_free_port(|port| {
            let first = Self::node(port, "", 1, settings)?;
            let seed = format!("127.0.0.1:{port}");
            let second = Self::node(free_port()?, &seed, 1, settings)?;
            let third = Self::node(free_port()?, &seed, 1, settings)?;

            // The node that has given another its files catches up afterwards.
            let nodes = [first, second, third];
            if !until(|| nodes.iter().all(Self::has_joined)) {
                return Err("the nodes are not in sync".to_owned());
            }
            Ok(nodes)
        })
        .unwrap()
    }

    /// Starts a node of Galera, to which the others connect on `port`.
    fn node(port: u16, seed: &str, votes: u8, settings: &[&str]) -> Result<Self, String> {
        let [own, changes, copy] =
            [port, free_port()?, free_port()?].map(|it| format!("127.0.0.1:{it}"));
        let node = [
            "wsrep-on=ON",
            "wsrep-provider=/usr/lib/galera/libgalera_smm.so",
            "binlog-format=ROW",
            // A new node copies all files.
            "innodb-log-file-size=8M",
            &format!("wsrep-cluster-address=gcomm://{seed}"),
            &format!("wsrep-node-address={own}"),
            &format!("wsrep-sst-receive-address={copy}"),
            &format!(
                "wsrep-provider-options=gmcast.listen_addr=tcp://{own};ist.recv_addr={changes};pc.weight={votes};gcache.size=16M"
            ),
        ];
        let server = Self::start_on(&mariadb()?, free_port()?, &[&node, settings].concat())?;
        match until(|| server.has_joined()) {
            true => Ok(server),
            false => Err(format!("the node does not join: {}", server.process.log())),
        }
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

    /// Returns whether a node of Galera takes statements.
    fn has_joined(&self) -> bool {
        let mut query = Command::new("mariadb");
        query.args([
            "--no-defaults",
            "--connect-timeout=5",
            "-h127.0.0.1",
            "-uroot",
        ]);
        query.arg(format!("-P{}", self.port));
        query.args(["-e", "SHOW STATUS LIKE 'wsrep_local_state_comment'"]);
        query
            .output()
            .is_ok_and(|it| it.stdout.ends_with(b"Synced\n"))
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
