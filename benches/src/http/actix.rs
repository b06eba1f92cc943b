//! The same application on actix-web, with our middleware and without sessions.

use actix_web::{HttpServer, web};
use session_actix::{Current, SameOrigin, Session, SessionMiddleware};
use session_core::store::SessionStore;
use store_memory::MemoryStore;

use super::app::{self, count, ignore, read, redis};
use super::user::User;
use super::{App, ROUTES, Site, SiteSetup, Tier};
use crate::payload::Payload;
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
        async { App::Listening(receiver.await.unwrap()) }
    }};
}

impl Site {
    /// The sites on actix-web.
    pub(super) fn on_actix() -> [Self; 3] {
        [
            Self::new("no session, actix-web", Role::Floor, Tier::None, |_| {
                serve!(|| {
                    let add =
                        |app: actix_web::App<_>, route| app.route(route, web::get().to(ignore));
                    ROUTES.into_iter().fold(actix_web::App::new(), add)
                })
            }),
            Self::new("session-actix, memory", Role::Ours, Tier::Memory, |it| {
                ours(MemoryStore::new(), it)
            }),
            Self::new(
                "session-actix, Redis",
                Role::Ours,
                Tier::Redis,
                |it| async { ours(redis(&it).await, it).await },
            ),
        ]
    }
}

async fn ours(store: impl SessionStore, setup: SiteSetup) -> App {
    let sessions = SessionMiddleware::new(app::sessions(store))
        .with_proxies(1)
        .with_same_origin(SameOrigin::new().with_forwarded(true));
    let start = async |it: Session, payload: web::Data<Payload>| app::start(&it, &payload).await;
    let user_read = async |_: Current<User>, it: Session| read(&it).await;
    let user_count = async |_: Current<User>, it: Session| count(&it).await;
    let serving = serve!(move || {
        actix_web::App::new()
            .app_data(web::Data::new(setup.payload.clone()))
            .route("/start", web::get().to(start))
            .route("/read", web::get().to(async |it: Session| read(&it).await))
            .route(
                "/count",
                web::get().to(async |it: Session| count(&it).await),
            )
            .route("/user/start", web::get().to(start))
            .route("/user/read", web::get().to(user_read))
            .route("/user/count", web::get().to(user_count))
            .wrap(sessions.clone())
    });
    serving.await
}
