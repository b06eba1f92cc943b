//! Metadata: the records that this project keeps in a store beside the sessions, such as an index
//! or a notice.
//!
//! A store knows only records and their subjects. So a piece of metadata is a record with one
//! entry, under a subject that begins with
//! [`RESERVED_PREFIX`](crate::store::record::RESERVED_PREFIX). Nobody has its secret, counts and
//! lists leave it out, and it expires like any other record.
//!
//! The module is for the crates of this project: a function here keeps its signature.

use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::id::SessionId;
use crate::limits::{SignInLimit, Timeouts};
use crate::name::{EntryName, Subject};
use crate::store::record::NewRecord;
use crate::store::{ErrorKind, SessionStore, SignInOutcome, StoreError};
use crate::ticket::Ticket;
use crate::time::Timestamp;
use crate::token::SessionSecret;
use crate::value::JsonText;

/// The subject of the notices that the command `sessions` leaves. They are in plain text, because
/// the command has no encryption key.
pub const NOTICES: &str = "session:staff";

/// The beginning of the subjects of one-time links.
pub(crate) const LINKS: &str = "session:link:";

/// The beginning of the subjects under which attempts are counted, with the version of their
/// format.
pub const ATTEMPTS: &str = "session:attempts:1:";

/// A kind of metadata.
pub trait Metadata: Serialize + DeserializeOwned + Sync {
    /// The name of its entry, a reserved one.
    const ENTRY: &str;
}

/// A piece of metadata in a store.
#[derive(Clone, Debug)]
pub struct Stored<T> {
    /// The id of its record.
    pub id: SessionId,
    /// The time at which it was stored.
    pub created_at: Timestamp,
    /// The time at which it expires.
    pub expires_at: Timestamp,
    /// `None` if it cannot be read, as when its encryption key was removed.
    pub value: Option<T>,
}

/// Returns the metadata under a subject.
///
/// # Errors
///
/// The store's failure.
pub async fn list<T: Metadata>(
    store: &dyn SessionStore,
    subject: &str,
) -> Result<Vec<Stored<T>>, StoreError> {
    let subject = Subject::new(subject).map_err(|error| invalid(store, error))?;
    let records = store.sessions_of(&subject).await?.into_iter();
    let stored = records.map(|(id, record)| Stored {
        id,
        created_at: record.created_at(),
        expires_at: record.expires_at(),
        value: record
            .get(T::ENTRY)
            .and_then(|text| serde_json::from_str(text).ok()),
    });
    Ok(stored.collect())
}

/// Returns a ticket for [`insert`], which also carries the store's time.
///
/// # Errors
///
/// The store's failure.
pub async fn ticket(store: &dyn SessionStore, subject: &str) -> Result<Ticket, StoreError> {
    let subject = Subject::new(subject).map_err(|error| invalid(store, error))?;
    store.ticket(&subject).await
}

/// Keeps metadata under the ticket's subject, for `life`.
///
/// # Errors
///
/// The store's failure.
pub async fn insert<T: Metadata>(
    store: &dyn SessionStore,
    ticket: &Ticket,
    value: &T,
    life: Duration,
) -> Result<(), StoreError> {
    let id = SessionId::generate(store.facts().sharding.shard_of(ticket.subject()));
    if insert_within(store, ticket, id, value, life, None).await? {
        return Ok(());
    }
    Err(overtaken(store))
}

/// As [`insert`], with a new `id` in the subject's shard, and under a limit on its records. Returns
/// `false` if the subject's metadata was removed after the ticket was taken.
pub(crate) async fn insert_within<T: Metadata>(
    store: &dyn SessionStore,
    ticket: &Ticket,
    id: SessionId,
    value: &T,
    life: Duration,
    limit: Option<SignInLimit>,
) -> Result<bool, StoreError> {
    let name = EntryName::new(T::ENTRY).map_err(|error| invalid(store, error))?;
    let text = JsonText::encode(value).map_err(|error| invalid(store, error))?;
    let record = record(life).with_entries([(name, text)]);

    let outcome = store.sign_in(ticket, id, &record, limit).await?;
    Ok(matches!(outcome, SignInOutcome::Admitted { .. }))
}

/// The error of an insert that a removal has overtaken.
pub(crate) fn overtaken(store: &dyn SessionStore) -> StoreError {
    StoreError::new(store.facts().name, ErrorKind::Unavailable)
        .because("the metadata was deleted concurrently during the write")
}

/// A record that no cookie opens, and that lives for `life`.
pub(crate) fn record(life: Duration) -> NewRecord {
    let timeouts = Timeouts::new(life).without_idle().without_renewal();
    NewRecord::new(SessionSecret::generate().hash(), timeouts)
}

fn invalid(
    store: &dyn SessionStore,
    error: impl std::error::Error + Send + Sync + 'static,
) -> StoreError {
    StoreError::new(store.facts().name, ErrorKind::Config).because(error)
}
