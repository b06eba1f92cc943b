//! The entry by which a session names the one that a sign-in has made of it.
//!
//! The browser's other requests still come with the old cookie until the new one reaches it. A
//! write of theirs would stay behind, and a sign-out would miss the new session.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::live::Live;
use super::reserved::{self, SUCCESSOR};
use crate::id::SessionId;
use crate::session::presented::Presented;
use crate::session::sessions::Sessions;
use crate::store::record::Record;
use crate::store::{ApplyOutcome, Change};
use crate::time::Timestamp;

/// The time for which writes are refused. It covers the way to the browser and back, but is over
/// before somebody who has stopped the sign-in can click again.
const ROUND_TRIP: Duration = Duration::from_millis(500);

#[derive(Serialize, Deserialize)]
pub(crate) struct Successor {
    pub(crate) id: SessionId,
    /// The time at which the sign-in has last read the entries.
    pub(crate) copied_at: Timestamp,
    /// The fingerprint of the path to which the sign-in was posted.
    pub(crate) route: u64,
}

impl Successor {
    pub(crate) fn of(record: &Record) -> Option<Self> {
        reserved::read(record, SUCCESSOR)
    }

    /// Returns `true` if a write of this request is too late for a copy of `record`, and has to be
    /// refused.
    ///
    /// The writes of a page view are incidental. Those of a second click on the sign-in form reach
    /// its own new session.
    pub(crate) fn misses(
        record: &Record,
        request: &Presented,
        arrived_at: impl FnOnce() -> Timestamp,
    ) -> bool {
        !request.is_safe
            && Self::of(record).is_some_and(|successor| {
                arrived_at() < successor.copied_at + ROUND_TRIP
                    && request.route() != successor.route
            })
    }
}

impl Sessions {
    /// Reads the previous session of a sign-in for the last time, in one step with the entry that
    /// has later writes refused.
    pub(crate) async fn name_successor(
        &self,
        previous: &Live,
        successor: &Successor,
    ) -> Option<Record> {
        let change = Change::new().set_reserved(SUCCESSOR, successor).ok()?;
        let applying = self
            .store()
            .apply(previous.id, &change, Some(&previous.record));
        match applying.await.ok()? {
            ApplyOutcome::Applied { previous, .. } => Some(previous),
            ApplyOutcome::Conflict | ApplyOutcome::Absent => None,
        }
    }
}
