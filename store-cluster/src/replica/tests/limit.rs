//! The limit on the sessions of a user, when they come together from several nodes.

use std::assert_matches;
use std::num::NonZeroUsize;
use std::time::Duration;

use session_core::store::{Change, NewRecord, SessionId, SignInLimit, SignInOutcome, Subject};
use session_core::{LimitPolicy, Timeouts};

use super::support::{
    NOW, after, change, create, delete, frames, give, hash, link, pair, replica, talk,
};
use crate::replica::{Effect, Effects, LookedUp, Now, Replica, ReplicaOptions};
use crate::state::Incarnation;

const HOUR: Duration = Duration::from_hours(1);

fn alice() -> Subject {
    Subject::new("alice").unwrap()
}

fn up_to(max: usize) -> Option<SignInLimit> {
    Some(SignInLimit {
        max: NonZeroUsize::new(max).unwrap(),
        policy: LimitPolicy::EndOldest,
    })
}

/// Signs alice in. The id follows from the node and the number.
fn sign_in(
    at: &mut Replica,
    now: Now,
    number: u16,
    replaces: Option<SessionId>,
    limit: Option<SignInLimit>,
    lasts: Duration,
) -> SessionId {
    let mut id = [at.me().0.to_be_bytes()[7]; 16];
    [id[0], id[1]] = at.shard_of(&alice()).number().to_be_bytes();
    [id[2], id[3]] = number.to_be_bytes();
    let id = SessionId::from_bytes(id);

    let new = NewRecord::new(
        hash(1),
        Timeouts::new(lasts).with_idle(Duration::from_mins(30).max(lasts / 2)),
    )
    .with_predecessor(replaces);
    let ticket = at.ticket(now, &alice()).unwrap();
    let signed_in = at.sign_in(now, &ticket, id, &new, limit, &mut Effects::new());
    let outcome = signed_in.unwrap().outcome;
    assert_matches!(outcome, SignInOutcome::Admitted { .. });
    id
}

/// The number of alice's live sessions.
fn live(at: &Replica) -> usize {
    at.live_in(at.shard_of(&alice()), &alice(), NOW.wall)
}

fn new_node(name: u64) -> Replica {
    Replica::new(ReplicaOptions::new(Incarnation(name)))
}

#[test]
fn replicated_sessions_count_against_the_limit() {
    let mut one = replica(1);
    let mut other = replica(2);
    for at in [&mut one, &mut other] {
        for number in 0..3 {
            sign_in(at, NOW, number, None, up_to(3), HOUR);
        }
    }

    link(&mut one, &mut other);
    talk(&mut one, &mut other);
    assert_eq!([live(&one), live(&other)], [3, 3]);
}

/// Nodes learn of a use at different times, and those of Release 15 ignore it.
#[test]
fn sign_ins_that_cross_end_the_oldest_session_and_not_an_abandoned_one() {
    let (mut one, mut other) = pair();
    let day = 24 * HOUR;
    let [oldest, abandoned] = [1, 2].map(|number| sign_in(&mut one, NOW, number, None, None, day));
    for id in [oldest, abandoned] {
        change(&mut one, id, &Change::new().promote(hash(1)));
    }

    let touch = Change::new().touch();
    let touched = one.apply(
        after(120),
        oldest,
        &touch,
        LookedUp::Yes,
        &mut Effects::new(),
    );
    touched.unwrap();
    talk(&mut one, &mut other);

    for at in [&mut one, &mut other] {
        sign_in(at, after(2 * 60 * 60), 3, None, up_to(3), day);
    }
    talk(&mut one, &mut other);

    let ids = Vec::from_iter(one.live_of(NOW.wall, &alice()).map(|(id, _)| id));
    assert_eq!((ids.len(), ids.contains(&abandoned)), (3, true));
}

