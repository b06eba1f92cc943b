//! The contract while the network fails or the server refuses. A call may return an error, but
//! never a false outcome.
//!
//! Most cases need only the server's address. The outage scenarios ask for more: that users
//! notice as little as possible.

mod link;
mod probe;

use std::ops::ControlFlow::{Break, Continue};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::{Applied, ApplyOutcome, Clock as _, ErrorKind, StoreError};
use session_core::{SystemClock, Timeouts};
use tokio::time::{sleep, timeout};

use self::link::{BLOCKED, Link, Sweep};
use self::probe::{Call, Probe};
use super::crowd::{ABOVE_EVERY_BATCH, Crowd};
use super::processes::LOCK_HINT;
use crate::case::Case;
use crate::context::Context;
use crate::gaps::{self, Gap};
use crate::outages::{Direction, Traffic, expires_unchanged};
use crate::process::SecondProcess;
use crate::sample::{millis, secs, touch};

pub(super) fn cases() -> Vec<Case> {
    cases![
        clause_03_network_breaks_at_each_step_of_a_read: Proxy,
        clause_03_network_refuses_all_connections: OneLimit + Proxy,
        clause_03_a_refusal_by_the_server_is_an_error: OneLimit + Refusals,
        clause_04_network_delays_a_change_past_a_sign_out: Proxy + SecondProcess,
        clause_04_network_delays_a_change_past_the_expiry: Proxy,
        clause_06_network_breaks_at_each_step_of_a_create: Proxy,
        clause_06_network_breaks_at_each_step_of_a_change: Proxy,
        clause_06_network_breaks_at_each_step_of_a_delete: Proxy,
        clause_06_network_breaks_at_each_step_of_a_sign_in: OneLimit + Proxy,
        clause_06_network_breaks_at_each_step_of_a_revoke: Proxy,
        clause_06_network_loses_a_reply_and_the_write_is_not_repeated: OneLimit + Proxy,
        clause_16_network_hangs_and_every_call_times_out: OneLimit + Proxy,
    ]
}

/// The longest timeout of a store that a case waits for.
const LONGEST_TIMEOUT: Duration = secs(30);

/// Loses each request and each reply of a call once, with its connection.
async fn break_at_each_step(given: &Context, call: Call) -> Result<(), Gap> {
    let link = Link::open(given).await?;
    let mut sweep = Sweep::default();

    loop {
        let probe = link.prepare(call).await;
        let (call, chunk) = match sweep.interrupt(&link, || probe.start(&link.store)).await {
            Continue(interrupted) => interrupted,
            Break(reply) => {
                probe.judge("was not disturbed", &reply).await;
                // The driver may have found another route when it reconnected.
                return link.check_route().await;
            }
        };

        let fault = match chunk.direction {
            Direction::Request => "lost its connection before a request reached the server",
            Direction::Reply => "lost its connection before a reply came back",
        };
        chunk.cut();
        probe.judge(fault, &call.await.unwrap()).await;
    }
}

async fn clause_03_network_breaks_at_each_step_of_a_read(given: Context) -> Result<(), Gap> {
    break_at_each_step(&given, Call::Load).await?;
    break_at_each_step(&given, Call::List).await
}

async fn clause_06_network_breaks_at_each_step_of_a_create(given: Context) -> Result<(), Gap> {
    break_at_each_step(&given, Call::Create).await
}

async fn clause_06_network_breaks_at_each_step_of_a_change(given: Context) -> Result<(), Gap> {
    break_at_each_step(&given, Call::Update).await
}

async fn clause_06_network_breaks_at_each_step_of_a_delete(given: Context) -> Result<(), Gap> {
    break_at_each_step(&given, Call::Delete).await
}

async fn clause_06_network_breaks_at_each_step_of_a_sign_in(given: Context) -> Result<(), Gap> {
    break_at_each_step(&given, Call::SignIn).await
}

async fn clause_06_network_breaks_at_each_step_of_a_revoke(given: Context) -> Result<(), Gap> {
    break_at_each_step(&given, Call::Revoke).await?;
    stall_a_large_revoke(&given).await
}

