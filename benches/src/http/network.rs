//! Requests over the network, from a thread of their own.

use std::net::SocketAddr;

use axum::serve::ListenerExt as _;
use futures_util::future::join_all;

use super::browser::{Browser, Shape};
use super::client::{Client, Http1, Http2};
use super::load::Load;
use super::{App, CONNECTIONS, HTTP, HttpLength, ROUTES, Site, SiteRow, SiteSetup, Tier, start_of};
use crate::group::Filter;
use crate::statistics::turns;

/// A row that is yet to be measured, and the address of its site.
pub(super) type Case = (SiteRow, SocketAddr);

/// The most data that safely fits into a cookie once it is encrypted and encoded, in bytes.
const MAX_COOKIE_DATA: usize = 2048;

/// Measures the routes and sites that `filter` selects.
pub(super) async fn measure(
    sites: &[Site],
    filter: &Filter,
    setup: &SiteSetup,
    length: HttpLength,
    seed: u64,
) -> Vec<SiteRow> {
    let mut cases = Vec::new();
    for site in sites {
        let mut routes = ROUTES.to_vec();
        routes.retain(|route| site.has(route) && site.tier.is_chosen(filter, route));
        let is_too_large = site.tier == Tier::Cookie && setup.payload.bytes > MAX_COOKIE_DATA;
        if routes.is_empty() || is_too_large {
            continue;
        }

        let address = serve(site, setup).await;
        let has_shape = |shape: &Shape| *shape == Shape::Http1 || site.is_in_process;
        for shape in Shape::ALL.into_iter().filter(has_shape) {
            for route in &routes {
                cases.push((SiteRow::new(site, route, shape), address));
            }
        }
    }
    compare_groups(cases, length, seed).await
}

/// Measures the cases, one group after another.
async fn compare_groups(mut cases: Vec<Case>, length: HttpLength, seed: u64) -> Vec<SiteRow> {
    cases.sort_by_key(|(row, _)| row.group());

    let measuring = on_own_thread(async move || {
        let mut rows = Vec::new();
        for group in cases.chunk_by(|(one, _), (other, _)| one.group() == other.group()) {
            rows.extend(match group[0].0.shape {
                Shape::Http1 | Shape::Proxy => compare::<Http1>(group, length, seed).await,
                Shape::Http2 => compare::<Http2>(group, length, seed).await,
            });
        }
        rows
    });
    measuring.await
}

/// Runs clients. On the sites' runtime, their workers would poll the clients' sockets.
pub(super) async fn on_own_thread<T: Send + 'static>(
    clients: impl AsyncFnOnce() -> T + Send + 'static,
) -> T {
    let running = tokio::task::spawn_blocking(move || {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.enable_all().build().unwrap().block_on(clients())
    });
    running.await.unwrap()
}

/// Measures one group in rounds of its own. With all groups in a round, a site would wait so long
/// for its next turn that it began with an expired cache, and with every session due for a touch.
async fn compare<C: Client>(group: &[Case], length: HttpLength, seed: u64) -> Vec<SiteRow> {
    let (route, shape, tier) = group[0].0.group();
    eprintln!("{HTTP}: {route}, {}, {tier:?}", shape.name());

    let mut loads = Vec::new();
    for case @ (_, address) in group {
        // On many connections, which also fills the site's pool before the first round.
        let users = length
            .sessions
            .max(length.connections)
            .div_ceil(CONNECTIONS);
        let signed_in = join_all((0..CONNECTIONS).map(|_| sign_in::<C>(case, users))).await;
        let requests = signed_in.into_iter().flatten().collect();

        let load = Load::<C>::connect(*address, length.connections, requests).await;
        loads.push((load, Vec::new()));
    }

    for at in turns(loads.len(), length.rounds, seed) {
        let (load, rounds) = &mut loads[at];
        rounds.push(load.run(length.turn).await);
    }

    let rows = group
        .iter()
        .zip(loads)
        .map(|((row, _), (load, rounds))| SiteRow {
            rounds,
            latency: Some(load.latency()),
            ..row.clone()
        });
    rows.collect()
}

/// Signs users in, and returns a request of each.
pub(super) async fn sign_in<C: Client>((row, address): &Case, users: usize) -> Vec<C::Request> {
    let (mut client, mut requests) = (Http1::connect(*address).await, Vec::new());
    for _ in 0..users {
        let mut browser = Browser::new();
        if row.tier != Tier::None {
            client.get(&mut browser, &start_of(row.route)).await;
            browser.wait();
            // The route may set cookies of its own, and a session's first use costs more.
            client.get(&mut browser, row.route).await;
        }
        requests.push(C::prepare(&browser, row.route, row.shape));
    }
    requests
}

/// Serves a site on a free port until the process ends.
pub(super) async fn serve(site: &Site, setup: &SiteSetup) -> SocketAddr {
    let router = match (site.open)(setup.clone()).await {
        App::Router(router) => router,
        App::Listening(address) => return address,
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    // HTTP/2 may write a response in two parts, and the second would wait for an acknowledgement.
    let listener = listener.tap_io(|stream| stream.set_nodelay(true).unwrap());
    tokio::spawn(async { axum::serve(listener, router).await.unwrap() });
    address
}

/// Calls every route of every site once, as a test.
///
/// # Panics
///
/// If a site returns a wrong counter.
pub async fn try_out(sites: &[Site], setup: &SiteSetup) {
    for site in sites.iter().filter(|site| site.tier != Tier::None) {
        let mut client = Http1::connect(serve(site, setup).await).await;
        for [read, count] in ROUTES.as_chunks().0.iter().filter(|[it, _]| site.has(it)) {
            let mut browser = Browser::new();
            client.get(&mut browser, &start_of(read)).await;
            let mut counters = Vec::new();
            for route in [read, count, read] {
                counters.push(client.get(&mut browser, route).await);
            }
            assert_eq!(counters, ["1", "2", "2"], "{}", site.name);
        }
    }
}
