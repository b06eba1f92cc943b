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

mod readme_md_11 {
use axum::{Router, routing::get};
use session_tower::{Error, Key, SameOrigin, Session, SessionLayer, Sessions};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session
        .update(VISITS, |visits| visits.unwrap_or(0) + 1)
        .await?;
    Ok(format!("This is visit {visits}."))
}

#[tokio::main]
async fn main() -> std::io::Result<()> {
    let sessions = Sessions::new(MemoryStore::new());
    let app = Router::new()
        .route("/", get(visit))
        .layer(SessionLayer::new(sessions).with_same_origin(SameOrigin::for_browsers()));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    axum::serve(listener, app).await
}
}

mod readme_md_54 {
fn main() {
use axum::response::{Html, Redirect};
use axum::{Form, Router, routing::get};
use session_tower::{BoxError, Current, Error, Session, Subject, Users};

#[derive(Clone)]
pub struct User {
    id: i64,
    name: String,
    password_hash: String,
}
pub struct Db;

impl Users for Db {
    type User = User;
    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok(find(id.parse()?)) // None: banned or deleted
    }
    fn id(user: &User) -> String {
        user.id.to_string()
    }
    fn stamp(user: &User) -> impl AsRef<[u8]> {
        &user.password_hash // if it changes, their sessions end
    }
}

#[derive(serde::Deserialize)]
struct Login {
    user: String,
    password: String,
}

async fn sign_in(session: Session, Form(form): Form<Login>) -> Result<Redirect, Error> {
    let Some(user) = verify(&form.user, &form.password) else {
        return Ok(Redirect::to("/sign-in"));
    };
    session.sign_in_as(&user).await?;
    Ok(Redirect::to("/me"))
}

async fn me(Current(user): Current<User>) -> String {
    format!("Hello, {}!", user.name)
}

pub fn pages() -> Router {
    let form = "<form method=post><input name=user required>
                <input name=password type=password><button>Sign in";
    Router::new()
        .route("/sign-in", get(Html(form)).post(sign_in))
        .route("/me", get(me))
}

// Stand-ins for your database and your password hashing.
fn find(id: i64) -> Option<User> {
    (id == 1).then(|| User {
        id,
        name: "Alice".into(),
        password_hash: "$argon2id$…".into(),
    })
}
fn verify(name: &str, password: &str) -> Option<User> {
    find(1).filter(|user| user.name.eq_ignore_ascii_case(name) && password == "wonderland")
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_acting_as_a_user_md_5 {
fn main() {
use axum::{
    Form, Router,
    response::{Html, Redirect},
    routing::{get, post},
};
use session_tower::{Current, Error, InPerson, Problem, RecentlySignedIn, Session, SignedIn};

#[derive(serde::Deserialize)]
struct Customer {
    id: u64,
}

// Your application decides who may impersonate whom.
async fn act(
    session: RecentlySignedIn<600>,
    Current(staff): Current<User>,
    Form(customer): Form<Customer>,
) -> Result<Redirect, Error> {
    if !staff.is_support {
        return Err(Problem::FORBIDDEN.into());
    }
    session.act_as(customer.id).await?;
    Ok(Redirect::to("/"))
}

async fn back(session: Session) -> Result<Redirect, Error> {
    session.stop_acting().await?;
    Ok(Redirect::to("/"))
}

async fn home(session: SignedIn) -> Html<String> {
    // Show this on every page.
    let banner = match session.actor() {
        Some(_) => {
            "<form method=post action=/back>You are impersonating this customer. <button>Go back</button></form>"
        }
        None => "",
    };
    Html(format!("{banner}Your orders"))
}

// 403 during an impersonation.
async fn pay(session: InPerson) -> String {
    format!("{} pays", session.subject())
}

fn pages() -> Router {
    Router::new()
        .route("/", get(home))
        .route("/act", post(act))
        .route("/back", post(back))
        .route("/pay", post(pay))
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User {
    is_support: bool,
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_actix_web_md_14 {
use actix_cors::Cors;
use actix_web::error::ErrorUnauthorized;
use actix_web::web::{self, Data, Form, Html, Redirect};
use actix_web::{App, HttpServer};
use session_actix::{
    BoxError, Current, Error, LocalError, SameOrigin, Session, SessionMiddleware, Sessions,
    SignInQuery, Subject, Users, require_sign_in,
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
    let sessions = SessionMiddleware::new(sessions.build())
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

mod docs_actix_web_md_157 {
fn main() {
use actix_web::{dev::ServiceResponse, test::TestRequest};

fn get_after(sign_in: &ServiceResponse, path: &str) -> TestRequest {
    let cookie = sign_in.headers().get("set-cookie").unwrap();
    let (cookie, _attributes) = cookie.to_str().unwrap().split_once(';').unwrap();
    TestRequest::with_uri(path).insert_header(("cookie", cookie))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_bound_cookies_md_5 {
fn main() {
use session_tower::{Binding, Error, SessionLayer, Sessions, SignedIn};

let sessions = Sessions::new(store_memory::MemoryStore::new());
let layer = SessionLayer::new(sessions).with_binding(Binding::new());

/// Unbound users get 403, among them all who use Firefox or Safari.
async fn payouts(user: SignedIn) -> Result<&'static str, Error> {
    user.require_bound()?;
    Ok("your payouts")
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_change_password_md_3 {
fn main() {
use axum::{Form, extract::State};
use session_tower::{Current, Error, RecentlySignedIn};

#[derive(serde::Deserialize)]
struct NewPassword {
    password: String,
}

async fn change(
    session: RecentlySignedIn<300>,
    Current(user): Current<User>,
    State(db): State<Db>,
    Form(form): Form<NewPassword>,
) -> Result<(), Error> {
    let save = db.set_password(&user, &form.password); // not awaited
    session.change_password(save).await?;
    Ok(())
}

impl Db {
    /// Fails if the password has changed since `user` was loaded, so it cannot undo a reset.
    async fn set_password(&self, user: &User, password: &str) -> sqlx::Result<User> {
        let (id, password_hash) = sqlx::query_as(
            "UPDATE users SET password_hash = ? WHERE id = ? AND password_hash = ?
             RETURNING id, password_hash",
        )
        .bind(hash(password))
        .bind(user.id)
        .bind(&user.password_hash)
        .fetch_one(&self.0)
        .await?;
        Ok(User { id, password_hash })
    }
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User {
    id: i64,
    password_hash: String,
}
#[derive(Clone)]
struct Db(sqlx::SqlitePool);
fn hash(_password: &str) -> String {
    "$argon2id$…".into()
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_configuration_md_7 {
fn main() {
use session_tower::{
    CorruptPolicy, Event, LimitPolicy, ReusePolicy, Sessions, SignInLimit, Timeouts, TokenFormat,
};
use std::{num::NonZeroUsize, time::Duration};
use store_memory::MemoryStore;

const HOUR: Duration = Duration::from_secs(60 * 60);

fn bank(cookie_key: &[u8; 32]) -> Sessions {
    let one_browser = SignInLimit {
        max: NonZeroUsize::MIN,
        policy: LimitPolicy::Refuse,
    };
    Sessions::builder(MemoryStore::new())
        .timeouts(Timeouts::new(HOUR).with_idle(HOUR / 12))
        .limit(Some(one_browser))
        .on_reuse(ReusePolicy::EndSession)
        .on_corrupt(CorruptPolicy::Refuse)
        .token_format(TokenFormat::with_mac(cookie_key))
        .observer(|event: &Event| println!("{event:?}"))
        .build()
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_configuration_md_86 {
fn main() {
use session_tower::{CookieOptions, InvalidCookie, SameSite, SessionCookie};

fn cookie() -> Result<SessionCookie, InvalidCookie> {
    CookieOptions::new()
        .with_name("__Host-shop")
        .with_same_site(SameSite::Strict)
        .build()
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_configuration_md_153 {
fn main() {
use axum::{Router, routing::get};
use session_tower::{CookieOptions, InvalidCookie, SessionLayer, Sessions, SignedIn};
use store_memory::MemoryStore;

fn shop() -> Result<Router, InvalidCookie> {
    let cookie = CookieOptions::new().with_name("__Host-admin").build()?;
    let administration = Router::new()
        .route(
            "/",
            get(async |user: SignedIn| format!("administrator {}", user.subject())),
        )
        .layer(SessionLayer::new(Sessions::new(MemoryStore::new())).with_cookie(cookie));
    let customers = SessionLayer::new(Sessions::new(MemoryStore::new()));
    Ok(Router::new()
        .nest("/admin", administration)
        .layer(customers))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_containers_md_8 {
fn main() {
use axum::{Router, routing::get};
use session_tower::{Sessions, healthz, livez};

fn probes(sessions: Sessions) -> Router {
    Router::new()
        .route("/livez", get(livez))
        .route("/healthz", get(healthz(sessions)))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_csrf_md_3 {
fn main() {
use session_tower::{SameOrigin, SessionLayer, Sessions};

fn layer(sessions: Sessions) -> SessionLayer {
    SessionLayer::new(sessions).with_same_origin(SameOrigin::for_browsers())
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_csrf_md_19 {
fn main() {
use session_tower::SameOrigin;

let csrf = SameOrigin::for_browsers().with_exemption(|path| path == "/payment/return");
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_encryption_md_5 {
fn main() {
use session_core::store::Sharding;
use session_tower::Sessions;
use store_layers::{Encrypted, EncryptionKey, InvalidEncryptionKey};
use store_memory::MemoryStore;

fn sessions(key: &str, sharding_key: &[u8; 32]) -> Result<Sessions, InvalidEncryptionKey> {
    // In your application: PostgreSQL, Redis, …
    let store = MemoryStore::builder()
        .sharding(Sharding::keyed(sharding_key))
        .build();
    let store = Encrypted::builder(store, EncryptionKey::parse(key)?)
        .hide_users()
        .build();
    Ok(Sessions::new(store))
}
sessions("b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c", &[7; 32]).unwrap();
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_errors_md_42 {
fn main() {
use axum::{
    http::StatusCode,
    response::{IntoResponse, Response},
};
use session_tower::Error;

enum AppError {
    NotFound,
    Other(Error),
}

impl<E: Into<Error>> From<E> for AppError {
    fn from(error: E) -> Self {
        Self::Other(error.into())
    }
}

impl IntoResponse for AppError {
    fn into_response(self) -> Response {
        match self {
            Self::NotFound => StatusCode::NOT_FOUND.into_response(),
            Self::Other(error) => error.into_response(),
        }
    }
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_errors_md_79 {
fn main() {
use session_tower::{SessionLayer, Sessions};

fn layer(sessions: Sessions) -> SessionLayer {
    SessionLayer::new(sessions).with_error_page(|page| {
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

mod docs_hosted_services_md_27 {
fn main() {
async fn open() -> Result<(), session_tower::StoreError> {
let store = store_postgres::PostgresStore::builder("postgres://app@db.example/app")
    .password_from(|| async { Ok(std::fs::read_to_string("/run/secrets/db")?.trim().into()) })
    .connect()
    .await?;
Ok(())
}
}
}

mod docs_hosted_services_md_46 {
fn main() {
use std::time::Duration;
async fn open() -> Result<(), session_tower::StoreError> {
let store = store_url::open("postgres://app@db.example/app?feed=off&limit=10s").await?;
let sessions = session_tower::Sessions::builder(store)
    .upkeep(Some(Duration::from_secs(6 * 3600)))
    .build();
Ok(())
}
}
}

mod docs_identity_providers_md_5 {
fn main() {
use axum::{Router, body::Bytes, extract::State, response::Redirect, routing::post};
use session_tower::tokens::{IdentityProvider, InvalidKey};
use session_tower::{Answer, Error, ProviderSession, Session, Sessions, Timestamp};

const ISSUER: &str = "https://login.example.com";

/// The claims of the ID token, which your OpenID library has checked.
struct IdToken {
    sub: String,
    sid: Option<String>,
    auth_time: u64,
}

async fn signed_in(session: Session, id_token: IdToken) -> Result<Redirect, Error> {
    let names = ProviderSession::new(ISSUER, Some(&id_token.sub), id_token.sid.as_deref());
    let user = find_or_create_user(&id_token.sub).await; // in your database
    let auth_time = Timestamp::from_millis(id_token.auth_time.saturating_mul(1000));
    let sign_in = session.sign_in_as(&user).from_any_origin().provider(names);
    sign_in.authenticated_at(auth_time).await?;
    Ok(Redirect::to("/"))
}

/// `POST`, registered with the provider as `backchannel_logout_uri`.
async fn signed_out(
    State((sessions, provider)): State<(Sessions, IdentityProvider)>,
    form: Bytes,
) -> Answer {
    Answer(provider.answer_logout(&sessions, &form).await)
}

/// Reads the provider's `jwks_uri`.
async fn fetch_keys() -> reqwest::Result<String> {
    reqwest::get("https://login.example.com/jwks")
        .await?
        .error_for_status()?
        .text()
        .await
}

/// `keys` comes from `fetch_keys`.
fn pages(sessions: Sessions, keys: &str) -> Result<(Router, IdentityProvider), InvalidKey> {
    let provider = IdentityProvider::new(ISSUER, "my-client-id", keys)?.fetch_keys_with(fetch_keys);
    let pages = Router::new()
        .route("/signed-out", post(signed_out))
        .with_state((sessions, provider.clone()));
    Ok((pages, provider))
}

// Stand-ins for your own code.
struct User;
async fn find_or_create_user(_sub: &str) -> User {
    User
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_mfa_md_10 {
fn main() {
use axum::{
    Form,
    response::{Html, IntoResponse, Redirect, Response},
};
use session_tower::{Error, Session, SignInQuery};

async fn after_password(
    session: Session,
    user: User,
    remember: bool,
    query: SignInQuery,
) -> Result<Redirect, Error> {
    let sign_in = session
        .sign_in_as(&user)
        .factor("pwd")
        .remember_if(remember);
    if user.has_totp {
        sign_in.require_second_factor(&query.return_to).await?;
        return Ok(Redirect::to("/code"));
    }
    sign_in.await?;
    Ok(Redirect::to(&query.return_to))
}

async fn code_form(session: Session) -> Result<Response, Error> {
    Ok(match session.pending_sign_in().await? {
        Some(_) => {
            Html("<form method=post><input name=code autocomplete=one-time-code>").into_response()
        }
        None => Redirect::to("/sign-in").into_response(),
    })
}

#[derive(serde::Deserialize)]
struct Code {
    code: String,
}

async fn code(session: Session, Form(form): Form<Code>) -> Result<Redirect, Error> {
    let attempt = session.try_second_factor::<User>().await?;
    if !attempt.user.is_right_code(&form.code) {
        return Ok(Redirect::to("/code"));
    }
    Ok(Redirect::to(&attempt.finish("otp").await?))
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User {
    has_totp: bool,
}
impl User {
    fn is_right_code(&self, _: &str) -> bool {
        true
    }
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_mfa_md_86 {
fn main() {
use axum::{
    Form,
    response::{Html, IntoResponse, Redirect, Response},
};
use session_tower::{Error, Session, SignInQuery};

#[derive(serde::Deserialize)]
struct Proof {
    secret: String,
}

async fn confirm(
    session: Session,
    query: SignInQuery,
    Form(proof): Form<Proof>,
) -> Result<Response, Error> {
    let user: User = session.user_to_confirm().await?;
    let (factor, is_right) = match query.factor.as_deref() {
        Some("otp") => ("otp", user.is_right_code(&proof.secret)),
        _ => ("pwd", user.is_right_password(&proof.secret)),
    };
    if !is_right {
        return Ok(Html("That was wrong. <form method=post>…").into_response());
    }
    session.confirm(&user, factor).await?;
    Ok(Redirect::to(&query.return_to).into_response())
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User;
impl User {
    fn is_right_code(&self, _: &str) -> bool {
        true
    }
    fn is_right_password(&self, _: &str) -> bool {
        true
    }
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_move_to_another_store_md_6 {
fn main() {
async fn open() -> Result<(), session_tower::StoreError> {
let old = store_sqlite::SqliteStore::open("sessions.db").await?;
let new = store_redis::RedisStore::connect("redis://127.0.0.1/").await?;

// Step 1: every server reads both stores. New sessions still go to the old one.
let store = store_layers::Draining::new(new, old)?;

// Step 2: add this line. New sessions go to the new store.
store.switch();

// Step 3: use the new store alone.
Ok(())
}
}
}

mod docs_moving_in_md_5 {
fn main() {
use session_tower::{Adopted, Adoption, SessionLayer, Sessions};
use std::time::Duration;
struct Row { key: String, user_id: u64, cart: Vec<u32> }
async fn old_session(_: &str) -> Result<Option<Row>, std::io::Error> { Ok(None) }
let sessions = Sessions::new(store_memory::MemoryStore::new());

// The longest that an unused session lasts in the old system, "remember me" included.
let lifetime = Duration::from_secs(14 * 24 * 60 * 60);
let adoption = Adoption::new(lifetime, async |cookie| {
    let Some(old) = old_session(&cookie).await? else {
        return Ok(None);
    };
    Ok(Some(
        Adopted::new(old.key)
            .user(old.user_id)
            .entry("cart", &old.cart),
    ))
});
let layer = SessionLayer::new(sessions).with_adoption("sessionid", adoption);
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_password_reset_md_5 {
fn main() {
use std::time::Duration;

use axum::extract::{Path, State};
use axum::response::{Html, Redirect};
use axum::{Form, Router, routing::get};
use session_tower::{BoxError, Error, LinkPurpose, Problem, Session, Sessions};
use tokio::task::spawn_blocking;

const HOUR: Duration = Duration::from_secs(60 * 60);
const RESET: LinkPurpose<User> = LinkPurpose::new("reset", HOUR, |user| &user.email);

pub(crate) fn routes() -> Router<Db> {
    let form = Html("<form method=post><input name=email><button>Send a link");
    Router::new()
        .route("/forgot", get(form).post(forgot))
        .route("/reset/{token}", get(reset_form).post(reset))
}

#[derive(serde::Deserialize)]
struct Address {
    email: String,
}

async fn forgot(session: Session, State(db): State<Db>, form: Form<Address>) -> &'static str {
    let sessions = session.sessions().clone();
    // In the background, so that timing does not reveal who has an account.
    tokio::spawn(async move {
        if let Err(error) = mail_link(&sessions, &db, &form.email).await {
            eprintln!("no link was sent: {error:?}");
        }
    });
    "If this address has an account, a link is on its way."
}

async fn mail_link(sessions: &Sessions, db: &Db, email: &str) -> Result<(), BoxError> {
    if let Some(user) = db.by_email(email).await? {
        let token = sessions.issue_link(RESET, &user).await?;
        println!("To {}: http://127.0.0.1:3000/reset/{token}", user.email); // your mailer
    }
    Ok(())
}

async fn reset_form(session: Session, token: Path<String>) -> Result<Html<&'static str>, Error> {
    session.check_link(RESET, &token).await?;
    let form = "<form method=post>
                <input name=password type=password minlength=8 required><button>Save";
    Ok(Html(form))
}

#[derive(serde::Deserialize)]
struct NewPassword {
    password: String,
}

async fn reset(
    session: Session,
    State(db): State<Db>,
    Path(token): Path<String>,
    Form(form): Form<NewPassword>,
) -> Result<Redirect, Error> {
    // Validate first, so that a mistake does not cost the link.
    if form.password.len() < 8 {
        return Ok(Redirect::to("?"));
    }
    let user = session.spend_link(RESET, &token).await?;
    let hash = spawn_blocking(|| password_auth::generate_hash(form.password)).await?;
    let update = sqlx::query("UPDATE users SET hash = ? WHERE id = ? AND hash = ?");
    let update = update.bind(hash).bind(user.id).bind(&user.hash);
    if update.execute(&db.0).await?.rows_affected() == 0 {
        return Err(Problem::INVALID_LINK.into());
    }
    session.sessions().sign_out(user.id).await?;
    session.flash("Sign in with your new password.").await?;
    Ok(Redirect::to("/sign-in"))
}

// Replace the rest with `use crate::{Db, User};`.
#[derive(Clone)]
struct User {
    id: i64,
    email: String,
    hash: String,
}
#[derive(Clone)]
struct Db(sqlx::SqlitePool);
impl Db {
    async fn by_email(&self, _: &str) -> sqlx::Result<Option<User>> {
        Ok(None)
    }
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_protected_routes_md_3 {
fn main() {
use axum::{Router, routing::get};
use session_tower::{Current, Error, Problem, SameOrigin, SessionLayer, Sessions, require_sign_in};

async fn admin(Current(user): Current<User>) -> Result<&'static str, Error> {
    // Loaded for this request, so a removed role counts at once.
    if !user.is_admin {
        return Err(Problem::FORBIDDEN.into());
    }
    Ok("For administrators only.")
}

fn app(sessions: Sessions) -> Router {
    Router::new()
        .route("/admin", get(admin))
        .route_layer(require_sign_in("/sign-in"))
        .route("/sign-in", get("<form method=post>…"))
        .layer(SessionLayer::new(sessions).with_same_origin(SameOrigin::for_browsers()))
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

mod docs_provider_tokens_md_5 {
fn main() {
use session_tower::{Error, Key, Problem, SignedIn, Timestamp};
use std::time::Duration;

#[derive(serde::Serialize, serde::Deserialize)]
struct Granted {
    access_token: String,
    refresh_token: String,
    expires_at: Timestamp,
}

const GRANTED: Key<Granted> = Key::new("granted");
async fn ask_provider(_: String, _: Timestamp) -> Result<Granted, Error> { Err(Problem::INTERNAL.into()) }

async fn access_token(user: &SignedIn) -> Result<String, Error> {
    let now = user.sessions().now();
    let is_due = move |held: &Granted| held.expires_at < now + Duration::from_secs(30);
    // Your call of the token endpoint. It sets `expires_at` to `now` plus the reply's `expires_in`.
    let refresh = move |held: Granted| ask_provider(held.refresh_token, now);
    let granted = user.refresh_once(GRANTED, is_due, refresh).await?;
    Ok(granted.ok_or(Problem::NOT_SIGNED_IN)?.access_token)
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_scale_md_50 {
fn main() {
use store_layers::Sharded;
use store_postgres::PostgresStore;

async fn open(server: &str, schema: &str) -> Result<PostgresStore, session_tower::StoreError> {
    let builder = PostgresStore::builder(format!("postgres://app@{server}/app")).schema(schema);
    builder.migrate().await?;
    builder.connect().await
}

async fn sessions() -> Result<(), session_tower::StoreError> {
let store = Sharded::new([
    open("db1", "sessions").await?,
    open("db2", "sessions").await?,
])?;
Ok(())
}
}
}

mod docs_session_data_md_3 {
fn main() {
use axum::{Form, Json, response::Redirect};
use session_tower::{Error, Key, Session};

const CART: Key<Vec<u32>> = Key::new("cart");

#[derive(serde::Deserialize)]
struct Item {
    id: u32,
}

async fn add(session: Session, Form(item): Form<Item>) -> Result<Redirect, Error> {
    let with_item = |cart: Option<Vec<u32>>| [cart.unwrap_or_default(), vec![item.id]].concat();
    session.update(CART, with_item).await?;
    Ok(Redirect::to("/cart"))
}

async fn cart(session: Session) -> Result<Json<Vec<u32>>, Error> {
    Ok(Json(session.get(CART).await?.unwrap_or_default()))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_session_expiry_md_5 {
fn main() {
use axum::Json;
use session_tower::{Error, Session};

async fn seconds_left(session: Session) -> Result<Json<u64>, Error> {
    session.leave_idle();
    Ok(Json(
        session.time_left().await?.unwrap_or_default().as_secs(),
    ))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_session_expiry_md_24 {
fn main() {
use session_tower::{EndCause, Event, EventKind, Sessions};
use store_memory::MemoryStore;
use tokio::sync::mpsc::UnboundedSender;

fn sessions(to_release: UnboundedSender<String>) -> Sessions {
    let observer = move |event: &Event| {
        let reserved = event
            .record
            .as_ref()
            .and_then(|held| held.get("reservation"));
        // A sign-in has taken the entries along to the new session.
        if let Some(number) = reserved
            && event.kind != EventKind::Destroyed(EndCause::Replaced)
        {
            let _ = to_release.send(number.to_owned());
        }
    };
    Sessions::builder(MemoryStore::new())
        .observer(observer)
        .build()
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_sessions_command_md_58 {
fn main() {
use session_admin::Answers; // session-admin = { git = "ADDRESS", default-features = false }
use session_tower::Sessions;

async fn serve(sessions: Sessions) -> std::io::Result<()> {
    let _answers = Answers::new(sessions.clone())
        .listen("/run/shop/sessions.sock")
        .await?;
    // ... serve the application: it answers as long as `_answers` exists
    Ok(())
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_signing_in_md_7 {
fn main() {
use session_tower::{Error, Session};

// Call this once you have verified the password against `user`.
async fn sign_in(session: Session, user: &User, remember: bool) -> Result<(), Error> {
    let sign_in = session.sign_in_as(user).factor("pwd");
    Ok(sign_in.remember_if(remember).await?)
}

struct User;
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_testing_md_5 {
use axum::{Router, routing::get};
use session_tower::{
    Error, Key, ManualClock, SameOrigin, SessionLayer, Sessions, SignedIn, testing::TestApp,
};

const TEAM: Key<u32> = Key::new("team");

async fn team(session: SignedIn) -> Result<String, Error> {
    Ok(format!("{:?}", session.get(TEAM).await?))
}

fn shop(sessions: Sessions) -> Router {
    Router::new()
        .route("/team", get(team))
        .layer(SessionLayer::new(sessions).with_same_origin(SameOrigin::for_browsers()))
}

#[tokio::main] // in your tests: #[tokio::test]
async fn main() {
    let clock = ManualClock::default();
    let store = store_memory::MemoryStore::builder()
        .clock(clock.clone())
        .build();
    // Add `.users(db)` if you have them.
    let app = TestApp::with_sessions(Sessions::builder(store).build(), shop);
    let alice = app.signed_in(1).await.with(TEAM, &7).await;
    assert_eq!(alice.get("/team").await.text(), "Some(7)");
    clock.advance(std::time::Duration::from_secs(31 * 60));
    assert_eq!(alice.get("/team").await.status(), 401); // the idle timeout
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_tokens_md_7 {
fn main() {
use axum::{
    Json, Router,
    routing::{get, post},
};
use serde::Deserialize;
use session_tower::tokens::{self, Bearer, Grant, Secret, Tokens};
use session_tower::{Current, Error, Problem, SameOrigin, SessionLayer, Sessions, Timeouts};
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
        .layer(
            SessionLayer::new(sessions)
                .with_same_origin(SameOrigin::for_browsers())
                .with_tokens(tokens),
        ))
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

mod docs_tokens_md_125 {
fn main() {
use axum::Json;
use session_tower::tokens::{Bearer, Grant, Tokens};
use session_tower::{Error, Problem};

#[derive(serde::Deserialize)]
struct Renewal {
    password: String,
    refresh_token: String,
}

async fn sign_out_others(
    phone: Bearer,
    tokens: Tokens,
    Json(form): Json<Renewal>,
) -> Result<Grant, Error> {
    if !is_password_of(phone.subject().as_str(), &form.password).await {
        // Without this check, a thief could lock the owner out.
        return Err(Problem::FORBIDDEN.into());
    }
    phone.sign_out_others().await?; // or `change_password`
    Ok(Grant(tokens.renew(&phone, &form.refresh_token).await?))
}

// A stand-in for your own code.
async fn is_password_of(_user: &str, _password: &str) -> bool {
    false
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_tutorial_md_19 {
use axum::extract::State;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Form, Router};
use maud::{DOCTYPE, Markup, html};
use session_tower::{
    BoxError, Current, Error, FlashLevel, SameOrigin, Session, SessionLayer, Sessions, SignInQuery,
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
    let form = html! {
        form method="post" {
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
    let Login { email, password } = login;
    if !email.contains('@') || password.len() < 8 {
        return refuse(session, "Sign up", "Invalid email, or short password.").await;
    }
    let hash = spawn_blocking(|| password_auth::generate_hash(password)).await?;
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
    let user = db.by_email(&login.email).await?;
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

// 5. Routes and CSRF protection

#[tokio::main]
async fn main() -> Result<(), BoxError> {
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
        .layer(SessionLayer::new(sessions).with_same_origin(SameOrigin::for_browsers()))
        .with_state(db);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app).await?)
}
}

mod docs_web_views_md_5 {
fn main() {
use axum::{
    Form, Router,
    response::Redirect,
    routing::{get, post},
};
use session_tower::tokens::Tokens;
use session_tower::{Error, Session, web_view_page};

#[derive(serde::Deserialize)]
struct Phone {
    refresh_token: String,
}

#[derive(serde::Deserialize)]
struct Link {
    code: String,
}

/// Takes the refresh token, so that a stolen access token cannot become a session.
async fn link(tokens: Tokens, Form(phone): Form<Phone>) -> Result<String, Error> {
    let code = tokens.web_view_code(&phone.refresh_token).await?;
    Ok(format!("https://shop.example/open#{code}"))
}

async fn open(session: Session, Form(link): Form<Link>) -> Result<Redirect, Error> {
    session.open_web_view(&link.code).await?;
    Ok(Redirect::to("/orders"))
}

fn pages() -> Router {
    Router::new()
        .route("/link", post(link))
        .route("/open", get(web_view_page).post(open))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_readme_md_6 {
fn main() {
use actix_web::{App, web};
use session_actix::{Error, Key, SameOrigin, Session, SessionMiddleware, Sessions};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session
        .update(VISITS, |visits| visits.unwrap_or(0) + 1)
        .await?;
    Ok(format!("This is visit {visits}."))
}

// Outside the closure of `HttpServer::new`: all workers share one store.
let sessions = SessionMiddleware::new(Sessions::new(MemoryStore::new()))
    .with_same_origin(SameOrigin::for_browsers());
let app = App::new()
    .wrap(sessions.clone())
    .route("/", web::get().to(visit));
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_readme_md_8 {
fn main() {
tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
use session_core::{Sessions, adapter::Presented};
use store_memory::MemoryStore;

let sessions = Sessions::new(MemoryStore::new());
let session = sessions.open(Presented::nothing());
session.insert("cart", &["tea"]).await?;
assert_eq!(
    session.get::<Vec<String>>("cart").await?,
    Some(vec!["tea".to_owned()])
);
Ok::<(), session_core::SessionError>(())
}).unwrap();
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_token_readme_md_6 {
fn main() {
tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
use session_core::{BoxError, Sessions, Subject, Users};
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
session.sign_in_as(&ALICE).await?;
let issued = tokens.issue(&session).await?;
assert_eq!(tokens.verify(&issued.access_token)?.subject(), "17");
Ok::<(), Box<dyn std::error::Error>>(())
}).unwrap();
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_readme_md_6 {
fn main() {
use axum::{Router, routing::get};
use session_tower::{Error, Key, SameOrigin, Session, SessionLayer, Sessions};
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
    .layer(SessionLayer::new(sessions).with_same_origin(SameOrigin::for_browsers()));
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_interrupt_rs_31 {
fn main() {
use actix_web::{App, middleware::ErrorHandlers};
use session_actix::{SessionMiddleware, Sessions, catch_rejections};

let sessions = Sessions::new(store_memory::MemoryStore::new());
let app = App::new()
    .wrap(catch_rejections())
    .wrap(ErrorHandlers::new())
    .wrap(SessionMiddleware::new(sessions));
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_rejection_rs_52 {
fn main() {
use actix_web::error::ErrorBadRequest;
use session_actix::{LocalError, Session};

async fn order(session: Session, body: String) -> Result<String, LocalError> {
    let amount: u32 = body.parse().map_err(ErrorBadRequest)?;
    session.insert("amount", &amount).await?;
    Ok(format!("{amount} ordered"))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_adoption_mod_rs_79 {
fn main() {
use session_core::Adoption;
let adoption = Adoption::new(std::time::Duration::MAX, async |_| Ok(None));
let adoption = adoption.with_old_cookie_kept(true);
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_confirm_rs_72 {
fn main() {
test_example::alice(async |session| {
use test_example::User;
let user: User = session.user_to_confirm().await?;
// Verify the password here.
session.confirm(&user, "pwd").await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_device_rs_52 {
fn main() {
use session_core::Device;
test_example::alice(async |session| {
let devices = session.devices().await?;
let for_template: Vec<_> = devices.iter().map(Device::with_dates).collect();
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_device_rs_166 {
fn main() {
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
session.sign_in_as(&user).label("device", "command line").await?;
session.keep_listed().await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_one_time_link_rs_23 {
fn main() {
use session_core::LinkPurpose;
use std::time::Duration;

struct User { email: String }

const HOUR: Duration = Duration::from_secs(60 * 60);
const RESET: LinkPurpose<User> = LinkPurpose::new("reset", HOUR, |user| &user.email);
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_one_time_link_rs_73 {
fn main() {
use session_core::LinkPurpose;
use test_example::User;
const HOUR: std::time::Duration = std::time::Duration::from_secs(3600);
const RESET: LinkPurpose<User> = LinkPurpose::new("reset", HOUR, |user| &user.email);
test_example::visitor(async |session| {
let user = User::new("alice");
let token = session.sessions().issue_link(RESET, &user).await?;
println!("To {}: https://shop.example/reset/{token}", user.email);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_one_time_link_rs_120 {
fn main() {
use session_core::LinkPurpose;
use test_example::User;
const HOUR: std::time::Duration = std::time::Duration::from_secs(3600);
const RESET: LinkPurpose<User> = LinkPurpose::new("reset", HOUR, |user| &user.email);
test_example::visitor(async |session| {
let token = session.sessions().issue_link(RESET, &User::new("alice")).await?;
let user = session.check_link(RESET, &token).await?;
println!("Choose a new password for {}.", user.email);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_one_time_link_rs_151 {
fn main() {
use session_core::LinkPurpose;
use test_example::User;
const HOUR: std::time::Duration = std::time::Duration::from_secs(3600);
const RESET: LinkPurpose<User> = LinkPurpose::new("reset", HOUR, |user| &user.email);
test_example::visitor(async |session| {
let token = session.sessions().issue_link(RESET, &User::new("alice")).await?;
assert_eq!(session.spend_link(RESET, &token).await?.name, "alice");
assert!(session.spend_link(RESET, &token).await.is_err());
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_211 {
fn main() {
use session_core::{SignIn, Timestamp};
fn with_auth_time(sign_in: SignIn, auth_time: u64) -> SignIn {
    sign_in.authenticated_at(Timestamp::from_millis(auth_time.saturating_mul(1000)))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_data_flash_rs_88 {
fn main() {
use session_core::FlashLevel;
test_example::visitor(async |session| {
session.flash_as(FlashLevel::Error, "The card was declined.").await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_data_flash_rs_145 {
fn main() {
test_example::visitor(async |session| {
for message in session.flash_messages().await? {
    println!("{}: {}", message.level, message.text);
}
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_renew_rs_95 {
fn main() {
test_example::alice(async |session| {
let before = session.generation().await?;
session.renew().await?;
assert_eq!(session.generation().await?, before + 1);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_store_pem_rs_10 {
fn main() {
use session_core::store::pem::decode;

assert_eq!(decode(b"\xef\xbb\xbf--"), b"--");
assert_eq!(decode(b"\xff\xfe-\0-\0"), b"--");
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_store_redact_rs_8 {
fn main() {
use session_core::store::redact_pem;

assert_eq!(redact_pem("node.key"), "node.key");
assert!(!redact_pem("illegal section start: [45, 45, 45]").contains("45"));
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_store_runtime_rs_37 {
fn main() {
test_example::sessions(async |_| {
let spawner = session_core::store::runtime::Spawner::default();
assert_eq!(spawner.runtime().spawn(async { 7 }).await.ok(), Some(7));
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_http_src_request_origin_rs_52 {
fn main() {
use session_http::{SameOrigin, Transport};

let transport = Transport::new().with_same_origin(SameOrigin::for_browsers());
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_http_src_request_origin_rs_96 {
fn main() {
use session_http::SameOrigin;

let csrf = SameOrigin::for_browsers().with_exemption(|path| path == "/payment/return");
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_http_src_request_origin_rs_140 {
fn main() {
use session_http::SameOrigin;

let csrf = SameOrigin::for_browsers().with_origin_predicate(|origin| {
    origin.starts_with("https://preview-") && origin.ends_with(".example.com")
});
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

