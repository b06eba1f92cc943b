//! One run on one server.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use parking_lot::Mutex;
use session_core::store::SharedStore;
use store_postgres::sqlx::{Connection as _, Executor as _, PgConnection};
use tokio::time::{sleep, timeout};

use crate::findings::{Finding, Findings};
use crate::ledger::Ledger;
use crate::recorded::{Recorded, now};
use crate::servers::Proxy;
use crate::servers::fault::Fault;
use crate::servers::machine::{Durability, Kind, Machine, open, prepare};
use crate::servers::worker::{Settings, Worker};
use crate::target::Plan;

/// The timeout of a call to a store.
pub(crate) const LIMIT: Duration = Duration::from_secs(1);
/// The time that a busy machine may add before a call counts as hung.
pub(crate) const GRACE: Duration = Duration::from_secs(4);
/// The time within which a store must work again.
pub(crate) const RECOVERY: Duration = Duration::from_secs(30);

/// The report of a run.
#[derive(Clone, Debug)]
pub struct Report {
    /// The data that the server keeps in a crash.
    pub durability: Durability,
    /// The violations.
    pub findings: Findings,
    /// The number of faults of each kind.
    pub faults: BTreeMap<&'static str, usize>,
}

impl Report {
    /// Returns true if nothing is broken, but by a server that itself lost what it had
    /// acknowledged; then the ledger must have seen it.
    #[must_use]
    pub fn is_good(&self) -> bool {
        let findings = &self.findings;
        let damage = findings.count(Finding::Lost) + findings.count(Finding::Revived);
        match self.durability {
            Durability::Lossless => findings.broken.is_empty(),
            Durability::Lossy => damage > 0 && damage == findings.broken.len(),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "  {:?}", self.durability)?;
        writeln!(f, "  faults: {:?}", self.faults)?;
        write!(f, "  {}", self.findings)
    }
}

/// Runs a load on a server of this kind. `program` is `soak`, for the workers.
///
/// # Errors
///
/// If a worker dies, or a store does not work again after the last fault.
pub async fn run(
    kind: Kind,
    durability: Durability,
    plan: Plan,
    program: &Path,
) -> Result<Report, String> {
    let mut machine = Machine::start(kind, durability);
    let describe = |error: session_core::StoreError| format!("{error}: {:?}", error_source(&error));
    prepare(&machine.url()).await.map_err(describe)?;
    if let Machine::Postgres(server) = &machine {
        checkpoint(&server.url()).await?;
    }
    let ledger = Arc::new(Mutex::new(Ledger::default()));
    let store = open(&machine.url(), LIMIT).await.map_err(describe)?;
    let counters = counters(SharedStore::clone(&store), &ledger).await?;
    let proxies = [
        Proxy::start(machine.port()).await,
        Proxy::start(machine.port()).await,
    ];
    let mut workers = Vec::new();
    for (number, proxy) in proxies.iter().enumerate() {
        let settings = Settings {
            url: machine.url_at(proxy.port()),
            seed: plan
                .seed
                .wrapping_add(u64::try_from(number).unwrap_or(0) + 1),
            name: format!("worker{number}"),
            counters: counters.clone(),
        };
        workers.push(Worker::start(program, &settings, &ledger).await?);
    }
    let faults = inject_faults(plan, durability, &mut machine, &proxies).await;
    for worker in &workers {
        worker.goes_on().await?;
    }
    for worker in workers {
        worker.stop().await?;
    }
    recovered(&store).await?;
    Ledger::audit(&ledger, store).await.map_err(describe)?;
    let findings = ledger.lock().findings();
    Ok(Report {
        durability,
        findings,
        faults,
    })
}

/// Injects one fault after the other until the time is over; then none is left.
async fn inject_faults(
    plan: Plan,
    durability: Durability,
    machine: &mut Machine,
    proxies: &[Proxy],
) -> BTreeMap<&'static str, usize> {
    let mut rng = Rng::with_seed(plan.seed);
    let mut faults = BTreeMap::new();
    let end = now() + plan.length;
    while now() < end {
        sleep(Duration::from_millis(rng.u64(300..=2500))).await;
        let fault = Fault::random(&mut rng, machine.kind(), durability);
        *faults.entry(fault.name()).or_insert(0) += 1;
        fault.inject(machine, proxies).await;
    }
    if durability == Durability::Lossy {
        sleep(Duration::from_secs(1)).await;
        let fault = Fault::Killed(Duration::ZERO);
        *faults.entry(fault.name()).or_insert(0) += 1;
        fault.inject(machine, proxies).await;
    }
    faults
}

/// Makes the sessions that all workers count in; their tokens as text.
async fn counters(store: SharedStore, ledger: &Arc<Mutex<Ledger>>) -> Result<Vec<String>, String> {
    let recorded = Recorded::new(store, Ledger::journal(ledger));
    let mut tokens = Vec::new();
    for _ in 0..4 {
        let own = recorded.create(None).await.map_err(|e| e.to_string())?;
        tokens.push(recorded.sessions().encode(&own.token));
    }
    Ok(tokens)
}

/// Writes the tables to disk, so that the first crash does not lose them.
async fn checkpoint(url: &str) -> Result<(), String> {
    let describe = |error: store_postgres::sqlx::Error| error.to_string();
    let mut admin = PgConnection::connect(url).await.map_err(describe)?;
    admin.execute("CHECKPOINT").await.map_err(describe)?;
    admin.close().await.map_err(describe)
}

/// Waits until the store works again, which it must by itself.
async fn recovered(store: &SharedStore) -> Result<(), String> {
    let recorded = Recorded::new(SharedStore::clone(store), Arc::new(|_| ()));
    let works = async {
        while recorded.create(None).await.is_err() {
            sleep(Duration::from_millis(100)).await;
        }
    };
    let in_time = timeout(RECOVERY, works).await;
    in_time.map_err(|_| "the store does not work again".to_owned())
}

fn error_source(error: &session_core::StoreError) -> Option<String> {
    std::error::Error::source(error).map(ToString::to_string)
}
