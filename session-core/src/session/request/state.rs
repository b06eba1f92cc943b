//! The state of one session handle.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::verdict::{Judgement, Verdict};
use crate::id::SessionId;
use crate::limits::Timeouts;
use crate::name::{EntryName, Subject};
use crate::session::adoption::adopt::FormerCookie;
use crate::session::auth::current_user::Checked;
use crate::session::auth::keep::visible_entries;
use crate::session::auth::users::User;
use crate::session::error::SessionError;
use crate::session::linked::child::ChildLink;
use crate::session::reserved::{self, PARENT, outlives_browser};
use crate::store::Change;
use crate::store::record::{Record, SecretState};
use crate::token::{SecretHash, SessionSecret, SessionToken};
use crate::value::JsonText;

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
    pub(crate) fn vouched(id: SessionId, record: Record) -> Option<Self> {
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
                false => !reserved::is_unrevoked(&self.record, record),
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

/// The status of a request's session: whether there is one, and what a write does.
#[derive(Clone, Debug)]
pub(crate) enum Status {
    /// Not loaded yet.
    NotLoaded,
    /// No session; a write creates one.
    Empty,
    /// No session, and a write creates none: only this request sees its writes.
    Transient,
    /// No session, and a write is refused: the client has, or is about to receive, a newer cookie.
    Superseded,
    /// A live session.
    Live(Live),
    /// A session that others ended during the request.
    Ended,
}

/// The change to the client's cookie that the response must carry.
#[derive(Clone, Debug)]
pub(crate) enum Cookie {
    None,
    Set {
        token: SessionToken,
        max_age: Duration,
        outlives_browser: bool,
    },
    Remove,
}

impl Cookie {
    fn set(token: SessionToken, record: &Record) -> Self {
        let secret = token.secret.hash();
        // Both times are the store's, so a difference between its clock and ours does not matter.
        let issued = record.slots().find(|slot| slot.hash == secret);
        let issued_at = issued.map_or(record.last_seen_at(), |slot| slot.issued_at);
        Self::Set {
            token,
            max_age: record.deadline().since(issued_at),
            outlives_browser: outlives_browser(record),
        }
    }
}

#[derive(Debug)]
pub(crate) struct State {
    pub(crate) status: Status,
    pub(crate) verdict: Verdict,
    /// An orphaned session: one that is live, but for which the client has only a secret that is no
    /// longer accepted. A sign-out ends it, and a sign-in replaces it.
    pub(crate) orphaned: Option<(SessionId, Record)>,
    pub(crate) pending: Change,
    pub(crate) cookie: Cookie,
    /// `true` if the client no longer needs the cookie of the former session system.
    pub(crate) removes_former_cookie: bool,
    /// The session whose bound cookie the request has.
    pub(crate) proven: Option<SessionId>,
    /// `true` if the request lacks the bound cookie that its session requires.
    pub(crate) is_unproven: bool,
    /// `true` if this request created its session.
    pub(crate) is_new: bool,
    pub(crate) committed: bool,
    /// `true` if entries of an existing session were changed.
    pub(crate) has_changed: bool,
    /// `true` if somebody is signed in, or was at any time during the request.
    pub(crate) saw_subject: bool,
    /// `true` if the request has presented the session's CSRF token.
    pub(crate) showed_csrf_token: bool,
    /// `true` if the client gets a signed token for the session.
    pub(crate) has_token: bool,
    /// The results of the application's hook in this request.
    pub(crate) users: BTreeMap<Subject, Result<Option<User>, SessionError>>,
    /// The time of its last call.
    pub(crate) users_loaded_at: Option<Instant>,
    /// The session that was checked against these users, and the result.
    pub(crate) checked: Option<(SessionId, Checked)>,
    /// The timeouts of a visitor's session that this request creates, if not the usual ones.
    pub(crate) visitor_timeouts: Option<Timeouts>,
    /// `true` if no cookie can be sent back.
    gets_no_cookie: bool,
}

impl State {
    pub(crate) fn new(gets_no_cookie: bool, committed: bool) -> Self {
        Self {
            status: Status::NotLoaded,
            verdict: Verdict::None,
            orphaned: None,
            pending: Change::new(),
            cookie: Cookie::None,
            removes_former_cookie: false,
            proven: None,
            is_unproven: false,
            is_new: false,
            committed,
            has_changed: false,
            saw_subject: false,
            showed_csrf_token: false,
            has_token: false,
            users: BTreeMap::new(),
            users_loaded_at: None,
            checked: None,
            visitor_timeouts: None,
            gets_no_cookie,
        }
    }

    /// Sets the session that the presented tokens open.
    pub(crate) fn open(&mut self, judgement: Judgement) {
        self.verdict = judgement.verdict;
        self.status = judgement.status;
        self.orphaned = judgement.orphaned;
        self.proven = judgement.proven;
        self.is_unproven = judgement.verdict == Verdict::Unproven;
        self.saw_subject |= self.live().is_some_and(|live| live.subject().is_some());
        match (judgement.former_cookie, self.live()) {
            (FormerCookie::Remove, _) => self.removes_former_cookie = true,
            // A secret that was replaced must not overwrite the cookie that replaced it.
            (FormerCookie::Exchange(token), Some(live)) if live.record.slots().count() == 1 => {
                self.cookie = Cookie::set(*token, &live.record);
            }
            (FormerCookie::Exchange(_) | FormerCookie::Keep, _) => {}
        }
    }

    pub(crate) const fn live(&self) -> Option<&Live> {
        match &self.status {
            Status::Live(live) => Some(live),
            _ => None,
        }
    }

    /// Returns the JSON text of an entry as the handle shows it, with pending edits applied.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        if let Some(edit) = self.pending.edits().get(name) {
            return edit.as_ref().map(JsonText::as_str);
        }
        if self.pending.clears() && !crate::name::is_reserved(name) {
            return None;
        }
        self.live()?.record.get(name)
    }

    /// Returns the names of the entries as the handle shows them, in order and without reserved
    /// ones.
    pub(crate) fn names(&self) -> Vec<String> {
        let record = self.live().map(|live| &live.record);
        let entries = visible_entries(record, &self.pending);
        entries.into_keys().map(str::to_owned).collect()
    }

    /// Returns an upper bound of the size of all entries, including this one. It is quick, and
    /// usually enough.
    pub(crate) fn at_most(&self, name: &EntryName, value: &JsonText) -> usize {
        let stored = self
            .live()
            .map_or(0, |live| live.record.entries_block().len());
        let len = |value: Option<&JsonText>| value.map_or(0, |value| value.as_str().len());
        let edits = self.pending.edits().iter();
        let edits = edits.map(|(name, value)| name.as_str().len() + len(value.as_ref()));
        stored + edits.sum::<usize>() + name.as_str().len() + len(Some(value))
    }

    /// Returns the size of all entries with this one, if nobody is signed in and the entry makes
    /// the session grow.
    pub(crate) fn grows_to(&self, name: &EntryName, value: &JsonText) -> Option<usize> {
        if self.live().is_some_and(|live| live.subject().is_some()) {
            return None;
        }
        let record = self.live().map(|live| &live.record);
        let mut entries = visible_entries(record, &self.pending);
        let before = entries.insert(name.as_str(), value.as_str());
        if before.is_some_and(|before| before.len() >= value.as_str().len()) {
            return None;
        }
        Some(
            entries
                .iter()
                .map(|(name, value)| name.len() + value.len())
                .sum(),
        )
    }

    /// Makes an edit, unless no commit could store it.
    pub(crate) fn try_edit(
        &mut self,
        edit: impl FnOnce(Change) -> Change,
    ) -> Result<(), SessionError> {
        match self.status {
            _ if self.committed => Err(SessionError::Committed),
            Status::Superseded => Err(SessionError::Superseded),
            Status::Ended => Err(SessionError::Ended),
            Status::NotLoaded | Status::Empty | Status::Transient | Status::Live(_) => {
                self.edit(edit);
                Ok(())
            }
        }
    }

    pub(crate) fn edit(&mut self, edit: impl FnOnce(Change) -> Change) {
        self.pending = edit(std::mem::take(&mut self.pending));
    }

    /// Takes a session that this request created, or a new secret for the existing one.
    pub(crate) fn issue(&mut self, token: SessionToken, record: Record) {
        let live = Live::new(&token, record);
        self.orphaned = None;
        self.is_unproven = false;
        self.saw_subject |= live.subject().is_some();
        self.cookie = Cookie::set(token, &live.record);
        self.status = Status::Live(live);
    }

    /// Lets the cookie that the response sets live for `life` at most.
    pub(crate) fn shorten_cookie(&mut self, life: Duration) {
        if let Cookie::Set { max_age, .. } = &mut self.cookie {
            *max_age = life.min(*max_age);
        }
    }

    /// Takes a newer record of this request's session.
    pub(crate) fn refresh(&mut self, id: SessionId, record: Record) {
        if let Status::Live(live) = &mut self.status
            && live.id == id
        {
            if record
                .slots()
                .any(|slot| slot.hash == live.secret && slot.state == SecretState::Current)
                && live.presented.is_some()
            {
                live.presented = Some(SecretState::Current);
            }
            live.record = record;
        }
    }

    /// Records that others ended a session: its pending edits are lost.
    pub(crate) fn note_ended(&mut self, id: SessionId) {
        if self.live().is_none_or(|live| live.id != id) {
            return;
        }
        self.status = Status::Ended;
        self.pending = Change::new();
        self.cookie = Cookie::None;
        self.is_new = false;
    }

    /// Records the check of a session's users. If it ended the session, the request goes on like
    /// one with an unknown cookie.
    pub(crate) fn note_checked(&mut self, id: SessionId, checked: Checked) {
        let live = self.live().map(|live| live.id);
        match checked {
            Checked::Valid => self.checked = Some((id, checked)),
            // The handle may have the impersonator's own session by now.
            Checked::ImpersonatedUserGone => self.checked = live.map(|id| (id, checked)),
            Checked::Ended if live == Some(id) => {
                self.note_sign_out();
                // The browser may have a newer cookie by the time of the response.
                self.cookie = Cookie::None;
                self.verdict = Verdict::Unknown;
            }
            Checked::Ended => {}
        }
    }

    /// Records that this request ends the session: a write begins a new one.
    pub(crate) fn note_sign_out(&mut self) {
        let has_cookie = self.verdict != Verdict::None || !matches!(self.status, Status::Empty);
        self.status = if self.gets_no_cookie {
            Status::Transient
        } else {
            Status::Empty
        };
        self.pending = Change::new();
        self.removes_former_cookie = true;
        self.cookie = if has_cookie {
            Cookie::Remove
        } else {
            Cookie::None
        };
        self.is_new = false;
    }
}
