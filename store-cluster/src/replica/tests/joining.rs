//! Nodes that join, and what they know about sessions meanwhile.

use std::assert_matches;
use std::collections::BTreeSet;
use std::time::Duration;

use session_core::Timeouts;
use session_core::store::{LoadOutcome, NewRecord, SessionId};

use super::support::{NOW, create, delete, frames, give, hash, link, pair, replica, talk};
use crate::replica::{
    Effect, Effects, LookedUp, Now, Presence, Replica, ReplicaError, ReplicaOptions,
};
use crate::state::{Incarnation, State};

#[test]
fn a_node_that_joins_after_many_restarts_takes_no_memory_for_them() {
    let mut donor = replica(1);
    let mut new = Replica::new(ReplicaOptions::new(Incarnation(2)));
    for number in 0..1_000_u16 {
        let [high, low] = number.to_be_bytes();
        let id = SessionId::from_bytes([high, low, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1]);
        let new = NewRecord::new(hash(1), Timeouts::default());
        donor.create(NOW, id, &new, &mut Effects::new()).unwrap();
    }
    donor
        .known
        .extend((100..500).map(|run| (Incarnation(run), 9)));

    link(&mut donor, &mut new);
    talk(&mut donor, &mut new);
    assert_eq!(new.usage().sessions, 1_000);
    assert!(new.logs.capacity() < 10_000, "{}", new.logs.capacity());
}

#[test]
fn a_new_node_fetches_everything_from_one_peer_or_from_another_if_that_one_hangs() {
    let mut old: Vec<_> = (1..=3).map(replica).collect();
    for (byte, node) in (1..).zip(&mut old) {
        create(node, byte);
        node.ring.drop_until(u64::MAX);
    }
    for (one, other) in [(0, 1), (0, 2), (1, 2)] {
        let [one, other] = old.get_disjoint_mut([one, other]).unwrap();
        link(one, other);
        talk(one, other);
    }

    let mut new = Replica::new(ReplicaOptions::new(Incarnation(9)));
    for node in &mut old {
        link(node, &mut new);
        create(node, 10 + u8::try_from(node.me().0).unwrap());
    }

    // The kinds of `SyncRequest` and `SyncData`. A frame has its kind in byte 4.
    let request = 18;
    let data = 19;
    let mut looked_up = Vec::new();
    let mut donors = BTreeSet::new();
    let mut now = NOW;
    while !new.is_ready() {
        now.uptime += Duration::from_secs(1);
        assert!(
            now.uptime < Duration::from_secs(30),
            "looked_up: {looked_up:?}"
        );
        new.tick(now, &mut Effects::new());

        // The frames of all peers arrive before any is answered. The first one that is queried then
        // hangs.
        for node in &mut old {
            if looked_up.first() == Some(&node.me()) {
                continue;
            }
            for frame in frames(node, &new) {
                if frame[4] == data {
                    donors.insert(node.me());
                }
                let kind = frame[4];
                let version = frame[5];
                let body = &frame[6..];
                let effects = &mut Effects::new();
                new.receive(now, node.me(), kind, version, body, effects)
                    .unwrap();
            }
        }

        let before = looked_up.len();
        for node in &mut old {
            for frame in frames(&mut new, node) {
                if frame[4] == request {
                    looked_up.push(node.me());
                }
                give(node, new.me(), &frame).unwrap();
            }
        }
        assert!(
            looked_up.len() <= before + 1,
            "one at a time: {looked_up:?}"
        );
    }

    assert_eq!(looked_up.len(), 2);
    assert_eq!(donors, looked_up[1..].iter().copied().collect());

    for node in &mut old {
        let said = talk(node, &mut new);
        let kinds: Vec<_> = said.iter().map(|frame| frame[4]).collect();
        // The one that hung replies late.
        assert_eq!(
            kinds.contains(&data),
            node.me() == looked_up[0],
            "{kinds:?}"
        );
    }
    assert_eq!(new.usage().sessions, 6, "and what came later is pushed");
}

