//! The least work that a store on Redis can be: the limit of any tuning of ours.
//!
//! A load is a `GET`, and a change is the shortest script that compares and sets, both straight on
//! the driver's connection. There are no timeouts, failovers, retries or expiry. A conflict is
//! ignored: the load uses a thousand sessions in turn, and has hardly any.

use async_trait::async_trait;
use redis::aio::MultiplexedConnection;
use redis::{AsyncCommands as _, AsyncConnectionConfig, cmd};
use session_core::store::{
    Abilities, ApplyOutcome, Change, CreateOutcome, Freshness, LoadOutcome, NewRecord, Record,
    Remember, SessionId, SessionStore, SignInOutcome, StoreError, StoreFacts, Subject, Ticket,
};
use session_core::{Clock as _, SignInLimit, SystemClock};
use store_memory::MemoryStore;

/// The first 64 bytes of a record hold its revision.
const COMPARE_AND_SET: &str = "if redis.call('GETRANGE', KEYS[1], '0', '63') == ARGV[1] then \
                               return redis.call('SET', KEYS[1], ARGV[2], 'KEEPTTL') end";

#[derive(Debug)]
pub(super) struct RawRedis {
    redis: MultiplexedConnection,
    script: String,
    /// Answers the calls that are not measured.
    memory: MemoryStore,
}

impl RawRedis {
    pub(super) async fn connect(url: &str) -> Self {
        let client = redis::Client::open(url).unwrap();
        let config = AsyncConnectionConfig::new().set_response_timeout(None);
        let mut redis = client
            .get_multiplexed_async_connection_with_config(&config)
            .await
            .unwrap();
        let load = cmd("SCRIPT").arg("LOAD").arg(COMPARE_AND_SET).take();
        Self {
            script: load.query_async(&mut redis).await.unwrap(),
            redis,
            memory: MemoryStore::new(),
        }
    }
}

#[async_trait]
impl SessionStore for RawRedis {
    fn facts(&self) -> &StoreFacts {
        self.memory.facts()
    }

    fn abilities(&self) -> Abilities<'_> {
        Abilities::default()
    }

    async fn load(&self, id: SessionId, _: Freshness) -> Result<LoadOutcome, StoreError> {
        let value: Option<Vec<u8>> = self.redis.clone().get(id.as_bytes()).await.unwrap();
        let record = value.map(|value| Record::from_bytes(value).unwrap());
        Ok(record.map_or(LoadOutcome::Absent, LoadOutcome::Live))
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        let previous = seen.unwrap().clone();
        let record = previous
            .apply(change, SystemClock.now(), &self.facts().bounds)
            .unwrap();
        let mut set = redis::Cmd::with_capacity(6, 1024);
        set.arg("EVALSHA")
            .arg(&self.script)
            .arg(1)
            .arg(id.as_bytes());
        set.arg(&previous.as_bytes()[..64]).arg(record.as_bytes());
        set.exec_async(&mut self.redis.clone()).await.unwrap();
        Ok(ApplyOutcome::Applied { previous, record })
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let outcome = self.memory.sign_in(ticket, id, record, limit).await?;
        if let SignInOutcome::Admitted { record, .. } = &outcome {
            let mut redis = self.redis.clone();
            let () = redis.set(id.as_bytes(), record.as_bytes()).await.unwrap();
        }
        Ok(outcome)
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        self.memory.create(id, record).await
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        self.memory.delete(id, remember).await
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        self.memory.ticket(subject).await
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.memory.sessions_of(subject).await
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        self.memory.revoke(subject, except).await
    }
}
