//! Old copies, which return after their node was given up.

use std::time::Duration;

use session_core::store::record::EntryName;
use session_core::store::{Change, NewRecord, SessionId};
use session_core::{JsonText, Timeouts};

use super::support::{NOW, change, create, hash, link, pair, replica, talk};
use crate::replica::{Effects, Now, Presence, Replica};

/// Closes the link, and makes `one` stop waiting for `other`.
fn drops(one: &mut Replica, other: &mut Replica) {
    let effects = &mut Effects::new();
    one.tick(NOW, effects);
    one.unlinked(other.me(), effects);
    other.unlinked(one.me(), effects);
    one.expect_old_copy_of(other.me());
    one.set_presence(other.me(), Presence::Dropped, effects);
}

/// Links the two again. `other` sends the whole state of what it has changed meanwhile.
fn returns(one: &mut Replica, other: &mut Replica) {
    other.ring.drop_until(other.last_seq());
    link(one, other);
    talk(one, other);
}

fn after(seconds: u64) -> Now {
    let passed = Duration::from_secs(seconds);
    Now {
        wall: NOW.wall + passed,
        uptime: NOW.uptime + passed,
    }
}

fn set(name: &str) -> Change {
    Change::new().set(EntryName::new(name).unwrap(), JsonText::parse("1").unwrap())
}

#[test]
fn an_old_copy_does_not_bring_a_removed_entry_back() {
    let (mut one, mut other) = pair();
    let id = create(&mut one, 1);
    change(&mut one, id, &set("role"));
    talk(&mut one, &mut other);

    drops(&mut one, &mut other);
    change(
        &mut one,
        id,
        &Change::new().remove(EntryName::new("role").unwrap()),
    );
    change(&mut other, id, &set("cart"));
    returns(&mut one, &mut other);

    for replica in [one, other] {
        let record = replica.record_of(id).unwrap();
        assert_eq!((record.get("role"), record.get("cart")), (None, Some("1")));
    }
}

#[test]
fn an_old_copy_does_not_outlive_a_deadline_that_was_brought_forward() {
    let (mut one, mut other) = pair();
    let id = create(&mut one, 1);
    talk(&mut one, &mut other);

    drops(&mut one, &mut other);
    change(&mut one, id, &Change::new().shorten(Duration::from_secs(1)));
    for _ in 0..3 {
        one.tick(after(300), &mut Effects::new());
    }

    change(&mut other, id, &set("cart"));
    returns(&mut one, &mut other);
    assert!(one.record_of(id).is_none());
}

#[test]
fn an_old_copy_does_not_revive_a_session_that_a_full_node_has_removed() {
    let (mut one, mut other) = pair();
    let id = create(&mut one, 1);
    for byte in 2..=4 {
        create(&mut one, byte);
    }
    talk(&mut one, &mut other);

    drops(&mut one, &mut other);
    change(&mut one, id, &Change::new().shorten(Duration::from_secs(1)));

    // Visitors get four of the five places, so the next one needs that of the expired session.
    one.options.max_sessions = 5;
    let next = SessionId::from_bytes([5; 16]);
    let new = NewRecord::new(hash(5), Timeouts::new(Duration::from_secs(3_600)));
    one.create(after(2), next, &new, &mut Effects::new())
        .unwrap();
    assert!(one.record_of(id).is_none());

    change(&mut other, id, &set("cart"));
    returns(&mut one, &mut other);
    assert!(one.record_of(id).is_none());
}

#[test]
fn a_sole_survivor_trusts_its_clock_once_the_last_nodes_that_it_dropped_are_forgotten() {
    let mut one = replica(1);
    let mut others = [2, 3, 4].map(replica);
    for other in &mut others {
        link(&mut one, other);
    }

    // The first is lost while the cluster still runs, and the other two together.
    let [earlier, second, third] = &mut others;
    drops(&mut one, earlier);
    one.unlinked(third.me(), &mut Effects::new());
    drops(&mut one, second);
    drops(&mut one, third);

    // The uptime has stood still during a pause.
    let mut seconds = 0;
    let mut doubts_after_forgetting = |lost: &Replica| {
        let effects = &mut Effects::new();
        one.set_presence(lost.me(), Presence::Gone, effects);
        let mut now = NOW;
        for _ in 0..15 {
            seconds += 1;
            now.wall = after(seconds + 300).wall;
            now.uptime = after(seconds).uptime;
            one.tick(now, effects);
        }
        one.is_clock_in_doubt(now)
    };
    assert!(doubts_after_forgetting(second));
    assert!(!doubts_after_forgetting(third));
}

#[test]
fn the_log_keeps_no_room_for_a_dropped_node() {
    let (mut one, mut other) = pair();
    create(&mut other, 1);
    talk(&mut one, &mut other);
    assert!(one.logs.capacity() > 0);

    drops(&mut one, &mut other);
    one.tick(after(1), &mut Effects::new());
    assert_eq!(one.logs.capacity(), 0);
}
