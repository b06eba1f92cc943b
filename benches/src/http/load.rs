//! Load on one route of a site. Its connections stay open, so that turns can be short.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;

use super::client::{Client, TIMEOUT};
use crate::statistics::percentile;
use crate::stopwatch::Stopwatch;

/// The fewest requests of a turn for each connection, so that its start and its end do not dominate
/// on a slow site.
const MIN_REQUESTS: usize = 16;

/// The connections to a site, and the requests that they take in turn.
pub(super) struct Load<C: Client> {
    clients: Vec<C>,
    requests: RefCell<VecDeque<C::Request>>,
    sent: Cell<usize>,
    /// The seconds of every request.
    latencies: RefCell<Vec<f64>>,
}

impl<C: Client> Load<C> {
    pub(super) async fn connect(
        address: SocketAddr,
        connections: usize,
        requests: Vec<C::Request>,
    ) -> Self {
        Self {
            clients: join_all((0..connections).map(|_| C::connect(address))).await,
            requests: RefCell::new(requests.into()),
            sent: Cell::new(0),
            latencies: RefCell::default(),
        }
    }

    /// Takes a turn of at least `time`, and returns its requests per second.
    pub(super) async fn run(&mut self, time: Duration) -> f64 {
        let (watch, before) = (Stopwatch::start(), self.sent.get());
        let sent = || self.sent.get() - before;
        let min_requests = MIN_REQUESTS * self.clients.len();
        let connections = self.clients.iter_mut().map(async |client| {
            while watch.seconds() < time.as_secs_f64() || sent() < min_requests {
                self.sent.set(self.sent.get() + 1);
                let mut request = self.requests.borrow_mut().pop_front().unwrap();
                let latency = Stopwatch::start();
                client.send(&mut request).await;
                self.requests.borrow_mut().push_back(request);
                self.latencies.borrow_mut().push(latency.seconds());
            }
        });
        let answered = tokio::time::timeout(TIMEOUT, join_all(connections));
        answered.await.expect("the site answers");
        f64::from(u32::try_from(sent()).unwrap()) / watch.seconds()
    }

    /// The median and the 99th percentile of a request's seconds, over all turns.
    pub(super) fn latency(&self) -> [f64; 2] {
        [50, 99].map(|percent| percentile(&self.latencies.borrow(), percent).unwrap())
    }
}
