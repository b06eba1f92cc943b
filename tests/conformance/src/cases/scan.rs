//! The optional `Scan`: listing all sessions. Each `walk` must agree with `scan`.

use futures_util::TryStreamExt as _;
use session_core::Timeouts;
use session_core::store::bulk::Walk;
use session_core::store::{Record, SessionId, SessionStore};

use crate::case::Case;
use crate::context::{Context, fresh_subject};
use crate::edges::edge_ids;
use crate::sample::{lasting, mins, set, sorted};

const PAGE: usize = 100;

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Creates 110 sessions among 20 deleted ones, then scans until a page is not full.
        scan_finds_every_live_session_in_the_order_of_ids: Scan,
        /// Revokes one session, deletes another and keeps a third, then scans.
        scan_finds_nothing_that_ended: Scan,
        /// Lets one of two sessions expire, then scans.
        scan_finds_nothing_that_expired: Scan + Clock,
        /// Creates eight sessions with extreme ids, then scans from each, with limits of 1 to 3.
        scan_keeps_to_its_limit: Scan,
    ]
}

/// All live sessions of `store`, a page at a time.
pub(super) async fn all(store: &dyn SessionStore) -> Vec<(SessionId, Record)> {
    let scan = store.abilities().scan.unwrap();
    let mut all = Vec::new();
    let mut after = None;
    loop {
        let page = scan.scan(after, PAGE).await.unwrap();
        for (id, _) in &page {
            assert!(
                Some(*id) > after,
                "the ids of a scan must ascend, but {id} follows {after:?}"
            );
            after = Some(*id);
        }

        let is_last = page.len() < PAGE;
        all.extend(page);
        if is_last {
            return all;
        }
    }
}

/// Those of `ids` that a scan finds.
async fn found_among(given: &Context, ids: &[SessionId]) -> Vec<SessionId> {
    let mut found = all(given.store()).await;
    found.retain(|(id, _)| ids.contains(id));
    expect_walks(given, |id| ids.contains(id), &found).await;
    found.into_iter().map(|(id, _)| id).collect()
}

/// Expects each kind of walk to agree with a scan about the sessions of a case.
async fn expect_walks(
    given: &Context,
    is_ours: impl Fn(&SessionId) -> bool,
    scanned: &[(SessionId, Record)],
) {
    let scan = given.store().abilities().scan.unwrap();
    for walk in [Walk::InOrder, Walk::Unordered, Walk::WithSubject] {
        let mut found = scan.walk(walk).try_concat().await.unwrap();
        found.retain(|(id, _)| is_ours(id));
        if walk != Walk::InOrder {
            found.sort_by_key(|(id, _)| *id);
            found.dedup();
        }

        let mut expected = scanned.to_vec();
        expected.retain(|(_, record)| walk.includes(record));
        expect_eq!(found, expected, "the sessions of `Walk::{walk:?}`");
    }
}

async fn scan_finds_every_live_session_in_the_order_of_ids(given: Context) {
    let mut ours = Vec::new();
    for round in 0..PAGE + 10 {
        let session = match round % 2 {
            0 => given.visitor().await,
            _ => given.user(&fresh_subject()).await,
        };
        let record = given
            .change(session.id, set("round", round.to_string()))
            .await;
        ours.push((session.id, record));
    }

    ours.sort_by_key(|(id, _)| *id);
    for _ in 0..20 {
        given.delete(given.visitor().await.id).await;
    }

    let mut found = all(given.store()).await;
    found.retain(|(id, _)| ours.iter().any(|(our_id, _)| our_id == id));
    expect_eq!(found, ours, "the sessions that `scan` returned");
    expect_walks(&given, |id| ours.iter().any(|(ours, _)| ours == id), &ours).await;
}

async fn scan_finds_nothing_that_ended(given: Context) {
    let (subject, revoked) = given.some_user().await;
    let deleted = given.visitor().await.id;
    let live = given.visitor().await.id;
    given.store().revoke(&subject, None).await.unwrap();
    expect_eq!(given.delete(deleted).await, true);

    let found = found_among(&given, &[revoked.id, deleted, live]).await;
    expect_eq!(found, [live], "`scan` returns only the live session");
}

async fn scan_finds_nothing_that_expired(given: Context) {
    let expired = given.visitor_for(lasting(mins(1))).await.id;
    let live = given.visitor().await.id;
    given.advance(mins(1));

    let found = found_among(&given, &[expired, live]).await;
    expect_eq!(found, [live], "`scan` returns only the live session");
}

async fn scan_keeps_to_its_limit(given: Context) {
    let ours = sorted(edge_ids());
    for id in &ours {
        given.visitor_at(*id, Timeouts::default()).await;
    }
    let scan = given.store().abilities().scan.unwrap();

    for limit in 1..4 {
        let page = scan.scan(None, limit).await.unwrap();
        expect_eq!(page.len(), limit);
    }

    let [lowest, highest] = [0x00, 0xff].map(|byte| SessionId::from_bytes([byte; 16]));
    let starts = [&[lowest], &ours[..], &[highest]].concat();
    for (at, after) in starts.into_iter().enumerate() {
        let limit = 1 + at % 3;
        let page = scan.scan(Some(after), limit).await.unwrap();
        assert!(page.len() <= limit, "a page exceeds its limit of {limit}");
        for (id, _) in &page {
            assert!(*id > after, "a scan after {after} returned {id}");
        }

        // Sessions of other cases may come first, but the next of ours must not be skipped.
        if let Some(next) = ours.get(at) {
            let is_reached = page.first().is_some_and(|(id, _)| id <= next);
            assert!(is_reached, "a scan after {after} skipped {next}");
        }
    }
}
