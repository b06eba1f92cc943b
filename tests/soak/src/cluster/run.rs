//! One run, from the start of the nodes to the report.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use tokio::time::sleep;

use crate::cluster::fault::{Fault, between};
use crate::cluster::load::Load;
use crate::cluster::moment::now;
use crate::cluster::nodes::{Cluster, NODES};
use crate::findings::{Finding, Findings};
use crate::recorded;
use crate::target::{Plan, Target, print_report};

/// After so many faults the nodes are left at rest, to compare what they hold.
const REST: usize = 8;

/// The guarantee that a run tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Aim {
    /// One other node acknowledges changes, and nothing is lost.
    Kept,
    /// Nobody does, nodes are killed with what they alone hold, and it is seen that this is lost.
    Control,
}

/// The number of operations a second.
const RATE: u32 = 2_000;

#[derive(Clone, Copy, Debug)]
struct Run {
    aim: Aim,
    plan: Plan,
}

impl Run {
    /// A short run has every fault once, and each is short.
    fn is_short(&self) -> bool {
        self.plan.length < Duration::from_mins(10)
    }

    /// The longest time that a fault lasts.
    fn longest(&self) -> Duration {
        Duration::from_secs(if self.is_short() { 4 } else { 20 })
    }

    /// The faults, each as often as it is to occur.
    fn deck(&self) -> Vec<Fault> {
        use Fault::{
            ClockStepped, HalfParted, Killed, KilledAlone, Lossy, Parted, Rolled, Slow, Stopped,
        };
        let each = vec![
            Killed,
            Parted,
            HalfParted,
            Lossy,
            Stopped,
            ClockStepped,
            Slow,
        ];
        match (self.aim, self.is_short()) {
            (Aim::Control, _) => vec![KilledAlone],
            (Aim::Kept, true) => [each, vec![Rolled]].concat(),
            (Aim::Kept, false) => {
                let cards = (0..8).flat_map(|_| {
                    let more = [Killed, Killed, Killed, Parted, HalfParted, Lossy, Stopped];
                    [each.clone(), more.to_vec()].concat()
                });
                let mut cards: Vec<_> = cards.collect();
                cards.extend([Rolled, Rolled]);
                cards
            }
        }
    }
}

/// The report of a run.
#[derive(Debug)]
pub struct Report {
    aim: Aim,
    findings: Findings,
    faults: BTreeMap<&'static str, usize>,
    load: Arc<Load>,
    /// The time under load: the last fault may end later than planned.
    lasted: Duration,
    peak_memory: u64,
}

impl Report {
    /// Returns true if all is as it must be.
    #[must_use]
    pub fn is_good(&self) -> bool {
        let broken = &self.findings.broken;
        match self.aim {
            Aim::Kept => broken.is_empty(),
            Aim::Control => {
                let lost = self.findings.count(Finding::Lost);
                // A node that was partitioned for long takes the others for dead, and acknowledges
                // sign-outs alone. Those are lost with it, too.
                lost > 0 && lost + self.findings.count(Finding::Revived) == broken.len()
            }
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let aim = self.aim;
        let metrics = self.load.metrics.lock();
        let made = metrics.made();
        let each = made / self.lasted.as_secs().max(1);
        writeln!(f, "  {aim:?}, {NODES} nodes")?;
        writeln!(f, "  faults: {:?}", self.faults)?;
        writeln!(f, "  {made} calls, {each} a second of {RATE}")?;
        writeln!(f, "{metrics}")?;
        writeln!(
            f,
            "  most memory of a node: {} MiB",
            self.peak_memory / 1024
        )?;
        write!(f, "  {}", self.findings)
    }
}

/// Runs a cluster for one guarantee, and prints the report. Returns whether it passed.
///
/// # Errors
///
/// As [`run`].
pub async fn soak(aim: Aim, plan: Plan, program: &Path) -> Result<bool, String> {
    let report = run(aim, plan, program).await?;
    Ok(print_report(Target::Cluster, &report, report.is_good()))
}

/// Runs a plan, with `program` as what a node is: it calls [`crate::cluster::node::serve`].
///
/// # Errors
///
/// If a node does not come back, or the nodes do not come to hold the same.
pub async fn run(aim: Aim, plan: Plan, program: &Path) -> Result<Report, String> {
    let is_local = aim == Aim::Control;
    let cluster = Arc::new(Cluster::start(program.to_owned(), is_local).await?);
    cluster.spread().await?;
    let load = Arc::new(Load::new(Arc::clone(&cluster), RATE, plan.seed));
    let running = tokio::spawn(Arc::clone(&load).run());
    let begun = now();
    load.turn_on();
    let troubled = inject_faults(Run { aim, plan }, &cluster, &load).await;
    load.turn_off().await;
    let lasted = begun.elapsed();
    running.abort();
    let with_alarms = |error: String| format!("{error}\n{}", cluster.alarms().join("\n"));
    let faults = troubled.map_err(with_alarms)?;
    rest(&cluster, &load).await.map_err(with_alarms)?;
    load.settle().await?;
    let findings = {
        let mut ledger = load.ledger.lock();
        for alarm in cluster.alarms() {
            ledger.report(Finding::Alarm, alarm);
        }
        ledger.findings()
    };
    Ok(Report {
        aim,
        findings,
        faults,
        load,
        lasted,
        peak_memory: cluster.peak_memory(),
    })
}

/// Injects one fault after the other until the time is over; then none is left.
async fn inject_faults(
    run: Run,
    cluster: &Cluster,
    load: &Load,
) -> Result<BTreeMap<&'static str, usize>, String> {
    let mut rng = Rng::with_seed(run.plan.seed.wrapping_add(1));
    let mut faults = BTreeMap::new();
    let mut deck = Vec::new();
    let begun = now();
    let mut count = 0;
    while begun.elapsed() < run.plan.length {
        sleep(between(
            &mut rng,
            Duration::from_millis(500),
            run.longest() / 5,
        ))
        .await;
        if deck.is_empty() {
            deck = run.deck();
            rng.shuffle(&mut deck);
        }
        let fault = deck.pop().expect("a deck has faults");
        *faults.entry(fault.name()).or_insert(0) += 1;
        let started = begun.elapsed();
        let whom = fault.inject(cluster, load, &mut rng, run.longest()).await?;
        // Whatever was answered by now; what is answered later may still have to spread.
        let (healed, until) = (recorded::now(), begun.elapsed());
        let took = cluster.spread().await?;
        let (from, until) = (started.as_secs_f64(), until.as_secs_f64());
        let name = fault.name();
        println!("{from:7.1} to {until:6.1} s: {name} {whom:?}, everywhere after {took:.1?}");
        load.metrics
            .lock()
            .spread
            .entry(fault.name())
            .or_default()
            .push(took);
        load.ledger.lock().is_spread(healed);
        count += 1;
        if count % REST == 0 {
            load.turn_off().await;
            rest(cluster, load).await?;
            load.turn_on();
        }
    }
    Ok(faults)
}

/// Waits until idle nodes have converged.
async fn rest(cluster: &Cluster, load: &Load) -> Result<(), String> {
    cluster.spread().await?;
    let took = cluster.at_rest().await?;
    load.metrics.lock().rest.push(took);
    Ok(())
}
