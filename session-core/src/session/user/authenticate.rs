//! The check of a session against its user, when a request first asks who is signed in or uses an
//! entry.
//!
//! | the hook (`Users::load`) finds | the session |
//! |---|---|
//! | its owner, with the stamp of the sign-in | stays |
//! | its owner, and the session has no stamp yet | stays, and takes this one |
//! | another stamp, or no owner | ends, with its web views and its impersonation |
//! | no impersonated user | returns to the impersonator; the request is refused |
//! | an error | stays; the request fails |
//!
//! The *owner* is the user who signed in: during an impersonation, the impersonator. Their *stamp*
//! is a value that changes with their password, of which the session stores a digest.

use std::time::Duration;

use futures_util::FutureExt as _;

use super::hook::{LoadIn, refuse_in_hook};
use super::loaded::{Checked, MAX_AGE_AT_FIRST_USE};
use super::stamp::Stamp;
use crate::id::SessionId;
use crate::name::Subject;
use crate::session::error::SessionError;
use crate::session::observe::event::EndCause;
use crate::session::request::handle::SessionHandle;
use crate::session::request::state::State;
use crate::session::sessions::Sessions;
use crate::session::stored::live::Live;
use crate::session::stored::read::Loaded;
use crate::session::stored::reserved::STAMP;
use crate::session::stored::retry;
use crate::session::users::{BoxError, Digest, User};
use crate::store::{Change, Freshness, LoadOutcome, Record};

/// Checks the usual session without waiting: its user was loaded ahead, and has its stamp. Returns
/// `true` if nothing is left to check. Like every shortcut, it refuses nothing.
fn passes_now(state: &mut State) -> bool {
    if !state.needs_user_check() {
        return true;
    }
    state.users.forget_if_older_than(MAX_AGE_AT_FIRST_USE);

    // An earlier result stands, and a child session has its stamp in its parent.
    let is_plain = |live: &&Live| state.users.checked().is_none() && live.link.is_none();
    let Some(live) = state.live().filter(is_plain) else {
        return false;
    };

    match live
        .subject_bytes()
        .and_then(|owner| state.users.get(owner))
    {
        Some(Ok(Some(user))) if Stamp::is_just(&live.record, &user.digest) => {
            state.mark_checked(live.id, Checked::Valid);
            true
        }
        _ => false,
    }
}

impl SessionHandle {
    /// Loads the session, and checks its owner and any impersonated user against the application's
    /// users, if there is a hook. Whatever depends on who is signed in, or uses the entries, calls
    /// this instead of `load`.
    pub(crate) async fn authenticate(&self) -> Result<(), SessionError> {
        self.load().await?;

        let has_hook = self.sessions().shared.users.is_some();
        if has_hook {
            refuse_in_hook()?;
        }

        let is_checked = |state: &mut State| !has_hook || passes_now(state);
        if self.state(|state| !state.needs_revalidation() && is_checked(state)) {
            return Ok(());
        }

        // Both are boxed, so that the futures of handlers stay small.
        if self.state(|state| state.needs_revalidation()) {
            Box::pin(self.revalidate()).await;
        }
        if !self.state(is_checked) {
            let check = self.clone().check_once().boxed();
            self.opened().loading_user.run(check).await?;
        }
        Ok(())
    }

    /// Like [`authenticate`](Self::authenticate), but trusts nothing that was loaded earlier: the
    /// client decides how long its request takes. For whatever grants something.
    pub(crate) async fn reauthenticate(&self) -> Result<(), SessionError> {
        if self.may_be_outdated() {
            self.reload().await?;
            self.state(|state| state.users.forget());
        }
        self.authenticate().await
    }

    /// Checks the session's users, unless this request already has the result for this session.
    async fn check_once(self) -> Result<(), SessionError> {
        let (live, known) = self.state(|state| (state.live().cloned(), state.users.checked()));
        let Some(live) = live.filter(Live::is_signed_in) else {
            return Ok(());
        };

        let checked = match known {
            Some((id, checked)) if id == live.id => checked,
            _ => {
                let checked = self.check_users(&live, LoadIn::CallersTask).await?;
                if checked == Checked::ImpersonatedUserGone {
                    self.return_to_impersonator().await?;
                }
                self.state(|state| state.mark_checked(live.id, checked));
                checked
            }
        };

        match checked {
            // After `Ended`, the request goes on with nobody signed in.
            Checked::Valid | Checked::Ended => Ok(()),
            // The request was meant for that user, and must not run as the impersonator.
            Checked::ImpersonatedUserGone => Err(SessionError::UnknownUser),
        }
    }

    /// Checks the owner and any impersonated user of a long-lived request again, unless they were
    /// loaded less than `interval` ago.
    pub(crate) async fn recheck(
        &self,
        live: &Live,
        interval: Duration,
    ) -> Result<Checked, SessionError> {
        // A user who was loaded before the record must not be compared with it: the session may
        // have changed the password in between.
        let is_due = self.state(|state| {
            let is_old = state.users.age().is_none_or(|age| age >= interval);
            // A user who was only loaded ahead has yet to be judged.
            let is_unjudged = state.needs_user_check();
            if is_unjudged {
                // That load may have refused them by a tenant, which the next one lacks.
                state.users.keep_only_missing();
            } else if is_old {
                state.users.clear();
            }
            is_old || is_unjudged
        });

        if is_due {
            return self.check_users(live, LoadIn::OwnTask).await;
        }

        // An earlier check may have found that the impersonated user is gone.
        let Some(link) = &live.link else {
            return Ok(Checked::Valid);
        };
        Ok(
            self.state(|state| match state.users.get(link.subject.as_str()) {
                Some(Ok(None)) => Checked::ImpersonatedUserGone,
                _ => Checked::Valid,
            }),
        )
    }

