//! Clause 15: stores with different names never see each other. Clause 16: handles share state.

use session_core::store::feed::FeedItem;
use session_core::store::{Consistency, Freshness, Remember, SessionStore};

use super::limit::end_oldest;
use crate::case::Case;
use crate::context::{Context, fresh_id, fresh_secret, fresh_subject};
use crate::expect::{ExpectAdmission, ExpectApplication, ExpectCreation, ExpectLoaded};
use crate::sample::{
    listed, new_record, promote, renew, set, sorted, together, touch, try_sign_in, user_of,
};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Creates and changes the same id in two stores, then deletes it in one.
        clause_15_one_id_is_two_sessions_in_two_stores: Neighbour,
        /// Loads, changes, deletes and revokes one store's sessions through another store.
        clause_15_a_neighbour_neither_reads_nor_ends_anything: Neighbour,
        /// Signs one subject in to two stores, then revokes it in one.
        clause_15_a_subject_is_two_subjects_in_two_stores: Neighbour,
        /// Deletes a session in one store, then uses its id in another.
        clause_15_a_neighbours_end_refuses_no_id: Neighbour,
        /// Creates a session in each of two stores, then scans both.
        clause_15_a_neighbour_scans_its_own_sessions_only: Neighbour + Scan,
        /// Ends a session in each of two stores, while reading the feed of the second.
        clause_15_a_neighbours_feed_tells_of_its_own_sessions_only: Neighbour + Watch + Exclusive,
        /// Two handles take turns to write and to read.
        clause_16_what_one_handle_wrote_the_other_reads: SecondHandle + Load,
        /// Deletes and revokes through one handle, then uses the sessions through another.
        clause_16_what_one_handle_ended_is_dead_to_the_other: SecondHandle + Load,
        /// Signs in through each handle in turn, under a limit of one.
        clause_16_a_limit_holds_over_all_handles: SecondHandle + OneLimit + Load,
        /// Uses tickets of one handle before and after a revoke through another.
        clause_16_a_ticket_and_a_fence_hold_over_all_handles: SecondHandle + Load,
        /// Makes 200 calls at once, of which 40 set an entry and 40 sign in.
        clause_16_a_burst_of_calls_ends_with_an_answer_to_each: Exclusive,
        /// Reads the `facts` of each handle, and the error for an oversized session.
        facts_state_what_the_store_is,
    ]
}

async fn clause_15_one_id_is_two_sessions_in_two_stores(given: Context) {
    let ours = given.store();
    let theirs = given.neighbour();
    let id = fresh_id();

    ours.create(id, &new_record()).await.created();
    theirs.load(id, Freshness::Source).await.absent();
    theirs.create(id, &new_record()).await.created();

    ours.apply(id, &set("a", "1"), None).await.applied();
    theirs.apply(id, &set("a", "2"), None).await.applied();
    expect_eq!(
        ours.load(id, Freshness::Source).await.live().get("a"),
        Some("1")
    );
    expect_eq!(
        theirs.load(id, Freshness::Source).await.live().get("a"),
        Some("2")
    );

    expect_eq!(theirs.delete(id, Remember::Id).await.unwrap(), true);
    expect_eq!(
        ours.load(id, Freshness::Source).await.live().get("a"),
        Some("1")
    );
}

async fn clause_15_a_neighbour_neither_reads_nor_ends_anything(given: Context) {
    let (subject, user) = given.some_user().await;
    let visitor = given.visitor().await;
    let theirs = given.neighbour();

    for session in [&user, &visitor] {
        for freshness in [Freshness::Any, Freshness::Source] {
            theirs.load(session.id, freshness).await.absent();
        }

        let seen = Some(&session.record);
        theirs
            .apply(session.id, &set("a", "1"), seen)
            .await
            .absent();
        theirs.apply(session.id, &touch(), seen).await.absent();
        expect_eq!(
            theirs.delete(session.id, Remember::Id).await.unwrap(),
            false
        );
    }

    expect_eq!(theirs.revoke(&subject, None).await.unwrap(), []);

    for session in [user, visitor] {
        expect_eq!(given.load(session.id).await.live(), session.record);
    }
}

