//! Three servers as their visitors see them.

use reqwest::StatusCode;

use crate::support::{Client, eventually};

/// The ports of three servers on this machine.
pub(crate) struct Servers(pub(crate) [u16; 3]);

impl Servers {
    /// Chooses ports that nobody uses.
    pub(crate) fn new() -> Self {
        Self([(); 3].map(|()| test_servers::free_port()))
    }

    /// A new visitor of a server.
    pub(crate) fn visitor(&self, server: usize) -> Client {
        Client::of(&format!("http://127.0.0.1:{}", self.0[server]))
    }

    /// Waits until a server answers a probe with 200.
    pub(crate) async fn answers(&self, server: usize, path: &str) {
        let visitor = self.visitor(server);
        let what = format!("{path} of server {server} is 200");
        eventually(&what, async || {
            let response = visitor.get(path).send().await;
            response.is_ok_and(|response| response.status() == StatusCode::OK)
        })
        .await;
    }

    /// Signs somebody in at a server, and returns the cookie.
    pub(crate) async fn sign_in(&self, server: usize, user: &str) -> String {
        let visitor = self.visitor(server);
        visitor.sign_in(user).await;
        visitor.cookie().expect("a cookie")
    }

    /// Checks that a server knows who has this cookie.
    pub(crate) async fn know(&self, servers: &[usize], cookie: &str, user: &str) {
        for server in servers {
            let visitor = self.visitor(*server);
            visitor.plant(cookie);
            let subject = visitor.subject().await;
            assert_eq!(subject.as_deref(), Some(user), "at server {server}");
        }
    }
}
