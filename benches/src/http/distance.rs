//! One browser's visit, from its cart to its sign-out, while the store is 1 ms and 20 ms away.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;

use super::browser::Browser;
use super::client::{Client as _, Http1};
use super::delay::delayed;
use super::network::serve;
use super::{
    HTTP, HttpLength, Site, SiteSetup, Tier, User, cart_route, concurrent, quiet, sign_in,
};
use crate::group::Filter;
use crate::statistics::{median, shown, turns};
use crate::stopwatch::Stopwatch;
use crate::subject::Role;
use crate::table::table;

const NEAR: Duration = Duration::from_millis(1);
const FAR: Duration = Duration::from_millis(20);

/// A little more than the interval at which a use is recorded.
const PAUSE: Duration = Duration::from_secs(61);

/// The peer that all ratios refer to: it runs on axum, and sees a sign-out on another server.
/// For each page, the faster of its pools counts.
pub(super) const REFERENCE: &str = "tower-sessions";

/// The columns of the tables.
const PAGES: [&str; 20] = [
    "read",
    "read after a pause",
    "first write",
    "`get`, `insert`",
    "`update`",
    "read after a write",
    "sign-in",
    "first page",
    "sign-in, no cart",
    "first page, no cart",
    "sign-in, no cart, with a limit",
    "sign-in, no cart, with a limit and a new bucket",
    "sign-out",
    "sign out others",
    "token refresh",
    quiet::READ,
    quiet::WRITE,
    quiet::SIGN_IN,
    quiet::LIMITED_SIGN_IN,
    quiet::LATE_READ,
];

/// The way in which a browser's requests are spread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Routing {
    OneServer,
    /// Over two servers, like the next one.
    Sticky,
    RoundRobin,
}

/// The seconds of each page, in every round.
pub(super) type Times = BTreeMap<&'static str, Vec<f64>>;

/// Runs what a filter such as `http/distance/visit/mysql` or `http/distance/concurrent/redis/ours`
/// selects, and returns the tables.
pub(super) async fn measure(
    sites: &[Site],
    filter: &Filter,
    setup: &SiteSetup,
    length: HttpLength,
    seed: u64,
) -> String {
    let is_chosen = |part: &str, site: &Site| {
        let tier = format!("{:?}", site.tier);
        let role = format!("{:?}", site.role);
        filter.chooses(&[HTTP, "distance", part, &tier, &role])
    };

    let mut text = String::new();
    if filter.chooses(&[HTTP, "distance", "visit"]) {
        text += &visits(sites, |site| is_chosen("visit", site), setup, length, seed).await;
    }

    let sites = Vec::from_iter(sites.iter().filter(|site| is_chosen("concurrent", site)));
    text + &concurrent::measure(&sites, setup, length, seed).await
}

/// Returns the tables: the round trips of each page, and its speed at each distance as a ratio.
async fn visits(
    sites: &[Site],
    is_chosen: impl Fn(&Site) -> bool,
    setup: &SiteSetup,
    length: HttpLength,
    seed: u64,
) -> String {
    let clusters = [NEAR, FAR].map(Site::on_a_cluster);
    let [near_cases, cases] = clusters.each_ref().map(|cluster| {
        let mut cases = Vec::new();
        for site in sites.iter().chain([cluster]).filter(|site| is_chosen(site)) {
            cases.extend(site.routings.iter().map(|routing| (site, *routing)));
        }
        cases.sort_by_key(|(site, _)| site.tier);
        cases
    });

    let more = HttpLength {
        visits: 5 * length.visits,
        ..length
    };
    let near = compare(&near_cases, setup, NEAR, more, seed).await;
    let far = compare(&cases, setup, FAR, length, seed).await;
    let seconds = |times: &Times, page: &str| median(times.get(page)?);

    let mut text = page_table("round trips", &cases, |at, page| {
        let added = seconds(&far[at], page)? - seconds(&near[at], page)?;
        Some(format!("{:.0}", added.abs() / (FAR - NEAR).as_secs_f64()))
    });

    for (delay, times) in [(NEAR, &near), (FAR, &far)] {
        let title = format!("speed at {delay:?}, to {REFERENCE} with its faster pool");
        text += &page_table(&title, &cases, |at, page| {
            let tier = cases[at].0.tier;
            let fastest_peer = cases
                .iter()
                .zip(times)
                .filter(|((peer, _), _)| peer.tier == tier && peer.name.starts_with(REFERENCE))
                .filter_map(|(_, times)| seconds(times, page))
                .reduce(f64::min)?;
            Some(shown(fastest_peer / seconds(&times[at], page)?))
        });
    }

    text
}

/// The same servers, behind proxies that delay each round trip.
pub(super) fn at_a_distance(setup: &SiteSetup, delay: Duration) -> SiteSetup {
    SiteSetup {
        redis: delayed(&setup.redis, delay),
        postgres: delayed(&setup.postgres, delay),
        mysql: delayed(&setup.mysql, delay),
        is_distant: true,
        ..setup.clone()
    }
}

/// A table with a line for each case, and a column for each page.
fn page_table(
    title: &str,
    cases: &[(&Site, Routing)],
    cell: impl Fn(usize, &str) -> Option<String>,
) -> String {
    let mut lines = String::new();
    for (at, (site, routing)) in cases.iter().enumerate() {
        let routing = match routing {
            Routing::OneServer => "",
            Routing::Sticky => ", sticky",
            Routing::RoundRobin => ", round robin",
        };
        let cells = PAGES.map(|page| cell(at, page).unwrap_or_default());
        let _ = writeln!(lines, "| {}{routing} | {} |", site.name, cells.join(" | "));
    }
    table(&format!("{title} | {}", PAGES.join(" | ")), &lines)
}

