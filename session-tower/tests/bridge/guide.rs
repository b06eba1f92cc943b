use std::convert::Infallible;

use axum::http::StatusCode;
use axum::routing::{Route, get, post};
use axum::{Form, Router};
use axum_login::{AuthManager, AuthSession, AuthUser, AuthnBackend, login_required};
use session_tower::bridge::{AxumLogin, Bridge, OldCookie};
use session_tower::{BoxError, SessionLayer, Sessions, Site};
use tower_sessions::cookie::time::Duration;
use tower_sessions::{Expiry, SessionStore};

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    // Your store as before, such as `tower_sessions_sqlx_store::SqliteStore::new(pool)`.
    let legacy = tower_sessions::MemoryStore::default();
    let store = store_sqlite::SqliteStore::open("sessions.db").await?;
    let site = Site::from_env()?; // or `Site::new(&config.public_url)?`

    let app = router(auth_layer(Sessions::new(store), &site, legacy));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app).await?)
}

type Manager = fn(Route, Backend, &'static str) -> AuthManager<Route, Backend>;
type AuthLayer = AxumLogin<Backend, Manager>;

// Was `AuthManagerLayerBuilder::new(Backend, SessionManagerLayer::new(legacy)).build()`.
fn auth_layer(sessions: Sessions, site: &Site, legacy: impl SessionStore) -> AuthLayer {
    let longest = Duration::days(7);
    Bridge::new(SessionLayer::for_site(sessions, site))
        .with_expiry(Expiry::OnInactivity(longest)) // yours; `OnSessionEnd` if you set none
        .adopting(legacy, OldCookie::plain("id"), longest.unsigned_abs())
        .axum_login(Backend, AuthManager::new)
}

fn router(auth: AuthLayer) -> Router {
    Router::new()
        .route("/", get("Welcome!"))
        .route_layer(login_required!(Backend))
        .route("/login", post(login))
        .layer(auth)
        .route("/style.css", get("")) // static files and health checks: after the layer
}

#[tokio::test]
async fn a_user_signs_in() {
    let site = Site::new("https://app.test").unwrap();
    let legacy = tower_sessions::MemoryStore::default();
    let app = session_tower::testing::TestApp::new(store_memory::MemoryStore::new(), |sessions| {
        router(auth_layer(sessions, &site, legacy))
    });

    let browser = app.client();
    assert_eq!(browser.get("/").await.status(), 401);
    browser.post("/login", &[("password", "wonderland")]).await;
    assert_eq!(browser.get("/").await.text(), "Welcome!");
}

// The rest stands for your own code, which does not change.

#[derive(serde::Deserialize)]
struct Login {
    password: String,
}

async fn login(auth: AuthSession<Backend>, Form(form): Form<Login>) -> StatusCode {
    let Ok(Some(user)) = auth.authenticate(form).await else {
        return StatusCode::UNAUTHORIZED;
    };
    match auth.login(&user).await {
        Ok(()) => StatusCode::NO_CONTENT,
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

#[derive(Clone, Debug)]
struct User(i64);

impl AuthUser for User {
    type Id = i64;

    fn id(&self) -> i64 {
        self.0
    }

    fn session_auth_hash(&self) -> &[u8] {
        b"$argon2id$..."
    }
}

#[derive(Clone)]
struct Backend;

impl AuthnBackend for Backend {
    type User = User;
    type Credentials = Login;
    type Error = Infallible;

    async fn authenticate(&self, login: Login) -> Result<Option<User>, Infallible> {
        Ok((login.password == "wonderland").then_some(User(1)))
    }

    async fn get_user(&self, id: &i64) -> Result<Option<User>, Infallible> {
        Ok(Some(User(*id)))
    }
}
