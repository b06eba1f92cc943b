//! A live session, with the credential that has opened it.
//!
//! A record keeps the hashes of its last few secrets, each in a *slot*. A new secret is
//! *unpresented* until a request comes with it, which shows that the client has received it. That
//! request's write *promotes* it to the current one: see `store/contract/record/secrets.rs`.

use super::generation::Generation;
use super::link::ChildLink;
use super::reserved::{self, PARENT};
use crate::id::SessionId;
use crate::name::Subject;
use crate::store::record::{Record, SecretState};
use crate::time::Timestamp;
use crate::token::{SecretHash, SessionSecret};

/// A live session, as this request knows it.
#[derive(Clone, Debug)]
pub(crate) struct Live {
    pub(crate) id: SessionId,
    pub(crate) record: Record,
    /// The secret that the client presented, or the newest one that this request created. `None` if
    /// a signed token identifies the session.
    pub(crate) cookie: Option<SessionSecret>,
    /// The hash of the secret; with a signed token, the hash of the secret that counts as
    /// presented.
    pub(crate) secret: SecretHash,
    /// The state of the presented secret when it was loaded; `None` if this request created the
    /// secret.
    pub(crate) presented: Option<SecretState>,
    /// The generation of the signed token, if that is later than the record's: the record is a
    /// cached copy, or its store has lost a revocation or has yet to receive it.
    pub(crate) ahead: Option<Generation>,
    /// The link to the parent, if this is a child session. Boxed, because few are.
    pub(crate) link: Option<Box<ChildLink>>,
}

impl Live {
    /// A session as the holder of this secret sees it.
    pub(crate) fn of_cookie(id: SessionId, secret: &SessionSecret, record: Record) -> Self {
        Self {
            id,
            ahead: None,
            link: reserved::read(&record, PARENT),
            record,
            cookie: Some(secret.clone()),
            secret: secret.hash(),
            presented: None,
        }
    }

    /// A session as the holder of a signed token sees it. The response that carried the token
    /// either carried the session's secret as well, or carried the token in its place: so the first
    /// use of a token counts as the presentation of that secret.
    pub(crate) fn without_cookie(id: SessionId, record: Record) -> Self {
        let last = record.slots().last();
        let presented = if record.was_presented() {
            Some(SecretState::Current)
        } else {
            last.map(|slot| slot.state)
        };

        Self {
            id,
            ahead: None,
            link: reserved::read(&record, PARENT),
            record,
            cookie: None,
            secret: last.map_or(SecretHash::from_bytes([0; 32]), |slot| slot.hash),
            presented,
        }
    }

    /// The user who is signed in; `None` in a visitor's session.
    pub(crate) fn subject(&self) -> Option<&str> {
        str::from_utf8(self.subject_bytes()?).ok()
    }

    /// Like [`subject`](Self::subject), for a caller that only compares.
    pub(crate) fn subject_bytes(&self) -> Option<&[u8]> {
        match &self.link {
            Some(link) => Some(link.subject.as_str().as_bytes()),
            None => self.record.subject_bytes(),
        }
    }

    pub(crate) fn is_signed_in(&self) -> bool {
        self.subject_bytes().is_some()
    }

    /// The impersonator of the user, if any.
    pub(crate) fn actor(&self) -> Option<&Subject> {
        self.link.as_ref()?.actor.as_ref()
    }

    /// The session that stands for this one in the user's list of devices.
    pub(crate) fn device_id(&self) -> SessionId {
        self.link.as_ref().map_or(self.id, |link| link.parent)
    }

    /// The generation of the credential that has opened the session.
    pub(crate) fn generation(&self) -> Generation {
        self.ahead.unwrap_or_else(|| Generation::of(&self.record))
    }

    /// The time at which the secret was issued, if the record still has it.
    pub(crate) fn issued_at(&self) -> Option<Timestamp> {
        let slot = self.record.slots().find(|slot| slot.hash == self.secret)?;
        Some(slot.issued_at)
    }

    /// The secret that was presented for the first time, if that is not recorded yet.
    pub(crate) fn unrecorded_presentation(&self) -> Option<SecretHash> {
        (self.presented == Some(SecretState::Unpresented)).then_some(self.secret)
    }

    /// The session that this one has replaced, once the client is known to have the new cookie.
    pub(crate) fn predecessor_to_end(&self) -> Option<SessionId> {
        let is_presented = self.record.was_presented() || self.unrecorded_presentation().is_some();
        self.record.predecessor().filter(|_| is_presented)
    }

    /// The secret that a change presents: the store refuses the change if it was revoked since.
    /// `None` if the token is `ahead` of the record, whose secrets are then out of date.
    pub(crate) fn presented_secret(&self) -> Option<SecretHash> {
        self.ahead.is_none().then_some(self.secret)
    }
}
