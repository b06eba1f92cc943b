//! The rules in the pool's documentation: each row of its two tables, and the life of a connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::pool::{Lease, Pool, Purpose, Role};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::server::{Admission, Server, execute};
use super::{CONNECTIONS, MILLISECOND, SECOND, TIMEOUT, now};

fn pool_of(connections: usize) -> (Pool<Server>, Server) {
    let server = Server::new();
    server.state().cost = Duration::ZERO;
    (Pool::new(server.clone(), connections, TIMEOUT), server)
}

/// Takes leases until the next one is not granted within a second.
async fn take_all(pool: &Pool<Server>, purpose: Purpose) -> Vec<Lease<Server>> {
    let mut leases = Vec::new();
    while let Ok(lease) = timeout(SECOND, pool.acquire(purpose)).await {
        leases.push(lease.unwrap());
    }
    leases
}

fn number(lease: &mut Lease<Server>) -> usize {
    lease.connection().unwrap().number
}

/// The number of single calls of a rush that are served before a batch that arrives just after it.
async fn served_before_a_batch(pool: &Pool<Server>) -> usize {
    let served = Arc::new(AtomicUsize::new(0));
    let mut rush = JoinSet::new();
    for _ in 0..100 {
        let (pool, served) = (pool.clone(), Arc::clone(&served));
        rush.spawn(async move {
            let _lease = pool.acquire(Purpose::Change).await.unwrap();
            sleep(2 * MILLISECOND).await;
            served.fetch_add(1, Ordering::SeqCst);
        });
    }
    sleep(MILLISECOND).await;

    let batch = pool.acquire_for_batch(Purpose::Change).await.unwrap();
    let before = served.load(Ordering::SeqCst);
    drop(batch);
    rush.join_all().await;
    before
}

#[tokio::test(start_paused = true)]
async fn eight_single_calls_a_slot_go_before_a_batch_and_one_until_an_overload_is_long_over() {
    let (pool, server) = pool_of(1);
    assert_eq!(served_before_a_batch(&pool).await, 8);

    // Callers leave after their calls were sent.
    for _ in 0..12 {
        let lease = pool.acquire(Purpose::Change).await.unwrap();
        server.occupy(SECOND * 8 / 10);
        let call = execute(lease, Purpose::Change, 1);
        timeout(SECOND * 6 / 10, call).await.unwrap_err();
        sleep(SECOND / 4).await;
    }

    assert_eq!(served_before_a_batch(&pool).await, 1, "overloaded");
    sleep(10 * SECOND).await;
    assert_eq!(served_before_a_batch(&pool).await, 1, "recovering");
    sleep(10 * SECOND).await;
    assert_eq!(served_before_a_batch(&pool).await, 8, "normal");
}

