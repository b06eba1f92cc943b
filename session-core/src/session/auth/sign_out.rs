//! Ending sessions: the current one, the subject's other ones, or all of them.

use futures_util::future::join3;

use super::keep::{Keep, visible_entries};
use crate::id::SessionId;
use crate::name::{EntryName, Subject};
use crate::session::error::SessionError;
use crate::session::linked::child::ChildLink;
use crate::session::observe::event::{EndCause, EventKind};
use crate::session::request::handle::SessionHandle;
use crate::session::request::state::{Live, State};
use crate::session::reserved::{self, PARENT};
use crate::session::retry::Attempts;
use crate::session::sessions::Sessions;
use crate::store::encryption::Hidden;
use crate::store::record::{Record, SecretState, SecretVerdict};
use crate::store::{
    Applied, Change, Consistency, ErrorKind, Freshness, LoadOutcome, Remember, StoreError,
};
use crate::value::JsonText;

/// The longest chain of replaced sessions that is ended in one call.
const MAX_CHAIN: usize = 16;

impl Sessions {
    /// Ends a session and its children, and reports it to observers.
    pub(crate) async fn end(
        &self,
        id: SessionId,
        cause: EndCause,
        record: Option<&Record>,
    ) -> Result<bool, StoreError> {
        let ended = self.end_alone(id, cause, record).await?;
        if let Some(record) = record.filter(|_| ended) {
            self.end_children_of(record).await;
        }
        Ok(ended)
    }

    pub(crate) async fn end_alone(
        &self,
        id: SessionId,
        cause: EndCause,
        record: Option<&Record>,
    ) -> Result<bool, StoreError> {
        let remember = match cause {
            EndCause::Replaced => Remember::Secrets,
            _ => Remember::Id,
        };
        let store = self.store();
        let mut attempts = Attempts::new(store.facts());
        let ended = match store.delete(id, remember).await {
            Err(error) if self.repeats_end(&error) && attempts.again() => {
                let ended = attempts.call(store.delete(id, remember)).await;
                let ended = ended.map_err(StoreError::unknown)?;
                if !ended && record.is_some() {
                    self.log_probable_end(cause, id, record);
                }
                ended
            }
            result => result?,
        };
        if ended {
            self.report_end(EventKind::Destroyed(cause), id, record);
        }
        Ok(ended)
    }

    /// Returns `true` if a call that ends sessions is repeated after this error. Ending is final,
    /// so a call whose outcome is unknown can safely be repeated. But an eventually consistent
    /// store has applied it and spreads it on its own: a second call would only wait again.
    fn repeats_end(&self, error: &StoreError) -> bool {
        let facts = self.store().facts();
        // Where several stores are used as one, the one that failed may not spread anything.
        error.applied() == Applied::Unknown
            && (facts.consistency != Consistency::Eventual || error.store() != facts.name)
    }

    /// Ends a session and the sessions that it replaced, the oldest first: if one of them cannot be
    /// ended, the links to it still exist. A sign-out ends the session itself in any case. Returns
    /// whether this call ended the session.
    pub(crate) async fn end_chain(
        &self,
        id: SessionId,
        record: &Record,
        cause: EndCause,
    ) -> Result<bool, StoreError> {
        let (mut replaced, mut failed) = (Vec::new(), None);
        let mut next = record.predecessor();
        while let Some(id) = next.filter(|_| replaced.len() < MAX_CHAIN) {
            next = match self.find_live(id).await {
                Ok(Some(record)) => {
                    let before = record.predecessor();
                    replaced.push((id, record));
                    before
                }
                Ok(None) => None,
                Err(error) => {
                    failed = Some(error);
                    None
                }
            };
        }
        for (id, record) in replaced.iter().rev() {
            if let Err(error) = self.end(*id, cause, Some(record)).await {
                failed = Some(error);
            }
        }
        match failed {
            Some(error) if cause == EndCause::Replaced => Err(error),
            Some(error) => {
                self.end(id, cause, Some(record)).await?;
                Err(error)
            }
            None => self.end(id, cause, Some(record)).await,
        }
    }

