//! tower-sessions and axum-login with `tower-sessions-redis-store`, in the newest versions that
//! this store supports.

use std::convert::Infallible;

use axum::{Router, extract::State, routing::post};
use axum_login_for_stores::{AuthManagerLayerBuilder, AuthSession, AuthUser, AuthnBackend};
use test_servers::RedisServer;
use tower_sessions_for_stores::{Session, SessionManagerLayer, SessionStore};
use tower_sessions_redis_store::RedisStore;
use tower_sessions_redis_store::fred::prelude::{ClientLike as _, Config, Pool};

use crate::{Backend, Browser, NOBODY, User, write_during_sign_out};

/// The store saves with `SET XX`, which does not restore a deleted session. Its driver takes
/// Redis's refusal for an error.
#[tokio::test]
async fn a_write_during_a_sign_out_leaves_the_user_signed_out() {
    let redis = RedisServer::start(&[]);
    let config = Config::from_url(&redis.url()).unwrap();
    let pool = Pool::new(config, None, None, None, 1).unwrap();
    pool.connect();
    pool.wait_for_connect().await.unwrap();

    let browser = browser(RedisStore::new(pool));
    assert_eq!(write_during_sign_out(browser, 500).await, [NOBODY, NOBODY]);
}

impl AuthUser for User {
    type Id = String;

    fn id(&self) -> String {
        self.name.to_owned()
    }

    fn session_auth_hash(&self) -> &[u8] {
        self.password_hash.as_bytes()
    }
}

impl AuthnBackend for Backend {
    type User = User;
    type Credentials = ();
    type Error = Infallible;

    async fn authenticate(&self, (): ()) -> Result<Option<User>, Infallible> {
        Ok(Some(self.alice()))
    }

    async fn get_user(&self, _: &String) -> Result<Option<User>, Infallible> {
        Ok(Some(self.alice()))
    }
}

fn browser(store: impl SessionStore + Clone) -> Browser<Router> {
    let backend = Backend::default();
    let sessions = SessionManagerLayer::new(store);
    let server = Router::new()
        .route("/sign-in", post(sign_in))
        .route("/sign-out", post(sign_out))
        .route("/me", post(me))
        .route("/write-a", post(write_a))
        .layer(AuthManagerLayerBuilder::new(backend.clone(), sessions).build())
        .with_state(backend.clone());
    Browser::new(server, backend)
}

async fn sign_in(mut auth: AuthSession<Backend>, backend: State<Backend>) {
    auth.login(&backend.alice()).await.unwrap();
}

async fn sign_out(mut auth: AuthSession<Backend>) {
    auth.logout().await.unwrap();
}

async fn me(auth: AuthSession<Backend>) -> &'static str {
    auth.user.map_or(NOBODY, |user| user.name)
}

async fn write_a(session: Session, backend: State<Backend>) {
    session.insert("a", 'a').await.unwrap();
    backend.hold().await;
}
