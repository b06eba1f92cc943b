//! Locks, frame by frame: the orders of events that random runs rarely find.

use std::assert_matches;
use std::time::Duration;

use session_core::JsonText;
use session_core::store::record::EntryName;
use session_core::store::{ApplyOutcome, Change, SessionId};
use tokio::sync::oneshot::error::TryRecvError;

use super::support::{NOW, after, create, frames, give, link, replica, talk};
use crate::replica::{Effects, Intent, LookedUp, Now, Pending, Presence, Replica, ReplicaError};

/// Creates linked replicas, and a session that all have.
fn cluster<const N: usize>() -> ([Replica; N], SessionId) {
    let mut nodes = std::array::from_fn(|index| replica(index as u64 + 1));
    for_each_pair(&mut nodes, link);
    let id = create(&mut nodes[0], 7);
    settle(&mut nodes);
    (nodes, id)
}

fn for_each_pair(nodes: &mut [Replica], mut action: impl FnMut(&mut Replica, &mut Replica)) {
    let mut rest = nodes;
    while let Some((one, others)) = rest.split_first_mut() {
        for other in &mut *others {
            action(one, other);
        }
        rest = others;
    }
}

/// Transports frames until none is left. Returns their number.
fn settle(nodes: &mut [Replica]) -> usize {
    let mut total = 0;
    loop {
        let before = total;
        for_each_pair(nodes, |one, other| {
            total += pass(one, other) + pass(other, one);
        });
        if total == before {
            return total;
        }
    }
}

/// Transports the frames of one direction. Returns their number.
fn pass(from: &mut Replica, to: &mut Replica) -> usize {
    let frames = frames(from, to);
    for frame in &frames {
        give(to, from.me(), frame).unwrap();
    }
    frames.len()
}

fn set(value: &str) -> Change {
    let name = EntryName::new("n").unwrap();
    Change::new().set(name, JsonText::parse(value).unwrap())
}

fn value(at: &Replica, id: SessionId) -> Option<&str> {
    at.record_of(id).unwrap().get("n")
}

fn queue(at: &mut Replica, now: Now, id: SessionId, change: Change) -> Pending<ApplyOutcome> {
    try_queue(at, now, id, change).unwrap()
}

fn try_queue(
    at: &mut Replica,
    now: Now,
    id: SessionId,
    change: Change,
) -> Result<Pending<ApplyOutcome>, ReplicaError> {
    let intent = Intent::of_change(id, &change);
    assert!(at.must_wait(now, intent));

    let write = move |replica: &mut Replica, now, effects: &mut Effects| {
        replica.apply(now, id, &change, LookedUp::Yes, effects)
    };
    at.queue(now, intent, write, &mut Effects::new())
}

fn guarded(at: &mut Replica, now: Now, id: SessionId, value: &str) -> Pending<ApplyOutcome> {
    let revision = at.record_of(id).unwrap().revision();
    queue(at, now, id, set(value).guarded_by(revision))
}

/// Returns true if the caller is told that its write was applied.
fn has_won(mut pending: Pending<ApplyOutcome>) -> bool {
    let is_applied = pending
        .written
        .try_recv()
        .is_ok_and(|written| matches!(written.unwrap().outcome, ApplyOutcome::Applied { .. }));
    is_applied && pending.confirmed.try_recv().is_ok()
}

/// Ticks at so many halves of the timeout after the start.
fn tick(at: &mut Replica, halves: u32) {
    let now = Now {
        uptime: NOW.uptime + at.options.timeout * halves / 2,
        ..NOW
    };
    at.tick(now, &mut Effects::new());
}

/// Lets a voter recall its vote, and overrule the silent holder.
fn overrule(at: &mut Replica) {
    tick(at, 4);
    tick(at, 6);
}

#[test]
fn of_simultaneous_requests_exactly_one_wins_without_any_timer() {
    let (mut nodes, id) = cluster::<5>();
    let writes = nodes.each_mut().map(|node| guarded(node, NOW, id, "1"));
    settle(&mut nodes);

    assert_eq!(writes.map(has_won).iter().filter(|won| **won).count(), 1);
}

#[test]
fn an_uncontended_lock_costs_four_small_frames_for_each_peer() {
    let (mut nodes, id) = cluster::<8>();
    let write = guarded(&mut nodes[0], NOW, id, "1");

    // The other two are the push and its acknowledgement.
    assert_eq!(settle(&mut nodes), 7 * (4 + 2));
    assert!(has_won(write));
}

#[test]
fn an_outdated_guard_fails_without_a_lock() {
    let ([x, _], id) = cluster();
    let change = set("1").guarded_by(set("0").revision());
    assert!(!x.must_wait(NOW, Intent::of_change(id, &change)));
}

