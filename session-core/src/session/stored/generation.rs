//! Revoking the credentials of a session.

use super::identity::Identity;
use super::reserved::{CSRF, csrf_entry};
use crate::session::error::SessionError;
use crate::store::Change;
use crate::store::record::Record;

/// Replaces the session's CSRF token, if it has one: holders of earlier cookies could read the old
/// token.
pub(crate) fn with_new_csrf_token(change: Change, record: &Record) -> Result<Change, SessionError> {
    Ok(match record.get(CSRF) {
        Some(_) => {
            let user = Identity::of(record).map(|identity| identity.subject);
            let (name, text) = csrf_entry(user.as_ref())?;
            change.set(name, text)
        }
        None => change,
    })
}

/// Returns `true` if no cookie of a session was revoked between two of its records: every renewal
/// that revokes also replaces the CSRF token.
pub(crate) fn is_unrevoked(before: &Record, now: &Record) -> bool {
    before.get(CSRF).is_some() && before.get(CSRF) == now.get(CSRF)
}
