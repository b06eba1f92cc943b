//! The load balancer in front of the servers.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::body::Bytes;
use axum::http::{HeaderName, Method, Request, Response, StatusCode};
use parking_lot::Mutex;

use super::http::{Http, Jar, SendError, timed};
use super::status::Statuses;
use super::strategy::{ByStrategy, Strategy};

/// The number of responses of which the median is shown.
const RECENT: usize = 100;
/// The cookie that names the server of a client's session.
pub(super) const NODE: &str = "node";
/// The header by which the page names a server, as long as its lesson has only one.
const TO: HeaderName = HeaderName::from_static("lab-to");

/// A round-robin counter for each way. The page and each visitor have their own: with a shared
/// count, the others could take all turns in between, and a client would always meet one server.
pub(super) type RoundRobin = ByStrategy<AtomicUsize>;

/// A balancer that sends each client to the server that its cookie `node` names, and clients
/// without one to the servers in turn.
#[derive(Debug)]
pub(super) struct Balancer {
    http: Http,
    statuses: Arc<Statuses>,
    metrics: ByStrategy<Mutex<Metrics>>,
}

/// The requests of one way, and their responses.
#[derive(Clone, Debug, Default)]
pub(super) struct Metrics {
    pub(super) asked: u64,
    pub(super) failed: u64,
    recent: VecDeque<Duration>,
}

impl Metrics {
    fn count(&mut self, took: Duration, has_failed: bool) {
        self.asked += 1;
        self.failed += u64::from(has_failed);
        self.recent.truncate(RECENT - 1);
        self.recent.push_front(took);
    }

    /// Returns the median duration of the latest responses.
    pub(super) fn median(&self) -> Duration {
        let mut recent: Vec<_> = self.recent.iter().copied().collect();
        recent.sort_unstable();
        recent.get(recent.len() / 2).copied().unwrap_or_default()
    }
}

impl Balancer {
    pub(super) fn new(http: Http, statuses: Arc<Statuses>) -> Self {
        Self {
            http,
            statuses,
            metrics: ByStrategy::default(),
        }
    }

    pub(super) fn metrics(&self, strategy: Strategy) -> Metrics {
        self.metrics.get(strategy).lock().clone()
    }

    /// Passes a request on, and returns the name of the server with its response.
    ///
    /// If a server refuses the connection, the next one gets the request. If it breaks off later,
    /// only a `GET` is sent again: any other request may have been executed.
    pub(super) async fn send(
        &self,
        strategy: Strategy,
        round_robin: &RoundRobin,
        request: &Request<Bytes>,
    ) -> (Option<&'static str>, Response<Bytes>) {
        let servers = self.order(strategy, round_robin, request);
        let ((server, response), took) = timed(async {
            for (name, address) in servers {
                match self.http.send(address, request).await {
                    Ok(response) => return (Some(name), response),
                    Err(SendError::Broken) if request.method() != Method::GET => {
                        return (Some(name), failure(StatusCode::BAD_GATEWAY));
                    }
                    Err(SendError::Refused | SendError::Broken) => {}
                }
            }
            (None, failure(StatusCode::SERVICE_UNAVAILABLE))
        })
        .await;

        let has_failed = response.status().is_server_error();
        self.metrics.get(strategy).lock().count(took, has_failed);
        (server, response)
    }

    /// Returns the servers that are up, in the order in which they are tried.
    fn order(
        &self,
        strategy: Strategy,
        round_robin: &RoundRobin,
        request: &Request<Bytes>,
    ) -> Vec<(&'static str, SocketAddr)> {
        let mut servers = self.statuses.up(strategy);
        let jar = Jar::sent(request.headers());
        let to = request.headers().get(TO).and_then(|to| to.to_str().ok());
        let node = to.or_else(|| jar.0.get(NODE).map(String::as_str));
        let named = node.and_then(|node| servers.iter().position(|(name, _)| *name == node));
        let first = named.unwrap_or_else(|| {
            let turn = round_robin.get(strategy).fetch_add(1, Ordering::Relaxed);
            turn.checked_rem(servers.len()).unwrap_or_default()
        });
        servers.rotate_left(first);
        servers
    }
}

fn failure(status: StatusCode) -> Response<Bytes> {
    let text = Bytes::from_static(b"No server could answer this request.\n");
    let mut response = Response::new(text);
    *response.status_mut() = status;
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_covers_the_latest_responses() {
        let mut metrics = Metrics::default();
        assert_eq!(metrics.median(), Duration::ZERO);
        for ms in 0..=200 {
            metrics.count(Duration::from_millis(ms), ms == 7);
        }
        assert_eq!((metrics.asked, metrics.failed), (201, 1));
        assert_eq!(metrics.median(), Duration::from_millis(151));
    }
}
