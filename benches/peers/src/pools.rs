//! The connection pools of tower-sessions' stores, as documented and as tuned for speed.

use tower_sessions_redis_store::fred::prelude::{ClientLike as _, Config, Pool};
use tower_sessions_sqlx_store::sqlx::pool::PoolOptions;
use tower_sessions_sqlx_store::sqlx::{Database, Sqlite};

/// The settings of a pool.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Settings {
    /// Those of the store's documentation.
    Documented,
    /// The fastest that we know.
    Tuned,
}

impl Settings {
    pub(crate) const ALL: [Self; 2] = [Self::Documented, Self::Tuned];

    /// The name in tables of a peer with these settings.
    pub(crate) fn name(self, peer: &'static str) -> &'static str {
        match self {
            Self::Documented => peer,
            Self::Tuned => format!("{peer}, tuned").leak(),
        }
    }

    /// Connects to Redis. On a single connection, concurrent commands share their packets.
    pub(crate) async fn redis(self, url: &str) -> Pool {
        let connections = match self {
            Self::Documented => 6,
            Self::Tuned => 1,
        };
        let config = Config::from_url(url).unwrap();

        let pool = Pool::new(config, None, None, None, connections).unwrap();
        pool.connect();
        pool.wait_for_connect().await.unwrap();
        pool
    }

    /// The options for an SQL server. By default, sqlx has ten connections, and pings one before
    /// each use.
    pub(crate) fn sqlx<D: Database>(self) -> PoolOptions<D> {
        match self {
            Self::Documented => PoolOptions::new(),
            Self::Tuned => PoolOptions::new()
                .test_before_acquire(false)
                .max_connections(32),
        }
    }

    /// The options for SQLite. On a single connection, no writer sleeps for another one's lock.
    pub(crate) fn sqlite(self) -> PoolOptions<Sqlite> {
        match self {
            Self::Documented => self.sqlx(),
            Self::Tuned => self.sqlx().max_connections(1),
        }
    }
}
