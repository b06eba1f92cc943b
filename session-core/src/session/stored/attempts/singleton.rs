//! The only record of a reserved subject, which holds some bytes and is changed by compare-and-set.

use std::num::NonZeroUsize;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::future::try_join;

use crate::id::SessionId;
use crate::limits::{LimitPolicy, SignInLimit, Timeouts};
use crate::name::{EntryName, Subject};
use crate::store::record::NewRecord;
use crate::store::{
    ApplyOutcome, Change, ErrorKind, Record, Remember, SessionStore, SignInOutcome, StoreError,
};
use crate::ticket::Ticket;
use crate::time::Timestamp;
use crate::token::SessionSecret;
use crate::value::JsonText;

/// The record's only entry: its bytes in Base64.
const ENTRY: &str = "session:attempts";

/// The record of a subject, as it was last seen.
#[derive(Clone, Debug)]
pub(crate) struct Singleton {
    pub(super) subject: Subject,
    seen: Option<(SessionId, Record)>,
    /// The ticket with which to create the record.
    ticket: Option<Ticket>,
}

impl Singleton {
    /// Reads the record. The ticket that comes with it saves a round trip if there is none, and
    /// tells this server the store's time.
    pub(super) async fn open(
        store: &dyn SessionStore,
        subject: Subject,
    ) -> Result<Self, StoreError> {
        let (seen, ticket) = try_join(find(store, &subject), store.ticket(&subject)).await?;
        Ok(Self {
            subject,
            seen,
            ticket: Some(ticket),
        })
    }

    pub(super) async fn reload(&mut self, store: &dyn SessionStore) -> Result<(), StoreError> {
        self.seen = find(store, &self.subject).await?;
        Ok(())
    }

    /// Returns the bytes; `None` if there is no record.
    pub(super) fn bytes(&self) -> Option<Vec<u8>> {
        self.seen.as_ref().and_then(|(_, record)| bytes_of(record))
    }

    /// Returns the time at which the record ends at the latest.
    pub(super) fn deadline(&self) -> Option<Timestamp> {
        self.seen.as_ref().map(|(_, record)| record.deadline())
    }

    /// Replaces the bytes, or returns `false` if they have changed since they were seen. A new
    /// record gets these timeouts.
    pub(super) async fn replace(
        &mut self,
        store: &dyn SessionStore,
        bytes: &[u8],
        timeouts: Timeouts,
    ) -> Result<bool, StoreError> {
        let Some((id, seen)) = &mut self.seen else {
            let policy = LimitPolicy::Refuse;
            return self.create(store, bytes, timeouts, policy).await;
        };

        let (name, text) = entry(store, bytes)?;
        let mut change = Change::new().set(name, text).touch();
        // Otherwise it would count as a lost session, and a late `create` would evict it.
        if let Some(slot) = seen.slots().next().filter(|_| !seen.was_presented()) {
            change = change.promote(slot.hash);
        }

        let change = change.guarded_by(seen.revision());
        match store.apply(*id, &change, Some(seen)).await? {
            ApplyOutcome::Applied { record, .. } => *seen = record,
            ApplyOutcome::Conflict | ApplyOutcome::Absent => return Ok(false),
        }
        Ok(true)
    }

    /// Creates a record. `policy` decides what happens if the subject has one.
    pub(super) async fn create(
        &mut self,
        store: &dyn SessionStore,
        bytes: &[u8],
        timeouts: Timeouts,
        policy: LimitPolicy,
    ) -> Result<bool, StoreError> {
        let ticket = match self.ticket.take() {
            Some(ticket) => ticket,
            None => store.ticket(&self.subject).await?,
        };

        let id = SessionId::generate(store.facts().sharding.shard_of(&self.subject));
        let new = NewRecord::new(SessionSecret::generate().hash(), timeouts.without_renewal())
            .with_entries([entry(store, bytes)?]);
        let only_one = SignInLimit {
            max: NonZeroUsize::MIN,
            policy,
        };

        let outcome = store.sign_in(&ticket, id, &new, Some(only_one)).await?;
        let SignInOutcome::Admitted { record, .. } = outcome else {
            return Ok(false);
        };
        self.seen = Some((id, record));
        Ok(true)
    }
}

fn entry(store: &dyn SessionStore, bytes: &[u8]) -> Result<(EntryName, JsonText), StoreError> {
    let invalid = || StoreError::new(store.facts().name, ErrorKind::Config);
    let name = EntryName::new(ENTRY).map_err(|error| invalid().because(error))?;
    let text = JsonText::encode(&URL_SAFE_NO_PAD.encode(bytes))
        .map_err(|error| invalid().because(error))?;
    Ok((name, text))
}

async fn find(
    store: &dyn SessionStore,
    subject: &Subject,
) -> Result<Option<(SessionId, Record)>, StoreError> {
    // The two sides of a partition can each create one, and so can two stores during a move.
    let listed = store.sessions_of(subject).await?.into_iter();
    let newest = listed.max_by_key(|(id, record)| (record.created_at(), *id));

    // One whose encryption key was removed can be neither read nor changed.
    if let Some((id, record)) = &newest
        && bytes_of(record).is_none()
    {
        store.delete(*id, Remember::Id).await?;
        return Ok(None);
    }
    Ok(newest)
}

fn bytes_of(record: &Record) -> Option<Vec<u8>> {
    let text: &str = serde_json::from_str(record.get(ENTRY)?).ok()?;
    URL_SAFE_NO_PAD.decode(text).ok()
}
