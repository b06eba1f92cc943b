//! Clause 10: `sessions_of` lists exactly what lives.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use session_core::store::{Change, NewRecord, Record, Remember, Subject};
use tokio::task::yield_now;

use super::crowd::{Crowd, expect_ended};
use super::limit::end_oldest;
use crate::case::Case;
use crate::context::{Context, fresh_secret, fresh_subject};
use crate::expect::{ExpectAdmission, ExpectCreation, ExpectLoaded};
use crate::sample::{
    json, json_of, lasting, listed, mins, name, new_record, promote, renew, set, sorted, together,
    user_of,
};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Signs in two subjects in the same shard five times each, and lists them.
        clause_10_every_live_session_of_the_subject_is_listed_and_no_other,
        /// Changes two sessions, then compares the list with their loads.
        clause_10_what_is_listed_is_the_summary_of_what_load_reads,
        /// Lists sessions with many or large entries.
        clause_10_a_list_has_no_entries_of_the_application_however_large: Exclusive,
        /// Lists a subject after each delete and revoke.
        clause_10_what_ended_is_listed_no_more,
        /// Creates an anonymous session in a subject's shard, then lists and revokes the subject.
        clause_10_an_anonymous_session_is_never_listed,
        /// Signs in 300 times, lists the sessions, then revokes all but one.
        clause_10_three_hundred_sessions_are_all_listed: Exclusive,
        /// Lists a subject while six tasks sign in, change and delete its other sessions.
        clause_10_a_session_that_lives_throughout_is_in_every_list,
        /// Twelve tasks each sign in and list at once, eight times.
        clause_10_a_session_is_listed_once_its_sign_in_has_returned: Load,
        /// Twelve tasks each delete a session and list at once, twice.
        clause_10_a_session_is_not_listed_once_its_end_has_returned: Load,
        /// Signs in with the id of an expired session, then loads and lists it.
        clause_10_a_session_under_the_id_of_one_that_expired_is_listed: Clock + IdsAgain,
    ]
}

/// The id of an expired session, unlike that of an ended one, can be reused at once.
async fn clause_10_a_session_under_the_id_of_one_that_expired_is_listed(given: Context) {
    for limit in [None, end_oldest(2)] {
        let subject = fresh_subject();
        let mut session = given.user_for(&subject, lasting(mins(1))).await;

        for _ in 0..2 {
            given.advance(mins(1));
            let ticket = given.ticket(&subject).await;
            let new = NewRecord::new(fresh_secret(), lasting(mins(1)));
            session.record = given
                .store()
                .sign_in(&ticket, session.id, &new, limit)
                .await
                .admitted_alone();

            expect_eq!(given.load(session.id).await.live(), session.record);
            expect_eq!(given.listed(&subject).await, [session.id]);
        }
    }
}

async fn clause_10_every_live_session_of_the_subject_is_listed_and_no_other(given: Context) {
    let (subject, other) = given.subjects_in_one_shard();
    expect_eq!(given.listed(&subject).await, []);

    let mut ids = Vec::new();
    for _ in 0..5 {
        ids.push(given.user(&subject).await.id);
        given.user(&other).await;
        expect_eq!(given.listed(&subject).await, sorted(ids.clone()));
    }
    expect_eq!(given.listed(&other).await.len(), 5);
}

async fn clause_10_what_is_listed_is_the_summary_of_what_load_reads(given: Context) {
    let (subject, first) = given.some_user().await;
    let second = given.user(&subject).await;

    let next = fresh_secret();
    let change = set("a", "1.0").set(name("session:labels"), json("{ }"));
    given.change(first.id, change.touch()).await;
    given.change(first.id, renew(first.secret, next)).await;
    given.change(first.id, promote(next)).await;
    given.change(second.id, promote(second.secret)).await;

    let sessions = given.store().sessions_of(&subject).await.unwrap();
    expect_eq!(sessions.len(), 2);
    for (id, summary) in sessions {
        expect_eq!(given.load(id).await.live().summary(), summary);
        expect_eq!(summary.subject(), Some(subject.as_str()));
    }
}

/// The reserved entries are listed, even if they are large themselves.
async fn clause_10_a_list_has_no_entries_of_the_application_however_large(given: Context) {
    let subject = fresh_subject();
    let many = (0..1000).fold(Change::new(), |change, number| {
        change.set(name(format!("entry-{number}")), json("1"))
    });
    let large = |entry| Change::new().set(name(entry), json_of(1 << 20));
    let labels = |len| (name("session:labels"), json_of(len));

    let mut expected = Vec::new();
    for (change, (entry, value)) in [
        (many, labels(40)),
        (large("a"), labels(40)),
        (large("z"), labels(40)),
        (large("z"), labels(20_000)),
    ] {
        let session = given.user(&subject).await;
        let change = change.set(entry, value.clone());
        given.change(session.id, change).await;
        expected.push((session.id, vec![value.as_str().to_owned()]));
    }
    expected.sort();

    let mut listed = given.store().sessions_of(&subject).await.unwrap();
    listed.sort_by_key(|(id, _)| *id);
    let values = |record: &Record| {
        record
            .entries()
            .map(|(_, value)| value.to_owned())
            .collect()
    };

    let listed: Vec<(_, Vec<_>)> = listed
        .iter()
        .map(|(id, record)| (*id, values(record)))
        .collect();
    assert!(
        listed == expected,
        "a listing contains entries other than the reserved ones"
    );

    // Every later scan would read them.
    given.store().revoke(&subject, None).await.unwrap();
}

