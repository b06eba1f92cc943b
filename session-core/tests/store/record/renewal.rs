//! Secrets: which one a client may present, and how one follows another (clause 9).

use proptest::prelude::ProptestConfig;
use proptest::{prop_assert, prop_assert_eq, proptest};
use session_core::Timeouts;
use session_core::store::record::{
    OVERLAP, Renewal, SecretHash, SecretState, SecretVerdict, Slot, UNPRESENTED_GRACE,
};
use session_core::store::{Bounds, Change, REMEMBERED, Record, Refusal, Timestamp};

use super::samples::{START, at, life, millis, secret, session, step, user};

const ACCEPTED: SecretVerdict = SecretVerdict::Accepted(SecretState::Current);

fn apply(record: &Record, change: &Change, now: Timestamp) -> Result<Record, Refusal> {
    record.apply(change, now, &Bounds::default())
}

fn renew(record: &Record, old: u8, new: u8, now: Timestamp) -> Result<Record, Refusal> {
    let change = Change::new().renew(Renewal {
        issue: secret(new),
        replaces: secret(old),
        soft: false,
    });
    apply(record, &change, now)
}

fn renew_softly(record: &Record, old: u8, new: u8, now: Timestamp) -> Record {
    let change = Change::new().renew(Renewal {
        issue: secret(new),
        replaces: secret(old),
        soft: true,
    });
    apply(record, &change, now).unwrap()
}

fn present(record: &Record, number: u8, now: Timestamp) -> Record {
    apply(record, &Change::new().promote(secret(number)), now).unwrap()
}

fn knows(record: &Record, number: u8) -> bool {
    record.slots().any(|slot| slot.hash == secret(number))
}

fn current(record: &Record) -> Vec<Slot> {
    let slots = record.slots();
    slots
        .filter(|slot| slot.state == SecretState::Current)
        .collect()
}

