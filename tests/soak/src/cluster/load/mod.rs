//! A steady rate of operations on all nodes, whatever their outcomes.
//!
//! The other methods of `Load` are in `operations`, `notes` and `at_rest`.

mod at_rest;
mod notes;
mod operations;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use parking_lot::Mutex;
use session_core::store::{SessionId, Subject, Timestamp};
use test_servers::nodes::Failed;
use tokio::sync::{Semaphore, watch};
use tokio::time::{MissedTickBehavior, interval};

use crate::cluster::metrics::{Metrics, Sort};
use crate::cluster::moment::now;
use crate::cluster::nodes::{CALL_TIMEOUT, Cluster, NODES};
use crate::cluster::pool::Pool;
use crate::cluster::protocol::{Request, Response};
use crate::ledger::{Ledger, View};
use crate::recorded;

/// The most operations under way.
const OPERATIONS: u32 = 4096;
/// The most calls under way to one node. Where the machine is too busy for the rate, nodes still
/// get to speak with each other.
const CALLS: usize = 128;
/// The number of times that an operation is drawn anew when there is nothing to do: a revoke, say,
/// where nobody signed in.
const TRIES: u32 = 8;
const TICK: Duration = Duration::from_millis(5);
/// The number of subjects that sign in at a time.
const SUBJECTS: usize = 200;
/// The beginning of the names of subjects with a limit: one of ten.
const LIMITED: &str = "limited";
/// Their limit.
const LIMIT: usize = 3;
/// The entries that are always written together.
const SAVED: [&str; 4] = ["a", "b", "c", "d"];
/// The difference that the clocks of two nodes may have.
const CLOCK_ERROR: Duration = Duration::from_secs(15);

/// The answer to a call, or the reason why there is none.
type Reply = Result<Response, Failed>;

/// A call that is over.
#[derive(Clone, Copy, Debug)]
struct Call {
    /// The incarnation of the node that was called.
    life: View,
    begun: Timestamp,
    ended: Timestamp,
}

/// A steady load of operations, each noted in the ledger.
#[derive(Debug)]
pub(crate) struct Load {
    cluster: Arc<Cluster>,
    /// Operations a second.
    rate: u32,
    /// The record of all calls.
    pub(crate) ledger: Mutex<Ledger>,
    pool: Mutex<Pool>,
    /// The measurements.
    pub(crate) metrics: Mutex<Metrics>,
    dice: Mutex<Dice>,
    permits: Arc<Semaphore>,
    /// For calls to each node.
    rooms: [Semaphore; NODES],
    is_on: watch::Sender<bool>,
}

#[derive(Debug)]
struct Dice {
    rng: Rng,
    subjects: VecDeque<Subject>,
    next_subject: u64,
    next_number: u64,
}

impl Load {
    /// So many operations a second, once it is turned on.
    #[must_use]
    pub(crate) fn new(cluster: Arc<Cluster>, rate: u32, seed: u64) -> Self {
        Self {
            cluster,
            rate,
            ledger: Mutex::new(Ledger::of_cluster(CLOCK_ERROR)),
            pool: Mutex::default(),
            metrics: Mutex::default(),
            dice: Mutex::new(Dice {
                rng: Rng::with_seed(seed),
                subjects: VecDeque::new(),
                next_subject: 0,
                next_number: 0,
            }),
            permits: Arc::new(Semaphore::new(OPERATIONS as usize)),
            rooms: [const { Semaphore::const_new(CALLS) }; NODES],
            is_on: watch::Sender::new(false),
        }
    }

    /// Begins calls for as long as it is turned on, until it is dropped.
    pub(crate) async fn run(self: Arc<Self>) {
        let mut is_on = self.is_on.subscribe();
        let mut beats = interval(TICK);
        beats.set_missed_tick_behavior(MissedTickBehavior::Burst);
        let millis = u32::try_from(TICK.as_millis()).unwrap_or(1);
        // Thousandths of an operation that are due.
        let mut due = 0;
        loop {
            if is_on.wait_for(|is_on| *is_on).await.is_err() {
                return;
            }
            // At once for every tick that was missed while it was turned off.
            beats.tick().await;
            due += self.rate * millis;
            // Calls that could not be made when they were due are made later, at most a fifth above
            // the rate.
            let overdue = self.metrics.lock().take_overdue(due / 5000);
            for _ in 0..due / 1000 + overdue {
                match Arc::clone(&self.permits).try_acquire_owned() {
                    Ok(place) => {
                        let load = Arc::clone(&self);
                        tokio::spawn(async move {
                            for _ in 0..TRIES {
                                if load.operate().await.is_some() {
                                    break;
                                }
                            }
                            drop(place);
                        });
                    }
                    Err(_) => self.metrics.lock().left_out += 1,
                }
            }
            due %= 1000;
        }
    }

    /// Begins to make calls.
    pub(crate) fn turn_on(&self) {
        self.metrics.lock().go_on();
        self.is_on.send_replace(true);
    }

    /// Makes no more calls, and waits for those under way.
    pub(crate) async fn turn_off(&self) {
        self.is_on.send_replace(false);
        // Every call ends in time.
        drop(self.permits.acquire_many(OPERATIONS).await);
    }

    /// Four of five times the node that a session is bound to, if that one takes calls.
    fn node(&self, dice: &mut Dice, id: SessionId) -> usize {
        let bound = usize::from(id.as_bytes()[15]) % NODES;
        if dice.rng.usize(0..5) != 0 && self.takes_calls(bound) {
            return bound;
        }
        self.any_node(dice)
    }

    /// Any of the nodes that take calls, as a balancer chooses among those that answer its health
    /// checks.
    fn any_node(&self, dice: &mut Dice) -> usize {
        let any = dice.rng.usize(0..NODES);
        let mut nodes = (any..NODES).chain(0..any);
        nodes.find(|node| self.takes_calls(*node)).unwrap_or(any)
    }

    fn takes_calls(&self, node: usize) -> bool {
        self.cluster.serving(node).is_some() && self.rooms[node].available_permits() > 0
    }

    async fn call(&self, sort: Sort, node: usize, request: Request) -> (Call, Reply) {
        let process = self.cluster.serving(node);
        let life = process.as_ref().map_or(0, |process| process.number());
        let (begun, since) = (recorded::now(), now());
        let reply = match (self.rooms[node].try_acquire(), process) {
            (Ok(_permit), Some(process)) => process.call(request, CALL_TIMEOUT).await,
            (Ok(_), None) => Err(Failed::Unsent),
            (Err(_), _) => {
                self.metrics.lock().left_out += 1;
                Err(Failed::Unsent)
            }
        };
        let ended = recorded::now();
        self.metrics.lock().called(sort, since, reply.as_ref());
        (Call { life, begun, ended }, reply)
    }
}

impl Dice {
    /// Chooses the subject of a sign-in. Each signs in about six times.
    fn subject(&mut self) -> Subject {
        if self.subjects.is_empty() || self.rng.usize(0..6) == 0 {
            self.next_subject += 1;
            let kind = match self.next_subject % 10 {
                0 => LIMITED,
                _ => "free",
            };
            let subject = Subject::new(format!("{kind}-{}", self.next_subject));
            self.subjects.push_back(subject.expect("a subject"));
            if self.subjects.len() > SUBJECTS {
                self.subjects.pop_front();
            }
        }
        let at = self.rng.usize(0..self.subjects.len());
        self.subjects[at].clone()
    }
}

fn is_limited(subject: &Subject) -> bool {
    subject.as_str().starts_with(LIMITED)
}
