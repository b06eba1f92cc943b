//! A busy site whose network drops all its connections, or only pauses.

use std::sync::Arc;
use std::time::Duration;

use session_core::store::batch::{Batcher, Batching};
use session_core::store::pool::{Pool, Purpose};
use session_core::store::wait::Deadline;
use session_core::store::{Applied, StoreError};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::server::{Admission, Server, execute};
use super::{CONNECTIONS, MILLISECOND, SECOND, TIMEOUT, now};
use crate::sender::{Backend, Sender};

/// Requests a second, and the milliseconds of a round trip.
const SITES: [(u32, u32); 3] = [(50, 2), (800, 10), (2000, 6)];

/// Sends loads or changes as the SQL stores do.
struct Statements {
    pool: Pool<Server>,
    purpose: Purpose,
}

/// Loads, and tries once more if that has cost the connection.
async fn load(pool: &Pool<Server>) -> Result<(), StoreError> {
    let attempt = || pool.load(|lease| execute(lease, Purpose::Read, 1));
    match attempt().await {
        Ok(()) => Ok(()),
        Err(_) => attempt().await,
    }
}

impl Backend for Statements {
    fn in_doubt(&self) -> Applied {
        self.purpose.in_doubt()
    }

    fn has_free_connection(&self) -> bool {
        self.pool.has_free_slot()
    }

    async fn execute(&self, _: usize) -> Result<(), StoreError> {
        if self.purpose == Purpose::Read {
            return load(&self.pool).await;
        }

        let lease = self.pool.acquire_for_batch(self.purpose).await?;
        execute(lease, self.purpose, 1).await
    }
}

#[derive(Debug)]
struct Request {
    begun: Instant,
    ended: Instant,
    has_read: bool,
    /// `true` if it has succeeded, with its write if it had one.
    is_served: bool,
}

fn pool_at(round_trip: Duration) -> (Pool<Server>, Server) {
    let server = Server::new();
    server.state().cost = Duration::ZERO;
    server.state().round_trip = round_trip;
    (Pool::new(server.clone(), CONNECTIONS, TIMEOUT), server)
}

/// Begins `rate` requests a second, for four seconds. Every fifth one writes after its load.
async fn requests(pool: &Pool<Server>, rate: u32) -> Vec<Request> {
    let batcher = |purpose| {
        let pool = pool.clone();
        let limits = Batching {
            in_flight: 4,
            ..Batching::default()
        };
        Arc::new(Batcher::new(Sender(Statements { pool, purpose }), limits))
    };
    let loads = batcher(Purpose::Read);
    let changes = batcher(Purpose::Change);

    let start = now();
    let mut requests = JoinSet::new();
    for number in 0..4 * rate {
        sleep_until(start + number * SECOND / rate).await;
        let (loads, changes) = (Arc::clone(&loads), Arc::clone(&changes));
        requests.spawn(async move {
            let begun = now();
            let has_read = loads.call((), Deadline::after(TIMEOUT)).await.is_ok();
            let write = changes.call((), Deadline::after(TIMEOUT));
            let is_served = has_read && (number % 5 != 0 || write.await.is_ok());
            Request {
                begun,
                ended: now(),
                has_read,
                is_served,
            }
        });
    }
    requests.join_all().await
}

#[tokio::test(start_paused = true)]
async fn no_read_fails_and_all_is_normal_a_second_and_a_half_after_the_drop() {
    for (rate, millis) in SITES {
        // The connections are in another state at each moment.
        for moment in 0..8 {
            let round_trip = millis * MILLISECOND;
            let (pool, server) = pool_at(round_trip);
            let dropped_at = now() + SECOND + moment * 67 * MILLISECOND;
            let dropping = async {
                sleep_until(dropped_at).await;
                server.drop_connections();
            };
            let (requests, ()) = tokio::join!(requests(&pool, rate), dropping);

            let normal_at = dropped_at + SECOND * 3 / 2;
            for request in requests {
                let case = || format!("{rate} a second, drop at {dropped_at:?}: {request:?}");
                assert!(request.has_read, "{}", case());
                assert!(request.is_served || request.begun < normal_at, "{}", case());

                let is_quick = request.ended - request.begun <= 10 * round_trip;
                assert!(is_quick || request.ended <= normal_at, "{}", case());
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_pause_of_the_network_or_the_server_fails_nothing() {
    for (rate, millis) in SITES {
        for (pause, is_of_network) in [(300, true), (1200, true), (300, false), (2500, false)] {
            let (pool, server) = pool_at(millis * MILLISECOND);
            let pausing = async {
                sleep(SECOND).await;
                if is_of_network {
                    server.state().paused_until = now() + pause * MILLISECOND;
                } else {
                    server.occupy(pause * MILLISECOND);
                }
            };
            let (requests, ()) = tokio::join!(requests(&pool, rate), pausing);

            let failed = requests.iter().filter(|request| !request.is_served);
            assert_eq!(failed.count(), 0, "{rate} a second, {pause} ms");

            // Beyond the pool's own connections, there is at most one hedge.
            let logins = server.state().logins;
            assert!(logins <= CONNECTIONS + 1, "{rate}, {pause} ms: {logins}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_that_the_server_is_running_outlasts_the_loss_of_another_connection() {
    let (pool, server) = pool_at(Duration::ZERO);
    let reading = pool.acquire(Purpose::Read).await.unwrap();
    server.drop_connections();
    let writing = pool.acquire(Purpose::Change).await.unwrap();
    drop(reading);

    server.state().commits_hang_until = now() + 4 * SECOND;
    let (written, loaded) = tokio::join!(
        execute(writing, Purpose::Change, 1),
        timeout(SECOND, load(&pool))
    );
    loaded.unwrap().unwrap();
    written.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_load_is_hedged_again_if_the_server_was_out_of_reach_at_first() {
    let (pool, server) = pool_at(Duration::ZERO);
    load(&pool).await.unwrap();
    server.drop_connections();
    server.state().admission = Admission::Refuses;

    let recovery = async {
        sleep(SECOND * 6 / 5).await;
        server.state().admission = Admission::Accepts;
    };
    let (loaded, ()) = tokio::join!(timeout(2 * SECOND, load(&pool)), recovery);
    loaded.unwrap().unwrap();
}
