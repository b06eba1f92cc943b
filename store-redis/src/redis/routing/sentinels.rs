//! The [sentinels] that monitor a master. This module asks them, and `election` weighs their
//! answers. Each rule is followed by the case that it is for.
//!
//! Before each new connection to the master:
//!
//! 1. **Every IP address behind the URL is asked.** A headless Service has one name for all pods.
//!    While DNS fails, the sentinels that still answer are kept.
//! 2. **The store waits for each sentinel's first answer, and later only for a majority of the live
//!    ones.** A sentinel hangs: that may delay the start, but not every later connection.
//! 3. **Each sentinel has one vote.** A pod with an IPv4 and an IPv6 address must not count twice.
//!
//! While that connection exists:
//!
//! 4. **Each sentinel is polled on its own.** One hangs while another leads a failover.
//! 5. **The connection is closed once its master is no longer chosen.** After `SENTINEL FAILOVER`,
//!    the old master goes on accepting writes, and loses them. If no sentinel answers, the
//!    connection stays.
//! 6. **No election waits for a named master that has timed out before.** An outdated sentinel
//!    names a pod that is gone. That address counts as no master until it answers a probe in the
//!    background.
//! 7. **A disagreement is reported once it has outlasted [`PROPAGATION`].** Every failover causes
//!    a short one.
//!
//! [sentinels]: https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Once, Weak};
use std::time::Duration;

use futures_util::future::{TryFutureExt as _, join_all};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use parking_lot::Mutex;
use session_core::store::wait::Deadline;
use session_core::{ErrorKind, StoreError};
use tokio::sync::Notify;
use tokio::time::{MissedTickBehavior, interval, sleep};

use crate::redis::address::Address;
use crate::redis::connection::{Connection, Connector};
use crate::redis::error::unavailable;
use crate::redis::protocol::server_info::ServerInfo;
use crate::redis::routing::election::{Choice, Probed, Report, choose, is_outvoted};
use crate::redis::routing::sentinel::{PROPAGATION, Sentinel};

/// The interval at which the sentinels are polled. Their event `+switch-master` comes too late:
/// the sentinel that leads a failover sends it only once the other replicas follow the new master.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The interval at which their host names are resolved in the background.
const RESOLVE_INTERVAL: Duration = Duration::from_secs(2);

/// The interval at which a silent address is probed again, in the background.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct Sentinels {
    /// The addresses in the URL.
    addresses: Vec<Address>,
    /// The master's name.
    name: Box<str>,
    /// The connector for the sentinels.
    connector: Connector,
    /// The connector for the servers that they name.
    to_masters: Connector,
    /// A sentinel for each IP address of each host name.
    known: Mutex<Vec<Arc<Sentinel>>>,
    /// The time until which a new connection may use `known` without resolving the names again.
    known_until: Mutex<Deadline>,
    /// The addresses whose last probe has timed out, and until when each counts as no master.
    silent: Mutex<HashMap<Address, Deadline>>,
    disagreement: Mutex<Option<Disagreement>>,
    /// Logs that the URL leads to only one of several sentinels.
    single_warning: Once,
}

/// A period in which the sentinels name different masters.
#[derive(Debug)]
struct Disagreement {
    /// The time until which a failover may explain it.
    grace_until: Deadline,
    /// The warning for the health check, once the grace period is over.
    warning: Option<String>,
}

/// The outcome of choosing a master by the sentinels' answers.
enum Election {
    Master(Address),
    /// No address has won. The text says which sentinel names which.
    Disputed(String),
    NoAnswer,
}

impl Sentinels {
    pub(crate) fn new(
        addresses: Vec<Address>,
        name: Box<str>,
        connector: Connector,
        to_masters: Connector,
    ) -> Self {
        Self {
            addresses,
            name,
            connector,
            to_masters,
            known: Mutex::default(),
            known_until: Mutex::new(Deadline::after(Duration::ZERO)),
            silent: Mutex::default(),
            disagreement: Mutex::default(),
            single_warning: Once::new(),
        }
    }

