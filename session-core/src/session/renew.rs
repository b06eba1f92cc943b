//! New secrets for a session, and the end of old ones.

use std::time::Duration;

use super::error::SessionError;
use super::event::EventKind;
use super::handle::SessionHandle;
use super::reserved;
use super::state::{Base, Live};
use crate::store::feed::FeedItem;
use crate::store::record::{Record, Renewal, SecretVerdict};
use crate::store::{Change, Freshness, LoadOutcome, StoreError};
use crate::token::{SecretHash, SessionSecret, SessionToken};

/// The longest time between two checks that a session is still live.
const ASK_EVERY: Duration = Duration::from_secs(30);

impl SessionHandle {
    /// Gives the session a new secret immediately; its id stays the same. Every earlier cookie of
    /// the session is refused from now on, including copies. Call this when a user's rights change.
    ///
    /// The new cookie is sent whatever the outcome of the request. If that response is lost, the
    /// client has to start again without a session.
    ///
    /// ```
    /// # test_example::alice(async |session| {
    /// // Alice has become an administrator. A copy of her earlier cookie must not become one as well:
    /// session.insert("role", &"admin").await?;
    /// session.renew().await?;
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::Conflict`] or [`SessionError::Superseded`] if the presented secret was
    /// already replaced; [`SessionError::Ended`]; [`SessionError::Committed`]; the store's failure.
    #[doc(alias = "cycle_id")]
    #[doc(alias = "regenerate")]
    pub async fn renew(&self) -> Result<(), SessionError> {
        self.load().await?;
        self.at_once(|session| async move {
            if matches!(session.state(|state| state.base.clone()), Base::Superseded) {
                return Err(SessionError::Superseded);
            }
            session.renew_with(Change::new()).await.map(drop)
        })
        .await
    }

    /// Renews the secret in one step with `change`. Returns `false` if there is no live session
    /// with a cookie.
    pub(super) async fn renew_with(&self, change: Change) -> Result<bool, SessionError> {
        if self.state(|state| state.committed) {
            return Err(SessionError::Committed);
        }
        let live = match self.state(|state| state.base.clone()) {
            Base::Live(live) => live,
            Base::Unread | Base::Empty | Base::Scratch | Base::Superseded => return Ok(false),
            Base::Ended => return Err(SessionError::Ended),
        };
        // A client with tokens has no cookie to renew.
        let Some(secret) = live.own.as_ref().map(SessionSecret::next) else {
            return Ok(false);
        };
        let change = reserved::with_new_csrf_token(change, &live.record)?;
        let presented = &self.inner.presented;
        let change = reserved::with_present_cookie(change, &live.record, presented)?;
        let renewal = Renewal {
            issue: secret.hash(),
            replaces: live.secret,
            soft: false,
        };
        let change = self.with_use(change.renew(renewal), &live);
        let record = self.apply(&live, change).await?;
        self.sessions()
            .report_of(EventKind::Renewed, live.id, &record);
        let token = SessionToken {
            id: live.id,
            secret,
        };
        self.state(|state| state.adopt(token, record));
        Ok(true)
    }

    /// Records immediately that the session is in use. Call this for a socket or a stream, whose
    /// request was answered long ago, so that its user is not signed out as idle.
    ///
    /// ```
    /// # test_example::alice(async |session| {
    /// # let mut messages = vec!["hello"].into_iter();
    /// while let Some(message) = messages.next() { // of a WebSocket
    ///     session.touch().await?;
    ///     println!("{message}");
    /// }
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::Ended`] if the session has ended, or no longer accepts the cookie of this
    /// request; the store's failure.
    pub async fn touch(&self) -> Result<(), SessionError> {
        self.load().await?;
        self.at_once(|session| async move {
            let live = match session.state(|state| state.base.clone()) {
                Base::Live(live) => live,
                Base::Ended => return Err(SessionError::Ended),
                Base::Unread | Base::Empty | Base::Scratch | Base::Superseded => return Ok(()),
            };
            let change = Change::new().presenting(live.secret).touch();
            match session.apply(&live, change).await {
                Ok(_) => Ok(()),
                Err(error) => Err(session.note_end(error, Some(live.id))),
            }
        })
        .await
    }

    /// Limits the remaining life of the session to `life`, immediately. A deadline is never
    /// extended: a longer life takes another sign-in.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # test_example::alice(async |session| {
    /// session.expire_in(Duration::from_secs(10 * 60)).await?; // on a computer in a library
    /// assert!(session.time_left().await? <= Some(Duration::from_secs(10 * 60)));
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::Ended`]; the store's failure.
    #[doc(alias = "set_expiry")]
    pub async fn expire_in(&self, life: Duration) -> Result<(), SessionError> {
        self.load().await?;
        self.at_once(move |session| async move {
            session.save_now().await?;
            let Some(live) = session.state(|state| state.live().cloned()) else {
                return Ok(());
            };
            let change = session.with_use(Change::new().shorten(life), &live);
            match session.apply(&live, change).await {
                Ok(_) => {
                    session.state(|state| state.shorten_cookie(life));
                    Ok(())
                }
                Err(error) => Err(session.note_end(error, Some(live.id))),
            }
        })
        .await
    }

    /// Waits until the session has ended, on any server, or has expired, or no longer accepts the
    /// cookie that this request presented. Use this for sockets and streams that outlive their
    /// request. Returns immediately if there is no session. If the feed has a gap, or the store has
    /// no feed, the store is asked every half minute.
    ///
    /// ```
    /// # test_example::alice(async |session| {
    /// # let news = async { std::future::pending::<()>().await };
    /// # session.sessions().sign_out("alice").await?;
    /// tokio::select! {
    ///     () = news => println!("a message for this socket"),
    ///     () = session.ended() => println!("signed out: close the socket"),
    /// }
    /// # Ok(()) });
    /// ```
    pub async fn ended(&self) {
        if self.load().await.is_err() {
            return;
        }
        let Some(live) = self.state(|state| state.live().cloned()) else {
            return;
        };
        let secret = live.own.as_ref().map(|_| live.secret);
        let concerns = |changed| changed == live.id || changed == live.listed();
        let store = self.sessions().store();
        // Subscribed before the store is asked, so that no end between the two is missed.
        let mut feed = store.abilities().watch.map(|watch| watch.watch());
        loop {
            let wait = match self.fresh_record(&live).await {
                Ok(Some(record)) => match self.accepted_for(&record, secret.as_ref()) {
                    Some(wait) => wait,
                    None => return,
                },
                Ok(None) => return,
                // An outage is not an end.
                Err(_) => ASK_EVERY,
            };
            let news = async {
                match &mut feed {
                    Some(feed) => loop {
                        match feed.next().await {
                            Some(FeedItem::Ended(changed) | FeedItem::Renewed(changed))
                                if concerns(changed) =>
                            {
                                return;
                            }
                            Some(FeedItem::Gap) => return,
                            Some(_) => {}
                            None => std::future::pending().await,
                        }
                    },
                    None => std::future::pending().await,
                }
            };
            let wait = wait.clamp(Duration::from_millis(1), ASK_EVERY);
            // Neither the news nor the time decides anything: in every case, the store knows the current state.
            let _ = tokio::time::timeout(wait, news).await;
        }
    }

    /// The record as it is now, unless the session or the one around it has ended.
    async fn fresh_record(&self, live: &Live) -> Result<Option<Record>, StoreError> {
        let sessions = self.sessions();
        let loaded = sessions.store().load(live.id, Freshness::Source).await?;
        let LoadOutcome::Live(record) = loaded else {
            return Ok(None);
        };
        Ok(match &live.within {
            Some(within) if !sessions.is_held(live, within, Freshness::Source).await? => None,
            _ => Some(record),
        })
    }

    /// The remaining time for which the session and the client's secret are valid, as far as is
    /// known; `None` if either is over.
    fn accepted_for(&self, record: &Record, secret: Option<&SecretHash>) -> Option<Duration> {
        let now = self.sessions().now();
        let Some(secret) = secret else {
            return Some(record.expires_at().since(now));
        };
        let slot = record.slots().find(|slot| slot.hash == *secret)?;
        let is_accepted = matches!(record.judge(secret, now), SecretVerdict::Accepted(_));
        let until = record.expires_at().min(slot.accepted_until);
        is_accepted.then(|| until.since(now))
    }
}
