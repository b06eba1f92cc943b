//! The simulated server, and the network in front of it.

use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use session_core::store::pool::{ConnectError, Driver, Lease, Purpose, Release, Role};
use session_core::store::{ErrorKind, StoreError};
use tokio::time::{Instant, sleep, sleep_until};

use super::{SECOND, now};

/// The operations that the server does in a second.
pub(super) const CAPACITY: u32 = 100;
/// The cost of a login, in operations.
const LOGIN: u32 = 3;
/// The round trips of a login, with TCP and TLS.
const LOGIN_ROUND_TRIPS: usize = 5;

/// A server that does one thing after the other, whether or not anybody still waits for it.
#[derive(Clone)]
pub(super) struct Server(Arc<Mutex<State>>);

pub(super) struct State {
    pub(super) busy_until: Instant,
    /// The time of one operation.
    pub(super) cost: Duration,
    pub(super) role: Role,
    pub(super) admission: Admission,
    /// The end of the statements that hang, as for a replica. The server reports them as running.
    pub(super) commits_hang_until: Instant,
    pub(super) round_trip: Duration,
    /// The end of a pause of the network, after which everything arrives.
    pub(super) paused_until: Instant,
    /// The attempts to log in.
    pub(super) logins: usize,
    pub(super) open: usize,
    /// The network has dropped the connections of this many logins.
    dropped: usize,
}

/// The treatment of new connections.
#[derive(Clone, Copy)]
pub(super) enum Admission {
    Accepts,
    /// It accepts them after so long, as a full pooler does.
    Delays(Duration),
    Refuses,
    HasTooMany,
}

pub(super) struct Connection {
    server: Server,
    /// The number of its login, from 1.
    pub(super) number: usize,
    /// `true` from the beginning of a change until its commit.
    is_committing: bool,
}

impl Server {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(State {
            busy_until: now(),
            cost: SECOND / CAPACITY,
            role: Role::Primary,
            admission: Admission::Accepts,
            commits_hang_until: now(),
            round_trip: Duration::ZERO,
            paused_until: now(),
            logins: 0,
            open: 0,
            dropped: 0,
        })))
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    pub(super) fn occupy(&self, time: Duration) -> Instant {
        let mut state = self.state();
        state.busy_until = now().max(state.busy_until) + time;
        state.busy_until
    }

    /// Lets nothing pass any more on the open connections, and notifies neither end.
    pub(super) fn drop_connections(&self) {
        let mut state = self.state();
        state.dropped = state.logins;
    }
}

impl Connection {
    /// Sends a request that costs so many operations, and waits for its reply.
    async fn exchange(&mut self, operations: u32) {
        self.travel().await;

        let cost = self.server.state().cost;
        sleep_until(self.server.occupy(operations * cost)).await;
        if self.is_committing {
            let until = self.server.state().commits_hang_until;
            sleep_until(until).await;
            self.is_committing = false;
        }

        self.travel().await;
    }

    async fn travel(&self) {
        let arrival = {
            let state = self.server.state();
            state.paused_until.max(now() + state.round_trip / 2)
        };
        if arrival > now() {
            sleep_until(arrival).await;
        }

        if self.number <= self.server.state().dropped {
            pending::<()>().await;
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.server.state().open -= 1;
    }
}

impl Driver for Server {
    type Connection = Connection;

    const NAME: &'static str = "test";
    const SURVIVES_CANCELLATION: bool = true;

    async fn connect(&self) -> Result<(Connection, Role), ConnectError> {
        let (number, admission) = {
            let mut state = self.state();
            state.logins += 1;
            (state.logins, state.admission)
        };

        let refusal = |is_too_many| ConnectError {
            error: StoreError::new(Self::NAME, ErrorKind::Unavailable).because("refused"),
            is_too_many,
        };
        match admission {
            Admission::Accepts => {}
            Admission::Delays(time) => sleep(time).await,
            Admission::Refuses => return Err(refusal(false)),
            Admission::HasTooMany => return Err(refusal(true)),
        }

        self.state().open += 1;
        let mut connection = Connection {
            server: self.clone(),
            number,
            is_committing: false,
        };
        for _ in 0..2 * (LOGIN_ROUND_TRIPS - 1) {
            connection.travel().await;
        }
        connection.exchange(LOGIN).await;

        let role = self.state().role;
        Ok((connection, role))
    }

    async fn role(connection: &mut Connection) -> Option<Role> {
        connection.exchange(0).await;
        Some(connection.server.state().role)
    }

    async fn is_running(&self, connection: &mut Connection, _: Duration) -> Option<bool> {
        connection.exchange(0).await;
        Some(now() < self.state().commits_hang_until)
    }
}

/// Runs a statement as the SQL stores do. It fails if the pool gives its connection up.
pub(super) async fn execute(
    mut lease: Lease<Server>,
    purpose: Purpose,
    operations: usize,
) -> Result<(), StoreError> {
    lease.release = Release::AwaitReply;
    let watch = lease.watch(purpose);
    let connection = lease.connection()?;
    connection.is_committing = purpose == Purpose::Change;

    let statement = async {
        connection.exchange(operations.try_into().unwrap()).await;
        Ok::<_, io::Error>(connection.server.state().role)
    };
    match watch.reply(statement).await {
        Ok(role) if lease.confirm(role) => {
            lease.release = Release::Keep;
            Ok(())
        }
        _ => {
            lease.release = Release::Close;
            Err(StoreError::new(Server::NAME, ErrorKind::Unavailable))
        }
    }
}
