//! The same application on actix-web, with our middleware and without sessions.

use std::net::SocketAddr;

use actix_web::{App, HttpServer, web};
use session_actix::{Session, SessionMiddleware, SessionRejection, Sessions};
use session_core::store::SessionStore;
use store_memory::MemoryStore;
use store_redis::RedisStore;

use super::{Site, SiteSetup, Tier};
use crate::payload::{COUNTER, Payload};
use crate::subject::Role;

/// Serves an application on two threads, like the sites on axum. A macro, because the type of an
/// `App` has no name.
macro_rules! serve {
    ($application:expr) => {{
        let application = $application;
        let (sender, receiver) = tokio::sync::oneshot::channel();
        std::thread::spawn(move || {
            actix_web::rt::System::new().block_on(async move {
                let server = HttpServer::new(application).workers(2).disable_signals();
                let server = server.bind(("127.0.0.1", 0)).unwrap();
                sender.send(server.addrs()[0]).unwrap();
                server.run().await.unwrap();
            });
        });
        async { receiver.await.unwrap() }
    }};
}

impl Site {
    /// The sites on actix-web.
    pub(super) fn on_actix() -> [Self; 3] {
        [
            Self::new(
                "no session at all, actix-web",
                Role::Floor,
                Tier::None,
                |_| {
                    let answer = || async { "1" };
                    serve!(move || {
                        App::new()
                            .route("/read", web::get().to(answer))
                            .route("/count", web::get().to(answer))
                    })
                },
            ),
            Self::new(
                "session-actix, store-memory",
                Role::Ours,
                Tier::Memory,
                |setup| ours(MemoryStore::new(), setup),
            ),
            Self::new(
                "session-actix, store-redis",
                Role::Ours,
                Tier::Redis,
                |setup| async {
                    ours(RedisStore::connect(&setup.redis).await.unwrap(), setup).await
                },
            ),
        ]
    }
}

async fn ours(store: impl SessionStore, setup: SiteSetup) -> SocketAddr {
    let sessions = SessionMiddleware::new(Sessions::new(store));
    let serving = serve!(move || {
        App::new()
            .app_data(web::Data::new(setup.payload.clone()))
            .route("/start", web::get().to(start))
            .route("/read", web::get().to(read))
            .route("/count", web::get().to(count))
            .wrap(sessions.clone())
    });
    serving.await
}

async fn start(
    session: Session,
    payload: web::Data<Payload>,
) -> Result<&'static str, SessionRejection> {
    for (name, value) in &payload.entries {
        let value: serde_json::Value = serde_json::from_str(value).unwrap();
        session.insert(name.as_str(), &value).await?;
    }
    Ok("")
}

async fn read(session: Session) -> Result<String, SessionRejection> {
    let visits: Option<u64> = session.get(COUNTER).await?;
    Ok(visits.unwrap_or_default().to_string())
}

async fn count(session: Session) -> Result<String, SessionRejection> {
    let visits: Option<u64> = session.get(COUNTER).await?;
    let visits = visits.unwrap_or_default() + 1;
    session.insert(COUNTER, &visits).await?;
    Ok(visits.to_string())
}
