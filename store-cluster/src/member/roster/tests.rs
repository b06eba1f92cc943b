//! Tests of the roster alone.

use super::*;

fn peer(node: &str, incarnation: u64, started_at: u64) -> Peer {
    Peer::new(
        NodeName::new(node).unwrap(),
        incarnation,
        Timestamp::from_millis(started_at),
        "127.0.0.1:7001".parse().unwrap(),
    )
}

fn live(peers: &[&Peer]) -> HashMap<u64, Peer> {
    let by_incarnation = |peer: &&Peer| (peer.incarnation, (*peer).clone());
    peers.iter().map(by_incarnation).collect()
}

#[test]
fn a_new_node_is_down_until_the_membership_protocol_finds_it_up() {
    let mut roster = Roster::default();
    let one = peer("one", 1, 10);

    assert_eq!(roster.found(&one), [(one.clone(), Presence::Down)]);
    assert_eq!(roster.found(&one), []);
    assert_eq!(
        roster.set_live(&live(&[&one])),
        [(one.clone(), Presence::Up)]
    );
    assert_eq!(roster.set_live(&live(&[&one])), []);
    assert_eq!(roster.found(&one), [], "finding it again changes nothing");

    assert_eq!(roster.set_live(&live(&[])), [(one.clone(), Presence::Down)]);
    assert_eq!(roster.set_live(&live(&[&one])), [(one, Presence::Up)]);
}

#[test]
fn a_later_run_replaces_the_earlier_one_for_ever() {
    let mut roster = Roster::default();
    let first = peer("one", 9, 10);
    let second = peer("one", 1, 20);
    roster.set_live(&live(&[&first]));
    assert_eq!(
        roster.found(&second),
        [
            (second.clone(), Presence::Down),
            (first.clone(), Presence::Gone)
        ]
    );

    assert_eq!(roster.admit(&first), Err(Refusal::Retired));
    assert_eq!(roster.found(&first), []);
    assert_eq!(
        roster.set_live(&live(&[&first, &second])),
        [(second, Presence::Up)]
    );
}

#[test]
fn a_node_that_left_is_gone_until_it_is_restarted() {
    let mut roster = Roster::default();
    let first = peer("one", 9, 10);
    let second = peer("one", 1, 20);
    roster.set_live(&live(&[&first]));

    assert_eq!(roster.left(&first), [(first.clone(), Presence::Gone)]);
    assert_eq!(roster.left(&first), []);
    assert_eq!(
        roster.set_live(&live(&[&first])),
        [],
        "a late report of it changes nothing"
    );

    assert_eq!(roster.admit(&first), Err(Refusal::Retired));
    assert!(roster.addrs().is_empty());

    assert_eq!(roster.found(&second), [(second, Presence::Down)]);
    assert_eq!(roster.addrs().len(), 1);
}

#[test]
fn only_a_node_that_is_down_is_forgotten() {
    let mut roster = Roster::default();
    let one = peer("one", 1, 10);
    roster.set_live(&live(&[&one]));
    assert_eq!(roster.forget(&one.node), []);
    assert!(!roster.is_gone(&one.node));

    roster.set_live(&live(&[]));
    assert_eq!(roster.forget(&one.node), [(one.clone(), Presence::Gone)]);
    assert_eq!(roster.admit(&one), Err(Refusal::Retired));
    assert!(roster.is_gone(&one.node));
    assert_eq!(roster.forget(&NodeName::new("two").unwrap()), []);
}

#[test]
fn the_number_of_nodes_is_limited() {
    let mut roster = Roster::default();
    for number in 1..MAX_NODES {
        roster.found(&peer(&format!("node-{number}"), number as u64, 10));
    }

    let surplus = peer("surplus", 1_000, 10);
    assert_eq!(roster.admit(&surplus), Err(Refusal::TooMany));
    assert_eq!(roster.found(&surplus), []);

    roster.left(&peer("node-1", 1, 10));
    assert_eq!(roster.admit(&surplus), Ok(()));
}