/// The latest secret that a renewal may replace. A session always has one.
fn replaceable(record: &Record) -> Option<SecretHash> {
    let may_be_replaced = |slot: &Slot| {
        matches!(slot.state, SecretState::Unpresented | SecretState::Current)
            && slot.accepted_until == Timestamp::MAX
    };
    let slots: Vec<_> = record.slots().filter(may_be_replaced).collect();
    slots.last().map(|slot| slot.hash)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn four_secrets_at_most_and_one_that_may_be_renewed((record, now) in life(0..20)) {
        let slots: Vec<_> = record.slots().collect();
        prop_assert!((1..=4).contains(&slots.len()));
        prop_assert!(slots.is_sorted_by_key(|slot| slot.issued_at));
        prop_assert!(replaceable(&record).is_some());
        for slot in slots {
            match slot.state {
                SecretState::Current => prop_assert_eq!(slot.accepted_until, Timestamp::MAX),
                SecretState::Withdrawn => prop_assert!(slot.accepted_until <= now),
                // One that was presented is current, until a renewal refuses all before it.
                SecretState::Former if current(&record).is_empty() => {
                    prop_assert!(slot.accepted_until <= now);
                }
                SecretState::Former | SecretState::Unpresented => {}
            }
        }
    }

    /// SECURITY 30: a secret that a client holds stays good through any one change but an explicit
    /// renewal, and, once followed, for the overlap and no longer.
    #[test]
    fn no_change_but_an_explicit_renewal_ends_the_current_secret_before_its_overlap(
        (record, now) in life(0..20),
        step in step(),
    ) {
        let now = now + millis(step.later);
        let change = step.change(&record, 90);
        let is_explicit = change.renewal().is_some_and(|renewal| !renewal.soft);
        if let Ok(next) = apply(&record, &change, now) && !is_explicit {
            // One more than four makes the oldest go, in its overlap too.
            let is_fifth = record.slots().count() == 4 && knows(&next, 90);
            for held in current(&record).into_iter().filter(|_| !is_fifth) {
                let verdict = next.judge(&held.hash, now + OVERLAP - millis(1));
                prop_assert!(matches!(verdict, SecretVerdict::Accepted(_)), "{:?}", verdict);
                let stays = current(&next).contains(&held);
                let later = next.judge(&held.hash, now + OVERLAP);
                prop_assert_eq!(matches!(later, SecretVerdict::Accepted(_)), stays);
            }
        }
    }

    /// Whoever holds an earlier cookie is out at once, whatever the same change does besides.
    #[test]
    fn an_explicit_renewal_leaves_no_secret_but_its_own(
        (record, now) in life(0..20),
        step in step(),
        later in 0..200_000_u64,
    ) {
        let change = step.change(&record, 90).renew(Renewal {
            issue: secret(90),
            replaces: replaceable(&record).unwrap(),
            soft: false,
        });
        let next = apply(&record, &change, now).unwrap();
        let new = SecretVerdict::Accepted(SecretState::Unpresented);
        prop_assert_eq!(next.judge(&secret(90), now + millis(later)), new);
        for slot in record.slots() {
            let verdict = next.judge(&slot.hash, now + millis(later));
            prop_assert!(!matches!(verdict, SecretVerdict::Accepted(_)), "{:?}", verdict);
            let was_presented = matches!(slot.state, SecretState::Current | SecretState::Former)
                || change.promotion() == Some(&slot.hash) && slot.accepted_until > now
                    && slot.state == SecretState::Unpresented;
            let expected = if was_presented { SecretState::Former } else { SecretState::Withdrawn };
            let after = next.slots().find(|after| after.hash == slot.hash);
            prop_assert_eq!(after.map_or(expected, |after| after.state), expected);
        }
    }

    #[test]
    fn a_secret_that_is_refused_stays_refused((record, now) in life(0..20), step in step()) {
        let now = now + millis(step.later);
        if let Ok(next) = apply(&record, &step.change(&record, 90), now) {
            for slot in record.slots().filter(|slot| slot.accepted_until <= now) {
                let same = next.slots().find(|same| same.hash == slot.hash);
                prop_assert!(same.is_none_or(|same| same.accepted_until == slot.accepted_until));
            }
        }
    }

    /// Only a renewal adds a secret, and only an unpresented one.
    #[test]
    fn secrets_come_from_renewals_alone((record, now) in life(0..20), step in step()) {
        let change = step.change(&record, 90);
        if let Ok(next) = apply(&record, &change, now) {
            for slot in next.slots().filter(|slot| record.slots().all(|old| old.hash != slot.hash)) {
                prop_assert_eq!(change.renewal().map(|renewal| renewal.issue), Some(slot.hash));
                prop_assert_eq!(slot.state, SecretState::Unpresented);
                prop_assert_eq!(slot.issued_at, now);
            }
        }
    }
}

/// SECURITY 30: the lost response of an automatic renewal signs nobody out; requests in flight
/// reach the same session.
#[test]
fn a_soft_renewal_leaves_the_old_secret_good_until_the_new_one_is_presented_and_for_the_overlap() {
    let record = session(Timeouts::new(millis(u64::MAX)).without_idle());
    let renewed = renew_softly(&record, 0, 1, at(START));
    let hours_later = at(START + 10_000_000);
    assert_eq!(renewed.judge(&secret(0), hours_later), ACCEPTED);
    let waits = SecretVerdict::Accepted(SecretState::Unpresented);
    assert_eq!(renewed.judge(&secret(1), hours_later), waits);

    let promoted = present(&renewed, 1, hours_later);
    assert_eq!(promoted.judge(&secret(1), hours_later), ACCEPTED);
    let former = SecretVerdict::Accepted(SecretState::Former);
    let last = hours_later + OVERLAP;
    assert_eq!(promoted.judge(&secret(0), last - millis(1)), former);
    is_remembered_from(&promoted, 0, last);
    assert_eq!(promoted.judge(&secret(9), last), SecretVerdict::Unknown);
}

/// Checks that a secret is refused from an instant on, and known as one of this session for a
/// while.
#[track_caller]
fn is_remembered_from(record: &Record, number: u8, refused: Timestamp) {
    let verdict = |now| record.judge(&secret(number), now);
    assert_eq!(verdict(refused), SecretVerdict::Superseded);
    let forgotten = refused + REMEMBERED;
    assert_eq!(verdict(forgotten - millis(1)), SecretVerdict::Superseded);
    assert_eq!(verdict(forgotten), SecretVerdict::Outdated);
}

