//! Changes of one session on two nodes at the same time.

use std::assert_matches;

use session_core::store::record::{Renewal, SecretVerdict};
use session_core::store::{Change, LoadOutcome, Remember};

use super::support::{NOW, change, create, hash, pair, talk};
use crate::replica::{Effects, LookedUp, Replica};

/// A renewal from one numbered secret to another. Unless `soft`, it revokes earlier secrets.
fn renewal(replaces: u8, issue: u8, soft: bool) -> Change {
    Change::new().renew(Renewal {
        issue: hash(issue),
        replaces: hash(replaces),
        soft,
    })
}

#[test]
fn a_secret_that_is_refused_on_one_node_and_first_presented_on_another_is_refused() {
    let (mut one, mut other) = pair();
    let id = create(&mut one, 1);
    change(&mut one, id, &renewal(1, 2, true));
    talk(&mut one, &mut other);

    change(&mut one, id, &renewal(1, 3, false));
    change(&mut other, id, &Change::new().promote(hash(2)));
    talk(&mut one, &mut other);

    for replica in [&one, &other] {
        let record = replica.record_of(id).unwrap();
        for refused in [1, 2] {
            let verdict = record.judge(&hash(refused), NOW.wall);
            assert_eq!(
                verdict,
                SecretVerdict::Superseded,
                "{refused} of {record:?}"
            );
        }
        assert_matches!(record.judge(&hash(3), NOW.wall), SecretVerdict::Accepted(_));
    }
    assert_eq!(one.digest(NOW.wall), other.digest(NOW.wall));
}

#[test]
fn a_revocation_refuses_a_secret_that_another_node_issues_without_knowing_of_it() {
    let (mut one, mut other) = pair();
    let id = create(&mut one, 1);
    talk(&mut one, &mut other);

    change(&mut one, id, &renewal(1, 2, false));
    // The other node's hybrid clock runs 9 s ahead, which must not save its secret.
    other.clock.stamp(NOW.wall.shifted(9_000));
    change(&mut other, id, &renewal(1, 3, true));
    change(&mut other, id, &Change::new().promote(hash(3)));
    talk(&mut one, &mut other);

    for replica in [&one, &other] {
        let record = replica.record_of(id).unwrap();
        let verdict = |secret| record.judge(&hash(secret), NOW.wall.shifted(-9_000));
        assert_eq!(verdict(1), SecretVerdict::Superseded);
        assert_matches!(verdict(2), SecretVerdict::Accepted(_));
        assert_eq!(verdict(3), SecretVerdict::Unknown);
    }
}

#[test]
fn of_two_ends_the_one_that_mentions_a_newer_cookie_wins() {
    let (mut one, mut other) = pair();
    let id = create(&mut one, 1);
    talk(&mut one, &mut other);

    for (replica, remember) in [(&mut one, Remember::Id), (&mut other, Remember::Secrets)] {
        let deleted = replica.delete(NOW, id, remember, LookedUp::Yes, &mut Effects::new());
        assert!(deleted.unwrap().outcome);
    }

    let secrets = |replica: &Replica| match replica.load(NOW, id, LookedUp::No) {
        Ok(LoadOutcome::Ended(ended)) => ended.secrets,
        other => panic!("{other:?}"),
    };
    assert_eq!(secrets(&one), []);

    talk(&mut one, &mut other);
    assert_eq!([secrets(&one), secrets(&other)], [[hash(1)], [hash(1)]]);
}
