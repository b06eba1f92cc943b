//! A cache serves nothing that ended longer ago than its bound, holds nothing that was overtaken,
//! and reports absence only from its source.

mod bound;
mod changes;
mod copies;
mod lifecycle;
mod races;
mod sharing;
mod source;

use std::time::Duration;

use session_core::store::record::{EntryName, SessionSecret};
use session_core::store::{
    Change, CreateOutcome, Freshness, LoadOutcome, NewRecord, Record, SessionId, SessionStore,
    Shard,
};
use session_core::{JsonText, ManualClock, Timeouts};
use store_layers::{Cached, CachedBuilder};

use self::source::Source;

const BOUND: Duration = Duration::from_secs(10);
const HOUR: Duration = Duration::from_hours(1);

/// A source, and a cache in front of it whose copies grow old, by a clock that stands still.
fn cached() -> (Source, Cached<Source>) {
    cached_by(|builder| builder)
}

fn cached_by(
    set_up: impl FnOnce(CachedBuilder<Source>) -> CachedBuilder<Source>,
) -> (Source, Cached<Source>) {
    let clock = ManualClock::default();
    let source = source::source(clock.clone());
    let builder = Cached::builder(source.clone(), BOUND);
    let cache = set_up(builder.max_age(HOUR)).start().unwrap();
    (source, cache)
}

/// Like [`cached`], once the cache holds its lease and the copy of a session.
async fn with_copy() -> (Source, Cached<Source>, SessionId) {
    let (source, cache) = cached();
    let id = create(&cache).await;
    leased(&cache).await;
    (source, cache, id)
}

/// Waits until the cache holds its lease: a moment.
async fn leased(cache: &Cached<Source>) {
    for _ in 0..100 {
        if cache.usage().holds_lease {
            return;
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    panic!("no lease");
}

/// Waits until everything published so far has been delivered.
async fn feed_delivered() {
    tokio::time::sleep(Duration::from_millis(1)).await;
}

fn new_record() -> NewRecord {
    NewRecord::new(SessionSecret::generate().hash(), Timeouts::default())
}

fn set(name: &str, json: &str) -> Change {
    let name = EntryName::new(name).unwrap();
    Change::new().set(name, JsonText::parse(json).unwrap())
}

pub(crate) async fn create(store: &impl SessionStore) -> SessionId {
    create_of(store, &new_record()).await
}

async fn create_of(store: &impl SessionStore, record: &NewRecord) -> SessionId {
    let id = SessionId::generate(Shard::random());
    match store.create(id, record).await.unwrap() {
        CreateOutcome::Created(_) => id,
        CreateOutcome::Exists => panic!("a random id was taken"),
    }
}

async fn any(store: &impl SessionStore, id: SessionId) -> Option<Record> {
    load(store, id, Freshness::Any).await
}

async fn load(store: &impl SessionStore, id: SessionId, freshness: Freshness) -> Option<Record> {
    match store.load(id, freshness).await.unwrap() {
        LoadOutcome::Live(record) => Some(record),
        LoadOutcome::Ended(_) | LoadOutcome::Absent => None,
    }
}
