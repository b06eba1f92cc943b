//! Clause 6: a change is atomic, also when its caller goes away.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use session_core::Timeouts;
use session_core::store::record::{Renewal, SecretHash};
use session_core::store::{
    Change, ErrorKind, Freshness, LoadOutcome, NewRecord, Record, Remember, SessionId,
    SignInOutcome,
};
use tokio::task::yield_now;

use crate::case::Case;
use crate::context::{Context, fresh_id, fresh_secret, fresh_subject};
use crate::expect::{
    ExpectAdmission, ExpectApplication, ExpectCreation, ExpectLoaded, ExpectRefusal,
};
use crate::sample::{
    Session, dropped_after, json, json_of, millis, mins, name, new_record, promote, renew, set,
    sorted, together, touch,
};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Applies one change that edits, touches, shortens and renews, then loads.
        clause_06_a_change_of_many_parts_is_applied_whole,
        /// Applies changes with a wrong revision and with an unknown secret, then loads.
        clause_06_a_conflict_changes_nothing,
        /// Renews a session, then touches it with the old secret.
        clause_06_a_touch_with_a_revoked_secret_changes_nothing: Clock,
        /// Applies a change with one oversized value among other parts, then loads.
        clause_06_a_change_too_large_changes_nothing,
        /// Five tasks load a session while another sets eight entries in each change.
        clause_06_nobody_reads_half_a_change,
        /// Cancels changes of eight entries at different points, then loads.
        clause_06_a_dropped_change_is_applied_whole_or_not_at_all,
        /// Cancels `create` at different points, then loads.
        clause_06_a_dropped_create_is_made_whole_or_not_at_all,
        /// Cancels `sign_in` at different points, compares loads with the list, then revokes.
        clause_06_a_dropped_sign_in_is_listed_exactly_if_it_lives,
        /// Cancels a revoke of four sessions at different points, then tries an older ticket.
        clause_06_a_dropped_revoke_ends_all_or_none: OneInstant + OneNode,
        /// Cancels `delete` at different points, then compares loads with the list.
        clause_06_a_dropped_delete_ends_a_session_wholly_or_not_at_all,
        /// Makes calls that have two reasons to be refused.
        clause_06_refusals_come_in_their_order,
    ]
}

/// A change with a part of every kind.
fn of_every_part(session: &Session, next: SecretHash) -> Change {
    set("a", "1")
        .remove(name("gone"))
        .touch()
        .promote(session.secret)
        .shorten(mins(30))
        .settle_predecessor()
        .renew(Renewal {
            issue: next,
            replaces: session.secret,
            soft: false,
        })
}

/// A signed-in session with an entry and a predecessor, none of whose secrets was presented.
async fn full_session(given: &Context) -> Session {
    let subject = fresh_subject();
    let id = given.id_of(&subject);
    let secret = fresh_secret();
    let new = NewRecord::new(secret, Timeouts::default())
        .with_entries([(name("gone"), json("0"))])
        .with_predecessor(Some(given.id_of(&subject)));

    let ticket = given.ticket(&subject).await;
    let record = given
        .store()
        .sign_in(&ticket, id, &new, None)
        .await
        .admitted_alone();
    Session { id, secret, record }
}

async fn clause_06_a_change_of_many_parts_is_applied_whole(given: Context) {
    let session = full_session(&given).await;
    let next = fresh_secret();
    let change = of_every_part(&session, next);
    given.change(session.id, change.clone()).await;

    let record = given.load(session.id).await.live();
    let before = session.record.header();
    let after = record.header();
    expect_eq!(record.entries().collect::<Vec<_>>(), [("a", "1")]);
    expect_eq!(after.revision, change.revision());
    assert!(after.last_seen_at >= before.last_seen_at);
    expect_eq!(after.deadline, after.slots[1].issued_at + mins(30));
    expect_eq!(after.predecessor, None);
    expect_eq!(record.was_presented(), true);
    expect_eq!(after.slots.len(), 2);
    expect_eq!(after.slots[1].hash, next);
    expect_eq!(
        (after.created_at, after.owner),
        (before.created_at, before.owner)
    );
    expect_eq!((after.idle, after.renewal), (before.idle, before.renewal));
}

