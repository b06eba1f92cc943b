//! Replicas whose frames a test transports, and what tests do with them.

use std::assert_matches;
use std::time::Duration;

use session_core::Timeouts;
use session_core::store::record::SecretHash;
use session_core::store::{ApplyOutcome, Change, NewRecord, Remember, SessionId, Timestamp};

use crate::replica::{Effects, FrameError, LookedUp, Now, Replica, ReplicaOptions};
use crate::state::Incarnation;
use crate::wire::Protocol;

pub(super) const NOW: Now = Now {
    wall: Timestamp::from_millis(2_000_000_000_000),
    uptime: Duration::from_secs(1),
};

pub(super) fn after(seconds: u64) -> Now {
    let passed = Duration::from_secs(seconds);
    Now {
        wall: NOW.wall + passed,
        uptime: NOW.uptime + passed,
    }
}

/// Creates a replica without peers, which is ready.
pub(super) fn replica(name: u64) -> Replica {
    let mut replica = Replica::new(ReplicaOptions::new(Incarnation(name)));
    replica.become_ready(&mut Effects::new());
    replica
}

/// Creates two replicas that are linked, and have exchanged no frame yet.
pub(super) fn pair() -> (Replica, Replica) {
    let mut one = replica(1);
    let mut other = replica(2);
    link(&mut one, &mut other);
    (one, other)
}

pub(super) fn link(one: &mut Replica, other: &mut Replica) {
    one.linked(other.me(), Protocol::OURS, &mut Effects::new());
    other.linked(one.me(), Protocol::OURS, &mut Effects::new());
}

/// Takes the frames that wait at `from` for `to`, one by one.
pub(super) fn frames(from: &mut Replica, to: &Replica) -> Vec<Vec<u8>> {
    let mut frames = Vec::new();
    loop {
        let mut frame = Vec::new();
        from.next_frames(NOW, to.me(), &mut frame, 1);
        if frame.is_empty() {
            return frames;
        }
        frames.push(frame);
    }
}

pub(super) fn give(to: &mut Replica, from: Incarnation, frame: &[u8]) -> Result<(), FrameError> {
    to.receive(
        NOW,
        from,
        frame[4],
        frame[5],
        &frame[6..],
        &mut Effects::new(),
    )
}

/// Transports all frames between two replicas, and returns those of `one`.
pub(super) fn talk(one: &mut Replica, other: &mut Replica) -> Vec<Vec<u8>> {
    let mut said = Vec::new();
    loop {
        let there = frames(one, other);
        let back = frames(other, one);
        if there.is_empty() && back.is_empty() {
            return said;
        }
        for frame in &there {
            give(other, one.me(), frame).unwrap();
        }
        for frame in &back {
            give(one, other.me(), frame).unwrap();
        }
        said.extend(there);
    }
}

pub(super) fn create(at: &mut Replica, byte: u8) -> SessionId {
    let id = SessionId::from_bytes([byte; 16]);
    let timeouts = Timeouts::new(Duration::from_hours(1)).with_idle(Duration::from_mins(30));
    let new = NewRecord::new(hash(byte), timeouts);
    let written = at.create(NOW, id, &new, &mut Effects::new());
    assert!(written.unwrap().seq.is_some());
    id
}

pub(super) fn delete(at: &mut Replica, id: SessionId) {
    let deleted = at.delete(
        NOW,
        id,
        Remember::Secrets,
        LookedUp::Yes,
        &mut Effects::new(),
    );
    assert!(deleted.unwrap().outcome);
}

pub(super) const fn hash(byte: u8) -> SecretHash {
    SecretHash::from_bytes([byte; 32])
}

pub(super) fn change(at: &mut Replica, id: SessionId, change: &Change) {
    let applied = at.apply(NOW, id, change, LookedUp::Yes, &mut Effects::new());
    assert_matches!(applied.unwrap().outcome, ApplyOutcome::Applied { .. });
}