    /// Finds a replaced session. A failure to find it must not keep its successor alive: nobody can
    /// open a record that cannot be read, and a record in a part of the store that is unreachable
    /// expires there.
    pub(crate) async fn find_live(&self, id: SessionId) -> Result<Option<Record>, StoreError> {
        match self.store().load(id, Freshness::Source).await {
            Ok(LoadOutcome::Live(record)) => Ok(Some(record)),
            Ok(LoadOutcome::Ended(_) | LoadOutcome::Absent) => Ok(None),
            Err(error) => match error.kind() {
                ErrorKind::Uncertain | ErrorKind::Corrupt => Ok(None),
                _ => Err(error),
            },
        }
    }

    /// Ends a session that a newer cookie of the same client has replaced, as
    /// [`Sessions::end_chain`] does.
    pub(crate) async fn end_replaced(&self, id: SessionId) -> Result<(), StoreError> {
        match self.store().load(id, Freshness::Source).await? {
            LoadOutcome::Live(record) => self
                .end_chain(id, &record, EndCause::Replaced)
                .await
                .map(drop),
            LoadOutcome::Ended(_) | LoadOutcome::Absent => Ok(()),
        }
    }

    /// Ends all sessions of a subject except `except`, and refuses every sign-in of the subject
    /// that is in progress. Call this when a password changes or an account is closed.
    ///
    /// Copies of the excepted session's cookie stay valid. [`SessionHandle::sign_out_others`] also
    /// renews the cookie, which makes copies worthless.
    ///
    /// ```
    /// # use session_core::Subject;
    /// # test_example::alice(async |session| {
    /// # let sessions = session.sessions();
    /// # let phone = test_example::sign_in(sessions, "alice").await?;
    /// let alice = Subject::new("alice")?;
    /// let ended = sessions.sign_out_everywhere(&alice, session.id().await?).await?;
    /// assert_eq!(ended, [phone.id().await?.ok_or("no session")?]);
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// `Unavailable`. Some sessions may then still be live; calling again is safe. `Config` if
    /// encryption hides the user's sessions from this server.
    #[doc(alias = "revoke_all")]
    pub async fn sign_out_everywhere(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        // A revoke returns only ids, but the report of what has ended needs more.
        let list = self.best_effort(self.uninstrumented().sessions_of(subject));
        let (is_visible, noted) = (
            self.require_visible(Hidden::Users),
            self.refuse_adoption_of(subject),
        );
        let (is_visible, listed, noted) = join3(is_visible, list, noted).await;
        is_visible?;
        let mut listed = listed.unwrap_or_default();
        listed.retain(|(id, _)| Some(*id) != except);
        let cause = match except {
            _ if self.client().by.is_some() => EndCause::Staff,
            Some(_) => EndCause::SignOutOthers,
            None => EndCause::SignOutEverywhere,
        };
        let store = self.store();
        let mut attempts = Attempts::new(store.facts());
        let ended = match store.revoke(subject, except).await {
            Err(error) if self.repeats_end(&error) && attempts.again() => {
                let ended = attempts.call(store.revoke(subject, except)).await;
                let ended = ended.map_err(StoreError::unknown)?;
                for (id, record) in listed.iter().filter(|(id, _)| !ended.contains(id)) {
                    self.log_probable_end(cause, *id, Some(record));
                }
                ended
            }
            result => result?,
        };
        for id in &ended {
            self.report(
                EventKind::Destroyed(cause),
                Some(*id),
                Some(subject.as_str()),
            );
        }
        for (_, record) in &listed {
            self.end_children_of(record).await;
        }
        // Only now, because a store that is too full for the note can still end sessions.
        noted.map(|()| ended).map_err(StoreError::unknown)
    }
}

