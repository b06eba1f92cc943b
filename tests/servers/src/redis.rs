//! Redis.

use std::env;
use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::port::on_free_port;
use crate::process::{Directory, Process, until};
use crate::resp::{ask, asked};
use crate::server::{Kind, Server};
use crate::{Authority, free_port, images, programs};

/// The arguments for a server without persistence.
const DEFAULTS: [&str; 4] = ["--save", "", "--appendonly", "no"];

pub(crate) const KIND: Kind = Kind {
    name: "Redis",
    argument: "redis",
    variable: "SESSION_TEST_REDIS_URL",
    images: images::REDIS,
    is_installed,
    local: || {
        let server = RedisServer::try_start(&[])?;
        Ok((server.url(), Box::new(server)))
    },
};

/// The Redis that all tests of this process share. Found or started when it is first asked for,
/// which may take seconds and blocks the caller's thread.
///
/// # Panics
///
/// If there is none and none can be started.
pub fn redis() -> &'static Server {
    static SHARED: OnceLock<Server> = OnceLock::new();
    SHARED.get_or_init(|| Server::find(&KIND))
}

/// A Redis for one test, on this machine, for tests that pause, kill and restart it. Dropped, it
/// ends and its data are removed.
#[derive(Debug)]
pub struct RedisServer {
    process: Process,
    port: u16,
}

impl RedisServer {
    /// Starts one, with these arguments (`--name`, `value`) besides the defaults: no persistence,
    /// no bound on memory.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn start(arguments: &[&str]) -> Self {
        Self::try_start(arguments).unwrap_or_else(|why| {
            panic!("Redis does not start: {why}; install Debian's redis-server")
        })
    }

    /// Starts another program than the usual one, such as Valkey, with the defaults.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn start_program(program: &Path) -> Self {
        on_free_port(|port| Self::run_program(program, port, &DEFAULTS, "")).unwrap()
    }

    fn try_start(arguments: &[&str]) -> Result<Self, String> {
        let arguments = [&DEFAULTS, arguments].concat();
        on_free_port(|port| Self::run(port, &arguments, ""))
    }

    /// Runs the program on this port, with this text as its configuration.
    pub(crate) fn run(port: u16, arguments: &[&str], configuration: &str) -> Result<Self, String> {
        Self::run_program(&program()?, port, arguments, configuration)
    }

    fn run_program(
        program: &Path,
        port: u16,
        arguments: &[&str],
        configuration: &str,
    ) -> Result<Self, String> {
        let directory = Directory::new(None)?;
        directory.write("redis.conf", configuration)?;
        let mut command = vec![
            program.to_string_lossy().into_owned(),
            "redis.conf".to_owned(),
        ];
        command.extend(["--bind", "127.0.0.1", "--port"].map(str::to_owned));
        command.push(port.to_string());
        command.extend(arguments.iter().map(|&argument| argument.to_owned()));
        let server = Self {
            process: Process::start(directory, "KILL", &command)?,
            port,
        };
        server.wait_until_ready()?;
        Ok(server)
    }

    /// The URL to connect to.
    #[must_use]
    pub fn url(&self) -> String {
        format!("redis://127.0.0.1:{}/", self.port)
    }

    /// The port it listens on.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    pub(crate) fn address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.port).into()
    }

    /// Its answer to a command, as text: one line for each element, an error with its `-`.
    ///
    /// # Panics
    ///
    /// If it cannot be reached.
    #[must_use]
    pub fn ask(&self, words: &[&str]) -> String {
        asked(self.address(), words)
    }

    /// Makes the server listen over TLS, for clients with a certificate of `authority` alone.
    /// Returns its URL.
    ///
    /// # Panics
    ///
    /// If it refuses.
    #[must_use]
    pub fn listen_with_tls(&self, authority: &Authority, name: &str) -> String {
        let port = free_port().to_string();
        let directory = self.ask(&["CONFIG", "GET", "dir"]);
        let directory = Path::new(directory.lines().nth(1).expect("a folder"));
        let (certificate, key) = authority.issue(name);
        let file = |name: &str, text: &str| {
            let path = directory.join(name);
            std::fs::write(&path, text).expect("a file");
            path.display().to_string()
        };
        let words = [
            "CONFIG",
            "SET",
            "tls-cert-file",
            &file("server.pem", &certificate),
            "tls-key-file",
            &file("server.key", &key),
            "tls-ca-cert-file",
            &file("authority.pem", &authority.pem()),
            "tls-port",
            &port,
        ];
        assert_eq!(self.ask(&words), "OK");
        format!("rediss://127.0.0.1:{port}/")
    }

    /// Returns true if it answers, even if it only asks for a password.
    pub(crate) fn is_ready(&self) -> bool {
        let answer = ask(self.address(), &["PING"]);
        answer.is_ok_and(|answer| answer == "PONG" || answer.starts_with("-NOAUTH"))
    }

    /// Freezes it (`SIGSTOP`): it accepts connections and answers nothing.
    pub fn pause(&mut self) {
        self.process.control("pause").unwrap();
    }

    /// Resumes it.
    pub fn resume(&mut self) {
        self.process.control("resume").unwrap();
    }

    /// Kills it (`SIGKILL`).
    pub fn kill(&mut self) {
        self.process.control("kill").unwrap();
    }

    /// Starts it again, after [`RedisServer::kill`], with what its arguments made it keep.
    ///
    /// # Panics
    ///
    /// If it does not start.
    pub fn restart(&mut self) {
        self.process.control("start").unwrap();
        self.wait_until_ready().unwrap();
    }

    fn wait_until_ready(&self) -> Result<(), String> {
        if until(|| self.is_ready()) {
            Ok(())
        } else {
            Err(format!("Redis is not ready: {}", self.process.log()))
        }
    }
}

/// Names another program than the one on this machine: of another version, or Valkey's.
const PROGRAM: &str = "SESSION_TEST_REDIS_SERVER";

/// Returns true if a replica has caught up with its master and follows it.
pub(crate) fn follows(replica: SocketAddr) -> bool {
    asked(replica, &["INFO", "replication"]).contains("master_link_status:up")
}

pub(crate) fn is_installed() -> bool {
    named().is_some() || programs::find("redis-server", &[]).is_some()
}

fn named() -> Option<OsString> {
    env::var_os(PROGRAM).filter(|named| !named.is_empty())
}

fn program() -> Result<PathBuf, String> {
    if let Some(named) = named() {
        let named = PathBuf::from(named);
        return std::path::absolute(&named).map_err(|error| format!("{PROGRAM}: {error}"));
    }
    programs::program("redis-server", "redis-server", &[])
}
