//! Reading and ending all sessions, page by page.
//!
//! A *walk* is one pass over the sessions, for `Scan::walk`. An *index* is the sorted set of one
//! subject's session ids: see `redis::protocol::keys`.

use std::error::Error as _;

use futures_util::TryFutureExt as _;
use futures_util::future::{join_all, try_join_all};
use redis::{FromRedisValue as _, RedisError};
use session_core::store::bulk::{Page, Walk};
use session_core::store::commit::Server as _;
use session_core::store::record::skip_corrupt;
use session_core::store::rules::View as _;
use session_core::store::snapshot::Scope;
use session_core::store::wait::Deadline;
use session_core::store::{Ended, LoadOutcome, SessionId, StoreError, Subject};

use crate::redis::error::unavailable;
use crate::redis::protocol::command::{Command, DELETE};
use crate::redis::protocol::keys::id_of;
use crate::scan::{KeyScanner, Listed};
use crate::shared::Shared;

/// The number of keys that are read at a time.
const PAGE: usize = 128;

/// A position in a walk in order.
pub(crate) enum OrderedCursor {
    Start,
    Remaining(Listed),
}

/// A position in an unordered walk.
#[derive(Default)]
pub(crate) struct Cursor<'a> {
    /// `None` before the first page.
    scanner: Option<KeyScanner<'a>>,
    /// The ids that the scanner has found, and whose sessions are yet to be read.
    unread: Vec<Found>,
    /// The first failure. It ends the walk once the other masters have been read.
    failure: Option<StoreError>,
}

/// A session's id, with the subject of the index in which it was found, if it was.
type Found = (SessionId, Option<Subject>);

impl Shared {
    /// Reads the next page of a walk in order, and returns the position after it unless it is the
    /// last.
    pub(crate) async fn page_in_order(
        &self,
        cursor: OrderedCursor,
    ) -> Result<(Page, Option<OrderedCursor>), StoreError> {
        let mut rest = match cursor {
            OrderedCursor::Start => Listed::after(None, self).await?,
            OrderedCursor::Remaining(rest) => rest,
        };

        let page = rest.read(PAGE, self).await?;
        let next = (page.len() == PAGE).then_some(OrderedCursor::Remaining(rest));
        Ok((page, next))
    }

