//! One sentinel, and its last answer.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use redis::{FromRedisValue, RedisResult, Value};
use session_core::store::wait::Deadline;
use session_core::{ErrorKind, StoreError};

use crate::redis::address::Address;
use crate::redis::connection::{Connection, Connector};
use crate::redis::error::{config, of_connecting, unavailable};
use crate::redis::routing::election::Report;

/// The time within which all sentinels hear of a failover. They talk every two seconds.
pub(super) const PROPAGATION: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Sentinel {
    pub(super) address: Address,
    state: Mutex<State>,
    /// The reply to `SENTINEL MYID`, unless its ACL hides it.
    id: Mutex<Option<String>>,
    /// The master that it named, if it was outvoted at the last choice. Unlike a report, this
    /// outlasts a failed query. It is the source of [`Report::was_outvoted`].
    outvoted: Mutex<Option<Address>>,
}

/// The holder of one vote. A sentinel may have several names, and several IP addresses.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) enum Voter {
    Id(String),
    Address(Option<SocketAddr>),
}

#[derive(Clone, Debug)]
enum State {
    Unasked,
    Answered(Arc<Connection>, Report),
    Failed,
}

impl Sentinel {
    pub(super) fn new(address: Address) -> Self {
        Self {
            address,
            state: Mutex::new(State::Unasked),
            id: Mutex::default(),
            outvoted: Mutex::default(),
        }
    }

    pub(super) fn voter(&self) -> Voter {
        let id = self.id.lock().clone();
        id.map_or(Voter::Address(self.address.resolved), Voter::Id)
    }

    pub(super) fn was_asked(&self) -> bool {
        !matches!(*self.state.lock(), State::Unasked)
    }

    pub(super) fn has_failed(&self) -> bool {
        matches!(*self.state.lock(), State::Failed)
    }

    /// The last answer, unless a query has failed since.
    pub(super) fn report(&self) -> Option<Report> {
        let (_, report) = self.last()?;
        Some(Report {
            recent_switch_until: report
                .recent_switch_until
                .filter(|until| !until.has_passed()),
            was_outvoted: self.outvoted.lock().as_ref() == Some(&report.master),
            ..report
        })
    }

    /// Notes whether this sentinel was outvoted when it gave `report`.
    pub(super) fn set_outvoted(&self, report: &Report, is_outvoted: bool) {
        *self.outvoted.lock() = is_outvoted.then(|| report.master.clone());
    }

    /// Asks for the master of this name, and keeps the answer.
    pub(super) async fn ask(&self, name: &str, connector: &Connector) -> Result<(), StoreError> {
        let last = self.last();
        let asking = async {
            let (connection, before) = match &last {
                Some((open, report)) if open.is_open() => (Arc::clone(open), Some(report)),
                _ => {
                    let new = connector.open(&self.address).await?;
                    (Arc::new(new.watched(connector)), None)
                }
            };
            let report = self.query(&connection, name, before).await?;
            Ok(State::Answered(connection, report))
        };
        let answer = Deadline::after(connector.timeout).within(asking).await;
        let timed_out = || format!("timed out waiting for sentinel {}", self.address);
        let answer = answer.unwrap_or_else(|| Err(unavailable(timed_out())));

        let mut state = self.state.lock();
        let is_reconnected = matches!(&*state, State::Answered(now, _)
            if last.is_none_or(|(then, _)| !Arc::ptr_eq(now, &then)));
        match &answer {
            Ok(answered) => *state = answered.clone(),
            // Another query has succeeded meanwhile.
            Err(_) if is_reconnected => {}
            Err(_) => *state = State::Failed,
        }
        answer.map(drop)
    }

    /// Asks in one round trip, because a distant sentinel has time for few. `before` is the
    /// previous answer on this connection.
    async fn query(
        &self,
        connection: &Connection,
        name: &str,
        before: Option<&Report>,
    ) -> Result<Report, StoreError> {
        let wants_id = before.is_none();
        // A query that was refused is not repeated, because the sentinel logs each refusal.
        let wants_epoch = before.is_none_or(|before| before.epoch.is_some());

        let mut queries = redis::pipe();
        if wants_id {
            queries.cmd("SENTINEL").arg("myid");
        }
        // The epoch comes first, so that a new one is never paired with the old master.
        if wants_epoch {
            queries.cmd("SENTINEL").arg("master").arg(name);
        }
        queries.cmd("SENTINEL").arg("get-master-addr-by-name");
        queries.arg(name);

        let replies = connection.query_all(&queries).await;
        let mut replies = replies.map_err(of_connecting)?.into_iter();
        let mut next_reply = || replies.next().unwrap_or_default().extract_error();

        if wants_id {
            let id = next_reply().ok();
            *self.id.lock() = id.and_then(|id| String::from_redis_value(id).ok());
        }
        let details = wants_epoch.then(&mut next_reply);
        let details = details.unwrap_or(Ok(Value::Nil));
        let master = read_master(next_reply())?;

        let recent_switch_until = match before {
            Some(before) if before.master != master => Some(Deadline::after(PROPAGATION)),
            Some(before) => before.recent_switch_until,
            None => None,
        };
        Ok(Report {
            master,
            epoch: read_epoch(&details),
            other_sentinels: read_number(&details, "num-other-sentinels").unwrap_or(0),
            recent_switch_until,
            was_outvoted: false,
        })
    }

    fn last(&self) -> Option<(Arc<Connection>, Report)> {
        match &*self.state.lock() {
            State::Answered(connection, report) => Some((Arc::clone(connection), report.clone())),
            State::Unasked | State::Failed => None,
        }
    }
}

/// Parses the reply to `SENTINEL MASTER`. It has an address, too, but during a failover that is
/// still the old one.
fn read_epoch(reply: &RedisResult<Value>) -> Option<u64> {
    match reply {
        // That is no refusal, and the sentinel may be configured before the next query.
        Err(error) if error.to_string().contains("No such master") => Some(0),
        _ => read_number(reply, "config-epoch"),
    }
}

fn read_number(reply: &RedisResult<Value>, name: &str) -> Option<u64> {
    let fields = Vec::<(String, String)>::from_redis_value_ref(reply.as_ref().ok()?).ok()?;
    let (_, number) = fields.iter().find(|(field, _)| field == name)?;
    number.parse().ok()
}

/// Parses the reply to `SENTINEL GET-MASTER-ADDR-BY-NAME`.
fn read_master(reply: RedisResult<Value>) -> Result<Address, StoreError> {
    let reply = reply.map_err(|error| {
        let why = format!(
            "Sentinel authentication requires separate credentials: set `sentinel_password` in \
             the URL (with store-url), or call `sentinel_login`: {error}"
        );
        match of_connecting(error) {
            refused if refused.kind() == ErrorKind::Config => refused.because(why),
            error => error,
        }
    })?;

    if reply == Value::Nil {
        return Err(config(
            "the sentinels do not monitor a master with this name",
        ));
    }
    let (host, port) = <(String, u16)>::from_redis_value(reply).map_err(unavailable)?;
    Ok(Address::new(&host, port))
}
