//! Sessions and changes for the tests in the stores' own crates.

use std::fmt::Debug;
use std::num::NonZeroUsize;
use std::time::Duration;

use session_core::store::record::{EntryName, Renewal, SecretHash, SessionSecret};
use session_core::store::{
    Applied, ApplyOutcome, Change, CreateOutcome, ErrorKind, Freshness, LoadOutcome, NewRecord,
    Record, SessionId, SessionStore, Shard, SignInLimit, SignInOutcome, StoreError, Subject,
};
use session_core::{JsonText, LimitPolicy, Timeouts};

pub(crate) fn fresh_id() -> SessionId {
    SessionId::generate(Shard::random())
}

pub(crate) fn fresh_subject() -> Subject {
    Subject::new(format!("subject-{}", fresh_id())).unwrap()
}

pub(crate) fn fresh_secret() -> SecretHash {
    SessionSecret::generate().hash()
}

pub(crate) fn new_record() -> NewRecord {
    NewRecord::new(fresh_secret(), Timeouts::default())
}

pub(crate) fn record_with_idle(idle: Duration) -> NewRecord {
    NewRecord::new(fresh_secret(), Timeouts::default().with_idle(idle))
}

/// A JSON string of so many letters.
pub(crate) fn letters(length: usize) -> String {
    format!("\"{}\"", "x".repeat(length))
}

pub(crate) fn entry(name: &str, json: &str) -> (EntryName, JsonText) {
    let name = EntryName::new(name).unwrap();
    (name, JsonText::parse(json).unwrap())
}

pub(crate) fn set(name: &str, json: &str) -> Change {
    let (name, json) = entry(name, json);
    Change::new().set(name, json)
}

pub(crate) fn touch() -> Change {
    Change::new().touch()
}

/// An explicit renewal.
pub(crate) fn renew(replaces: SecretHash) -> Change {
    Change::new().renew(Renewal {
        issue: fresh_secret(),
        replaces,
        soft: false,
    })
}

pub(crate) fn end_oldest(max: usize) -> Option<SignInLimit> {
    let policy = LimitPolicy::EndOldest;
    NonZeroUsize::new(max).map(|max| SignInLimit { max, policy })
}

/// A new session without a user.
pub(crate) async fn visitor(store: &dyn SessionStore) -> SessionId {
    create(store, &new_record()).await.0
}

pub(crate) async fn try_visitor(store: &dyn SessionStore) -> Result<SessionId, StoreError> {
    let id = fresh_id();
    let outcome = store.create(id, &new_record()).await?;
    assert!(matches!(outcome, CreateOutcome::Created(_)), "{id} exists");
    Ok(id)
}

pub(crate) async fn create(store: &dyn SessionStore, new: &NewRecord) -> (SessionId, Record) {
    let id = fresh_id();
    match store.create(id, new).await.unwrap() {
        CreateOutcome::Created(record) => (id, record),
        CreateOutcome::Exists => panic!("{id} exists"),
    }
}

/// A new session of `subject`.
pub(crate) async fn user(store: &dyn SessionStore, subject: &Subject) -> SessionId {
    sign_in(store, subject, &new_record(), None).await
}

pub(crate) async fn sign_in(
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

pub(crate) async fn live(store: &dyn SessionStore, id: SessionId) -> Option<Record> {
    match store.load(id, Freshness::Source).await.unwrap() {
        LoadOutcome::Live(record) => Some(record),
        LoadOutcome::Ended(_) | LoadOutcome::Absent => None,
    }
}

/// The kind of error with which a load fails.
pub(crate) async fn load_error(store: &dyn SessionStore, id: SessionId) -> ErrorKind {
    store.load(id, Freshness::Source).await.unwrap_err().kind()
}

/// Sets an entry, starting from what is stored, and returns whether the session was live.
pub(crate) async fn write(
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
pub(crate) fn applied(outcome: Result<ApplyOutcome, StoreError>) -> Record {
    match outcome {
        Ok(ApplyOutcome::Applied { record, .. }) => record,
        other => panic!("{other:?}"),
    }
}

/// Checks that a call failed in this way, and says that it did nothing.
#[track_caller]
pub(crate) fn assert_refused(outcome: Result<impl Debug, StoreError>, kind: ErrorKind) {
    let error = outcome.unwrap_err();
    let verdict = (error.kind(), error.applied());
    assert_eq!(verdict, (kind, Applied::No), "{error:?}");
}
