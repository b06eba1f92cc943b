//! One Redis, with a user of its own for the store, and perhaps a sentinel.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use session_conformance::Event;
use session_core::store::{SessionId, SharedStore, StoreError};
use store_redis::RedisStore;
use test_servers::{RedisSentinel, RedisServer, until};
use test_support::time::skip;

pub(crate) struct Environment {
    server: RedisServer,
    /// If there is one, faults of the network hit the connections to it.
    sentinel: Option<RedisServer>,
    /// Servers that were the master, and copies.
    others: Vec<RedisServer>,
    password: Arc<Mutex<String>>,
    limit: Duration,
}

fn start() -> RedisServer {
    RedisServer::start(&[
        "--appendonly",
        "yes",
        "--appendfsync",
        "always",
        "--repl-diskless-sync-delay",
        "0",
    ])
}

fn command(server: &RedisServer, words: &[&str]) {
    assert_eq!(server.ask(words), "OK", "{words:?}");
}

fn make_user(server: &RedisServer, password: &str) {
    let user = "ACL SETUSER app on resetpass ~* &* +@all";
    let password = format!(">{password}");
    let words: Vec<_> = user.split(' ').chain([password.as_str()]).collect();
    command(server, &words);
}

/// Starts a server with the data of that on this port, and its user.
fn follower(port: u16, password: &str) -> RedisServer {
    let follower = start();
    make_user(&follower, password);
    command(&follower, &["REPLICAOF", "127.0.0.1", &port.to_string()]);
    let has_data = || {
        let state = follower.ask(&["INFO", "replication"]);
        state.contains("master_link_status:up")
    };
    assert!(until(has_data), "it does not get the data");
    follower
}

impl Environment {
    pub(crate) async fn start(limit: Duration) -> Self {
        let server = start();
        make_user(&server, "first");
        Self {
            server,
            sentinel: None,
            others: Vec::new(),
            password: Arc::new(Mutex::new("first".to_owned())),
            limit,
        }
    }

    pub(crate) async fn with_sentinel(limit: Duration) -> Self {
        let mut this = Self::start(limit).await;
        this.sentinel = Some(RedisSentinel::single(&this.server));
        this
    }

    /// The old master takes writes for ten more seconds.
    async fn fail_over_by_sentinel(&mut self) {
        let sentinel = self.sentinel.as_ref().unwrap();
        // An earlier master must not be chosen.
        self.others.clear();
        let next = follower(self.server.port(), &self.password.lock());
        // Or it would find the replica only after ten seconds.
        assert_eq!(sentinel.ask(&["SENTINEL", "RESET", "main"]), "1");
        assert!(until(
            || sentinel.ask(&["SENTINEL", "FAILOVER", "main"]) == "OK"
        ));
        let master = || sentinel.ask(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main"]);
        assert!(until(|| master().ends_with(&format!("\n{}", next.port()))));
        self.others.push(std::mem::replace(&mut self.server, next));
        // The second that docs/operations/outages.md grants, in many turns of the runtime.
        for _ in 0..100 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// As a hosted service does for maintenance.
    fn fail_over(&mut self) {
        let next = follower(self.server.port(), &self.password.lock());
        let port = next.port().to_string();
        // It may take a moment until the master counts it as online.
        let words = ["FAILOVER", "TO", "127.0.0.1", &port];
        assert!(until(|| self.server.ask(&words) == "OK"), "{words:?}");
        let is_master = || next.ask(&["INFO", "replication"]).contains("role:master");
        assert!(until(is_master), "it does not take over");
        self.others.push(std::mem::replace(&mut self.server, next));
    }
}

#[async_trait]
impl session_conformance::Surroundings for Environment {
    fn port(&self) -> u16 {
        self.sentinel.as_ref().unwrap_or(&self.server).port()
    }

    async fn open(&self, port: u16) -> Result<SharedStore, StoreError> {
        let password = Arc::clone(&self.password);
        let is_backup = self.others.iter().any(|other| other.port() == port);
        let builder = RedisStore::builder(&match self.sentinel {
            Some(_) if !is_backup => format!("redis-sentinel://app@127.0.0.1:{port}/main"),
            _ => format!("redis://app@127.0.0.1:{port}/"),
        });
        let builder = builder.password_from(move || {
            let password = password.lock().clone();
            async { Ok(password) }
        });
        Ok(Arc::new(builder.timeout(self.limit).connect().await?))
    }

    fn timeout(&self) -> Duration {
        self.limit
    }

    async fn quiet_minute(&mut self) {
        skip(Duration::from_mins(1)).await;
    }

    async fn begin(&mut self, event: Event) -> bool {
        match event {
            Event::Restart => {
                self.server.kill();
                self.server.restart();
                make_user(&self.server, &self.password.lock());
            }
            Event::FailOver if self.sentinel.is_some() => self.fail_over_by_sentinel().await,
            Event::FailOver => self.fail_over(),
            Event::NewPassword => {
                "second".clone_into(&mut self.password.lock());
                make_user(&self.server, "second");
            }
            Event::Freeze => self.server.pause(),
            Event::HungChanges | Event::HungCommits => {
                command(&self.server, &["CLIENT", "PAUSE", "600000", "WRITE"]);
            }
            Event::Full => command(&self.server, &["CONFIG", "SET", "maxmemory", "1"]),
            Event::MissingRight => command(&self.server, &["ACL", "SETUSER", "app", "-@write"]),
            _ => return false,
        }
        true
    }

    async fn end(&mut self, event: Event) {
        match event {
            Event::Freeze => self.server.resume(),
            Event::HungChanges | Event::HungCommits => {
                command(&self.server, &["CLIENT", "UNPAUSE"]);
            }
            Event::Full => command(&self.server, &["CONFIG", "SET", "maxmemory", "0"]),
            _ => command(&self.server, &["ACL", "SETUSER", "app", "+@all"]),
        }
    }

    async fn connections(&self) -> Option<usize> {
        Some(
            self.server
                .ask(&["CLIENT", "LIST"])
                .matches(" user=app ")
                .count(),
        )
    }

    async fn spoil(&mut self, id: SessionId) -> bool {
        let key = format!("session:{{{:04x}}}:s:{id}", id.shard().number());
        let length = self.server.ask(&["SETRANGE", &key, "4", "\u{7}"]);
        length.parse::<u32>().is_ok()
    }

    async fn open_backup(&mut self) -> Option<SharedStore> {
        let (port, password) = (self.server.port(), self.password.lock().clone());
        let copying = tokio::task::spawn_blocking(move || {
            let copy = follower(port, &password);
            command(&copy, &["REPLICAOF", "NO", "ONE"]);
            copy
        });
        self.others.push(copying.await.unwrap());
        let port = self.others.last().map(RedisServer::port)?;
        Some(self.open(port).await.unwrap())
    }
}
