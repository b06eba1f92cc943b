//! The application, as its users and its operator see it.

use std::cell::Cell;

use futures_util::future::join_all;

use crate::support::{Client, Server, eventually};

/// An application with somebody who is signed in.
pub(crate) struct Shop {
    pub(crate) server: Server,
    pub(crate) alice: Client,
    /// The number of errors in the log that belong to earlier faults. The application may notice
    /// the next one by itself.
    seen: Cell<usize>,
}

impl Shop {
    pub(crate) async fn on(url: &str) -> Self {
        let server = Server::start(&["--insecure-cookies", "--store", url]);
        let alice = server.signed_in("alice").await;
        Self {
            server,
            alice,
            seen: Cell::new(0),
        }
    }

    /// Checks what an operator reads while the store is broken. `calls` plays what users do
    /// meanwhile.
    pub(crate) async fn breaks(&self, row: &str, reason: &str, calls: impl AsyncFn()) {
        let before = self.seen.get();
        eventually(row, async || {
            calls().await;
            self.problems()[before..]
                .iter()
                .any(|line| line.contains(reason))
        })
        .await;
        // All at once, because each may have to wait for a store that hangs.
        join_all((0..20).map(|_| calls())).await;
        let lines = &self.problems()[before..];
        assert!(
            lines.len() <= 3,
            "{row}: a line for each request: {lines:#?}"
        );
        self.seen.set(before + lines.len());
    }

    /// Waits until the store works and the log says so.
    pub(crate) async fn works_again(&self) {
        eventually("the outage is over", async || {
            let _ = self.server.client().try_sign_in("bob", false).await;
            self.server.client().try_write("n", &1.into()).await;
            let log = self.server.log();
            log.rfind("the session store has recovered") > log.rfind("ERROR")
        })
        .await;
        self.seen.set(self.problems().len());
        assert_eq!(self.alice.subject().await.as_deref(), Some("alice"));
        assert_eq!(self.server.metric("session_store_reachable").await, 1);
    }

    /// The errors that the log has about the store.
    fn problems(&self) -> Vec<String> {
        let log = self.server.log();
        let errors = log.lines().filter(|line| line.contains("ERROR"));
        errors.map(str::to_owned).collect()
    }

    pub(crate) async fn page(&self) {
        let response = self.alice.fetch("/api/session").await;
        assert!(response.status().is_server_error());
    }

    pub(crate) async fn errors(&self, call: &str, kind: &str) -> u64 {
        let name = format!("session_store_errors_total{{call=\"{call}\",kind=\"{kind}\"}}");
        self.server.metric(&name).await
    }
}
