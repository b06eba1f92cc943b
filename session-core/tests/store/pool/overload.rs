//! The batcher and the pool in front of a server that gets more calls than it can serve.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::batch::{BatchFailure, BatchSender, Batcher, Batching};
use session_core::store::pool::{Driver as _, Lease, Pool, Purpose, Role};
use session_core::store::wait::Deadline;
use session_core::store::{Applied, SessionId, StoreError};
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until, timeout};

use super::server::{self, CAPACITY, Server};
use super::{CONNECTIONS, SECOND, TIMEOUT, now};

async fn execute(lease: Lease<Server>, operations: usize) {
    let executed = server::execute(lease, Purpose::Read, operations).await;
    executed.unwrap();
}

struct Batches {
    pool: Pool<Server>,
    /// The number of batched operations that cost the server as much as a single one.
    scale: usize,
}

impl BatchSender for Batches {
    type Operation = ();
    type Answer = ();
    type Connection = Lease<Server>;

    fn store(&self) -> &'static str {
        Server::NAME
    }

    fn in_doubt(&self) -> Applied {
        Applied::No
    }

    fn bytes(&self, (): &()) -> usize {
        1
    }

    fn session(&self, (): &()) -> Option<SessionId> {
        None
    }

    fn has_free_connection(&self) -> bool {
        self.pool.has_free_slot()
    }

    async fn connection(&self, _: Deadline) -> Result<Lease<Server>, StoreError> {
        self.pool.acquire_for_batch(Purpose::Read).await
    }

    async fn send(
        &self,
        lease: Lease<Server>,
        operations: &[()],
    ) -> Result<Vec<Result<(), StoreError>>, BatchFailure> {
        execute(lease, operations.len().div_ceil(self.scale)).await;
        Ok(vec![Ok(()); operations.len()])
    }
}

#[derive(Clone, Copy, Debug)]
enum Call {
    Batched,
    Single,
    /// A single read, which competes with the batches for the same slots.
    List,
}

#[derive(Clone)]
struct Store {
    pool: Pool<Server>,
    batcher: Arc<Batcher<Batches>>,
}

impl Store {
    fn new() -> Self {
        Self::scaled(1)
    }

    /// A store whose batches are `scale` times as large, and take the same time.
    fn scaled(scale: u32) -> Self {
        let scale = usize::try_from(scale).unwrap();
        let server = Server::new();
        let limits = Batching {
            batch_operations: 8 * scale,
            ..Batching::default()
        };

        let pool = Pool::new(server, CONNECTIONS, TIMEOUT);
        let batches = Batches {
            pool: pool.clone(),
            scale,
        };
        let batcher = Arc::new(Batcher::new(batches, limits));
        Self { pool, batcher }
    }

    fn logins(&self) -> usize {
        self.pool.driver().state().logins
    }

    /// Returns whether a caller that leaves after `patience` is served.
    async fn serves(self, call: Call, patience: Duration) -> bool {
        let deadline = Deadline::after(TIMEOUT);
        let single = async |purpose| execute(self.pool.acquire(purpose).await.unwrap(), 1).await;
        let calling = async {
            match call {
                Call::Batched => self.batcher.call((), deadline).await.is_ok(),
                Call::Single => deadline.within(single(Purpose::Change)).await.is_some(),
                Call::List => deadline.within(single(Purpose::Read)).await.is_some(),
            }
        };
        timeout(patience, calling).await == Ok(true)
    }

    /// Begins `rate` calls a second, whatever becomes of earlier ones.
    async fn open_loop(&self, call: Call, rate: u32, seconds: u32, patience: Duration) -> Calls {
        let start = now();
        let mut calls = JoinSet::new();
        for number in 0..rate * seconds {
            sleep_until(start + number * SECOND / rate).await;
            calls.spawn(self.clone().serves(call, patience));
        }
        Calls(calls)
    }

    /// Lets patient clients call again and again. Counts their failures within `seconds`.
    async fn closed_loop(&self, call: Call, clients: u32, seconds: Range<u32>) -> usize {
        let from = now() + seconds.start * SECOND;
        let until = now() + seconds.end * SECOND;
        let client = async move |store: Self| {
            let mut failures = 0;
            while now() < until {
                let is_served = store.clone().serves(call, 2 * TIMEOUT).await;
                failures += usize::from(!is_served && now() >= from);
            }
            failures
        };

        let mut all = JoinSet::new();
        for _ in 0..clients {
            let store = self.clone();
            all.spawn(async move { client(store).await });
        }
        all.join_all().await.into_iter().sum()
    }
}

struct Calls(JoinSet<bool>);

impl Calls {
    async fn served(self) -> u32 {
        self.0.join_all().await.into_iter().map(u32::from).sum()
    }
}

