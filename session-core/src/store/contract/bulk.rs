//! Work on a whole store, page by page: the types and the defaults of [`Scan::walk`] and
//! [`SessionStore::delete_many`].

use futures_util::future::join_all;
use futures_util::stream::{self, BoxStream};

use crate::id::SessionId;
use crate::store::contract::error::skip_corrupt;
use crate::store::{
    Applied, Freshness, LoadOutcome, Record, Remember, Scan, SessionStore, StoreError,
};

/// The number of sessions that [`by_scan`] reads at a time.
const PAGE: usize = 100;
/// The number of calls that [`load_each`] and [`delete_each`] make at a time.
const CONCURRENCY: usize = 32;

/// Some live sessions, perhaps none.
pub type Page = Vec<(SessionId, Record)>;

/// The pages of a [walk](Scan::walk). Stop reading at the first error.
pub type Pages<'a> = BoxStream<'a, Result<Page, StoreError>>;

/// The sessions that a [walk](Scan::walk) returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Walk {
    /// All, each once, in the order of their ids.
    InOrder,
    /// All, in the order that is quickest. Some may be repeated.
    Unordered,
    /// Those that have a subject, in the order that is quickest. Some may be repeated.
    WithSubject,
}

impl Walk {
    /// Returns whether a live session belongs to this walk.
    #[must_use]
    pub fn includes(self, record: &Record) -> bool {
        self != Self::WithSubject || record.subject().is_some()
    }
}

/// Makes a walk of a function that reads the page at a cursor, and returns the next cursor unless
/// that page is the last.
pub fn pages<'a, C, F>(first: C, read: impl Fn(C) -> F + Send + 'a) -> Pages<'a>
where
    C: Send + 'a,
    F: Future<Output = Result<(Page, Option<C>), StoreError>> + Send + 'a,
{
    Box::pin(stream::try_unfold(Some(first), move |cursor| {
        let reading = cursor.map(&read);
        async {
            match reading {
                Some(reading) => reading.await.map(Some),
                None => Ok(None),
            }
        }
    }))
}

/// The default of [`Scan::walk`], which calls [`Scan::scan`] for each page.
pub fn by_scan(store: &(impl Scan + ?Sized), walk: Walk) -> Pages<'_> {
    pages(None, move |after| async move {
        let mut page = store.scan(after, PAGE).await?;
        // `None` ends the walk after a short page. The inner option is the next `after`.
        let next = page.get(PAGE - 1).map(|(last, _)| Some(*last));

        page.retain(|(_, record)| walk.includes(record));
        Ok((page, next))
    })
}

/// Loads the live sessions among `ids`, 32 at a time. Sessions that cannot be read are logged and
/// left out.
///
/// # Errors
///
/// `Unavailable`.
pub async fn load_each(
    store: &(impl SessionStore + ?Sized),
    ids: &[SessionId],
) -> Result<Page, StoreError> {
    let mut page = Vec::new();
    for ids in ids.chunks(CONCURRENCY) {
        let outcomes = join_all(ids.iter().map(|id| store.load(*id, Freshness::Source))).await;

        for (id, outcome) in ids.iter().zip(outcomes) {
            let record = outcome.map(|loaded| match loaded {
                LoadOutcome::Live(record) => Some(record),
                LoadOutcome::Ended(_) | LoadOutcome::Absent => None,
            });
            page.extend(skip_corrupt(*id, record)?);
        }
    }
    Ok(page)
}

/// The default of [`SessionStore::delete_many`], which calls [`SessionStore::delete`] for each id,
/// 32 at a time.
///
/// # Errors
///
/// The error of a failed `delete`, once the concurrent ones have returned.
pub async fn delete_each(
    store: &(impl SessionStore + ?Sized),
    ids: &[SessionId],
    ended: &mut Vec<SessionId>,
) -> Result<(), StoreError> {
    for ids in ids.chunks(CONCURRENCY) {
        let outcomes = join_all(ids.iter().map(|id| store.delete(*id, Remember::Id))).await;

        let mut result = Ok(());
        for (id, outcome) in ids.iter().zip(outcomes) {
            match outcome {
                Ok(true) => ended.push(*id),
                // A refusal must not hide that the outcome of another call is unknown.
                Err(error) if result.is_ok() || error.applied() == Applied::Unknown => {
                    result = Err(error);
                }
                Ok(false) | Err(_) => {}
            }
        }
        result?;
    }
    Ok(())
}