#[test]
fn a_write_whose_caller_has_gone_does_not_run_and_frees_the_lock() {
    let (mut nodes, id) = cluster::<3>();
    drop(guarded(&mut nodes[0], NOW, id, "1"));
    settle(&mut nodes);

    for node in &nodes {
        assert_eq!(value(node, id), None);
        assert!(!node.must_wait(NOW, Intent::of_change(id, &set("2"))));
    }
}

#[test]
fn a_plain_write_waits_for_the_holder_and_wins_although_its_clock_is_behind() {
    let ([mut x, mut y], id) = cluster();
    let conditional = guarded(&mut x, NOW, id, "1");
    pass(&mut x, &mut y);

    let plain = queue(&mut y, NOW, id, set("2"));
    assert!(!y.must_wait(NOW, Intent::of_change(id, &Change::new().touch())));
    x.clock.stamp(NOW.wall + Duration::from_millis(500));
    talk(&mut x, &mut y);

    assert!(has_won(conditional) && has_won(plain));
    assert_eq!([value(&x, id), value(&y, id)], [Some("2"); 2]);
}

#[test]
fn a_holder_that_hangs_delays_a_plain_write_by_one_and_a_half_timeouts() {
    let ([mut x, mut y], id) = cluster();
    let _hanging = guarded(&mut x, NOW, id, "1");
    pass(&mut x, &mut y);

    let plain = queue(&mut y, NOW, id, set("2"));
    tick(&mut y, 1);
    tick(&mut y, 2);
    assert_eq!(value(&y, id), None);
    tick(&mut y, 3);
    assert!(has_won(plain));
    assert_eq!(y.locks.counts.overruled, 1);
}

#[test]
fn an_overruled_write_is_not_confirmed_and_overwrites_nothing_although_its_clock_is_ahead() {
    let ([mut x, mut y, mut z], id) = cluster();
    let ahead = Now {
        wall: NOW.wall + Duration::from_secs(5),
        ..NOW
    };

    // It hangs between its decision and its push.
    let overruled = guarded(&mut x, ahead, id, "1");
    for voter in [&mut y, &mut z] {
        pass(&mut x, voter);
        pass(voter, &mut x);
    }
    assert_eq!(value(&x, id), Some("1"));

    let winner = guarded(&mut y, NOW, id, "2");
    talk(&mut y, &mut z);
    overrule(&mut y);
    overrule(&mut z);
    talk(&mut y, &mut z);
    assert!(has_won(winner));

    let mut nodes = [x, y, z];
    settle(&mut nodes);
    assert!(!has_won(overruled), "both writes are confirmed");
    for node in &nodes {
        assert_eq!(value(node, id), Some("2"));
    }
}

#[test]
fn a_node_whose_vote_was_not_used_cannot_confirm() {
    let ([mut x, mut y, mut z], id) = cluster();

    // It decides with the vote of `y` alone, and then hangs.
    let overruled = guarded(&mut x, NOW, id, "1");
    pass(&mut x, &mut y);
    pass(&mut y, &mut x);
    tick(&mut x, 1);
    assert_eq!(value(&x, id), Some("1"));

    let winner = guarded(&mut y, NOW, id, "2");
    overrule(&mut y);
    talk(&mut y, &mut z);
    assert!(has_won(winner));

    // Only now does `z` hear of the request, and finds its vote granted at the release.
    talk(&mut x, &mut z);
    assert!(!has_won(overruled), "both writes are confirmed");
}

#[test]
fn a_full_queue_refuses_writes_until_it_has_room_again() {
    let ([mut x, mut y], id) = cluster();
    y.options.max_queued = 2;

    for _ in 0..2 {
        let _holder = guarded(&mut x, NOW, id, "1");
        pass(&mut x, &mut y);
        let _conditional = guarded(&mut y, NOW, id, "2");
        let plain = queue(&mut y, NOW, id, set("3"));

        let refused = try_queue(&mut y, NOW, id, set("4"));
        assert_matches!(refused, Err(ReplicaError::QueueFull));
        talk(&mut x, &mut y);
        assert!(has_won(plain));
    }
}

/// Lets a node write with the votes of all others. Its release has not left yet.
fn write_unconfirmed(
    at: &mut Replica,
    voters: &mut [Replica],
    id: SessionId,
) -> Pending<ApplyOutcome> {
    let write = guarded(at, NOW, id, "1");
    for voter in voters {
        pass(at, voter);
        pass(voter, at);
    }
    assert_eq!(value(at, id), Some("1"));
    write
}

