//! Real servers for tests, found in this order:
//!
//! 1. the one that a variable names: `SESSION_TEST_REDIS_URL`, `SESSION_TEST_REDIS_CLUSTER_URL`,
//!    `SESSION_TEST_REDIS_SENTINEL_URL`, `SESSION_TEST_POSTGRES_URL`, `SESSION_TEST_MYSQL_URL`;
//! 2. the server's program on this machine, in a temporary directory, on a free port; for Redis the
//!    one that `SESSION_TEST_REDIS_SERVER` names, of another version or Valkey's, if it is set, and
//!    for MySQL that of `SESSION_TEST_MYSQL_SERVER`, by default MariaDB;
//! 3. a container, where a Docker engine has an image: an official one, or one that
//!    `cargo xtask images` made of this machine's own programs.
//!
//! `SESSION_TEST_SERVERS=local` rules out containers. `SESSION_TEST_SERVERS=docker` leaves only
//! them, of the image that `SESSION_TEST_REDIS_IMAGE` or `SESSION_TEST_POSTGRES_IMAGE` names, if
//! one is set. The package `test-containers` starts them.
//!
//! Where there is none of them the test fails, and says what would help, unless it has asked
//! [`missing`] first. Nothing is installed. On Windows, the second way is not available.
//!
//! A [`Balancer`], a [`Pooler`], an [`OpenIdServer`] and [`mysql`] are always this machine's
//! programs. An [`Authority`] issues certificates, for these servers and for the nodes of a
//! cluster, and a [`Provider`] signs users out. A [`SmallDisk`] can be full, a [`BlockDisk`] can
//! lose power, and [`nodes`] are processes that a test controls.
//!
//! [`redis`], [`redis_cluster`], [`redis_sentinel`], [`postgres`] and [`mysql`] are one each for
//! all tests of a process, which keep apart by prefix or schema. Whatever was started here ends
//! with the process, also when that is killed.
//!
//! ```no_run
//! let url = test_servers::postgres().url();
//! assert!(url.starts_with("postgres://"));
//! ```

#![allow(
    clippy::panic,
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a test whose server is missing fails by panicking"
)]

mod application;
mod authority;
mod balancer;
mod device;
mod disk;
pub mod images;
mod markdown;
mod mysql;
pub mod nodes;
mod openid;
mod pooler;
mod port;
mod postgres;
mod process;
mod programs;
mod provider;
mod redis;
mod redis_cluster;
mod redis_sentinel;
mod resp;
mod server;
#[cfg_attr(unix, path = "system/unix.rs")]
#[cfg_attr(windows, path = "system/windows.rs")]
mod system;

pub use application::Application;
pub use authority::Authority;
pub use balancer::Balancer;
pub use device::DeviceKey;
pub use disk::{BlockDisk, SmallDisk};
pub use markdown::{code_block, code_blocks};
pub use mysql::{MySqlServer, mysql};
pub use openid::OpenIdServer;
pub use pooler::Pooler;
pub use port::is_port_free;
pub use postgres::{PostgresServer, postgres};
pub use process::{eventually, until};
pub use provider::Provider;
pub use redis::{RedisServer, redis};
pub use redis_cluster::{RedisCluster, redis_cluster};
pub use redis_sentinel::{RedisSentinel, redis_sentinel};
pub use server::Server;

/// Says why a test cannot run here, if its name mentions a kind of server that is not to be had.
#[must_use]
pub fn missing(test: &str) -> Option<String> {
    [redis::KIND, postgres::KIND, mysql::KIND]
        .iter()
        .filter(|kind| test.contains(kind.argument))
        .find_map(server::Kind::missing)
}

/// Returns the path of a program.
///
/// # Errors
///
/// If it is missing. The message names the Debian package that has it.
pub fn program(name: &str, package: &str) -> Result<std::path::PathBuf, String> {
    programs::program(name, package, &[])
}

/// A port that nobody listens on, and that no other test gets.
///
/// # Panics
///
/// If there is none.
#[must_use]
pub fn free_port() -> u16 {
    port::free_port().unwrap()
}
