//! The frames of every released version, byte for byte, so that later releases can still read them.
//!
//! `golden/v1.txt` has a line for each message: its name, and its frame in hexadecimal digits. A
//! new version adds a file and leaves the old ones unchanged.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use session_core::LimitPolicy;
use session_core::store::record::{Owner, SecretHash, SecretState, Slot};
use session_core::store::{SessionId, SignInLimit, Subject, Timestamp};

use super::*;
use crate::state::{
    Dead, Fence, Incarnation, Item, LastChange, Live, Register, Revokes, Secret, SessionHeader,
    Stamp, State, VersionVector,
};

const GOLDEN: &str = include_str!("golden/v1.txt");

fn stamp(counter: u64, writer: u16) -> Stamp {
    let time = (2_000_000_000_000 << 16) + counter;
    Stamp { time, writer }
}

const fn instant(second: u64) -> Timestamp {
    Timestamp::from_millis(2_000_000_000_000 + second * 1_000)
}

fn id(byte: u8) -> SessionId {
    SessionId::from_bytes([byte; 16])
}

fn secret(issued: Stamp, byte: u8, standing: SecretState) -> Secret {
    let accepted_until = match standing {
        SecretState::Current => Timestamp::MAX,
        _ => instant(30),
    };
    let slot = Slot {
        hash: SecretHash::from_bytes([byte; 32]),
        issued_at: instant(1),
        accepted_until,
        state: standing,
    };
    Secret { issued, slot }
}

/// A session with a value in every register.
fn whole() -> State {
    let mut live = Live::empty(instant(3_600));
    live.header = Some(SessionHeader {
        stamp: stamp(2, 7),
        created_at: instant(1),
        idle: Some(Duration::from_mins(30)),
        renewal: Some(Duration::from_mins(15)),
        owner: Some(Owner {
            subject: Subject::new("älice").unwrap(),
            nonce: 0x0123_4567_89ab_cdef,
            attempt: 2,
        }),
        predecessor: Some(id(9)),
    });
    live.deadline = instant(1_200);
    live.last_seen = instant(60);
    live.is_settled = true;
    live.seen = Revokes::one(Incarnation(77), 5);
    live.cleared = stamp(2, 7);
    let texts = [
        ("cart", Some("[1, 2.0, \"\\u0000\"]")),
        ("gone", None),
        ("session:csrf", Some("\"\u{1f600}\"")),
    ];
    for (counter, (name, value)) in (3..).zip(texts) {
        let stamp = stamp(counter, 7);
        let value = value.map(Into::into);
        live.entries
            .insert(name.parse().unwrap(), Register { stamp, value });
    }
    live.secrets.list = vec![
        secret(stamp(2, 7), 0xaa, SecretState::Withdrawn),
        secret(stamp(3, 8), 0xbb, SecretState::Current),
        secret(stamp(4, 7), 0xcc, SecretState::Unpresented),
    ];
    live.secrets.unpresented_floor = stamp(1, 7);
    live.secrets.floor = stamp(0, 8);
    live.change = LastChange {
        stamp: stamp(5, 7),
        revision: 0xfeed_f00d,
        content: 0xdead_beef,
    };
    live.opaque.insert(200, Box::new([1, 2, 3]));
    live.set_limit(SignInLimit {
        max: 3.try_into().unwrap(),
        policy: LimitPolicy::Refuse,
    });
    State::Live(Box::new(live))
}

fn messages() -> Vec<(&'static str, Message)> {
    let known: VersionVector = [(Incarnation(1), 300), (Incarnation(u64::MAX), 1)].into();
    let dead = State::Dead(Dead {
        until: instant(3_600),
        is_replaced: true,
    });
    let mut part = Live::empty(instant(3_600));
    part.last_seen = instant(61);
    let part = State::Live(Box::new(part));
    let fence = Fence {
        revokes: Revokes::one(Incarnation(1), 9),
        until: instant(86_400),
    };
    let fence = Item::Fence(Subject::new("bob").unwrap(), fence);
    let session = |byte, state: &State| Item::Session(id(byte), state.clone());
    let reply = |state, is_certain| Message::LookupReply {
        lookup: 7,
        state,
        is_certain,
    };
    let push = Message::Push {
        first: 299,
        ops: vec![
            vec![session(1, &whole()), session(2, &dead)],
            vec![session(3, &part), fence.clone()],
        ],
    };
    let status = Message::Status {
        known: known.clone(),
        time: stamp(9, 0).time,
        is_ready: true,
    };
    let data = Message::SyncData {
        items: vec![session(1, &whole()), fence],
    };
    let lookup = Message::Lookup {
        lookup: 7,
        id: id(1),
    };
    let request = known.clone();
    let done = known.clone();
    let digests = Message::Digests {
        known,
        after: instant(40),
        first: 254,
        sums: vec![1, u64::MAX],
    };
    let to = [Incarnation(5)].into();
    let acked = [(Incarnation(5), 300)].into();
    let mut messages = vec![
        ("push", push),
        ("status", status),
        ("sync_request", Message::SyncRequest { known: request }),
        ("sync_data", data),
        ("sync_done", Message::SyncDone { known: done }),
        ("lookup", lookup),
        ("lookup_reply_with", reply(Some((id(1), whole())), true)),
        ("lookup_reply_without", reply(None, false)),
        ("head_request", Message::HeadRequest { lookup: 8 }),
        (
            "head",
            Message::Head {
                lookup: 8,
                seq: 300,
            },
        ),
        ("digests", digests),
        ("relay_request", Message::RelayRequest { to }),
        ("relayed", Message::Relayed { acked }),
    ];
    messages.extend(lock_messages());
    messages
}

