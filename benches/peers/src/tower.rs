//! tower-sessions with axum-login, on each of its stores.

use std::any::Any;
use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use axum_login::{AuthManagerLayerBuilder, AuthSession, AuthUser, AuthnBackend};
use benches::{
    App, COUNTER, Contender, Payload, Role, Setup, Site, Subject, Tier, User, Weight, ignore,
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime};
use tower_sessions::session::{Id, Record};
use tower_sessions::{MemoryStore, Session, SessionManagerLayer, SessionStore};
use tower_sessions_moka_store::MokaStore;
use tower_sessions_redis_store::RedisStore;
use tower_sessions_redis_store::fred::prelude::Pool;
use tower_sessions_sqlx_store::{MySqlStore, PostgresStore, SqliteStore};

use crate::pools::Settings;
use crate::sqlx_sqlite;

#[derive(Clone, Debug)]
struct Account(User);

#[derive(Clone)]
struct Accounts;

type Reply<T> = Result<T, StatusCode>;

fn unavailable<E>(_: E) -> StatusCode {
    StatusCode::SERVICE_UNAVAILABLE
}

struct Peer<S> {
    store: S,
    ids: Vec<Mutex<Id>>,
    object: Value,
    /// The records that callers have after a load, one for each concurrent call.
    held: Mutex<Vec<Record>>,
}

impl<S: SessionStore> Peer<S> {
    fn new(store: S, setup: &Setup) -> Self {
        Self {
            store,
            ids: (0..setup.sessions).map(|_| Mutex::default()).collect(),
            object: setup.payload.to_object(),
            held: Mutex::default(),
        }
    }

    fn record(&self) -> Record {
        let data = self.object.as_object().unwrap().clone();
        Record {
            id: Id::default(),
            data: data.into_iter().collect(),
            expiry_date: OffsetDateTime::now_utc() + Duration::minutes(30),
        }
    }
}

impl<S: SessionStore> Subject for Peer<S> {
    async fn prepare(&self, at: usize) {
        let mut record = self.record();
        self.store.create(&mut record).await.unwrap();
        *self.ids[at].lock() = record.id;
    }

    async fn load(&self, at: usize) {
        let id = *self.ids[at].lock();
        let found = self.store.load(&id).await.unwrap();
        assert!(found.is_some(), "a session is gone");
    }

    async fn write(&self, at: usize, value: usize) {
        let held = self.held.lock().pop();
        let mut record = held.unwrap_or_else(|| self.record());
        record.id = *self.ids[at].lock();
        record.data.insert(COUNTER.to_owned(), json!(value));
        self.store.save(&record).await.unwrap();
        self.held.lock().push(record);
    }

    async fn create(&self) {
        self.store.create(&mut self.record()).await.unwrap();
    }
}

/// Fills a store, to measure its memory.
async fn fill<S: SessionStore>(store: S, sessions: usize, payload: Payload) -> Box<dyn Any> {
    let setup = Setup {
        sessions: 0,
        payload: Arc::new(payload),
        url: String::new(),
    };
    let peer = Peer::new(store, &setup);
    for _ in 0..sessions {
        peer.create().await;
    }
    Box::new(peer)
}

impl AuthUser for Account {
    type Id = String;

    fn id(&self) -> String {
        self.0.id.clone()
    }

    fn session_auth_hash(&self) -> &[u8] {
        self.0.password_hash.as_bytes()
    }
}

impl AuthnBackend for Accounts {
    type User = Account;
    type Credentials = ();
    type Error = Infallible;

    async fn authenticate(&self, (): ()) -> Result<Option<Account>, Infallible> {
        Ok(None)
    }

    async fn get_user(&self, id: &String) -> Result<Option<Account>, Infallible> {
        Ok(Some(Account(User::with_id(id))))
    }
}

/// Only the routes below `/user` pay for axum-login.
async fn site(store: impl SessionStore + Clone, payload: Payload) -> App {
    let start = move |session: Session| async move {
        for (name, value) in &payload.entries {
            let value: Value = serde_json::from_str(value).unwrap();
            session.insert(name, value).await.unwrap();
        }
    };
    let fill = start.clone();
    let sign_in = move |auth: AuthSession<Accounts>, session: Session| async move {
        log_in(auth).await?;
        fill(session).await;
        Reply::Ok(())
    };
    let user_read = async |auth: AuthSession<Accounts>, session: Session| {
        user(auth).await.ok_or(StatusCode::UNAUTHORIZED)?;
        Reply::Ok(read(session).await)
    };
    let user_count = async |auth: AuthSession<Accounts>, session: Session| {
        user(auth).await.ok_or(StatusCode::UNAUTHORIZED)?;
        Reply::Ok(count(session).await)
    };
    let sessions = SessionManagerLayer::new(store);
    let with_users = Router::new()
        .route("/user/start", get(sign_in))
        .route("/user/sign-in", get(log_in))
        .route("/user/attempt", get(log_in))
        .route("/user/end", get(log_out))
        .route("/user/read", get(user_read))
        .route("/user/count", get(user_count))
        .layer(AuthManagerLayerBuilder::new(Accounts, sessions.clone()).build());
    let routes = Router::new()
        .route("/start", get(start))
        .route("/ignore", get(ignore))
        .route("/read", get(read))
        .route("/count", get(count));
    App::Router(routes.layer(sessions).merge(with_users))
}

