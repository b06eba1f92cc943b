//! Ending a page of sessions at once, for `sessions end --all`.
//!
//! A *page* is one batch of the command's walk through the whole store. `end.rs` explains children
//! and predecessors.

use std::collections::BTreeMap;

use futures_util::future::join_all;

use super::link::children_of;
use super::retry::Attempts;
use crate::id::SessionId;
use crate::name::Subject;
use crate::session::observe::event::{EndCause, EventKind};
use crate::session::sessions::Sessions;
use crate::store::bulk::Page;
use crate::store::{Record, StoreError};

/// The number of linked sessions that are read, or of subjects that are revoked, at a time.
const CONCURRENCY: usize = 32;

impl Record {
    /// Returns [`Record::is_visitors`], which goes by the names of entries, and so needs no
    /// encryption key. For `session-admin`.
    #[doc(hidden)]
    #[must_use]
    pub fn grants_nothing(&self) -> bool {
        self.is_visitors()
    }
}

impl Sessions {
    /// Ends sessions with their children and predecessors, reports them as ended by staff, and
    /// returns their number. Metadata is neither reported nor counted. For `session-admin`.
    ///
    /// # Errors
    ///
    /// The store's failure: calling again is safe.
    #[doc(hidden)]
    pub async fn end_page(&self, page: Page) -> Result<usize, StoreError> {
        let mut records = self.with_linked(page).await;
        let ids: Vec<_> = records.keys().copied().collect();
        // Metadata stays in `ids`, so it is deleted, but not reported.
        records.retain(|_, record| !record.is_reserved());

        let store = self.store();
        let mut attempts = Attempts::new(store.facts());
        let mut ended = Vec::new();
        let mut result = store.delete_many(&ids, &mut ended).await;
        let is_in_doubt = result.as_ref().is_err_and(|error| self.repeats_end(error));
        if is_in_doubt && attempts.again() {
            let repeated = attempts.call(store.delete_many(&ids, &mut ended)).await;
            result = repeated.map_err(StoreError::unknown);
        }

        // What has ended is reported even if the rest has failed.
        let mut count = 0;
        for id in ended {
            if let Some(record) = records.remove(&id) {
                self.report_end(EventKind::Destroyed(EndCause::Staff), id, Some(&record));
                count += 1;
            }
        }
        result?;

        // The rest were probably ended by the first call, whose reply was lost.
        if is_in_doubt {
            for (id, record) in &records {
                self.log_probable_end(EndCause::Staff, *id, Some(record));
            }
        }
        Ok(count)
    }

    /// Revokes these subjects, so that none of their sign-ins in progress succeeds. Reports the
    /// sessions that this ends as ended by staff, and returns their number. For `session-admin`.
    ///
    /// # Errors
    ///
    /// The store's failure: calling again is safe.
    #[doc(hidden)]
    pub async fn end_subjects(&self, subjects: &[Subject]) -> Result<usize, StoreError> {
        let mut count = 0;
        for subjects in subjects.chunks(CONCURRENCY) {
            let revokes = subjects.iter().map(|subject| self.end_subject(subject));
            for ended in join_all(revokes).await {
                count += ended?;
            }
        }
        Ok(count)
    }

    async fn end_subject(&self, subject: &Subject) -> Result<usize, StoreError> {
        let ended = self
            .revoke_in_store(subject, None, EndCause::Staff, &[])
            .await?;
        Ok(ended.len())
    }

    /// Adds the children and predecessors that can be read. The caller's walk finds the others.
    async fn with_linked(&self, mut found: Page) -> BTreeMap<SessionId, Record> {
        let mut records = BTreeMap::new();
        while !found.is_empty() {
            let mut linked = Vec::new();
            for (id, record) in found.drain(..) {
                linked.extend(children_of(&record));
                linked.extend(record.predecessor());
                records.insert(id, record);
            }
            linked.retain(|id| !records.contains_key(id));

            for ids in linked.chunks(CONCURRENCY) {
                let loaded = join_all(ids.iter().map(|id| self.find_unchecked(*id))).await;
                let loaded = ids.iter().zip(loaded);
                found.extend(loaded.filter_map(|(id, record)| Some((*id, record.ok()??))));
            }
        }
        records
    }
}