#[test]
fn no_number_of_updates_lets_a_forgotten_node_back_in() {
    let mut roster = Roster::default();
    let forgotten = peer("one", 9_999, 10);
    roster.found(&forgotten);
    roster.forget(&forgotten.node);
    for number in 0..2 * MAX_GONE as u64 {
        roster.left(&peer("two", number, number));
    }

    let mut restarted = Roster::default();
    restarted.merge(&roster.briefing());
    assert_eq!(restarted.admit(&forgotten), Err(Refusal::Retired));
}

#[test]
fn a_node_that_has_missed_a_goodbye_hears_of_it_and_misleads_nobody() {
    let one = peer("one", 1, 10);
    let mut absent = Roster::default();
    let mut present = Roster::default();
    absent.found(&one);
    present.found(&one);
    present.left(&one);

    let mut restarted = Roster::default();
    restarted.merge(&present.briefing());
    assert_eq!(restarted.merge(&absent.briefing()), []);
    assert_eq!(absent.merge(&restarted.briefing()), [(one, Presence::Gone)]);
}

#[test]
fn the_number_of_gone_nodes_is_limited() {
    let mut roster = Roster::default();
    for number in 0..2 * MAX_GONE as u64 {
        let peer = peer(&format!("node-{number}"), number, number);
        roster.found(&peer);
        roster.left(&peer);
    }
    assert_eq!(roster.nodes.len(), MAX_GONE);
}

#[test]
fn a_dropped_node_may_return_but_not_by_old_hearsay() {
    let one = peer("one", 1, 10);
    let [mut hasty, mut patient] = [(); 2].map(|()| Roster::default());
    for roster in [&mut hasty, &mut patient] {
        roster.found(&one);
        for _ in 0..LOST {
            roster.set_live(&live(&[]));
        }
    }

    assert_eq!(hasty.drop_absent(LOST + 1, |_| false), []);
    assert_eq!(
        hasty.drop_absent(LOST, |_| false),
        [(one.clone(), Presence::Dropped)]
    );
    assert_eq!(hasty.merge(&patient.briefing()), []);
    assert_eq!(hasty.addrs().len(), 1, "it is still dialled");
    assert_eq!(hasty.found(&one), [(one, Presence::Down)]);
}

#[test]
fn a_node_that_a_relay_reaches_is_not_forgotten() {
    let mut roster = Roster::default();
    let one = peer("one", 1, 10);
    roster.found(&one);
    roster.set_reached([Incarnation(1)].into());

    assert_eq!(roster.set_live(&live(&[])), [(one.clone(), Presence::Up)]);
    assert_eq!(roster.forget(&one.node), []);
}

#[test]
fn a_node_that_still_shakes_hands_is_not_dropped() {
    let mut roster = Roster::default();
    let one = peer("one", 1, 10);
    for _ in 0..LONG_LOST {
        roster.found(&one);
        roster.set_live(&live(&[]));
        assert_eq!(roster.drop_absent(LOST, |_| false), []);
    }
    assert!(roster.is_long_lost(&one));
}

#[test]
fn only_the_latest_dropped_nodes_are_remembered_and_two_are_dialled_at_a_time() {
    let mut roster = Roster::default();
    for number in 0..200 {
        // The latest losses are the oldest incarnations, as on the other side of a partition.
        roster.found(&peer(&format!("n{number}"), number, 1_000 - number));
        roster.set_live(&live(&[]));
        roster.drop_absent(1, |_| false);
    }
    assert_eq!(roster.nodes.len(), MAX_DROPPED);

    let mut dialled = BTreeSet::new();
    for _ in 0..TURN * MAX_DROPPED as u64 {
        roster.set_live(&live(&[]));
        assert_eq!(roster.dialled().count(), 2);
        dialled.extend(roster.dialled().map(|peer| peer.incarnation));
    }
    assert_eq!(dialled, (0..200).rev().take(MAX_DROPPED).collect());
}
