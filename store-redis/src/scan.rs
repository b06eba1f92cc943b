//! Listing the keys of all sessions.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::try_join_all;
use redis::FromRedisValue as _;
use session_core::store::bulk::Page;
use session_core::store::{SessionId, StoreError};

use crate::redis::connection::Connection;
use crate::redis::error::unavailable;
use crate::redis::protocol::keys::id_of;
use crate::redis::routing::node::Node;
use crate::shared::Shared;

/// Some ids of sessions, in order.
///
/// Redis lists keys in no particular order, so a scan begins by listing all of them, and keeps
/// their ids for the pages that follow.
#[derive(Debug)]
pub(crate) struct Listed {
    /// The last id before them.
    pub(crate) after: SessionId,
    ids: std::vec::IntoIter<SessionId>,
    /// `true` if there are more ids than could be kept.
    is_truncated: bool,
}

/// The largest number of ids that are kept, which take 16 MiB.
const MAX_IDS: usize = 1 << 20;
/// The number of keys that the server checks in one step.
pub(crate) const SCAN_COUNT: usize = 500;

impl Listed {
    /// Lists the ids after `after`, at most as many as are kept.
    pub(crate) async fn after(
        after: Option<SessionId>,
        store: &Shared,
    ) -> Result<Self, StoreError> {
        let mut ids = BTreeSet::new();
        let mut is_truncated = false;
        let mut scanner = KeyScanner::new(store).await?;
        while let Some(found) = scanner.next().await? {
            ids.extend(found.into_iter().filter(|id| Some(*id) > after));
            while ids.len() > MAX_IDS {
                ids.pop_last();
                is_truncated = true;
            }
        }

        let ids: Vec<_> = ids.into_iter().collect();
        Ok(Self {
            after: after.unwrap_or(SessionId::from_bytes([0; 16])),
            ids: ids.into_iter(),
            is_truncated,
        })
    }

    /// Reads the next `limit` live sessions. Returns fewer only if there are no more.
    pub(crate) async fn read(&mut self, limit: usize, store: &Shared) -> Result<Page, StoreError> {
        let mut sessions = Vec::new();
        while sessions.len() < limit {
            let next: Vec<_> = self.ids.by_ref().take(limit - sessions.len()).collect();
            match next.last() {
                Some(last) => self.after = *last,
                None if self.is_truncated => {
                    *self = Self::after(Some(self.after), store).await?;
                    continue;
                }
                None => break,
            }

            let deadline = store.client.deadline();
            let loads = next.iter().map(|id| store.load_listed(*id, deadline));
            sessions.extend(try_join_all(loads).await?.into_iter().flatten());
        }
        Ok(sessions)
    }
}

/// Finds the ids of all sessions, on one master after the other, in no particular order. It may
/// find one twice.
pub(crate) struct KeyScanner<'a> {
    store: &'a Shared,
    masters: std::vec::IntoIter<Arc<Node>>,
    /// The master whose keys are being listed, and the cursor of the next ones.
    at: Option<(Arc<Connection>, u64)>,
}

impl<'a> KeyScanner<'a> {
    pub(crate) async fn new(store: &'a Shared) -> Result<Self, StoreError> {
        Ok(Self {
            store,
            masters: store.client.masters().await?.into_iter(),
            at: None,
        })
    }

    /// Returns further ids, perhaps none, or `None` if there are no more.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<SessionId>>, StoreError> {
        let keys = self.next_keys(&self.store.keys.all_sessions()).await?;
        Ok(keys.map(|keys| keys.iter().filter_map(|key| id_of(key)).collect()))
    }

    /// As [`next`](Self::next), for the keys that match a pattern.
    pub(crate) async fn next_keys(
        &mut self,
        pattern: &str,
    ) -> Result<Option<Vec<Vec<u8>>>, StoreError> {
        let client = &self.store.client;
        let (connection, cursor) = match self.at.take() {
            Some(at) => at,
            None => match self.masters.next() {
                Some(master) => (master.connection(&client.connector).await?, 0),
                None => return Ok(None),
            },
        };

        let mut scan = redis::cmd("SCAN");
        scan.arg(cursor).arg("MATCH").arg(pattern);
        scan.arg("COUNT").arg(SCAN_COUNT);

        let reply = client.await_reply(connection.query(&scan)).await?;
        let (next, found) = <(u64, Vec<Vec<u8>>)>::from_redis_value(reply).map_err(unavailable)?;
        // The cursor 0 both begins and ends the scan of a server.
        self.at = (next != 0).then_some((connection, next));
        Ok(Some(found))
    }
}