/// Holds the requests of a revoke, and looks at what a break there would leave behind. A real break
/// would need new sessions each time.
async fn stall_a_large_revoke(given: &Context) -> Result<(), Gap> {
    let link = Link::open(given).await?;
    let crowd = Crowd::sign_in(given, ABOVE_EVERY_BATCH).await;

    let mut interception = link.proxy.intercept();
    let mut revoke = crowd.start_revoke(Arc::clone(&link.store));
    let mut requests = 0;
    let mut next_look = 0;

    let revoked = loop {
        let chunk = tokio::select! {
            chunk = interception.next() => chunk,
            revoked = &mut revoke => break revoked.unwrap(),
        };
        if chunk.direction == Direction::Reply {
            continue;
        }

        // A store may send a request for each row, and the revoke must still end in time.
        if requests == next_look {
            next_look += 1 + next_look / 16;
            if timeout(BLOCKED, crowd.expect_one_instant()).await.is_err() {
                next_look *= 4;
            }
        }
        requests += 1;
    };
    drop(interception);

    crowd.judge(revoked).await
}

async fn clause_03_a_refusal_by_the_server_is_an_error(given: Context) -> Result<(), Gap> {
    let mut probes = Vec::new();
    for call in Call::READS.into_iter().chain(Call::WRITES) {
        probes.push(Probe::new(&given, call).await);
    }

    // A store may retry until the server accepts requests again.
    given.set_refusing(true).await;
    let mut calls = pin!(join_all(
        probes.iter().map(|probe| probe.start(given.store()))
    ));
    let early = timeout(secs(3), &mut calls).await;
    given.set_refusing(false).await;

    let mut was_refused = early.is_err();
    let replies = match early {
        Ok(replies) => replies,
        Err(_) => calls.await,
    };

    for (probe, reply) in probes.iter().zip(replies) {
        let reply = reply.unwrap();
        was_refused |= reply.is_err();
        let reply = reply.map_err(|error| as_unavailable(&error));
        probe.judge("was refused by the server", &reply).await;
    }
    was_refused.then_some(()).ok_or(gaps::NOTHING_REFUSED)
}

/// A refusal may be an error of any kind, such as `Config` for a missing table.
fn as_unavailable(error: &StoreError) -> StoreError {
    let unavailable = StoreError::new(error.store(), ErrorKind::Unavailable);
    match error.applied() {
        Applied::No => unavailable,
        Applied::Unknown => unavailable.unknown(),
    }
}

/// A driver that retries reads hides a single broken connection.
async fn clause_03_network_refuses_all_connections(given: Context) -> Result<(), Gap> {
    let link = Link::open(&given).await?;
    let mut probes = Vec::new();
    for call in Call::READS.into_iter().chain(Call::WRITES) {
        probes.push(link.prepare(call).await);
    }

    link.proxy.set(Traffic::Refused);
    let calls = join_all(probes.iter().map(|probe| probe.start(&link.store)));
    let repair = || link.proxy.set(Traffic::Passes);

    let limit = link.store.facts().time_limit;
    let patience = if limit > LONGEST_TIMEOUT {
        BLOCKED
    } else {
        limit
    };
    let replies = release_within(patience, calls, repair).await;

    for (probe, reply) in probes.iter().zip(replies) {
        probe.judge("could not connect", &reply.unwrap()).await;
    }
    link.check_route().await
}

async fn clause_04_network_delays_a_change_past_a_sign_out(given: Context) -> Result<(), Gap> {
    let link = Link::open(&given).await?;
    let mut other = SecondProcess::start(&given).await;
    let mut sweep = Sweep::of_requests();

    loop {
        let (probe, usual) = timed(link.prepare(Call::Edit)).await;
        let start = || probe.start(&link.store);
        let Continue((call, chunk)) = sweep.interrupt(&link, start).await else {
            return link.check_route().await;
        };

        let patience = (millis(100) + usual * 2).min(secs(2));
        release_within(patience, other.delete(probe.old.id), || drop(chunk)).await;
        let _ = call.await.unwrap();
        assert!(
            !probe.is_live(probe.old.id).await,
            "A change was delayed halfway, and another process deleted its session. \
             The session must stay ended, but it is live. {LOCK_HINT}"
        );
    }
}

