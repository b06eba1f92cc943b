//! The traffic of a cluster.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use session_conformance::Proxy;
use tokio::time::sleep;

use super::node::Request;
use super::process::{Node, Options, met};
use super::{ClusterContender, ClusterRow, Metric, Run, row};

/// The bytes of the name and the value that an update changes, which are not overhead.
const UPDATE: f64 = 51.0;
/// The time after which all changes have been sent, including touches.
const SETTLE: Duration = Duration::from_millis(2_500);

/// Starts a cluster in which every connection goes through a proxy.
pub(super) async fn cabled(
    run: &Run<'_>,
    contender: &ClusterContender,
    count: usize,
) -> (Vec<Node>, Vec<Proxy>) {
    let (mut nodes, mut proxies) = (Vec::new(), Vec::<Proxy>::new());
    for _ in 0..count {
        // It leads to the node once that has a port.
        let proxy = Proxy::start(0).await;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, proxy.port()));
        let options = Options {
            advertise: Some(address),
            waits: false,
        };
        let mut node = run.start(contender, &nodes, options).await;
        let node_address: SocketAddr = node.address.parse().unwrap();
        proxy.lead_to(node_address.port());
        node.request(Request::Ready).await;
        node.address = address.to_string();
        nodes.push(node);
        proxies.push(proxy);
    }
    met(&nodes).await;
    (nodes, proxies)
}

/// The bytes to and from the first of two nodes.
fn passed(proxies: &[Proxy]) -> [f64; 2] {
    let [to_first, from_first] = proxies[0].passed();
    let [to_second, from_second] = proxies[1].passed();
    let float = |bytes: usize| f64::from(u32::try_from(bytes).unwrap());
    [float(to_first + from_second), float(from_first + to_second)]
}

/// The bytes on the wire of an update, a touch and an end, between two nodes.
pub(super) async fn counted(run: &Run<'_>) -> Vec<ClusterRow> {
    let contender = run.ours();
    let count = run.length.counted;
    let each = f64::from(u32::try_from(count).unwrap());
    let (nodes, proxies) = cabled(run, contender, 2).await;
    nodes[1].request(Request::Make(count)).await;
    nodes[0].at(Request::Sessions(count)).await;
    sleep(SETTLE).await;
    let requests = [
        (Metric::UpdateBusy, Request::FloodCount(count)),
        (Metric::UpdateAlone, Request::Write(count)),
        (Metric::Touch, Request::Touch(count)),
        (Metric::End, Request::End(count)),
    ];
    let mut rows = Vec::new();
    for (metric, request) in requests {
        let watch = crate::stopwatch::Stopwatch::start();
        let before = passed(&proxies);
        nodes[1].request(request).await;
        sleep(SETTLE).await;
        let (after, time) = (passed(&proxies), watch.seconds());
        // Without the traffic of an idle cluster.
        sleep(SETTLE).await;
        let idle = passed(&proxies);
        let share = time / SETTLE.as_secs_f64();
        let own = [0, 1].map(|way| {
            let own = after[way] - before[way] - (idle[way] - after[way]) * share;
            own.max(0.0) / each
        });
        rows.push(match metric {
            Metric::UpdateBusy | Metric::UpdateAlone => {
                row(metric, contender, vec![own[0] - UPDATE, own[1]])
            }
            _ => row(metric, contender, vec![own[0]]),
        });
    }
    rows
}

/// The bytes per second that each node of an idle cluster sends.
pub(super) async fn idle(run: &Run<'_>) -> Vec<ClusterRow> {
    let count = run.length.nodes[2];
    let (_nodes, proxies) = cabled(run, run.ours(), count).await;
    sleep(SETTLE).await;
    let sent = || -> usize { proxies.iter().flat_map(Proxy::passed).sum() };
    let before = sent();
    sleep(Duration::from_secs(run.length.idle)).await;
    let bytes = f64::from(u32::try_from(sent() - before).unwrap());
    let nodes = f64::from(u32::try_from(count).unwrap());
    let seconds = Duration::from_secs(run.length.idle).as_secs_f64();
    vec![row(Metric::Idle, run.ours(), vec![bytes / nodes / seconds])]
}