async fn clause_15_a_subject_is_two_subjects_in_two_stores(given: Context) {
    let ours = given.store();
    let theirs = given.neighbour();
    let subject = fresh_subject();
    let ticket = ours.ticket(&subject).await.unwrap();
    let our_id = user_of(ours, &subject).await;
    let their_id = user_of(theirs, &subject).await;

    expect_eq!(listed(&**ours, &subject).await, [our_id]);
    expect_eq!(listed(&**theirs, &subject).await, [their_id]);

    expect_eq!(theirs.revoke(&subject, None).await.unwrap(), [their_id]);
    expect_eq!(listed(&**ours, &subject).await, [our_id]);

    // The neighbour's revoke has not changed our fence, so the older ticket still works.
    let id = given.id_of(&subject);
    ours.sign_in(&ticket, id, &new_record(), None)
        .await
        .admitted_alone();
}

async fn clause_15_a_neighbours_end_refuses_no_id(given: Context) {
    let ours = given.store();
    let theirs = given.neighbour();
    let id = fresh_id();

    theirs.create(id, &new_record()).await.created();
    expect_eq!(theirs.delete(id, Remember::Id).await.unwrap(), true);

    ours.load(id, Freshness::Source).await.absent();
    ours.create(id, &new_record()).await.created();
    theirs.load(id, Freshness::Source).await.ended();
}

async fn clause_15_a_neighbour_scans_its_own_sessions_only(given: Context) {
    let ours = given.visitor().await.id;
    let theirs = fresh_id();
    given
        .neighbour()
        .create(theirs, &new_record())
        .await
        .created();

    let seen_there = super::scan::all(&**given.neighbour()).await;
    let seen_here = super::scan::all(&**given.store()).await;
    let there: Vec<_> = seen_there.iter().map(|(id, _)| *id).collect();
    let here: Vec<_> = seen_here.iter().map(|(id, _)| *id).collect();

    let is_complete = there.contains(&theirs) && here.contains(&ours);
    assert!(is_complete, "a scan is missing a session of its own store");
    let is_isolated = !there.contains(&ours) && !here.contains(&theirs);
    assert!(is_isolated, "a scan returned a session of the other store");
}

async fn clause_15_a_neighbours_feed_tells_of_its_own_sessions_only(given: Context) {
    let theirs = given.neighbour();
    let mut feed = super::watch::watch(theirs, &mut given.rng()).await;

    let (_, user) = given.some_user().await;
    let next = fresh_secret();
    given.change(user.id, renew(user.secret, next)).await;
    given.change(user.id, promote(next)).await;
    expect_eq!(given.delete(user.id).await, true);

    let id = fresh_id();
    theirs.create(id, &new_record()).await.created();
    expect_eq!(theirs.delete(id, Remember::Id).await.unwrap(), true);
    expect_eq!(super::watch::next(&mut feed).await, FeedItem::Ended(id));
}

async fn clause_16_what_one_handle_wrote_the_other_reads(given: Context) {
    let one = given.handle(0);
    let two = given.handle(1);
    let subject = fresh_subject();
    let id = fresh_id();
    one.create(id, &new_record()).await.created();

    for round in 0..20 {
        let (writer, reader) = if round % 2 == 0 {
            (&one, &two)
        } else {
            (&two, &one)
        };

        let record = writer
            .apply(id, &set("a", round.to_string()), None)
            .await
            .applied();
        expect_eq!(reader.load(id, Freshness::Source).await.live(), record);
        expect_eq!(reader.load(id, Freshness::Source).await.live(), record);
    }

    two.create(id, &new_record()).await.exists();
    let first = user_of(&one, &subject).await;
    let second = user_of(&two, &subject).await;
    for handle in [&one, &two] {
        expect_eq!(listed(&**handle, &subject).await, sorted([first, second]));
    }
}