/// Selects the entries that fit into a session of `max` bytes.
pub(crate) fn fitting(
    entries: Vec<(EntryName, JsonText)>,
    max: usize,
) -> Vec<(EntryName, JsonText)> {
    let mut bytes = 0;
    let fits = |(name, text): &(EntryName, JsonText)| {
        let len = name.as_str().len() + text.as_str().len();
        let fits = bytes + len <= max;
        bytes += if fits { len } else { 0 };
        fits
    };
    entries.into_iter().filter(fits).collect()
}

impl SessionHandle {
    /// Signs out: ends the session immediately. Pending edits are dropped, and a later write in the
    /// same request begins a new session. Does nothing if there is no session.
    ///
    /// During an [impersonation](SessionHandle::act_as), the impersonator is signed out.
    ///
    /// The response removes the cookie even if this call fails. If the presented cookie was already
    /// replaced, perhaps by a thief, its session is ended as well.
    ///
    /// ```
    /// # test_example::alice(async |session| {
    /// session.sign_out().await?;
    /// assert_eq!(session.subject().await?, None);
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::CrossOrigin`] for a prefetch, which signs nobody out and leaves the cookie.
    ///
    /// The store's failure: the session may still be live on the server, although this client no
    /// longer has its cookie.
    #[doc(alias = "flush")]
    #[doc(alias = "purge")]
    #[doc(alias = "logout", alias = "log_out")]
    pub async fn sign_out(&self) -> Result<(), SessionError> {
        self.destroy_keeping(Keep::None).await
    }

    /// Ends the session, whether or not somebody is signed in: the same as
    /// [`sign_out`](Self::sign_out).
    ///
    /// # Errors
    ///
    /// As [`SessionHandle::sign_out`].
    pub async fn destroy(&self) -> Result<(), SessionError> {
        self.sign_out().await
    }

    /// Ends the session as [`SessionHandle::sign_out`] does, and copies the entries in `keep` to a
    /// new, anonymous session: a cart or a language, for example. It copies only as many entries as
    /// a visitor's session may hold.
    ///
    /// ```
    /// # use session_core::Keep;
    /// # test_example::alice(async |session| {
    /// session.insert("language", &"de").await?;
    /// session.insert("orders", &[17, 18]).await?;
    /// session.destroy_keeping(Keep::Keys(vec!["language".to_owned()])).await?;
    /// assert_eq!(session.names().await?, ["language"]);
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// As [`SessionHandle::sign_out`].
    pub async fn destroy_keeping(&self, keep: Keep) -> Result<(), SessionError> {
        self.refuse_prefetch()?;
        let loaded = match self.load().await {
            // The session is known, and ending it needs no proof.
            Err(SessionError::Unproven) => Ok(()),
            loaded => loaded,
        };
        self.run_uncancellable(|session| async move {
            let max = session.sessions().shared.visitor_bytes;
            // Somebody who signs out during an impersonation may leave the browser to others: both
            // sessions end.
            let is_impersonating =
                session.state(|state| state.live().is_some_and(|it| it.actor().is_some()));
            let known = session.state(|state| {
                let live = state.live().map(|live| (live.id, live.record.clone()));
                let record = live.as_ref().map(|(_, record)| record);
                let keep = if is_impersonating { Keep::None } else { keep };
                let kept = fitting(keep.of(visible_entries(record, &state.pending)), max);
                state.orphaned = live.or(state.orphaned.take());
                state.note_sign_out();
                let set = |change: Change, (name, text)| change.set(name, text);
                state.pending = kept.into_iter().fold(Change::new(), set);
                state.orphaned.clone()
            });
            loaded?;
            if let Some((id, record)) = known {
                let sessions = session.sessions();
                let ended = sessions.end_chain(id, &record, EndCause::SignOut).await;
                // An old cookie does that too: the response with the new one may have been lost.
                if let Some(link) = reserved::read::<ChildLink>(&record, PARENT)
                    && link.actor.is_some()
                    && let Some(own) = sessions.find_live(link.parent).await?
                    && (is_impersonating || link.is_confirmed_by(&own, id))
                {
                    sessions
                        .end_chain(link.parent, &own, EndCause::SignOut)
                        .await?;
                }
                ended?;
                session.state(|state| state.orphaned = None);
            }
            if session.state(|state| state.committed) {
                return Ok(());
            }
            session.store_pending().await
        })
        .await
    }

