//! The server or the file of a store, on which the suite opens as many stores as it needs.

use std::any::Any;
use std::collections::HashSet;
use std::fmt::Debug;
use std::path::PathBuf;
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use session_core::store::{SessionStore, SharedStore};
use tokio::sync::OnceCell;

use crate::context::fresh_id;
use crate::opened::Opened;

type Guard = Box<dyn Any + Send>;
type Start = Box<dyn Fn() -> BoxFuture<'static, (Vec<String>, Guard)> + Send + Sync>;
type OpenAt = Box<dyn Fn(String) -> BoxFuture<'static, Result<SharedStore, String>> + Send + Sync>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Server,
    File,
}

pub(crate) struct Backend {
    pub(crate) kind: Kind,
    start: Start,
    open: OpenAt,
    /// The addresses that were given besides those that `start` returns.
    pub(crate) more_nodes: Mutex<Vec<String>>,
    /// The address of each node, or the path of the file.
    addresses: OnceCell<Vec<String>>,
    guard: Mutex<Option<Guard>>,
}

impl Backend {
    pub(crate) fn new<B, G, T, S, E>(
        kind: Kind,
        start: impl Fn() -> B + Send + Sync + 'static,
        open: impl Fn(String) -> T + Send + Sync + 'static,
    ) -> Self
    where
        B: Future<Output = (Vec<String>, G)> + Send + 'static,
        G: Any + Send,
        T: Future<Output = Result<S, E>> + Send + 'static,
        S: SessionStore,
        E: Debug,
    {
        let box_guard =
            |(addresses, guard): (Vec<String>, G)| (addresses, Box::new(guard) as Guard);
        let share = |opened: Result<S, E>| match opened {
            Ok(store) => Ok(Arc::new(store) as SharedStore),
            Err(error) => Err(format!("{error:?}")),
        };

        Self {
            kind,
            start: Box::new(move || start().map(box_guard).boxed()),
            open: Box::new(move |address| open(address).map(share).boxed()),
            more_nodes: Mutex::default(),
            addresses: OnceCell::new(),
            guard: Mutex::new(None),
        }
    }

    /// The distinct addresses of the nodes, at least one. The first call starts the backend.
    pub(crate) async fn addresses(&self) -> &[String] {
        let start = || async {
            let (mut addresses, guard) = (self.start)().await;
            *self.guard.lock() = Some(guard);

            addresses.extend_from_slice(&self.more_nodes.lock());
            let mut seen = HashSet::new();
            addresses.retain(|address| seen.insert(address.clone()));
            assert!(!addresses.is_empty(), "`start` returned no address");
            addresses
        };
        self.addresses.get_or_init(start).await
    }

    /// The address of the first node.
    pub(crate) async fn address(&self) -> &str {
        &self.addresses().await[0]
    }

    /// Returns whether the backend has started, and has several nodes.
    pub(crate) fn has_nodes(&self) -> bool {
        self.addresses.get().is_some_and(|all| all.len() > 1)
    }

    pub(crate) async fn open_at(&self, address: &str) -> Result<SharedStore, String> {
        (self.open)(address.to_owned()).await
    }

    /// Opens a handle on each node, or two on the only one.
    pub(crate) async fn open_handles(self: Arc<Self>) -> Opened {
        let addresses = self.addresses().await;
        let first = self
            .open_at(&addresses[0])
            .await
            .unwrap_or_else(|error| panic!("{error}"));
        let mut opened = Opened::from(first);

        if let [only] = addresses {
            return opened.with_handle(self.open_at(only).await.unwrap_or_else(|error| {
                panic!(
                    "the store opened once, but failed to open a second time (if that is \
                     intended, use Suite::new): {error}"
                )
            }));
        }

        // An address may hold a password, so the message has its number.
        for (address, number) in addresses.iter().zip(1..).skip(1) {
            let store = self.open_at(address).await;
            opened = opened
                .with_handle(store.unwrap_or_else(|error| panic!("on node {number}: {error}")));
        }
        opened
    }

    pub(crate) fn stop(&self) {
        self.guard.lock().take();
    }
}

/// A temporary directory, which is removed when this is dropped.
pub(crate) struct Directory(PathBuf);

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// An unused path in a new directory.
pub(crate) async fn temporary_path() -> (Vec<String>, Directory) {
    let directory = std::env::temp_dir().join(format!("sessions-{}", fresh_id()));
    std::fs::create_dir(&directory).expect("the suite needs a temporary directory");

    let path = directory.join("sessions.db");
    let path = path.to_str().expect("the temporary path is not UTF-8");
    (vec![path.to_owned()], Directory(directory))
}

/// `host:port`, alone or in a URL.
pub(crate) struct Address<'a> {
    before: &'a str,
    pub(crate) host: &'a str,
    pub(crate) port: u16,
    after: &'a str,
}

impl<'a> Address<'a> {
    /// Returns `None` unless there is exactly one host, with a port.
    pub(crate) fn parse(text: &'a str) -> Option<Self> {
        let authority = text.find("://").map_or(0, |scheme| scheme + 3);
        let length = text[authority..].find(['/', '?', '#']);
        let end = length.map_or(text.len(), |length| authority + length);
        let start = text[..end].rfind('@').map_or(authority, |login| login + 1);

        let (host, port) = text[start..end].rsplit_once(':')?;
        if host.is_empty() || host.contains(',') {
            return None;
        }
        Some(Self {
            before: &text[..start],
            host: host.trim_matches(['[', ']']),
            port: port.parse().ok()?,
            after: &text[end..],
        })
    }

    pub(crate) fn with_local_port(&self, port: u16) -> String {
        format!("{}127.0.0.1:{port}{}", self.before, self.after)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_host_and_the_port_are_replaced() {
        for (text, host, replaced) in [
            ("db:1", "db", "127.0.0.1:2"),
            ("a://[::1]:1?b=c:3", "::1", "a://127.0.0.1:2?b=c:3"),
            ("a://db:1@db:1/b@c", "db", "a://db:1@127.0.0.1:2/b@c"),
        ] {
            let address = Address::parse(text).unwrap();
            assert_eq!((address.host, address.port), (host, 1));
            assert_eq!(address.with_local_port(2), replaced);
        }
    }

    #[test]
    fn an_address_needs_one_host_and_a_port() {
        for text in [
            "",
            "db",
            "a://u:1@db/",
            "a://b:1,c:1/",
            "a:///run/b:1",
            "[::1]",
        ] {
            assert!(Address::parse(text).is_none(), "{text}");
        }
    }
}
