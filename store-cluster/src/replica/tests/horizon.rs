//! Old copies, which return after their node was given up.

use std::time::Duration;

use session_core::JsonText;
use session_core::store::Change;
use session_core::store::record::EntryName;

use super::support::{NOW, change, create, link, pair, talk};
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
    let passed = Duration::from_secs(300);
    let later = Now {
        wall: NOW.wall + passed,
        uptime: NOW.uptime + passed,
    };
    for _ in 0..3 {
        one.tick(later, &mut Effects::new());
    }

    change(&mut other, id, &set("cart"));
    returns(&mut one, &mut other);
    assert!(one.record_of(id).is_none());
}