#[test]
fn an_explicit_renewal_refuses_the_old_secrets_at_once() {
    let record = renew_softly(&session(Timeouts::default()), 0, 1, at(START));
    let later = at(START + 5_000);
    let renewed = renew(&record, 0, 2, later).unwrap();
    let waits = SecretVerdict::Accepted(SecretState::Unpresented);
    assert_eq!(renewed.judge(&secret(2), later), waits);
    is_remembered_from(&renewed, 0, later);
    is_remembered_from(&renewed, 1, later);
    // Presenting the new one, or an old one, brings none of them back and remembers none for
    // longer.
    for presented in [0, 1, 2] {
        let presented = present(&renewed, presented, later + millis(7));
        is_remembered_from(&presented, 0, later);
        is_remembered_from(&presented, 1, later);
    }
    // Neither does a second one, and one in its overlap has it cut short.
    let promoted = present(&record, 1, at(START + 1));
    let cut = renew(&promoted, 1, 2, later).unwrap();
    is_remembered_from(&cut, 0, later);
    is_remembered_from(&cut, 1, later);
    let again = renew(&cut, 2, 3, later + millis(7)).unwrap();
    is_remembered_from(&again, 0, later);
    is_remembered_from(&again, 1, later);
    is_remembered_from(&again, 2, later + millis(7));
}

/// A sign-in that never reached its client is the first to be evicted when a limit is reached.
#[test]
fn a_secret_that_was_withdrawn_before_anybody_saw_it_does_not_count_as_presented() {
    let standings = |record: &Record| {
        let slots = record.slots().map(|slot| slot.state);
        slots.collect::<Vec<_>>()
    };
    let record = renew(&user(Timeouts::default()), 0, 1, at(START)).unwrap();
    assert_eq!(
        standings(&record),
        [SecretState::Withdrawn, SecretState::Unpresented]
    );
    assert!(!record.was_presented());
    // Neither does it once somebody shows it: it is refused.
    let late = present(&record, 0, at(START));
    assert_eq!(standings(&late), standings(&record));
    let presented = present(&record, 1, at(START));
    assert_eq!(
        standings(&presented),
        [SecretState::Withdrawn, SecretState::Current]
    );
    assert!(presented.was_presented());
    // One that was presented before stays so.
    let renewed = renew(&presented, 1, 2, at(START)).unwrap();
    let expected = [
        SecretState::Withdrawn,
        SecretState::Former,
        SecretState::Unpresented,
    ];
    assert_eq!(standings(&renewed), expected);
    assert!(renewed.was_presented());
}

#[test]
fn presenting_again_starts_no_new_overlap() {
    let renewed = renew_softly(&session(Timeouts::default()), 0, 1, at(START));
    let record = present(&renewed, 1, at(START));
    let later = at(START + 20_000);
    let again = present(&record, 1, later);
    let slots = |record: &Record| record.slots().collect::<Vec<_>>();
    assert_eq!(slots(&again), slots(&record));
    let old = present(&record, 0, later);
    assert_eq!(slots(&old), slots(&record));
}

/// Answers may arrive in the other order: the client then holds the earlier secret, or the later
/// one.
#[test]
fn an_earlier_secret_presented_within_the_overlap_is_current_beside_the_later_one() {
    let start = at(START) + UNPRESENTED_GRACE;
    let record = renew_softly(&session(Timeouts::default()), 0, 1, at(START));
    let record = renew_softly(&record, 0, 2, start);
    let second = present(&record, 2, start);
    let first = present(&second, 1, start + millis(1));
    let later = at(START + 1_000_000);
    assert_eq!(first.judge(&secret(1), later), ACCEPTED);
    assert_eq!(first.judge(&secret(2), later), ACCEPTED);
    assert_eq!(first.judge(&secret(0), later), SecretVerdict::Outdated);
    // After its overlap it is too late.
    let late = present(&second, 1, start + OVERLAP);
    assert_eq!(late.judge(&secret(2), later), ACCEPTED);
    assert_eq!(late.judge(&secret(1), later), SecretVerdict::Outdated);
    // The next renewal ends both, after the overlap.
    let third = present(&renew_softly(&first, 2, 3, later), 3, later);
    for former in [1, 2] {
        let verdict = third.judge(&secret(former), later + OVERLAP);
        assert_eq!(verdict, SecretVerdict::Superseded);
    }
    assert_eq!(current(&third).len(), 1);
}