    /// Checks the owner of a session, and the user whom the owner impersonates.
    pub(crate) async fn check_users(
        &self,
        live: &Live,
        task: LoadIn,
    ) -> Result<Checked, SessionError> {
        let sessions = self.sessions();
        if sessions.shared.users.is_none() {
            return Ok(Checked::Valid);
        }

        // The stamp of a web view or an impersonation is in its parent session.
        let owner = match &live.link {
            None => live.record.clone(),
            Some(link) => match sessions.load_parent(live.id, link, Freshness::Any).await? {
                Loaded::Usable(parent) => parent.record,
                Loaded::Refused(..) | Loaded::Gone(_) => return Ok(Checked::Ended),
            },
        };
        if self.enforce_owner(live.device_id(), &owner, task).await? == Checked::Ended {
            return Ok(Checked::Ended);
        }

        match &live.link {
            Some(link) if self.user_in(task, &link.subject).await?.is_none() => {
                Ok(Checked::ImpersonatedUserGone)
            }
            _ => Ok(Checked::Valid),
        }
    }

    /// Ends a session unless its owner still exists, with the same stamp.
    pub(crate) async fn enforce_owner(
        &self,
        id: SessionId,
        record: &Record,
        task: LoadIn,
    ) -> Result<Checked, SessionError> {
        // There is nothing to check for a visitor, or without a hook.
        let (Some(owner), Some(_)) = (record.subject(), &self.sessions().shared.users) else {
            return Ok(Checked::Valid);
        };

        let owner = Subject::new(owner)?;
        let is_user_newer = self.state(|state| state.users.is_newer(&owner, id, record));
        let Some(user) = self.user_in(task, &owner).await? else {
            return self.end_invalid(id, record, EndCause::UserGone).await;
        };

        if Stamp::is_just(record, &user.digest) {
            return Ok(Checked::Valid);
        }

        match Stamp::digest_of(record) {
            Some(stored) if stored == user.digest => Ok(Checked::Valid),
            Some(stored) => {
                let before_user = is_user_newer.then_some(stored);
                self.check_changed_stamp(id, &owner, before_user, user, task)
                    .await
            }
            None => {
                // If this fails, the next request tries again.
                let stamp = Stamp::new(user.digest.clone());
                if let Ok(record) = self.sessions().set_first_stamp(id, record, &stamp).await {
                    self.state(|state| state.refresh_unless_revoked(id, &record));
                }
                Ok(Checked::Valid)
            }
        }
    }

    /// Like [`enforce_owner`](Self::enforce_owner), for a session that was seen with another
    /// stamp than its user has. `before_user` is its stamp before `user` was loaded, if known.
    async fn check_changed_stamp(
        &self,
        id: SessionId,
        owner: &Subject,
        before_user: Option<Digest>,
        mut user: User,
        task: LoadIn,
    ) -> Result<Checked, SessionError> {
        // The session itself may have changed the password since it was loaded.
        let sessions = self.sessions();
        let LoadOutcome::Live(record) = sessions.load_unchecked(id).await? else {
            return Ok(Checked::Ended);
        };
        let latest = Stamp::digest_of(&record);

        // If it has, that may also have been after the user was loaded.
        if latest != before_user && latest.as_ref() != Some(&user.digest) {
            self.forget_user(owner);
            user = match self.user_in(task, owner).await? {
                Some(user) => user,
                None => return self.end_invalid(id, &record, EndCause::UserGone).await,
            };
        }

        if Stamp::is_outdated(&record, &user.digest, sessions.now()) {
            return self.end_invalid(id, &record, EndCause::StampChanged).await;
        }

        // The stamps differ while the session is changing the password: it is too early to tell.
        if latest.as_ref() != Some(&user.digest) {
            let busy = BoxError::from("the user's password is being changed");
            return Err(SessionError::Users(busy.into()));
        }
        Ok(Checked::Valid)
    }

    /// Ends a session whose owner is not valid. A failure has to fail the request, which might
    /// otherwise report a sign-out although the session lives on.
    async fn end_invalid(
        &self,
        id: SessionId,
        record: &Record,
        cause: EndCause,
    ) -> Result<Checked, SessionError> {
        // A socket drops its check when it is notified of this very end. Observers must still hear
        // of it, and the session's children must still end.
        let sessions = self.sessions().clone();
        let record = record.clone();
        let end = async move { Ok(sessions.end_chain(id, &record, cause).await?) };
        self.sessions().finish_write(end.boxed()).await?;
        Ok(Checked::Ended)
    }
}

impl Sessions {
    /// Binds a session that has no stamp yet. This is part of letting a request in, so it does not
    /// wait for an operation, which may itself be waiting for the check.
    async fn set_first_stamp(
        &self,
        id: SessionId,
        seen: &Record,
        stamp: &Stamp,
    ) -> Result<Record, SessionError> {
        let change = Change::new().guarded_by(seen.revision());
        retry::apply_or_fail(self, id, &change.set_reserved(STAMP, stamp)?, seen).await
    }
}
