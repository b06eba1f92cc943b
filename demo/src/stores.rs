//! Opening the stores that the flags name.

use std::sync::Arc;
use std::time::Duration;

use session_core::store::{SharedStore, StoreError};
use store_layers::{Cached, CachedUsage, Connecting, Draining, Encrypted, EncryptionKey};
use store_url::AnyStore;

use crate::cluster::{self, Node};
use crate::config::{Config, Plaintext};

/// The file of `sqlite:` without a name.
const OWN_FILE: &str = "demo-sessions.db";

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

    /// Puts the cache in front of the store that `config` asks for, if it is not there yet.
    pub(crate) fn behind_cache(self, config: &Config) -> Result<Self, String> {
        let Some(bound) = config.cache.filter(|_| self.cache.is_none()) else {
            return Ok(self);
        };
        let cache = cached(self.store, bound, config.cache_age);
        let cache = cache.map_err(|error| error.in_words())?;
        let used = cache.clone();
        Ok(Self {
            store: Arc::new(cache),
            cache: Some(Arc::new(move || used.usage())),
            ..self
        })
    }
}

/// Puts a cache in front of a store. It may miss the end of a session for at most `bound`, and
/// keeps no copy for longer than `age`.
fn cached(
    store: SharedStore,
    bound: Duration,
    age: Option<Duration>,
) -> Result<Cached<SharedStore>, StoreError> {
    let cache = Cached::builder(store, bound).max_age(age.unwrap_or(bound));
    cache.start()
}

/// Opens the store that `config` names, and the store to drain, if there is one.
///
/// # Errors
///
/// The errors of [`open`], or stores that cannot be combined.
pub(crate) async fn open_all(config: &Config) -> Result<Opened, String> {
    let name = config.node.as_deref();
    let opened = if config.wait_for_store && !config.store.starts_with("cluster:") {
        open_later(config)
    } else {
        open(&config.store, name).await?
    };
    let other = match config.drain_from.as_ref().or(config.drain_to.as_ref()) {
        Some(_) if opened.cache.is_some() => {
            return Err(
                "--wait-for-store, --cache and a move between stores do not go together: leave one of them out"
                    .to_owned(),
            );
        }
        Some(url) => open(url, name).await?,
        None => return Ok(opened),
    };
    if opened.node.is_some() && other.node.is_some() {
        return Err(
            "cannot move between two clusters: this program can be a node of only one".to_owned(),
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

/// Opens the store that `config` names in the background. A cache needs the store's feed, so it is
/// started together with the store.
fn open_later(config: &Config) -> Opened {
    let url = config.store.clone();
    let open = move || {
        let url = url.clone();
        async move { AnyStore::open(&url).await.map(AnyStore::into_shared) }
    };
    let Some(bound) = config.cache else {
        return Opened::new(Arc::new(Connecting::start("session", open)));
    };
    let age = config.cache_age;
    let store = Connecting::start("session", move || {
        let opening = open();
        async move { cached(opening.await?, bound, age) }
    });
    let used = store.clone();
    Opened {
        cache: Some(Arc::new(move || {
            used.opened().map(Cached::usage).unwrap_or_default()
        })),
        ..Opened::new(Arc::new(store))
    }
}

/// Opens the store that `url` names. `name` is the configured name of this server, if there is one.
///
/// # Errors
///
/// A message for the person who typed the URL: the mistake in it, or the problem with the server
/// that it names.
pub(crate) async fn open(url: &str, name: Option<&str>) -> Result<Opened, String> {
    let url = match url {
        "sqlite:" => format!("sqlite:{OWN_FILE}"),
        url => cluster::completed(url, name)?,
    };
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
