//! The keys of a provider, which can change at any time.

use std::fmt;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use session_core::Timestamp;
use session_core::store::runtime::{Home, Spawner};
use tokio::sync::watch;

use crate::error::InvalidKey;
use crate::key::{VerifyingKey, read_set};

/// The shortest time between two fetches, which anyone can cause with a forged token.
pub(super) const FETCH_INTERVAL: Duration = Duration::from_secs(10);

/// The timeout of a fetch. The provider is waiting for our response meanwhile.
const TIMEOUT: Duration = Duration::from_secs(3);

type Document = Pin<Box<dyn Future<Output = Result<String, String>> + Send>>;
type Fetch = Arc<dyn Fn() -> Document + Send + Sync>;

/// Clones share everything.
#[derive(Clone)]
pub(super) struct Keys(Arc<Mutex<State>>);

struct State {
    current: Arc<[VerifyingKey]>,
    fetch: Option<Fetch>,
    /// The start of the latest fetch, and a channel that closes when it is over.
    latest: Option<(Timestamp, watch::Receiver<()>)>,
    /// Chooses the runtime for the task that waits for a fetch.
    spawner: Spawner,
    /// The application's runtime, on which its `fetch` runs.
    home: Home,
}

impl Keys {
    pub(super) fn new(keys: Vec<VerifyingKey>) -> Self {
        Self(Arc::new(Mutex::new(State {
            current: keys.into(),
            fetch: None,
            latest: None,
            spawner: Spawner::default(),
            home: Home::default(),
        })))
    }

    pub(super) fn current(&self) -> Arc<[VerifyingKey]> {
        Arc::clone(&self.state().current)
    }

    pub(super) fn replace(&self, document: &str) -> Result<(), InvalidKey> {
        let keys = read_set(document)?;
        if keys.is_empty() {
            return Err(InvalidKey::Empty);
        }

        self.state().current = keys.into();
        Ok(())
    }

    pub(super) fn fetch_with(&self, fetch: Fetch) {
        self.state().fetch = Some(fetch);
    }

    /// Starts a fetch unless one began recently, and waits until that one is over.
    pub(super) async fn fetch(&self, issuer: &Arc<str>, now: Timestamp) {
        if let Some(mut over) = self.start_fetch(issuer, now) {
            let _ = over.changed().await;
        }
    }

    /// Returns the channel of the new or recent fetch; `None` if the application gave no `fetch`.
    fn start_fetch(&self, issuer: &Arc<str>, now: Timestamp) -> Option<watch::Receiver<()>> {
        let mut state = self.state();
        let fetch = state.fetch.clone()?;

        // Compare in both directions: a clock that was set back must not delay the next fetch.
        if let Some((began, over)) = &state.latest
            && now.since(*began).max(began.since(now)) < FETCH_INTERVAL
        {
            return Some(over.clone());
        }

        let (running, over) = watch::channel(());
        state.latest = Some((now, over.clone()));
        let runtime = state.spawner.runtime();
        let home = state.home.clone();
        home.note_caller();
        drop(state);

        // Fetch on a task of its own. Otherwise a client that disconnects would cancel the only
        // fetch of this interval.
        let keys = self.clone();
        let issuer = Arc::clone(issuer);
        runtime.spawn(async move {
            // If the application's runtime has not begun after a third of the time, this task
            // fetches.
            let fetching = home.run(TIMEOUT / 3, async move { fetch().await });
            let document = match tokio::time::timeout(TIMEOUT, fetching).await {
                Ok(Some(document)) => document,
                Ok(None) => Err("the key set request was interrupted".to_owned()),
                Err(_) => Err(format!("timed out after {TIMEOUT:?}")),
            };

            let replace = |text: String| keys.replace(&text).map_err(|error| error.to_string());
            if let Err(error) = document.and_then(replace) {
                tracing::warn!(%issuer, ?error, "failed to fetch the identity provider's keys");
            }
            drop(running);
        });
        Some(over)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.current().fmt(f)
    }
}