fn lock_messages() -> [(&'static str, Message); 6] {
    let lock = LockId {
        shard: id(1).shard(),
        request: stamp(10, 0).time,
    };
    let message = |step| Message::Lock(lock.message(step));
    let vote = LockStep::Vote {
        has: [(Incarnation(5), 300)].into(),
        time: stamp(9, 0).time,
    };
    let counted = [Incarnation(5)].into();
    [
        ("lock_request", message(LockStep::Request)),
        ("lock_vote", message(vote)),
        ("lock_recall", message(LockStep::Recall)),
        (
            "lock_release",
            message(LockStep::Release { seq: Some(300) }),
        ),
        ("lock_confirm", message(LockStep::Confirm)),
        ("voters", Message::Voters { counted }),
    ]
}

/// The number of the first frame: some of those that follow need a byte more for theirs.
const FIRST: u64 = 120;

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn frames_are_written_as_in_the_golden_file() {
    let mut text = String::new();
    for (number, (name, message)) in (FIRST..).zip(messages()) {
        let mut frame = Vec::new();
        message.write(VERSION, number, &mut frame);
        let _ = writeln!(text, "{name} {}", hex(&frame));
    }
    assert_eq!(text, GOLDEN);
}

#[test]
fn frames_of_the_golden_file_are_read_as_they_were_meant() {
    let messages: BTreeMap<_, _> = messages().into_iter().collect();
    assert_eq!(GOLDEN.lines().count(), messages.len());
    for (number, line) in (FIRST..).zip(GOLDEN.lines()) {
        let (name, digits) = line.split_once(' ').unwrap();
        let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
        let frame: Vec<_> = (0..digits.len()).step_by(2).map(byte).collect();
        assert_eq!(frame[5], VERSION);
        let read = Message::read(frame[4], &frame[6..]);
        assert_eq!(read, Ok(Some((number, messages[name].clone()))), "{name}");
    }
}

#[test]
fn operations_are_pushed_as_they_were_encoded() {
    let (_, push) = messages().swap_remove(0);
    let Message::Push { first, ops } = &push else {
        panic!("the first message is a push");
    };
    let encoded = ops.iter().map(|op| {
        let mut writer = Writer::default();
        write_op(op, &mut writer);
        writer.into_bytes()
    });
    let encoded: Vec<_> = encoded.collect();
    let encoded: Vec<_> = encoded.iter().map(Vec::as_slice).collect();
    let mut pushed = Vec::new();
    let mut written = Vec::new();
    append_push(*first, &encoded, VERSION, FIRST, &mut pushed);
    push.write(VERSION, FIRST, &mut written);
    assert_eq!(pushed, written);
}

#[test]
fn a_register_of_a_later_release_is_stored_merged_and_forwarded() {
    let State::Live(mut known) = whole() else {
        panic!("the session lives");
    };
    let mut later = Live::empty(known.until);
    later.opaque.insert(201, Box::new([5]));
    later.opaque.insert(200, Box::new([1, 3]));
    known.merge(&later);
    assert_eq!(*known.opaque[&200], [1, 3]);
    assert_eq!(*known.opaque[&201], [5]);
    let message = Message::LookupReply {
        lookup: 1,
        state: Some((id(1), State::Live(known))),
        is_certain: true,
    };
    let mut frame = Vec::new();
    message.write(VERSION, 1, &mut frame);
    assert_eq!(Message::read(frame[4], &frame[6..]), Ok(Some((1, message))));
}
