//! The round trips that a request waits for while other clients use the same server.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::time::Duration;

use fastrand::Rng;
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::browser::Shape;
use super::client::{Client as _, Http1, TIMEOUT};
use super::distance::{REFERENCE, Routing, at_a_distance};
use super::network::{Case, on_own_thread, serve, sign_in};
use super::{HTTP, HttpLength, Site, SiteRow, SiteSetup};
use crate::statistics::{median, turns};
use crate::stopwatch::Stopwatch;
use crate::table::table;

const DELAY: Duration = Duration::from_millis(5);

/// The longest pause between a client's requests. Without random pauses, clients fall into step:
/// they share each batch, and none ever finds one in flight.
const MAX_PAUSE: Duration = DELAY.saturating_mul(2);

/// The start of a turn, which is not counted. The site's connections have been idle until then.
const WARM_UP: Duration = Duration::from_millis(200);
const TURN: Duration = Duration::from_millis(700);

/// The route and the number of clients of each column.
const COLUMNS: [(&str, usize); 4] = [("/read", 4), ("/count", 4), ("/read", 32), ("/count", 32)];

/// Returns the table of the sites on axum.
pub(super) async fn measure(
    sites: &[&Site],
    setup: &SiteSetup,
    length: HttpLength,
    seed: u64,
) -> String {
    let setup = at_a_distance(setup, DELAY);
    let mut sites = sites.to_vec();
    sites.retain(|site| site.routings.contains(&Routing::OneServer));
    sites.retain(|site| site.name.starts_with("session-tower") || site.name.starts_with(REFERENCE));
    sites.sort_by_key(|site| site.tier);

    let mut lines = String::new();
    for sites in sites.chunk_by(|one, other| one.tier == other.tier) {
        lines += &compare(sites, &setup, length.visits, seed).await;
    }

    let columns = COLUMNS.map(|(route, clients)| format!("`{route}`, {clients} clients"));
    let columns = columns.join(" | ");
    let head = format!("mean round trips at {DELAY:?} | {columns} | ms of a round trip");
    table(&head, &lines)
}

/// Lets the sites of one store take turns, and returns a line for each.
async fn compare(sites: &[&Site], setup: &SiteSetup, rounds: usize, seed: u64) -> String {
    eprintln!("{HTTP}: concurrent clients, {:?}", sites[0].tier);
    let case =
        |site, route, address: SocketAddr| (SiteRow::new(site, route, Shape::Http1), address);

    let mut loads = Vec::new();
    for site in sites {
        let address = serve(site, setup).await;
        loads.extend(COLUMNS.map(|(route, clients)| (case(site, route, address), clients)));
    }
    // The unit is a single client's read on the first site, which has no cache. It includes what
    // the proxy, HTTP and the server add to the delay.
    loads.push((case(sites[0], "/read", serve(sites[0], setup).await), 1));

    let means = on_own_thread(async move || {
        let mut random = Rng::with_seed(seed);
        let mut means = vec![Vec::new(); loads.len()];
        for at in turns(loads.len(), rounds, seed) {
            let (case, clients) = &loads[at];
            means[at].push(turn(case, *clients, &mut random).await);
        }
        means
    });
    let means = means.await;
    let mut seconds: Vec<f64> = means.iter().filter_map(|means| median(means)).collect();
    let round_trip = seconds.pop().unwrap();

    let mut lines = String::new();
    for (site, seconds) in sites.iter().zip(seconds.chunks(COLUMNS.len())) {
        let _ = write!(lines, "| {} |", site.name);
        for seconds in seconds {
            let _ = write!(lines, " {:.2} |", seconds / round_trip);
        }
        let _ = writeln!(lines, " {:.2} |", round_trip * 1e3);
    }
    lines
}

/// Returns the mean seconds of a request. Each client has a session of its own.
async fn turn(case: &Case, clients: usize, random: &mut Rng) -> f64 {
    let requests = join_all((0..clients).map(|_| sign_in::<Http1>(case, 1))).await;

    let watch = Stopwatch::start();
    let clients = requests
        .into_iter()
        .flatten()
        .map(|request| browse(case.1, request, watch, random.fork()));
    let latencies = timeout(TIMEOUT, join_all(clients)).await;
    let latencies = latencies.expect("the site answers").concat();

    latencies.iter().sum::<f64>() / f64::from(u32::try_from(latencies.len()).unwrap())
}

/// Repeats a request until the turn is over, and returns the seconds of each one that counts.
async fn browse(
    server: SocketAddr,
    mut request: String,
    turn: Stopwatch,
    mut random: Rng,
) -> Vec<f64> {
    let mut client = Http1::connect(server).await;

    let mut latencies = Vec::new();
    while turn.seconds() < TURN.as_secs_f64() {
        sleep(MAX_PAUSE.mul_f64(random.f64())).await;

        let is_warm = turn.seconds() >= WARM_UP.as_secs_f64();
        let latency = Stopwatch::start();
        client.send(&mut request).await;
        if is_warm {
            latencies.push(latency.seconds());
        }
    }
    latencies
}
