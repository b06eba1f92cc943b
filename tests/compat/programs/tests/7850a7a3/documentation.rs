fn run<T: std::process::Termination>(test: &str, main: fn() -> T) {
    if std::env::var_os("RUNS_ONE_EXAMPLE").is_some() {
        assert_eq!(main().report(), std::process::ExitCode::SUCCESS);
        return;
    }
    let (_, name) = test.split_once("::").unwrap();
    let mut program = std::process::Command::new(std::env::current_exe().unwrap());
    program.args([name, "--exact", "--nocapture"]).env("RUNS_ONE_EXAMPLE", "1");
    let output = program.output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && text.contains("1 passed"), "{text}{errors}");
}

mod readme_md_18 {
use axum::{Router, routing::get};
use session_tower::{Error, Key, Session, SessionLayer, Sessions, Site};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session
        .update(VISITS, |visits| visits.unwrap_or(0) + 1)
        .await?;
    Ok(format!("This is visit {visits}."))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let sessions = Sessions::new(MemoryStore::new());
    let app = Router::new()
        .route("/", get(visit))
        .layer(SessionLayer::for_site(sessions, &Site::from_env()?));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app).await?)
}
}

mod docs_actix_web_md_18 {
use actix_cors::Cors;
use actix_web::error::ErrorUnauthorized;
use actix_web::web::{self, Data, Form, Html, Redirect};
use actix_web::{App, HttpServer};
use session_actix::{
    BoxError, Current, Error, LocalError, SameOrigin, Session, SessionMiddleware, Sessions,
    SignInQuery, Site, Subject, Users, require_sign_in,
};
use store_memory::MemoryStore;

const FRONTEND: &str = "https://app.example.com";
const FORM: &str = "<form method=post><input name=password type=password><button>Sign in</button>";

#[actix_web::main]
async fn main() -> Result<(), BoxError> {
    let db = Db(User {
        id: 1,
        password_hash: password_auth::generate_hash("wonderland"),
    });
    // Outside the closure, so that all workers share one store.
    let sessions = Sessions::builder(MemoryStore::new()).users(db.clone());
    let sessions = SessionMiddleware::for_site(sessions.build(), &Site::from_env()?)
        .with_same_origin(SameOrigin::for_browsers().with_origins([FRONTEND])?)
        .with_error_page(|page| format!("<h1>{}</h1><p>{}", page.title(), page.text()));
    let server = HttpServer::new(move || {
        let cors = Cors::default()
            .allowed_origin(FRONTEND)
            .allow_any_method()
            .allow_any_header()
            .supports_credentials();
        let protected = web::scope("")
            .wrap(require_sign_in("/sign-in"))
            .route("/", web::get().to(home));
        App::new()
            .app_data(Data::new(db.clone()))
            .route("/sign-in", web::get().to(async || Html::new(FORM)))
            .route("/sign-in", web::post().to(sign_in))
            .route("/sign-out", web::post().to(sign_out))
            .service(protected)
            .wrap(sessions.clone())
            .wrap(cors)
    });
    Ok(server.bind("127.0.0.1:3000")?.run().await?)
}

async fn home(Current(user): Current<User>) -> String {
    format!("Hello, user {}!", user.id)
}

#[derive(serde::Deserialize)]
struct Login {
    password: String,
}

async fn sign_in(
    session: Session,
    query: SignInQuery,
    db: Data<Db>,
    Form(login): Form<Login>,
) -> Result<Redirect, LocalError> {
    let user = &db.0;
    let hash = user.password_hash.clone();
    web::block(move || password_auth::verify_password(login.password, &hash))
        .await?
        .map_err(ErrorUnauthorized)?;
    session.sign_in_as(user).await?;
    Ok(Redirect::to(query.return_to.clone()).see_other())
}

async fn sign_out(session: Session) -> Result<Redirect, Error> {
    session.sign_out().await?;
    Ok(Redirect::to("/sign-in").see_other())
}

#[derive(Clone)]
struct User {
    id: i64,
    password_hash: String,
}

/// A stand-in for your database, with one user.
#[derive(Clone)]
struct Db(User);

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok((id.parse::<i64>()? == self.0.id).then(|| self.0.clone()))
    }

    fn id(user: &User) -> String {
        user.id.to_string()
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        &user.password_hash
    }
}
}

mod docs_bound_cookies_md_5 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_tower::{Binding, Error, SessionLayer, Sessions, SignedIn, Site};

let sessions = Sessions::new(store_memory::MemoryStore::new());
let layer = SessionLayer::for_site(sessions, &Site::from_env()?).with_binding(Binding::new());

