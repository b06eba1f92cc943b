//! Expiry and purging without a test clock. The cases compare times that the store itself has
//! given, so a busy machine does not fail them.

use std::assert_matches;
use std::time::Duration;

use session_core::Timeouts;
use session_core::store::{
    ApplyOutcome, LoadOutcome, Record, SessionId, SharedStore, SignInOutcome, Timestamp,
};
use tokio::time::sleep;

use crate::case::Case;
use crate::context::{Context, fresh_subject};
use crate::edges::LONG_LIVES;
use crate::sample::{lasting, millis, mins, secs, set, touch};

pub(super) fn cases() -> Vec<Case> {
    cases![
        clause_08_real_clock_sessions_expire_neither_early_nor_late: RunningClock,
        clause_18_real_clock_purges_hand_over_each_expired_session_once:
            RunningClock + Purge + OneInstant + Exclusive,
        clause_18_real_clock_purges_spare_what_has_not_expired: RunningClock + Purge + Exclusive,
    ]
}

/// A store may estimate its server's clock (clause 8).
const TOLERANCE: Duration = millis(200);

const BATCH: usize = 7;

async fn store_time(given: &Context) -> Timestamp {
    given.visitor().await.record.created_at()
}

async fn wait_until(given: &Context, time: Timestamp) {
    sleep(time.since(store_time(given).await) + TOLERANCE).await;
}

/// Purges until nothing is left.
async fn purge_all(store: SharedStore) -> Vec<(SessionId, Record)> {
    let purge = store.abilities().purge.expect("the case needs it");
    let mut purged = Vec::new();
    loop {
        let batch = purge.purge_expired(BATCH).await.expect("a purge failed");
        let count = batch.len();
        assert!(
            count <= BATCH,
            "A purge of at most {BATCH} sessions returned {count}."
        );
        if batch.is_empty() {
            return purged;
        }

        for (id, record) in batch {
            assert!(
                purged.iter().all(|(earlier, _)| *earlier != id),
                "A purge returned a session that an earlier one should have removed."
            );
            purged.push((id, record));
        }
    }
}

async fn clause_08_real_clock_sessions_expire_neither_early_nor_late(given: Context) {
    // However a store rounds to seconds, it is far off for one of these.
    let mut sessions = Vec::new();
    for life in [1_000, 1_250, 1_500, 1_750] {
        sessions.push(given.visitor_for(lasting(millis(life))).await);
    }

    // Each has a subject of its own, because the index by subject may have a TTL too.
    let mut users = Vec::new();
    for life in LONG_LIVES {
        let subject = fresh_subject();
        let timeouts = Timeouts::new(life).without_idle();
        users.push((life, given.user_for(&subject, timeouts).await.id, subject));
    }

    let mut has_millis = false;
    for _ in 0..20 {
        let before = store_time(&given).await;
        let mut loaded = Vec::new();
        for session in &sessions {
            loaded.push((session.record.expires_at(), given.load(session.id).await));
        }
        let after = store_time(&given).await;

        for (expiry, outcome) in loaded {
            if let LoadOutcome::Live(_) = outcome.unwrap() {
                let late = before.since(expiry);
                assert!(
                    late <= TOLERANCE,
                    "A session was live {late:?} after its expiry."
                );
            } else {
                let early = expiry.since(after);
                assert!(
                    early <= TOLERANCE,
                    "A session was gone {early:?} before its expiry."
                );
            }
        }

        has_millis |= !before.as_millis().is_multiple_of(1_000);
        sleep(millis(110)).await;
    }

    assert!(
        has_millis,
        "The store's clock must count milliseconds, but gives whole seconds."
    );

    for (life, id, subject) in users {
        let is_live = matches!(given.load(id).await.unwrap(), LoadOutcome::Live(_));
        assert!(
            is_live && given.listed(&subject).await == [id],
            "A session with a lifetime of {life:?} was gone or unlisted after 2 s. \
             Does a TTL overflow 32 bits of milliseconds?"
        );
    }
}

async fn clause_18_real_clock_purges_hand_over_each_expired_session_once(given: Context) {
    let life = millis(300);
    let mut expiring = Vec::new();
    for _ in 0..12 {
        let visitor = given.visitor_for(lasting(life)).await;
        expiring.push((visitor.id, visitor.record));

        // An index by expiry has to follow this change.
        let (_, user) = given.some_user().await;
        let last = given.change(user.id, set("cart", "1").shorten(life)).await;
        expiring.push((user.id, last));
    }
    sleep(life + TOLERANCE).await;

    let (first, second) = tokio::join!(purge_all(given.handle(0)), purge_all(given.handle(1)));
    let purged = [first, second, purge_all(given.handle(0)).await].concat();

    for session in &expiring {
        let times = purged.iter().filter(|(id, _)| *id == session.0).count();
        assert!(
            times == 1,
            "A session expired, and two callers purged until nothing was left. \
             It must be handed over once, but was {times} times."
        );
        assert!(
            purged.contains(session),
            "A purge handed over a session, but not as it was last written."
        );
    }
}

async fn clause_18_real_clock_purges_spare_what_has_not_expired(given: Context) {
    let subject = fresh_subject();
    let old_ticket = given.ticket(&subject).await;
    given.store().revoke(&subject, None).await.unwrap();

    // The tombstone has to outlast the expiry of the row that it replaces.
    let deleted = given.visitor_for(lasting(secs(2))).await;
    let was_deleted = given.delete(deleted.id).await;

    let idle = Timeouts::new(mins(60)).with_idle(secs(2));
    let used = given.visitor_for(idle).await;
    sleep(millis(1_200)).await;
    let expiry = match given.apply(used.id, &touch(), None).await.unwrap() {
        ApplyOutcome::Applied { record, .. } => record.expires_at(),
        // The machine is so busy that the use came too late.
        _ => used.record.expires_at(),
    };

    wait_until(&given, used.record.expires_at()).await;
    purge_all(given.handle(1)).await;

    let is_live = matches!(given.load(used.id).await.unwrap(), LoadOutcome::Live(_));
    let early = expiry.since(store_time(&given).await);
    assert!(
        is_live || early <= TOLERANCE,
        "A use postponed a session's expiry. After a purge, it was gone {early:?} too early."
    );

    let tombstone = given.load(deleted.id).await.unwrap();
    assert!(
        !was_deleted || matches!(tombstone, LoadOutcome::Ended(_)),
        "A deleted session must load as ended for 60 s. After 2 s and a purge it is {tombstone:?}."
    );

    let outcome = given
        .sign_in(&old_ticket, given.id_of(&subject), None)
        .await;
    assert_matches!(
        outcome.unwrap(),
        SignInOutcome::Revoked,
        "A ticket from before a revoke must be refused. After 2 s and a purge it was not."
    );
}