async fn read(session: Session) -> String {
    let visits: Option<u64> = session.get(COUNTER).await.unwrap();
    visits.unwrap().to_string()
}

async fn count(session: Session) -> String {
    let visits: Option<u64> = session.get(COUNTER).await.unwrap();
    let visits = visits.unwrap() + 1;
    session.insert(COUNTER, visits).await.unwrap();
    visits.to_string()
}

async fn log_in(auth: AuthSession<Accounts>) -> Reply<()> {
    auth.login(&Account(User::next()))
        .await
        .map_err(unavailable)
}

async fn log_out(auth: AuthSession<Accounts>) -> Reply<()> {
    auth.logout().await.map(drop).map_err(unavailable)
}

async fn user(auth: AuthSession<Accounts>) -> Option<Account> {
    auth.user().await
}

pub(crate) fn memory() -> Contender {
    Contender::new("tower-sessions memory", Role::Peer, |setup| async move {
        Peer::new(MemoryStore::default(), &setup)
    })
}

pub(crate) fn memory_weight() -> Weight {
    Weight {
        name: "tower-sessions memory",
        role: Role::Peer,
        is_node: false,
        fill: |sessions, payload| Box::pin(fill(MemoryStore::default(), sessions, payload)),
    }
}

pub(crate) fn memory_site() -> Site {
    Site::new("tower-sessions memory", Role::Peer, Tier::Memory, |setup| {
        site(MemoryStore::default(), setup.payload)
    })
    .also_in_process()
}

async fn redis_store(url: &str, settings: Settings) -> RedisStore<Pool> {
    RedisStore::new(settings.redis(url).await)
}

async fn postgres_store(url: &str, settings: Settings) -> PostgresStore {
    let store = PostgresStore::new(settings.sqlx().connect(url).await.unwrap());
    let store = store.with_table_name(settings.table()).unwrap();
    store.migrate().await.unwrap();
    store
}

async fn mysql_store(url: &str, settings: Settings) -> MySqlStore {
    let store = MySqlStore::new(settings.sqlx().connect(url).await.unwrap());
    let store = store.with_table_name(settings.table()).unwrap();
    store.migrate().await.unwrap();
    store
}

pub(crate) fn moka() -> Contender {
    Contender::new("tower-sessions moka", Role::Peer, |setup| async move {
        Peer::new(MokaStore::new(None), &setup)
    })
}

pub(crate) fn redis(settings: Settings) -> Contender {
    let name = settings.name("tower-sessions redis");
    Contender::new(name, Role::Peer, move |setup| async move {
        Peer::new(redis_store(&setup.url, settings).await, &setup)
    })
}

pub(crate) fn postgres(settings: Settings) -> Contender {
    let name = settings.name("tower-sessions postgres");
    Contender::new(name, Role::Peer, move |setup| async move {
        Peer::new(postgres_store(&setup.url, settings).await, &setup)
    })
}

pub(crate) fn mysql(settings: Settings) -> Contender {
    let name = settings.name("tower-sessions mysql");
    Contender::new(name, Role::Peer, move |setup| async move {
        Peer::new(mysql_store(&setup.url, settings).await, &setup)
    })
}

pub(crate) fn sqlite(full: bool, settings: Settings) -> Contender {
    let name = if full {
        "tower-sessions sqlite, full"
    } else {
        "tower-sessions sqlite"
    };
    Contender::new(settings.name(name), Role::Peer, move |setup| async move {
        let file = format!("peer-{settings:?}");
        let store = SqliteStore::new(sqlx_sqlite::pool(&setup, &file, full, settings).await);
        store.migrate().await.unwrap();
        Peer::new(store, &setup)
    })
}

pub(crate) fn moka_weight() -> Weight {
    Weight {
        name: "tower-sessions moka",
        role: Role::Peer,
        is_node: false,
        fill: |sessions, payload| Box::pin(fill(MokaStore::new(None), sessions, payload)),
    }
}

pub(crate) fn moka_site() -> Site {
    Site::new("tower-sessions moka", Role::Peer, Tier::Memory, |setup| {
        site(MokaStore::new(None), setup.payload)
    })
}

pub(crate) fn sites(settings: Settings) -> [Site; 3] {
    [
        Site::new(
            settings.name("tower-sessions redis"),
            Role::Peer,
            Tier::Redis,
            move |setup| async move {
                let store = redis_store(&setup.redis, settings.adapted_to(&setup)).await;
                site(store, setup.payload).await
            },
        ),
        Site::new(
            settings.name("tower-sessions postgres"),
            Role::Peer,
            Tier::Postgres,
            move |setup| async move {
                let store = postgres_store(&setup.postgres, settings.adapted_to(&setup)).await;
                site(store, setup.payload).await
            },
        ),
        Site::new(
            settings.name("tower-sessions mysql"),
            Role::Peer,
            Tier::MySql,
            move |setup| async move {
                let store = mysql_store(&setup.mysql, settings.adapted_to(&setup)).await;
                site(store, setup.payload).await
            },
        ),
    ]
    .map(Site::also_at_a_distance)
}
