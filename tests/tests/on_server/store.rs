//! The example store on PostgreSQL, with one mistake that authors make.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use session_core::SystemClock;
use session_core::store::database::{
    Database, DatabaseStore, Failure, Overtaken, Row, Select, Transaction,
};
use session_core::store::{Clock as _, SessionStore as _, Shard, Timestamp};
use sqlx::postgres::PgPool;
use store_postgres::sqlx;
use third_party_store::postgres::{self, MyDatabase, MyTransaction, connections};
use tokio::sync::{Mutex, MutexGuard};

/// Shorter than the timeout of the store.
const DRIVER_TIMEOUT: Duration = Duration::from_secs(2);

/// The end of an address that stands for another node.
pub(crate) const OTHER_NODE: &str = "&application_name=other";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    None,
    NeverOpens,
    OtherNodeLosesWrites,
    /// It commits after 1,000 rows, and writes the rest in another transaction.
    CommitsInChunks,
    StaticMutex,
    StaticCache,
    /// After a failed commit, it writes the same rows again.
    ResendsRows,
    /// After a failed commit, it has the whole step repeated.
    RepeatsTheStep,
    FailedCommitIsOk,
    FailedReadIsEmpty,
    ReadsTheTimeBeforeTheLock,
    RoundsTheExpiry,
    FindsNothingExpired,
    KeepsTheFirstExpiry,
    /// It learns the server's own port, as the drivers of replica sets do.
    BypassesTheProxy,
}

pub(crate) async fn open(url: String, fault: Fault) -> Result<DatabaseStore<Faulty>, Failure> {
    let fault = match fault {
        Fault::NeverOpens => return Err("no such database".into()),
        Fault::OtherNodeLosesWrites if !url.ends_with(OTHER_NODE) => Fault::None,
        _ => fault,
    };

    let mut options: sqlx::postgres::PgConnectOptions = url.parse()?;
    let monitor = connections(options.clone());
    if fault == Fault::BypassesTheProxy {
        options = std::env::var(crate::URL)?.parse()?;
    }

    let pool = connections(options);
    let facts = postgres::open(pool.clone()).await?.facts().clone();
    let database = Faulty {
        database: MyDatabase(pool),
        fault,
        heartbeat: tokio::spawn(send_heartbeats(monitor)),
    };
    Ok(DatabaseStore::new(database, facts))
}

/// Far more often than real drivers do, so that they fall into many calls.
async fn send_heartbeats(monitor: PgPool) {
    loop {
        let _ = sqlx::raw_sql("SELECT 1").execute(&monitor).await;
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[derive(Debug)]
pub(crate) struct Faulty {
    database: MyDatabase,
    fault: Fault,
    heartbeat: tokio::task::JoinHandle<()>,
}

impl Drop for Faulty {
    fn drop(&mut self) {
        self.heartbeat.abort();
    }
}

static LOCK: Mutex<()> = Mutex::const_new(());
static CACHE: Mutex<BTreeMap<[u8; 16], Row>> = Mutex::const_new(BTreeMap::new());

impl Database for Faulty {
    type Transaction = FaultyTransaction;

    async fn begin(&self, mut shards: &[Shard]) -> Result<FaultyTransaction, Failure> {
        let mut early = None;
        if self.fault == Fault::ReadsTheTimeBeforeTheLock {
            early = Some(self.database.begin(&[]).await?.now().await?);
        }

        let mut lock = None;
        if self.fault == Fault::StaticMutex && !shards.is_empty() {
            lock = Some(LOCK.lock().await);
            shards = &[];
        }

        Ok(FaultyTransaction {
            transaction: self.database.begin(shards).await?,
            database: self.database.clone(),
            fault: self.fault,
            written: Vec::new(),
            early,
            _lock: lock,
        })
    }

    async fn find(&self, ids: Vec<[u8; 16]>) -> Result<(Timestamp, Vec<Row>), Failure> {
        let finding = self.database.find(ids);
        match self.fault {
            Fault::FailedReadIsEmpty => match tokio::time::timeout(DRIVER_TIMEOUT, finding).await {
                Ok(Ok(found)) => Ok(found),
                _ => Ok((SystemClock.now(), Vec::new())),
            },
            Fault::StaticCache => {
                let (now, rows) = finding.await?;
                let cache = CACHE.lock().await;
                let cached = rows.iter().map(|row| cache.get(&row.id).unwrap_or(row));
                Ok((now, cached.cloned().collect()))
            }
            _ => finding.await,
        }
    }
}

pub(crate) struct FaultyTransaction {
    transaction: MyTransaction,
    database: MyDatabase,
    fault: Fault,
    written: Vec<Row>,
    early: Option<Timestamp>,
    _lock: Option<MutexGuard<'static, ()>>,
}

impl Transaction for FaultyTransaction {
    async fn read(&mut self, rows: &Select) -> Result<Vec<Row>, Failure> {
        if self.fault == Fault::FindsNothingExpired && matches!(rows, Select::Expired { .. }) {
            return Ok(Vec::new());
        }
        self.transaction.read(rows).await
    }

    async fn write(&mut self, rows: &[Row]) -> Result<(), Failure> {
        let mut rows = rows.to_vec();
        for row in &mut rows {
            match self.fault {
                Fault::RoundsTheExpiry => row.expires_at += 1_000 - row.expires_at % 1_000,
                Fault::KeepsTheFirstExpiry => {
                    let stored = self.transaction.read(&Select::Ids(vec![row.id])).await?;
                    row.expires_at = stored.first().unwrap_or(row).expires_at;
                }
                Fault::StaticCache => drop(CACHE.lock().await.insert(row.id, row.clone())),
                _ => {}
            }
        }

        if self.fault == Fault::CommitsInChunks && rows.len() > 1_000 {
            let rest = rows.split_off(1_000);
            self.transaction.write(&rows).await?;
            let next = self.database.begin(&[]).await?;
            mem::replace(&mut self.transaction, next).commit().await?;
            rows = rest;
        }

        self.transaction.write(&rows).await?;
        self.written.extend(rows);
        Ok(())
    }

    async fn remove(&mut self, ids: &[[u8; 16]]) -> Result<(), Failure> {
        self.transaction.remove(ids).await
    }

    async fn commit(self) -> Result<(), Failure> {
        if self.fault == Fault::OtherNodeLosesWrites {
            return Ok(());
        }

        let Err(failure) = self.transaction.commit().await else {
            return Ok(());
        };
        match self.fault {
            Fault::FailedCommitIsOk => Ok(()),
            Fault::RepeatsTheStep => Err(Overtaken.into()),
            Fault::ResendsRows => {
                let mut again = self.database.begin(&[]).await?;
                again.write(&self.written).await?;
                again.commit().await
            }
            _ => Err(failure),
        }
    }

    async fn now(&mut self) -> Result<Timestamp, Failure> {
        let now = self.transaction.now().await?;
        Ok(self.early.unwrap_or(now))
    }
}
