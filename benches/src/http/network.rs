//! Requests over the network, from another process.

use std::net::SocketAddr;

use super::browser::Browser;
use super::client::Client;
use super::load::{Load, LoadMetrics};
use super::{
    App, CONNECTIONS, HTTP, HttpLength, ROUTES, Site, SiteRow, SiteSetup, Tier, start_of, turns,
};
use crate::statistics::median;

/// Measures every route of every site, in rounds.
pub(super) async fn measure(
    sites: impl Iterator<Item = &Site>,
    setup: &SiteSetup,
    length: HttpLength,
    seed: u64,
) -> Vec<SiteRow> {
    let mut loads = Vec::new();
    for site in sites {
        eprintln!("{HTTP}: signing in to {}", site.name);
        let address = serve(site, setup).await;
        let mut client = Client::connect(address).await;
        for route in ROUTES.into_iter().filter(|route| site.has(route)) {
            let mut requests = Vec::new();
            for _ in 0..length.sessions {
                let mut browser = Browser::new();
                if site.tier != Tier::None {
                    client.get(&mut browser, &start_of(route)).await;
                    browser.wait();
                    // The route may set cookies of its own, and a session's first use costs more.
                    client.get(&mut browser, route).await;
                }
                requests.push(browser.request(route));
            }
            let row = SiteRow::new(site, route, None);
            loads.push((row, Load::new(address, &requests), Vec::new()));
        }
    }
    for (turn, at) in turns(loads.len(), length.rounds, seed).enumerate() {
        if turn % loads.len() == 0 {
            eprintln!(
                "{HTTP}: round {} of {}",
                turn / loads.len() + 1,
                length.rounds
            );
        }
        let (_, load, seen) = &mut loads[at];
        seen.push(load.run(CONNECTIONS, length.turn).await);
    }
    let rows = loads.into_iter().map(|(row, _, seen)| {
        let all = |metric: fn(&LoadMetrics) -> f64| seen.iter().map(metric).collect::<Vec<_>>();
        SiteRow {
            rounds: all(|it| it.rate),
            latency: Some([all(|it| it.p50), all(|it| it.p99)].map(|it| median(&it).unwrap())),
            ..row
        }
    });
    rows.collect()
}

/// Serves a site on a free port until the process ends.
async fn serve(site: &Site, setup: &SiteSetup) -> SocketAddr {
    let router = match (site.open)(setup.clone()).await {
        App::Router(router) => router,
        App::Listening(address) => return address,
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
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
        let mut client = Client::connect(serve(site, setup).await).await;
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
