//! New sessions, as callers send them: with durations instead of instants.

use super::Record;
use super::header::{Header, Owner};
use super::secrets::{SecretState, Slot};
use crate::id::SessionId;
use crate::limits::{Bounds, Timeouts, TooLarge};
use crate::name::EntryName;
use crate::store::contract::change::Revision;
use crate::ticket::Ticket;
use crate::time::Timestamp;
use crate::token::SecretHash;
use crate::value::JsonText;

/// A new session that no store has stamped yet: a secret, limits and entries, but no subject and no
/// instants.
#[derive(Clone, Debug)]
pub struct NewRecord {
    secret: SecretHash,
    timeouts: Timeouts,
    revision: Revision,
    predecessor: Option<SessionId>,
    entries: Vec<(EntryName, JsonText)>,
}

impl NewRecord {
    /// A session with one secret and no entries.
    #[must_use]
    pub fn new(secret: SecretHash, timeouts: Timeouts) -> Self {
        let revision = Revision::random();
        Self {
            secret,
            timeouts,
            revision,
            predecessor: None,
            entries: Vec::new(),
        }
    }

    /// Adds entries. Of two with the same name, the later one is kept.
    #[must_use]
    pub fn with_entries(
        mut self,
        entries: impl IntoIterator<Item = (EntryName, JsonText)>,
    ) -> Self {
        let by_name: std::collections::BTreeMap<_, _> =
            self.entries.drain(..).chain(entries).collect();
        self.entries = by_name.into_iter().collect();
        self
    }

    /// The same session with each value converted, for a store that passes values to the one behind
    /// it in another form.
    #[must_use]
    pub fn map_values(mut self, value: impl Fn(&EntryName, &JsonText) -> JsonText) -> Self {
        for (name, text) in &mut self.entries {
            *text = value(name, text);
        }
        self
    }

    /// Sets the session that this one replaces.
    #[must_use]
    pub fn with_predecessor(mut self, predecessor: Option<SessionId>) -> Self {
        self.predecessor = predecessor;
        self
    }

    /// The session that this one replaces.
    #[must_use]
    pub const fn predecessor(&self) -> Option<SessionId> {
        self.predecessor
    }

    /// The first revision of the record.
    #[must_use]
    pub const fn revision(&self) -> Revision {
        self.revision
    }

    /// The approximate size of the entries, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.entries
            .iter()
            .map(|(name, value)| name.as_str().len() + value.as_str().len())
            .sum()
    }

    /// Checks the entries against a store's bounds.
    ///
    /// # Errors
    ///
    /// [`TooLarge`] with the first bound that they exceed.
    pub fn check(&self, bounds: &Bounds) -> Result<(), TooLarge> {
        bounds.check_all(&self.entries)
    }

    /// The session that begins at `now`: of the ticket's subject, or anonymous.
    #[must_use]
    pub fn begin(&self, ticket: Option<&Ticket>, now: Timestamp) -> Record {
        let owner = ticket.map(|ticket| Owner {
            subject: ticket.subject.clone(),
            nonce: ticket.nonce,
            attempt: ticket.attempt,
        });

        // The secret of an anonymous session counts as presented, because the client can hold no
        // other.
        let state = match owner {
            Some(_) => SecretState::Unpresented,
            None => SecretState::Current,
        };

        let header = Header {
            revision: self.revision,
            created_at: now,
            last_seen_at: now,
            deadline: now + self.timeouts.absolute(),
            idle: self.timeouts.idle(),
            renewal: self.timeouts.renewal(),
            slots: vec![Slot::issued(self.secret, now, state)],
            owner,
            predecessor: self.predecessor,
        };

        let entries: Vec<_> = self
            .entries
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect();
        Record::build(&header, &entries)
    }
}