async fn clause_06_a_conflict_changes_nothing(given: Context) {
    let session = full_session(&given).await;

    let guarded = of_every_part(&session, fresh_secret()).guarded_by(Default::default());
    given.apply(session.id, &guarded, None).await.conflict();
    expect_eq!(given.load(session.id).await.live(), session.record);

    let unknown = Session {
        secret: fresh_secret(),
        ..session.clone()
    };
    let renewal = of_every_part(&unknown, fresh_secret());
    given.apply(session.id, &renewal, None).await.conflict();
    expect_eq!(given.load(session.id).await.live(), session.record);
}

/// A request may be under way while another one revokes its secret.
async fn clause_06_a_touch_with_a_revoked_secret_changes_nothing(given: Context) {
    let Session { id, secret, record } = given.visitor().await;
    let renewed = given.change(id, renew(secret, fresh_secret())).await;

    given.advance(mins(1));
    let late = touch().presenting(secret);
    for seen in [Some(&record), Some(&renewed), None] {
        given.apply(id, &late, seen).await.absent();
        expect_eq!(given.load(id).await.live(), renewed);
    }
}

async fn clause_06_a_change_too_large_changes_nothing(given: Context) {
    let session = full_session(&given).await;
    let over = json_of(given.store().facts().bounds.value_bytes + 1);
    let change = of_every_part(&session, fresh_secret()).set(name("over"), over);

    for seen in [None, Some(&session.record)] {
        given
            .apply(session.id, &change, seen)
            .await
            .refused(ErrorKind::TooLarge);
        expect_eq!(given.load(session.id).await.live(), session.record);
    }
}

/// A change that writes one number under eight names.
fn everywhere(number: usize) -> Change {
    (0..8).fold(Change::new(), |change, at| {
        change.set(name(format!("entry-{at}")), json(number.to_string()))
    })
}

#[track_caller]
fn is_whole(record: &Record) {
    let mut values = record.entries().map(|(_, value)| value);
    let first = values.next();
    assert!(
        values.all(|value| Some(value) == first) && [0, 8].contains(&record.entries().count()),
        "read a partially applied change: {:?}",
        record.entries().collect::<Vec<_>>()
    );
}

async fn clause_06_nobody_reads_half_a_change(given: Context) {
    let id = given.visitor().await.id;
    let is_over = Arc::new(AtomicBool::new(false));

    together(6, |task| {
        let store = given.handle(task);
        let is_over = Arc::clone(&is_over);
        async move {
            if task == 0 {
                for round in 0..60 {
                    store.apply(id, &everywhere(round), None).await.applied();
                    if round % 7 == 0 {
                        store
                            .apply(id, &Change::new().clear(), None)
                            .await
                            .applied();
                    }
                }
                is_over.store(true, Ordering::SeqCst);
            }

            while !is_over.load(Ordering::SeqCst) {
                is_whole(&store.load(id, Freshness::Source).await.live());
                yield_now().await;
            }
        }
    })
    .await;
}

async fn clause_06_a_dropped_change_is_applied_whole_or_not_at_all(given: Context) {
    let id = given.visitor().await.id;

    for round in 0..60 {
        let change = everywhere(round);
        dropped_after(round % 6, given.apply(id, &change, None)).await;
        is_whole(&given.load(id).await.live());
    }

    given.change(id, everywhere(1000)).await;
    is_whole(&given.load(id).await.live());
}

async fn clause_06_a_dropped_create_is_made_whole_or_not_at_all(given: Context) {
    for round in 0..30 {
        let id = fresh_id();
        let entries = (0..8).map(|at| (name(format!("entry-{at}")), json("1")));
        let new = new_record().with_entries(entries);

        dropped_after(round % 6, given.create(id, &new)).await;
        if let LoadOutcome::Live(record) = given.load(id).await.unwrap() {
            expect_eq!(record.entries().count(), 8);
            expect_eq!(record.revision(), new.revision());
        }
    }
}

