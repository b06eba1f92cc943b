//! Old copies, which return after their node was given up.

use std::time::Duration;

use session_core::store::record::EntryName;
use session_core::store::{Change, NewRecord, Remember, SessionId, Subject};
use session_core::{JsonText, Timeouts};

use super::support::{NOW, after, change, create, hash, link, pair, replica, talk};
use crate::replica::horizon::BEYOND_HORIZON;
use crate::replica::{Effects, LookedUp, Presence, Replica, ReplicaOptions};
use crate::state::{Incarnation, Live, State};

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

fn remove(name: &str) -> Change {
    Change::new().remove(EntryName::new(name).unwrap())
}

/// Returns the names of a session's removed entries that a replica keeps.
fn marks(replica: &Replica, id: SessionId) -> Vec<String> {
    let Some(State::Live(live)) = replica.state_of(id) else {
        panic!("the session is over");
    };
    let entries = live.entries.into_iter();
    let removed = entries.filter(|(_, register)| register.value.is_none());
    removed.map(|(name, _)| name.as_str().to_owned()).collect()
}

#[test]
fn flash_messages_leave_nothing_behind_after_a_loss() {
    let (mut one, mut other) = pair();
    let id = create(&mut one, 1);
    drops(&mut one, &mut other);

    for name in ["flashes:1:info", "role", "flashes:2:error"] {
        change(&mut one, id, &set(name));
        change(&mut one, id, &remove(name));
    }
    assert_eq!(marks(&one, id), ["role"]);
}

#[test]
fn the_oldest_marks_make_room_for_a_write_after_a_loss_unless_they_are_reserved() {
    let (mut one, mut other) = pair();
    let id = create(&mut one, 1);
    drops(&mut one, &mut other);

    change(&mut one, id, &remove("session:acting"));
    // The names of later changes sort first.
    for batch in (1..=6).rev() {
        let names = (0..1_000).map(|number| EntryName::new(format!("{batch} {number}")).unwrap());
        change(&mut one, id, &names.fold(set("cart"), Change::remove));
    }

    let marks = marks(&one, id);
    let kept = |prefix| marks.iter().filter(|name| name.starts_with(prefix)).count();
    assert_eq!(["session:", "6", "5", "4"].map(kept), [1, 0, 95, 1_000]);
}

#[test]
fn after_a_loss_only_the_tombstones_of_replaced_visitors_are_collected() {
    let (mut one, mut other) = pair();
    let replaced = create(&mut one, 1);
    let signed_out = create(&mut one, 2);

    let alice = Subject::new("alice").unwrap();
    let users = SessionId::generate(one.shard_of(&alice));
    let ticket = one.ticket(NOW, &alice).unwrap();
    let new = NewRecord::new(hash(3), Timeouts::default());
    let effects = &mut Effects::new();
    one.sign_in(NOW, &ticket, users, &new, None, effects)
        .unwrap();

    drops(&mut one, &mut other);
    let ends = [
        (replaced, Remember::Secrets),
        (signed_out, Remember::Id),
        (users, Remember::Secrets),
    ];
    for (id, remember) in ends {
        one.delete(NOW, id, remember, LookedUp::Yes, effects)
            .unwrap();
    }

    // A node that takes over has never seen the sessions.
    let mut heir = Replica::new(ReplicaOptions::new(Incarnation(3)));
    heir.merge_old_copies(&one.old_copies());
    one.ring.drop_until(one.last_seq());
    link(&mut one, &mut heir);
    talk(&mut one, &mut heir);
    one.set_presence(heir.me(), Presence::Gone, effects);
    heir.set_presence(one.me(), Presence::Gone, effects);

    for mut replica in [one, heir] {
        replica.tick(after(300), effects);
        let is_kept = ends.map(|(id, _)| replica.state_of(id).is_some());
        assert_eq!(is_kept, [false, true, true]);
    }
}

/// Released nodes send and expect exactly this register.
#[test]
fn the_note_of_a_creation_does_not_change() {
    for (created, bytes) in [(0x0102_0304, [1, 2, 3, 4]), (BEYOND_HORIZON, [0xff; 4])] {
        let note = Live::note_creation(NOW.wall, created);
        assert_eq!(*note.opaque[&66], bytes);
        assert_eq!(note.creation_note(), Some(created));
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
    let new = NewRecord::new(
        hash(5),
        Timeouts::new(Duration::from_hours(1)).with_idle(Duration::from_mins(30)),
    );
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
