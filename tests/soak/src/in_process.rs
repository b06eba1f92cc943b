//! Targets whose load runs in this process.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use session_core::StoreError;
use session_core::store::SharedStore;
use store_layers::Draining;
use store_memory::MemoryStore;
use test_intercept::{Intercept, Script};
use tokio::time::{sleep, timeout};

use crate::findings::Findings;
use crate::ledger::Ledger;
use crate::recorded::Recorded;
use crate::servers::{Durability, Kind, Machine, open, prepare};
use crate::target::Plan;
use crate::timeout::CallTimeout;
use crate::worker::{self, Load};

const LIMIT: Duration = Duration::from_secs(5);
/// The share of calls that fail in memory, in thousandths.
const FAILING: u32 = 20;

/// Runs a load on each of two handles to the same sessions, as on two servers, while something
/// happens to them. Then looks at all sessions through `sound`.
///
/// # Errors
///
/// If `sound` does not answer.
pub async fn under_load(
    handles: [SharedStore; 2],
    sound: SharedStore,
    load: Load,
    limit: Duration,
    meanwhile: impl Future<Output = ()>,
) -> Result<Findings, StoreError> {
    let ledger = Arc::new(Mutex::new(Ledger::default()));
    let journal = Ledger::journal(&ledger);
    let recorded = Recorded::new(SharedStore::clone(&sound), Arc::clone(&journal));
    let counters = vec![recorded.create(load.life).await?.token];
    let stop = Arc::new(AtomicBool::new(false));
    let mut workers = Vec::new();
    for (number, store) in (0..).zip(handles) {
        let store = CallTimeout::on(store, limit, limit, Arc::clone(&journal));
        let store = Recorded::new(Arc::new(store), Arc::clone(&journal));
        let load = Load {
            seed: load.seed + number,
            name: format!("worker{number}"),
            counters: counters.clone(),
            ..load.clone()
        };
        workers.push(tokio::spawn(worker::run(store, load, Arc::clone(&stop))));
    }
    meanwhile.await;
    stop.store(true, Ordering::Relaxed);
    for worker in workers {
        worker.await.expect("a worker ends");
    }
    Ledger::audit(&ledger, sound).await?;
    let findings = ledger.lock().findings();
    Ok(findings)
}

fn describe(error: impl std::fmt::Debug) -> String {
    format!("{error:?}")
}

/// One store in memory. Calls fail at random: some before they take effect, some after.
pub(crate) async fn memory(plan: Plan) -> Result<Findings, String> {
    let memory = MemoryStore::new();
    let failing = |seed| -> SharedStore {
        let script = Script::yielding(seed);
        script.fail_thousandths(FAILING);
        Arc::new(Intercept::new(memory.clone(), script))
    };
    let handles = [failing(plan.seed), failing(plan.seed + 1)];
    let sound = Arc::new(memory.clone());
    let load = Load::new(plan.seed);
    let findings = under_load(handles, sound, load, LIMIT, sleep(plan.length)).await;
    findings.map_err(describe)
}

type Move = Draining<SharedStore, SharedStore>;

/// Two servers that move from memory to Redis, and on to Postgres. Sessions live for a sixth of the
/// time, so that each store empties.
pub(crate) async fn draining(plan: Plan) -> Result<Findings, String> {
    let machines =
        [Kind::Redis, Kind::Postgres].map(|kind| Machine::start(kind, Durability::Lossless));
    let urls = machines.each_ref().map(Machine::url);
    prepare(&urls[1]).await.map_err(describe)?;
    let memory: SharedStore = Arc::new(MemoryStore::new());
    let (mut to_redis, mut to_postgres) = (Vec::new(), Vec::new());
    for _ in 0..2 {
        let redis = open(&urls[0], LIMIT).await.map_err(describe)?;
        let postgres = open(&urls[1], LIMIT).await.map_err(describe)?;
        let first = Draining::new(redis, SharedStore::clone(&memory)).map_err(describe)?;
        let second = Draining::new(postgres, Arc::new(first.clone()) as SharedStore);
        to_redis.push(first);
        to_postgres.push(second.map_err(describe)?);
    }
    let step = plan.length / 12;
    let load = Load {
        life: Some(plan.length / 6),
        places: 3,
        ..Load::new(plan.seed)
    };
    let handles = [0, 1].map(|at| Arc::new(to_postgres[at].clone()) as SharedStore);
    let sound = SharedStore::clone(&handles[0]);
    let mut moved = Ok(());
    let moving = async {
        for moves in [&to_redis, &to_postgres] {
            sleep(step).await;
            let emptied = drain(moves, step, plan.length).await;
            moved = std::mem::replace(&mut moved, Ok(())).and(emptied);
        }
    };
    let findings = under_load(handles, sound, load, LIMIT, moving).await;
    moved?;
    findings.map_err(describe)
}

/// Switches one server after the other, and waits until the old store is empty.
async fn drain(moves: &[Move], step: Duration, longest: Duration) -> Result<(), String> {
    for server in moves {
        server.switch();
        sleep(step).await;
    }
    let empties = async {
        while moves[0].left(1).await.map_err(describe)? != Some(0) {
            sleep(Duration::from_millis(50)).await;
        }
        Ok(())
    };
    let emptied = timeout(longest + LIMIT, empties).await;
    emptied.unwrap_or_else(|_| Err("the old store does not empty".to_owned()))
}
