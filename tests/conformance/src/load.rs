//! Load on the database, under which its nodes fall behind each other. On an idle one, a write
//! usually reaches the other nodes before the next read does.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use futures_util::future::{BoxFuture, join_all};
use session_core::store::{NewRecord, Remember, SharedStore};
use tokio::task::yield_now;

use crate::case::Case;
use crate::context::{Context, fresh_id};
use crate::sample::{json_of, name, new_record};
use crate::suite::Outcome;

/// One round of the author's load, on the node at an address.
pub(crate) type Work = Arc<dyn Fn(String) -> BoxFuture<'static, ()> + Send + Sync>;

/// The least number of rounds of load that a case runs beside.
const ROUNDS: usize = 4;

const HINT: &str = "The database was under load. Does each read wait until its node has every \
                    commit of the others, and does the lock hold on all nodes?";

/// Repeats a case while the database is under load, until it fails or has seen enough of that.
pub(crate) async fn run_under_load(case: &Case, given: Context) -> Outcome {
    let rounds = AtomicUsize::new(0);
    let is_over = AtomicBool::new(false);

    let loading = async {
        let large = new_record().with_entries([(name("load"), json_of(256 << 10))]);
        while !is_over.load(Ordering::SeqCst) {
            let store = given.handle(rounds.load(Ordering::SeqCst));
            tokio::join!(own_round(&store, &large), authors_round(&given));
            rounds.fetch_add(1, Ordering::SeqCst);
            yield_now().await;
        }
    };

    let repeating = async {
        loop {
            let outcome = (case.run)(given.clone()).await;
            if outcome != Outcome::Passed || rounds.load(Ordering::SeqCst) >= ROUNDS {
                is_over.store(true, Ordering::SeqCst);
                return outcome;
            }
            yield_now().await;
        }
    };

    match tokio::join!(loading, repeating) {
        ((), Outcome::Failed(why)) => Outcome::Failed(format!("{why}\n{HINT}")),
        ((), outcome) => outcome,
    }
}

/// Writes and deletes a few large sessions. Other cases judge whether that works.
async fn own_round(store: &SharedStore, large: &NewRecord) {
    let write = async |id| {
        let _ = store.create(id, large).await;
        let _ = store.delete(id, Remember::Id).await;
    };
    join_all((0..4).map(|_| write(fresh_id()))).await;
}

async fn authors_round(given: &Context) {
    if let Some(work) = &given.work {
        work(given.backend().address().await.to_owned()).await;
    }
}
