//! A subject with more sessions than a database takes in one batch, or returns in one page.

use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join_all;
use session_core::store::{
    Consistency, Freshness, LoadOutcome, SessionId, SharedStore, StoreError, Subject, Ticket,
};
use tokio::task::JoinHandle;

use crate::context::{Context, fresh_subject};
use crate::expect::ExpectAdmission as _;
use crate::gaps::{self, Gap};
use crate::sample::sorted;

/// Databases limit batches at 25, 100, 128, 500 and 1,000.
pub(super) const ABOVE_EVERY_BATCH: usize = 1_010;

/// The number of calls that are made at once.
const CONCURRENCY: usize = 30;

type Revoked = Result<Vec<SessionId>, StoreError>;

pub(super) struct Crowd {
    given: Context,
    pub(super) subject: Subject,
    /// Sorted, and signed in in about this order.
    pub(super) ids: Vec<SessionId>,
    /// Set once [`Crowd::expect_one_instant`] has found a session ended.
    has_ended: AtomicBool,
}

impl Crowd {
    pub(super) async fn sign_in(given: &Context, size: usize) -> Self {
        let subject = fresh_subject();
        let ids = sorted((0..size).map(|_| given.id_of(&subject)));
        let first = given.ticket(&subject).await;

        for ids in ids.chunks(CONCURRENCY) {
            let sign_ins = ids.iter().map(|id| async {
                // A retry with the same ticket would end the earlier session.
                let ticket = Ticket::new(subject.clone(), first.fence().clone(), first.issued_at());
                given.sign_in(&ticket, *id, None).await.admitted_alone();
            });
            join_all(sign_ins).await;
        }

        Self {
            given: given.clone(),
            subject,
            ids,
            has_ended: AtomicBool::new(false),
        }
    }

    /// Expects a list to be complete. If not, tells a short list from lost writes.
    pub(super) async fn expect_listed(&self, list: &[SessionId]) {
        let size = self.ids.len();
        let mut missing = self.ids.clone();
        missing.retain(|id| list.binary_search(id).is_err());

        let lost = missing.len() - count_live(&self.given, &missing).await;
        assert!(
            lost == 0,
            "{size} sign-ins were admitted, {CONCURRENCY} at a time, but {lost} of their sessions \
             cannot be loaded. Does the database limit the size of a batch?"
        );
        assert!(
            missing.is_empty(),
            "A subject has {size} live sessions, but `sessions_of` lists only {}. \
             Does the database return a result in pages?",
            size - missing.len()
        );
        expect_eq!(list, self.ids, "the sessions that `sessions_of` listed");
    }

    pub(super) fn start_revoke(&self, store: SharedStore) -> JoinHandle<Revoked> {
        let subject = self.subject.clone();
        tokio::spawn(async move { store.revoke(&subject, None).await })
    }

    /// The sessions in the first and the last batch, and two in between.
    pub(super) fn sample(&self) -> [SessionId; 4] {
        [0, 1, 2, 3].map(|third| self.ids[(self.ids.len() - 1) * third / 3])
    }

    /// Loads some sessions during a revoke. Once one has ended, all must have.
    pub(super) async fn expect_one_instant(&self) {
        if self.given.consistency != Consistency::Linearizable {
            return;
        }

        let store = self.given.handle(1);
        // The first comes again, for a store that begins with the last.
        for id in self.sample().into_iter().chain([self.ids[0]]) {
            match store.load(id, Freshness::Source).await {
                Ok(LoadOutcome::Live(_)) => assert!(
                    !self.has_ended.load(Ordering::SeqCst),
                    "A revoke of {} sessions had ended one, and another was still live. A write \
                     in between can revive it. Is the commit split into several, or cut at the \
                     size of a batch?",
                    self.ids.len()
                ),
                Ok(_) => self.has_ended.store(true, Ordering::SeqCst),
                // The load may have waited too long for the revoke's locks.
                Err(_) => {}
            }
        }
    }

    /// Compares the result of a revoke with what is stored. A store may refuse one of this size,
    /// but only as a whole.
    pub(super) async fn judge(&self, revoked: Revoked) -> Result<(), Gap> {
        let Ok(ended) = revoked else {
            self.expect_one_instant().await;
            return Err(gaps::CROWD);
        };

        expect_ended(&self.given, "`revoke`", &self.ids).await;
        expect_eq!(sorted(ended), self.ids, "the ids that `revoke` returned");
        expect_eq!(self.given.listed(&self.subject).await, []);
        Ok(())
    }
}

/// Reads back the sessions that a call has ended, because the ids that it returns prove nothing.
pub(super) async fn expect_ended(given: &Context, call: &str, ids: &[SessionId]) {
    let live = count_live(given, ids).await;
    assert!(
        live == 0,
        "{call} returned, but of its {} sessions only {} have ended, and {live} are still live. \
         Does the database limit the size of a batch?",
        ids.len(),
        ids.len() - live
    );
}

async fn count_live(given: &Context, ids: &[SessionId]) -> usize {
    let mut live = 0;
    for ids in ids.chunks(CONCURRENCY) {
        for loaded in join_all(ids.iter().map(|id| given.load(*id))).await {
            live += usize::from(matches!(loaded.unwrap(), LoadOutcome::Live(_)));
        }
    }
    live
}
