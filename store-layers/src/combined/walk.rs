//! Walks over several stores. A store that fails does not stop the others, and its error comes
//! last, because callers stop reading there.

use std::future::ready;
use std::sync::{Arc, OnceLock};

use futures_util::{StreamExt as _, stream};
use session_core::store::StoreError;
use session_core::store::bulk::{Page, Pages, Walk};

use super::Stores;

/// The pages of one store, up to its failure.
type Readable<'a> = stream::BoxStream<'a, Page>;

/// Walks one store after the other.
pub(crate) fn walk<'a>(stores: &Stores<'a>, walk: Walk) -> Pages<'a> {
    failing_last(stores, walk, |walks| stream::iter(walks).flatten().boxed())
}

/// Walks stores whose ids are interleaved, in the order of the ids.
pub(crate) fn merged_walk<'a>(stores: &Stores<'a>) -> Pages<'a> {
    failing_last(stores, Walk::InOrder, |walks| {
        let cursors = walks.into_iter().map(|pages| Cursor {
            pages: Some(pages),
            unread: Vec::new(),
        });
        stream::unfold(cursors.collect::<Vec<_>>(), merge).boxed()
    })
}

/// Returns the pages that `join` makes of the stores' walks, and then the first failure.
fn failing_last<'a>(
    stores: &Stores<'a>,
    walk: Walk,
    join: impl FnOnce(Vec<Readable<'a>>) -> Readable<'a>,
) -> Pages<'a> {
    let failure = Arc::new(OnceLock::<StoreError>::new());
    let scans = stores.iter().filter_map(|store| store.abilities().scan);
    let walks = scans.map(|scan| {
        let failure = Arc::clone(&failure);
        let until_failure = scan.walk(walk).scan((), move |(), page| {
            ready(page.map_err(|error| failure.set(error)).ok())
        });
        until_failure.boxed()
    });

    let pages = join(walks.collect());
    let last = stream::once(async move { failure.get().cloned().map(Err) });
    pages.map(Ok).chain(last.filter_map(ready)).boxed()
}

/// A position in the ordered walk of one store.
struct Cursor<'a> {
    /// `None` after the last page.
    pages: Option<Readable<'a>>,
    unread: Page,
}

/// Returns the next page of several ordered walks, unless all have ended.
async fn merge(mut cursors: Vec<Cursor<'_>>) -> Option<(Page, Vec<Cursor<'_>>)> {
    for cursor in &mut cursors {
        while cursor.unread.is_empty()
            && let Some(pages) = &mut cursor.pages
        {
            match pages.next().await {
                Some(page) => cursor.unread = page,
                None => cursor.pages = None,
            }
        }
    }

    // The page ends at the last id up to which all stores have been read.
    let ends = cursors.iter().filter_map(|cursor| cursor.unread.last());
    let end = ends.map(|(id, _)| *id).min()?;

    let mut page = Vec::new();
    for cursor in &mut cursors {
        page.extend(cursor.unread.extract_if(.., |(id, _)| *id <= end));
    }
    page.sort_by_key(|(id, _)| *id);
    Some((page, cursors))
}
