//! Sign-ins and sign-outs over the network. Unlike a read, each needs a browser of its own.

use std::net::SocketAddr;

use futures_util::future::join_all;

use super::browser::{Browser, Shape};
use super::client::{Client as _, Http1};
use super::network::{on_own_thread, serve};
use super::{CONNECTIONS, HTTP, HttpLength, Site, SiteRow, SiteSetup, Tier};
use crate::group::{Filter, Service};
use crate::statistics::{percentile, turns};
use crate::stopwatch::Stopwatch;

/// The routes that sign in and out.
pub(super) const ROUTES: [&str; 2] = ["/user/start", "/user/end"];

/// The number of users on each connection in a turn.
const USERS: usize = 8;

/// Measures the sites that a filter such as `http/sign-in/redis` selects.
pub(super) async fn measure(
    sites: &[Site],
    filter: &Filter,
    setup: &SiteSetup,
    length: HttpLength,
    seed: u64,
) -> Vec<SiteRow> {
    let mut rows = Vec::new();
    for tier in [Tier::Memory, Tier::Redis, Tier::Postgres, Tier::MySql] {
        if !filter.chooses(&[HTTP, "sign-in", &format!("{tier:?}")]) {
            continue;
        }
        eprintln!("{HTTP}: sign-ins, {tier:?}");

        let mut servers = Vec::new();
        let mut cases = Vec::new();
        for site in sites
            .iter()
            .filter(|site| site.tier == tier && site.has_users)
        {
            // On one Redis, each of our sites would confirm the sign-outs of all the others.
            let mut setup = setup.clone();
            if tier == Tier::Redis {
                let redis = Service::Redis.start().await;
                setup.redis = redis.url();
                servers.push(redis);
            }
            cases.push(Case::new(site, serve(site, &setup).await));
        }

        rows.extend(on_own_thread(async move || compare(cases, length, seed).await).await);
    }
    rows
}

async fn compare(mut cases: Vec<Case>, length: HttpLength, seed: u64) -> Vec<SiteRow> {
    // The first turn fills the site's pool, and does not count.
    for case in &cases {
        case.clone().take_turn().await;
    }

    for at in turns(cases.len(), length.rounds / 2, seed) {
        cases[at].take_turn().await;
    }

    let routes = cases
        .into_iter()
        .flat_map(|case| [case.sign_in, case.sign_out]);
    routes.map(Timings::into_row).collect()
}

/// A site, and its results so far.
#[derive(Clone)]
struct Case {
    address: SocketAddr,
    sign_in: Timings,
    sign_out: Timings,
}

impl Case {
    fn new(site: &Site, address: SocketAddr) -> Self {
        let [sign_in, sign_out] = ROUTES.map(|route| Timings {
            row: SiteRow::new(site, route, Shape::Http1),
            latencies: Vec::new(),
        });
        Self {
            address,
            sign_in,
            sign_out,
        }
    }

    async fn take_turn(&mut self) {
        let connecting = (0..CONNECTIONS).map(|_| Connection::open(self.address));
        let mut connections = join_all(connecting).await;

        self.sign_in.add_round(&mut connections).await;

        // A cookie's first use costs more, and is no part of either result.
        get_all(&mut connections, "/user/read").await;

        self.sign_out.add_round(&mut connections).await;
    }
}

/// The results of one route.
#[derive(Clone)]
struct Timings {
    row: SiteRow,
    /// The seconds of every request.
    latencies: Vec<f64>,
}

impl Timings {
    async fn add_round(&mut self, connections: &mut [Connection]) {
        let watch = Stopwatch::start();
        let latencies = get_all(connections, self.row.route).await;

        let requests = f64::from(u32::try_from(latencies.len()).unwrap());
        self.row.rounds.push(requests / watch.seconds());
        self.latencies.extend(latencies);
    }

    fn into_row(self) -> SiteRow {
        let latency = [50, 99].map(|percent| percentile(&self.latencies, percent).unwrap());
        SiteRow {
            latency: Some(latency),
            ..self.row
        }
    }
}

/// A connection, and the browsers that use it one after another.
struct Connection {
    client: Http1,
    browsers: Vec<Browser>,
}

impl Connection {
    async fn open(address: SocketAddr) -> Self {
        Self {
            client: Http1::connect(address).await,
            browsers: vec![Browser::new(); USERS],
        }
    }
}

/// Sends a request from every browser, and returns the seconds of each.
async fn get_all(connections: &mut [Connection], route: &str) -> Vec<f64> {
    let requests = connections.iter_mut().map(async |connection| {
        let mut latencies = Vec::new();
        for browser in &mut connection.browsers {
            let watch = Stopwatch::start();
            connection.client.get(browser, route).await;
            latencies.push(watch.seconds());
        }
        latencies
    });
    join_all(requests).await.concat()
}