/// SECURITY 27.
#[test]
fn a_renewal_of_a_secret_that_was_followed_is_a_conflict() {
    let record = session(Timeouts::default());
    assert_eq!(renew(&record, 9, 1, at(START)), Err(Refusal::Conflict));
    let renewed = renew_softly(&record, 0, 1, at(START));
    let promoted = present(&renewed, 1, at(START));
    assert_eq!(renew(&promoted, 0, 2, at(START)), Err(Refusal::Conflict));
    let soft = renew_softly(&promoted, 0, 2, at(START));
    assert!(!knows(&soft, 2));
    assert!(knows(&renew(&promoted, 1, 2, at(START)).unwrap(), 2));
    // An explicit renewal does not wait for its own secret to be presented: of two, the later
    // conflicts.
    let explicit = renew(&record, 0, 1, at(START)).unwrap();
    assert_eq!(renew(&explicit, 0, 2, at(START)), Err(Refusal::Conflict));
    let soft = renew_softly(&explicit, 0, 2, at(START) + UNPRESENTED_GRACE);
    assert!(!knows(&soft, 2));
    // One that presents and renews in one change names the secret that it presents.
    let both = Change::new().promote(secret(1)).renew(Renewal {
        issue: secret(2),
        replaces: secret(1),
        soft: false,
    });
    let next = apply(&renewed, &both, at(START)).unwrap();
    assert!(knows(&next, 2));
    is_remembered_from(&next, 1, at(START));
}

#[test]
fn a_soft_renewal_waits_for_one_that_nobody_presented_yet() {
    let record = renew_softly(&session(Timeouts::default()), 0, 1, at(START));
    let in_time = at(START) + UNPRESENTED_GRACE;
    assert!(!knows(&renew_softly(&record, 0, 2, in_time - millis(1)), 2));
    assert!(knows(&renew_softly(&record, 0, 2, in_time), 2));
    let presented = present(&record, 1, at(START + 1));
    assert!(knows(&renew_softly(&presented, 1, 2, at(START + 1)), 2));
    // An explicit one waits for nothing.
    assert!(knows(&renew(&record, 0, 2, at(START)).unwrap(), 2));
}

#[test]
fn beyond_four_secrets_the_oldest_that_is_not_current_is_dropped() {
    let issue = |number: u8| at(START) + UNPRESENTED_GRACE * u32::from(number);
    let known = |record: &Record| {
        let known = (0..=4).filter(|number| knows(record, *number));
        known.collect::<Vec<_>>()
    };
    let mut record = session(Timeouts::default());
    for number in 1..=4 {
        record = renew_softly(&record, 0, number, issue(number));
    }
    assert_eq!(known(&record), [0, 2, 3, 4]);
    // All that remain are good, however long nobody presents them.
    let later = at(START + 1_000_000);
    let good = |number: &u8| {
        matches!(
            record.judge(&secret(*number), later),
            SecretVerdict::Accepted(_)
        )
    };
    assert!(known(&record).iter().all(good));
    // Of a session that was never presented there is none that is current.
    let mut record = user(Timeouts::default());
    for number in 1..=4 {
        record = renew_softly(&record, number - 1, number, issue(number));
    }
    assert_eq!(known(&record), [1, 2, 3, 4]);
    assert!(!record.was_presented());
    // Nor is there after an explicit renewal.
    let mut record = session(Timeouts::default());
    for number in 1..=4 {
        record = renew(&record, number - 1, number, at(START)).unwrap();
    }
    assert_eq!(known(&record), [1, 2, 3, 4]);
}

/// SECURITY 23.
#[test]
fn renewing_and_presenting_move_no_limit() {
    let record = user(Timeouts::default());
    let later = at(START + 60_000);
    let next = present(&renew(&record, 0, 1, later).unwrap(), 1, later);
    assert_eq!(next.created_at(), record.created_at());
    assert_eq!(next.deadline(), record.deadline());
    assert_eq!(next.last_seen_at(), record.last_seen_at());
}
