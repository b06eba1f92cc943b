use std::time::Duration;

use actix_identity::{Identity, IdentityMiddleware};
use actix_session::storage::CookieSessionStore;
use actix_web::cookie::Key;
use actix_web::dev::HttpServiceFactory;
use actix_web::error::ErrorUnauthorized;
use actix_web::{App, HttpMessage, HttpRequest, HttpServer, web};
use session_actix::bridge::{Bridge, OldCookie};
use session_actix::{BoxError, SessionMiddleware, Sessions, Site};

/// Your `state_ttl` or `session_ttl`; a day if you set none.
const TTL: Duration = Duration::from_hours(24);

#[actix_web::main]
async fn main() -> Result<(), BoxError> {
    // Your store and key as before, such as `RedisSessionStore::new(url).await?`.
    let legacy = CookieSessionStore::default();
    let key = Key::from(std::env::var("SESSION_KEY")?.as_bytes());
    let store = store_sqlite::SqliteStore::open("sessions.db").await?;
    let site = Site::from_env()?; // or `Site::new(&config.public_url)?`

    // Outside the closure, so that all workers share it.
    let cookie = OldCookie::private("id", key); // or `signed`
    let bridge = bridge(Sessions::new(store), &site).adopting(legacy, cookie, TTL);
    let server = HttpServer::new(move || {
        App::new()
            .route("/style.css", web::get().to(async || "")) // static files and health checks first
            .service(pages(bridge.clone()))
    });
    Ok(server.bind("127.0.0.1:3000")?.run().await?)
}

// Was `actix_session::SessionMiddleware::new(legacy, key)`.
fn bridge(sessions: Sessions, site: &Site) -> Bridge {
    Bridge::new(SessionMiddleware::for_site(sessions, site))
        .actix_identity()
        .browser_session(TTL) // for a `PersistentSession`: `persistent_session(TTL)`
}

fn pages(bridge: Bridge) -> impl HttpServiceFactory {
    web::scope("")
        .route("/", web::get().to(home))
        .route("/login", web::post().to(login))
        .wrap(IdentityMiddleware::default())
        .wrap(bridge)
}

#[actix_web::test]
async fn a_user_signs_in() {
    let site = Site::new("https://app.test").unwrap();
    let app = session_actix::testing::TestApp::new(store_memory::MemoryStore::new(), |sessions| {
        App::new().service(pages(bridge(sessions, &site)))
    });

    let browser = app.client();
    browser.post("/login", &[("password", "wonderland")]).await;
    assert_eq!(browser.get("/").await.text(), "Hello, alice!");
}

// The rest stands for your own code, which does not change.

#[derive(serde::Deserialize)]
struct Login {
    password: String,
}

async fn login(request: HttpRequest, form: web::Form<Login>) -> actix_web::Result<&'static str> {
    if form.password != "wonderland" {
        return Err(ErrorUnauthorized("Wrong password."));
    }
    Identity::login(&request.extensions(), "alice".into())?;
    Ok("Welcome!")
}

async fn home(user: Identity) -> actix_web::Result<String> {
    Ok(format!("Hello, {}!", user.id()?))
}
