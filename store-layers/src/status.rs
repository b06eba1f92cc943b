//! The status of several stores that are used as one.

use async_trait::async_trait;
use futures_util::future::join_all;
use session_core::store::{Figure, SessionStore, Status, StoreError, StoreStatus};

use crate::cached::{Cached, NEEDS_FEED};
use crate::combined::{CombinedFacts, Stores};
use crate::draining::Draining;
use crate::sharded::Sharded;

/// The status of one store, which is empty if it reports none.
pub(crate) async fn one(store: &dyn SessionStore) -> Result<StoreStatus, StoreError> {
    match store.abilities().status {
        Some(store) => store.status().await,
        None => Ok(StoreStatus::default()),
    }
}

/// Joins the statuses of stores: the highest fullness counts, and all must be ready.
async fn combined(stores: &Stores<'_>, facts: &CombinedFacts) -> Result<StoreStatus, StoreError> {
    // A failure must not cancel the other calls: an `Encrypted` registers its keys in this one.
    let outcomes = join_all(stores.iter().map(|store| one(*store))).await;
    let each = outcomes.into_iter().collect::<Result<Vec<_>, _>>()?;

    let mut combined = StoreStatus::default();
    combined.sessions = each.iter().map(|store| store.sessions).sum();
    combined.fullness = each
        .iter()
        .filter_map(|store| store.fullness)
        .reduce(f64::max);

    let obstacles: Vec<_> = each
        .iter()
        .flat_map(|store| store.obstacles.iter().flatten().cloned())
        .collect();
    // `None` means that a store does not know whether it is ready. Then the whole does not know
    // either, unless another store has an obstacle.
    let all_know = each.iter().all(|store| store.obstacles.is_some());
    combined.obstacles = (all_know || !obstacles.is_empty()).then_some(obstacles);

    combined.is_clock_in_doubt = each.iter().any(|store| store.is_clock_in_doubt);
    combined.warnings = each
        .iter()
        .flat_map(|store| store.warnings.clone())
        .chain(facts.warning())
        .collect();
    combined.figures = each
        .iter()
        .flat_map(|store| store.figures.clone())
        .collect();
    Ok(combined)
}

#[async_trait]
impl<S: SessionStore> Status for Sharded<S> {
    async fn status(&self) -> Result<StoreStatus, StoreError> {
        combined(&self.all(), self.combined_facts()).await
    }
}

#[async_trait]
impl<New: SessionStore, Old: SessionStore> Status for Draining<New, Old> {
    async fn status(&self) -> Result<StoreStatus, StoreError> {
        combined(&self.both(), self.combined_facts()).await
    }
}

/// The state of the source, with the metrics of the cache.
#[async_trait]
impl<S: SessionStore> Status for Cached<S> {
    async fn status(&self) -> Result<StoreStatus, StoreError> {
        let mut status = one(&self.tier.source).await?;
        if self.tier.lacks_feed() {
            status.warnings.push(NEEDS_FEED.to_owned());
        }

        let usage = self.usage();
        let lease = "1 if the cache may serve sessions from memory";
        status.figures.extend([
            Figure::new(
                "session_cache_hits_total",
                "Cache hits: loads served from memory",
                usage.hits,
            ),
            Figure::new(
                "session_cache_misses_total",
                "Cache misses: loads served by the store",
                usage.misses,
            ),
            Figure::new(
                "session_cache_loads_total",
                "Load calls that the cache sent to the store",
                usage.loads,
            ),
            Figure::new(
                "session_cache_copies",
                "Sessions in the cache",
                usage.copies,
            ),
            Figure::new("session_cache_holds_lease", lease, usage.holds_lease.into()),
        ]);
        Ok(status)
    }
}
