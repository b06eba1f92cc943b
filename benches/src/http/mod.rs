//! The measurement of web applications, with requests from another process.
//!
//! The other methods of `Site` are in `actix` and `app`.

mod actix;
mod app;
mod client;
mod load;

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use fastrand::Rng;
use futures_util::future::BoxFuture;
use serde::Serialize;

pub use self::app::serve;
pub(crate) use self::app::{count, read};
use self::client::Client;
use self::load::{Load, LoadMetrics};
use crate::group::{Filter, Service};
use crate::payload::Payload;
use crate::statistics::median;
use crate::subject::Role;

/// The name of this measurement in tables and filters.
pub const HTTP: &str = "http";

/// A web application, with or without sessions.
///
/// `GET /start` creates a session with a [`Payload`], `/read` returns its
/// [`COUNTER`](crate::COUNTER), and `/count` adds one to the counter and returns it.
pub struct Site {
    /// Its name in tables.
    pub name: &'static str,
    /// The site's role in the comparison.
    pub role: Role,
    /// The place of its sessions. Sites with the same one are compared.
    pub tier: Tier,
    /// Starts the site.
    pub open: OpenSite,
}

/// Starts an application and returns its address.
pub type OpenSite = Box<dyn Fn(SiteSetup) -> BoxFuture<'static, SocketAddr> + Send + Sync>;

/// The place where a [`Site`] keeps its sessions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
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
    /// The entries of a new session.
    pub payload: Payload,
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
        F: Future<Output = SocketAddr> + Send + 'static,
    {
        Self {
            name,
            role,
            tier,
            open: Box::new(move |setup| Box::pin(open(setup))),
        }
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

/// The results of a site.
#[derive(Clone, Debug, Serialize)]
pub struct SiteRow {
    /// The route of the requests: `read` or `count`.
    pub route: &'static str,
    /// The site.
    pub site: &'static str,
    /// The site's role in the comparison.
    pub role: Role,
    /// The place of its sessions.
    pub tier: Tier,
    /// Requests a second: the median of the rounds.
    pub rate: f64,
    /// The median time of a request, in seconds.
    pub p50: f64,
    /// The 99th percentile of the time of a request, in seconds.
    pub p99: f64,
}

/// The measured routes.
const ROUTES: [&str; 2] = ["read", "count"];
/// The number of connections, with one request at a time on each.
const CONNECTIONS: usize = 32;

/// The length of a run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HttpLength {
    /// The number of sessions, which requests use in turn.
    pub(crate) sessions: usize,
    /// The number of rounds, each with a turn for every site.
    pub(crate) rounds: usize,
    /// The length of a turn, in whole seconds.
    pub(crate) turn: Duration,
}

impl HttpLength {
    pub(crate) const WHOLE: Self = Self {
        sessions: 1_000,
        rounds: 7,
        turn: Duration::from_secs(1),
    };
    pub(crate) const QUICK: Self = Self {
        sessions: 200,
        rounds: 1,
        turn: Duration::from_secs(1),
    };
}

/// Runs the measurements that `filter` selects.
pub(crate) async fn measure(
    sites: &[Site],
    filter: &Filter,
    length: HttpLength,
    seed: u64,
) -> Vec<SiteRow> {
    let routes: Vec<&str> = ROUTES
        .into_iter()
        .filter(|route| filter.chooses(&[HTTP, route]))
        .collect();
    if routes.is_empty() {
        return Vec::new();
    }
    let (redis, postgres) = (
        Service::Redis.start().await,
        Service::Postgres.start().await,
    );
    let setup = SiteSetup {
        redis: redis.url(),
        postgres: postgres.url(),
        payload: Payload::of(200),
    };
    eprintln!("{HTTP}: filling");
    let mut open = Vec::new();
    for site in sites {
        let address = (site.open)(setup.clone()).await;
        let cookies = cookies(site, address, length.sessions).await;
        open.push((site, Load::new(address, &cookies)));
    }
    let mut rows = Vec::new();
    for route in routes {
        rows.extend(compare(&open, route, length, seed).await);
    }
    rows
}

/// Creates sessions and returns their cookies. A site without sessions gets some as well.
async fn cookies(site: &Site, address: SocketAddr, sessions: usize) -> Vec<String> {
    if site.tier == Tier::None {
        return vec!["__Host-id=Zm9yIGEgc2l0ZSB0aGF0IGRvZXMgbm90IHJlYWQgaXQ".to_owned(); sessions];
    }
    let mut client = Client::connect(address).await;
    let mut cookies = Vec::with_capacity(sessions);
    for _ in 0..sessions {
        cookies.push(client.start().await);
    }
    cookies
}

/// Measures one route of all sites, in rounds.
async fn compare(
    sites: &[(&Site, Load)],
    route: &'static str,
    length: HttpLength,
    seed: u64,
) -> Vec<SiteRow> {
    let mut seen: Vec<Vec<LoadMetrics>> = vec![Vec::new(); sites.len()];
    for round in 0..length.rounds {
        let mut order: Vec<usize> = (0..sites.len()).collect();
        Rng::with_seed(seed.wrapping_add(round as u64)).shuffle(&mut order);
        for at in order {
            let (site, load) = &sites[at];
            eprintln!("{HTTP}/{route}, round {}: {}", round + 1, site.name);
            seen[at].push(load.run(route, CONNECTIONS, length.turn).await);
        }
    }
    let rows = sites.iter().zip(seen).map(|((site, _), seen)| {
        let of = |metric: fn(&LoadMetrics) -> f64| {
            let metrics: Vec<f64> = seen.iter().map(metric).collect();
            median(&metrics).unwrap_or_default()
        };
        SiteRow {
            route,
            site: site.name,
            role: site.role,
            tier: site.tier,
            rate: of(|loaded| loaded.rate),
            p50: of(|loaded| loaded.p50),
            p99: of(|loaded| loaded.p99),
        }
    });
    rows.collect()
}

/// Calls every route of every site once, as a test.
///
/// # Panics
///
/// If a site returns a wrong counter.
pub async fn try_out(sites: &[Site], setup: &SiteSetup) {
    for site in sites.iter().filter(|site| site.tier != Tier::None) {
        let mut client = Client::connect((site.open)(setup.clone()).await).await;
        let cookie = client.start().await;
        let before: u64 = client.get("/read", &cookie).await.parse().unwrap();
        let counted: u64 = client.get("/count", &cookie).await.parse().unwrap();
        let after: u64 = client.get("/read", &cookie).await.parse().unwrap();
        assert_eq!((counted, after), (before + 1, before + 1), "{}", site.name);
    }
}
