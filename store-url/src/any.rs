//! A store of any kind.

use std::sync::Arc;

use session_core::StoreError;
use session_core::store::SharedStore;
use store_memory::MemoryStore;

use crate::memory;
use crate::target::{Kind, Target, refused};

/// A store that was opened by its URL, for programs that also use what only one kind of store has.
///
/// ```
/// use store_url::AnyStore;
///
/// # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
/// let store = AnyStore::open("memory:?max=50").await?;
/// if let AnyStore::Memory(store) = &store {
///     assert_eq!(store.usage().sessions, 0);
/// }
/// let sessions = session_core::Sessions::new(store.into_shared());
/// # Ok::<(), session_core::StoreError>(())
/// # })?;
/// # Ok::<(), session_core::StoreError>(())
/// ```
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum AnyStore {
    /// `memory:`
    Memory(MemoryStore),
    /// `sqlite:`
    #[cfg(feature = "sqlite")]
    Sqlite(store_sqlite::SqliteStore),
    /// `redis:` and its relatives
    #[cfg(feature = "redis")]
    Redis(store_redis::RedisStore),
    /// `postgres:`
    #[cfg(feature = "postgres")]
    Postgres(store_postgres::PostgresStore),
    /// `mysql:` and `mariadb:`
    #[cfg(feature = "mysql")]
    MySql(store_mysql::MySqlStore),
    /// `cluster:`
    #[cfg(feature = "cluster")]
    Cluster(store_cluster::ClusterStore),
}

impl AnyStore {
    /// Returns whether a URL begins like that of a store, for programs that take other addresses as
    /// well.
    ///
    /// ```
    /// assert!(store_url::AnyStore::knows("sqlite:app.db"));
    /// assert!(!store_url::AnyStore::knows("app:/run/shop.sock"));
    /// ```
    #[must_use]
    pub fn knows(url: &str) -> bool {
        Target::by_scheme(url).is_ok()
    }

    /// Opens the store that `url` names, and creates its tables or its file if they do not exist. A
    /// node of a cluster starts, and may not be ready yet.
    ///
    /// # Errors
    ///
    /// `Config` if something is wrong with the URL, and the errors of the store.
    pub async fn open(url: &str) -> Result<Self, StoreError> {
        let Target { store, url } = Target::parse(url)?;
        match store {
            Kind::Memory => memory::open(&url).map(Self::Memory).map_err(refused),
            #[cfg(feature = "sqlite")]
            Kind::Sqlite => crate::sqlite::open(&url).await.map(Self::Sqlite),
            #[cfg(feature = "redis")]
            Kind::Redis => crate::redis::open(&url).await.map(Self::Redis),
            #[cfg(feature = "postgres")]
            Kind::Postgres => crate::postgres::open(&url).await.map(Self::Postgres),
            #[cfg(feature = "mysql")]
            Kind::MySql => crate::mysql::open(&url).await.map(Self::MySql),
            #[cfg(feature = "cluster")]
            Kind::Cluster => crate::cluster::open(&url).await.map(Self::Cluster),
            // With all features, the compiler demands an arm for each new store.
            #[cfg(not(all(
                feature = "sqlite",
                feature = "redis",
                feature = "postgres",
                feature = "mysql",
                feature = "cluster"
            )))]
            other => {
                let feature = format!("{other:?}").to_lowercase();
                Err(refused(format!(
                    "this program was built without {feature} support: enable the {feature:?} \
                     feature of store-url"
                )))
            }
        }
    }

    /// Opens a store for a tool that looks at the sessions of an application: it creates no tables
    /// and no file.
    ///
    /// # Errors
    ///
    /// As [`open`](Self::open), and `Config` if there is nothing to open.
    pub async fn open_existing(url: &str) -> Result<Self, StoreError> {
        let Target { store, url } = Target::parse(url)?;
        match store {
            #[cfg(feature = "sqlite")]
            Kind::Sqlite => crate::sqlite::open_existing(&url).await.map(Self::Sqlite),
            #[cfg(feature = "postgres")]
            Kind::Postgres => {
                let store = crate::postgres::builder(&url)?.connect().await;
                store.map(Self::Postgres)
            }
            #[cfg(feature = "mysql")]
            Kind::MySql => {
                let store = crate::mysql::builder(&url)?.connect().await;
                store.map(Self::MySql)
            }
            // The other stores have no tables or file to create.
            _ => Self::open(&url).await,
        }
    }

    /// Returns the SQL that [`open`](Self::open) runs to create the tables in PostgreSQL or MySQL,
    /// for applications that may not create tables.
    ///
    /// # Errors
    ///
    /// `Config` if something is wrong with the URL, or if it is for another store.
    #[cfg(any(feature = "postgres", feature = "mysql"))]
    pub fn migration(url: &str) -> Result<String, StoreError> {
        let Target { store, url } = Target::parse(url)?;
        match store {
            #[cfg(feature = "postgres")]
            Kind::Postgres => crate::postgres::builder(&url)?.migration(),
            #[cfg(feature = "mysql")]
            Kind::MySql => crate::mysql::builder(&url)?.migration(),
            _ => Err(refused(
                "migration SQL is only available for PostgreSQL and MySQL; other stores need no \
                 privileged setup"
                    .to_owned(),
            )),
        }
    }

    /// Returns the store as [`Sessions`](session_core::Sessions) take it.
    #[must_use]
    pub fn into_shared(self) -> SharedStore {
        match self {
            Self::Memory(store) => Arc::new(store),
            #[cfg(feature = "sqlite")]
            Self::Sqlite(store) => Arc::new(store),
            #[cfg(feature = "redis")]
            Self::Redis(store) => Arc::new(store),
            #[cfg(feature = "postgres")]
            Self::Postgres(store) => Arc::new(store),
            #[cfg(feature = "mysql")]
            Self::MySql(store) => Arc::new(store),
            #[cfg(feature = "cluster")]
            Self::Cluster(store) => Arc::new(store),
        }
    }
}
