//! Sign-ins and sign-outs over the network. Unlike a read, each needs a browser of its own.

use std::net::SocketAddr;

use futures_util::future::join_all;

use super::browser::{Browser, Shape};
use super::client::{Client as _, Http1};
use super::network::{on_own_thread, serve};
use super::{CONNECTIONS, HTTP, HttpLength, Site, SiteRow, SiteSetup, Tier, cart_route};
use crate::group::{Filter, Service};
use crate::statistics::{percentile, turns};
use crate::stopwatch::Stopwatch;

/// Signs a new user in, and does nothing else.
pub(super) const PLAIN: &str = "/user/sign-in";
/// The same for a visitor who has a session. The query only names the row.
const WITH_CART: &str = "/user/sign-in?cart";
/// Signs in, and then fills the session.
const WITH_WRITE: &str = "/user/start";
/// The tutorial's sign-in, which calls `count_attempt`. The peers have no such limit.
pub(super) const WITH_ATTEMPT: &str = "/user/attempt";
const SIGN_OUT: &str = "/user/end";

/// The routes that sign in and out.
pub(super) const ROUTES: [&str; 5] = [PLAIN, WITH_CART, WITH_WRITE, WITH_ATTEMPT, SIGN_OUT];

/// The sign-ins, with their names in filters. A sign-out is measured after `write`.
const SIGN_INS: [(&str, &str); 4] = [
    ("plain", PLAIN),
    ("cart", WITH_CART),
    ("write", WITH_WRITE),
    ("attempt", WITH_ATTEMPT),
];

/// The number of users on each connection in a turn.
const USERS: usize = 8;

/// Measures what a filter such as `http/sign-in/redis` or `http/sign-in/mysql/cart` selects.
pub(super) async fn measure(
    sites: &[Site],
    filter: &Filter,
    setup: &SiteSetup,
    length: HttpLength,
    seed: u64,
) -> Vec<SiteRow> {
    let mut rows = Vec::new();
    for tier in [Tier::Memory, Tier::Redis, Tier::Postgres, Tier::MySql] {
        let routes: Vec<_> = SIGN_INS
            .into_iter()
            .filter(|(name, _)| filter.chooses(&[HTTP, "sign-in", &format!("{tier:?}"), name]))
            .map(|(_, route)| route)
            .collect();
        if routes.is_empty() {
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
            cases.push(Case::new(site, serve(site, &setup).await, &routes));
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

    cases
        .into_iter()
        .flat_map(|case| case.sign_ins.into_iter().chain([case.sign_out]))
        .filter(|timings| !timings.latencies.is_empty())
        .map(Timings::into_row)
        .collect()
}

/// A site, and its results so far.
#[derive(Clone)]
struct Case {
    address: SocketAddr,
    sign_ins: Vec<Timings>,
    sign_out: Timings,
}

impl Case {
    fn new(site: &Site, address: SocketAddr, sign_ins: &[&'static str]) -> Self {
        let timings = |route| Timings {
            row: SiteRow::new(site, route, Shape::Http1),
            latencies: Vec::new(),
        };
        Self {
            address,
            sign_ins: sign_ins.iter().copied().map(timings).collect(),
            sign_out: timings(SIGN_OUT),
        }
    }

    async fn take_turn(&mut self) {
        for sign_in in &mut self.sign_ins {
            let connecting = (0..CONNECTIONS).map(|_| Connection::open(self.address));
            let mut connections = join_all(connecting).await;

            if sign_in.row.route == WITH_CART {
                get_all(&mut connections, cart_route(sign_in.row.role)).await;
            }
            sign_in.add_round(&mut connections).await;

            if sign_in.row.route == WITH_WRITE {
                // A cookie's first use costs more, and is no part of either result.
                get_all(&mut connections, "/user/read").await;
                self.sign_out.add_round(&mut connections).await;
            } else {
                // The store should not grow from turn to turn.
                get_all(&mut connections, SIGN_OUT).await;
            }
        }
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