#[test]
fn a_node_that_joins_catches_up_with_ends_that_did_not_wait_for_it() {
    let (mut donor, mut other) = pair();
    let id = create(&mut donor, 1);
    talk(&mut donor, &mut other);

    let mut new = Replica::new(ReplicaOptions::new(Incarnation(9)));
    link(&mut new, &mut donor);
    link(&mut new, &mut other);
    talk(&mut new, &mut donor);
    assert!(new.is_ready());

    // The other still believes that the new node is fetching, and does not wait for it.
    delete(&mut other, id);

    let lookup = new.catch_up(NOW, &mut Effects::new());
    let mut effects = Effects::new();
    while !effects.contains(&Effect::LookupDone {
        lookup,
        certain: true,
    }) {
        for peer in [&mut donor, &mut other] {
            for frame in frames(&mut new, peer) {
                give(peer, new.me(), &frame).unwrap();
            }
            for frame in frames(peer, &new) {
                let kind = frame[4];
                let version = frame[5];
                let body = &frame[6..];
                new.receive(NOW, peer.me(), kind, version, body, &mut effects)
                    .unwrap();
                let is_done = effects
                    .iter()
                    .any(|effect| matches!(effect, Effect::LookupDone { .. }));
                assert!(!is_done || matches!(new.state_of(id), Some(State::Dead(_))));
            }
        }
    }
}

#[test]
fn clients_cause_at_most_a_thousand_flushes_a_second_and_use_up_no_lookups() {
    let mut one = replica(1);
    let effects = &mut Effects::new();
    let mut now = NOW;
    for expected in [1_000, 500] {
        let flushes = (0..2_000).filter(|_| one.flush_linked(now, effects).is_ok());
        assert_eq!(flushes.count(), expected);
        one.look_up(now, SessionId::from_bytes([1; 16]), effects)
            .unwrap();
        now.uptime += Duration::from_millis(500);
    }
}

#[test]
fn a_node_that_started_alone_reports_no_absence_while_others_may_join() {
    let mut one = replica(1);
    let mut other = replica(2);
    let id = create(&mut other, 1);
    one.unsure_until = NOW.uptime + Duration::from_secs(1);
    let is_live = |at: &Replica, now, looked_up| {
        let loaded = at.load(now, id, looked_up);
        loaded.map(|outcome| matches!(outcome, LoadOutcome::Live(_)))
    };

    let unsure = Err(ReplicaError::Unsure);
    assert_eq!(is_live(&one, NOW, LookedUp::No), unsure);

    let later = Now {
        uptime: one.unsure_until,
        ..NOW
    };
    assert_eq!(is_live(&one, later, LookedUp::No), Ok(false));

    link(&mut one, &mut other);
    let asked = [LookedUp::No, LookedUp::Partly, LookedUp::Yes]
        .map(|looked_up| is_live(&one, NOW, looked_up));
    assert_eq!(asked, [Err(ReplicaError::Uncertain), unsure, unsure]);

    talk(&mut one, &mut other);
    assert_eq!(is_live(&one, NOW, LookedUp::No), Ok(true));
}

#[test]
fn the_reply_to_a_lookup_survives_the_node_that_sent_it() {
    let mut maker = replica(1);
    let mut asker = replica(2);
    let mut third = replica(3);
    link(&mut maker, &mut asker);
    link(&mut asker, &mut third);
    talk(&mut maker, &mut asker);
    talk(&mut asker, &mut third);

    let lives = create(&mut maker, 1);
    let ended = create(&mut maker, 2);
    delete(&mut maker, ended);

    // The maker fails: its pushes are lost, and only its answers arrive.
    for id in [lives, ended] {
        asker.look_up(NOW, id, &mut Effects::new()).unwrap();
    }
    for request in frames(&mut asker, &maker) {
        give(&mut maker, Incarnation(2), &request).unwrap();
    }
    let answer_kind = 22;
    for frame in frames(&mut maker, &asker) {
        if frame[4] == answer_kind {
            give(&mut asker, Incarnation(1), &frame).unwrap();
        }
    }
    asker.set_presence(Incarnation(1), Presence::Gone, &mut Effects::new());

    talk(&mut asker, &mut third);
    let at_third = third.load(NOW, lives, LookedUp::Yes);
    assert_matches!(at_third, Ok(LoadOutcome::Live(_)));
    assert_matches!(third.state_of(ended), Some(State::Dead(_)));
}
