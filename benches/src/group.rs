//! Groups of subjects that are compared.

use std::env;

use sqlx::{MySqlConnection, PgConnection};
use tempfile::TempDir;
use test_servers::{MySqlServer, PostgresServer, RedisServer};

use crate::subject::{Contender, Operation};
use crate::{floors, ours};

/// Names the program of Valkey. Without it, that group is left out.
const VALKEY: &str = "SESSION_BENCH_VALKEY";

/// Subjects that are compared with each other.
#[derive(Debug)]
pub struct Group {
    /// Its name in tables and filters.
    pub name: &'static str,
    /// The server that they share.
    pub service: Service,
    /// The operations that are compared.
    pub operations: &'static [Operation],
    /// The number of calls that a task makes before it checks the time and lets others run. One, if
    /// calls leave the process and so wait anyway.
    pub burst: usize,
    /// The divisor of the number of sessions, where it takes long to create them.
    pub divisor: usize,
    /// The subjects.
    pub contenders: Vec<Contender>,
}

/// The server that a group needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    /// None.
    None,
    /// A new Redis server without persistence.
    Redis,
    /// The same of Valkey, which has `SET … IFEQ`.
    Valkey,
    /// A new PostgreSQL server with default settings, so commits are durable.
    Postgres,
    /// A new `MariaDB`, whose commits are durable, with room for all sessions in its cache.
    MySql,
    /// An empty directory on the disk.
    Directory,
    /// An empty directory in memory, so that nobody waits for a file that the system has dropped
    /// from its cache.
    MemoryDirectory,
}

/// A server that runs until it is dropped.
#[derive(Debug)]
pub enum Serving {
    /// None was needed.
    None,
    /// A Redis.
    Redis(RedisServer),
    /// A PostgreSQL.
    Postgres(PostgresServer),
    /// A `MariaDB`.
    MySql(MySqlServer),
    /// A directory.
    Directory(TempDir),
}

impl Service {
    /// Starts the server.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    pub async fn start(self) -> Serving {
        let starting = tokio::task::spawn_blocking(move || match self {
            Self::None => Serving::None,
            Self::Redis => Serving::Redis(RedisServer::start(&[])),
            Self::Valkey => {
                let program = env::var_os(VALKEY).unwrap();
                Serving::Redis(RedisServer::start_program(program.as_ref()))
            }
            Self::Postgres => Serving::Postgres(PostgresServer::start(&[])),
            // It reads around the system's cache, and its own has only 128 MB by default.
            Self::MySql => Serving::MySql(MySqlServer::start(&["innodb-buffer-pool-size=2G"])),
            Self::Directory => Serving::Directory(TempDir::with_prefix("bench-").unwrap()),
            Self::MemoryDirectory => {
                Serving::Directory(TempDir::with_prefix_in("bench-", "/dev/shm").unwrap())
            }
        });
        starting.await.unwrap()
    }
}

impl Serving {
    /// The server's URL.
    #[must_use]
    pub fn url(&self) -> String {
        match self {
            Self::None => String::new(),
            Self::Redis(server) => server.url(),
            Self::Postgres(server) => server.url(),
            Self::MySql(server) => server.url(),
            Self::Directory(directory) => directory.path().display().to_string(),
        }
    }
}

impl Group {
    /// Our stores and their floors.
    #[must_use]
    pub fn all() -> Vec<Self> {
        let remote = |name, service, contenders| Self {
            name,
            service,
            operations: &Operation::ALL,
            burst: 1,
            divisor: 1,
            contenders,
        };
        let mut all = vec![
            Self {
                name: "memory",
                service: Service::None,
                operations: &Operation::ALL,
                burst: 64,
                divisor: 1,
                contenders: vec![ours::memory(), floors::dashmap(), floors::moka()],
            },
            Self {
                name: "cached",
                service: Service::Redis,
                operations: &[Operation::Load],
                burst: 64,
                divisor: 1,
                contenders: vec![ours::cached(), floors::moka()],
            },
            remote(
                "redis",
                Service::Redis,
                vec![ours::redis(), floors::redis_rs()],
            ),
            Self {
                operations: &[Operation::Write],
                ..remote(
                    "valkey",
                    Service::Valkey,
                    vec![ours::valkey(), floors::redis_rs()],
                )
            },
            Self {
                name: "encrypted",
                service: Service::Redis,
                operations: &[Operation::Load, Operation::Write],
                burst: 1,
                divisor: 1,
                contenders: vec![ours::redis(), ours::encrypted()],
            },
            remote(
                "postgres",
                Service::Postgres,
                vec![
                    ours::postgres(false),
                    ours::postgres(true),
                    floors::sqlx::<PgConnection>(),
                ],
            ),
            remote(
                "mysql",
                Service::MySql,
                vec![ours::mysql(), floors::sqlx::<MySqlConnection>()],
            ),
            remote(
                "sqlite",
                Service::MemoryDirectory,
                vec![ours::sqlite(false), floors::rusqlite(false)],
            ),
            // Each commit waits for the disk, except with our faster option. Loads are the same.
            Self {
                name: "sqlite full",
                service: Service::Directory,
                operations: &[Operation::Write, Operation::Create],
                burst: 1,
                divisor: 20,
                contenders: vec![
                    ours::sqlite(true),
                    ours::sqlite(false),
                    floors::rusqlite(true),
                ],
            },
        ];
        all.retain(|group| group.service != Service::Valkey || env::var_os(VALKEY).is_some());
        all
    }
}

/// A filter such as `redis/load/2KB/64`, which selects the measurements. A part can list
/// alternatives: `redis,postgres/load`.
#[derive(Clone, Debug, Default)]
pub struct Filter(Vec<String>);

impl Filter {
    /// Selects everything whose name begins with these parts.
    #[must_use]
    pub fn new(text: &str) -> Self {
        let text = text.replace(' ', "");
        let parts = text.split('/').filter(|part| !part.is_empty());
        Self(parts.map(str::to_lowercase).collect())
    }

    /// Returns whether the filter may select something with a name that begins with these parts.
    #[must_use]
    pub fn chooses(&self, name: &[&str]) -> bool {
        self.0.iter().zip(name).all(|(wanted, part)| {
            let part = part.to_lowercase().replace(' ', "");
            wanted.split(',').any(|wanted| wanted == part)
        })
    }

    /// Returns whether the filter has this name as one of its parts.
    #[must_use]
    pub fn names(&self, name: &str) -> bool {
        self.0.iter().any(|part| part == name)
    }

    /// Returns whether the filter selects this measurement of a group.
    #[must_use]
    pub fn chooses_cell(
        &self,
        group: &str,
        operation: Operation,
        size: &str,
        in_flight: usize,
    ) -> bool {
        self.chooses(&[group, operation.name(), size, &in_flight.to_string()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_chooses_what_begins_like_it() {
        let chooses =
            |filter: &str| Filter::new(filter).chooses_cell("redis", Operation::Load, "2 KB", 64);
        for filter in [
            "",
            "redis",
            "redis/load",
            "memory,redis/load,write",
            "Redis/load/2KB",
            "redis/load/2kb/64",
        ] {
            assert!(chooses(filter), "{filter}");
        }
        for filter in [
            "memory",
            "redis/write",
            "redis/write,create",
            "redis/load/16KB",
            "redis/load/2KB/1",
        ] {
            assert!(!chooses(filter), "{filter}");
        }
    }
}
