//! Clause 9, when several renew or present at once.

use session_core::store::record::SecretState;

use crate::case::Case;
use crate::context::{Context, fresh_secret};
use crate::expect::{ExpectApplication, ExpectLoaded};
use crate::sample::{promote, renew, renew_softly, set, together};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// 16 tasks renew one secret automatically, at once.
        clause_09_of_concurrent_soft_renewals_exactly_one_mints: OneNode,
        /// 16 tasks renew one secret at once, and require the same revision.
        clause_09_of_concurrent_guarded_renewals_exactly_one_succeeds,
        /// 16 tasks renew one secret explicitly, at once.
        clause_09_of_concurrent_explicit_renewals_exactly_one_succeeds,
        /// 16 tasks present a new secret at once.
        clause_09_a_concurrent_presentation_promotes_once: OneNode,
        /// One task renews a session while eleven set an entry each.
        clause_09_concurrent_renewals_and_edits_are_all_kept,
    ]
}

async fn clause_09_of_concurrent_soft_renewals_exactly_one_mints(given: Context) {
    for _ in 0..12 {
        let session = given.visitor().await;

        let minted = together(16, |task| {
            let store = given.handle(task);
            let session = session.clone();
            async move {
                let issue = fresh_secret();
                let change = renew_softly(session.secret, issue);
                let seen = Some(&session.record);
                let record = store.apply(session.id, &change, seen).await.applied();
                record
                    .slots()
                    .any(|slot| slot.hash == issue)
                    .then_some(issue)
            }
        })
        .await;

        let minted: Vec<_> = minted.into_iter().flatten().collect();
        expect_eq!(
            minted.len(),
            1,
            "one renewal creates the secret, and the others reuse it"
        );

        let record = given.load(session.id).await.live();
        let hashes: Vec<_> = record.slots().map(|slot| slot.hash).collect();
        expect_eq!(hashes, [session.secret, minted[0]]);
    }
}

/// SECURITY 27
async fn clause_09_of_concurrent_guarded_renewals_exactly_one_succeeds(given: Context) {
    for _ in 0..12 {
        let session = given.visitor().await;

        let issued = together(16, |task| {
            let store = given.handle(task);
            let session = session.clone();
            async move {
                let issue = fresh_secret();
                let seen = &session.record;
                let change = renew(session.secret, issue).guarded_by(seen.revision());
                let outcome = store.apply(session.id, &change, Some(seen)).await;
                outcome.if_applied().map(|_| issue)
            }
        })
        .await;

        let issued: Vec<_> = issued.into_iter().flatten().collect();
        let record = given.load(session.id).await.live();
        let hashes: Vec<_> = record.slots().map(|slot| slot.hash).collect();
        expect_eq!(hashes, [&[session.secret], &*issued].concat());
        expect_eq!(issued.len(), 1, "exactly one guarded renewal succeeds");
    }
}

/// SECURITY 27
async fn clause_09_of_concurrent_explicit_renewals_exactly_one_succeeds(given: Context) {
    for _ in 0..12 {
        let session = given.visitor().await;

        let issued = together(16, |task| {
            let store = given.handle(task);
            let session = session.clone();
            async move {
                let issue = fresh_secret();
                let change = renew(session.secret, issue);
                let outcome = store.apply(session.id, &change, None).await;
                outcome.if_applied().map(|_| issue)
            }
        })
        .await;

        let issued: Vec<_> = issued.into_iter().flatten().collect();
        expect_eq!(
            issued.len(),
            1,
            "the other renewals had their secret rejected"
        );

        let record = given.load(session.id).await.live();
        let secrets = record.slots().map(|slot| (slot.hash, slot.state));
        let expected = [
            (session.secret, SecretState::Former),
            (issued[0], SecretState::Unpresented),
        ];
        expect_eq!(secrets.collect::<Vec<_>>(), expected);
    }
}

async fn clause_09_a_concurrent_presentation_promotes_once(given: Context) {
    for _ in 0..8 {
        let session = given.visitor().await;
        let next = fresh_secret();
        given.change(session.id, renew(session.secret, next)).await;

        let steps = together(16, |task| {
            let store = given.handle(task);
            let id = session.id;
            async move { store.apply(id, &promote(next), None).await.step() }
        })
        .await;

        let promoted = steps
            .iter()
            .filter(|(before, after)| !before.slots().eq(after.slots()))
            .count();
        expect_eq!(promoted, 1, "only the first use of a secret promotes it");

        let latest = given.load(session.id).await.live();
        let slot = latest.slots().next().unwrap();
        expect_eq!(slot.state, SecretState::Former);
    }
}

async fn clause_09_concurrent_renewals_and_edits_are_all_kept(given: Context) {
    for soft in [true, false, true, false, true, false] {
        let session = given.visitor().await;
        let issue = fresh_secret();

        together(12, |task| {
            let store = given.handle(task);
            let session = session.clone();
            let change = match (task, soft) {
                (0, true) => renew_softly(session.secret, issue),
                (0, false) => renew(session.secret, issue),
                _ => set(format!("entry-{task}"), "1"),
            };
            async move {
                let seen = Some(&session.record);
                store.apply(session.id, &change, seen).await.applied();
            }
        })
        .await;

        let record = given.load(session.id).await.live();
        expect_eq!(record.entries().count(), 11);
        let hashes: Vec<_> = record.slots().map(|slot| slot.hash).collect();
        expect_eq!(hashes, [session.secret, issue]);
    }
}