    /// Asks for the address of the master. `last` is the last connection to one.
    pub(crate) async fn master(&self, last: Option<&Connection>) -> Result<Address, StoreError> {
        if self.known_until.lock().has_passed() {
            self.resolve().await?;
        }
        // The connections may have been dropped, or the sentinels may have moved.
        if self.ask_all().await.is_err() {
            self.resolve().await?;
            self.ask_all().await?;
        }
        self.warn_if_single();

        match self.elect(last).await {
            Election::Master(master) => Ok(master),
            Election::Disputed(disagreement) => Err(unavailable(disagreement)),
            Election::NoAnswer => Err(unavailable("no response from any sentinel")),
        }
    }

    /// Closes a connection once its server is no longer the master: rule 5. Even calls in flight
    /// must fail, because the old master loses their writes.
    ///
    /// It also watches a connection that has timed out, because a late reply puts that back in use.
    pub(crate) async fn close_when_replaced(self: Arc<Self>, connection: Weak<Connection>) {
        // These run side by side, so that no query times out while an election waits for a probe.
        let election_due = Notify::new();
        tokio::select! {
            () = self.keep_electing(connection, &election_due) => {}
            never = self.keep_polling(&election_due) => match never {},
            never = self.keep_probing() => match never {},
            never = self.keep_resolving() => match never {},
        }
    }

    /// The warning about sentinels that have disagreed for longer than a failover takes.
    pub(crate) fn warning(&self) -> Option<String> {
        self.disagreement.lock().as_ref()?.warning.clone()
    }

