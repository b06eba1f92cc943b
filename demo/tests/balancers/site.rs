//! An application on three servers.

use crate::support::{Server, host};

pub(crate) const NAMES: [&str; 3] = ["a", "b", "c"];

/// The place where an application on several servers keeps its sessions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Store {
    /// In the memory of the server that created the session.
    Memory,
    /// On all servers.
    Cluster,
}

/// The timeouts of the balancers and of the store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Timeouts {
    /// As in `docs/balancers`: for tests in which they must expire.
    Documented,
    /// So long that a slow server is never taken for a failed one.
    Generous,
}

/// An application on three servers, `a`, `b` and `c`.
pub(crate) struct Site {
    pub(crate) store: Store,
    timeouts: Timeouts,
    pub(crate) hosts: [String; 3],
    pub(crate) servers: Vec<Server>,
}

impl Site {
    pub(crate) async fn start(store: Store) -> Self {
        Self::with(store, Timeouts::Generous).await
    }

    pub(crate) async fn with(store: Store, timeouts: Timeouts) -> Self {
        let hosts = [host(), host(), host()];
        let mut site = Self {
            store,
            timeouts,
            hosts,
            servers: Vec::new(),
        };
        site.servers = std::thread::scope(|scope| {
            let site = &site;
            let starting = [0, 1, 2].map(|index| scope.spawn(move || site.server(index)));
            starting.map(|server| server.join().unwrap()).into()
        });
        for server in &site.servers {
            server.client().until_ok("/healthz").await;
        }
        site
    }

    /// Starts one of the servers, always on the same address.
    pub(crate) fn server(&self, index: usize) -> Server {
        let [a, b, c] = &self.hosts;
        let own = &self.hosts[index];
        let store = match self.store {
            Store::Memory => "memory:".to_owned(),
            Store::Cluster => {
                let seeds = format!("{a}:7001,{b}:7001,{c}:7001");
                let limit = match self.timeouts {
                    Timeouts::Documented => "3s",
                    Timeouts::Generous => "20s",
                };
                format!(
                    "cluster://shop@{own}:7001?seeds={seeds}&timeout={limit}&wait=60s&plaintext"
                )
            }
        };
        let listen = format!("{own}:3000");
        let named = [
            "--listen",
            &listen,
            "--store",
            &store,
            "--node",
            NAMES[index],
        ];
        let common = ["--sticky", "--insecure-cookies", "--max-sessions", "1000"];
        Server::start_in(".".as_ref(), &[&named[..], &common].concat())
    }

    /// Returns a configuration with the addresses of this site.
    pub(crate) fn addressed(&self, configuration: &str, front: &str) -> String {
        let mut text = configuration
            .replace("bind :80", &format!("bind {front}"))
            .replace("listen 80;", &format!("listen {front};"));
        for (index, host) in self.hosts.iter().enumerate() {
            text = text.replace(&format!("10.0.0.{}:", index + 1), &format!("{host}:"));
        }
        if self.timeouts == Timeouts::Generous {
            text = with_generous_timeouts(&text);
        }
        text
    }
}

/// Returns a balancer's configuration with [`Timeouts::Generous`].
pub(crate) fn with_generous_timeouts(configuration: &str) -> String {
    configuration
        .replace(
            "timeout connect 1s",
            "timeout connect 50s\n    timeout check 50s",
        )
        .replace("timeout server 5s", "timeout server 50s")
        .replace("proxy_connect_timeout 1s", "proxy_connect_timeout 50s")
        .replace("proxy_read_timeout 5s", "proxy_read_timeout 50s")
}
