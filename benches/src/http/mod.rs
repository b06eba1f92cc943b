//! Web applications, measured with a signed-in user's requests, in process and over the network.
//!
//! The other methods of `Site` are in `actix` and `app`.

mod actix;
mod app;
mod browser;
mod chart;
mod client;
mod concurrent;
mod delay;
mod distance;
mod in_process;
pub(crate) mod instructions;
mod load;
mod minimal;
mod network;
pub(crate) mod overload;
mod quiet;
mod raw_redis;
mod sign_in;
mod svg;
mod table;
mod user;
pub(crate) mod waiters;

use std::fmt;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::time::Duration;

use axum::Router;
use futures_util::future::BoxFuture;
use serde::Serialize;
use test_servers::{RedisServer, eventually};

pub use self::actix::actix_main;
pub use self::app::ignore;
pub(crate) use self::app::stored_by;
use self::browser::Shape;
pub(crate) use self::chart::chart;
pub(crate) use self::delay::delayed;
use self::distance::Routing;
pub use self::network::try_out;
pub(crate) use self::table::tables;
pub use self::user::User;
use crate::group::{Filter, Service, Serving};
use crate::payload::Payload;
use crate::subject::Role;

/// The name of this measurement in tables and filters.
pub const HTTP: &str = "http";

/// A web application, with or without sessions.
///
/// `GET /start` creates a user's session with a [`Payload`], `/read` returns its
/// [`COUNTER`](crate::COUNTER), `/count` adds one to the counter and returns it, and `/ignore` does
/// not use the session. The routes below `/user` do the same for the current [`User`].
/// `/user/sign-in` only signs in, `/user/attempt` does so under a limit on attempts if the library
/// has one, and `/user/end` signs out.
pub struct Site {
    /// Its name in tables.
    pub name: &'static str,
    /// The site's role in the comparison.
    pub role: Role,
    /// The place of its sessions. Sites with the same one are compared.
    pub tier: Tier,
    /// Starts the site.
    pub open: OpenSite,
    has_users: bool,
    is_in_process: bool,
    /// The ways in which it is measured at a distance from its store.
    routings: &'static [Routing],
}

/// A site that has been started.
#[derive(Debug)]
pub enum App {
    /// An application on axum, which can also be called in this process.
    Router(Router),
    /// A server on this address.
    Listening(SocketAddr),
}

/// Starts an application.
pub type OpenSite = Box<dyn Fn(SiteSetup) -> BoxFuture<'static, App> + Send + Sync>;

/// The place where a [`Site`] keeps its sessions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Tier {
    /// The site has no sessions.
    None,
    /// In the process.
    Memory,
    /// On Redis.
    Redis,
    /// In PostgreSQL.
    Postgres,
    /// In `MariaDB`.
    MySql,
    /// In the cookie itself.
    Cookie,
}

/// The servers and the data for sites.
#[derive(Clone, Debug)]
pub struct SiteSetup {
    /// The URL of a Redis server.
    pub redis: String,
    /// The URL of a PostgreSQL server.
    pub postgres: String,
    /// The URL of a `MariaDB` server.
    pub mysql: String,
    /// `true` if a proxy delays the packets to these servers.
    pub is_distant: bool,
    /// The entries of a new session.
    pub payload: Payload,
    /// The number of workers of a site on actix-web.
    pub workers: usize,
}

impl Tier {
    /// Returns whether a filter such as `http/network/redis/read` selects a route in this tier.
    fn is_chosen(self, filter: &Filter, route: &str) -> bool {
        let name = format!("{HTTP}/network/{self:?}{route}");
        filter.chooses(&name.split('/').collect::<Vec<_>>())
    }
}

impl Site {
    /// A site that `open` starts.
    pub fn new<F>(
        name: &'static str,
        role: Role,
        tier: Tier,
        open: impl Fn(SiteSetup) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = App> + Send + 'static,
    {
        Self {
            name,
            role,
            tier,
            open: Box::new(move |setup| Box::pin(open(setup))),
            has_users: true,
            is_in_process: false,
            routings: &[],
        }
    }

    /// Marks a site that has no routes below `/user`.
    #[must_use]
    pub fn without_users(self) -> Self {
        Self {
            has_users: false,
            ..self
        }
    }

    /// Marks a site on axum whose requests are also timed without a network, and in every shape.
    #[must_use]
    pub fn also_in_process(self) -> Self {
        Self {
            is_in_process: true,
            ..self
        }
    }

    /// Marks a site that is also measured at a distance from its store.
    #[must_use]
    pub fn also_at_a_distance(self) -> Self {
        self.with_routings(&[Routing::OneServer])
    }

    fn with_routings(self, routings: &'static [Routing]) -> Self {
        Self { routings, ..self }
    }

    fn has(&self, route: &str) -> bool {
        self.has_users || !route.starts_with("/user/")
    }
}

impl fmt::Debug for Site {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Site")
            .field("name", &self.name)
            .field("tier", &self.tier)
            .finish_non_exhaustive()
    }
}

/// The results of one route of a site.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct SiteRow {
    site: &'static str,
    role: Role,
    tier: Tier,
    route: &'static str,
    shape: Shape,
    /// For each round: the seconds of a request in this process, or the requests a second.
    rounds: Vec<f64>,
    /// The median and the 99th percentile of a request's seconds, over the network.
    latency: Option<[f64; 2]>,
    /// The instructions of a request in this process.
    instructions: Option<f64>,
}

