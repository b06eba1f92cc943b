//! Calls that outlast their timeout are cancelled and reported.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use session_core::store::SharedStore;
use session_core::store::{Applied, ErrorKind, SessionStore, StoreError};
use test_intercept::{Intercept, Interceptor, Verb};

use crate::event::{Event, Journal};

/// Cancels each call that does not end within its timeout and some grace for a busy machine, and
/// reports it as hung.
pub struct CallTimeout {
    limit: Duration,
    journal: Journal,
    in_doubt: AtomicU64,
}

impl CallTimeout {
    /// Puts a timeout in front of `store`.
    #[must_use]
    pub fn on(
        store: SharedStore,
        limit: Duration,
        grace: Duration,
        journal: Journal,
    ) -> Intercept<SharedStore, Self> {
        let limit = Self {
            limit: limit + grace,
            journal,
            in_doubt: AtomicU64::new(0),
        };
        Intercept::new(store, limit)
    }

    /// The number of calls whose outcome is unknown.
    #[must_use]
    pub fn in_doubt(&self) -> u64 {
        self.in_doubt.load(Ordering::Relaxed)
    }
}

impl std::fmt::Debug for CallTimeout {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("TimeLimit").field(&self.limit).finish()
    }
}

#[async_trait]
impl<S: SessionStore> Interceptor<S> for CallTimeout {
    async fn around<T, C>(&self, verb: Verb, call: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        let Ok(answer) = tokio::time::timeout(self.limit, call).await else {
            let operation = format!("{verb:?}");
            (self.journal)(Event::Hung { operation });
            return Err(StoreError::new("soak", ErrorKind::Unavailable).unknown());
        };
        if matches!(&answer, Err(error) if error.applied() == Applied::Unknown) {
            self.in_doubt.fetch_add(1, Ordering::Relaxed);
        }
        answer
    }
}
