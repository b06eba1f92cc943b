//! The only request that a quiet site gets, a second or 45 seconds after the last.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;

use super::browser::Browser;
use super::client::{Client as _, Http1};
use super::distance::{Times, readers};
use super::network::serve;
use super::{HttpLength, Site, SiteSetup, sign_in};
use crate::statistics::turns;
use crate::stopwatch::Stopwatch;

pub(super) const READ: &str = "read, quiet for 1 s";
pub(super) const WRITE: &str = "write, quiet for 1 s";
pub(super) const SIGN_IN: &str = "sign-in, quiet for 1 s";
pub(super) const LIMITED_SIGN_IN: &str = "sign-in with a limit, quiet for 1 s";
pub(super) const LATE_READ: &str = "read, quiet for 45 s";

/// The number of servers of each site. They share a pause, and each yields one time after it.
const SERVERS: usize = 5;
/// The number of pauses of each kind. What happens in one, such as a vacuum, affects all servers.
const ROUNDS: usize = 3;

/// Returns the times of each site.
pub(super) async fn compare(
    sites: &[&Site],
    setup: &SiteSetup,
    length: HttpLength,
    seed: u64,
) -> Vec<Times> {
    let start = |site| join_all((0..SERVERS).map(move |_| Visitor::on_new_server(site, setup)));
    let mut visitors = join_all(sites.iter().copied().map(start)).await;

    let rounds = length.visits.min(ROUNDS);
    let mut pages = [
        (1, READ, "/read"),
        (1, WRITE, "/count"),
        (1, SIGN_IN, sign_in::PLAIN),
        (1, LIMITED_SIGN_IN, sign_in::WITH_ATTEMPT),
    ]
    .repeat(rounds);
    if length.pauses {
        pages.extend([(45, LATE_READ, "/read")].repeat(rounds));
    }

    let mut times = vec![Times::new(); sites.len()];
    for ((pause, page, route), round) in pages.into_iter().zip(0..) {
        sleep(Duration::from_secs(pause)).await;
        for at in turns(sites.len(), SERVERS, seed ^ round) {
            if !sites[at].has(route) {
                continue;
            }
            visitors[at].rotate_left(1);
            let seconds = visitors[at][0].get(route).await;
            times[at].entry(page).or_default().push(seconds);
        }
    }
    times
}

/// The only user of a server.
struct Visitor {
    server: SocketAddr,
    browser: Browser,
}

impl Visitor {
    async fn on_new_server(site: &Site, setup: &SiteSetup) -> Self {
        let server = serve(site, setup).await;
        let browser = readers(site, server, 1).await.remove(0);
        let mut visitor = Self { server, browser };

        // Each connection prepares its statements.
        for _ in 0..5 {
            for route in ["/count", sign_in::PLAIN, sign_in::WITH_ATTEMPT] {
                if site.has(route) {
                    visitor.get(route).await;
                }
            }
        }
        visitor
    }

    /// Returns the seconds of a request. A sign-in comes from a browser without a session.
    async fn get(&mut self, route: &str) -> f64 {
        let mut client = Http1::connect(self.server).await;
        let browser = if sign_in::ROUTES.contains(&route) {
            &mut Browser::new()
        } else {
            &mut self.browser
        };

        let watch = Stopwatch::start();
        client.get(browser, route).await;
        watch.seconds()
    }
}
