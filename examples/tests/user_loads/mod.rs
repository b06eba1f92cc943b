//! `Users::load` beside an application's own pool and task-locals, on axum and on actix-web.

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use actix_web::HttpMessage as _;
use actix_web::dev::Service as _;
use axum::body::{Body, to_bytes};
use futures_util::future::LocalBoxFuture;
use session_core::{LinkPurpose, SessionHandle, Sessions, Users};
use session_token::{Secret, Tokens};
use session_tower::{Rejection, Site};
use sqlx::SqlitePool;
use store_memory::MemoryStore;
use test_example::Db;
use test_intercept::{Intercept, Script};
use tokio::sync::mpsc;
use tokio::time::sleep;
use tower::ServiceExt as _;

use crate::KEY;

const SITE: &str = "https://example.com";
const MINUTE: Duration = Duration::from_mins(1);
const RESET: LinkPurpose<User> = LinkPurpose::new("reset", MINUTE, |user| &user.0);

tokio::task_local! {
    /// Set by a middleware inside the session layer, from the request's header `Tenant`.
    static TENANT: String;
    /// Set by a handler, for a `load` that looks for its tenant in an entry.
    static SESSION: SessionHandle;
}

#[derive(Clone)]
struct User(String);

/// Implements `Users` with this `load`.
macro_rules! users {
    ($name:ident, $load:item) => {
        impl Users for $name {
            type User = User;

            $load

            fn id(user: &User) -> String {
                user.0.clone()
            }

            fn stamp(_: &User) -> impl AsRef<[u8]> {
                "the same hash"
            }
        }
    };
}

// Below the macro, which they use.
mod pools;
mod tenants;

/// The state of the handlers, which are the same in both frameworks.
#[derive(Clone)]
struct State {
    tokens: Tokens,
    pool: Option<SqlitePool>,
    /// A pool for simulated time, without a timeout.
    db: Db,
    /// Takes the user whom a socket sees after each minute.
    seen: mpsc::Sender<Option<String>>,
}

impl State {
    async fn handle(self, page: String, session: SessionHandle) -> Result<String, Rejection> {
        let alice = User("acme/alice".to_owned());

        match page.as_str() {
            "sign-in" => session.sign_in_as(&alice).await?,
            "error" => {
                let sign_in = session.sign_in_as(&alice).into_future();
                let signed_in = SESSION.scope(session.clone(), sign_in).await;
                return Ok(signed_in.unwrap_err().source().unwrap().to_string());
            }
            "order" => self.in_transaction(session.insert("n", &1)).await?,
            "sign-out" => session.sign_out().await?,
            "book" => self.book(&alice.0).await,
            "book-carelessly" => {
                let user = session.user::<User>().await.ok().flatten();
                self.book(&user.map_or("a guest".to_owned(), |user| user.0))
                    .await;
            }
            "write" => {
                let _connection = self.db.connection().await;
                sleep(Duration::from_millis(20)).await;
                session.insert("n", &1).await?;
            }
            "spawned" => {
                let subject = tokio::spawn(async move { session.subject().await });
                return Ok(subject.await.unwrap()?.unwrap_or_default());
            }
            "socket" => {
                let socket = self.socket(session);
                tokio::spawn(TENANT.scope(TENANT.get(), socket));
            }
            "link" => {
                let link = session.sessions().issue_link(RESET, &alice).await?;
                return Ok(session.spend_link(RESET, &link).await?.0);
            }
            "grant" => {
                let phone = self.tokens.new_session();
                phone.sign_in_as(&alice).await?;
                let grant = self.tokens.issue(&phone).await?;
                return Ok(serde_json::to_string(&grant).unwrap());
            }
            token => return Ok(session.spend_link(RESET, token).await?.0),
        }
        Ok(String::new())
    }

    async fn book(&self, user: &str) {
        let insert = sqlx::query("INSERT INTO bookings VALUES (?)").bind(user);
        insert.execute(self.pool.as_ref().unwrap()).await.unwrap();
    }

    async fn in_transaction<T>(&self, work: impl Future<Output = T>) -> T {
        let transaction = self.pool.as_ref().unwrap().begin().await.unwrap();
        sleep(Duration::from_millis(20)).await;
        let output = work.await;
        transaction.commit().await.unwrap();
        output
    }

