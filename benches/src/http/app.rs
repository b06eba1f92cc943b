//! An application with our layer on our stores, and the same application without sessions.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::routing::get;
use session_core::store::SessionStore;
use session_core::{SessionHandle, Sessions};
use session_tower::{Current, SameOrigin, Session, SessionLayer};
use store_layers::Cached;
use store_memory::MemoryStore;
use store_postgres::PostgresStore;
use store_redis::RedisStore;

use super::raw_redis::RawRedis;
use super::user::{Accounts, User};
use super::{App, IGNORE, ROUTES, Site, SiteSetup, Tier, minimal};
use crate::payload::{COUNTER, Payload};
use crate::subject::Role;

impl Site {
    /// The sites with our stores, and those without sessions.
    #[must_use]
    pub fn all() -> Vec<Self> {
        let on_axum = [
            Self::new("no session, axum", Role::Floor, Tier::None, |_| async {
                let routes = ROUTES.into_iter().chain([IGNORE]);
                let add = |router: Router, route| router.route(route, get(ignore));
                App::Router(routes.fold(Router::new(), add))
            })
            .also_in_process(),
            Self::new(
                "session-tower, memory",
                Role::Ours,
                Tier::Memory,
                |it| async { ours(MemoryStore::new(), it) },
            )
            .also_in_process(),
            Self::new(
                "session-tower, Redis",
                Role::Ours,
                Tier::Redis,
                |it| async { ours(redis(&it).await, it) },
            ),
            Self::new(
                "session-tower, `Cached` Redis",
                Role::Ours,
                Tier::Redis,
                |it| async { ours(cached(redis(&it).await), it) },
            ),
            Self::new(
                "session-tower, PostgreSQL",
                Role::Ours,
                Tier::Postgres,
                |it| async { ours(postgres(&it).await, it) },
            ),
            Self::new(
                "session-tower, `Cached` PostgreSQL",
                Role::Ours,
                Tier::Postgres,
                |it| async { ours(cached(postgres(&it).await), it) },
            ),
        ];
        let sites = on_axum.into_iter().chain(Self::on_actix());
        sites.chain(Self::limits()).collect()
    }

    /// The sites that show how fast ours could become.
    fn limits() -> [Self; 5] {
        [
            Self::new(
                "minimal layer, memory",
                Role::Floor,
                Tier::Memory,
                |it| async { minimal(MemoryStore::new(), it) },
            )
            .also_in_process(),
            Self::new(
                "minimal layer, Redis",
                Role::Floor,
                Tier::Redis,
                |it| async { minimal(redis(&it).await, it) },
            ),
            Self::new(
                "minimal layer, `Cached` Redis",
                Role::Floor,
                Tier::Redis,
                |it| async { minimal(cached(redis(&it).await), it) },
            ),
            Self::new(
                "session-tower, raw redis-rs",
                Role::Floor,
                Tier::Redis,
                |it| async { ours(RawRedis::connect(&it.redis).await, it) },
            ),
            Self::new(
                "minimal layer, raw redis-rs",
                Role::Floor,
                Tier::Redis,
                |it| async { minimal(RawRedis::connect(&it.redis).await, it) },
            ),
        ]
        .map(Self::without_users)
    }
}

pub(super) async fn redis(setup: &SiteSetup) -> RedisStore {
    RedisStore::connect(&setup.redis).await.unwrap()
}

async fn postgres(setup: &SiteSetup) -> PostgresStore {
    let builder = PostgresStore::builder(setup.postgres.as_str());
    builder.migrate().await.unwrap();
    builder.connect().await.unwrap()
}

fn cached<S: SessionStore>(store: S) -> Cached<S> {
    let cached = Cached::builder(store, Duration::from_secs(10));
    cached.start().unwrap()
}

fn ours(store: impl SessionStore, setup: SiteSetup) -> App {
    let payload = Arc::new(setup.payload);
    let start = get(|session: Session| async move { start(&session, &payload).await });
    let routes = Router::new()
        .route("/start", start.clone())
        .route(IGNORE, get(ignore))
        .route("/read", get(async |it: Session| read(&it).await))
        .route("/count", get(async |it: Session| count(&it).await))
        .route("/user/start", start)
        .route(
            "/user/read",
            get(async |_: Current<User>, it: Session| read(&it).await),
        )
        .route(
            "/user/count",
            get(async |_: Current<User>, it: Session| count(&it).await),
        );
    let layer = SessionLayer::new(sessions(store))
        .with_proxies(1)
        .with_same_origin(SameOrigin::new().with_forwarded(true));
    App::Router(routes.layer(layer))
}

/// Only `/start` has our layer.
fn minimal(store: impl SessionStore, setup: SiteSetup) -> App {
    let (store, payload) = (Arc::new(store), Arc::new(setup.payload));
    let start = get(|session: Session| async move { start(&session, &payload).await });
    let layer = SessionLayer::new(sessions(Arc::clone(&store)));
    App::Router(minimal::routes(store).route("/start", start.layer(layer)))
}

pub(super) fn sessions(store: impl SessionStore) -> Sessions {
    Sessions::builder(store).users(Accounts).build()
}

/// The handler of every site that does not use its session.
pub async fn ignore() -> String {
    1_u64.to_string()
}

pub(super) async fn start(session: &SessionHandle, payload: &Payload) -> &'static str {
    session.sign_in_as(&User::next()).await.unwrap();
    for (name, value) in &payload.entries {
        let value: serde_json::Value = serde_json::from_str(value).unwrap();
        session.insert(name.as_str(), &value).await.unwrap();
    }
    ""
}

pub(super) async fn read(session: &SessionHandle) -> String {
    let visits: Option<u64> = session.get(COUNTER).await.unwrap();
    visits.unwrap().to_string()
}

/// Reads and then writes, like the peers. `update` would count concurrent requests correctly.
pub(super) async fn count(session: &SessionHandle) -> String {
    let visits: Option<u64> = session.get(COUNTER).await.unwrap();
    let visits = visits.unwrap() + 1;
    session.insert(COUNTER, &visits).await.unwrap();
    visits.to_string()
}
