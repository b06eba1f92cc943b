//! Loads a request's user before its handler runs.
//!
//! A handler may hold a connection of the application's pool when it uses an entry. If the hook ran
//! only then, a few such requests would take all connections, and each would wait for one more.
//!
//! - **It only loads.** This is no use of the session, and the first use judges the user.
//! - **It waits for the hook's result,** and the first use gets any failure at once. If the handler
//!   began while the hook goes on, the hook's second query could still wait for its connection.
//! - **The extractors call it, and the layer does not,** so that a static file costs no load.

use std::panic::AssertUnwindSafe;
use std::pin::pin;

use futures_util::FutureExt as _;

use crate::name::Subject;
use crate::session::request::early_failure::EarlyFailure;
use crate::session::request::handle::SessionHandle;
use crate::session::request::state::State;
use crate::session::stored::live::Live;

impl SessionHandle {
    /// Loads the session and its user, if the application has [`Users`](crate::Users). This is no
    /// use of the session, and the first use gets any error. The extractors call it. Without them,
    /// call it before you take a connection from the pool that `Users` needs.
    ///
    /// ```
    /// # test_example::alice(async |session| {
    /// session.load_ahead().await;
    /// // Take a connection here. The entry needs no second one.
    /// session.insert("cart", &[17]).await?;
    /// # Ok(()) });
    /// ```
    pub async fn load_ahead(&self) {
        if self.inner.application.shared.users.is_some() {
            // Boxed, so that the futures of handlers stay small.
            let load = || Box::pin(self.load_session_and_users());
            self.opened().loaded_ahead.get_or_init(load).await;
        }
    }

    /// Returns `None` if it has stopped early.
    async fn load_session_and_users(&self) -> Option<()> {
        // An `update` may need no load of the session at all.
        let (actor, user) = match self.copy_of_last_write() {
            Some(copy) => self.state(|state| begin_loading_users(state, Some(&copy))),
            None => {
                let error = self.peek().await.err();
                self.state(|state| {
                    state.notes.failed_ahead = error.map(EarlyFailure::new);
                    begin_loading_users(state, None)
                })
            }
        }?;

        if let Some(actor) = &actor {
            self.user_in_this_task(actor).await?;
        }
        self.user_in_this_task(&user).await
    }

    /// The timeout needs no task here, because nothing pauses an extractor.
    async fn user_in_this_task(&self, id: &Subject) -> Option<()> {
        // Each future is pinned, or the next one would hold it twice.
        let load = pin!(self.sessions().load_user_without_pause(id));
        let load = self.known_user_or(id, load);

        // A panic must not prevent a sign-out. The first use meets it again, and passes it on.
        let load = pin!(AssertUnwindSafe(load).catch_unwind());
        let known = self.while_connected(load).await?;
        known.ok()?.ok().map(drop)
    }
}

/// Returns the impersonator and the user of a cached `copy`, or else of the loaded session.
fn begin_loading_users(
    state: &mut State,
    copy: Option<&Live>,
) -> Option<(Option<Subject>, Subject)> {
    let live = copy.or(state.live())?;
    let actor = live.actor().cloned();
    let user = Subject::new(live.subject()?).ok()?;

    state.users.begin_ahead_of(live.id, live.record.revision());
    Some((actor, user))
}