    /// Polls each sentinel on its own: rule 4. An election is due at each tick, and at once when a
    /// sentinel changes its answer.
    async fn keep_polling(&self, election_due: &Notify) -> ! {
        let mut ticks = interval(POLL_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut asking = FuturesUnordered::new();
        let mut busy = HashSet::new();

        loop {
            tokio::select! {
                _ = ticks.tick() => {
                    // A sentinel whose last query is still in flight gets no second one.
                    let mut idle = self.known();
                    idle.retain(|sentinel| busy.insert(sentinel.address.clone()));
                    asking.extend(idle.into_iter().map(|sentinel| self.poll(sentinel)));
                }
                Some((address, has_changed)) = asking.next() => {
                    busy.remove(&address);
                    if !has_changed {
                        continue;
                    }
                }
            }
            election_due.notify_one();
        }
    }

    /// Returns once the connection is gone, or was closed because another master is elected.
    async fn keep_electing(&self, connection: Weak<Connection>, election_due: &Notify) {
        loop {
            election_due.notified().await;
            let Some(connection) = connection.upgrade() else {
                return;
            };
            match self.elect(Some(&connection)).await {
                Election::Master(master) if master == *connection.address() => {}
                Election::Master(_) | Election::Disputed(_) => return connection.close(),
                // Without sentinels, there is no failover either.
                Election::NoAnswer => {}
            }
        }
    }

    /// Asks a sentinel. Returns its address, and whether it has changed its answer.
    async fn poll(&self, sentinel: Arc<Sentinel>) -> (Address, bool) {
        let before = sentinel.report();
        let answered = sentinel.ask(&self.name, &self.connector).await;
        let has_changed = answered.is_ok() && before.is_some() && sentinel.report() != before;
        (sentinel.address.clone(), has_changed)
    }

    /// Asks all sentinels, and fails if none answers. A majority is enough (rule 2), because one
    /// of its sentinels knows of the last failover.
    async fn ask_all(&self) -> Result<(), StoreError> {
        let known = self.known();
        let mut asking: FuturesUnordered<_> = known
            .iter()
            .map(|sentinel| {
                let answer = sentinel.ask(&self.name, &self.connector);
                answer.map_ok(|()| sentinel.voter())
            })
            .collect();

        let mut answered = HashSet::new();
        let mut failure = unavailable("no known sentinels");
        while let Some(answer) = asking.next().await {
            match answer {
                Ok(voter) => answered.extend([voter]),
                // A refused login says more than another sentinel that is down.
                Err(_) if failure.kind() == ErrorKind::Config => {}
                Err(error) => failure = error,
            }

            let alive = known.iter().filter(|sentinel| !sentinel.has_failed());
            let alive: HashSet<_> = alive.map(|sentinel| sentinel.voter()).collect();
            let has_majority = 2 * answered.len() > alive.len();
            if has_majority && known.iter().all(|sentinel| sentinel.was_asked()) {
                break;
            }
        }
        if answered.is_empty() {
            Err(failure)
        } else {
            Ok(())
        }
    }

    /// Chooses the master by the last answers.
    async fn elect(&self, last: Option<&Connection>) -> Election {
        let (sentinels, reports): (Vec<_>, Vec<_>) = self
            .known()
            .into_iter()
            .filter_map(|sentinel| sentinel.report().map(|report| (sentinel, report)))
            .unzip();

        let disagreement = describe_disagreement(&sentinels, &reports);
        self.note_disagreement(disagreement.as_deref());
        if reports.is_empty() {
            return Election::NoAnswer;
        }

        let votes = one_for_each_voter(&sentinels, &reports);

        // Neither a silent address (rule 6) nor one with an open connection needs a probe.
        let mut probed: HashMap<_, _> = self
            .silent()
            .into_iter()
            .map(|address| (address, Probed::NoMaster))
            .collect();
        if let Some(open) = last.filter(|connection| connection.is_open()) {
            probed.insert(open.address().clone(), Probed::Master(None));
        }

        let master = loop {
            match choose(&votes, last.map(Connection::address), &probed) {
                Choice::Master(master) => break master,
                Choice::Undecided => {
                    return disagreement.map_or(Election::NoAnswer, Election::Disputed);
                }
                Choice::Probe(address) => {
                    let found = self.probe(&address).await;
                    probed.insert(address, found);
                }
            }
        };

        // Later elections need to know who has lost this one.
        for (sentinel, report) in sentinels.iter().zip(&reports) {
            sentinel.set_outvoted(report, is_outvoted(report, &votes, &master));
        }
        Election::Master(master)
    }

    /// Finds out whether an address answers as a master, and notes whether it is silent.
    async fn probe(&self, address: &Address) -> Probed {
        let probe = async {
            let server = self.to_masters.open(address).await.ok()?;
            let info = server.info(Some("replication")).await.ok()?;
            let info = ServerInfo::new(&info);
            info.check_role().ok()?;
            Some(Probed::Master(info.replication_id().map(Into::into)))
        };
        let deadline = Deadline::after(self.connector.timeout);
        let master = deadline.within(probe).await.flatten();

        // The connector returns an error for a timeout as for a refusal, so the clock decides.
        let mut silent = self.silent.lock();
        if master.is_none() && deadline.has_passed() {
            // Long enough for the next probe in the background to end.
            let until = Deadline::after(2 * PROBE_INTERVAL + self.connector.timeout);
            silent.insert(address.clone(), until);
        } else {
            silent.remove(address);
        }
        master.unwrap_or(Probed::NoMaster)
    }

    /// Probes the silent addresses for as long as a sentinel names them: rule 6.
    async fn keep_probing(&self) -> ! {
        loop {
            sleep(PROBE_INTERVAL).await;
            let reports = Vec::from_iter(self.known().iter().filter_map(|known| known.report()));
            let mut silent = self.silent();
            silent.retain(|address| reports.iter().any(|report| report.master == *address));
            join_all(silent.iter().map(|address| self.probe(address))).await;
        }
    }

    fn silent(&self) -> Vec<Address> {
        let mut silent = self.silent.lock();
        silent.retain(|_, until| !until.has_passed());
        silent.keys().cloned().collect()
    }

    /// Behind one IP address, all sentinels count as one, and no other can outvote it.
    fn warn_if_single(&self) {
        if let [only] = &*self.known()
            && only
                .report()
                .is_some_and(|report| report.other_sentinels > 0)
        {
            self.single_warning.call_once(|| {
                tracing::warn!(
                    sentinel = %only.address,
                    "the URL reaches only one of several sentinels, so its replies cannot be \
                     cross-checked: list them all, or on Kubernetes use their headless Service"
                );
            });
        }
    }

    /// Logs a disagreement once, after its grace period: rule 7. `None` ends it.
    fn note_disagreement(&self, description: Option<&str>) {
        let mut noted = self.disagreement.lock();
        let Some(description) = description else {
            *noted = None;
            return;
        };

        let noted = noted.get_or_insert_with(|| Disagreement {
            grace_until: Deadline::after(PROPAGATION),
            warning: None,
        });
        if noted.grace_until.has_passed() && noted.warning.replace(description.into()).is_none() {
            tracing::warn!("{description}");
        }
    }

    async fn keep_resolving(&self) -> ! {
        loop {
            sleep(RESOLVE_INTERVAL).await;
            // The next connection reports it if no name is left.
            let _ = self.resolve().await;
        }
    }

    /// Finds the sentinels behind the URL's host names: rule 1. Fails if there is none.
    async fn resolve(&self) -> Result<(), StoreError> {
        let lookups = self.addresses.iter();
        let lookups = join_all(lookups.map(|address| self.connector.resolve(address))).await;

        let mut known = self.known.lock();
        let mut found = Vec::new();
        let mut outcome = Ok(());
        for (named, lookup) in self.addresses.iter().zip(lookups) {
            match lookup {
                Ok(addresses) => found.extend(addresses.into_iter().map(|address| {
                    let same = known.iter().find(|sentinel| sentinel.address == address);
                    same.map_or_else(|| Arc::new(Sentinel::new(address)), Arc::clone)
                })),
                // DNS may be down while the sentinels are not.
                Err(error) => {
                    let is_kept = |sentinel: &&Arc<Sentinel>| {
                        sentinel.address.is_resolved_from(named) && !sentinel.has_failed()
                    };
                    found.extend(known.iter().filter(is_kept).cloned());
                    outcome = Err(error);
                }
            }
        }

        *known = found;
        *self.known_until.lock() = Deadline::after(3 * RESOLVE_INTERVAL);
        if known.is_empty() { outcome } else { Ok(()) }
    }

    fn known(&self) -> Vec<Arc<Sentinel>> {
        self.known.lock().clone()
    }
}

/// Keeps only the newest report of a sentinel that was asked at several addresses: rule 3.
fn one_for_each_voter(sentinels: &[Arc<Sentinel>], reports: &[Report]) -> Vec<Report> {
    let mut votes = Vec::from_iter(sentinels.iter().zip(reports));
    votes.sort_by_key(|(_, report)| Reverse((report.epoch, report.recent_switch_until)));

    let mut voters = HashSet::new();
    votes.retain(|(sentinel, _)| voters.insert(sentinel.voter()));
    Vec::from_iter(votes.into_iter().map(|(_, report)| report.clone()))
}

/// Lists who names which master, unless all name the same one, and none was outvoted.
fn describe_disagreement(sentinels: &[Arc<Sentinel>], reports: &[Report]) -> Option<String> {
    let first = reports.first()?;
    let agrees = |report: &Report| report.master == first.master && !report.was_outvoted;
    if reports.iter().all(agrees) {
        return None;
    }

    let claims = sentinels
        .iter()
        .zip(reports)
        .filter_map(|(sentinel, report)| {
            Some(format!(
                "{} reports {}",
                sentinel.address.resolved?, report.master
            ))
        });
    let claims = Vec::from_iter(claims).join(", ");
    Some(format!("the sentinels disagree about the master: {claims}"))
}