    async fn socket(self, session: SessionHandle) {
        let talk = async {
            loop {
                sleep(MINUTE).await;
                let user = session.user::<User>().await.unwrap();
                let _ = self.seen.send(user.map(|user| user.0)).await;
            }
        };

        tokio::select! {
            () = session.ended() => drop(self.seen.send(None).await),
            () = talk => {}
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Framework {
    Axum,
    Actix,
}

const FRAMEWORKS: [Framework; 2] = [Framework::Axum, Framework::Actix];

type Serve = Box<dyn Fn(http::Request<String>) -> LocalBoxFuture<'static, Reply>>;

struct Reply {
    status: u16,
    cookies: Vec<String>,
    body: String,
}

fn axum(state: State) -> Serve {
    use axum::extract::{Path, Request};
    use axum::middleware::{Next, from_fn};
    use axum::routing::post;
    use session_tower::{Session, SessionLayer, SessionRejection, bridge::Bridge, tokens};

    let sessions = state.tokens.sessions().clone();
    let layer = SessionLayer::for_site(sessions, &Site::new(SITE).unwrap());
    let layer = layer.with_tokens(state.tokens.clone());

    let page = async |state: axum::Extension<State>, Path(page), session: Session| {
        let body = state.0.handle(page, session.0).await;
        body.map_err(SessionRejection::from)
    };
    let bridged = async |state: axum::Extension<State>, session: tower_sessions_core::Session| {
        state.in_transaction(session.insert("n", 1)).await.unwrap();
    };
    let tenant = async |request: Request, next: Next| {
        let tenant = text(request.headers()["tenant"].as_bytes());
        TENANT.scope(tenant, next.run(request)).await
    };
    let router = axum::Router::new()
        .route("/{page}", post(page))
        .route("/refresh", post(tokens::refresh))
        .layer(from_fn(tenant))
        .layer(layer.clone())
        .route(
            "/bare/refresh",
            post(tokens::refresh)
                .route_layer(from_fn(tenant))
                .route_layer(axum::Extension(state.tokens.clone())),
        )
        .route("/bridged", post(bridged).route_layer(Bridge::new(layer)))
        .layer(axum::Extension(state));

    Box::new(move |request| {
        let response = router.clone().oneshot(request.map(Body::from));
        Box::pin(async move {
            let (head, body) = response.await.unwrap().into_parts();
            let cookies = head.headers.get_all("set-cookie").iter();
            Reply {
                status: head.status.as_u16(),
                cookies: cookies.map(|value| text(value.as_bytes())).collect(),
                body: text(&to_bytes(body, usize::MAX).await.unwrap()),
            }
        })
    })
}

async fn actix(state: State) -> Serve {
    use actix_web::test::{TestRequest, init_service, read_body};
    use actix_web::web::{Path, ReqData, post, resource, scope};
    use session_actix::{Session, SessionMiddleware, SessionRejection, bridge::Bridge, tokens};

    fn tenant(request: &actix_web::dev::ServiceRequest) -> String {
        text(request.headers().get("tenant").unwrap().as_bytes())
    }

    let sessions = state.tokens.sessions().clone();
    let layer = SessionMiddleware::for_site(sessions, &Site::new(SITE).unwrap());
    let layer = layer.with_tokens(state.tokens.clone());

    let page = async |state: ReqData<State>, page: Path<String>, session: Session| {
        let body = state.into_inner().handle(page.into_inner(), session.0);
        body.await.map_err(SessionRejection::from)
    };
    let bridged = async |state: ReqData<State>, session: actix_session::Session| {
        let insert = async { session.insert("n", 1) };
        state.in_transaction(insert).await.unwrap();
        ""
    };
    let bridge = Bridge::new(layer.clone());
    let own = scope("")
        .route("/refresh", post().to(tokens::refresh))
        .route("/{page}", post().to(page))
        .wrap_fn(|request, next| TENANT.scope(tenant(&request), next.call(request)))
        .wrap(layer);
    let bare = resource("/bare/refresh")
        .app_data(state.tokens.clone())
        .to(tokens::refresh)
        .wrap_fn(|request, next| TENANT.scope(tenant(&request), next.call(request)));
    let app = actix_web::App::new()
        .service(resource("/bridged").to(bridged).wrap(bridge))
        .service(bare);
    let service = init_service(app.service(own)).await;

    Box::new(move |request| {
        let mut sent = TestRequest::post().uri(request.uri().path());
        for (name, value) in request.headers() {
            sent = sent.append_header((name.as_str(), value.as_bytes()));
        }
        let sent = sent.set_payload(request.into_body()).to_request();
        sent.extensions_mut().insert(state.clone());

        let response = service.call(sent);
        Box::pin(async move {
            let response = response.await.unwrap();
            let cookies = response.headers().get_all("set-cookie");
            Reply {
                status: response.status().as_u16(),
                cookies: cookies.map(|value| text(value.as_bytes())).collect(),
                body: text(&read_body(response).await),
            }
        })
    })
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// An application, and Alice's browser.
struct App {
    serve: Serve,
    sessions: Sessions,
    store: Intercept<Arc<MemoryStore>, Script>,
    db: Db,
    seen: mpsc::Receiver<Option<String>>,
    cookie: String,
}

impl App {
    async fn start(framework: Framework, users: impl Users, pool: Option<SqlitePool>) -> Self {
        Self::with_db(framework, users, pool, Db::default()).await
    }

    async fn with_db(
        framework: Framework,
        users: impl Users,
        pool: Option<SqlitePool>,
        db: Db,
    ) -> Self {
        let store = Intercept::new(Arc::new(MemoryStore::new()), Script::default());
        let sessions = Sessions::builder(store.clone()).users(users).build();
        let tokens = Tokens::builder(sessions.clone(), SITE, Secret::parse(KEY).unwrap());
        let (sender, seen) = mpsc::channel(1);
        let state = State {
            tokens: tokens.build().unwrap(),
            pool,
            db: db.clone(),
            seen: sender,
        };

        let serve = match framework {
            Framework::Axum => axum(state),
            Framework::Actix => actix(state).await,
        };
        Self {
            serve,
            sessions,
            store,
            db,
            seen,
            cookie: String::new(),
        }
    }

    async fn post(&self, tenant: &str, path: &str, form: &str) -> Reply {
        let request = http::Request::post(path)
            .header("host", "example.com")
            .header("sec-fetch-site", "same-origin")
            .header("cookie", &self.cookie)
            .header("tenant", tenant)
            .body(form.to_owned());

        (self.serve)(request.unwrap()).await
    }

    async fn sign_in(&mut self) -> Reply {
        let reply = self.post("acme", "/sign-in", "").await;
        let cookies = reply.cookies.iter();
        let pairs: Vec<_> = cookies.filter_map(|text| text.split(';').next()).collect();
        self.cookie = pairs.join("; ");
        reply
    }
}
