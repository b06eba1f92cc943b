//! One-time links as the store has them.
//!
//! A link is [metadata](crate::store::metadata), so it is nobody's device and counts towards no
//! limit of sessions. Its secret is not that of its record, so no release takes it for a cookie.

use serde::{Deserialize, Serialize};

use super::reserved::{self, ONE_TIME_LINK};
use crate::id::SessionId;
use crate::name::{EntryName, Subject};
use crate::session::error::SessionError;
use crate::session::users::Digest;
use crate::store::metadata::Metadata;
use crate::store::record::Record;
use crate::store::{ApplyOutcome, Change, Consistency, Remember, SessionStore};
use crate::token::{SecretHash, SessionSecret};

/// The entry of a link. It expires with its record.
#[derive(Serialize, Deserialize)]
pub(crate) struct OneTimeLink {
    /// The SHA-256 of the link's secret.
    pub(crate) hash: [u8; 32],
    pub(crate) purpose: String,
    pub(crate) user: Subject,
    /// The digest of the user's stamp (`Users::stamp`) and of the address that the link was sent
    /// to.
    pub(crate) recipient: Digest,
    /// Set if the user's own session has asked for it: see `auth/link_anchors.rs`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) anchor: Option<SessionId>,
}

impl Metadata for OneTimeLink {
    const ENTRY: &str = ONE_TIME_LINK;
}

impl OneTimeLink {
    pub(crate) fn of(record: &Record) -> Option<Self> {
        reserved::read(record, ONE_TIME_LINK)
    }

    pub(crate) fn accepts(&self, secret: &SessionSecret, purpose: &str) -> bool {
        SecretHash::from_bytes(self.hash) == secret.hash() && self.purpose == purpose
    }

    /// Ends the link `id` and all others of its subject. Returns `true` to only one caller.
    pub(crate) async fn spend(
        store: &dyn SessionStore,
        subject: &Subject,
        id: SessionId,
    ) -> Result<bool, SessionError> {
        // The nodes of a cluster delete without asking each other, so that no sign-out ever waits.
        // There, the link is first taken by a change.
        let is_cluster = store.facts().consistency == Consistency::Eventual;

        // A node that may not take it must find that out before it ends the other links.
        if is_cluster && !Self::is_found_by(store, id, Change::new().touch()).await? {
            return Ok(false);
        }

        // The others go first, so that none of them outlives this one if the store fails.
        store.revoke(subject, Some(id)).await?;

        let take = Change::new().remove(EntryName::new(ONE_TIME_LINK)?);
        if is_cluster && !Self::is_found_by(store, id, take).await? {
            return Ok(false);
        }

        // Of concurrent requests, only the one that deletes the record has spent the link.
        Ok(store.delete(id, Remember::Id).await?)
    }

    /// Applies a change for a single use. Returns `true` if the record held a link before it.
    async fn is_found_by(
        store: &dyn SessionStore,
        id: SessionId,
        change: Change,
    ) -> Result<bool, SessionError> {
        Ok(match store.apply(id, &change.single_use(), None).await? {
            ApplyOutcome::Applied { previous, .. } => previous.get(ONE_TIME_LINK).is_some(),
            ApplyOutcome::Conflict | ApplyOutcome::Absent => false,
        })
    }
}
