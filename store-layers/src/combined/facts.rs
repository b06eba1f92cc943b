//! The properties of several stores together.

use session_core::store::{ClockSource, ErrorKind, Sharding, StoreError, StoreFacts};

const SHARDINGS_DIFFER: &str = "the stores have different sharding settings";

/// The weakest consistency, the smallest bounds, and a server's clock if a store reads one. The
/// name of the first store stays.
#[derive(Clone)]
pub(crate) struct CombinedFacts {
    pub(crate) facts: StoreFacts,
    /// `true` if stores that were opened after the layer was built have different shardings.
    pub(crate) shardings_differ: bool,
    /// `false` if the shardings differ, or no store is open yet.
    pub(crate) knows_sharding: bool,
}

impl CombinedFacts {
    /// Combines the properties of a layer that is being built. Errors have `name`.
    pub(crate) fn new(name: &'static str, stores: &[&StoreFacts]) -> Result<Self, StoreError> {
        let config = |why: &str| StoreError::new(name, ErrorKind::Config).because(why);
        let combined = combine(stores).ok_or_else(|| config("at least one store is required"))?;
        if combined.shardings_differ {
            return Err(config(SHARDINGS_DIFFER));
        }
        Ok(combined)
    }

    /// Combines the properties again, after a store was opened.
    pub(crate) fn updated(&self, stores: &[&StoreFacts]) -> Self {
        let mut combined = combine(stores).unwrap_or_else(|| self.clone());

        // It is too late to refuse the stores, so those that were open from the start go on.
        if combined.shardings_differ {
            combined.facts.sharding = self.facts.sharding.clone();
        }
        combined
    }

    /// Warns of stores that the layer would have refused if they had been open.
    pub(crate) fn warning(&self) -> Option<String> {
        self.shardings_differ.then(|| {
            format!("{SHARDINGS_DIFFER}, so some stores will reject sign-ins or one-time links")
        })
    }
}

/// Returns `None` if there is no store. If the shardings differ, the result has the default one.
fn combine(stores: &[&StoreFacts]) -> Option<CombinedFacts> {
    let (first, rest) = stores.split_first()?;
    let mut combined = (*first).clone();

    for facts in rest {
        // A weaker consistency compares as greater.
        combined.consistency = combined.consistency.max(facts.consistency);
        if let ClockSource::Process(_) = combined.clock {
            combined.clock = facts.clock.clone();
        }

        let bounds = &mut combined.bounds;
        let others = &facts.bounds;
        bounds.value_bytes = bounds.value_bytes.min(others.value_bytes);
        bounds.session_bytes = bounds.session_bytes.min(others.session_bytes);
        bounds.entries = bounds.entries.min(others.entries);

        combined.ticket_life = combined.ticket_life.min(facts.ticket_life);
        combined.time_limit = combined.time_limit.max(facts.time_limit);
        combined.copies = combined.copies.max(facts.copies);
        combined.is_provisional |= facts.is_provisional;
        if combined.has_unkeyed_aliases.is_none() {
            combined.has_unkeyed_aliases = facts.has_unkeyed_aliases.clone();
            combined.has_hidden_users = facts.has_hidden_users.clone();
        }
    }

    let sharding = common_sharding(stores);
    let shardings_differ = sharding.is_none();
    combined.sharding = sharding.unwrap_or_default();
    Some(CombinedFacts {
        facts: combined,
        shardings_differ,
        knows_sharding: !shardings_differ && stores.iter().any(|facts| knows_sharding(facts)),
    })
}

/// Returns the sharding of the stores that are open; `None` if they disagree.
fn common_sharding(stores: &[&StoreFacts]) -> Option<Sharding> {
    let mut known = stores
        .iter()
        .filter(|facts| knows_sharding(facts))
        .map(|facts| &facts.sharding);
    let first = known.clone().next().cloned().unwrap_or_default();

    let agree = known.all(|sharding| *sharding == first);
    agree.then_some(first)
}

/// Returns `false` if the sharding may only be the default of a store that is not open.
const fn knows_sharding(facts: &StoreFacts) -> bool {
    !facts.is_provisional || facts.sharding.is_keyed()
}
