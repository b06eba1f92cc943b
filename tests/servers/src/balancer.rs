//! Load balancers in front of an application.

use std::net::TcpStream;

use crate::process::{Directory, Process, until};
use crate::programs;

/// A load balancer for one test, on this machine. Dropped, it ends and its files are removed.
#[derive(Debug)]
pub struct Balancer {
    process: Process,
}

/// The parts of Debian's `/etc/haproxy/haproxy.cfg` that matter to a test.
const HAPROXY: &str = "
global
    stats socket unix@admin.sock mode 600 level admin
defaults
    mode http
    timeout connect 5s
    timeout client 50s
    timeout server 50s
";

/// As Debian's `/etc/nginx/nginx.conf`, with all files in one directory.
const NGINX: &str = "
daemon off;
pid nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path client;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    include site.conf;
}
";

impl Balancer {
    /// Starts HAProxy with this configuration of frontends and backends, and waits until it listens
    /// on `address`.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn haproxy(address: &str, site: &str) -> Self {
        let files = [("haproxy.cfg", HAPROXY), ("site.cfg", site)];
        let arguments = ["-db", "-f", "haproxy.cfg", "-f", "site.cfg"];
        Self::start("haproxy", &files, &arguments, address)
    }

    /// Starts nginx with this file in its block `http`, and waits until it listens on `address`.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn nginx(address: &str, site: &str) -> Self {
        let files = [("nginx.conf", NGINX), ("site.conf", site)];
        let arguments = ["-e", "stderr", "-p", ".", "-c", "nginx.conf"];
        Self::start("nginx", &files, &arguments, address)
    }

    fn start(name: &str, files: &[(&str, &str)], arguments: &[&str], address: &str) -> Self {
        Self::try_start(name, files, arguments, address)
            .unwrap_or_else(|why| panic!("{name} does not start: {why}; install Debian's {name}"))
    }

    fn try_start(
        name: &str,
        files: &[(&str, &str)],
        arguments: &[&str],
        address: &str,
    ) -> Result<Self, String> {
        let program = programs::program(name, name, &[])?;
        let directory = Directory::new(Some("www-data"))?;
        for (name, text) in files {
            directory.write(name, text)?;
        }
        let mut command = vec![program.to_string_lossy().into_owned()];
        command.extend(arguments.iter().map(|&argument| argument.to_owned()));
        let process = Process::start(directory, "TERM", &command)?;
        if until(|| TcpStream::connect(address).is_ok()) {
            Ok(Self { process })
        } else {
            Err(process.log())
        }
    }

    /// Sends HAProxy a command of its runtime API, such as `set server app/b state drain`, and
    /// returns the reply.
    ///
    /// # Panics
    ///
    /// If it does not answer.
    #[must_use]
    #[cfg(unix)]
    pub fn order(&self, order: &str) -> String {
        use std::io::{Read as _, Write as _};
        use std::os::unix::net::UnixStream;

        let mut stream = UnixStream::connect(self.process.path("admin.sock")).unwrap();
        writeln!(stream, "{order}").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer.trim().to_owned()
    }

    /// Returns a file that the balancer has written, such as a log.
    ///
    /// # Panics
    ///
    /// If there is none.
    #[must_use]
    pub fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.process.path(name)).unwrap()
    }

    /// Gives nginx another file in place of its present one, without closing connections.
    ///
    /// # Panics
    ///
    /// If the reload cannot be started.
    pub fn reload(&mut self, site: &str) {
        std::fs::write(self.process.path("site.conf"), site).unwrap();
        self.process.control("reload").unwrap();
    }
}
