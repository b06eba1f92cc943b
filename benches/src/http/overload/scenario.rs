//! The loads that a site is put under, and the figures of each. All times are in seconds.

use std::ops::Range;
use std::sync::Arc;

use super::Store;
use super::crowd::{Crowd, Harm, Kind};
use super::server::{AMPLE, Server};
use super::traffic::{Mix, Traffic, everyday, pages};

pub(super) const SPIKE: Range<f64> = 5.0..25.0;
/// The second half of the spike, when the queues have filled.
const PEAK: Range<f64> = 15.0..SPIKE.end;
/// Longer than any store's timeout.
const PAUSE: Range<f64> = 15.0..SPIKE.end;
pub(super) const RECOVERED: Range<f64> = SPIKE.end + 15.0..SPIKE.end + 25.0;

/// The load before and after a spike, as a share of the capacity.
const CALM: f64 = 0.7;
/// The reads a second during a rush of sign-ins.
const READERS: f64 = 100.0;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Scenario {
    /// Everyday requests, at this multiple of the capacity.
    Spike(f64),
    /// Sign-ins at three times their capacity, while others read.
    Rush,
    /// A closed loop of reads and counters, in which the server pauses.
    PatientPages,
    /// The same with sign-ins.
    PatientSignIns,
}

/// The results of one run.
#[derive(Default)]
pub(super) struct Run {
    /// Each with the heading of its column.
    pub(super) figures: Vec<(&'static str, f64)>,
    /// The successful responses in each second of a spike's run, in percent of the capacity.
    pub(super) curve: Vec<f64>,
    pub(super) harm: Harm,
}

impl Scenario {
    /// Each with its name in tables and filters.
    pub(super) const ALL: [(&str, Self); 6] = [
        ("1.5x", Self::Spike(1.5)),
        ("2x", Self::Spike(2.0)),
        ("3x", Self::Spike(3.0)),
        ("rush", Self::Rush),
        ("patient-pages", Self::PatientPages),
        ("patient-sign-ins", Self::PatientSignIns),
    ];

    pub(super) async fn run(self, store: &Store, server: &Server, crowd: &Arc<Crowd>) -> Run {
        let (mix, clients, cores): (Mix, _, _) = match self {
            Self::Spike(_) => (everyday, 512.0, store.cores),
            Self::PatientPages => (pages, 512.0, store.cores),
            Self::Rush | Self::PatientSignIns => (|| Kind::SignIn, 128.0, store.cores_for_sign_ins),
        };
        crowd.replenish().await;
        server.limit_to(cores).await;
        let capacity = capacity(crowd, mix, clients).await;

        let earlier_logins = server.logins();
        let mut run = match self {
            Self::Spike(factor) => spike(crowd, capacity, factor).await,
            Self::Rush => rush(crowd, capacity).await,
            // By Little's law, each store call then waits about a second. A sign-in makes several.
            Self::PatientPages => patient(crowd, server, mix, capacity).await,
            Self::PatientSignIns => patient(crowd, server, mix, 2.5 * capacity).await,
        };
        let logins = server.logins() - earlier_logins;
        run.figures.insert(0, ("capacity", capacity));
        run.figures.push(("logins", logins));

        server.limit_to(AMPLE).await;
        run.harm = crowd.audit().await;
        run
    }
}

async fn capacity(crowd: &Arc<Crowd>, mix: Mix, clients: f64) -> f64 {
    let warm = 4.0..14.0;
    let traffic = Traffic::until(warm.end, crowd);
    traffic.closed_loop(mix, clients).await;
    traffic.during(warm).goodput()
}

async fn spike(crowd: &Arc<Crowd>, capacity: f64, factor: f64) -> Run {
    let traffic = Traffic::until(RECOVERED.end, crowd);
    traffic.open_loop(everyday, rate(capacity, factor)).await;

    let goodput = |time| 100.0 * traffic.during(time).goodput() / capacity;
    let served = |kind| traffic.during(PEAK).only(kind).percent_good();
    Run {
        figures: vec![
            ("successful responses, % of capacity", goodput(PEAK)),
            ("reads, %", served(Kind::Read)),
            ("writes, %", served(Kind::Write)),
            ("new visitors, %", served(Kind::NewVisitor)),
            ("sign-ins, %", served(Kind::SignIn)),
            ("sign-outs, %", served(Kind::SignOut)),
            ("15 s later, %", traffic.during(RECOVERED).percent_good()),
            ("lag, s", traffic.lag()),
        ],
        curve: (0..u32::MAX)
            .map(f64::from)
            .take_while(|second| *second < RECOVERED.end)
            .map(|second| goodput(second..second + 1.0))
            .collect(),
        ..Run::default()
    }
}

async fn rush(crowd: &Arc<Crowd>, capacity: f64) -> Run {
    let traffic = Traffic::until(SPIKE.end, crowd);
    tokio::join!(
        traffic.open_loop(|| Kind::SignIn, rate(capacity, 3.0)),
        traffic.open_loop(|| Kind::Read, |_| READERS),
    );

    let sign_ins = traffic.during(PEAK).only(Kind::SignIn).goodput();
    // The last readers may fail after the end of the rush.
    let reads = traffic.during(SPIKE.start..f64::MAX).only(Kind::Read);
    Run {
        figures: vec![
            ("sign-ins, % of capacity", 100.0 * sign_ins / capacity),
            ("reads, %", reads.percent_good()),
            ("lag, s", traffic.lag()),
        ],
        ..Run::default()
    }
}

async fn patient(crowd: &Arc<Crowd>, server: &Server, mix: Mix, clients: f64) -> Run {
    let traffic = Traffic::until(RECOVERED.end, crowd);
    tokio::join!(traffic.closed_loop(mix, clients), async {
        traffic.sleep_until(PAUSE.start).await;
        server.pause().await;
        traffic.sleep_until(PAUSE.end).await;
        server.resume().await;
    });

    let before = traffic.during(0.0..PAUSE.start);
    let after = traffic.during(RECOVERED);
    Run {
        figures: vec![
            ("median wait, s", before.median_wait()),
            ("errors", before.errors()),
            ("errors 15 s after a pause", after.errors()),
            ("successful responses then, %", after.percent_good()),
        ],
        ..Run::default()
    }
}

/// The arrivals a second, at each time of a run with a spike.
fn rate(capacity: f64, factor: f64) -> impl Fn(f64) -> f64 {
    move |time| capacity * if SPIKE.contains(&time) { factor } else { CALM }
}
