//! Batches that fail, and callers that are cancelled: each caller gets a correct reply.

use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{join, poll_immediate};
use session_core::store::Applied;
use session_core::store::batch::Batching;

use super::{Fault, Server, begin, call, one_in_flight, operation, over, poisoned, settle};

#[tokio::test(start_paused = true)]
async fn a_poisoned_operation_among_64_fails_alone() {
    for guilty in [1, 2, 33, 64] {
        let (server, calls) = over(Server::closed(), Batching::default());
        let operations = (0..=64).map(|number| match number == guilty {
            true => poisoned(number),
            false => operation(number),
        });
        let begun = begin(&calls, operations).await;
        server.gate.add_permits(99);
        for (number, answer) in begun.into_iter().enumerate() {
            let answer = answer.await.unwrap();
            assert_eq!(answer.is_err(), number == guilty, "{number}");
            assert_eq!(server.applied(number), usize::from(number != guilty));
            if let Err(error) = answer {
                assert_eq!(error.applied(), Applied::No);
            }
        }
        let batches = server.batches().len();
        assert!(batches <= 2 + 2 * 6, "{batches} batches");
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_with_an_unknown_outcome_is_never_retried() {
    for fault in [Fault::LosesAnswer, Fault::Blames] {
        let (server, calls) = over(Server::closed(), Batching::default());
        server.faults.lock().extend([fault, Fault::None]);
        let begun = begin(&calls, (0..65).map(operation)).await;
        server.gate.add_permits(1);
        settle().await;
        server.gate.add_permits(9);
        for (number, answer) in begun.into_iter().enumerate() {
            match answer.await.unwrap() {
                Ok(_) => assert_eq!(number, 0),
                Err(error) => assert_eq!(error.applied(), Applied::Unknown),
            }
            assert_eq!(server.applied(number), 1);
        }
        assert_eq!(server.batches().len(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_reply_is_an_unknown_outcome() {
    let (server, calls) = over(Server::closed(), Batching::default());
    server.faults.lock().extend([Fault::IsShort, Fault::None]);
    let mut begun = begin(&calls, (0..4).map(operation)).await;
    server.gate.add_permits(1);
    settle().await;
    server.gate.add_permits(9);
    let last = begun.pop().unwrap().await.unwrap().unwrap_err();
    assert_eq!(last.applied(), Applied::Unknown);
    for answer in begun {
        answer.await.unwrap().unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn without_a_connection_nothing_was_sent() {
    let server = Server {
        connect_fails: true,
        ..Server::open()
    };
    let (server, calls) = over(server, Batching::default());
    for answer in begin(&calls, (0..65).map(operation)).await {
        let error = answer.await.unwrap().unwrap_err();
        assert_eq!(error.applied(), Applied::No);
    }
    assert!(server.batches().is_empty());
}

#[tokio::test(start_paused = true)]
async fn cancellation_removes_only_an_operation_that_is_still_queued() {
    let (server, calls) = over(Server::closed(), Batching::default());
    let lone = begin(&calls, [operation(0)]).await;
    let sent = begin(&calls, [operation(1), operation(2), operation(3)]).await;
    let other = begin(&calls, [operation(4)]).await;
    let waiting = begin(&calls, [operation(5), operation(6)]).await;
    assert_eq!(server.batches().len(), 3);
    lone[0].abort();
    sent[1].abort();
    waiting[0].abort();
    settle().await;
    server.gate.add_permits(9);
    for (number, answer) in [lone, sent, other, waiting]
        .into_iter()
        .flatten()
        .enumerate()
    {
        let answer = answer.await.map(Result::unwrap);
        match number {
            0 | 2 | 5 => assert!(answer.unwrap_err().is_cancelled()),
            _ => assert_eq!(answer.unwrap(), number),
        }
    }
    let applied: Vec<_> = (0..7).map(|number| server.applied(number)).collect();
    assert_eq!(applied, [0, 1, 1, 1, 1, 0, 1]);
    // And the next one finds the store idle.
    assert_eq!(call(&calls, operation(9)).await.unwrap(), 9);
    assert_eq!(server.batches().last().unwrap(), &[9]);
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_is_not_polled_blocks_nobody() {
    let (server, calls) = over(Server::closed(), Batching::default());
    let mut idle = Box::pin(call(&calls, operation(0)));
    assert!(poll_immediate(&mut idle).await.is_none());
    server.gate.add_permits(9);
    for number in 1..5 {
        assert_eq!(call(&calls, operation(number)).await.unwrap(), number);
    }
    assert_eq!(idle.await.unwrap(), 0);
}

#[test]
fn a_runtime_that_ends_before_its_task_has_run_leaves_the_batcher_usable() {
    let runtime = || {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        builder.enable_time().start_paused(true).build().unwrap()
    };
    let server = Server {
        takes: Duration::from_millis(1),
        ..Server::open()
    };
    let (_, calls) = over(server, one_in_flight());
    let both = || join(call(&calls, operation(0)), call(&calls, operation(1)));
    runtime().block_on(async { assert!(both().now_or_never().is_none()) });

    let (first, second) = runtime().block_on(both());
    assert_eq!((first.unwrap(), second.unwrap()), (0, 1));
}