async fn clause_04_network_delays_a_change_past_the_expiry(given: Context) -> Result<(), Gap> {
    let link = Link::open(&given).await?;
    let mut sweep = Sweep::of_requests();

    loop {
        // The session has to outlive the steps before the delay, on a busy machine too.
        let (_, usual) = timed(link.prepare(Call::Edit)).await;
        let idle = (millis(300) + usual * 2).min(secs(2));
        let begun = SystemClock.now();
        let session = given.visitor_for(Timeouts::default().with_idle(idle)).await;
        // So that the touch has another time than the creation.
        sleep(millis(5)).await;

        let store = Arc::clone(&link.store);
        let touching = async move { store.apply(session.id, &touch(), None).await };
        let Continue((call, chunk)) = sweep.interrupt(&link, || tokio::spawn(touching)).await
        else {
            return link.check_route().await;
        };

        let has_expired =
            expires_unchanged(given.store(), session.id, &session.record, begun).await;
        drop(chunk);
        let is_applied = matches!(call.await.unwrap(), Ok(ApplyOutcome::Applied { .. }));
        assert!(
            !(has_expired && is_applied),
            "A touch was delayed until another handle had loaded its session as expired. It must \
             then be refused, but it was applied. Read the time after taking the lock. Without \
             locks, a commit that writes no rows must still make earlier transactions fail."
        );
    }
}

/// Many drivers and SDKs send a request again by default. That is safe only if the server
/// recognises the repetition.
async fn clause_06_network_loses_a_reply_and_the_write_is_not_repeated(
    given: Context,
) -> Result<(), Gap> {
    const FAULT: &str = "was executed, but its reply was lost";

    let link = Link::open(&given).await?;
    for call in Call::WRITES {
        let (probe, held) = link.hold_acknowledgement(call).await?;

        let (chunk, interception) = held.traffic;
        let lose_reply = || {
            link.proxy.cut();
            chunk.cut();
            drop(interception);
        };
        let (id, is_live) = release_within(secs(3), probe.overwrite(), lose_reply).await;

        probe.judge_executed(FAULT, &held.call.await.unwrap());
        assert!(
            probe.is_live(id).await == is_live,
            "{} {FAULT}. Another handle then signed the user {}, and that was undone. \
             A write that may have been executed must not be sent again.",
            call.name(),
            if is_live { "in" } else { "out" },
        );
    }
    link.check_route().await
}

async fn clause_16_network_hangs_and_every_call_times_out(given: Context) -> Result<(), Gap> {
    let limit = given.store().facts().time_limit;
    if limit > LONGEST_TIMEOUT {
        return Err(gaps::LONG_TIMEOUT);
    }

    let link = Link::open(&given).await?;
    let mut probes = Vec::new();
    for call in Call::WRITES.into_iter().chain(Call::READS) {
        probes.push(link.prepare(call).await);
    }

    // One call hangs after it was executed, and the others before.
    let (executed, held) = link.hold_acknowledgement(Call::Update).await?;
    let mut calls: Vec<_> = probes
        .iter()
        .map(|probe| probe.start(&link.store))
        .collect();
    probes.push(executed);
    calls.push(held.call);

    let longest = limit * 2 + secs(5);
    let Ok(replies) = timeout(longest, join_all(calls)).await else {
        panic!(
            "The server stopped replying. Every call must end within the store's timeout of \
             {limit:?}, but one still waited after {longest:?}."
        );
    };
    drop(held.traffic);

    // Requests that were held reach the server meanwhile.
    for probe in &probes {
        probe.wait_for_locks().await;
    }
    link.check_route().await?;
    for (probe, reply) in probes.iter().zip(replies) {
        probe.judge("got no reply in time", &reply.unwrap()).await;
    }
    Ok(())
}

async fn timed<T>(work: impl Future<Output = T>) -> (T, Duration) {
    let begun = SystemClock.now();
    let output = work.await;
    (output, SystemClock.now().since(begun))
}

/// Runs `work`, which may have to wait for a fault to end. Calls `release` once it is done, or
/// after `patience`.
async fn release_within<T>(
    patience: Duration,
    work: impl Future<Output = T>,
    release: impl FnOnce(),
) -> T {
    let mut work = pin!(work);
    let early = timeout(patience, &mut work).await;
    release();

    match early {
        Ok(output) => output,
        Err(_) => work.await,
    }
}
