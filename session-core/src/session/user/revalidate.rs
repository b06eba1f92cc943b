//! Calls of a socket or a stream, which goes on using the session of a request that is over.
//!
//! Such a call asks the store again if the last reply is a second old. An outage is not an end, so
//! after a failure the call goes on with what it knows.

use std::time::Duration;

use futures_util::FutureExt as _;

use super::hook::LoadIn;
use super::loaded::Checked;
use crate::session::presented::Presented;
use crate::session::request::handle::SessionHandle;
use crate::session::request::watch::POLL_INTERVAL;
use crate::session::stored::live::Live;
use crate::session::stored::read::Loaded;
use crate::store::wait;

/// The age at which the user is checked again. A socket that waits for `ended` never reaches it.
const MAX_USER_AGE: Duration = POLL_INTERVAL.saturating_mul(2);

impl SessionHandle {
    /// Takes the session from the handle if it has ended.
    pub(super) async fn revalidate(&self) {
        // Concurrent calls wait for one check, so that none of them gets an outdated answer.
        let session = self.clone();
        let check = async move {
            session.revalidate_once().await;
            Ok(())
        };

        let _ = self.opened().loading_user.run(check.boxed()).await;
    }

    async fn revalidate_once(&self) {
        let is_due = self.state(|state| state.needs_revalidation());
        let Some(live) = self.live().filter(|_| is_due) else {
            return;
        };

        let has_ended = match self.load_again(&live).await.map(Loaded::usable) {
            Ok(Some(current)) => self.has_lost_user(&current).await,
            Ok(None) => true,
            Err(_) => false,
        };

        self.state(|state| {
            state.watch.validated_at = Some(wait::now());
            // A request keeps a failure of the hook until it ends. A socket has to try again.
            state.users.forget_failures();

            // A clone of this handle may have revoked the credential, and got the next one.
            if has_ended && state.live().is_some_and(|now| now.secret == live.secret) {
                state.mark_ended(live.id);
            }
        });
    }

    /// Returns `true` if the user is due for a check, and is gone or has another stamp.
    async fn has_lost_user(&self, live: &Live) -> bool {
        let age = self.state(|state| state.users.age());
        if age.is_none_or(|age| age < MAX_USER_AGE) {
            return false;
        }

        // With a handle of its own, a failure does not replace the user that we have.
        let checker = self.sessions().open(Presented::default());
        let checked = checker.check_users(live, LoadIn::OwnTask).await;

        self.state(|state| state.users.note_load());
        checked.is_ok_and(|checked| checked != Checked::Valid)
    }
}
