//! `update` beside `insert`: the cost of the lock that a conditional write takes. The nodes have
//! their default settings, and share this process, whose processor time is therefore that of all.

use std::time::Duration;

use futures_util::future::join_all;
use session_core::adapter::{CookieAction, HandlerOutcome, Presented};
use session_core::{Key, SessionError, SessionHandle, Sessions};
use store_cluster::{ClusterStore, Credentials};

use super::node::NodeSetup;
use super::{ClusterRow, Metric, Run, row};
use crate::http::delayed;
use crate::statistics::percentile;
use crate::stopwatch::{ProcessorTime, Stopwatch};

const COUNT: Key<u64> = Key::new("count");

/// The round trips between distant nodes, in milliseconds. The longer fits into the timeout once.
const DISTANCES: [u64; 2] = [20, 700];

#[derive(Clone, Copy, Debug)]
enum Call {
    Insert,
    Update,
}

const CALLS: [Call; 2] = [Call::Insert, Call::Update];

impl Call {
    async fn make(self, session: SessionHandle) -> Result<(), SessionError> {
        match self {
            Self::Insert => {
                session.insert(COUNT, &fastrand::u64(..1_000)).await?;
                session.save().await
            }
            Self::Update => {
                let next = |count: Option<u64>| count.unwrap_or(0) + 1;
                session.update(COUNT, next).await.map(drop)
            }
        }
    }
}

/// Each result has a value for `insert`, and one for `update`.
pub(super) async fn updates(run: &Run<'_>) -> Vec<ClusterRow> {
    let writes = run.length.writes;
    let mut results = Vec::new();

    for nodes in [3, 8] {
        let cluster = Cluster::start(run, nodes, None).await;
        let [insert, update] = cluster.one_by_one(writes).await;
        results.push((
            Metric::CallLatency(nodes, 0),
            [insert.millis, update.millis],
        ));
        results.push((Metric::CallCost(nodes), [insert.cost, update.cost]));
    }

    for distance in DISTANCES {
        let cluster = Cluster::start(run, 3, Some(Duration::from_millis(distance))).await;
        let timings = cluster.one_by_one(run.length.rounds * 3).await;
        let millis = timings.map(|timing| timing.millis);
        results.push((Metric::CallLatency(3, distance), millis));
    }

    let cluster = Cluster::start(run, 3, None).await;
    let calls = 8 * writes;
    let insert = cluster.burst(Call::Insert, calls).await;
    let update = cluster.burst(Call::Update, calls).await;
    results.push((Metric::BurstTime(calls), [insert.seconds, update.seconds]));
    results.push((Metric::BurstFailures(calls), [insert.failed, update.failed]));

    results
        .into_iter()
        .map(|(metric, values)| row(metric, run.ours(), values.to_vec()))
        .collect()
}

struct Timing {
    /// The median time of a call.
    millis: f64,
    /// The microseconds of processor time for a call.
    cost: f64,
}

struct Burst {
    seconds: f64,
    failed: f64,
}

/// An application on each node.
struct Cluster(Vec<Sessions>);

impl Cluster {
    async fn start(run: &Run<'_>, size: usize, distance: Option<Duration>) -> Self {
        let [authority, chain, key] = run.certificates.each_ref().map(String::as_bytes);
        let mut addresses: Vec<String> = Vec::new();
        let mut nodes = Vec::new();

        for _ in 0..size {
            let own = format!("127.0.0.1:{}", test_servers::free_port());
            let advertised = distance.map_or_else(|| own.clone(), |delay| delayed(&own, delay));
            let builder = ClusterStore::builder(NodeSetup::NAME)
                .listen(&own)
                .advertise(&advertised)
                .seeds(addresses.iter().map(String::as_str))
                .credentials(Credentials::pem(authority, chain, key));

            let node = builder.start().await.unwrap();
            node.ready().await;
            nodes.push(node);
            addresses.push(advertised);
        }

        let is_linked = |node: &ClusterStore| {
            let members = node.members().into_iter();
            members.filter(|member| member.is_ready).count() == size - 1
        };
        while !nodes.iter().all(is_linked) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Self(nodes.into_iter().map(Sessions::new).collect())
    }

    /// Returns the cookie of a new visitor.
    async fn visitor(&self) -> String {
        let session = self.0[0].open(Presented::nothing());
        session.insert(COUNT, &0).await.unwrap();
        match session.commit(HandlerOutcome::Answered).await.cookie {
            CookieAction::Set { token, .. } => self.0[0].encode(&token),
            other => panic!("{other:?} sets no cookie"),
        }
    }

    /// Opens a session on the node whose turn it is.
    fn open(&self, turn: usize, cookie: &str) -> SessionHandle {
        let server = &self.0[turn % self.0.len()];
        server.open(server.read([cookie.as_bytes()]))
    }

    async fn one_by_one(&self, count: usize) -> [Timing; 2] {
        let cookie = self.visitor().await;
        let mut timings = Vec::new();

        for call in CALLS {
            let processor = ProcessorTime::start();
            let mut millis = Vec::new();
            for _ in 0..count {
                let watch = Stopwatch::start();
                call.make(self.open(0, &cookie)).await.unwrap();
                millis.push(watch.seconds() * 1e3);
            }

            timings.push(Timing {
                cost: processor.seconds() * 1e6 / number(count),
                millis: percentile(&millis, 50).unwrap(),
            });
        }
        timings.try_into().ok().unwrap()
    }

    /// Makes all calls at once, each on a session of its own, spread over the nodes.
    async fn burst(&self, call: Call, count: usize) -> Burst {
        let mut cookies = Vec::new();
        for _ in 0..count {
            cookies.push(self.visitor().await);
        }

        let watch = Stopwatch::start();
        let tasks = cookies
            .iter()
            .enumerate()
            .map(|(turn, cookie)| tokio::spawn(call.make(self.open(turn, cookie))));
        let results = join_all(tasks).await.into_iter().map(Result::unwrap);

        Burst {
            failed: number(results.filter(Result::is_err).count()),
            seconds: watch.seconds(),
        }
    }
}

fn number(count: usize) -> f64 {
    f64::from(u32::try_from(count).unwrap())
}
