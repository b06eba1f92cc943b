//! Outages of a server, and of the network to it.

use std::time::Duration;

use fastrand::Rng;
use store_postgres::sqlx::{Connection as _, Executor as _, PgConnection, raw_sql};
use tokio::time::sleep;

use crate::servers::machine::{Durability, Kind, Machine};
use crate::servers::{Proxy, Traffic};

/// One outage, from its beginning to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The server is frozen for so long.
    Stopped(Duration),
    /// The server is killed, and started again after so long.
    Killed(Duration),
    /// All connections are cut.
    Cut,
    /// The server closes all connections.
    Dismissed,
    /// The traffic of all clients, or of one of them, is disrupted for so long.
    Network(Traffic, Option<usize>, Duration),
    /// The server takes no more data for so long.
    Full(Duration),
    /// The server is read-only for so long.
    ReadOnly(Duration),
    /// Somebody else holds the lock on all sessions for so long.
    Locked(Duration),
    /// The server's script cache is flushed.
    ScriptFlush,
    /// The server keeps a copy of its data, which the next crash brings back.
    Copied,
}

impl Fault {
    /// A fault that the server survives with all that it acknowledged, if it is durable.
    pub fn random(rng: &mut Rng, kind: Kind, durability: Durability) -> Self {
        let pause = Duration::from_millis(rng.u64(200..=2500));
        let is_redis = kind == Kind::Redis;
        if durability == Durability::Lossy && rng.usize(..2) == 0 {
            return match is_redis && rng.usize(..2) == 0 {
                true => Self::Copied,
                false => Self::Killed(pause / 4),
            };
        }
        match rng.usize(..12) {
            0 | 1 => Self::Stopped(pause),
            2 | 3 => Self::Killed(pause / 4),
            4 => Self::Cut,
            5 => Self::Dismissed,
            6 if is_redis => Self::Full(pause),
            7 => Self::ReadOnly(pause),
            8 if is_redis => Self::ScriptFlush,
            8 => Self::Locked(pause),
            _ => {
                let client = (rng.usize(..3) > 0).then(|| rng.usize(..2));
                let delay = Duration::from_millis(rng.u64(20..=1500));
                let after = rng.usize(..400);
                let traffic = [
                    Traffic::Delayed(delay),
                    Traffic::Unanswered,
                    Traffic::Swallowed,
                    Traffic::RequestCut(after),
                    Traffic::AnswerCut(after / 8),
                    Traffic::Refused,
                ];
                let traffic = rng.choice(&traffic).copied().unwrap_or(Traffic::Refused);
                Self::Network(traffic, client, pause)
            }
        }
    }

    /// Its name in the report.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Stopped(_) => "stopped",
            Self::Killed(_) => "killed",
            Self::Cut => "cut",
            Self::Dismissed => "dismissed",
            Self::Network(Traffic::Delayed(_), ..) => "delayed",
            Self::Network(Traffic::Unanswered, ..) => "unanswered",
            Self::Network(Traffic::Swallowed, ..) => "swallowed",
            Self::Network(Traffic::RequestCut(_), ..) => "request cut",
            Self::Network(Traffic::AnswerCut(_), ..) => "answer cut",
            Self::Network(..) => "refused",
            Self::Full(_) => "full",
            Self::ReadOnly(_) => "read-only",
            Self::Locked(_) => "locked",
            Self::ScriptFlush => "scripts flushed",
            Self::Copied => "copied",
        }
    }

    /// Injects the fault, and ends it.
    ///
    /// # Panics
    ///
    /// If the server refuses a command.
    pub async fn inject(self, machine: &mut Machine, proxies: &[Proxy]) {
        match self {
            Self::Stopped(time) => {
                machine.pause();
                sleep(time).await;
                machine.resume();
            }
            Self::Killed(time) => {
                machine.kill();
                sleep(time).await;
                machine.restart();
            }
            Self::Cut => proxies.iter().for_each(Proxy::cut),
            Self::Network(traffic, client, time) => {
                let chosen = || {
                    let all = proxies.iter().enumerate();
                    all.filter(|(at, _)| client.is_none_or(|client| client == *at))
                };
                chosen().for_each(|(_, proxy)| proxy.set(traffic));
                sleep(time).await;
                chosen().for_each(|(_, proxy)| proxy.set(Traffic::Passes));
                if traffic != Traffic::Refused {
                    // An answer that was swallowed leaves its connection without a beginning.
                    chosen().for_each(|(_, proxy)| proxy.cut());
                }
            }
            _ => match machine {
                Machine::Redis(_) => self.inject_into_redis(machine).await,
                Machine::Postgres(_) => self.inject_into_postgres(&machine.url()).await,
            },
        }
    }

    async fn inject_into_redis(self, machine: &Machine) {
        let done = |words: &[&str]| {
            let answer = machine.ask(words);
            assert!(!answer.starts_with('-'), "{words:?}: {answer}");
        };
        match self {
            Self::Dismissed => done(&["CLIENT", "KILL", "TYPE", "normal"]),
            Self::ScriptFlush => done(&["SCRIPT", "FLUSH"]),
            Self::Copied => done(&["SAVE"]),
            Self::Full(time) => {
                done(&["CONFIG", "SET", "maxmemory", "1"]);
                sleep(time).await;
                done(&["CONFIG", "SET", "maxmemory", "0"]);
            }
            Self::ReadOnly(time) => {
                // It follows a server that never answers, and keeps what it has.
                let master = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
                let port = master.local_addr().unwrap().port().to_string();
                done(&["REPLICAOF", "127.0.0.1", &port]);
                sleep(time).await;
                done(&["REPLICAOF", "NO", "ONE"]);
            }
            _ => {}
        }
    }

    async fn inject_into_postgres(self, url: &str) {
        let mut admin = PgConnection::connect(url).await.unwrap();
        let run = async |admin: &mut PgConnection, sql: &'static str| {
            admin.execute(raw_sql(sql)).await.unwrap();
        };
        match self {
            Self::Dismissed => {
                let sql = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
                     WHERE pid <> pg_backend_pid() AND backend_type = 'client backend'";
                run(&mut admin, sql).await;
            }
            Self::ReadOnly(time) => {
                run(&mut admin, "SET default_transaction_read_only = off").await;
                let on = "ALTER SYSTEM SET default_transaction_read_only = on";
                run(&mut admin, on).await;
                run(&mut admin, "SELECT pg_reload_conf()").await;
                sleep(time).await;
                let off = "ALTER SYSTEM RESET default_transaction_read_only";
                run(&mut admin, off).await;
                run(&mut admin, "SELECT pg_reload_conf()").await;
            }
            Self::Locked(time) => {
                let lock = "BEGIN; LOCK TABLE session_records IN ACCESS EXCLUSIVE MODE";
                run(&mut admin, lock).await;
                sleep(time).await;
                run(&mut admin, "ROLLBACK").await;
            }
            _ => {}
        }
        let _ = admin.close().await;
    }
}