async fn clause_16_what_one_handle_ended_is_dead_to_the_other(given: Context) {
    for (one, two) in [
        (given.handle(0), given.handle(1)),
        (given.handle(1), given.handle(0)),
    ] {
        let subject = fresh_subject();
        let deleted = user_of(&one, &subject).await;
        let revoked = user_of(&one, &subject).await;
        two.load(deleted, Freshness::Source).await.live();
        two.load(revoked, Freshness::Source).await.live();

        expect_eq!(one.delete(deleted, Remember::Id).await.unwrap(), true);
        two.load(deleted, Freshness::Source).await.ended();
        expect_eq!(two.delete(deleted, Remember::Id).await.unwrap(), false);
        two.create(deleted, &new_record()).await.exists();

        expect_eq!(two.revoke(&subject, None).await.unwrap(), [revoked]);
        one.load(revoked, Freshness::Source).await.ended();
        one.apply(revoked, &touch(), None).await.absent();
        expect_eq!(listed(&*one, &subject).await, []);
    }
}

async fn clause_16_a_limit_holds_over_all_handles(given: Context) {
    let subject = fresh_subject();
    let mut before = None;
    for round in 0..6 {
        let store = given.handle(round);
        let (id, admission) = try_sign_in(&store, &subject, &new_record(), end_oldest(1)).await;
        expect_eq!(admission.admitted().1, Vec::from_iter(before.replace(id)));
        expect_eq!(listed(&*given.handle(round + 1), &subject).await, [id]);
    }
}

async fn clause_16_a_ticket_and_a_fence_hold_over_all_handles(given: Context) {
    let one = given.handle(0);
    let two = given.handle(1);
    let subject = fresh_subject();

    let good = one.ticket(&subject).await.unwrap();
    let id = given.id_of(&subject);
    two.sign_in(&good, id, &new_record(), None)
        .await
        .admitted_alone();

    let late = one.ticket(&subject).await.unwrap();
    expect_eq!(two.revoke(&subject, None).await.unwrap(), [id]);
    one.sign_in(&late, given.id_of(&subject), &new_record(), None)
        .await
        .revoked();

    let younger = one.ticket(&subject).await.unwrap();
    let id = given.id_of(&subject);
    two.sign_in(&younger, id, &new_record(), None)
        .await
        .admitted_alone();
}

async fn clause_16_a_burst_of_calls_ends_with_an_answer_to_each(given: Context) {
    let id = given.visitor().await.id;
    let subject = fresh_subject();

    together(200, |task| {
        let given = given.clone();
        let subject = subject.clone();
        async move {
            let store = given.handle(task);
            match task % 5 {
                0 => drop(store.load(id, Freshness::Any).await.live()),
                1 => drop(
                    store
                        .apply(id, &set(format!("{task}"), "1"), None)
                        .await
                        .applied(),
                ),
                2 => drop(user_of(&store, &subject).await),
                3 => drop(store.sessions_of(&subject).await.unwrap()),
                _ => drop(store.create(fresh_id(), &new_record()).await.created()),
            }
        }
    })
    .await;

    expect_eq!(given.load(id).await.live().entries().count(), 40);
    expect_eq!(given.listed(&subject).await.len(), 40);
}

async fn facts_state_what_the_store_is(given: Context) {
    for handle in &given.handles {
        let facts = handle.facts();
        assert!(!facts.name.is_empty());
        assert!(!facts.ticket_life.is_zero());
        expect_eq!(
            facts.consistency,
            given.consistency,
            "the store's consistency differs from Suite::consistency"
        );
        expect_eq!(facts.sharding, given.store().facts().sharding);
        expect_eq!(facts.bounds, given.store().facts().bounds);
    }

    let store: &dyn SessionStore = &**given.store();
    let over = crate::sample::json_of(store.facts().bounds.value_bytes + 1);
    let new = new_record().with_entries([(crate::sample::name("a"), over)]);
    let error = store.create(fresh_id(), &new).await.unwrap_err();

    // A store that is made of several names the one that failed.
    if given.consistency != Consistency::PerSession {
        expect_eq!(error.store(), store.facts().name);
    }
    assert!(
        std::error::Error::source(&error).is_some(),
        "the error keeps its cause as its source"
    );
}
