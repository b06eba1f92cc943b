//! Signing out of this browser.

use session_core::{SessionHandle, Verdict};
use session_tower::Session;

use super::notice::Notice;
use super::redirect::{Destination, to};

pub(crate) async fn sign_out(session: Session) -> Destination {
    sign_out_here(&session).await
}

/// Signs out and redirects to the shop, with a notice if the server could not end the session. The
/// browser loses its cookie in any case.
pub(super) async fn sign_out_here(session: &SessionHandle) -> Destination {
    let notice = match session.sign_out().await {
        Ok(()) if !matches!(session.verdict().await, Ok(Verdict::Uncertain)) => Notice::SignedOut,
        Ok(()) | Err(_) => Notice::SignedOutHere,
    };
    to("/", notice)
}
