//! Opening the stores that the flags name.

use std::sync::Arc;

use session_core::store::SharedStore;
use store_layers::{Cached, CachedUsage, Connecting, Draining, Encrypted, EncryptionKey};
use store_url::AnyStore;

use crate::cluster::{self, Node};
use crate::config::{Config, Plaintext, with_file};

/// A move from one store to another.
pub(crate) type Move = Draining<SharedStore, SharedStore>;

/// An opened store.
pub(crate) struct Opened {
    pub(crate) store: SharedStore,
    /// The move, if the store consists of two stores of which one is being drained.
    pub(crate) draining: Option<Move>,
    /// The usage metrics of the cache in front of the store, if there is one.
    pub(crate) cache: Option<CacheUsage>,
    /// The cluster node, if the store is one.
    pub(crate) node: Option<Node>,
}

/// A function that returns the usage metrics of a cache.
pub(crate) type CacheUsage = Arc<dyn Fn() -> CachedUsage + Send + Sync>;

impl Opened {
    fn new(store: SharedStore) -> Self {
        Self {
            store,
            draining: None,
            cache: None,
            node: None,
        }
    }

    /// Encrypts what the store keeps, if `config` has a key.
    pub(crate) fn encrypted(self, config: &Config) -> Result<Self, String> {
        let Some(key) = &config.encryption_key else {
            return Ok(self);
        };

        let parse = |flag, key| EncryptionKey::parse(key).map_err(|why| format!("{flag}: {why}"));
        let store = Encrypted::builder(self.store, parse("--encryption-key", key)?);
        let mut store = match config.plaintext {
            Plaintext::Write => store.write_plain(),
            Plaintext::Read => store.read_plain(),
            Plaintext::Refuse => store,
        };

        if let Some(other) = &config.encryption_accept {
            store = store.accept(parse("--encryption-accept", other)?);
        }
        if !config.visible_users {
            store = store.hide_users();
        }

        Ok(Self {
            store: Arc::new(store.build()),
            ..self
        })
    }

    /// Puts a cache in front of the store, if `config` asks for one.
    pub(crate) fn behind_cache(self, config: &Config) -> Result<Self, String> {
        let Some(bound) = config.cache else {
            return Ok(self);
        };
        let cache = Cached::builder(self.store, bound)
            .max_age(config.cache_age.unwrap_or(bound))
            .start()
            .map_err(|error| error.in_words())?;
        let used = cache.clone();
        Ok(Self {
            store: Arc::new(cache),
            cache: Some(Arc::new(move || used.usage())),
            ..self
        })
    }
}

/// Opens the store that `config` names, and the store to drain, if there is one.
///
/// # Errors
///
/// The errors of [`open`], or stores that cannot be combined.
pub(crate) async fn open_all(config: &Config) -> Result<Opened, String> {
    let name = config.node.as_deref();
    let opened = if config.wait_for_store && !config.store.starts_with("cluster:") {
        open_later(completed(&config.store, name)?)
    } else {
        open(&config.store, name).await?
    };

    let other = match config.drain_from.as_ref().or(config.drain_to.as_ref()) {
        Some(url) => open(url, name).await?,
        None => return Ok(opened),
    };
    if opened.node.is_some() && other.node.is_some() {
        return Err(
            "cannot migrate between two clusters: this process can only join one".to_owned(),
        );
    }

    let (new, old) = if config.drain_from.is_some() {
        (opened, other)
    } else {
        (other, opened)
    };
    let draining = Draining::new(new.store, old.store).map_err(|error| error.in_words())?;
    if config.drain_from.is_some() {
        draining.switch();
    }

    Ok(Opened {
        draining: Some(draining.clone()),
        node: new.node.or(old.node),
        ..Opened::new(Arc::new(draining))
    })
}

/// Opens the store that `url` names in the background.
fn open_later(url: String) -> Opened {
    let store = Connecting::start("session", move || {
        let url = url.clone();
        async move { AnyStore::open(&url).await.map(AnyStore::into_shared) }
    });
    Opened::new(Arc::new(store))
}

/// Adds what the demo's flags may leave out of a store's URL.
fn completed(url: &str, name: Option<&str>) -> Result<String, String> {
    cluster::completed(with_file(url), name)
}

/// Opens the store that `url` names. `name` is the configured name of this server, if there is one.
///
/// # Errors
///
/// A message for the person who typed the URL: the mistake in it, or the problem with the server
/// that it names.
pub(crate) async fn open(url: &str, name: Option<&str>) -> Result<Opened, String> {
    let url = completed(url, name)?;
    let store = AnyStore::open(&url)
        .await
        .map_err(|error| error.in_words())?;
    let mut opened = Opened::new(store.clone().into_shared());
    match store {
        AnyStore::Cluster(store) => opened.node = Some(Node::new(store, &url)),
        AnyStore::Sqlite(_) => {
            tracing::info!("sessions are kept in {url}: delete this file to start afresh");
        }
        _ => {}
    }
    Ok(opened)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn a_cache_stands_in_front_of_any_store() {
        let config = Config {
            cache: Some(Duration::from_secs(1)),
            ..Config::default()
        };
        let opened = open_all(&config).await.unwrap();
        let cached = opened.behind_cache(&config).unwrap();
        assert!(cached.cache.is_some_and(|usage| usage().hits == 0));
    }

    #[tokio::test]
    async fn a_node_is_named_after_its_server_and_one_that_cannot_listen_says_so() {
        let url = "cluster://shop@127.0.0.1:0?plaintext";
        let opened = open(url, Some("north")).await.unwrap();
        let node = opened.node.unwrap();
        assert_eq!(node.name, "north");

        let taken = format!("cluster://shop@{}?plaintext", node.store.address());
        let error = open(&taken, None).await.err().unwrap();
        assert!(error.contains("cannot listen on"), "{error}");
    }
}
