//! The optional `PurgeExpired`, and clause 18.

use std::collections::BTreeSet;

use session_core::Timeouts;
use session_core::store::wait::Deadline;
use session_core::store::{Consistency, Record, SessionId, SessionStore};

use crate::case::Case;
use crate::context::{Context, fresh_subject};
use crate::edges::edge_ids;
use crate::expect::{ExpectAdmission, ExpectLoaded};
use crate::sample::{lasting, millis, mins, set};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Lets 20 sessions expire beside live ones, a tombstone and a revoke, then purges all.
        purge_removes_what_expired_and_nothing_else: Purge + Exclusive,
        /// Lets seven sessions expire, then purges in batches of three.
        purge_removes_at_most_a_batch: Purge + Exclusive,
        /// Lets six sessions with entries expire, then purges through two handles at once.
        clause_18_an_expired_session_is_handed_over_once_with_what_it_held: Purge + Clock,
    ]
}

async fn purge_removes_what_expired_and_nothing_else(given: Context) {
    // What other cases left could take longer to purge than a tombstone lives.
    purge_all(given.store(), 1000).await;

    let subject = fresh_subject();
    let revoked = given.ticket(&subject).await;
    given.store().revoke(&subject, None).await.unwrap();
    let user = given.user(&subject).await;
    let deleted = given.visitor().await;
    expect_eq!(given.delete(deleted.id).await, true);

    // More than a store may look through at once.
    let mut live = vec![user.clone()];
    for _ in 0..40 {
        live.push(given.visitor().await);
    }

    let mut expired = Vec::new();
    for _ in 0..12 {
        expired.push(given.user_for(&subject, brief()).await.id);
    }
    for id in edge_ids() {
        expired.push(given.visitor_at(id, brief()).await.id);
    }

    expire_and_purge(&given, &expired, 1000).await;

    for session in live {
        expect_eq!(given.load(session.id).await.live(), session.record);
    }
    expect_eq!(given.listed(&subject).await, [user.id]);
    given.load(deleted.id).await.ended();
    let id = given.id_of(&subject);
    given.sign_in(&revoked, id, None).await.revoked();
}

async fn purge_removes_at_most_a_batch(given: Context) {
    purge_all(given.store(), 1000).await;

    let mut expired = Vec::new();
    for _ in 0..7 {
        expired.push(given.visitor_for(brief()).await.id);
    }
    expire_and_purge(&given, &expired, 3).await;
}

async fn clause_18_an_expired_session_is_handed_over_once_with_what_it_held(given: Context) {
    let mut held = Vec::new();
    for at in 0..6 {
        let subject = fresh_subject();
        let timeouts = lasting(mins(1));
        let session = match at % 2 {
            0 => given.visitor_for(timeouts).await,
            _ => given.user_for(&subject, timeouts).await,
        };
        let last = given.change(session.id, set("cart", at.to_string())).await;
        held.push((session.id, last));
    }
    given.advance(mins(1));

    let purge = async |handle| purge_all(&given.handle(handle), 4).await;
    let (some, others) = tokio::join!(purge(0), purge(1));
    let mut ours = [some, others, purge(0).await].concat();

    ours.retain(|(id, _)| held.iter().any(|(held, _)| held == id));
    ours.sort_by_key(|(id, _)| *id);
    held.sort_by_key(|(id, _)| *id);
    if given.consistency == Consistency::PerSession {
        // In a store that is made of two, one may remove expired sessions without returning them.
        held.retain(|(id, _)| ours.iter().any(|(ours, _)| ours == id));
    }
    expect_eq!(ours, held, "the sessions that `purge_expired` returned");
}

/// Not zero, because a store need not keep a session that has expired already.
fn brief() -> Timeouts {
    lasting(millis(200))
}

/// Lets [`brief`] sessions expire, and expects a purge to return them all.
async fn expire_and_purge(given: &Context, ids: &[SessionId], batch: usize) {
    // Clause 8 lets a store's estimate of the time be off by 100 ms.
    let wait = brief().absolute() + millis(150);
    match &given.clock {
        Some(clock) => clock.advance(wait),
        None => tokio::time::sleep(wait).await,
    }

    let purged = purge_all(given.store(), batch).await;
    // In a store that is made of two, one may remove expired sessions without returning them.
    if given.consistency != Consistency::PerSession {
        let returned = purged.iter().filter(|(id, _)| ids.contains(id)).count();
        expect_eq!(
            returned,
            ids.len(),
            "`purge_expired` returns every expired session"
        );
    }
    for id in ids {
        given.load(*id).await.absent();
    }
}

/// Purges until nothing is returned, if the store can purge.
pub(super) async fn purge_all(store: &dyn SessionStore, batch: usize) -> Vec<(SessionId, Record)> {
    let Some(purge) = store.abilities().purge else {
        return Vec::new();
    };

    let mut all = Vec::new();
    let mut seen = BTreeSet::new();
    let backlog = Deadline::after(mins(1));
    loop {
        let timeout = Deadline::after(store.facts().time_limit);
        let purged = match purge.purge_expired(batch).await {
            // The tombstones of other cases can take a whole call. It must then fail, because an
            // empty result would say that no session has expired.
            Err(_) if timeout.has_passed() && !backlog.has_passed() => continue,
            purged => purged.unwrap(),
        };
        let count = purged.len();
        if count == 0 {
            return all;
        }

        assert!(
            count <= batch,
            "`purge_expired({batch})` returned {count} sessions"
        );
        for (id, record) in &purged {
            // An id may be used again after its session has expired.
            let is_new = seen.insert((*id, record.created_at()));
            assert!(
                is_new,
                "`purge_expired` must remove what it returns, but returned {id} twice"
            );
        }
        all.extend(purged);
    }
}