#[test]
fn a_session_found_by_a_lookup_counts_against_the_limit() {
    let (mut one, mut other) = pair();
    talk(&mut one, &mut other);
    let first = sign_in(&mut one, NOW, 1, None, up_to(1), HOUR);
    let id = sign_in(&mut other, NOW, 1, None, up_to(1), HOUR);

    // Byte 4 of a frame is its kind. Only the lookup and its reply are delivered.
    one.look_up(NOW, id, &mut Effects::new()).unwrap();
    for request in frames(&mut one, &other) {
        // The other node has not received the first session, and fails once it has answered.
        let lookup = 21;
        if request[4] == lookup {
            give(&mut other, one.me(), &request).unwrap();
        }
    }

    for frame in frames(&mut other, &one) {
        let reply = 22;
        if frame[4] == reply {
            give(&mut one, other.me(), &frame).unwrap();
        }
    }

    let mut effects = Effects::new();
    one.tick(NOW, &mut effects);
    assert_eq!(live(&one), 1);
    let id = first;
    let subject = alice();
    assert!(effects.contains(&Effect::EndedByLimit { id, subject }));
}

#[test]
fn a_session_that_arrives_expired_ends_no_other() {
    let mut one = replica(1);
    let mut other = replica(2);
    let earlier = Now {
        wall: NOW.wall.shifted(-2_000),
        ..NOW
    };

    sign_in(&mut one, earlier, 1, None, None, HOUR);
    sign_in(&mut one, earlier, 2, None, None, HOUR);
    sign_in(&mut other, NOW, 3, None, up_to(1), Duration::ZERO);

    link(&mut one, &mut other);
    talk(&mut one, &mut other);
    assert_eq!([live(&one), live(&other)], [2, 2]);
}

#[test]
fn a_session_counts_as_one_with_its_predecessor_on_a_node_that_joins_later() {
    let mut one = replica(1);
    let mut new = new_node(2);
    let first = sign_in(&mut one, NOW, 1, None, None, HOUR);
    let second = sign_in(&mut one, NOW, 2, Some(first), up_to(1), HOUR);
    change(&mut one, second, &Change::new().settle_predecessor());

    link(&mut one, &mut new);
    talk(&mut one, &mut new);
    new.tick(NOW, &mut Effects::new());
    talk(&mut one, &mut new);
    assert_eq!([live(&one), live(&new)], [2, 2]);
}

#[test]
fn a_node_whose_clock_is_behind_counts_no_session_that_had_expired() {
    let (mut one, mut behind) = pair();
    let ahead = Now {
        wall: NOW.wall + Duration::from_secs(2),
        ..NOW
    };

    sign_in(&mut one, NOW, 1, None, None, HOUR);
    sign_in(&mut one, NOW, 2, None, None, Duration::from_secs(1));
    sign_in(&mut one, ahead, 3, None, up_to(2), HOUR);

    talk(&mut one, &mut behind);
    assert_eq!(live(&behind), 3, "the second lives on by this clock");
}

/// Alice has two sessions, and one node takes the second away. A sign-in on another node takes
/// its place, and is all that a third node receives.
fn sign_in_overtakes(take_away: fn(&mut Replica, SessionId)) {
    let mut a = replica(1);
    let mut b = replica(2);
    let mut paused = replica(3);
    let first = sign_in(&mut a, NOW, 1, None, up_to(2), HOUR);
    let second = sign_in(&mut a, NOW, 2, None, up_to(2), HOUR);

    link(&mut a, &mut b);
    link(&mut a, &mut paused);
    link(&mut b, &mut paused);
    talk(&mut a, &mut paused);

    take_away(&mut a, second);
    talk(&mut a, &mut b);
    let third = sign_in(&mut b, NOW, 3, None, up_to(2), HOUR);
    talk(&mut b, &mut paused);

    let listed = paused.sessions_of(NOW, &alice()).unwrap();
    let listed: Vec<_> = listed.into_iter().map(|(id, _)| id).collect();
    assert_eq!(listed, [first, third]);
}

#[test]
fn a_sign_in_that_overtakes_a_sign_out_ends_no_other_session() {
    sign_in_overtakes(delete);
}

#[test]
fn a_sign_in_that_overtakes_a_shorter_deadline_ends_no_other_session() {
    sign_in_overtakes(|at, id| change(at, id, &Change::new().shorten(Duration::ZERO)));
}

