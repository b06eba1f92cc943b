//! A live session, with the credential that has opened it.

use super::generation;
use super::link::ChildLink;
use super::reserved::{self, PARENT};
use crate::id::SessionId;
use crate::name::Subject;
use crate::store::record::{Record, SecretState};
use crate::token::{SecretHash, SessionSecret, SessionToken};

/// A live session, as this request knows it.
#[derive(Clone, Debug)]
pub(crate) struct Live {
    pub(crate) id: SessionId,
    pub(crate) record: Record,
    /// The secret that the client presented, or the newest one that this request created. `None` if
    /// a signed token identifies the session.
    pub(crate) own: Option<SessionSecret>,
    /// The hash of the secret; with a signed token, the hash of the secret that counts as
    /// presented.
    pub(crate) secret: SecretHash,
    /// The state of the presented secret when it was loaded; `None` if this request created the
    /// secret.
    pub(crate) presented: Option<SecretState>,
    /// The link to the parent, if this is a child session. Boxed, because few are.
    pub(crate) link: Option<Box<ChildLink>>,
}

impl Live {
    /// Creates the state of a session that this request created.
    pub(crate) fn new(token: &SessionToken, record: Record) -> Self {
        Self {
            id: token.id,
            link: reserved::read(&record, PARENT),
            record,
            own: Some(token.secret.clone()),
            secret: token.secret.hash(),
            presented: None,
        }
    }

    /// Creates the state of a session that a signed token identifies. The response that carried the
    /// token either carried the session's secret as well, or carried the token in its place: so the
    /// first use of a token counts as the presentation of that secret.
    pub(crate) fn of_bearer(id: SessionId, record: Record) -> Option<Self> {
        let last = record.slots().last()?;
        let presented = if record.was_presented() {
            SecretState::Current
        } else {
            last.state
        };
        Some(Self {
            id,
            link: reserved::read(&record, PARENT),
            record,
            own: None,
            secret: last.hash,
            presented: Some(presented),
        })
    }

    /// The user who is signed in; `None` in a visitor's session.
    pub(crate) fn subject(&self) -> Option<&str> {
        match &self.link {
            Some(link) => Some(link.subject.as_str()),
            None => self.record.subject(),
        }
    }

    /// The impersonator of that user, if any.
    pub(crate) fn actor(&self) -> Option<&Subject> {
        self.link.as_ref()?.actor.as_ref()
    }

    /// The session that stands for this one in the user's list of devices.
    pub(crate) fn device_id(&self) -> SessionId {
        self.link.as_ref().map_or(self.id, |link| link.parent)
    }

    /// Returns whether the client's cookie is revoked in a later `record` of the session. Routine
    /// renewals revoke nothing, although a few of them push the secret out of the record.
    pub(crate) fn is_revoked_in(&self, record: &Record) -> bool {
        self.own.is_some()
            && match record.slots().any(|slot| slot.hash == self.secret) {
                true => record.was_cut(&self.secret),
                false => !generation::is_unrevoked(&self.record, record),
            }
    }

    /// The secret that was presented for the first time, if that is not recorded yet.
    pub(crate) fn unrecorded_presentation(&self) -> Option<SecretHash> {
        (self.presented == Some(SecretState::Unpresented)).then_some(self.secret)
    }

    /// The secret that a change presents: the store refuses the change if it was revoked since.
    pub(crate) fn presented_secret(&self) -> Option<SecretHash> {
        self.own.is_some().then_some(self.secret)
    }
}
