//! Redis with sentinels that watch over it.

use std::net::SocketAddr;
use std::sync::OnceLock;

use crate::port::on_free_port;
use crate::process::until;
use crate::redis::{RedisServer, follows};
use crate::resp::asked;
use crate::server::{Kind, Server};
use crate::{images, redis};

const KIND: Kind = Kind {
    name: "Redis with sentinels",
    argument: "redis-sentinel",
    variable: "SESSION_TEST_REDIS_SENTINEL_URL",
    images: images::REDIS,
    is_installed: redis::is_installed,
    local: || {
        let servers = RedisSentinel::start();
        Ok((servers.url(), Box::new(servers)))
    },
};

/// The master with two replicas and three sentinels that all tests of this process share. Found or
/// started when it is first asked for, which may take seconds and blocks the caller's thread.
///
/// # Panics
///
/// If there is none and none can be started.
pub fn redis_sentinel() -> &'static Server {
    static SHARED: OnceLock<Server> = OnceLock::new();
    SHARED.get_or_init(|| Server::find(&KIND))
}

/// A master, two replicas and three sentinels for one test, on this machine. Dropped, they end.
///
/// A master that is gone is replaced by a replica within about 3 s.
#[derive(Debug)]
pub struct RedisSentinel {
    servers: Vec<RedisServer>,
    sentinels: Vec<RedisServer>,
}

/// The sentinels' name for the master.
const NAME: &str = "main";

impl RedisSentinel {
    /// Starts all of them.
    ///
    /// # Panics
    ///
    /// If they cannot be started.
    #[must_use]
    pub fn start() -> Self {
        const AT_ONCE: [&str; 2] = ["--repl-diskless-sync-delay", "0"];
        let master = RedisServer::start(&AT_ONCE);
        let port = master.port().to_string();
        let replica = || {
            let follows = ["--replicaof", "127.0.0.1", &port];
            RedisServer::start(&[&follows[..], &AT_ONCE].concat())
        };
        let replicas = [replica(), replica()];
        let sentinels: Vec<_> = (0..3).map(|_| sentinel(&port, "")).collect();
        wait_until_up(&addresses(&replicas), &addresses(&sentinels));
        let servers = replicas.into_iter().chain([master]).collect();
        Self { servers, sentinels }
    }

    /// Starts a single sentinel for `master`, which fails over only when it is told to.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn single(master: &RedisServer) -> RedisServer {
        let sentinel = sentinel(&master.port().to_string(), "");
        for setting in ["down-after-milliseconds", "failover-timeout"] {
            assert_eq!(
                sentinel.ask(&["SENTINEL", "SET", NAME, setting, "60000"]),
                "OK"
            );
        }
        sentinel
    }

    /// Starts a sentinel that names the master on this port since this epoch. It tells no other
    /// sentinel about itself, as in a partition, and fails over only when it is told to.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn partitioned(master: u16, epoch: u64) -> RedisServer {
        let more = format!(
            "sentinel current-epoch {epoch}\n\
             sentinel config-epoch {NAME} {epoch}\n\
             sentinel rename-command {NAME} PUBLISH ECHO\n\
             sentinel down-after-milliseconds {NAME} 60000\n\
             sentinel failover-timeout {NAME} 60000\n"
        );
        sentinel(&master.to_string(), &more)
    }

    /// Makes the first of these running servers the master, the others its replicas, has the
    /// sentinels watch over them, and returns their URL.
    ///
    /// # Panics
    ///
    /// If they do not come up.
    #[must_use]
    pub fn form(servers: &[SocketAddr], sentinels: &[SocketAddr]) -> String {
        let (master, replicas) = servers.split_first().unwrap();
        let (host, port) = (master.ip().to_string(), master.port().to_string());
        // Else it waits for more replicas before it gives the first one its data.
        asked(*master, &["CONFIG", "SET", "repl-diskless-sync-delay", "0"]);
        for replica in replicas {
            asked(*replica, &["REPLICAOF", &host, &port]);
        }
        for sentinel in sentinels {
            asked(*sentinel, &["SENTINEL", "MONITOR", NAME, &host, &port, "2"]);
        }
        wait_until_up(replicas, sentinels);
        url(sentinels)
    }

    /// The URL to connect to, with the scheme `redis-sentinel`.
    #[must_use]
    pub fn url(&self) -> String {
        url(&addresses(&self.sentinels))
    }

    /// The current master, according to the first sentinel that is reachable.
    ///
    /// # Panics
    ///
    /// If it is none of those that were started.
    pub fn master(&mut self) -> &mut RedisServer {
        let query = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME];
        let answer = self.sentinels.first().map(|first| first.ask(&query));
        let port = answer.and_then(|answer| answer.lines().nth(1)?.parse().ok());
        let mut servers = self.servers.iter_mut();
        servers.find(|server| Some(server.port()) == port).unwrap()
    }

    /// Waits until the replicas have all that the master has now, so that a failover loses nothing.
    ///
    /// # Panics
    ///
    /// If they do not catch up, or a server is down.
    pub fn wait_for_replicas(&mut self) {
        let offset = |server: &RedisServer| -> u64 {
            let info = server.ask(&["INFO", "replication"]);
            let offset = info
                .lines()
                .find_map(|line| line.strip_prefix("master_repl_offset:"));
            offset.unwrap().trim().parse().unwrap()
        };
        let written = offset(self.master());
        let have_all = until(|| self.servers.iter().all(|server| offset(server) >= written));
        assert!(have_all, "the replicas do not catch up");
    }

    /// The master and the replicas, in any order.
    #[must_use]
    pub fn servers(&self) -> &[RedisServer] {
        &self.servers
    }

    /// The sentinels.
    pub fn sentinels(&mut self) -> &mut [RedisServer] {
        &mut self.sentinels
    }
}

fn addresses(servers: &[RedisServer]) -> Vec<SocketAddr> {
    servers.iter().map(RedisServer::address).collect()
}

fn url(sentinels: &[SocketAddr]) -> String {
    let sentinels: Vec<_> = sentinels.iter().map(SocketAddr::to_string).collect();
    format!("redis-sentinel://{}/{NAME}", sentinels.join(","))
}

/// Waits until the replicas have the master's data and each sentinel knows of all others.
fn wait_until_up(replicas: &[SocketAddr], sentinels: &[SocketAddr]) {
    let is_watched = |sentinel: &SocketAddr| {
        let known = asked(*sentinel, &["SENTINEL", "MASTER", NAME]);
        known.contains("num-slaves\n2") && known.contains("num-other-sentinels\n2")
    };
    let follow = || replicas.iter().all(|replica| follows(*replica));
    assert!(until(follow), "the replicas do not catch up");
    let are_up = until(|| sentinels.iter().all(is_watched));
    assert!(are_up, "the sentinels do not come up");
}

fn sentinel(master: &str, more: &str) -> RedisServer {
    let configuration = format!(
        "sentinel monitor {NAME} 127.0.0.1 {master} 2\n\
         sentinel down-after-milliseconds {NAME} 1000\n\
         sentinel failover-timeout {NAME} 3000\n{more}"
    );
    on_free_port(|port| RedisServer::run(port, &["--sentinel"], &configuration)).unwrap()
}
