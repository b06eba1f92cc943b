//! Judging the bound cookie of a request whose session's cookie is accepted.
//!
//! | the session | the bound cookie | the request |
//! |---|---|---|
//! | has no key, or has seen neither a proof nor its bound cookie | – | gets the session |
//! | is bound | is valid | gets the session |
//! | is bound | is unknown, but not expired | fails with [`SessionError::Unproven`] |
//! | is bound | is missing or expired | is treated as [`WithoutProof`] says |

use super::{Binding, BoundCookies, TRANSIT, WithoutProof, expiry_of};
use crate::id::SessionId;
use crate::session::clock::Arrival;
use crate::session::error::SessionError;
use crate::session::observe::event::EventKind;
use crate::session::presented::{MAX_PRESENTED, Presented};
use crate::session::request::handle::SessionHandle;
use crate::session::request::verdict::{DeviceProof, Resolution, Status, Verdict};
use crate::session::sessions::Sessions;
use crate::session::stored::gate::Credential;
use crate::session::stored::live::Live;
use crate::session::stored::reserved::{self, BOUND, BOUND_FROM};
use crate::store::{ApplyOutcome, Change, Freshness, Record};
use crate::time::Timestamp;

/// The result of comparing bound cookies with a record.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Proof {
    /// The session has no key, or its bound cookie is not required yet.
    NotNeeded,
    /// The record lists one of the unexpired cookies.
    Valid,
    /// A cookie is unexpired, but the record does not list it: a failover has lost the write, the
    /// write has not reached this node, or the cookie is another session's.
    Unknown,
    /// The request has no unexpired cookie.
    Missing,
}

impl BoundCookies {
    /// Compares the cookies of a request that arrived `at` that time with the binding in `record`.
    fn proof_for(&self, record: &Record, at: Timestamp) -> Proof {
        let Some(binding) = reserved::read::<Binding>(record, BOUND) else {
            return Proof::NotNeeded;
        };

        let unexpired = || {
            self.texts
                .iter()
                .filter(|cookie| expiry_of(cookie).is_some_and(|expiry| at < expiry))
        };
        // `BOUND_FROM` is only set once the browser has shown that it knows of the binding.
        let is_required = reserved::read(record, BOUND_FROM).is_some_and(|from| at >= from);

        if unexpired().any(|cookie| binding.has_issued(cookie)) {
            Proof::Valid
        } else if !is_required {
            Proof::NotNeeded
        } else if unexpired().next().is_some() {
            Proof::Unknown
        } else {
            Proof::Missing
        }
    }
}

impl Presented {
    /// Requires a bound cookie if the session has a key, and offers a binding after a sign-in.
    /// `texts` are the values of that cookie. For `session-http`.
    #[must_use]
    #[doc(hidden)]
    pub fn with_bound_cookies<'a>(
        mut self,
        texts: impl IntoIterator<Item = &'a [u8]>,
        without_proof: WithoutProof,
    ) -> Self {
        let texts = texts
            .into_iter()
            .filter_map(|text| str::from_utf8(text).ok())
            .take(MAX_PRESENTED)
            .map(str::to_owned)
            .collect();

        self.bound = Some(Box::new(BoundCookies {
            texts,
            without_proof,
            skipped: Vec::new(),
        }));
        self
    }

    /// Names the bound sessions whose key the browser could not prove just now, after the bound
    /// cookies were added. Using one of them fails with [`SessionError::Unproven`].
    #[must_use]
    pub fn with_skipped_proofs(mut self, ids: impl IntoIterator<Item = SessionId>) -> Self {
        if let Some(bound) = &mut self.bound {
            bound.skipped = ids.into_iter().take(MAX_PRESENTED).collect();
        }
        self
    }
}

impl SessionHandle {
    /// Returns `true` if using the session would fail with [`SessionError::Unproven`]. This does
    /// not count as its use. For `session-http`.
    #[doc(hidden)]
    pub async fn awaits_proof(&self) -> bool {
        let has_token = !self.opened().presented.is_empty();
        has_token && matches!(self.peek().await, Err(SessionError::Unproven))
    }
}

impl Live {
    /// The session whose device key this one has to prove. An impersonation runs in the same
    /// browser as its parent session, so it uses the parent's key. Any other session, even a web
    /// view, uses its own.
    pub(crate) fn key_holder(&self) -> SessionId {
        match self.actor() {
            Some(_) => self.device_id(),
            None => self.id,
        }
    }
}

