//! Two stores of which one is drained into the other, half way: one server has switched, the other
//! has not, and the sessions of every case are in both. For every pair of memory, Redis and
//! Postgres, from SQLite to Postgres, from there to MySQL, and back to memory.

use std::any::Any;
use std::sync::Arc;

use session_conformance::{Opened, Suite};
use session_core::ManualClock;
use session_core::store::{Consistency, SessionId, SessionStore, SharedStore};
use store_layers::Draining;
use store_memory::MemoryStore;
use store_redis::RedisStore;
use test_example::Tier::{self, Quick, Release};
use test_intercept::{Intercept, Interceptor, Verb};
use test_support::mysql::Tables;
use test_support::postgres::Schema;
use test_support::redis;
use test_support::sqlite::File;

use crate::{by_test_clock, opened};

/// A store that is drained, or drained into.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Memory,
    Redis,
    Postgres,
    MySql,
    Sqlite,
}

/// Two handles to one store, as two servers have them, and the guard that ends what it stands on.
type Handles = ([SharedStore; 2], Box<dyn Any + Send + Sync>);

fn shared<S: SessionStore>(stores: [S; 2]) -> [SharedStore; 2] {
    stores.map(|store| Arc::new(store) as SharedStore)
}

impl Kind {
    async fn open(self, clock: ManualClock) -> Handles {
        match self {
            Self::Memory => {
                let store = MemoryStore::builder().clock(clock).build();
                (shared([store.clone(), store]), Box::new(()))
            }
            Self::Redis => {
                let server = RedisStore::builder(test_servers::redis().url());
                let stores = redis::two(server.clock(clock)).await;
                (shared(stores), Box::new(()))
            }
            Self::Postgres => {
                let schema = Schema::new();
                (shared(schema.two(clock).await), Box::new(schema))
            }
            Self::MySql => {
                let tables = Tables::new();
                (shared(tables.two(clock).await), Box::new(tables))
            }
            Self::Sqlite => {
                let file = File::new();
                (shared(file.two(clock).await), Box::new(file))
            }
        }
    }
}

pub(crate) fn suites() -> [(Tier, &'static str, Suite); 10] {
    use Kind::{Memory, MySql, Postgres, Redis, Sqlite};
    let pairs = [
        (Quick, "memory_to_memory", Memory, Memory),
        (Release, "memory_to_redis", Memory, Redis),
        (Release, "memory_to_postgres", Memory, Postgres),
        (Release, "redis_to_memory", Redis, Memory),
        (Release, "redis_to_postgres", Redis, Postgres),
        (Release, "postgres_to_memory", Postgres, Memory),
        (Release, "postgres_to_redis", Postgres, Redis),
        (Release, "sqlite_to_postgres", Sqlite, Postgres),
        (Release, "postgres_to_mysql", Postgres, MySql),
        (Release, "mysql_to_memory", MySql, Memory),
    ];
    pairs.map(|(tier, name, old, new)| {
        let suite = by_test_clock(move |clock| open(old, new, clock));
        (tier, name, suite.consistency(Consistency::PerSession))
    })
}

async fn open(old: Kind, new: Kind, clock: ManualClock) -> Opened {
    let (old, old_guard) = old.open(clock.clone()).await;
    let (new, new_guard) = new.open(clock).await;
    let [new, new_too] = new;
    let [old, old_too] = old;
    let reading = Draining::new(new, old).unwrap();
    let switched = Draining::new(new_too, old_too).unwrap();
    switched.switch();
    let half_switched = |own: &Server, other: &Server| {
        let servers = [reading.clone(), switched.clone()];
        let by = HalfSwitched {
            servers,
            other: other.clone(),
        };
        Intercept::new(own.clone(), by)
    };
    let handles = [
        half_switched(&reading, &switched),
        half_switched(&switched, &reading),
    ];
    opened(handles).holding(old_guard).holding(new_guard)
}

type Server = Draining<SharedStore, SharedStore>;

/// Two servers behind a balancer, as one store. An id says which of them makes the session, so that
/// of all sessions of a case half are in each store; everything else they do in turns, by the same
/// id.
#[derive(Debug)]
struct HalfSwitched {
    /// The server that still reads both stores and creates in the old one, and the one that has
    /// switched.
    servers: [Server; 2],
    /// The server that does half of what concerns a session; the one behind this handle does all
    /// else.
    other: Server,
}

impl Interceptor<Server> for HalfSwitched {
    fn route<'a>(&'a self, own: &'a Server, verb: Verb, id: Option<SessionId>) -> &'a Server {
        let Some(id) = id else {
            return own;
        };
        match verb {
            Verb::Create | Verb::SignIn => &self.servers[usize::from(id.as_bytes()[15] % 2)],
            _ if id.as_bytes()[14].is_multiple_of(2) => own,
            _ => &self.other,
        }
    }
}