/// Lets all cases take turns at one distance.
async fn compare(
    cases: &[(&Site, Routing)],
    setup: &SiteSetup,
    delay: Duration,
    length: HttpLength,
    seed: u64,
) -> Vec<Times> {
    eprintln!("{HTTP}: the store is {delay:?} away");
    let setup = at_a_distance(setup, delay);
    let mut servers = vec![Vec::new(); cases.len()];
    for ((site, routing), servers) in cases.iter().zip(&mut servers) {
        servers.push(serve(site, &setup).await);
        if *routing != Routing::OneServer {
            servers.push(serve(site, &setup).await);
        }
    }
    // The first visits open connections and prepare statements.
    let warm_up = cases.iter().zip(&servers).map(async |(case, servers)| {
        for _ in 0..3 {
            visit(*case, servers, delay, &mut Times::new()).await;
        }
    });
    join_all(warm_up).await;

    let mut times = vec![Times::new(); cases.len()];
    for at in turns(cases.len(), length.visits, seed) {
        servers[at].rotate_left(1);
        visit(cases[at], &servers[at], delay, &mut times[at]).await;
    }

    if length.pauses {
        let leaving = cases.iter().zip(&servers);
        let leaving = leaving.map(|((site, _), servers)| readers(site, servers[0], length.visits));
        let mut readers = join_all(leaving).await;

        sleep(PAUSE).await;
        for at in turns(cases.len(), length.visits, seed) {
            let seconds = read_again(servers[at][0], readers[at].pop().unwrap()).await;
            let page = times[at].entry("read after a pause");
            page.or_default().push(seconds);
        }
    }

    let (sites, of_sites): (Vec<_>, Vec<_>) = cases
        .iter()
        .zip(&mut times)
        .filter(|((site, routing), _)| site.tier != Tier::Memory && *routing == Routing::OneServer)
        .map(|((site, _), times)| (*site, times))
        .unzip();
    let when_quiet = quiet::compare(&sites, &setup, length, seed).await;
    for (times, when_quiet) in of_sites.into_iter().zip(when_quiet) {
        times.extend(when_quiet);
    }
    times
}

/// Browsers that have begun a session, and read a page.
pub(super) async fn readers(site: &Site, server: SocketAddr, count: usize) -> Vec<Browser> {
    let start = if site.has_users {
        "/user/start"
    } else {
        "/start"
    };
    let mut client = Http1::connect(server).await;

    let mut readers = Vec::new();
    for _ in 0..count {
        let mut browser = Browser::new();
        client.get(&mut browser, start).await;
        client.get(&mut browser, "/read").await;
        readers.push(browser);
    }
    readers
}

/// The seconds of a browser's next page, on a server whose connections others have kept in use.
async fn read_again(server: SocketAddr, mut browser: Browser) -> f64 {
    let mut client = Http1::connect(server).await;
    client.get(&mut Browser::new(), "/start").await;

    let watch = Stopwatch::start();
    client.get(&mut browser, "/read").await;
    watch.seconds()
}

async fn visit(
    (site, routing): (&Site, Routing),
    servers: &[SocketAddr],
    delay: Duration,
    times: &mut Times,
) {
    let mut clients = join_all(servers.iter().copied().map(Http1::connect)).await;
    let mut browser = Browser::new();
    // A request without a page only prepares the next ones.
    let mut get = async |page: &'static str, route: &str| {
        if page.starts_with("sign-in, no cart") {
            browser = Browser::new();
        }
        if routing == Routing::RoundRobin {
            clients.rotate_left(1);
        }
        let watch = Stopwatch::start();
        let body = clients[0].get(&mut browser, route).await;
        times.entry(page).or_default().push(watch.seconds());
        body
    };
    let update = match site.role {
        Role::Ours => "/visit/update",
        Role::Floor | Role::Peer => "/count",
    };
    get("first write", cart_route(site.role)).await;
    if site.has_users {
        get("sign-in", "/user/start").await;
        get("first page", "/user/read").await;
        // People read a page for longer than its bookkeeping takes.
        sleep(12 * delay).await;
    }
    for _ in servers {
        get("", "/read").await;
    }
    get("read", "/read").await;
    get("", "/count").await;
    get("`get`, `insert`", "/count").await;
    get("`update`", update).await;
    assert_eq!(get("read after a write", "/read").await, "4", "{site:?}");
    if site.role == Role::Ours {
        let token = get("", "/visit/phone").await;
        get("token refresh", &format!("/visit/refresh/{token}")).await;
        assert_eq!(get("sign out others", "/visit/others").await, "1");
    }
    if site.has_users {
        get("sign-out", "/user/end").await;

        let (sign_in, page) = match site.role {
            Role::Ours => (sign_in::PLAIN, "/visit/page"),
            Role::Floor | Role::Peer => ("/user/start", "/user/read"),
        };
        get("sign-in, no cart", sign_in).await;
        get("first page, no cart", page).await;
        if site.role == Role::Ours {
            // A limit has so many buckets that a new user's is unlikely to exist yet.
            let limited = format!("/visit/limited/{}", User::next().id);
            get("sign-in, no cart, with a limit and a new bucket", &limited).await;
            get("", "/user/end").await;
            get("sign-in, no cart, with a limit", &limited).await;
        }
    }
}
