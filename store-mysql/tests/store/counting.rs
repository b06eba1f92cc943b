//! Edits that overlap. The program `multi_primary` uses this module, too.

use futures_util::future::join_all;
use session_core::store::{ApplyOutcome, SessionId, SessionStore as _};
use store_mysql::MySqlStore;
use test_support::sessions::{live, set, visitor};

/// Lets two servers count in the same few sessions, so that their statements overlap in every
/// order. Checks that each edit is applied once.
pub(crate) async fn count_side_by_side(stores: [&MySqlStore; 2]) {
    let ids = join_all((0..8).map(|_| visitor(stores[0]))).await;

    let mut workers = Vec::new();
    for (store, stride) in stores.into_iter().zip([1, 3]) {
        for first in 0..ids.len() {
            let route = ids.iter().cycle().skip(first).step_by(stride).take(16);
            workers.push(async move {
                for id in route {
                    increment(store, *id).await;
                }
            });
        }
    }
    join_all(workers).await;

    for id in ids {
        assert_eq!(live(stores[1], id).await.unwrap().get("n"), Some("32"));
    }
}

async fn increment(store: &MySqlStore, id: SessionId) {
    loop {
        let seen = live(store, id).await.unwrap();
        let count: u32 = seen.get("n").map_or(0, |count| count.parse().unwrap());
        let change = set("n", &(count + 1).to_string()).guarded_by(seen.revision());

        match store.apply(id, &change, Some(&seen)).await.unwrap() {
            ApplyOutcome::Applied { .. } => return,
            ApplyOutcome::Conflict => {}
            ApplyOutcome::Absent => panic!("the session is gone"),
        }
    }
}
