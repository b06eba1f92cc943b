//! The shop's machines: two servers behind nginx with TLS, Redis with replicas and sentinels, and
//! PostgreSQL.

use std::env;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use compat_data::LAST_RELEASE;
use compat_data::release::Release;
use session_conformance::{Proxy, Traffic};
use sqlx::PgPool;
use test_servers::{Application, Balancer, PostgresServer, RedisSentinel, free_port, until};
use tokio::task::block_in_place;
use tokio::time::sleep;

use super::shop::Items;
use crate::accounts::start_nginx;

const ONE_WAY: Duration = Duration::from_millis(20);

/// Longer than the timeout of `Users::load`.
const STALL: Duration = Duration::from_secs(7);

const TABLES: &str = "CREATE TABLE users (name text PRIMARY KEY);
    CREATE TABLE orders (key text PRIMARY KEY, items text NOT NULL, paid text)";

/// The code of a server.
#[derive(Clone, Copy)]
pub(super) enum Version {
    LastRelease,
    Today,
}

pub(super) struct Site {
    /// The public address, without a slash at its end.
    pub(super) url: String,
    ports: [u16; 2],
    servers: Vec<Application>,
    released: PathBuf,
    redis: RedisSentinel,
    postgres: PostgresServer,
    _front: (Proxy, Balancer),
}

impl Site {
    /// Starts with the last release on both servers.
    pub(super) async fn start(users: &[&str]) -> Self {
        let released = block_in_place(build_last_release);
        let (redis, postgres) =
            block_in_place(|| (RedisSentinel::start(), PostgresServer::start(&[])));

        let db = PgPool::connect(&postgres.url()).await.unwrap();
        sqlx::raw_sql(TABLES).execute(&db).await.unwrap();
        let insert = sqlx::query("INSERT INTO users SELECT unnest($1)").bind(users);
        insert.execute(&db).await.unwrap();

        let ports = [free_port(), free_port()];
        let nginx_port = free_port();
        let distance = Proxy::start(nginx_port).await;
        distance.set(Traffic::Delayed(ONE_WAY));

        let mut site = Self {
            url: format!("https://127.0.0.1:{}", distance.port()),
            ports,
            servers: Vec::new(),
            released,
            redis,
            postgres,
            _front: (distance, start_nginx(nginx_port, ports)),
        };
        for port in ports {
            let server = site.start_server(port, Version::LastRelease);
            site.servers.push(server);
        }
        site
    }

    fn start_server(&self, port: u16, version: Version) -> Application {
        let mut command = match version {
            Version::LastRelease => Command::new(&self.released),
            Version::Today => Command::new(env::current_exe().unwrap()),
        };
        let server = Application::start(
            command
                .args([super::TEST, "--exact"])
                .env("LISTEN", format!("127.0.0.1:{port}"))
                .env("SITE_URL", &self.url)
                .env("SESSION_STORE", self.redis.url())
                .env("SHOP_DATABASE", self.postgres.url()),
        );

        let is_listening = || TcpStream::connect(("127.0.0.1", port)).is_ok();
        assert!(block_in_place(|| until(is_listening)));
        server
    }

    /// Replaces one of the two servers, as a deploy does.
    pub(super) fn replace(&mut self, index: usize, version: Version) {
        let server = &mut self.servers[index];
        let kill = format!("kill -TERM {}", server.child.id());
        Command::new("sh").args(["-c", &kill]).status().unwrap();
        assert!(block_in_place(|| server.wait()));

        self.servers[index] = self.start_server(self.ports[index], version);
    }

    pub(super) async fn stall_database(&mut self) {
        block_in_place(|| self.postgres.pause());
        sleep(STALL).await;
        block_in_place(|| self.postgres.resume());
    }

    /// The sentinels then choose a replica. The master hangs first, so that the replicas have all
    /// that it has acknowledged: no application could make up for the rest.
    pub(super) async fn kill_redis_master(&mut self) {
        let master = self.redis.master();
        assert_eq!(master.ask(&["CLIENT", "PAUSE", "60000", "WRITE"]), "OK");
        sleep(Duration::from_millis(300)).await;
        block_in_place(|| master.kill());
    }

    /// Returns the items of each payment.
    pub(super) async fn payments(&self) -> Vec<Items> {
        let db = PgPool::connect(&self.postgres.url()).await.unwrap();
        let query = sqlx::query_scalar("SELECT paid FROM orders WHERE paid <> '[]'");
        let paid: Vec<String> = query.fetch_all(&db).await.unwrap();
        let parse = |text: &String| serde_json::from_str(text).unwrap();
        paid.iter().map(parse).collect()
    }
}

fn build_last_release() -> PathBuf {
    let shop = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/browser/busy_day/shop.rs");
    let release = Release::unpack(LAST_RELEASE).unwrap();
    release.build_file(&shop).unwrap()
}