#[tokio::test(start_paused = true)]
async fn a_fifth_as_many_reads_pass_a_crowd_of_writes_but_wait_only_half_a_second_for_that() {
    for (wait, is_served) in [(400 * MILLISECOND, true), (600 * MILLISECOND, false)] {
        let (pool, _) = pool_of(CONNECTIONS);
        let mut crowd = JoinSet::new();
        for _ in 0..1000 {
            let pool = pool.clone();
            crowd.spawn(async move { pool.acquire(Purpose::Change).await });
        }
        sleep(SECOND).await;

        let reads = take_all(&pool, Purpose::Read).await;
        assert_eq!(reads.len(), CONNECTIONS / 5);

        let release = async {
            sleep(wait).await;
            drop(reads);
        };
        let (next, ()) = tokio::join!(timeout(SECOND, pool.acquire(Purpose::Read)), release);
        assert_eq!(next.is_ok(), is_served, "after {wait:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn writes_leave_a_fifth_of_the_slots_to_reads() {
    for purpose in [Purpose::Change, Purpose::Maintenance] {
        let (pool, _) = pool_of(CONNECTIONS);
        let writes = take_all(&pool, purpose).await;
        let reads = take_all(&pool, Purpose::Read).await;
        assert_eq!((writes.len(), reads.len()), (8, 2));
    }
}

#[tokio::test(start_paused = true)]
async fn no_more_connections_are_opened_than_there_are_slots() {
    let (pool, server) = pool_of(CONNECTIONS);
    for _ in 0..2 {
        assert_eq!(take_all(&pool, Purpose::Read).await.len(), CONNECTIONS);
    }
    assert_eq!(server.state().logins, CONNECTIONS);
}

#[tokio::test(start_paused = true)]
async fn a_call_takes_the_connection_that_was_used_last_unless_that_was_long_ago() {
    let (pool, server) = pool_of(3);
    let mut leases = take_all(&pool, Purpose::Read).await;
    leases.swap(1, 2);
    drop(leases);
    assert_eq!(number(&mut pool.acquire(Purpose::Read).await.unwrap()), 2);

    sleep(30 * SECOND).await;
    assert_eq!(number(&mut pool.acquire(Purpose::Read).await.unwrap()), 4);
    assert_eq!(server.state().open, 1);
}

#[tokio::test(start_paused = true)]
async fn a_call_whose_login_is_slow_takes_an_idle_connection_and_the_pool_still_grows() {
    let (pool, server) = pool_of(CONNECTIONS);
    let first = pool.acquire(Purpose::Read).await.unwrap();
    server.state().admission = Admission::Delays(3 * SECOND);

    let begun = now();
    let release = async {
        sleep(SECOND / 10).await;
        drop(first);
    };
    let (second, ()) = tokio::join!(biased; pool.acquire(Purpose::Read), release);
    let mut second = second.unwrap();
    assert_eq!((number(&mut second), now() - begun), (1, SECOND));

    sleep(3 * SECOND).await;
    assert_eq!(number(&mut pool.acquire(Purpose::Read).await.unwrap()), 2);
}

#[tokio::test(start_paused = true)]
async fn a_refused_call_waits_for_an_open_connection_and_tries_each_slot_once_a_second() {
    for admission in [Admission::Refuses, Admission::HasTooMany] {
        let (pool, server) = pool_of(2);
        let first = pool.acquire(Purpose::Read).await.unwrap();
        server.state().admission = admission;

        let release = async {
            sleep(SECOND * 5 / 2).await;
            drop(first);
        };
        let (second, ()) = tokio::join!(pool.acquire(Purpose::Read), release);
        assert_eq!(number(&mut second.unwrap()), 1);
        assert_eq!(server.state().logins, 1 + 3);
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_without_any_connection_tries_a_full_server_twenty_more_times() {
    let (pool, server) = pool_of(CONNECTIONS);
    server.state().admission = Admission::HasTooMany;

    let begun = now();
    pool.acquire(Purpose::Read).await.unwrap_err();
    assert_eq!(server.state().logins, 21);
    assert_eq!(now() - begun, 21 * 50 * MILLISECOND);

    let make_room = async {
        sleep(SECOND / 2).await;
        server.state().admission = Admission::Accepts;
    };
    let (lease, ()) = tokio::join!(pool.acquire(Purpose::Read), make_room);
    lease.unwrap();
}

#[tokio::test(start_paused = true)]
async fn any_other_refusal_fails_the_call_at_once() {
    let (pool, server) = pool_of(CONNECTIONS);
    server.state().admission = Admission::Refuses;

    let begun = now();
    let error = pool.acquire(Purpose::Read).await.unwrap_err();
    assert!(error.in_words().contains("refused"), "{error:?}");
    assert_eq!((server.state().logins, now()), (1, begun));
}

#[tokio::test(start_paused = true)]
async fn a_read_only_server_serves_only_reads_and_its_connection_is_soon_replaced() {
    let (pool, server) = pool_of(CONNECTIONS);
    server.state().role = Role::ReadOnly;

    let error = pool.acquire(Purpose::Change).await.unwrap_err();
    assert!(error.in_words().contains("read-only"), "{error:?}");
    assert_eq!(number(&mut pool.acquire(Purpose::Read).await.unwrap()), 1);

    server.state().role = Role::Primary;
    sleep(SECOND / 2).await;
    assert!(!pool.acquire(Purpose::Read).await.unwrap().is_read_only());
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_is_never_idle_notices_a_demotion_within_half_a_second() {
    let (pool, server) = pool_of(1);
    drop(pool.acquire(Purpose::Change).await.unwrap());
    server.state().role = Role::ReadOnly;

    let writes = async {
        while pool.acquire(Purpose::Change).await.is_ok() {
            sleep(10 * MILLISECOND).await;
        }
    };
    timeout(510 * MILLISECOND, writes).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn abandoned_commits_keep_their_slots_for_as_long_as_the_server_runs_them() {
    let (pool, server) = pool_of(CONNECTIONS);
    // They end between two probes, so that their replies come first.
    server.state().commits_hang_until = now() + 60 * SECOND + SECOND / 4;

    let writes = take_all(&pool, Purpose::Change).await.into_iter();
    let writes = writes.map(|lease| execute(lease, Purpose::Change, 1));
    timeout(SECOND, join_all(writes)).await.unwrap_err();

    sleep(50 * SECOND).await;
    assert_eq!(take_all(&pool, Purpose::Change).await.len(), 0);
    assert_eq!(take_all(&pool, Purpose::Read).await.len(), 2);

    sleep(10 * SECOND).await;
    assert_eq!(take_all(&pool, Purpose::Change).await.len(), 8);
    assert!(server.state().logins <= CONNECTIONS + 1);
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_statement_that_the_server_is_not_running_frees_its_slot() {
    let (pool, server) = pool_of(3);
    let writes = take_all(&pool, Purpose::Change).await.into_iter();
    server.drop_connections();

    let writes = writes.map(|lease| execute(lease, Purpose::Change, 1));
    timeout(SECOND, join_all(writes)).await.unwrap_err();
    assert_eq!(take_all(&pool, Purpose::Change).await.len(), 2);
}
