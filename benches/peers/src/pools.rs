//! The connection pools of tower-sessions' stores, as documented and as tuned for speed.

use benches::{SiteSetup, TUNED};
use tower_sessions_redis_store::fred::prelude::{ClientLike as _, Config, ConnectionConfig, Pool};
use tower_sessions_sqlx_store::sqlx::pool::PoolOptions;
use tower_sessions_sqlx_store::sqlx::{Database, Sqlite};

/// The settings of a pool.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Settings {
    /// Those of the store's documentation.
    Documented,
    /// The fastest that we know on loopback.
    Tuned,
    /// The fastest that we know for a distant store.
    TunedForDistance,
}

impl Settings {
    pub(crate) const ALL: [Self; 2] = [Self::Documented, Self::Tuned];

    /// The name in tables of a peer with these settings.
    pub(crate) fn name(self, peer: &'static str) -> &'static str {
        match self {
            Self::Documented => peer,
            Self::Tuned | Self::TunedForDistance => format!("{peer}{TUNED}").leak(),
        }
    }

    /// Adapts tuned settings to the distance of a site's store.
    pub(crate) const fn adapted_to(self, setup: &SiteSetup) -> Self {
        match self {
            Self::Tuned if setup.is_distant => Self::TunedForDistance,
            other => other,
        }
    }

    /// A table of its own, so that one peer's sessions do not slow the other down.
    pub(crate) fn table(self) -> String {
        format!("session_{self:?}")
    }

    /// Connects to Redis. On a single connection, concurrent commands share their packets.
    pub(crate) async fn redis(self, url: &str) -> Pool {
        let (connections, nodelay) = match self {
            Self::Documented => (6, None),
            Self::Tuned => (1, None),
            Self::TunedForDistance => (1, Some(true)),
        };
        let config = Config::from_url(url).unwrap();
        let mut socket = ConnectionConfig::default();
        socket.tcp.nodelay = nodelay;

        let pool = Pool::new(config, None, Some(socket), None, connections).unwrap();
        pool.init().await.unwrap();
        pool
    }

    /// The options for an SQL server. By default, sqlx has ten connections, and pings one before
    /// each use.
    pub(crate) fn sqlx<D: Database>(self) -> PoolOptions<D> {
        let without_ping = PoolOptions::new().test_before_acquire(false);
        match self {
            Self::Documented => PoolOptions::new(),
            Self::Tuned => without_ping.max_connections(32),
            // sqlx still pings after each use, so a client keeps two connections busy.
            Self::TunedForDistance => without_ping.max_connections(64),
        }
    }

    /// The options for SQLite. On a single connection, no writer sleeps for another one's lock.
    pub(crate) fn sqlite(self) -> PoolOptions<Sqlite> {
        match self {
            Self::Documented => self.sqlx(),
            Self::Tuned | Self::TunedForDistance => self.sqlx().max_connections(1),
        }
    }
}
