//! The detection of a mistake that users see as random sign-outs: an application has several stores
//! where it should have one.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use session_core::store::{LoadOutcome, SessionId};

use crate::table::stripes::Stripes;

/// The stores of this process, the newest last.
static STORES: Mutex<Vec<Weak<Stripes>>> = Mutex::new(Vec::new());

/// True while the process has several stores and the warning has not been logged yet.
static IS_SUSPICIOUS: AtomicBool = AtomicBool::new(false);

/// The largest number of stores that are looked at: more than an application has workers.
const MAX_STORES: usize = 64;

/// Registers a new store.
pub(crate) fn register(store: &Arc<Stripes>) {
    let mut stores = STORES.lock();
    stores.retain(|store| store.strong_count() > 0);
    if stores.len() == MAX_STORES {
        stores.remove(0);
    }
    stores.push(Arc::downgrade(store));

    // Only the second store arms the warning, so that further ones do not repeat it.
    if stores.len() == 2 {
        IS_SUSPICIOUS.store(true, Ordering::Relaxed);
    }
}

/// Logs, once for a set of stores, that a session which is not in `store` is in another one.
/// Usually a client has brought the cookie of one store to the other. Draining one memory store
/// into another causes it, too.
///
/// Reserved records do not count. Some have the same id in every store, such as the record of a
/// used logout token.
pub(crate) fn warn_if_elsewhere(id: SessionId, store: &Arc<Stripes>) {
    if !IS_SUSPICIOUS.load(Ordering::Relaxed) {
        return;
    }

    let has_session = |other: &Weak<Stripes>| {
        other.upgrade().is_some_and(|other| {
            let loaded = other.read(id.shard(), |stripe, now| stripe.load(id, now));
            let is_session = matches!(loaded, LoadOutcome::Live(record) if !record.is_reserved());
            is_session && !Arc::ptr_eq(&other, store)
        })
    };

    if STORES.lock().iter().any(has_session) && IS_SUSPICIOUS.swap(false, Ordering::Relaxed) {
        tracing::warn!(
            "this process has more than one MemoryStore, so users are signed out at random: \
             create one store and clone it. In actix-web, create it before `HttpServer::new`, \
             whose closure runs once per worker"
        );
    }
}