async fn clause_10_what_ended_is_listed_no_more(given: Context) {
    let subject = fresh_subject();
    let mut ids = given.users(&subject, 4).await;

    while let Some(id) = ids.pop() {
        expect_eq!(given.delete(id).await, true);
        expect_eq!(given.listed(&subject).await, sorted(ids.clone()));
    }

    let kept = given.user(&subject).await.id;
    given.user(&subject).await;
    given.store().revoke(&subject, Some(kept)).await.unwrap();
    expect_eq!(given.listed(&subject).await, [kept]);

    given.store().revoke(&subject, None).await.unwrap();
    expect_eq!(given.listed(&subject).await, []);
}

async fn clause_10_an_anonymous_session_is_never_listed(given: Context) {
    let subject = fresh_subject();
    let id = given.id_of(&subject);
    let new = new_record().with_predecessor(Some(given.id_of(&subject)));
    given.create(id, &new).await.created();

    expect_eq!(given.listed(&subject).await, []);
    expect_eq!(given.store().revoke(&subject, None).await.unwrap(), []);
    given.load(id).await.live();
}

async fn clause_10_three_hundred_sessions_are_all_listed(given: Context) {
    let crowd = Crowd::sign_in(&given, 300).await;
    crowd
        .expect_listed(&given.listed(&crowd.subject).await)
        .await;

    let (kept, others) = crowd.ids.split_first().unwrap();
    let ended = given
        .store()
        .revoke(&crowd.subject, Some(*kept))
        .await
        .unwrap();
    expect_ended(&given, "`revoke`", others).await;
    expect_eq!(sorted(ended), others);
    expect_eq!(given.listed(&crowd.subject).await, [*kept]);
}

async fn clause_10_a_session_that_lives_throughout_is_in_every_list(given: Context) {
    let subject = fresh_subject();
    let steady = given.users(&subject, 3).await;
    let is_over = Arc::new(AtomicBool::new(false));

    let lists = together(8, |task| {
        let given = given.clone();
        let subject = subject.clone();
        let store = given.handle(task);
        let is_over = Arc::clone(&is_over);
        async move {
            if task < 6 {
                churn(&given, &subject, task).await;
                is_over.store(true, Ordering::SeqCst);
            }

            let mut lists = Vec::new();
            while !is_over.load(Ordering::SeqCst) {
                lists.push(listed(&*store, &subject).await);
                yield_now().await;
            }
            lists
        }
    })
    .await;

    for list in lists.concat() {
        let unique = list.windows(2).all(|two| two[0] != two[1]);
        assert!(unique, "a session is listed twice");
        for id in &steady {
            assert!(list.contains(id), "a live session was not listed");
        }
    }
    expect_eq!(given.listed(&subject).await, sorted(steady));
}

/// Signs in, changes and destroys sessions of `subject` in turn.
async fn churn(given: &Context, subject: &Subject, task: usize) {
    let store = given.handle(task);
    for _ in 0..12 {
        let id = user_of(&store, subject).await;
        store.apply(id, &set("a", "1").touch(), None).await.unwrap();
        yield_now().await;
        expect_eq!(store.delete(id, Remember::Id).await.unwrap(), true);
    }
}

async fn clause_10_a_session_is_listed_once_its_sign_in_has_returned(given: Context) {
    let subject = fresh_subject();

    together(12, |task| {
        let given = given.clone();
        let subject = subject.clone();
        async move {
            let store = given.handle(task);
            let other = given.handle(task + 1);
            for _ in 0..8 {
                let id = user_of(&store, &subject).await;
                assert!(
                    listed(&*other, &subject).await.contains(&id),
                    "a listing is missing a session whose `sign_in` had returned"
                );
            }
        }
    })
    .await;

    expect_eq!(given.listed(&subject).await.len(), 12 * 8);
}

async fn clause_10_a_session_is_not_listed_once_its_end_has_returned(given: Context) {
    let subject = fresh_subject();
    let ids = given.users(&subject, 24).await;

    together(12, |task| {
        let store = given.handle(task);
        let other = given.handle(task + 1);
        let subject = subject.clone();
        let own = [ids[task * 2], ids[task * 2 + 1]];
        async move {
            for id in own {
                expect_eq!(store.delete(id, Remember::Id).await.unwrap(), true);
                assert!(
                    !listed(&*other, &subject).await.contains(&id),
                    "a listing contains a session whose `delete` had returned"
                );
            }
        }
    })
    .await;

    expect_eq!(given.listed(&subject).await, []);
}
