//! Frames that arrive late, repeatedly, never, or with nonsense in them.

use std::assert_matches;
use std::collections::BTreeSet;
use std::time::Duration;

use session_core::store::{SessionId, Timestamp};

use super::support::{NOW, create, delete, frames, give, link, pair, replica, talk};
use crate::replica::{Effects, FrameError, Replica};
use crate::state::{Incarnation, Item, Live, VersionVector};
use crate::wire::{Message, VERSION};

#[test]
fn a_replica_is_nearly_full_at_three_quarters() {
    let mut one = replica(1);
    one.options.max_bytes = usize::MAX;
    create(&mut one, 1);
    let bytes = one.usage().bytes;

    one.options.max_bytes = bytes * 4 / 3;
    assert!(one.is_nearly_full());

    one.options.max_bytes = bytes * 4 / 3 + 4;
    assert!(!one.is_nearly_full());
}

/// Writes a message of a peer, and gives it to a replica.
fn receives(at: &mut Replica, from: Incarnation, message: &Message) -> Result<(), FrameError> {
    let mut frame = Vec::new();
    let number = at.members[&from].received + 1;
    message.write(VERSION, number, &mut frame);
    give(at, from, &frame)
}

#[test]
fn a_peer_cannot_stop_the_clock_of_a_replica() {
    let (mut one, mut other) = pair();
    talk(&mut one, &mut other);

    let status = Message::Status {
        known: VersionVector::new(),
        time: u64::MAX,
        is_ready: true,
    };
    receives(&mut one, other.me(), &status).unwrap_err();

    let mut part = Live::empty(NOW.wall + Duration::from_secs(9));
    part.cleared.time = u64::MAX;
    let items = vec![Item::live(SessionId::from_bytes([1; 16]), part)];
    receives(&mut one, other.me(), &Message::SyncData { items }).unwrap_err();

    let stamps = [one.clock.stamp(NOW.wall), one.clock.stamp(NOW.wall)];
    assert!(stamps[0] < stamps[1]);
}

#[test]
fn a_peer_cannot_claim_more_operations_than_can_be_counted() {
    let (mut one, mut other) = pair();
    talk(&mut one, &mut other);

    for seq in [u64::MAX, u64::MAX - 1] {
        let known = VersionVector::from([(other.me(), seq)]);
        receives(&mut one, other.me(), &Message::SyncDone { known }).unwrap_err();
    }

    let id = create(&mut other, 1);
    talk(&mut one, &mut other);
    assert!(one.record_of(id).is_some());
}

#[test]
fn repeated_frames_are_refused_and_change_nothing() {
    let (mut one, mut other) = pair();
    let mut said = talk(&mut one, &mut other);
    let gone = create(&mut one, 1);
    create(&mut other, 2);
    one.look_up(NOW, SessionId::from_bytes([3; 16]), &mut Effects::new())
        .unwrap();
    one.flush(NOW, &mut Effects::new());
    said.extend(talk(&mut one, &mut other));
    delete(&mut one, gone);
    said.extend(talk(&mut one, &mut other));

    // Even over a new link, and once the tombstone is gone.
    one.unlinked(other.me(), &mut Effects::new());
    other.unlinked(one.me(), &mut Effects::new());
    link(&mut one, &mut other);
    said.extend(talk(&mut one, &mut other));
    other.table.remove(gone);

    let state = |at: &Replica| (at.known.clone(), at.usage(), at.digest(Timestamp::MIN));
    let before = state(&other);
    // Byte 4 of a frame is its kind.
    let kinds: BTreeSet<_> = said.iter().map(|frame| frame[4]).collect();
    assert!(kinds.len() >= 4, "{kinds:?}");

    for frame in &said {
        assert_eq!(give(&mut other, one.me(), frame), Err(FrameError::Repeated));
    }
    assert_eq!(state(&other), before);
    assert!(frames(&mut other, &one).is_empty(), "nothing is answered");

    create(&mut one, 4);
    talk(&mut one, &mut other);
    assert_eq!(other.usage().sessions, 2, "what is new is taken");
}

#[test]
fn an_acknowledgement_does_not_grow_with_every_restart() {
    let (mut one, mut other) = pair();
    talk(&mut one, &mut other);
    let earlier_runs = (100..1_100).map(|run| (Incarnation(run), 1));
    one.known.extend(earlier_runs);

    create(&mut other, 1);
    for frame in frames(&mut other, &one) {
        give(&mut one, other.me(), &frame).unwrap();
    }

    let acks = frames(&mut one, &other);
    for ack in &acks {
        assert!(ack.len() < 100, "{} bytes", ack.len());
        give(&mut other, one.me(), ack).unwrap();
    }
    assert_eq!(other.members[&one.me()].acked[&other.me()], 1);
}

#[test]
fn a_frame_of_a_version_that_was_not_agreed_on_is_refused() {
    let (mut one, mut other) = pair();
    talk(&mut one, &mut other);

    let mut frame = Vec::new();
    Message::HeadRequest { lookup: 1 }.write(VERSION + 1, 100, &mut frame);
    let refused = give(&mut other, one.me(), &frame);
    assert_matches!(refused, Err(FrameError::Malformed(_)));
    assert!(frames(&mut other, &one).is_empty(), "nothing is answered");
}
