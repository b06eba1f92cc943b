//! The health of an application's sessions, for probes and people.

use std::fmt;
use std::time::Duration;

use futures_util::future::join3;

use super::outage::{Operation, OutageReport};
use crate::id::{SessionId, Shard};
use crate::session::sessions::Sessions;
use crate::store::{ErrorKind, StoreError, StoreStatus};

/// The timeout of the store's calls in a health check.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The share of a store's capacity above which it is reported as nearly full.
const NEARLY_FULL: f64 = 0.8;

/// The share of a store's capacity below which a new visitor's session certainly fits.
const HAS_SPACE: f64 = 0.75;

/// The health of an application's sessions on this server: [`Sessions::health`]. Its `Display` form
/// is `ready` or `not ready`, then a line for each problem. It contains no secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Health {
    /// `true` if this server can serve requests that use a session. It may still have problems: a
    /// store that is full refuses new sessions, and serves the others.
    pub is_ready: bool,
    /// Descriptions of the problems.
    pub problems: Vec<String>,
}

impl fmt::Display for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = if self.is_ready { "ready" } else { "not ready" };
        writeln!(f, "{state}")?;
        self.problems
            .iter()
            .try_for_each(|problem| writeln!(f, "{problem}"))
    }
}

impl Sessions {
    /// Checks whether this server can serve requests that use a session, and if not, why. Takes at
    /// most four seconds.
    ///
    /// The adapters' handler `healthz` tells anybody the first, and the command `sessions health`
    /// tells operators both.
    ///
    /// ```
    /// # use session_core::Sessions;
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
    /// let health = Sessions::new(store_memory::MemoryStore::new()).health().await;
    /// assert!(health.is_ready);
    /// assert_eq!(health.to_string(), "ready\n");
    /// # });
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[doc(alias = "readiness", alias = "health check")]
    pub async fn health(&self) -> Health {
        match self.check_readiness().await {
            Ok(status) => Health {
                is_ready: true,
                problems: self.problems_while_ready(status),
            },
            Err(problems) => Health {
                is_ready: false,
                problems,
            },
        }
    }

    /// Returns the status of a store that can be used, or the reasons why it cannot.
    async fn check_readiness(&self) -> Result<StoreStatus, Vec<String>> {
        let unreachable = |error: StoreError| {
            let error = self.shared.outages.overload.explain(error);

            // On a server that receives only probes, nothing else would report the outage.
            let report = self
                .shared
                .outages
                .failed(Operation::Read, &error, || self.now());
            report.into_iter().for_each(OutageReport::write);
            vec![error.in_words()]
        };

        let status = self.status().await.map_err(unreachable)?;
        if let Some(obstacles) = &status.obstacles
            && !obstacles.is_empty()
        {
            return Err(obstacles.clone());
        }

        let probe = async {
            // A store that does not know whether it is ready is asked for a session. None has this
            // id, but the store must respond to say so.
            if status.obstacles.is_none() {
                let nobody = SessionId::generate(Shard::random());
                with_timeout(self.load_unchecked(nobody), self).await?;
            }
            Ok::<_, StoreError>(())
        };
        let keys = with_timeout(self.check_encryption(), self);

        // Only the probe's result counts here: `require_key` reports a missing key. `Uncertain`
        // means that only a part of the store does not respond.
        if let (Err(error), ..) = join3(probe, keys, self.sync_clock()).await
            && error.kind() != ErrorKind::Uncertain
        {
            return Err(unreachable(error));
        }

        self.require_key().map_err(|error| vec![error.in_words()])?;
        Ok(status)
    }

    fn problems_while_ready(&self, status: StoreStatus) -> Vec<String> {
        // Without this, a store that was full would be reported as full until the next new visitor
        // arrives.
        if status.fullness.is_some_and(|fullness| fullness < HAS_SPACE) {
            let report = self.shared.outages.has_space(|| self.now());
            report.into_iter().for_each(OutageReport::write);
        }

        let fullness = status.fullness.filter(|fullness| *fullness > NEARLY_FULL);
        let nearly_full = fullness.map(|fullness| {
            let percent = fullness * 100.0;
            format!(
                "the store is {percent:.0}% full: above 80%, new anonymous sessions are rejected"
            )
        });

        self.shared
            .outages
            .problems()
            .chain(nearly_full)
            .chain(status.warnings)
            .chain(self.shared.clock.problem())
            .collect()
    }

    /// Returns what the store reports about itself, or an empty status if it cannot report.
    pub(crate) async fn status(&self) -> Result<StoreStatus, StoreError> {
        match self.store().abilities().status {
            Some(store) => with_timeout(store.status(), self).await,
            None => Ok(StoreStatus::default()),
        }
    }
}

/// Applies the timeout to a call that is made for a probe or for metrics.
pub(crate) async fn with_timeout<T>(
    call: impl Future<Output = Result<T, StoreError>>,
    sessions: &Sessions,
) -> Result<T, StoreError> {
    let late = |_| {
        let error = StoreError::new(sessions.store().facts().name, ErrorKind::Unavailable);
        error.because("timed out: no reply within 2 s")
    };
    tokio::time::timeout(TIMEOUT, call).await.map_err(late)?
}
