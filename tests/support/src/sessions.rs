//! Sessions and changes for the tests in the stores' own crates.

use std::assert_matches;
use std::fmt::Debug;
use std::num::NonZeroUsize;
use std::time::Duration;

use session_core::store::record::{EntryName, Renewal, SecretHash, SessionSecret};
use session_core::store::{
    Applied, ApplyOutcome, Change, CreateOutcome, ErrorKind, Freshness, LoadOutcome, NewRecord,
    Record, SessionId, SessionStore, Shard, SignInLimit, SignInOutcome, StoreError, Subject,
};
use session_core::{JsonText, LimitPolicy, Timeouts};

/// A random id in a random shard.
pub fn fresh_id() -> SessionId {
    SessionId::generate(Shard::random())
}

/// A subject that no other test uses.
pub fn fresh_subject() -> Subject {
    Subject::new(format!("subject-{}", fresh_id())).unwrap()
}

/// The hash of a random secret.
pub fn fresh_secret() -> SecretHash {
    SessionSecret::generate().hash()
}

/// An empty record with the default timeouts.
pub fn new_record() -> NewRecord {
    NewRecord::new(fresh_secret(), Timeouts::default())
}

/// An empty record with this idle timeout.
pub fn record_with_idle(idle: Duration) -> NewRecord {
    NewRecord::new(fresh_secret(), Timeouts::default().with_idle(idle))
}

/// A JSON string of so many letters.
pub fn letters(length: usize) -> String {
    format!("\"{}\"", "x".repeat(length))
}

/// Parses the name and the value of an entry.
pub fn entry(name: &str, json: &str) -> (EntryName, JsonText) {
    let name = EntryName::new(name).unwrap();
    (name, JsonText::parse(json).unwrap())
}

/// A change that sets one entry.
pub fn set(name: &str, json: &str) -> Change {
    let (name, json) = entry(name, json);
    Change::new().set(name, json)
}

/// A change that only records a use.
pub fn touch() -> Change {
    Change::new().touch()
}

/// An explicit renewal.
pub fn renew(replaces: SecretHash) -> Change {
    Change::new().renew(Renewal {
        issue: fresh_secret(),
        replaces,
        soft: false,
    })
}

/// A limit that ends the oldest sessions beyond `max`, or no limit for zero.
pub fn end_oldest(max: usize) -> Option<SignInLimit> {
    let policy = LimitPolicy::EndOldest;
    NonZeroUsize::new(max).map(|max| SignInLimit { max, policy })
}

/// A new session without a user.
pub async fn visitor(store: &dyn SessionStore) -> SessionId {
    create(store, &new_record()).await.0
}

/// As [`visitor`], for a store that may fail.
pub async fn try_visitor(store: &dyn SessionStore) -> Result<SessionId, StoreError> {
    let id = fresh_id();
    let outcome = store.create(id, &new_record()).await?;
    assert_matches!(outcome, CreateOutcome::Created(_), "{id} exists");
    Ok(id)
}

/// Stores a record under a fresh id.
pub async fn create(store: &dyn SessionStore, new: &NewRecord) -> (SessionId, Record) {
    let id = fresh_id();
    match store.create(id, new).await.unwrap() {
        CreateOutcome::Created(record) => (id, record),
        CreateOutcome::Exists => panic!("{id} exists"),
    }
}

/// A new session of `subject`.
pub async fn user(store: &dyn SessionStore, subject: &Subject) -> SessionId {
    sign_in(store, subject, &new_record(), None).await
}

/// A sign-in that must be admitted.
pub async fn sign_in(
    store: &dyn SessionStore,
    subject: &Subject,
    new: &NewRecord,
    limit: Option<SignInLimit>,
) -> SessionId {
    let ticket = store.ticket(subject).await.unwrap();
    let id = SessionId::generate(store.facts().sharding.shard_of(subject));
    match store.sign_in(&ticket, id, new, limit).await.unwrap() {
        SignInOutcome::Admitted { .. } => id,
        other => panic!("{other:?}"),
    }
}

/// Loads a record from the source, if its session is live.
pub async fn live(store: &dyn SessionStore, id: SessionId) -> Option<Record> {
    match store.load(id, Freshness::Source).await.unwrap() {
        LoadOutcome::Live(record) => Some(record),
        LoadOutcome::Ended(_) | LoadOutcome::Absent => None,
    }
}

/// The kind of error with which a load fails.
pub async fn load_error(store: &dyn SessionStore, id: SessionId) -> ErrorKind {
    store.load(id, Freshness::Source).await.unwrap_err().kind()
}

/// Sets an entry, starting from what is stored, and returns whether the session was live.
pub async fn write(
    store: &dyn SessionStore,
    id: SessionId,
    name: &str,
    json: &str,
) -> Result<bool, StoreError> {
    let applied = store.apply(id, &set(name, json), None).await?;
    Ok(matches!(applied, ApplyOutcome::Applied { .. }))
}

/// The record after a change that must have been applied.
#[track_caller]
pub fn applied(outcome: Result<ApplyOutcome, StoreError>) -> Record {
    match outcome {
        Ok(ApplyOutcome::Applied { record, .. }) => record,
        other => panic!("{other:?}"),
    }
}

/// Checks that a call failed in this way, and says that it did nothing.
#[track_caller]
pub fn assert_refused(outcome: Result<impl Debug, StoreError>, kind: ErrorKind) {
    let error = outcome.unwrap_err();
    let verdict = (error.kind(), error.applied());
    assert_eq!(verdict, (kind, Applied::No), "{error:?}");
}
