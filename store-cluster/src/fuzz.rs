//! Fuzz targets for the parsers of this crate and for a replica. A test runs them on the corpus in
//! `tests/fuzz/kept`.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::unwrap_used,
    clippy::panic,
    reason = "a broken law is a panic"
)]

use std::time::Duration;

use bytes::BytesMut;
use session_core::store::record::{EntryName, SecretHash};
use session_core::store::{
    ApplyOutcome, Change, LoadOutcome, NewRecord, Remember, SessionId, Timestamp,
};
use session_core::{JsonText, Timeouts};

use crate::member::Briefing;
use crate::net::{Frame, Handshake, split};
use crate::replica::{Effects, Intent, LookedUp, Now, Pending, Replica, ReplicaOptions};
use crate::state::Incarnation;
use crate::wire::{MAX_FRAME, Message, Protocol, VERSION};

/// A fuzz target, which takes arbitrary bytes.
pub type Target = fn(&[u8]);

/// The targets, each with the name of its corpus folder.
pub const TARGETS: [(&str, Target); 2] = [("messages", messages), ("replica", replica)];

/// Parses what nodes send each other: a stream of frames, a handshake, a briefing, and the body of
/// a message whose kind is the first byte.
///
/// # Panics
///
/// If the frames depend on how the input is chunked, or if a message changes in a round trip.
pub fn messages(input: &[u8]) {
    let mut arrived = BytesMut::new();
    let mut in_pieces = Vec::new();
    for piece in input.chunks(7) {
        arrived.extend_from_slice(piece);
        let Ok(mut complete) = frames(&mut arrived) else {
            break;
        };
        in_pieces.append(&mut complete);
    }
    if let Ok(at_once) = frames(&mut BytesMut::from(input)) {
        assert_eq!(at_once, in_pieces);
    }

    if let Some(handshake) = Handshake::decode(input) {
        let again = Handshake::decode(&handshake.encode());
        assert_eq!(again, Some(handshake));
    }

    if let Ok(briefing) = Briefing::decode(input) {
        assert_eq!(Briefing::decode(&briefing.encode()), Ok(briefing));
    }

    if let Some((kind, body)) = input.split_first()
        && let Ok(Some((number, message))) = Message::read(*kind, body)
    {
        let mut frame = Vec::new();
        message.write(VERSION, number, &mut frame);
        // A frame has four bytes of length, its kind, its version, and then the body.
        let again = Message::read(frame[4], &frame[6..]);
        assert_eq!(again, Ok(Some((number, message))));
    }
}

fn frames(buffer: &mut BytesMut) -> Result<Vec<Frame>, ()> {
    let mut frames = Vec::new();
    while let Some(frame) = split(buffer, MAX_FRAME).map_err(drop)? {
        frames.push(frame);
    }
    Ok(frames)
}

/// A replica that uses its own session between the frames of a peer. Each frame is its length in
/// one byte, its kind, and its body.
///
/// # Panics
///
/// If the node does not see its own change, if a session that it has ended comes back, or if the
/// peer's locks hold up a plain write for longer than a caller waits.
pub fn replica(input: &[u8]) {
    let mut now = Now {
        wall: Timestamp::from_millis(2_000_000_000_000),
        uptime: Duration::from_secs(1),
    };
    let peer = Incarnation(2);
    let effects = &mut Effects::new();
    let mut node = Replica::new(ReplicaOptions::new(Incarnation(1)));
    node.become_ready(effects);
    node.linked(peer, Protocol::OURS, effects);

    // Fixed, simple ids, so that the fuzzer can find frames that refer to these sessions.
    let [lives, ended, locked] = [1, 2, 3].map(|number| SessionId::from_bytes([number; 16]));
    for id in [lives, ended, locked] {
        let new = NewRecord::new(SecretHash::from_bytes([1; 32]), Timeouts::default());
        node.create(now, id, &new, effects).expect("there is room");
    }
    node.delete(now, ended, Remember::Id, LookedUp::Yes, effects)
        .expect("it can be ended");

    let mut rest = input;
    let mut value = 0_u32;
    let mut writers = Writers::default();
    while let Some((length, after)) = rest.split_first() {
        let (frame, after) = after.split_at(usize::from(*length).min(after.len()));
        rest = after;
        if let Some((kind, body)) = frame.split_first() {
            // Refusing a frame is fine. What matters is the state that it leaves behind.
            let _ = node.receive(now, peer, *kind, VERSION, body, effects);
        }

        now.wall = now.wall + Duration::from_millis(100);
        now.uptime += Duration::from_millis(100);
        node.tick(now, effects);
        writers.go_on(&mut node, now, locked);
        node.next_frames(now, peer, &mut Vec::new(), usize::MAX);
        effects.clear();

        // The peer may have ended the session, or changed it as well. If not, the node's own change
        // is there.
        value = (value + 1) % 3;
        let text = JsonText::parse(value.to_string()).unwrap();
        let change = Change::new().set(EntryName::new("own").unwrap(), text);
        let changed = node.apply(now, lives, &change, LookedUp::Yes, effects);
        let loaded = node.load(now, lives, LookedUp::Yes);
        if let (Ok(_), Ok(LoadOutcome::Live(record))) = (changed, loaded) {
            assert_eq!(record.get("own"), Some(value.to_string().as_str()));
        }

        let loaded = node.load(now, ended, LookedUp::Yes);
        assert!(!matches!(loaded, Ok(LoadOutcome::Live(_))), "it is back");
    }
}

/// Two callers that keep writing to one session through its lock, for the peer to vote on.
#[derive(Default)]
struct Writers {
    conditional: Option<Pending<ApplyOutcome>>,
    /// With the uptime at its start.
    plain: Option<(Pending<ApplyOutcome>, Duration)>,
}

impl Writers {
    fn go_on(&mut self, node: &mut Replica, now: Now, id: SessionId) {
        let has_returned = |write: &mut Pending<_>| write.confirmed.try_recv().is_ok();
        self.conditional.take_if(has_returned);
        self.plain.take_if(|(write, _)| has_returned(write));

        if self.conditional.is_none() {
            self.conditional = queue(node, now, id, Change::new().single_use());
        }
        if let Some((_, began)) = self.plain {
            let waited = now.uptime - began;
            assert!(waited <= node.options.lock_wait(), "a plain write hangs");
        } else {
            self.plain = queue(node, now, id, Change::new()).map(|write| (write, now.uptime));
        }
    }
}

fn queue(
    node: &mut Replica,
    now: Now,
    id: SessionId,
    change: Change,
) -> Option<Pending<ApplyOutcome>> {
    let intent = Intent::of_change(id, &change);
    let write = move |node: &mut Replica, now, effects: &mut Effects| {
        node.apply(now, id, &change, LookedUp::Yes, effects)
    };
    node.queue(now, intent, write, &mut Effects::new()).ok()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    #[test]
    fn the_fuzz_corpus_passes() {
        for (name, target) in super::TARGETS {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join("../tests/fuzz/kept")
                .join(name);
            let files: Vec<_> = std::fs::read_dir(folder).unwrap().collect();
            assert!(!files.is_empty(), "{name} has no kept input");
            for file in files {
                let path = file.unwrap().path();
                println!("{}", path.display());
                target(&std::fs::read(path).unwrap());
            }
        }
    }
}