    /// Reads the next page of an unordered walk. Sessions with a subject are found by their
    /// indices, so no visitor's is read.
    pub(crate) async fn page<'a>(
        &'a self,
        walk: Walk,
        mut cursor: Cursor<'a>,
    ) -> Result<(Page, Option<Cursor<'a>>), StoreError> {
        let scanner = match &mut cursor.scanner {
            Some(scanner) => scanner,
            none => none.insert(KeyScanner::new(self).await?),
        };

        match self.read_next(walk, scanner, &mut cursor.unread).await {
            Ok(Some(page)) => Ok((page, Some(cursor))),
            Ok(None) => cursor.failure.map_or(Ok((Vec::new(), None)), Err),
            Err(error) => {
                cursor.unread.clear();
                cursor.failure.get_or_insert(error);
                Ok((Vec::new(), Some(cursor)))
            }
        }
    }

    /// Reads further sessions, or returns `None` if there are no more.
    async fn read_next(
        &self,
        walk: Walk,
        scanner: &mut KeyScanner<'_>,
        unread: &mut Vec<Found>,
    ) -> Result<Option<Page>, StoreError> {
        if unread.is_empty() {
            let found = if walk == Walk::WithSubject {
                self.next_indexed(scanner).await?
            } else {
                let ids = scanner.next().await?;
                ids.map(|ids| ids.into_iter().map(|id| (id, None)).collect())
            };
            let Some(found) = found else {
                return Ok(None);
            };
            *unread = found;
        }

        let deadline = self.client.deadline();
        let found = unread.split_off(unread.len().saturating_sub(PAGE));
        let loads = found
            .into_iter()
            .map(|found| self.load_found(found, deadline));
        Ok(Some(try_join_all(loads).await?.concat()))
    }

    /// Reads a session or, if a sign-in has replaced it, those that its subject has now. Otherwise
    /// a walk would never see a user who keeps signing in again.
    async fn load_found(
        &self,
        (id, subject): Found,
        deadline: Deadline,
    ) -> Result<Page, StoreError> {
        let loaded = self.load(id, deadline).await.map(Some);
        match (skip_corrupt(id, loaded)?, subject) {
            (Some((_, LoadOutcome::Live(record))), _) => Ok(vec![(id, record)]),
            (Some((_, LoadOutcome::Ended(ended))), Some(subject)) if was_replaced(&ended) => {
                self.load_sessions_of(&subject, deadline).await
            }
            _ => Ok(Vec::new()),
        }
    }

    /// Reads the sessions that a subject has at one instant. One that ends just then lacks the
    /// application's entries.
    async fn load_sessions_of(
        &self,
        subject: &Subject,
        deadline: Deadline,
    ) -> Result<Page, StoreError> {
        let scope = Scope {
            sessions: Some(subject),
            ..Scope::default()
        };
        let listed = self.read(scope, deadline).await?.sessions_of(subject)?;

        let loads = listed.iter().map(|(id, _)| self.load_listed(*id, deadline));
        let loaded = try_join_all(loads).await?;
        let sessions = loaded.into_iter().zip(listed);
        Ok(sessions
            .map(|(whole, listed)| whole.unwrap_or(listed))
            .collect())
    }

    /// Returns the ids in further indices, or `None` if there are no more.
    async fn next_indexed(
        &self,
        scanner: &mut KeyScanner<'_>,
    ) -> Result<Option<Vec<Found>>, StoreError> {
        let Some(indices) = scanner.next_keys(&self.keys.all_indices()).await? else {
            return Ok(None);
        };

        let mut ids = Vec::new();
        for indices in indices.chunks(PAGE) {
            let deadline = self.client.deadline();
            let reads = indices.iter().filter_map(|key| {
                let key = str::from_utf8(key).ok()?;
                // Ranks 0 to -1 are the whole index. The 8 only reserves bytes for these arguments.
                let command = Command::new("ZRANGE", key, self.keys.shard_of(key)?, 8)
                    .arg(0)
                    .arg(-1)
                    .idempotent();
                let subject = self.keys.subject_of(key);
                Some(
                    self.client
                        .run(command, deadline)
                        .map_ok(|reply| (reply, subject)),
                )
            });

            for (reply, subject) in try_join_all(reads).await? {
                let members = Vec::<Vec<u8>>::from_redis_value(reply).map_err(unavailable)?;
                let members = members.iter().filter_map(|member| id_of(member));
                ids.extend(members.map(|id| (id, subject.clone())));
            }
        }
        Ok(Some(ids))
    }

    /// Ends sessions with one script, and adds them to `ended`. Returns those that may still be
    /// live, for the caller to end one by one.
    ///
    /// The server may be a proxy in front of several. Such a proxy either refuses the
    /// script, or runs it on the server of its first key.
    pub(crate) async fn delete_together(
        &self,
        ids: &[SessionId],
        ended: &mut Vec<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let Some(first) = ids.first() else {
            return Ok(Vec::new());
        };
        let keys: Vec<_> = ids.iter().map(|id| self.keys.session(*id)).collect();
        let command = self.script(&DELETE, first.shard(), &keys);

        let live = match self.run_ending(command, self.client.deadline()).await {
            Err(error) if is_reply(&error) => return Ok(ids.to_vec()),
            reply => reply?,
        };
        ended.extend(&live);

        // The others were either gone already, or are on another server behind the proxy.
        let deadline = self.client.deadline();
        let others = ids.iter().filter(|id| !live.contains(id));
        let missed = others.map(|&id| async move {
            match self.load(id, deadline).await {
                Ok(LoadOutcome::Ended(_) | LoadOutcome::Absent) => None,
                Ok(LoadOutcome::Live(_)) | Err(_) => Some(id),
            }
        });
        Ok(join_all(missed).await.into_iter().flatten().collect())
    }
}

/// Returns whether a sign-in has replaced the session: only then does its tombstone
/// [keep its secrets](session_core::store::Remember::Secrets).
fn was_replaced(ended: &Ended) -> bool {
    !ended.secrets.is_empty()
}

/// Returns whether an error was sent by the server. Each proxy words its refusal differently.
fn is_reply(error: &StoreError) -> bool {
    let cause = error.source().and_then(|cause| cause.downcast_ref());
    cause.and_then(RedisError::code).is_some()
}
