//! A store that holds a stated number of sessions: it refuses new ones, and never drops a live one.

use session_core::store::{
    Change, ErrorKind, Freshness, Remember, SessionId, SharedStore, Subject,
};

use super::limit::end_oldest;
use crate::case::Case;
use crate::context::{Context, fresh_id, fresh_secret, fresh_subject};
use crate::expect::{
    ExpectAdmission, ExpectApplication, ExpectCreation, ExpectLoaded, ExpectRefusal,
};
use crate::sample::{json, json_of, lasting, mins, name, new_record, touch, try_sign_in, user_of};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Fills a store for 50 sessions with 40 visitors and 10 users, and tries more of each.
        bounded_refuses_visitors_at_80_percent_and_users_at_100: Bounded,
        /// Puts 40 visitors in a store for 50, then creates sessions with and without a ticket.
        clause_14_a_store_refuses_visitors_first_and_nobody_who_is_signing_in: Bounded,
        /// Lets 40 visitors grow to 85 KiB each, if the store has the room. Then stores five
        /// one-time links, and signs in five users.
        bounded_keeps_room_for_links_and_sign_ins_when_visitors_grow: Bounded,
        /// Fills a store, tries to add more, then loads and touches the first sessions.
        bounded_drops_no_live_session: Bounded,
        /// Fills a store and deletes every session, three times.
        bounded_takes_new_sessions_once_others_have_ended: Bounded,
        /// Fills a store and lets every session expire, three times.
        bounded_takes_new_sessions_once_others_have_expired: Bounded + Clock,
        /// Signs in again in a full store, under a limit of one.
        bounded_takes_a_sign_in_that_ends_another: Bounded,
    ]
}

const MAX: usize = 50;

async fn visitor(store: &SharedStore) -> SessionId {
    let id = fresh_id();
    store.create(id, &new_record()).await.created();
    id
}

async fn user(store: &SharedStore) -> SessionId {
    user_of(store, &fresh_subject()).await
}

async fn visitor_is_refused(store: &SharedStore, id: SessionId) {
    let creation = store.create(id, &new_record()).await;
    creation.refused(ErrorKind::Full);
}

/// Returns the id that was refused.
async fn user_is_refused(store: &SharedStore) -> SessionId {
    let (id, admission) = try_sign_in(store, &fresh_subject(), &new_record(), None).await;
    admission.refused(ErrorKind::Full);
    id
}

async fn bounded_refuses_visitors_at_80_percent_and_users_at_100(given: Context) {
    let opened = given.bounded(MAX).await;
    let store = &opened.handles()[0];
    for _ in 0..MAX * 4 / 5 {
        visitor(store).await;
    }

    let id = fresh_id();
    visitor_is_refused(store, id).await;
    store.load(id, Freshness::Source).await.absent();

    for _ in 0..MAX / 5 {
        user(store).await;
    }

    visitor_is_refused(store, id).await;
    let id = user_is_refused(store).await;
    store.load(id, Freshness::Source).await.absent();
}

/// A session that holds a ticket is between two steps of a sign-in, and counts as a user's.
async fn clause_14_a_store_refuses_visitors_first_and_nobody_who_is_signing_in(given: Context) {
    let opened = given.bounded(MAX).await;
    let store = &opened.handles()[0];
    for _ in 0..MAX * 4 / 5 {
        visitor(store).await;
    }

    let create = async |entry| {
        let new = new_record().with_entries([(name(entry), json("1"))]);
        store.create(fresh_id(), &new).await
    };

    for _ in 0..MAX / 5 {
        create("cart").await.refused(ErrorKind::Full);
        create("session:csrf").await.refused(ErrorKind::Full);
        create("session:ticket").await.created();
    }

    create("session:ticket").await.refused(ErrorKind::Full);
}

/// Only a store that also limits its bytes, to less than 3 MiB, gets full here.
async fn bounded_keeps_room_for_links_and_sign_ins_when_visitors_grow(given: Context) {
    let opened = given.bounded(MAX).await;
    let store = &opened.handles()[0];
    let mut ids = Vec::new();
    for _ in 0..MAX * 4 / 5 {
        ids.push(visitor(store).await);
    }

    // Ever smaller entries take whatever room the store lets visitors have.
    for bytes in [1 << 16, 1 << 14, 1 << 12, 1 << 10, 1 << 8, 1 << 6] {
        let change = Change::new().set(name(format!("{bytes} bytes")), json_of(bytes));
        for id in &ids {
            match store.apply(*id, &change, None).await {
                Err(error) if error.kind() == ErrorKind::Full => {}
                outcome => drop(outcome.applied()),
            }
        }
    }

    for _ in 0..MAX / 10 {
        let link = Subject::new(format!("session:link:{}", fresh_id())).unwrap();
        user_of(store, &link).await;
    }
    for _ in 0..MAX / 10 {
        user(store).await;
    }
}

async fn bounded_drops_no_live_session(given: Context) {
    let opened = given.bounded(MAX).await;
    let store = &opened.handles()[0];

    let mut ids = Vec::new();
    for _ in 0..MAX {
        ids.push(user(store).await);
    }

    for _ in 0..3 * MAX {
        visitor_is_refused(store, fresh_id()).await;
        user_is_refused(store).await;
    }

    for id in ids {
        store.load(id, Freshness::Source).await.live();
        store.apply(id, &touch(), None).await.applied();
    }
}

async fn bounded_takes_new_sessions_once_others_have_ended(given: Context) {
    let opened = given.bounded(MAX).await;
    let store = &opened.handles()[0];

    for _ in 0..3 {
        let mut ids = Vec::new();
        for _ in 0..MAX {
            ids.push(user(store).await);
        }
        user_is_refused(store).await;

        for id in ids {
            expect_eq!(store.delete(id, Remember::Id).await.unwrap(), true);
        }

        let id = visitor(store).await;
        expect_eq!(store.delete(id, Remember::Id).await.unwrap(), true);
    }
}

async fn bounded_takes_new_sessions_once_others_have_expired(given: Context) {
    let opened = given.bounded(MAX).await;
    let store = &opened.handles()[0];
    let short = lasting(mins(1));

    for _ in 0..3 {
        for _ in 0..MAX * 4 / 5 {
            let new = session_core::store::NewRecord::new(fresh_secret(), short);
            store.create(fresh_id(), &new).await.created();
        }
        visitor_is_refused(store, fresh_id()).await;

        given.advance(mins(1));
    }
    visitor(store).await;
}

async fn bounded_takes_a_sign_in_that_ends_another(given: Context) {
    let opened = given.bounded(MAX).await;
    let store = &opened.handles()[0];
    let subject = fresh_subject();
    let sign_in = async || {
        let (id, admission) = try_sign_in(store, &subject, &new_record(), end_oldest(1)).await;
        (id, admission.admitted().1)
    };

    let (first, _) = sign_in().await;
    for _ in 1..MAX {
        user(store).await;
    }

    let (_, ended) = sign_in().await;
    expect_eq!(ended, [first]);
}