impl Sessions {
    /// Withdraws the session of a `resolution` unless the request has the proof that it needs. If
    /// the request has to be tried again, its session stays [`Status::AwaitingProof`].
    pub(crate) async fn enforce_binding(
        &self,
        cookies: &BoundCookies,
        mut resolution: Resolution,
        presented: &Presented,
        arrival: Arrival,
    ) -> Result<Resolution, SessionError> {
        let Status::Live(live) = &mut resolution.status else {
            return Ok(resolution);
        };

        let holder = live.key_holder();
        let at = self.time_of(arrival).await;
        let Some(record) = self.load_key_holder(live, cookies, at).await? else {
            return Ok(Resolution::none(
                Verdict::Unknown,
                Some(Status::Ended),
                presented,
            ));
        };

        let without_proof = if cookies.skipped.contains(&holder) {
            WithoutProof::Retry
        } else {
            cookies.without_proof
        };
        let status = match (cookies.proof_for(&record, at), without_proof) {
            (Proof::NotNeeded, _) => return Ok(resolution),
            (Proof::Valid, _) => {
                let updated = self.require_proof_soon(holder, &record).await;
                if let Some(updated) = updated.filter(|_| holder == live.id) {
                    live.record = updated;
                }
                resolution.device_proof = DeviceProof::Given(holder);
                return Ok(resolution);
            }
            // The request fails, and may succeed when the browser repeats it.
            (Proof::Unknown, _) | (Proof::Missing, WithoutProof::Retry) => Status::AwaitingProof,
            // It continues without a session, and a write begins a new one.
            (Proof::Missing, WithoutProof::Anonymous) if !presented.gets_no_cookie => Status::Empty,
            // It continues without a session, and its writes are not stored.
            (Proof::Missing, WithoutProof::Anonymous | WithoutProof::Transient) => {
                Status::Transient
            }
        };

        // The event warns of a stolen cookie, which is premature while the proof may still come.
        if !matches!(status, Status::AwaitingProof) {
            self.report_for_record(EventKind::Unproven, live.id, &live.record);
        }

        // As with an outdated cookie, a sign-out ends the session and a sign-in replaces it.
        resolution.orphaned = Some((live.id, live.record.clone()));
        resolution.device_proof = DeviceProof::Missing;
        resolution.verdict = Verdict::Unproven;
        resolution.status = status;
        Ok(resolution)
    }

    /// Returns the record against which to judge the bound cookies of a request that arrived `at`
    /// that time; `None` if its session has ended.
    async fn load_key_holder(
        &self,
        live: &Live,
        cookies: &BoundCookies,
        at: Timestamp,
    ) -> Result<Option<Record>, SessionError> {
        let holder = live.key_holder();
        let load = async |freshness| {
            let loaded = self
                .load_usable(holder, freshness, Credential::Any, None)
                .await?;
            Ok::<_, SessionError>(loaded.usable().map(|holder| holder.record))
        };

        let copy = if holder == live.id {
            Some(live.record.clone())
        } else {
            load(Freshness::Any).await?
        };

        // A cached copy may be older than the cookie, or than the key.
        match copy.as_ref().map(|copy| cookies.proof_for(copy, at)) {
            Some(Proof::Valid) => Ok(copy),
            Some(Proof::NotNeeded) if cookies.texts.is_empty() => Ok(copy),
            _ => load(Freshness::Source).await,
        }
    }

    /// Begins to enforce a binding when its cookie is first presented: before that, the response to
    /// the registration may have been lost. Requests already on their way get [`TRANSIT`] to
    /// arrive. Returns the new record, or `None` if the time was already set or the write failed.
    /// After a failure, the next request tries again.
    async fn require_proof_soon(&self, id: SessionId, record: &Record) -> Option<Record> {
        if record.get(BOUND_FROM).is_some() {
            return None;
        }

        let (name, text) = reserved::entry(BOUND_FROM, &(self.now() + TRANSIT)).ok()?;
        // Guarded, so that a stale copy does not postpone an enforcement that has begun.
        let change = Change::new().set(name, text).guarded_by(record.revision());

        match self.store().apply(id, &change, Some(record)).await.ok()? {
            ApplyOutcome::Applied { record, .. } => Some(record),
            ApplyOutcome::Conflict | ApplyOutcome::Absent => None,
        }
    }
}
