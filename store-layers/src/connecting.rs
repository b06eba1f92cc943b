//! A store that is opened while the application already runs.

use std::fmt;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use session_core::store::backoff::Backoff;
use session_core::store::runtime::{Daemon, Home};
use session_core::store::{
    Abilities, ApplyOutcome, Change, ClockSource, CreateOutcome, ErrorKind, Freshness, LoadOutcome,
    NewRecord, PurgeExpired, Record, Remember, Scan, SessionId, SessionStore, SignInLimit,
    SignInOutcome, StoreError, StoreFacts, Subject, Ticket,
};
use session_core::{Clock, SystemClock, Timestamp};
use tokio::time::{sleep, timeout};

use crate::combined;

/// The pauses between attempts.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(5));
/// The timeout of an attempt, longer than the 60 s of an SQL login, whose error names the server.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(65);
/// The longest wait for the application's runtime to begin an attempt.
const HOME_TIMEOUT: Duration = Duration::from_secs(1);

/// Opens another store in the background, and retries until it succeeds. So an application can
/// start while its store is down, and serve what needs no session. Until then, all calls fail with
/// the reason of the last failure. Clones share the store.
///
/// ```
/// use session_core::Sessions;
/// use store_layers::Connecting;
/// # use store_memory::MemoryStore;
/// # async fn connect() -> Result<MemoryStore, session_core::StoreError> { Ok(MemoryStore::new()) }
///
/// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
/// // With `|| RedisStore::connect("redis://sessions.example/")`, for example.
/// let store = Connecting::start("redis", connect);
/// let sessions = Sessions::new(store);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// # })?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// It also retries while the store refuses the password or the configuration, because somebody
/// may correct that. The reason is in the log and in
/// [`Sessions::health`](session_core::Sessions::health). If a mistake should end the program
/// instead, open the store first. Do so for a long migration, too: an attempt has only 65 s.
///
/// Other layers can stand in front of this, or be built in `open`. Until the store is open, its
/// [`StoreFacts`] are [provisional](StoreFacts::is_provisional).
#[doc(alias("lazy", "reconnect"))]
pub struct Connecting<S>(Arc<Shared<S>>, Arc<Daemon>);

struct Shared<S> {
    store: OnceLock<S>,
    /// The properties that hold until the store is open.
    facts: StoreFacts,
    /// The clock in those properties.
    clock: Arc<LateClock>,
    /// The error that calls return until then.
    problem: Mutex<StoreError>,
}

/// The operating system's clock until the store is open, and then the store's. `Sessions` and
/// caches keep the clock that they were built with.
#[derive(Debug, Default)]
struct LateClock(OnceLock<Arc<dyn Clock>>);

impl Clock for LateClock {
    fn now(&self) -> Timestamp {
        self.0.get().map_or_else(|| SystemClock.now(), Clock::now)
    }
}

impl<S: SessionStore> Connecting<S> {
    /// Starts opening a store with `open`. Until it is open, errors name the store `name`: `redis`,
    /// for example.
    pub fn start<F, O>(name: &'static str, open: F) -> Self
    where
        F: Fn() -> O + Send + Sync + 'static,
        O: Future<Output = Result<S, StoreError>> + Send + 'static,
    {
        let clock = Arc::new(LateClock::default());
        let mut facts = StoreFacts::new(name);
        facts.clock = ClockSource::Process(Arc::clone(&clock) as _);
        facts.is_provisional = true;

        let error = StoreError::new(name, ErrorKind::Unavailable);
        let shared = Arc::new(Shared {
            store: OnceLock::new(),
            facts,
            clock,
            problem: Mutex::new(error.because("still connecting")),
        });

        let weak = Arc::downgrade(&shared);
        let open = Arc::new(open);
        let home = Home::default();
        let opening = Daemon::start(move || {
            home.note_caller();
            keep_opening(weak.clone(), Arc::clone(&open), home.clone())
        });

        Self(shared, Arc::new(opening))
    }

    /// Returns the store once it is open.
    #[must_use]
    pub fn opened(&self) -> Option<&S> {
        let store = self.0.store.get();
        if store.is_none() {
            self.1.ensure_running();
        }
        store
    }

    fn store(&self) -> Result<&S, StoreError> {
        self.opened().ok_or_else(|| self.0.problem.lock().clone())
    }
}

/// Tries to open the store until that succeeds, or nobody uses it any more.
async fn keep_opening<S, F, O>(shared: Weak<Shared<S>>, open: Arc<F>, home: Home)
where
    S: SessionStore,
    F: Fn() -> O + Send + Sync + 'static,
    O: Future<Output = Result<S, StoreError>> + Send + 'static,
{
    let mut retries = 0;
    while shared.strong_count() > 0 {
        let open = Arc::clone(&open);
        let attempt = home.run(HOME_TIMEOUT, async move { open().await });
        let opened = timeout(ATTEMPT_TIMEOUT, attempt).await;

        let Some(shared) = shared.upgrade() else {
            return;
        };
        match opened {
            Ok(Some(Ok(store))) => {
                let _ = shared.clock.0.set(store.facts().clock.local());
                let _ = shared.store.set(store);
                return;
            }
            // The application's calls get this error, and they certainly were not applied.
            Ok(Some(Err(error))) => *shared.problem.lock() = error.unchanged(),
            // `open` panicked, or its runtime ended.
            Ok(None) => {
                let error = StoreError::new(shared.facts.name, ErrorKind::Unavailable);
                *shared.problem.lock() = error.because("the connection attempt was interrupted");
            }
            Err(elapsed) => {
                let error = StoreError::new(shared.facts.name, ErrorKind::Unavailable);
                *shared.problem.lock() = error.because(elapsed);
            }
        }

        // Held during the sleep, this would keep the state alive after its last user is gone.
        drop(shared);
        sleep(BACKOFF.delay(retries)).await;
        retries += 1;
    }
}

impl<S> Clone for Connecting<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0), Arc::clone(&self.1))
    }
}

