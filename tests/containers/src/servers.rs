//! The images of Redis and Postgres, and the servers made of them.

use std::net::SocketAddr;

use test_servers::{RedisCluster, RedisSentinel, images};

use crate::container::{Container, Image, Ready};

/// Without persistence.
const REDIS: Image = Image {
    variable: "SESSION_TEST_REDIS_IMAGE",
    names: images::REDIS,
    port: 6379,
    ready: &[Ready::Output("Ready to accept connections")],
    environment: &[],
    entry_point: None,
    command: &["redis-server", "--save", "", "--appendonly", "no"],
};

const POSTGRES: Image = Image {
    variable: "SESSION_TEST_POSTGRES_IMAGE",
    names: images::POSTGRES,
    port: 5432,
    // It sets itself up first, which prints on its output, and then starts for real.
    ready: &[Ready::Output(POSTGRES_READY), Ready::Errors(POSTGRES_READY)],
    environment: &[("POSTGRES_PASSWORD", "session")],
    entry_point: None,
    command: &["postgres", "-c", "fsync=off", "-c", "max_connections=400"],
};

const POSTGRES_READY: &str = "database system is ready to accept connections";

/// Starts servers of this kind, and returns their URL.
pub(crate) fn start(kind: &str) -> Result<(String, Vec<Container>), String> {
    match kind {
        "redis" => {
            let container = REDIS.start()?;
            let url = format!("redis://{}/", container.authority());
            Ok((url, vec![container]))
        }
        "postgres" => {
            let container = POSTGRES.start()?;
            let authority = container.authority();
            let url = format!("postgres://postgres:session@{authority}/postgres");
            Ok((url, vec![container]))
        }
        "redis-cluster" => {
            let node = Image {
                command: &["redis-server", "--cluster-enabled", "yes", "--save", ""],
                ..REDIS
            };
            let masters = all(&[node; 3])?;
            let url = RedisCluster::form(&addresses(&masters)?, &[]);
            Ok((url, masters))
        }
        "redis-sentinel" => {
            let sentinel = Image {
                // It keeps its state in its configuration, which must be a file of its own.
                entry_point: Some("/bin/sh"),
                command: &[
                    "-c",
                    "echo port 6379 >/tmp/sentinel.conf; \
                     exec redis-server /tmp/sentinel.conf --sentinel --protected-mode no",
                ],
                ready: &[Ready::Output("Sentinel ID is")],
                ..REDIS
            };
            let containers = all(&[REDIS, REDIS, REDIS, sentinel, sentinel, sentinel])?;
            let addresses = addresses(&containers)?;
            let (servers, sentinels) = addresses.split_at(3);
            let url = RedisSentinel::form(servers, sentinels);
            Ok((url, containers))
        }
        _ => Err("not one of redis, redis-cluster, redis-sentinel, postgres".to_owned()),
    }
}

fn all(images: &[Image]) -> Result<Vec<Container>, String> {
    images.iter().map(Image::start).collect()
}

/// The addresses at which containers reach each other, and on Linux this machine reaches them, too.
fn addresses(containers: &[Container]) -> Result<Vec<SocketAddr>, String> {
    containers.iter().map(Container::address).collect()
}
