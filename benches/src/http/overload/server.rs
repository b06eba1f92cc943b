//! A store's server in a container, where a processor quota can make it the bottleneck.

use std::cell::Cell;
use std::process::Stdio;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

/// A kind of server.
pub(super) struct Program {
    /// The shell commands that start it in the background.
    start: &'static str,
    port: u16,
    /// Its URL, with a placeholder for the address.
    url: &'static str,
}

pub(super) const REDIS: Program = Program {
    start: "redis-server --protected-mode no --save '' &",
    port: 6379,
    url: "redis://ADDRESS",
};

/// Under the quota, autovacuum would take the whole server for seconds, in some runs only.
pub(super) const POSTGRES: Program = Program {
    start: "for programs in /usr/lib/postgresql/*/bin; do PATH=$programs:$PATH; done
        echo bench >password
        initdb data --username=bench --pwfile=password --auth=scram-sha-256 --encoding=UTF8
        echo 'host all all all scram-sha-256' >>data/pg_hba.conf
        pg_ctl start --pgdata=data --log=log --options='-h 0.0.0.0 -k /tmp -c autovacuum=off'",
    port: 5432,
    url: "postgres://bench:bench@ADDRESS/postgres",
};

pub(super) const MARIADB: Program = Program {
    start: r#"options='--no-defaults --datadir=/tmp/data --skip-name-resolve'
        mariadb-install-db $options
        echo "GRANT ALL ON *.* TO bench IDENTIFIED BY 'bench';" >init.sql
        mariadbd $options --socket=/tmp/socket --init-file=/tmp/init.sql --log-error=log &"#,
    port: 3306,
    url: "mysql://bench:bench@ADDRESS/test",
};

/// Runs the script `$0` in a nearly empty image, which gets its programs from this machine.
const CONTAINER: &str = r#"
image=session-test/empty
docker image inspect $image >/dev/null 2>&1 ||
    (cd / && tar --create bin lib* etc/alternatives etc/passwd) |
    docker import - $image >/dev/null
exec docker run --rm --interactive --user nobody --volume /usr:/usr:ro \
    --tmpfs /tmp:mode=1777 $image sh -ec "$0"
"#;

/// A quota under which the server is not the bottleneck.
pub(super) const AMPLE: f64 = 1.0;

const START_TIMEOUT: Duration = Duration::from_mins(2);

/// A server that runs until it is dropped.
pub(super) struct Server {
    pub(super) url: String,
    container: String,
    pid: String,
    cores: Cell<f64>,
    /// The container ends with this client's input, even if the benchmark is killed.
    _client: Child,
}

impl Server {
    pub(super) async fn start(program: &Program) -> Self {
        let started = timeout(START_TIMEOUT, Self::launch(program)).await;
        started.expect("the server starts")
    }

    async fn launch(program: &Program) -> Self {
        let script = format!("cd /tmp; ({}) >output; hostname; cat", program.start);
        let mut client = Command::new("sh")
            .args(["-c", CONTAINER, &script])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();

        // A container's host name is its id.
        let mut output = BufReader::new(client.stdout.take().unwrap()).lines();
        let container = output.next_line().await.unwrap();
        let container = container.expect("Docker runs the server");

        let format = "--format={{.State.Pid}} {{.NetworkSettings.Networks.bridge.IPAddress}}";
        let facts = docker(&["inspect", format, &container]).await;
        let (pid, host) = facts.trim().split_once(' ').unwrap();
        let address = format!("{host}:{}", program.port);
        while TcpStream::connect(&address).await.is_err() {
            sleep(Duration::from_millis(100)).await;
        }

        Self {
            url: program.url.replace("ADDRESS", &address),
            container,
            pid: pid.to_owned(),
            cores: Cell::new(AMPLE),
            _client: client,
        }
    }

    pub(super) async fn limit_to(&self, cores: f64) {
        self.cores.set(cores);
        docker(&["update", &format!("--cpus={cores}"), &self.container]).await;
    }

    pub(super) async fn pause(&self) {
        // Docker gives up on a process that is throttled for too long to freeze.
        let cores = self.cores.get();
        self.limit_to(AMPLE).await;
        docker(&["pause", &self.container]).await;
        self.limit_to(cores).await;
    }

    pub(super) async fn resume(&self) {
        docker(&["unpause", &self.container]).await;
    }

    /// The connections so far. The kernel counts them, so that the server needs no query.
    pub(super) fn logins(&self) -> f64 {
        let counters = std::fs::read_to_string(format!("/proc/{}/net/snmp", self.pid)).unwrap();
        let mut tcp = counters.lines().filter(|line| line.starts_with("Tcp:"));
        let mut names = tcp.next().unwrap().split(' ');
        let mut values = tcp.next().unwrap().split(' ');

        let column = names.position(|name| name == "PassiveOpens").unwrap();
        values.nth(column).unwrap().parse().unwrap()
    }
}

async fn docker(arguments: &[&str]) -> String {
    let output = Command::new("docker").args(arguments).output().await;
    let output = output.unwrap();
    assert!(output.status.success(), "docker {arguments:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}