#[tokio::test(start_paused = true)]
async fn a_spike_is_served_at_the_servers_capacity_and_ends() {
    for call in [Call::Batched, Call::Single] {
        // Callers leave before the store's timeout, or get its error.
        for (rate, patience) in [(150, 2 * SECOND), (200, 2 * TIMEOUT), (300, 4 * SECOND)] {
            let store = Store::new();
            let spike = store.open_loop(call, rate, 40, patience).await;
            let _recovery = store.open_loop(call, 70, 15, patience).await;
            let after = store.open_loop(call, 70, 5, patience).await;

            let served = spike.served().await / 40;
            assert!(served >= CAPACITY * 9 / 10, "{call:?}: {served} of {rate}");
            assert_eq!(after.served().await, 70 * 5, "{call:?} after {rate}");
            assert!(store.logins() <= CONNECTIONS, "{} logins", store.logins());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn patient_clients_are_all_served_although_others_give_up() {
    for (call, scale) in [(Call::Batched, 1), (Call::Batched, 8), (Call::Single, 1)] {
        for wait in [1, 4] {
            let store = Store::scaled(scale);
            let (failures, ..) = tokio::join!(
                store.closed_loop(call, wait * CAPACITY * scale, 0..20),
                // Many leave before their turn, and a few about when it comes.
                store.open_loop(call, 200, 20, SECOND * 6 / 10),
                store.open_loop(call, 10 * scale, 20, wait * SECOND),
            );
            assert_eq!(failures, 0, "{call:?} at scale {scale}, waiting {wait} s");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn patient_clients_are_all_served_again_after_a_pause() {
    for call in [Call::Batched, Call::Single] {
        for (wait, pause) in [(1, 6), (1, 9), (1, 14), (3, 7), (3, 12)] {
            let store = Store::new();
            let pausing = async {
                sleep(5 * SECOND).await;
                store.pool.driver().occupy(pause * SECOND);
            };

            let recovered = 5 + pause + 15;
            let clients = store.closed_loop(call, wait * CAPACITY, recovered..recovered + 10);
            let (failures, ()) = tokio::join!(clients, pausing);
            assert_eq!(failures, 0, "{call:?}, waiting {wait} s, paused {pause} s");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_rush_of_single_calls_does_not_hold_up_batches() {
    for (call, rate) in [(Call::Single, 20), (Call::List, 10)] {
        let store = Store::new();
        let (_rush, readers) = tokio::join!(
            store.open_loop(call, 3 * CAPACITY, 20, TIMEOUT),
            store.open_loop(Call::Batched, rate, 20, TIMEOUT / 2),
        );
        assert_eq!(readers.served().await, rate * 20, "{call:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn patient_single_calls_are_all_served_beside_batches() {
    let store = Store::new();
    let failures = tokio::join!(
        store.closed_loop(Call::List, 300, 0..30),
        store.closed_loop(Call::Batched, 16, 0..30),
    );
    assert_eq!(failures, (0, 0));
}

#[tokio::test(start_paused = true)]
async fn new_single_calls_go_first_while_the_batcher_is_overloaded() {
    let store = Store::new();
    let (_spike, is_served) = tokio::join!(
        store.open_loop(Call::Batched, 3 * CAPACITY, 15, TIMEOUT),
        async {
            sleep(9 * SECOND).await;
            let _older = store.open_loop(Call::Single, 300, 1, TIMEOUT).await;
            sleep(SECOND).await;
            store.clone().serves(Call::Single, SECOND).await
        }
    );
    assert!(is_served);
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_leaves_during_a_login_or_a_check_costs_no_login() {
    let store = Store::new();
    for _ in 0..3 {
        store.pool.driver().occupy(SECOND / 5);
        assert!(!store.clone().serves(Call::Single, SECOND / 10).await);
        sleep(SECOND).await;
    }
    assert_eq!(store.logins(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_check_that_is_as_slow_as_the_statements_costs_no_login() {
    let store = Store::new();
    let lease = store.pool.acquire(Purpose::Read).await.unwrap();
    store.pool.driver().occupy(SECOND);
    execute(lease, 1).await;

    store.pool.driver().occupy(SECOND);
    assert!(store.clone().serves(Call::Single, TIMEOUT).await);
    assert_eq!(store.logins(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_login_that_hangs_soon_frees_its_slot() {
    let server = Store::new().pool.driver().clone();
    let pool = Pool::new(server.clone(), 1, TIMEOUT);

    server.occupy(60 * SECOND);
    assert!(timeout(SECOND, pool.acquire(Purpose::Read)).await.is_err());

    server.state().busy_until = now();
    assert!(timeout(SECOND, pool.acquire(Purpose::Read)).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn reads_go_on_while_a_crowd_of_writes_hangs() {
    let pool = Store::new().pool;
    for _ in 0..1000 {
        let pool = pool.clone();
        tokio::spawn(async move {
            let _lease = pool.acquire(Purpose::Change).await;
            sleep(TIMEOUT).await;
        });
    }
    sleep(SECOND).await;

    let reads = (0..10).map(async |_| execute(pool.acquire(Purpose::Read).await.unwrap(), 1).await);
    timeout(SECOND, join_all(reads)).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_slow_load_that_was_not_hedged_lets_later_checks_be_slow_too() {
    let store = Store::new();
    let lease = store.pool.acquire(Purpose::Read).await.unwrap();
    store.pool.driver().occupy(SECOND);
    execute(lease, 1).await;

    store.pool.driver().occupy(SECOND);
    let load = store.pool.load(|mut lease| async move {
        assert!(lease.confirm(Role::Primary));
        execute(lease, 1).await;
        Ok::<_, StoreError>(())
    });
    load.await.unwrap();

    sleep(10 * SECOND).await;
    store.pool.driver().occupy(SECOND);
    assert!(store.clone().serves(Call::Single, TIMEOUT).await);
    assert_eq!(store.logins(), 1);
}