/// Unbound users get 403, among them all who use Firefox or Safari.
async fn payouts(user: SignedIn) -> Result<&'static str, Error> {
    user.require_bound()?;
    Ok("your payouts")
}
Ok::<(), session_tower::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_configuration_md_21 {
fn main() {
use session_tower::{
    CorruptPolicy, Event, LimitPolicy, ReusePolicy, Sessions, SignInLimit, Timeouts, TokenFormat,
};
use std::{num::NonZeroUsize, time::Duration};
use store_memory::MemoryStore;

const HOUR: Duration = Duration::from_secs(60 * 60);

fn bank(cookie_key: TokenFormat) -> Sessions {
    let one_browser = SignInLimit {
        max: NonZeroUsize::MIN,
        policy: LimitPolicy::Refuse,
    };
    Sessions::builder(MemoryStore::new())
        .timeouts(Timeouts::new(HOUR).with_idle(HOUR / 12))
        .limit(Some(one_browser))
        .on_reuse(ReusePolicy::EndSession)
        .on_corrupt(CorruptPolicy::Refuse)
        .token_format(cookie_key)
        .observer(|event: &Event| println!("{event:?}"))
        .build()
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_configuration_md_171 {
fn main() {
use axum::{Router, routing::get};
use session_tower::{CookieOptions, InvalidCookie, SessionLayer, Sessions, SignedIn, Site};
use store_memory::MemoryStore;

fn shop(site: &Site) -> Result<Router, InvalidCookie> {
    let cookie = CookieOptions::new().with_name("__Host-admin").build()?;
    let administration = Router::new()
        .route(
            "/",
            get(async |user: SignedIn| format!("administrator {}", user.subject())),
        )
        .layer(SessionLayer::for_site(Sessions::new(MemoryStore::new()), site).with_cookie(cookie));
    let customers = SessionLayer::for_site(Sessions::new(MemoryStore::new()), site);
    Ok(Router::new()
        .nest("/admin", administration)
        .layer(customers))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_containers_md_94 {
fn main() {
use std::time::Duration;

use store_layers::{Cached, Connecting};
use store_redis::RedisStore;

async fn start() {
let connect = || RedisStore::connect("redis://sessions/");
let store = Connecting::start("redis", connect);
// Put layers inside, where they see the open store. A cache works only there:
let store = Connecting::start("redis", move || async move {
    Cached::builder(connect().await?, Duration::from_secs(10)).start()
});
}
}
}

mod docs_csrf_md_13 {
fn main() {
use session_tower::{SameOrigin, SessionLayer, Sessions, Site};

fn layer(sessions: Sessions, site: &Site) -> SessionLayer {
    let csrf = SameOrigin::for_browsers().with_exemption(|path| path == "/payment/return");
    SessionLayer::for_site(sessions, site).with_same_origin(csrf)
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_errors_md_79 {
fn main() {
use session_tower::{SessionLayer, Sessions, Site};

fn layer(sessions: Sessions, site: &Site) -> SessionLayer {
    SessionLayer::for_site(sessions, site).with_error_page(|page| {
        format!(
            "<!DOCTYPE html><title>Shop</title><h1>{}</h1><p>{}",
            page.title(),
            page.text()
        )
    })
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_go_live_md_27 {
fn main() {
use session_tower::{TokenFormat, healthz};
use std::net::SocketAddr;
use axum::{Router, routing::get};
use session_tower::{BoxError, SessionLayer, Sessions, Site, Users};
async fn run(site: Site, db: impl Users + Clone) -> Result<(), BoxError> {

let store = store_url::open(&store_url::from_env()?).await?;
let sessions = Sessions::builder(store)
    .users(db.clone())
    .token_format(TokenFormat::from_env("COOKIE_KEY")?)
    .build();

let app = Router::new()
    // … your routes, as before …
    .layer(SessionLayer::for_site(sessions.clone(), &site).with_proxies(1))
    .route("/healthz", get(healthz(sessions)))
    .with_state(db);

let address = std::env::var("LISTEN").unwrap_or("127.0.0.1:3000".into());
let listener = tokio::net::TcpListener::bind(address).await?;
let app = app.into_make_service_with_connect_info::<SocketAddr>();
Ok(axum::serve(listener, app).await?)
}
}
}

mod docs_moving_in_md_5 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_tower::{Adopted, Adoption, SessionLayer, Sessions, Site};
use std::time::Duration;
struct Row { key: String, user_id: u64, cart: Vec<u32> }
async fn legacy_session(_: &str) -> Result<Option<Row>, std::io::Error> { Ok(None) }
let sessions = Sessions::new(store_memory::MemoryStore::new());

// The longest that an unused session lasts in the legacy system, "remember me" included.
let lifetime = Duration::from_secs(14 * 24 * 60 * 60);
let adoption = Adoption::new(lifetime, async |cookie| {
    let Some(legacy) = legacy_session(&cookie).await? else {
        return Ok(None);
    };
    Ok(Some(
        Adopted::new(legacy.key)
            .user(legacy.user_id)
            .entry("cart", &legacy.cart),
    ))
});
let layer = SessionLayer::for_site(sessions, &Site::from_env()?).with_adoption("sessionid", adoption);
Ok::<(), session_tower::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_one_time_links_md_33 {
fn main() {
use std::time::Duration;

use session_tower::{LinkPurpose, SessionError, Sessions};

const HOUR: Duration = Duration::from_secs(60 * 60);
const RESET: LinkPurpose<User> = LinkPurpose::new("reset", HOUR, |user| &user.email);
const CHANGE_EMAIL: LinkPurpose<User> = LinkPurpose::new("change-email", HOUR, |user| {
    user.new_email.as_deref().unwrap_or_default()
});

async fn after_a_takeover(sessions: &Sessions, user: &User) -> Result<(), SessionError> {
    sessions.sign_out(user.id).await?;
    for purpose in [RESET, CHANGE_EMAIL] {
        sessions.end_links(purpose, user).await?;
    }
    Ok(())
}

// A row of your table.
#[derive(Clone)]
struct User {
    id: i64,
    email: String,
    new_email: Option<String>,
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_protected_routes_md_5 {
fn main() {
use axum::{Router, routing::get};
use session_tower::{Current, Error, Problem, SessionLayer, Sessions, Site, require_sign_in};

async fn admin(Current(user): Current<User>) -> Result<&'static str, Error> {
    // Loaded for this request, so a removed role counts at once.
    if !user.is_admin {
        return Err(Problem::FORBIDDEN.into());
    }
    Ok("For administrators only.")
}

fn app(sessions: Sessions, site: &Site) -> Router {
    Router::new()
        .route("/admin", get(admin))
        .route_layer(require_sign_in("/sign-in"))
        .route("/sign-in", get("<form method=post>…"))
        .layer(SessionLayer::for_site(sessions, site))
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User {
    is_admin: bool,
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_sessions_command_md_78 {
fn main() {
// session-admin = { git = "ADDRESS", default-features = false }
#[cfg(unix)]
async fn serve(sessions: session_tower::Sessions) -> std::io::Result<()> {
    let _answers = session_admin::Answers::new(sessions.clone())
        .listen("/run/shop/sessions.sock")
        .await?;
    // ... serve the application: it answers as long as `_answers` exists
    Ok(())
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_signing_out_md_28 {
fn main() {
use session_tower::{Error, Session};

async fn sign_in(session: Session, user: &User) -> Result<(), Error> {
    let address = session.sessions().client().address;
    let address = address.map(|ip| ip.to_string()).unwrap_or_default();
    Ok(session.sign_in_as(user).label("address", address).await?)
}

struct User;
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_sticky_sessions_md_7 {
fn main() {
use session_tower::{InvalidCookie, SessionLayer, Sessions, Site, Sticky};

fn layer(sessions: Sessions, site: &Site) -> Result<SessionLayer, InvalidCookie> {
    Ok(SessionLayer::for_site(sessions, site).with_sticky(Sticky::new("b")?))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_testing_md_5 {
use axum::{Json, Router, http::Method, routing::get};
use session_tower::{
    Error, Key, ManualClock, SessionLayer, Sessions, SignedIn, Site, testing::TestApp,
};

const TEAM: Key<u32> = Key::new("team");

async fn team(session: SignedIn) -> Result<String, Error> {
    Ok(format!("{:?}", session.get(TEAM).await?))
}

async fn join(session: SignedIn, Json(team): Json<u32>) -> Result<Json<u32>, Error> {
    session.insert(TEAM, &team).await?;
    Ok(Json(team))
}

fn shop(sessions: Sessions, site: &Site) -> Router {
    Router::new()
        .route("/team", get(team).put(join))
        .layer(SessionLayer::for_site(sessions, site))
}

#[tokio::main] // in your tests: #[tokio::test]
async fn main() {
    let clock = ManualClock::default();
    let store = store_memory::MemoryStore::builder()
        .clock(clock.clone())
        .build();
    // Add `.users(db)` if you have them.
    let sessions = Sessions::builder(store).build();
    let site = Site::new("https://app.test").unwrap();
    let app = TestApp::with_sessions(sessions, |sessions| shop(sessions, &site));

    let alice = app.signed_in(1).await.with(TEAM, &7).await;
    assert_eq!(alice.get("/team").await.text(), "Some(7)");

    let reply = alice.json(Method::PUT, "/team", &8).await;
    assert_eq!(reply.json::<u32>(), 8);

    clock.advance(std::time::Duration::from_secs(31 * 60));
    assert_eq!(alice.get("/team").await.status(), 401); // the idle timeout
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_tokens_md_9 {
fn main() {
use axum::{
    Json, Router,
    routing::{get, post},
};
use serde::Deserialize;
use session_tower::tokens::{self, Bearer, Grant, Secret, Tokens};
use session_tower::{Current, Error, Problem, SessionLayer, Sessions, Site, Timeouts};
use std::time::Duration;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Deserialize, serde::Serialize)]
struct MyClaims {
    role: String,
}

#[derive(Deserialize)]
struct Credentials {
    user: String,
    password: String,
}

async fn sign_in(tokens: Tokens, Json(form): Json<Credentials>) -> Result<Grant, Error> {
    let user = verify(&form.user, &form.password)
        .await
        .ok_or(Problem::NOT_SIGNED_IN)?;
    // Gets tokens, not a cookie.
    let phone = tokens.new_session();
    // Phones may be idle for weeks.
    let timeouts = Timeouts::new(DAY * 90).with_idle(DAY * 30);
    phone
        .sign_in_as(&user)
        .factor("pwd")
        .timeouts(timeouts)
        .label("device", "phone")
        .await?;
    Ok(Grant(tokens.issue(&phone).await?))
}

async fn me(session: Bearer<MyClaims>) -> String {
    format!("{} is {}", session.subject(), session.claims.role)
}
async fn profile(Current(user): Current<User>) -> String {
    format!("{}, by cookie or token", user.name)
}

fn app(sessions: Sessions, secret: &str) -> Result<Router, Box<dyn std::error::Error>> {
    let tokens = Tokens::builder(
        sessions.clone(),
        "https://api.example.com",
        Secret::parse(secret)?,
    )
    // Anyone who has the token can read them.
    .claims_from(|user: &User| MyClaims {
        role: user.role.clone(),
    })
    // The `client_id` of your OAuth library; the default is "app".
    .client("my-phone")
    // Without it, a phone that lost a response and retries after 30 s must sign in again.
    .forgive_lost_answers()
    .build()?;
    Ok(Router::new()
        .route("/sign-in", post(sign_in))
        .route("/me", get(me))
        .route("/profile", get(profile))
        .route("/token", post(tokens::refresh))
        .route("/token/revoke", post(tokens::revoke))
        .route("/.well-known/jwks.json", get(tokens::key_set))
        .layer(SessionLayer::for_site(sessions, &Site::from_env()?).with_tokens(tokens)))
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User {
    name: String,
    role: String,
}
async fn verify(_name: &str, _password: &str) -> Option<User> {
    None
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_tokens_md_123 {
fn main() {
use axum::Json;
use serde::Deserialize;
use session_tower::tokens::{Bearer, Grant, Tokens};
use session_tower::{Current, Error, Problem};

#[derive(Deserialize)]
struct NewPassword {
    password: String,
    new_password: String,
    refresh_token: String,
}

async fn change_password(
    phone: Bearer,
    Current(user): Current<User>,
    tokens: Tokens,
    Json(form): Json<NewPassword>,
) -> Result<Grant, Error> {
    // Without this check, a thief could lock the owner out.
    verify(&user, &form.password)?;

    let save = set_password(&user, &form.new_password); // not awaited
    let new_tokens = tokens
        .change_password(&phone, &form.refresh_token, save)
        .await?;
    Ok(Grant(new_tokens))
}

#[derive(Deserialize)]
struct Proof {
    password: String,
    refresh_token: String,
}

async fn sign_out_others(
    phone: Bearer,
    Current(user): Current<User>,
    tokens: Tokens,
    Json(form): Json<Proof>,
) -> Result<Grant, Error> {
    verify(&user, &form.password)?;

    let new_tokens = tokens.sign_out_others(&phone, &form.refresh_token).await?;
    Ok(Grant(new_tokens))
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User;
fn verify(_user: &User, _password: &str) -> Result<(), Problem> {
    Err(Problem::FORBIDDEN)
}
async fn set_password(_user: &User, _password: &str) -> std::io::Result<User> {
    Ok(User)
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_tutorial_md_20 {
use axum::extract::State;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Form, Router};
use maud::{DOCTYPE, Markup, html};
use session_tower::{
    BoxError, Current, Error, FlashLevel, Session, SessionLayer, Sessions, SignInQuery, Site,
    Subject, Users, require_sign_in,
};
use sqlx::SqlitePool;
use tokio::task::spawn_blocking;

// 1. Users

const TABLE: &str = "CREATE TABLE IF NOT EXISTS users (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    email TEXT NOT NULL UNIQUE COLLATE NOCASE,
    hash TEXT NOT NULL)";

#[derive(Clone)]
struct User {
    id: i64,
    email: String,
    hash: String,
}

#[derive(Clone)]
struct Db(SqlitePool);

impl Db {
    async fn by_email(&self, email: &str) -> sqlx::Result<Option<User>> {
        let query = sqlx::query_as("SELECT * FROM users WHERE email = ?");
        let row = query.bind(email).fetch_optional(&self.0).await?;
        Ok(row.map(|(id, email, hash)| User { id, email, hash }))
    }
}

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        let query = sqlx::query_as("SELECT * FROM users WHERE id = ?");
        let row = query.bind(id.as_str()).fetch_optional(&self.0).await?;
        Ok(row.map(|(id, email, hash)| User { id, email, hash }))
    }

    fn id(user: &User) -> String {
        user.id.to_string()
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        &user.hash
    }
}

// 2. Templates and flash messages

type Reply = Result<Response, Error>;

async fn page(session: Session, body: Markup) -> Reply {
    let page = html! {
        (DOCTYPE)
        @for message in session.flash_messages().await? {
            p class=(message.level) { (message.text) }
        }
        (body)
    };
    Ok(page.into_response())
}

async fn form(session: Session, button: &str) -> Reply {
    let submit_once = "this.querySelector('button').disabled = true";
    let form = html! {
        form method="post" onsubmit=(submit_once) {
            label { "Email" input name="email" type="email"; }
            label { "Password" input name="password" type="password"; }
            button { (button) }
        }
    };
    page(session, form).await
}

async fn refuse(session: Session, button: &str, reason: &str) -> Reply {
    session.flash_as(FlashLevel::Error, reason).await?;
    form(session, button).await
}

// 3. Sign-up and sign-in

#[derive(serde::Deserialize)]
struct Login {
    email: String,
    password: String,
}

async fn sign_up(session: Session, State(db): State<Db>, Form(login): Form<Login>) -> Reply {
    let email = login.email.trim().to_owned();
    if !email.contains('@') || login.password.chars().count() < 8 {
        return refuse(session, "Sign up", "Invalid email, or short password.").await;
    }

    let hash = spawn_blocking(|| password_auth::generate_hash(login.password)).await?;
    let insert = sqlx::query("INSERT OR IGNORE INTO users (email, hash) VALUES (?, ?)");
    let inserted = insert.bind(&email).bind(&hash).execute(&db.0).await?;
    if inserted.rows_affected() == 0 {
        return refuse(session, "Sign up", "This email is taken.").await;
    }

    let id = inserted.last_insert_rowid();
    session.sign_in_as(&User { id, email, hash }).await?;
    session.flash_as(FlashLevel::Success, "Welcome!").await?;
    Ok(Redirect::to("/").into_response())
}

async fn sign_in(
    session: Session,
    query: SignInQuery,
    State(db): State<Db>,
    Form(login): Form<Login>,
) -> Reply {
    let user = db.by_email(login.email.trim()).await?;
    let verify = move || {
        if user.is_none() {
            password_auth::generate_hash(&login.password); // take equally long
        }
        user.filter(|user| password_auth::verify_password(&login.password, &user.hash).is_ok())
    };
    let Some(user) = spawn_blocking(verify).await? else {
        return refuse(session, "Sign in", "Wrong email or password.").await;
    };

    session.sign_in_as(&user).await?;
    Ok(Redirect::to(&query.return_to).into_response())
}

// 4. A protected page, and sign-out

async fn home(session: Session, Current(user): Current<User>) -> Reply {
    let body = html! {
        p { "Hello, " (user.email) }
        form method="post" action="/sign-out" { button { "Sign out" } }
    };
    page(session, body).await
}

async fn sign_out(session: Session) -> Reply {
    session.sign_out().await?;
    session.flash("You are signed out.").await?;
    Ok(Redirect::to("/sign-in").into_response())
}

// 5. The site and its routes

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    tracing_subscriber::fmt::init();
    let site = Site::from_env()?;

    let db = Db(SqlitePool::connect("sqlite:users.db?mode=rwc").await?);
    sqlx::query(TABLE).execute(&db.0).await?;
    let store = store_sqlite::SqliteStore::open("sessions.db").await?;
    let sessions = Sessions::builder(store).users(db.clone()).build();

    let show = |button| get(move |session| form(session, button));
    let app = Router::new()
        .route("/", get(home))
        .route_layer(require_sign_in("/sign-in"))
        .route("/sign-up", show("Sign up").post(sign_up))
        .route("/sign-in", show("Sign in").post(sign_in))
        .route("/sign-out", post(sign_out))
        .layer(SessionLayer::for_site(sessions, &site))
        .with_state(db);

    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app).await?)
}
}

mod session_actix_readme_md_6 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use actix_web::{App, web};
use session_actix::{Error, Key, Session, SessionMiddleware, Sessions, Site};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session
        .update(VISITS, |visits| visits.unwrap_or(0) + 1)
        .await?;
    Ok(format!("This is visit {visits}."))
}

// Outside the closure of `HttpServer::new`: all workers share one store.
let sessions = SessionMiddleware::for_site(Sessions::new(MemoryStore::new()), &Site::from_env()?);
let app = App::new()
    .wrap(sessions.clone())
    .route("/", web::get().to(visit));
Ok::<(), session_actix::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_token_readme_md_6 {
fn main() {
tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
use session_core::{BoxError, Sessions, Subject, Timeouts, Users};
use session_token::{Secret, Tokens};
use store_memory::MemoryStore;

#[derive(Clone)]
struct User {
    id: u64,
    password_hash: &'static str,
}
const ALICE: User = User {
    id: 17,
    password_hash: "$argon2id$…",
};

struct Db; // stands for your database

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok((id.parse::<u64>()? == ALICE.id).then_some(ALICE))
    }
    fn id(user: &User) -> String {
        user.id.to_string()
    }
    fn stamp(user: &User) -> impl AsRef<[u8]> {
        user.password_hash
    }
}

// openssl rand -hex 32
let secret = Secret::parse("b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c")?;
let sessions = Sessions::builder(MemoryStore::new()).users(Db).build();
let tokens = Tokens::builder(sessions, "https://api.example.com", secret).build()?;

let session = tokens.new_session();
// … verify the password against the user's row …
let month = std::time::Duration::from_secs(30 * 24 * 60 * 60);
let timeouts = Timeouts::new(month).without_idle();
session.sign_in_as(&ALICE).timeouts(timeouts).await?;
let issued = tokens.issue(&session).await?;
assert_eq!(tokens.verify(&issued.access_token)?.subject(), "17");
Ok::<(), Box<dyn std::error::Error>>(())
}).unwrap();
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_readme_md_6 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use axum::{Router, routing::get};
use session_tower::{Error, Key, Session, SessionLayer, Sessions, Site};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session
        .update(VISITS, |visits| visits.unwrap_or(0) + 1)
        .await?;
    Ok(format!("This is visit {visits}."))
}

let sessions = Sessions::new(MemoryStore::new());
let app: Router = Router::new()
    .route("/", get(visit))
    .layer(SessionLayer::for_site(sessions, &Site::from_env()?));
Ok::<(), session_tower::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod store_cluster_readme_md_6 {
fn main() {
async fn open() -> Result<(), Box<dyn std::error::Error>> {
use session_tower::{SessionLayer, Sessions, Site};
use store_cluster::{ClusterStore, Credentials};

let store = ClusterStore::builder("shop")
    .node("shop-0")
    .listen("10.0.0.1:7001")
    .seeds(["10.0.0.2:7001", "10.0.0.3:7001"])
    .credentials(Credentials::files("ca.pem", "node.pem", "node.key"))
    .start()
    .await?;
let layer = SessionLayer::for_site(Sessions::new(store), &Site::from_env()?);
Ok(())
}
}
}

mod store_layers_readme_md_13 {
fn main() {
async fn open() -> Result<(), Box<dyn std::error::Error>> {
use std::time::Duration;

use session_tower::{SessionLayer, Sessions, Site};
use store_layers::Cached;
use store_redis::RedisStore;

let redis = RedisStore::connect("redis://127.0.0.1/").await?;
let store = Cached::builder(redis, Duration::from_secs(10)).start()?;
let layer = SessionLayer::for_site(Sessions::new(store), &Site::from_env()?);
Ok(())
}
}
}

mod store_memory_readme_md_6 {
fn main() {
async fn open() -> Result<(), Box<dyn std::error::Error>> {
use session_tower::{SessionLayer, Sessions, Site};
use store_memory::MemoryStore;

let store = MemoryStore::new(); // bounded by `max_bytes`; it never evicts a live session
let layer = SessionLayer::for_site(Sessions::new(store), &Site::from_env()?);
Ok(())
}
}
}

mod store_mysql_readme_md_5 {
fn main() {
async fn open() -> Result<(), Box<dyn std::error::Error>> {
use session_tower::{SessionLayer, Sessions, Site};
use store_mysql::MySqlStore;

let store = MySqlStore::open("mysql://app@127.0.0.1/app").await?; // creates the tables if they are missing
let layer = SessionLayer::for_site(Sessions::new(store), &Site::from_env()?);
Ok(())
}
}
}

mod store_postgres_readme_md_5 {
fn main() {
async fn open() -> Result<(), Box<dyn std::error::Error>> {
use session_tower::{SessionLayer, Sessions, Site};
use store_postgres::PostgresStore;

let builder = PostgresStore::builder("postgres://app@127.0.0.1/app");
builder.migrate().await?; // creates the tables, or updates them
let store = builder.connect().await?;
let layer = SessionLayer::for_site(Sessions::new(store), &Site::from_env()?);
Ok(())
}
}
}

mod store_redis_readme_md_5 {
fn main() {
async fn open() -> Result<(), Box<dyn std::error::Error>> {
use session_tower::{SessionLayer, Sessions, Site};
use store_redis::RedisStore;

let store = RedisStore::connect("redis://127.0.0.1/").await?;
let layer = SessionLayer::for_site(Sessions::new(store), &Site::from_env()?);
Ok(())
}
}
}

mod store_sqlite_readme_md_5 {
fn main() {
async fn open() -> Result<(), Box<dyn std::error::Error>> {
use session_tower::{SessionLayer, Sessions, Site};
use store_sqlite::SqliteStore;

let store = SqliteStore::open("sessions.db").await?;
let layer = SessionLayer::for_site(Sessions::new(store), &Site::from_env()?);
Ok(())
}
}
}

mod store_url_readme_md_5 {
fn main() {
async fn open() -> Result<(), Box<dyn std::error::Error>> {
use session_tower::{SessionLayer, Sessions, Site};

let store = store_url::open(&std::env::var("SESSION_STORE")?).await?;
let layer = SessionLayer::for_site(Sessions::new(store), &Site::from_env()?);
Ok(())
}
}
}

mod session_actix_src_bridge_mod_rs_39 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use actix_identity::{Identity, IdentityMiddleware};
use actix_web::{App, web};
use session_actix::{SessionMiddleware, Sessions, Site, bridge::Bridge};
use store_memory::MemoryStore;

async fn greet(user: Identity) -> actix_web::Result<String> {
    Ok(format!("Hello, {}!", user.id()?))
}

let sessions = Sessions::new(MemoryStore::new());
let middleware = SessionMiddleware::for_site(sessions, &Site::from_env()?);
let bridge = Bridge::new(middleware).actix_identity();
let app = App::new()
    .route("/", web::get().to(greet))
    .wrap(IdentityMiddleware::default())
    .wrap(bridge);
Ok::<(), session_actix::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_bridge_mod_rs_167 {
fn main() {
#[cfg(feature = "actix-session-0-11")] mod example {
use std::time::Duration;
use actix_session_0_11::storage::SessionStore;
use actix_web::cookie::Key;
use session_actix::bridge::{Bridge, OldCookie};

fn moving_in<S>(bridge: Bridge, legacy_store: S, key: Key) -> Bridge
where
    S: SessionStore + Send + Sync + 'static,
{
    let one_day = Duration::from_secs(24 * 60 * 60);
    bridge.adopting(legacy_store, OldCookie::private("id", key), one_day)
}
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_interrupt_rs_31 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use actix_web::{App, middleware::ErrorHandlers};
use session_actix::{SessionMiddleware, Sessions, Site, catch_rejections};

let sessions = Sessions::new(store_memory::MemoryStore::new());
let app = App::new()
    .wrap(catch_rejections())
    .wrap(ErrorHandlers::new())
    .wrap(SessionMiddleware::for_site(sessions, &Site::from_env()?));
Ok::<(), session_actix::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_lib_rs_3 {
use actix_web::{App, HttpServer, web};
use session_actix::{Error, Key, Session, SessionMiddleware, Sessions, Site};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session.update(VISITS, |visits| visits.unwrap_or(0) + 1).await?;
    Ok(format!("This is visit {visits}."))
}

#[actix_web::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let sessions = Sessions::new(MemoryStore::new());
    let sessions = SessionMiddleware::for_site(sessions, &Site::from_env()?);
    HttpServer::new(move || App::new().route("/", web::get().to(visit)).wrap(sessions.clone()))
        .bind("127.0.0.1:3000")?
        .run()
        .await?;
    Ok(())
}
}

mod session_actix_src_require_sign_in_rs_28 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use actix_web::{App, web};
use session_actix::{SessionMiddleware, Sessions, SignedIn, Site, require_sign_in};

let orders = async |session: SignedIn| format!("The orders of {}.", session.subject());
let sessions = Sessions::new(store_memory::MemoryStore::new());
let app = App::new()
    .service(web::resource("/orders").wrap(require_sign_in("/sign-in")).to(orders))
    .wrap(SessionMiddleware::for_site(sessions, &Site::from_env()?));
Ok::<(), session_actix::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_tokens_rs_4 {
fn main() {
use actix_web::{App, web};
use session_actix::tokens::{self, Bearer, Grant, Secret, Tokens};
use session_actix::{Error, Problem, SessionMiddleware, Sessions, Site};

#[derive(serde::Deserialize, serde::Serialize)]
struct MyClaims {
    role: String,
}

#[derive(serde::Deserialize)]
struct Login { name: String, password: String }
#[derive(Clone)]
struct User { role: String }
async fn verify(_name: &str, _password: &str) -> Option<User> { None }
async fn sign_in(tokens: Tokens, form: web::Json<Login>) -> Result<Grant, Error> {
    let user = verify(&form.name, &form.password).await; // your own function
    let user = user.ok_or(Problem::NOT_SIGNED_IN)?;
    let session = tokens.new_session(); // gets tokens, not a cookie
    session.sign_in_as(&user).label("device", "phone").await?;
    Ok(Grant(tokens.issue(&session).await?))
}

async fn me(session: Bearer<MyClaims>) -> String {
    format!("{} is {}", session.subject(), session.claims.role)
}

fn app(sessions: Sessions, secret: Secret) -> Result<(), Box<dyn std::error::Error>> {
// `sessions` are built with `.users(db)`.
let tokens = Tokens::builder(sessions.clone(), "https://api.example.com", secret)
    .claims_from(|user: &User| MyClaims { role: user.role.to_string() })
    .forgive_lost_answers()
    .build()?;
let app = App::new()
    .route("/sign-in", web::post().to(sign_in))
    .route("/me", web::get().to(me))
    .route("/token", web::post().to(tokens::refresh))
    .route("/token/revoke", web::post().to(tokens::revoke))
    .wrap(SessionMiddleware::for_site(sessions, &Site::from_env()?).with_tokens(tokens));
Ok(())
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_admin_src_lib_rs_14 {
fn main() {
#[cfg(unix)]
async fn start(sessions: session_core::Sessions) -> std::io::Result<()> {
let _answers = session_admin::Answers::new(sessions).listen("/run/shop/sessions.sock").await?;
// ... serve the application, as long as `_answers` exists
Ok(())
}
}
}

mod session_core_src_session_adoption_mod_rs_33 {
fn main() {
use session_core::{Adopted, Adoption};
use std::time::Duration;
struct Row { key: String, user_id: u64, cart: Vec<u32> }
async fn legacy_session(_: &str) -> Result<Option<Row>, std::io::Error> { Ok(None) }

const TWO_WEEKS: Duration = Duration::from_secs(14 * 24 * 60 * 60);

let adoption = Adoption::new(TWO_WEEKS, async |cookie| {
    let Some(row) = legacy_session(&cookie).await? else { return Ok(None) };
    Ok(Some(Adopted::new(row.key).user(row.user_id).entry("cart", &row.cart)))
});
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_admin_rs_83 {
fn main() {
test_example::alice(async |session| {
let sessions = session.sessions();
let id = session.id().await?.ok_or("no session")?;
let record = sessions.record_of(id).await?.ok_or("it has ended")?;
assert_eq!(record.subject(), Some("alice"));
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_current_user_rs_103 {
fn main() {
test_example::alice(async |session| {
let db = test_example::Db::default();
let hash = "$argon2id$…";
session.change_password(db.set_password_hash("alice", hash)).await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_one_time_link_rs_137 {
fn main() {
use session_core::LinkPurpose;
use test_example::User;
const HOUR: std::time::Duration = std::time::Duration::from_secs(3600);
const RESET: LinkPurpose<User> = LinkPurpose::new("reset", HOUR, |user| &user.email);
test_example::visitor(async |session| {
let user = User::new("alice");
let token = session.sessions().issue_link(RESET, &user).await?;
session.sessions().end_links(RESET, &user).await?;
assert!(session.check_link(RESET, &token).await.is_err());
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_20 {
fn main() {
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
let remember = true;
session.sign_in_as(&user).factor("pwd").remember_if(remember).await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_181 {
fn main() {
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
let is_ticked = true;
session.sign_in_as(&user).remember_if(is_ticked).await?;
assert!(session.is_remembered().await?);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_201 {
fn main() {
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
session.sign_in_as(&user).factor("pwd").factor("otp").await?;
let identity = session.identity().await?.ok_or("nobody is signed in")?;
assert!(identity.factors.contains_key("otp"));
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_253 {
fn main() {
use session_core::ProviderSession;
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
let auth_time = session.sessions().now();
// The claims of the ID token:
let names = ProviderSession::new("https://login.example", Some("2482897"), Some("08a5"));
session.sign_in_as(&user).provider(names).authenticated_at(auth_time).await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_builder_rs_215 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_core::{Sessions, TokenFormat};
let sessions = Sessions::builder(store_memory::MemoryStore::new())
    .token_format(TokenFormat::from_env("COOKIE_KEY")?)
    .build();
Ok::<(), session_core::InvalidCookieKey>(())
} _inner().unwrap() }
}

mod session_core_src_session_linked_web_view_rs_35 {
fn main() {
test_example::alice(async |session| {
let sessions = session.sessions();
let phone = session.id().await?.ok_or("no session")?;
let code = sessions.web_view_code_of(phone).await?;
println!("https://shop.example/open#{code}");
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_sessions_rs_173 {
fn main() {
test_example::sessions(async |sessions| {
let cookies: [&[u8]; 0] = [];
let former_cookies: [&[u8]; 0] = [];
let presented = sessions.read_former(sessions.read(cookies), former_cookies);
assert!(presented.is_empty());
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_sessions_rs_201 {
fn main() {
use session_core::SignIn;
test_example::visitor(async |session| {
let name = "Alice";
let user_id = async |_: &str| Some(17);
let id = user_id(name).await.ok_or("wrong name or password")?; // your own query
let ticket = session.sessions().begin_sign_in(id).await?;
// … only now read the password hash, and verify the password …
session.sign_in(SignIn::new(ticket)).await?;
assert_eq!(session.subject().await?.as_deref(), Some("17"));
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_store_error_rs_133 {
fn main() {
use session_core::{ErrorKind, StoreError};

let error = StoreError::new("redis", ErrorKind::Unavailable).at_server("cache:6379");
assert_eq!(error.to_string(), "redis store: out of reach at cache:6379");
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_store_runtime_rs_237 {
fn main() {
test_example::sessions(async |_| {
let home = session_core::store::runtime::Home::default();
assert_eq!(home.run(std::time::Duration::from_secs(1), async { 7 }).await, Some(7));
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_token_rs_161 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_core::{Sessions, TokenFormat};
let sessions = Sessions::builder(store_memory::MemoryStore::new())
    .token_format(TokenFormat::from_env("COOKIE_KEY")?)
    .build();
Ok::<(), session_core::InvalidCookieKey>(())
} _inner().unwrap() }
}

mod session_core_src_token_rs_186 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_core::TokenFormat;
let key = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
let second_step = TokenFormat::parse(&format!("{key},plain"))?;
Ok::<(), session_core::InvalidCookieKey>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_http_src_lib_rs_5 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use http::{Request, Response};
use session_core::Sessions;
use session_http::{RequestHead, Site, Transport};
use store_memory::MemoryStore;

tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
let sessions = Sessions::new(MemoryStore::new());
let transport = Transport::for_site(&Site::new("https://example.com")?);

let request = Request::get("https://example.com/").body(())?;
let (exchange, session) = transport.read(&sessions, RequestHead::from(&request));
session.insert("visits", &1).await?;

let (mut head, body) = Response::new("Hello".to_owned()).into_parts();
let body = exchange.finish(&session, &mut head, false).await.unwrap_or(body);
assert!(head.headers["set-cookie"].to_str()?.starts_with("__Host-id="));
assert_eq!(head.headers["cache-control"], "no-store");
Ok::<(), Box<dyn std::error::Error>>(())
})?;
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_http_src_site_rs_22 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_http::Site;

let site = Site::new("https://example.com/shop")?;
assert_eq!(site.url("/orders"), "https://example.com/shop/orders");
Ok::<(), session_http::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_http_src_site_rs_61 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
let site = session_http::Site::from_env()?;
println!("Open {}", site.url("/"));
Ok::<(), session_http::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_http_src_site_rs_99 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
// To try the application from a phone:
let site = session_http::Site::allowing_http("http://192.168.1.7:3000")?;
Ok::<(), session_http::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_token_src_replace_rs_16 {
fn main() {
use session_token::{Secret, Tokens};
test_example::alice(async |phone| {
let secret = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
let sessions = phone.sessions().clone();
let tokens = Tokens::builder(sessions, "https://a.test", Secret::parse(secret)?).build()?;
let refresh_token = tokens.issue(&phone).await?.refresh_token.unwrap();
let db = test_example::Db::default();
let save = db.set_password_hash("alice", "$argon2id$…"); // not awaited
let new_tokens = tokens.change_password(&phone, &refresh_token, save).await?;
assert!(tokens.refresh(&refresh_token).await.is_err());
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_bridge_mod_rs_33 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
#[cfg(all(feature = "axum", feature = "tower-sessions-0-15"))] {
use axum::{Router, routing::get};
use session_tower::{SessionLayer, Sessions, Site, bridge::Bridge};
use store_memory::MemoryStore;

async fn greet(session: tower_sessions::Session) -> String {
    let name = session.get::<String>("name").await.ok().flatten();
    format!("Hello, {}!", name.as_deref().unwrap_or("visitor"))
}

let sessions = Sessions::new(MemoryStore::new());
let bridge = Bridge::new(SessionLayer::for_site(sessions, &Site::from_env()?));
let app: Router = Router::new().route("/", get(greet)).layer(bridge);
}
Ok::<(), session_tower::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_bridge_mod_rs_127 {
fn main() {
#[cfg(feature = "axum")] {
use axum::Router;
use axum_login::{AuthManager, AuthnBackend};
use session_tower::SessionLayer;
use session_tower::bridge::Bridge;

fn app(routes: Router, layer: SessionLayer, users: impl AuthnBackend + 'static) -> Router {
    routes.layer(Bridge::new(layer).axum_login(users, AuthManager::new))
}
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_bridge_mod_rs_159 {
fn main() {
#[cfg(feature = "tower-sessions-0-15")] {
use std::time::Duration;
use session_tower::{SessionLayer, Sessions};
let layer = SessionLayer::new(Sessions::new(store_memory::MemoryStore::new()));
let legacy_store = tower_sessions::MemoryStore::default();
use session_tower::bridge::{Bridge, OldCookie};

let two_weeks = Duration::from_secs(14 * 24 * 60 * 60);
let bridge = Bridge::new(layer)
    .user_at("user_id", "")
    .adopting(legacy_store, OldCookie::plain("id"), two_weeks);
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_layer_rs_13 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_tower::{CookieOptions, SameSite, SessionLayer, Sessions, Site};
use store_memory::MemoryStore;

let sessions = Sessions::new(MemoryStore::new());
let cookie = CookieOptions::new().with_same_site(SameSite::Strict).build()?;
let layer = SessionLayer::for_site(sessions, &Site::from_env()?).with_cookie(cookie);
Ok::<(), session_tower::BoxError>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_lib_rs_5 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
#[cfg(feature = "axum")] {
use axum::{Router, routing::get};
use session_tower::{Error, Key, Session, SessionLayer, Sessions, Site};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session.update(VISITS, |visits| visits.unwrap_or(0) + 1).await?;
    Ok(format!("This is visit {visits}."))
}

let app: Router = Router::new()
    .route("/", get(visit))
    .layer(SessionLayer::for_site(Sessions::new(MemoryStore::new()), &Site::from_env()?));
}
Ok::<(), session_tower::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_lib_rs_32 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use http::{Request, Response};
use session_tower::{SessionError, SessionHandle, SessionLayer, Sessions, Site};
use store_memory::MemoryStore;
use tower::{Layer, ServiceExt, service_fn};

tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
let sessions = Sessions::new(MemoryStore::new());
let service = SessionLayer::for_site(sessions, &Site::from_env()?).layer(service_fn(
    async |request: Request<()>| {
        if let Some(session) = request.extensions().get::<SessionHandle>() {
            session.insert("visits", &1).await?;
        }
        Ok::<_, SessionError>(Response::new(String::from("hello")))
    },
));
let response = service.oneshot(Request::new(())).await?;
assert!(response.headers().contains_key("set-cookie"));
Ok::<(), Box<dyn std::error::Error>>(())
})?;
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_require_sign_in_rs_29 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
#[cfg(feature = "axum")] {
use axum::{Router, routing::get};
use session_tower::{SessionLayer, Sessions, SignedIn, Site, require_sign_in};

async fn orders(session: SignedIn) -> String {
    format!("The orders of {}.", session.subject())
}

let sessions = Sessions::new(store_memory::MemoryStore::new());
let app: Router = Router::new()
    .route("/orders", get(orders))
    .route_layer(require_sign_in("/sign-in"))
    .route("/sign-in", get("a form"))
    .layer(SessionLayer::for_site(sessions, &Site::from_env()?));
}
Ok::<(), session_tower::InvalidSite>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_testing_mod_rs_3 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use std::time::Duration;

use axum::{Router, routing::get};
use session_tower::testing::TestApp;
use session_tower::{ManualClock, SessionLayer, Sessions, SignedIn, Site};
use store_memory::MemoryStore;

fn app(sessions: Sessions, site: &Site) -> Router {
    let me = async |session: SignedIn| session.subject().to_string();
    Router::new().route("/me", get(me)).layer(SessionLayer::for_site(sessions, site))
}

tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
let clock = ManualClock::default();
let store = MemoryStore::builder().clock(clock.clone()).build();
let site = Site::new("https://app.test").unwrap();
let app = TestApp::new(store, |sessions| app(sessions, &site));
let alice = app.signed_in("alice").await;
assert_eq!(alice.get("/me").await.text(), "alice");

clock.advance(Duration::from_secs(31 * 60));
assert_eq!(alice.get("/me").await.status(), 401);
});
Ok::<(), std::io::Error>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_tokens_rs_4 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
#[cfg(feature = "axum")] {
use axum::{Json, Router, routing::{get, post}};
use session_tower::tokens::{self, Bearer, Grant, Secret, Tokens};
use session_tower::{Error, Problem, SessionLayer, Sessions, Site};
use store_memory::MemoryStore;
use test_example::{Db, User};

#[derive(serde::Deserialize, serde::Serialize)]
struct MyClaims {
    role: String,
}

#[derive(serde::Deserialize)]
struct Login { name: String, password: String }
async fn verify(_name: &str, _password: &str) -> Option<User> { None }
async fn sign_in(tokens: Tokens, form: Json<Login>) -> Result<Grant, Error> {
    let user = verify(&form.name, &form.password).await; // your own function
    let user = user.ok_or(Problem::NOT_SIGNED_IN)?;
    let session = tokens.new_session(); // gets tokens, not a cookie
    session.sign_in_as(&user).label("device", "phone").await?;
    Ok(Grant(tokens.issue(&session).await?))
}

async fn me(session: Bearer<MyClaims>) -> String {
    format!("{} is {}", session.subject(), session.claims.role)
}

let db = Db::default();
let sessions = Sessions::builder(MemoryStore::new()).users(db).build();
let secret = Secret::parse("b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c")?;
let tokens = Tokens::builder(sessions.clone(), "https://api.example.com", secret)
    .claims_from(|user: &User| MyClaims { role: user.role.to_string() })
    .forgive_lost_answers()
    .build()?;
let app: Router = Router::new()
    .route("/sign-in", post(sign_in))
    .route("/me", get(me))
    .route("/token", post(tokens::refresh))
    .route("/token/revoke", post(tokens::revoke))
    .layer(SessionLayer::for_site(sessions, &Site::from_env()?).with_tokens(tokens));
}
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod store_layers_src_draining_mod_rs_68 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_core::Sessions;
use session_core::adapter::{HandlerOutcome, Presented};
use store_layers::Draining;
use store_memory::MemoryStore;

tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
let old = MemoryStore::new();
let new = MemoryStore::new();
let store = Draining::new(new.clone(), old.clone())?;
let sessions = Sessions::new(store.clone());

let visit = async || {
    let session = sessions.open(Presented::nothing());
    session.insert("cart", &["a book"]).await?;
    session.commit(HandlerOutcome::Answered).await;
    Ok::<_, session_core::SessionError>(())
};
visit().await?;
store.switch();
visit().await?;
assert_eq!((old.usage().sessions, new.usage().sessions), (1, 1));
assert_eq!(store.left(100).await?, Some(1));
Ok::<(), Box<dyn std::error::Error>>(())
})?;
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod store_layers_src_sharded_rs_28 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_core::Sessions;
use store_layers::Sharded;
use store_memory::MemoryStore;

tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
// In an application: stores on two servers.
let first = MemoryStore::new();
let second = MemoryStore::new();
let sessions = Sessions::new(Sharded::new([first, second])?);
Ok::<(), session_core::StoreError>(())
})?;
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod tests_conformance_src_lib_rs_13 {
use store_redis::RedisStore as MyStore;
use session_conformance::Suite;

fn main() -> std::process::ExitCode {
    let open = |url: String| async move { MyStore::connect(&url).await };
    Suite::on_server("redis://127.0.0.1:6379/", open).main()
}
}

mod tests_conformance_src_suite_set_up_rs_40 {
fn main() {
use session_conformance::Suite;
use store_redis::RedisStore as MyStore;
struct MyServer;
impl MyServer { fn start() -> Self { Self } fn url(&self) -> String { String::new() } }
let start = || async {
    let server = MyServer::start();
    (server.url(), server)
};
let suite = Suite::in_container(start, |url| async move { MyStore::connect(&url).await });
}
}

mod tests_conformance_src_suite_set_up_rs_70 {
fn main() {
use store_sqlite::SqliteStore as MyStore;
let suite = session_conformance::Suite::in_file(MyStore::open);
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