impl<S: fmt::Debug> fmt::Debug for Connecting<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Connecting").field(&self.0.store).finish()
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<S: SessionStore> SessionStore for Connecting<S> {
    fn facts(&self) -> &StoreFacts {
        self.opened().map_or(&self.0.facts, S::facts)
    }

    fn abilities(&self) -> Abilities<'_> {
        if let Some(store) = self.opened() {
            return store.abilities();
        }

        // Work on all sessions must fail, not skip this store or refuse those beside it.
        let mut abilities = Abilities::default();
        abilities.purge = Some(self);
        abilities.scan = Some(self);
        abilities
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        self.store()?.create(id, record).await
    }

    async fn load(&self, id: SessionId, freshness: Freshness) -> Result<LoadOutcome, StoreError> {
        self.store()?.load(id, freshness).await
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        self.store()?.apply(id, change, seen).await
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        self.store()?.delete(id, remember).await
    }

    async fn delete_many(
        &self,
        ids: &[SessionId],
        ended: &mut Vec<SessionId>,
    ) -> Result<(), StoreError> {
        self.store()?.delete_many(ids, ended).await
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        self.store()?.ticket(subject).await
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        self.store()?.sign_in(ticket, id, record, limit).await
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.store()?.sessions_of(subject).await
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        self.store()?.revoke(subject, except).await
    }

    fn load_now(&self, id: SessionId) -> Option<Record> {
        self.opened()?.load_now(id)
    }

    fn apply_now(&self, id: SessionId, change: &Change) -> Option<Record> {
        self.opened()?.apply_now(id, change)
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<S: SessionStore> PurgeExpired for Connecting<S> {
    async fn purge_expired(&self, batch: usize) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let store = self.store()?;
        combined::purge_expired(&[store], batch).await
    }

    async fn keep_alive(&self) {
        if let Some(store) = self.opened() {
            combined::keep_alive(&[store]).await;
        }
    }
}

#[async_trait]
impl<S: SessionStore> Scan for Connecting<S> {
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let store = self.store()?;
        let scan = store.abilities().scan.ok_or_else(|| {
            StoreError::new(store.facts().name, ErrorKind::Config)
                .because("the store does not support listing sessions")
        })?;
        scan.scan(after, limit).await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use session_core::store::Shard;
    use store_memory::MemoryStore;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn it_retries_until_the_store_is_open_or_dropped() {
        let tries = Arc::new(AtomicU32::new(0));
        let connect = |succeeds_at: u32| {
            let tries = Arc::clone(&tries);
            Connecting::start("redis", move || {
                let is_up = tries.fetch_add(1, Ordering::Relaxed) >= succeeds_at;
                async move {
                    let refused = StoreError::new("redis", ErrorKind::Config);
                    let store = is_up.then(MemoryStore::new);
                    store.ok_or_else(|| refused.because("wrong password"))
                }
            })
        };
        let id = SessionId::generate(Shard::random());

        let store = connect(3);
        sleep(Duration::from_millis(1)).await;
        let error = store.load(id, Freshness::Any).await.unwrap_err();
        assert!(error.in_words().ends_with("wrong password"));
        assert_eq!(store.facts().name, "redis");

        sleep(Duration::from_secs(10)).await;
        assert!(store.load(id, Freshness::Any).await.is_ok());
        assert_eq!(store.facts().name, "memory");
        assert!(store.abilities().watch.is_some());

        drop(connect(u32::MAX));
        sleep(Duration::from_secs(10)).await;
        let before = tries.load(Ordering::Relaxed);
        sleep(Duration::from_secs(100)).await;
        assert_eq!(tries.load(Ordering::Relaxed), before);
    }
}