#[test]
fn a_write_whose_confirmation_is_lost_fails_as_soon_as_the_link_is_back() {
    let ([mut x, mut y], id) = cluster();
    let mut write = write_unconfirmed(&mut x, std::slice::from_mut(&mut y), id);

    x.unlinked(y.me(), &mut Effects::new());
    tick(&mut x, 0);
    assert_eq!(write.confirmed.try_recv(), Err(TryRecvError::Empty));

    link(&mut x, &mut y);
    tick(&mut x, 0);
    assert_eq!(write.confirmed.try_recv(), Err(TryRecvError::Closed));
}

#[test]
fn one_lost_confirmation_of_two_fails_no_write() {
    let ([mut x, mut voters @ ..], id) = cluster::<3>();
    let write = write_unconfirmed(&mut x, &mut voters, id);

    let [y, z] = &mut voters;
    link(&mut x, y);
    tick(&mut x, 0);
    talk(&mut x, z);
    assert!(has_won(write));
}

#[test]
fn a_node_that_hangs_delays_one_lock_and_is_awaited_again_once_it_takes_part() {
    let ([mut x, mut y, mut z], id) = cluster();
    let first = guarded(&mut x, NOW, id, "1");
    talk(&mut x, &mut y);
    assert_eq!(value(&x, id), None);
    tick(&mut x, 1);
    talk(&mut x, &mut y);
    assert!(has_won(first));

    let second = guarded(&mut x, NOW, id, "2");
    talk(&mut x, &mut y);
    assert!(has_won(second));

    talk(&mut x, &mut z);
    let _third = guarded(&mut x, NOW, id, "3");
    talk(&mut x, &mut y);
    assert_eq!(value(&x, id), Some("2"));
}

#[test]
fn a_requester_fetches_what_a_voter_has_from_a_node_that_hangs() {
    let ([mut x, mut y, mut z], id) = cluster();
    super::support::change(&mut z, id, &set("1"));
    pass(&mut z, &mut y);

    let write = guarded(&mut x, NOW, id, "2");
    talk(&mut x, &mut y);
    tick(&mut x, 1);
    talk(&mut x, &mut y);

    assert!(!has_won(write));
    assert_eq!(value(&x, id), Some("1"));
}

/// Lets a node notice that it has lost a peer.
fn lose(at: &mut Replica, peer: &Replica) {
    at.unlinked(peer.me(), &mut Effects::new());
    at.set_presence(peer.me(), Presence::Down, &mut Effects::new());
    tick(at, 1);
}

#[test]
fn a_minority_that_notices_its_losses_one_by_one_writes_nobody_off() {
    // All have just joined, so absent voters would be written off early.
    let ([mut x, mut y, beyond @ ..], _) = cluster::<5>();
    tick(&mut x, 0);

    for (peer, byte) in beyond.iter().zip(8..) {
        lose(&mut x, peer);
        lose(&mut y, peer);
        create(&mut y, byte);
        talk(&mut x, &mut y);
        tick(&mut x, 1);
    }

    assert!(beyond.iter().all(|peer| x.is_absent_voter(peer.me())));
    assert!(!x.has_quorum());
}

/// Lets all nodes lose a peer, and the first one hear from the others since.
fn lose_at(now: Now, [x, others @ ..]: [&mut Replica; 3], peer: &Replica, bytes: [u8; 2]) {
    x.unlinked(peer.me(), &mut Effects::new());
    x.set_presence(peer.me(), Presence::Down, &mut Effects::new());

    let others = others.map(|other| {
        lose(other, peer);
        talk(x, other);
        other
    });
    x.tick(now, &mut Effects::new());

    for (other, byte) in others.into_iter().zip(bytes) {
        create(other, byte);
        talk(x, other);
    }
    x.tick(now, &mut Effects::new());
}

#[test]
fn a_voter_that_returns_is_not_taken_for_the_successor_of_a_lost_host() {
    let ([mut x, mut y, mut z, mut flapping], _) = cluster();
    tick(&mut x, 0);

    // It is absent for so long that it is written off.
    lose_at(after(30), [&mut x, &mut y, &mut z], &flapping, [8, 9]);
    assert!(x.is_absent_voter(flapping.me()));
    x.tick(after(60), &mut Effects::new());
    assert!(!x.is_absent_voter(flapping.me()));

    flapping.unlinked(x.me(), &mut Effects::new());
    x.set_presence(flapping.me(), Presence::Up, &mut Effects::new());
    link(&mut x, &mut flapping);
    talk(&mut x, &mut flapping);
    x.tick(after(61), &mut Effects::new());

    lose_at(after(62), [&mut x, &mut y, &mut flapping], &z, [10, 11]);
    assert!(x.is_absent_voter(z.me()));
}
