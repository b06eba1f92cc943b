//! The recipe for Loco, in an application that Loco boots.

use loco_rs::app::Hooks;
use loco_rs::boot::{self, BootResult, StartMode};
use loco_rs::config::Config;
use loco_rs::controller::AppRoutes;
use loco_rs::environment::Environment;
use loco_rs::task::Tasks;
use serde_json::json;
use session_tower::Session;
use session_tower::testing::TestApp;
use test_recipes::{Browser, World, listen, recipe};

recipe!("other-frameworks/loco-1.rs");
recipe!("other-frameworks/loco-2.rs");

#[tokio::test]
async fn sessions_are_kept_in_the_applications_database() {
    let folder = tempfile::tempdir().unwrap();
    let config = json!({
        "logger": { "enable": false, "level": "info", "format": "compact" },
        "server": { "port": 0, "host": "http://localhost" },
        "workers": { "mode": "ForegroundBlocking" },
        "database": {
            "uri": format!("sqlite://{}/app.sqlite?mode=rwc", folder.path().display()),
            "enable_logging": false,
            "min_connections": 1,
            "max_connections": 1,
            "connect_timeout": 60_000,
            "idle_timeout": 60_000,
        },
    });
    let config = serde_json::from_value(config).unwrap();
    let app = App::boot(StartMode::ServerOnly, &Environment::Test, config)
        .await
        .unwrap();

    let (listener, address) = listen().await;
    tokio::spawn(axum::serve(listener, app.router.unwrap()).into_future());

    let mut browser = Browser::new(address);
    for visits in ["1", "2"] {
        assert_eq!(
            browser.post("same-origin", "/visit", "").await.body(),
            visits
        );
    }
    assert_eq!(browser.post("cross-site", "/visit", "").await.status(), 403);

    assert_eq!(browser.get("/no/such/page").await.status(), 404);

    let tables = loco_rs::db::get_tables(&app.app_context.db).await.unwrap();
    assert!(
        tables.iter().any(|name| name.contains("session")),
        "{tables:?}"
    );
}

#[tokio::test]
async fn a_handler_keeps_the_status_of_an_outage() {
    let world = World::default();
    let router = axum::Router::new().route("/sign-out", post(sign_out));
    let app = TestApp::with_sessions(world.sessions.clone(), |_| router.layer(world.layer()));
    let alice = app.signed_in("alice").await;
    let bob = app.signed_in("bob").await;

    assert_eq!(alice.post("/sign-out", &()).await.location(), "/");
    world.begin_outage();
    assert_eq!(bob.post("/sign-out", &()).await.status(), 503);
}

async fn visit(session: Session) -> Result<String, session_tower::Error> {
    let count = |visits: Option<u32>| visits.unwrap_or(0) + 1;
    Ok(session.update("visits", count).await?.to_string())
}

struct App;

#[async_trait]
impl Hooks for App {
    fn app_name() -> &'static str {
        "app"
    }

    async fn boot(
        mode: StartMode,
        environment: &Environment,
        config: Config,
    ) -> Result<BootResult> {
        let context = boot::create_context::<Self>(environment, config).await?;
        boot::run_app::<Self>(&mode, context).await
    }

    async fn initializers(_: &AppContext) -> Result<Vec<Box<dyn Initializer>>> {
        Ok(vec![Box::new(SessionInitializer)])
    }

    fn routes(_: &AppContext) -> AppRoutes {
        AppRoutes::empty().add_route(Routes::new().add("/visit", post(visit)))
    }

    async fn connect_workers(_: &AppContext, _: &Queue) -> Result<()> {
        Ok(())
    }

    fn register_tasks(_: &mut Tasks) {}

    async fn truncate(_: &AppContext) -> Result<()> {
        Ok(())
    }

    async fn seed(_: &AppContext, _: &std::path::Path) -> Result<()> {
        Ok(())
    }
}
