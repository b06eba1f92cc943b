//! Bounds on waiting: in number, in bytes and in time.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::poll_immediate;
use session_core::store::batch::Batching;
use session_core::store::{Applied, ErrorKind};

use super::{
    Server, TIMEOUT, begin, begin_within, call, one_in_flight, operation, over, poisoned, settle,
};
#[tokio::test(start_paused = true)]
async fn a_full_queue_refuses_a_call_at_once() {
    let few = Batching {
        waiting_operations: 10,
        ..one_in_flight()
    };
    let small = Batching {
        waiting_bytes: 10,
        ..one_in_flight()
    };
    for bounds in [few, small] {
        let (server, calls) = over(Server::closed(), bounds);
        let under_way = begin(&calls, (0..2).map(operation)).await;
        let waiting = begin(&calls, (2..12).map(operation)).await;
        let refused = poll_immediate(call(&calls, operation(12))).await;
        let error = refused.unwrap().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable);
        assert_eq!(error.applied(), Applied::No);
        assert_eq!(server.applied(12), 0);
        // A cancelled caller frees its slot in the queue.
        waiting[3].abort();
        settle().await;
        let after = begin(&calls, [operation(13)]).await;
        server.gate.add_permits(9);
        for (number, answer) in under_way
            .into_iter()
            .chain(waiting)
            .chain(after)
            .enumerate()
        {
            assert_eq!(answer.await.is_ok_and(|answer| answer.is_ok()), number != 5);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn each_caller_has_its_own_deadline() {
    let (server, calls) = over(Server::closed(), one_in_flight());
    let mut begun = begin(&calls, [operation(0)]).await;
    let spawn = |number, seconds| begin_within(&calls, operation(number), seconds);
    let sent = [spawn(1, 1), spawn(2, 4)];
    settle().await;
    let waiting = [spawn(3, 1), spawn(4, 4)];
    settle().await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    server.gate.add_permits(9);
    let [short, long] = sent;
    assert_eq!(
        short.await.unwrap().unwrap_err().applied(),
        Applied::Unknown
    );
    assert_eq!(long.await.unwrap().unwrap(), 2);
    let [short, long] = waiting;
    assert_eq!(short.await.unwrap().unwrap_err().applied(), Applied::No);
    assert_eq!(long.await.unwrap().unwrap(), 4);
    begun.pop().unwrap().await.unwrap().unwrap();
    let expected: [&[usize]; 3] = [&[0], &[1, 2], &[4]];
    assert_eq!(server.batches(), expected);
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_operation_is_not_retried() {
    let server = Server {
        takes: Duration::from_secs(2),
        ..Server::open()
    };
    let (server, calls) = over(server, Batching::default());
    let lone = begin(&calls, [operation(0)]).await;
    let spawn = |operation, seconds| begin_within(&calls, operation, seconds);
    let short = spawn(operation(1), 1);
    let gone = spawn(operation(2), 9);
    let guilty = spawn(poisoned(3), 9);
    let long = spawn(operation(4), 9);
    settle().await;
    gone.abort();
    assert!(short.await.unwrap().is_err());
    assert!(guilty.await.unwrap().is_err());
    assert_eq!(long.await.unwrap().unwrap(), 4);
    assert!(lone.into_iter().all(|lone| lone.is_finished()));
    let expected: [&[usize]; 4] = [&[0], &[1, 2, 3, 4], &[3, 4], &[3]];
    assert_eq!(server.batches()[..4], expected);
}

#[tokio::test(start_paused = true)]
async fn a_connection_acquired_at_the_deadline_is_too_late() {
    let server = Server {
        connect_delay: TIMEOUT,
        ..Server::open()
    };
    let (server, calls) = over(server, Batching::default());
    for answer in begin(&calls, (0..9).map(operation)).await {
        let error = answer.await.unwrap().unwrap_err();
        assert_eq!(error.applied(), Applied::No);
    }
    assert!(server.batches().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_call_that_arrives_while_others_wait_for_a_connection_keeps_its_own_deadline() {
    let server = Server {
        connect_delay: Duration::from_secs(4),
        ..Server::open()
    };
    let (server, calls) = over(server, one_in_flight());
    let lone = begin(&calls, [operation(0)]).await;
    let spawn = |number, seconds| begin_within(&calls, operation(number), seconds);
    let early = spawn(1, 3);
    tokio::time::sleep(Duration::from_secs(2)).await;
    let late = spawn(2, 9);
    let error = early.await.unwrap().unwrap_err();
    assert_eq!(error.applied(), Applied::No);
    assert_eq!(late.await.unwrap().unwrap(), 2);
    assert!(lone.into_iter().all(|lone| lone.is_finished()));
    let expected: [&[usize]; 2] = [&[0], &[2]];
    assert_eq!(server.batches(), expected);
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_hangs_times_out_at_the_latest_deadline() {
    let (server, calls) = over(Server::closed(), Batching::default());
    let begun = begin(&calls, (0..200).map(operation)).await;
    for (number, answer) in begun.into_iter().enumerate() {
        let error = answer.await.unwrap().unwrap_err();
        let expected = match server.batches().concat().contains(&number) {
            true => Applied::Unknown,
            false => Applied::No,
        };
        assert_eq!(error.applied(), expected, "{number}");
    }
    settle().await;
    // What hung has been dropped, and is no longer in flight.
    assert_eq!(server.under_way.load(Ordering::SeqCst), 0);
    server.gate.add_permits(9);
    assert_eq!(call(&calls, operation(999)).await.unwrap(), 999);
}

#[test]
fn a_runtime_that_ends_takes_what_is_under_way_with_it() {
    let (server, calls) = over(Server::closed(), Batching::default());
    let runtime = || {
        tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build()
            .unwrap()
    };
    let first = runtime();
    first.block_on(async { begin(&calls, (0..300).map(operation)).await });
    drop(first);
    server.gate.add_permits(9);
    let answer = runtime().block_on(call(&calls, operation(999)));
    assert_eq!(answer.unwrap(), 999);
}
