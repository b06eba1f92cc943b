//! `sessions export --user` as a function, for an application's own export of a user's data.

use std::fmt::Display;

use session_core::store::encryption::key_of;
use session_core::{ErrorKind, SessionError, Sessions, StoreError};

use crate::reply::SessionView;

/// Returns what `sessions export --user` prints: each live session and web view of a user, with its
/// times, labels and entries.
///
/// Only the library's own secrets, such as the CSRF token, are left out. **All your entries are
/// included,** even a provider's access token or a code that the user has yet to enter. So pick
/// the entries before you hand them over:
///
/// ```
/// use session_core::{BoxError, Sessions};
///
/// async fn stored_about(sessions: &Sessions, user_id: i64) -> Result<String, BoxError> {
///     let exported = session_admin::export_user(sessions, user_id).await?;
///     let mut exported = serde_json::to_value(exported)?;
///
///     // List what the user may see, so that a new secret stays out.
///     for session in exported.as_array_mut().into_iter().flatten() {
///         if let Some(entries) = session["contents"].as_object_mut() {
///             entries.retain(|name, _| ["cart", "language"].contains(&name.as_str()));
///         }
///     }
///     Ok(exported.to_string())
/// }
/// ```
///
/// # Errors
///
/// As [`Sessions::ids_of`]. `Config` if a session is encrypted, and `sessions` lacks the key.
#[doc(alias = "GDPR", alias = "data access request")]
pub async fn export_user(
    sessions: &Sessions,
    user: impl Display,
) -> Result<Vec<SessionView>, SessionError> {
    let mut exported = Vec::new();
    for id in sessions.ids_of(user).await? {
        // It may have ended since it was listed.
        let Some(record) = sessions.record_of(id).await? else {
            continue;
        };

        if key_of(&record).is_some() {
            let error = StoreError::new(sessions.store().facts().name, ErrorKind::Config);
            let why = "the sessions are encrypted: wrap the store in `Encrypted`, with their key";
            return Err(error.because(why).into());
        }
        exported.push(SessionView::of(id, &record, true));
    }
    Ok(exported)
}