    /// Ends all other sessions of the subject immediately, and gives this session a new secret, so
    /// that copies of its cookie are refused from now on. The other web views of this device end,
    /// too. Returns the number of devices that were signed out.
    ///
    /// A thief with a stolen cookie can call this, too. Ask for the password first, unless the user
    /// entered it a moment ago.
    ///
    /// ```
    /// # test_example::alice(async |session| {
    /// # test_example::sign_in(session.sessions(), "alice").await?;
    /// // After a new password, or for "I lost my phone":
    /// let others = session.sign_out_others().await?;
    /// println!("Signed out on {others} other devices.");
    /// assert_eq!(session.devices().await?.len(), 1);
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::Conflict`] if the presented cookie was replaced a moment ago: nothing is
    /// done, and the client can try again with its newer cookie. [`SessionError::NotSignedIn`];
    /// [`SessionError::Acting`]; [`SessionError::Ended`]; the store's failure. If it only had no
    /// space for the new secret, the other sessions have ended all the same.
    #[doc(alias = "logout_other_devices")]
    pub async fn sign_out_others(&self) -> Result<usize, SessionError> {
        self.refuse_prefetch()?;
        self.authenticate().await?;
        self.run_uncancellable(|session| async move {
            let (subject, live) = session.signed_in_as_self()?;
            // First, because this refuses a cookie that was replaced: its holder must not sign out
            // the owner.
            let renewed = match session.renew_with(Change::new()).await {
                // The response is already on its way, and cannot carry a new cookie.
                Ok(_) | Err(SessionError::Committed) => Ok(()),
                // A full store can still end sessions.
                Err(error @ SessionError::Store(_)) if session.has_newest_cookie(&live).await => {
                    Err(error)
                }
                Err(error) => return Err(error),
            };
            let ended = session.end_others(&subject, &live).await?;
            renewed.map(|()| ended)
        })
        .await
    }

    /// Ends all sessions of a user but `live` and its parent. Returns the number of devices.
    pub(crate) async fn end_others(
        &self,
        user: &Subject,
        live: &Live,
    ) -> Result<usize, SessionError> {
        let (sessions, own) = (self.sessions(), live.device_id());
        let ended = sessions.sign_out_everywhere(user, Some(own)).await?;
        sessions.end_other_children(own, live.id).await?;
        Ok(ended.len())
    }

    /// Returns whether no newer cookie has replaced the presented one, as far as the store can say.
    async fn has_newest_cookie(&self, live: &Live) -> bool {
        let sessions = self.sessions();
        let Ok(Some(record)) = sessions.find_live(live.id).await else {
            return false;
        };
        matches!(
            record.judge(&live.secret, sessions.now()),
            SecretVerdict::Accepted(SecretState::Unpresented | SecretState::Current)
        )
    }

    /// Ends all sessions of the subject immediately, including this one. Sign-ins that began
    /// earlier are refused. Returns the number of sessions that were ended.
    ///
    /// ```
    /// # test_example::alice(async |session| {
    /// # test_example::sign_in(session.sessions(), "alice").await?;
    /// assert_eq!(session.sign_out_everywhere().await?, 2);
    /// assert_eq!(session.subject().await?, None);
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::NotSignedIn`]; [`SessionError::Acting`]; the store's failure.
    pub async fn sign_out_everywhere(&self) -> Result<usize, SessionError> {
        self.refuse_prefetch()?;
        self.authenticate().await?;
        self.run_uncancellable(|session| async move {
            let (subject, live) = session.signed_in_as_self()?;
            let sessions = session.sessions();
            let ended = sessions.sign_out_everywhere(&subject, None).await?;
            session.state(State::note_sign_out);
            if let Some(id) = live.record.predecessor()
                && let Some(record) = sessions.find_live(id).await?
            {
                sessions.end_chain(id, &record, EndCause::Replaced).await?;
            }
            Ok(ended.len())
        })
        .await
    }
}