/// Waits until `holds` is true. The request of a cancelled call may still reach the server, and
/// take effect between the reads of one check.
async fn comes_to_hold<F: Future<Output = bool>>(what: &str, holds: impl Fn() -> F) {
    for _ in 0..200 {
        if holds().await {
            return;
        }
        tokio::time::sleep(millis(50)).await;
    }
    panic!("{what}");
}

async fn clause_06_a_dropped_sign_in_is_listed_exactly_if_it_lives(given: Context) {
    let subject = fresh_subject();
    let mut ids = Vec::new();
    for round in 0..30 {
        let id = given.id_of(&subject);
        ids.push(id);
        let ticket = given.ticket(&subject).await;
        let new = new_record();
        dropped_after(round % 6, given.store().sign_in(&ticket, id, &new, None)).await;
    }

    let given = &given;
    let ids = &ids;
    comes_to_hold("the listed sessions differ from the live ones", || async {
        given.listed(&subject).await == sorted(live_among(given, ids).await)
    })
    .await;

    let live = live_among(given, ids).await;
    let ended = given.store().revoke(&subject, None).await.unwrap();
    let all_ended = live.iter().all(|id| ended.contains(id));
    assert!(all_ended, "a revoke ends all live sessions");
    expect_eq!(live_among(given, ids).await, []);
}

async fn live_among(given: &Context, ids: &[SessionId]) -> Vec<SessionId> {
    let mut live = Vec::new();
    for id in ids {
        if let LoadOutcome::Live(_) = given.load(*id).await.unwrap() {
            live.push(*id);
        }
    }
    live
}

async fn clause_06_a_dropped_revoke_ends_all_or_none(given: Context) {
    for round in 0..12 {
        let subject = fresh_subject();
        let ticket = given.ticket(&subject).await;
        let mut ids = given.users(&subject, 4).await;

        dropped_after(round % 6, given.store().revoke(&subject, None)).await;

        // A revoke changes the fence and ends the sessions in one step. So an older ticket is
        // refused only if all have ended. If it is admitted, a late revoke must end its session,
        // too.
        let id = given.id_of(&subject);
        let new = new_record();
        let answer = given.store().sign_in(&ticket, id, &new, None).await;
        if let SignInOutcome::Admitted { .. } = answer.unwrap() {
            ids.push(id);
        } else {
            expect_eq!(live_among(&given, &ids).await, []);
        }

        let given = &given;
        let ids = &ids;
        let halved = "a cancelled revoke ended some sessions, but not others";
        comes_to_hold(halved, || async {
            let live = live_among(given, ids).await.len();
            (live == 0 || live == ids.len()) && given.listed(&subject).await.len() == live
        })
        .await;
    }
}

async fn clause_06_a_dropped_delete_ends_a_session_wholly_or_not_at_all(given: Context) {
    let subject = fresh_subject();
    let mut ids = Vec::new();
    for round in 0..18 {
        let id = given.user(&subject).await.id;
        ids.push(id);
        dropped_after(round % 6, given.store().delete(id, Remember::Id)).await;
    }

    let given = &given;
    let ids = &ids;
    comes_to_hold("the listed sessions differ from the live ones", || async {
        given.listed(&subject).await == sorted(live_among(given, ids).await)
    })
    .await;
}

async fn clause_06_refusals_come_in_their_order(given: Context) {
    let session = full_session(&given).await;
    let store = given.store();
    let over = json_of(store.facts().bounds.value_bytes + 1);
    let large = Change::new().set(name("over"), over.clone());

    let absent = fresh_id();
    store
        .apply(absent, &large.clone().guarded_by(Default::default()), None)
        .await
        .absent();

    let guarded = large.guarded_by(Default::default());
    store.apply(session.id, &guarded, None).await.conflict();

    let large = new_record().with_entries([(name("over"), over)]);
    store.create(session.id, &large).await.exists();

    let renewal = renew(session.secret, fresh_secret());
    store.apply(absent, &renewal, None).await.absent();
    store
        .apply(absent, &promote(session.secret), None)
        .await
        .absent();
}
