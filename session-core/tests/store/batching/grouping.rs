//! The operations that share a batch.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{join_all, poll_immediate};
use session_core::store::SessionId;
use session_core::store::batch::Batching;

use super::{Operation, Server, begin, call, one_in_flight, operation, over, settle};
#[tokio::test(start_paused = true)]
async fn an_idle_store_sends_at_once_on_the_callers_own_task() {
    let (server, calls) = over(Server::closed(), Batching::default());
    for number in 0..3 {
        let mut calling = Box::pin(call(&calls, operation(number)));
        assert!(poll_immediate(&mut calling).await.is_none());
        // No other task has run.
        assert_eq!(server.batches().last().unwrap(), &[number]);
        server.gate.add_permits(1);
        assert_eq!(calling.await.unwrap(), number);
    }
}

#[tokio::test(start_paused = true)]
async fn what_arrives_while_others_are_under_way_is_sent_together() {
    let (server, calls) = over(Server::closed(), one_in_flight());
    let begun = begin(&calls, (0..100).map(operation)).await;
    server.gate.add_permits(3);
    for (number, answer) in begun.into_iter().enumerate() {
        assert_eq!(answer.await.unwrap().unwrap(), number);
    }
    let sizes: Vec<_> = server.batches().iter().map(Vec::len).collect();
    assert_eq!(sizes, [1, 64, 35]);
}

#[tokio::test(start_paused = true)]
async fn callers_that_call_again_share_the_next_batch() {
    let server = Server {
        takes: Duration::from_millis(1),
        ..Server::open()
    };
    let (server, calls) = over(server, one_in_flight());
    let callers = (0..32).map(|caller| {
        let calls = Arc::clone(&calls);
        tokio::spawn(async move {
            for round in 0..50 {
                call(&calls, operation(caller * 50 + round)).await.unwrap();
            }
        })
    });
    join_all(callers).await;
    let batches = server.batches().len();
    assert!(batches < 60, "{batches} batches for 1600 operations");
}

#[tokio::test(start_paused = true)]
async fn no_more_batches_are_in_flight_than_allowed() {
    let bounds = Batching {
        in_flight: 3,
        batch_operations: 2,
        ..Batching::default()
    };
    let (server, calls) = over(Server::closed(), bounds);
    let begun = begin(&calls, (0..50).map(operation)).await;
    for _ in 0..50 {
        server.gate.add_permits(1);
        settle().await;
    }
    for answer in begun {
        answer.await.unwrap().unwrap();
    }
    // The one that found the store idle goes besides.
    assert_eq!(server.most_under_way.load(Ordering::SeqCst), 4);
}

#[tokio::test(start_paused = true)]
async fn a_batch_is_bounded_in_bytes_and_what_is_larger_goes_alone() {
    let bounds = Batching {
        batch_bytes: 10,
        ..one_in_flight()
    };
    let (server, calls) = over(Server::closed(), bounds);
    let sized = [1, 4, 4, 4, 99, 1, 1].into_iter().enumerate();
    let operations = sized.map(|(number, bytes)| Operation {
        bytes,
        ..operation(number)
    });
    let begun = begin(&calls, operations).await;
    server.gate.add_permits(9);
    for answer in begun {
        answer.await.unwrap().unwrap();
    }
    let expected: [&[usize]; 5] = [&[0], &[1, 2], &[3], &[4], &[5, 6]];
    assert_eq!(server.batches(), expected);
}

#[tokio::test(start_paused = true)]
async fn operations_on_one_session_never_share_a_batch() {
    let (server, calls) = over(Server::closed(), one_in_flight());
    let on = |number, session: Option<u8>| Operation {
        session: session.map(|byte| SessionId::from_bytes([byte; 16])),
        ..operation(number)
    };
    let operations = [
        on(0, None),
        on(1, Some(7)),
        on(2, Some(7)),
        on(3, Some(8)),
        on(4, None),
        on(5, Some(7)),
    ];
    let begun = begin(&calls, operations).await;
    server.gate.add_permits(9);
    for answer in begun {
        answer.await.unwrap().unwrap();
    }
    let expected: [&[usize]; 4] = [&[0], &[1, 3, 4], &[2], &[5]];
    assert_eq!(server.batches(), expected);
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_is_too_small_waits_until_no_other_is_under_way() {
    let bounds = Batching {
        batch_operations: 4,
        ..Batching::default()
    };
    let server = Server {
        worth_sending: 4,
        ..Server::closed()
    };
    let (server, calls) = over(server, bounds);
    let _begun = begin(&calls, (0..11).map(operation)).await;
    for (answered, expected) in [(2, &[1, 4, 4][..]), (1, &[1, 4, 4, 2])] {
        server.gate.add_permits(answered);
        tokio::time::sleep(Duration::from_millis(10)).await;
        let sizes: Vec<_> = server.batches().iter().map(Vec::len).collect();
        assert_eq!(sizes, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_is_too_small_does_not_wait_long_for_others_that_hang() {
    let server = Server {
        worth_sending: 4,
        ..Server::closed()
    };
    let (server, calls) = over(server, Batching::default());
    let _hanging = begin(&calls, (0..2).map(operation)).await;
    let _gathering = begin(&calls, (2..4).map(operation)).await;
    tokio::time::sleep(Duration::from_millis(49)).await;
    assert_eq!(server.batches(), [[0], [1]]);

    tokio::time::sleep(Duration::from_millis(2)).await;
    let expected: [&[usize]; 3] = [&[0], &[1], &[2, 3]];
    assert_eq!(server.batches(), expected);

    // The limit of batches in flight still holds.
    let _waiting = begin(&calls, [operation(4)]).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(server.batches(), expected);
}