impl SiteRow {
    const fn new(site: &Site, route: &'static str, shape: Shape) -> Self {
        Self {
            site: site.name,
            role: site.role,
            tier: site.tier,
            route,
            shape,
            rounds: Vec::new(),
            latency: None,
            instructions: None,
        }
    }

    const fn is_in_process(&self) -> bool {
        self.latency.is_none()
    }

    /// The key of its group. Over the network, only rows of one group are compared.
    const fn group(&self) -> (&'static str, Shape, Tier) {
        (self.route, self.shape, self.tier)
    }
}

/// The suffix of the name of a peer whose pool is tuned.
pub const TUNED: &str = ", tuned";

/// The route whose handler does not use the session. It is measured only in this process.
const IGNORE: &str = "/ignore";
/// The routes that use the session.
const ROUTES: [&str; 4] = ["/read", "/count", "/user/read", "/user/count"];
/// The usual number of connections, with one request at a time on each.
const CONNECTIONS: usize = 32;

/// The route that creates the session for a route.
fn start_of(route: &str) -> String {
    format!("{}/start", route.rsplit_once('/').unwrap().0)
}

/// The route that gives an anonymous visitor a session. Our `/start` also signs in.
const fn cart_route(role: Role) -> &'static str {
    match role {
        Role::Ours => "/visit/start",
        Role::Floor | Role::Peer => "/start",
    }
}

/// The settings of the command line for sites.
#[derive(Debug, clap::Args)]
pub(crate) struct HttpOptions {
    /// The number of workers of each site on actix-web
    #[arg(long, default_value = "2")]
    workers: NonZeroUsize,
    /// The size of each session's data, for http/network, http/sign-in and http/distance
    #[arg(long, default_value_t = 200)]
    bytes: usize,
    /// The number of connections to each site, for http/network [default: 32]
    #[arg(long)]
    connections: Option<NonZeroUsize>,
    /// Gives Redis a replica, for http/network and http/distance
    #[arg(long)]
    replica: bool,
}

/// The length of a run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HttpLength {
    /// The number of sessions, which requests over the network use in turn.
    sessions: usize,
    /// The number of connections that send these requests.
    connections: usize,
    /// The number of rounds over the network, each with a turn for every site of a group.
    rounds: usize,
    turn: Duration,
    rounds_in_process: usize,
    /// The number of visits to each site at the longer distance, and of turns of its concurrent
    /// clients.
    visits: usize,
    /// `true` if a page is also timed after a minute without requests.
    pauses: bool,
}

impl HttpLength {
    pub(crate) const WHOLE: Self = Self {
        sessions: 1_000,
        connections: CONNECTIONS,
        rounds: 40,
        turn: Duration::from_millis(40),
        rounds_in_process: 400,
        visits: 5,
        pauses: true,
    };
    pub(crate) const QUICK: Self = Self {
        sessions: 200,
        rounds: 7,
        rounds_in_process: 40,
        visits: 1,
        pauses: false,
        ..Self::WHOLE
    };
}

/// Runs the measurements that `filter` selects. Those at a distance come as finished tables.
pub(crate) async fn measure(
    sites: &[Site],
    filter: &Filter,
    length: HttpLength,
    options: &HttpOptions,
    seed: u64,
) -> (Vec<SiteRow>, String) {
    if !filter.chooses(&[HTTP]) {
        return Default::default();
    }
    let (redis, postgres, mysql) = (
        Service::Redis.start().await,
        Service::Postgres.start().await,
        Service::MySql.start().await,
    );
    let _replica = match &redis {
        Serving::Redis(master) if options.replica => Some(replica_of(master).await),
        _ => None,
    };
    let setup = SiteSetup {
        redis: redis.url(),
        postgres: postgres.url(),
        mysql: mysql.url(),
        is_distant: false,
        payload: Payload::without_lists(options.bytes),
        workers: options.workers.get(),
    };
    let length = HttpLength {
        connections: options.connections.map_or(CONNECTIONS, NonZeroUsize::get),
        ..length
    };

    let mut rows = network::measure(sites, filter, &setup, length, seed).await;
    rows.extend(sign_in::measure(sites, filter, &setup, length, seed).await);
    if filter.chooses(&[HTTP, "process"]) {
        // Instructions are always counted for this size.
        let setup = SiteSetup {
            payload: Payload::of(200),
            ..setup.clone()
        };
        rows.extend(in_process::measure(sites, &setup, length, seed).await);
        instructions::add_to(&mut rows, &setup);
    }

    let mut at_a_distance = String::new();
    if filter.chooses(&[HTTP, "distance"]) {
        at_a_distance = distance::measure(sites, filter, &setup, length, seed).await;
    }
    (rows, at_a_distance)
}

/// Starts a replica, and waits until it follows its master.
async fn replica_of(master: &RedisServer) -> RedisServer {
    let replica = RedisServer::start(&["--replicaof", "127.0.0.1", &master.port().to_string()]);
    let is_online = async || {
        master
            .ask(&["INFO", "replication"])
            .contains("state=online")
    };
    eventually("the replica is online", is_online).await;
    replica
}