#[test]
fn the_limit_waits_for_the_rest_of_a_sync() {
    let (mut one, mut behind) = pair();
    let first = sign_in(&mut one, NOW, 1, None, up_to(2), HOUR);
    let second = sign_in(&mut one, NOW, 3, None, up_to(2), HOUR);
    talk(&mut one, &mut behind);

    delete(&mut one, second);
    // More ends than a sign-in carries.
    for number in 10..50 {
        let id = sign_in(&mut one, NOW, number, None, up_to(2), HOUR);
        delete(&mut one, id);
    }
    sign_in(&mut one, NOW, 2, None, up_to(2), HOUR);

    // Everything is sent, one session at a time, in the order of the ids.
    one.ring.drop_until(u64::MAX);
    one.logs.drop_until(one.me(), one.last_seq());
    one.options.chunk_items = 1;
    for frame in frames(&mut one, &behind) {
        give(&mut behind, one.me(), &frame).unwrap();
        behind.tick(NOW, &mut Effects::new());
    }

    assert!(behind.record_of(first).is_some());
    assert_eq!((behind.record_of(second), live(&behind)), (None, 2));
}

#[test]
fn a_node_that_is_fetching_needs_the_ends_that_a_session_carries() {
    let mut donor = replica(1);
    let mut new = new_node(2);
    let first = sign_in(&mut donor, NOW, 1, None, up_to(2), HOUR);
    let second = sign_in(&mut donor, NOW, 2, None, up_to(2), HOUR);
    // The sync goes by ids, and ends with this one.
    create(&mut donor, 0xff);
    donor.ring.drop_until(donor.last_seq());
    donor.logs.drop_until(donor.me(), donor.last_seq());
    donor.options.chunk_items = 1;

    link(&mut donor, &mut new);
    while !new.is_ready() {
        // The sync has passed the second session when a third takes its place.
        if new.record_of(second).is_some() && donor.record_of(second).is_some() {
            delete(&mut donor, second);
            sign_in(&mut donor, NOW, 3, None, up_to(2), HOUR);
            donor.ring.drop_until(donor.last_seq());
        }

        let mut frame = Vec::new();
        donor.next_frames(NOW, new.me(), &mut frame, 1);
        give(&mut new, donor.me(), &frame).unwrap();
        for frame in frames(&mut new, &donor) {
            give(&mut donor, new.me(), &frame).unwrap();
        }
    }

    new.tick(NOW, &mut Effects::new());
    assert!(new.record_of(first).is_some());
    assert_eq!((new.record_of(second), live(&new)), (None, 2));
}

#[test]
fn the_oldest_session_is_evicted_despite_clock_skew() {
    let (mut one, mut other) = pair();
    let off_by = |millis| Now {
        wall: NOW.wall.shifted(millis),
        ..NOW
    };

    let oldest = sign_in(&mut one, off_by(4_000), 1, None, up_to(2), HOUR);
    talk(&mut one, &mut other);

    sign_in(&mut other, off_by(-4_000), 2, None, up_to(2), HOUR);
    sign_in(&mut other, off_by(-3_000), 3, None, up_to(2), HOUR);
    assert_eq!((other.record_of(oldest), live(&other)), (None, 2));
}

/// Returns the number of steps in which a node that joins checks so many sessions against their
/// limit.
fn steps_of_joining(sessions: u16) -> usize {
    let mut donor = replica(1);
    let mut new = new_node(2);
    for number in 0..sessions {
        sign_in(&mut donor, NOW, number, None, up_to(1_000), HOUR);
    }

    link(&mut donor, &mut new);
    talk(&mut donor, &mut new);
    new.enforce_limits(NOW, &mut Effects::new());
    assert_eq!(live(&new), usize::from(sessions));
    new.table.steps.get()
}

#[test]
fn joining_takes_a_few_steps_for_each_session_of_a_busy_account() {
    for sessions in [100, 300, 1_000] {
        let steps = steps_of_joining(sessions);
        assert!(steps <= 4 * usize::from(sessions), "{steps} for {sessions}");
    }
}
