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
use session_tower::{Error, Key, Session, SessionLayer, Sessions};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session.update(VISITS, |visits| visits.unwrap_or(0) + 1).await?;
    Ok(format!("This is visit {visits}."))
}

#[tokio::main]
async fn main() -> std::io::Result<()> {
    let sessions = Sessions::new(MemoryStore::new());
    let app = Router::new().route("/", get(visit)).layer(SessionLayer::new(sessions));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    axum::serve(listener, app).await
}
}

mod readme_md_48 {
fn main() {
use axum::{Form, Router, response::{Html, Redirect}, routing::get};
use session_tower::{BoxError, Current, Error, Session, Subject, Users};

#[derive(Clone)]
pub struct User { id: i64, name: String, password_hash: String }
pub struct Db;

impl Users for Db {
    type User = User;
    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> { Ok(find(id.parse()?)) } // None: banned or deleted
    fn id(user: &User) -> String { user.id.to_string() }
    fn stamp(user: &User) -> impl AsRef<[u8]> { &user.password_hash } // if it changes, their sessions end
}

#[derive(serde::Deserialize)]
struct Login { user: String, password: String }

async fn sign_in(session: Session, Form(form): Form<Login>) -> Result<Redirect, Error> {
    let Some(user) = verify(&form.user, &form.password) else { return Ok(Redirect::to("/sign-in")) };
    session.sign_in_as(&user).await?;
    Ok(Redirect::to("/me"))
}

async fn me(Current(user): Current<User>) -> String { format!("Hello, {}!", user.name) }

pub fn pages() -> Router {
    let form = Html("<form method=post><input name=user required><input name=password type=password><button>Sign in");
    Router::new().route("/sign-in", get(form).post(sign_in)).route("/me", get(me))
}

// Stand-ins for your database and your password hashing.
fn find(id: i64) -> Option<User> { (id == 1).then(|| User { id, name: "Alice".into(), password_hash: "$argon2id$…".into() }) }
fn verify(name: &str, password: &str) -> Option<User> { find(1).filter(|user| user.name.eq_ignore_ascii_case(name) && password == "wonderland") }
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_acting_as_a_user_md_5 {
fn main() {
use axum::{Form, Router, response::{Html, Redirect}, routing::{get, post}};
use session_tower::{Current, Error, InPerson, Problem, RecentlySignedIn, Session, SignedIn};

#[derive(serde::Deserialize)]
struct Customer { id: u64 }

// Your application decides who may impersonate whom.
async fn act(session: RecentlySignedIn<600>, Current(staff): Current<User>, Form(customer): Form<Customer>) -> Result<Redirect, Error> {
    if !staff.is_support { return Err(Problem::FORBIDDEN.into()); }
    session.act_as(customer.id).await?;
    Ok(Redirect::to("/"))
}

async fn back(session: Session) -> Result<Redirect, Error> {
    session.stop_acting().await?;
    Ok(Redirect::to("/"))
}

async fn home(session: SignedIn) -> Html<String> {
    let banner = match session.actor() { // show it on every page
        Some(_) => "<form method=post action=/back>You are impersonating this customer. <button>Go back</button></form>",
        None => "",
    };
    Html(format!("{banner}Your orders"))
}

async fn pay(session: InPerson) -> String { format!("{} pays", session.subject()) } // 403 during an impersonation

fn pages() -> Router {
    Router::new().route("/", get(home)).route("/act", post(act)).route("/back", post(back)).route("/pay", post(pay))
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User { is_support: bool }
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_bound_cookies_md_11 {
fn main() {
use session_tower::{Binding, Error, SessionLayer, Sessions, SignedIn};

let sessions = Sessions::new(store_memory::MemoryStore::new());
let layer = SessionLayer::new(sessions).with_binding(Binding::new());

/// A route for bound devices only. Other signed-in users get 403, among them all who use Firefox or Safari.
async fn payouts(user: SignedIn) -> Result<&'static str, Error> {
    user.require_bound()?;
    Ok("your payouts")
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_encryption_md_5 {
fn main() {
use session_core::store::Sharding;
use session_tower::Sessions;
use store_layers::{Encrypted, EncryptionKey};
use store_memory::MemoryStore;

fn sessions(key: &str, sharding_key: &[u8; 32]) -> Result<Sessions, store_layers::InvalidEncryptionKey> {
    // In your application: PostgreSQL, Redis, …
    let store = MemoryStore::builder().sharding(Sharding::keyed(sharding_key)).build();
    let store = Encrypted::builder(store, EncryptionKey::parse(key)?).hide_users().build();
    Ok(Sessions::new(store))
}
sessions("b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c", &[7; 32]).unwrap();
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_errors_md_5 {
fn main() {
use session_tower::{Error, Session, SessionError};

async fn finish(session: &Session, user: &User) -> Result<&'static str, Error> {
    match session.sign_in_as(user).await {
        Ok(()) => Ok("Welcome!"),
        Err(SessionError::LimitReached) => Ok("You are signed in elsewhere. Sign out there first."),
        Err(error) => Err(error.into()),
    }
}

// Stand-ins for your own code.
struct User;
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_errors_md_48 {
fn main() {
use axum::{http::StatusCode, response::{IntoResponse, Response}};
use session_tower::Error;

enum AppError { NotFound, Other(Error) }

impl<E: Into<Error>> From<E> for AppError {
    fn from(error: E) -> Self { Self::Other(error.into()) }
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

mod docs_from_actix_session_md_137 {
use actix_web::{App, HttpServer, web};
use session_actix::{Error, Key, Session, SessionMiddleware, Sessions};
use store_redis::RedisStore;

const VISITS: Key<u32> = Key::new("visits");

async fn count(session: Session) -> Result<String, Error> {
    let visits = session.update(VISITS, |visits| visits.unwrap_or(0) + 1).await?;
    Ok(format!("This is visit {visits}."))
}

#[actix_web::main]
async fn main() -> std::io::Result<()> {
    let store = RedisStore::connect("redis://127.0.0.1/").await.unwrap();
    let sessions = SessionMiddleware::new(Sessions::new(store));
    HttpServer::new(move || App::new().wrap(sessions.clone()).route("/", web::get().to(count)))
        .bind("127.0.0.1:3000")?
        .run()
        .await
}
}

mod docs_from_actix_session_md_193 {
fn main() {
use actix_web::web::{self, ServiceConfig};
use session_actix::{Current, Error, Problem, Session, SessionMiddleware, Sessions};

async fn greet(user: Option<Current<User>>) -> String {
    match user {
        Some(user) => format!("Hello, {}!", user.name),
        None => "Hello, stranger!".to_owned(),
    }
}

async fn login(session: Session, form: web::Form<Login>) -> Result<&'static str, Error> {
    let user = check_password(&form).await.ok_or(Problem::NOT_SIGNED_IN)?;
    session.sign_in_as(&user).await?;
    Ok("welcome")
}

async fn logout(session: Session) -> Result<&'static str, Error> {
    session.sign_out().await?;
    Ok("goodbye")
}

// `sessions` comes from `Sessions::builder(store).users(db).build()`.
fn configure(app: &mut ServiceConfig, sessions: Sessions) {
    let app_with_sessions = web::scope("")
        .wrap(SessionMiddleware::new(sessions))
        .route("/", web::get().to(greet))
        .route("/login", web::post().to(login))
        .route("/logout", web::post().to(logout));
    app.service(app_with_sessions);
}

// Stand-ins for your own code.
#[derive(serde::Deserialize)]
struct Login { name: String, password: String }
#[derive(Clone)]
struct User { name: String }
async fn check_password(_: &Login) -> Option<User> { None }
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_from_tower_sessions_md_102 {
fn main() {
use axum::{http::Uri, response::Redirect};
use session_tower::{Error, Session};
struct Db;
impl Db { async fn verify(&self, _: &str, _: &str) -> sqlx::Result<Option<()>> { Ok(None) } }
async fn log_in(session: Session, db: Db, uri: Uri, username: String, password: String) -> Result<Redirect, Error> {
let Some(user) = db.verify(&username, &password).await? else {
    session.flash("Invalid credentials.").await?;
    return Ok(Redirect::to(&uri.to_string())); // with `return_to`, for the next attempt
};
session.sign_in_as(&user).await?;
Ok(Redirect::to("/"))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_from_tower_sessions_md_152 {
fn main() {
use session_tower::{Error, Key, Session};

const CART: Key<Vec<String>> = Key::new("cart");

async fn add(session: Session) -> Result<(), Error> {
    session.update(CART, |cart| {
        let mut cart = cart.unwrap_or_default();
        cart.push("tea".to_owned());
        cart
    }).await?;
    Ok(())
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_identity_providers_md_6 {
fn main() {
use axum::{Router, body::Bytes, extract::State, response::Redirect, routing::post};
use session_tower::tokens::{IdentityProvider, InvalidKey};
use session_tower::{Answer, Error, ProviderSession, Session, Sessions};

const ISSUER: &str = "https://login.example.com";

/// The claims of the ID token, which your OpenID library has checked.
struct IdToken { sub: String, sid: Option<String> }

async fn signed_in(session: Session, id_token: IdToken) -> Result<Redirect, Error> {
    let names = ProviderSession::new(ISSUER, Some(&id_token.sub), id_token.sid.as_deref());
    let user = find_or_create_user(&id_token.sub).await; // in your database
    session.sign_in_as(&user).from_any_origin().provider(names).await?;
    Ok(Redirect::to("/"))
}

/// `POST`, registered with the provider as `backchannel_logout_uri`.
async fn signed_out(State((sessions, provider)): State<(Sessions, IdentityProvider)>, form: Bytes) -> Answer {
    Answer(provider.answer_logout(&sessions, &form).await)
}

async fn fetch_keys() -> reqwest::Result<String> {
    reqwest::get("https://login.example.com/jwks").await?.error_for_status()?.text().await // the provider's `jwks_uri`
}

/// `keys` comes from `fetch_keys`. Fetch them again every few minutes, and pass them to `set_keys` of the provider.
fn pages(sessions: Sessions, keys: &str) -> Result<(Router, IdentityProvider), InvalidKey> {
    let provider = IdentityProvider::new(ISSUER, "my-client-id", keys)?.fetch_keys_with(fetch_keys);
    let pages = Router::new().route("/signed-out", post(signed_out)).with_state((sessions, provider.clone()));
    Ok((pages, provider))
}

// Stand-ins for your own code.
struct User;
async fn find_or_create_user(_sub: &str) -> User { User }
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_mfa_md_10 {
fn main() {
use axum::{Form, response::{Html, IntoResponse, Redirect, Response}};
use session_tower::{Error, Session, SignInQuery};

async fn after_password(session: Session, user: User, remember: bool, query: SignInQuery) -> Result<Redirect, Error> {
    let sign_in = session.sign_in_as(&user).factor("pwd").remember_if(remember);
    if user.has_totp {
        sign_in.require_second_factor(&query.return_to).await?;
        return Ok(Redirect::to("/code"));
    }
    sign_in.await?;
    Ok(Redirect::to(&query.return_to))
}

async fn code_form(session: Session) -> Result<Response, Error> {
    Ok(match session.pending_sign_in().await? {
        Some(_) => Html("<form method=post><input name=code autocomplete=one-time-code>").into_response(),
        None => Redirect::to("/sign-in").into_response(),
    })
}

#[derive(serde::Deserialize)]
struct Code { code: String }

async fn code(session: Session, Form(form): Form<Code>) -> Result<Redirect, Error> {
    let attempt = session.try_second_factor::<User>().await?;
    if !attempt.user.is_right_code(&form.code) { return Ok(Redirect::to("/code")); }
    Ok(Redirect::to(&attempt.finish("otp").await?))
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User { has_totp: bool }
impl User { fn is_right_code(&self, _: &str) -> bool { true } }
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_mfa_md_69 {
fn main() {
use axum::{Form, response::{Html, IntoResponse, Redirect, Response}};
use session_tower::{Current, Error, Session, SignInQuery};

#[derive(serde::Deserialize)]
struct Proof { secret: String }

async fn confirm(session: Session, Current(user): Current<User>, query: SignInQuery, Form(proof): Form<Proof>) -> Result<Response, Error> {
    let (factor, is_right) = match query.factor.as_deref() {
        Some("otp") => ("otp", user.is_right_code(&proof.secret)),
        _ => ("pwd", user.is_right_password(&proof.secret)),
    };
    if !is_right { return Ok(Html("That was wrong. <form method=post>…").into_response()); }
    session.confirm(&user, factor).await?;
    Ok(Redirect::to(&query.return_to).into_response())
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User;
impl User { fn is_right_code(&self, _: &str) -> bool { true } fn is_right_password(&self, _: &str) -> bool { true } }
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_moving_in_md_6 {
fn main() {
use session_tower::{Adopted, Adoption, SessionLayer, Sessions};
use std::time::Duration;
struct Row { key: String, user_id: u64, cart: Vec<u32> }
async fn old_session(_: &str) -> Result<Option<Row>, std::io::Error> { Ok(None) }
let sessions = Sessions::new(store_memory::MemoryStore::new());

// The longest that an unused session lasts in the old system, "remember me" included.
let lifetime = Duration::from_secs(14 * 24 * 60 * 60);
let adoption = Adoption::new(lifetime, async |cookie| {
    let Some(old) = old_session(&cookie).await? else { return Ok(None) };
    Ok(Some(Adopted::new(old.key).user(old.user_id).entry("cart", &old.cart)))
});
let layer = SessionLayer::new(sessions).with_adoption("sessionid", adoption);
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_provider_tokens_md_6 {
fn main() {
use session_tower::{Error, Key, Problem, SignedIn, Timestamp};
use std::time::Duration;

#[derive(serde::Serialize, serde::Deserialize)]
struct Granted { access_token: String, refresh_token: String, expires_at: Timestamp }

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

mod docs_scale_md_80 {
fn main() {
use store_layers::{Draining, Sharded};
use store_postgres::PostgresStore;

async fn sessions() -> Result<(), session_tower::StoreError> {
let two = Sharded::new([open("db1", "sessions").await?, open("db2", "sessions").await?])?;
let three = Sharded::new([open("db1", "sessions_3").await?, open("db2", "sessions_3").await?, open("db3", "sessions_3").await?])?;
let store = Draining::new(three, two)?; // step 1
store.switch();                         // step 2
Ok(())
}

// Stand-ins for your own code.
async fn open(server: &str, schema: &str) -> Result<PostgresStore, session_tower::StoreError> { PostgresStore::builder(server).schema(schema).connect().await }
}
}

mod docs_signing_in_md_10 {
fn main() {
use session_tower::{BoxError, Sessions, Subject, Users};

#[derive(Clone)]
struct User { id: i64, password_hash: String }

#[derive(Clone)]
struct Db(sqlx::SqlitePool);

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        let query = sqlx::query_as("SELECT id, password_hash FROM users WHERE id = ? AND NOT banned");
        let row = query.bind(id.parse::<i64>()?).fetch_optional(&self.0).await?;
        Ok(row.map(|(id, password_hash)| User { id, password_hash }))
    }
    fn id(user: &User) -> String { user.id.to_string() }
    fn stamp(user: &User) -> impl AsRef<[u8]> { &user.password_hash }
}

fn sessions(db: Db) -> Sessions {
    Sessions::builder(store_memory::MemoryStore::new()).users(db).build()
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_signing_in_md_54 {
fn main() {
use axum::{Form, extract::State, response::{Html, IntoResponse, Redirect, Response}};
use session_tower::{Error, Session, SignInQuery};

#[derive(serde::Deserialize)]
struct Login { email: String, password: String, remember: Option<String> }

async fn sign_in(session: Session, query: SignInQuery, State(db): State<Db>, Form(login): Form<Login>) -> Result<Response, Error> {
    let Some(user) = db.verify(&login.email, &login.password).await? else {
        return Ok(Html("Wrong email or password. <form method=post>…").into_response());
    };
    session.sign_in_as(&user).factor("pwd").remember_if(login.remember.is_some()).await?;
    Ok(Redirect::to(&query.return_to).into_response())
}

// Stand-ins for your own code.
struct User;
#[derive(Clone)]
struct Db;
impl Db { async fn verify(&self, _: &str, _: &str) -> sqlx::Result<Option<User>> { Ok(None) } }
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_signing_in_md_101 {
fn main() {
use axum::{Router, routing::get};
use session_tower::{Current, Error, Problem, SessionLayer, Sessions, require_sign_in};

async fn admin(Current(user): Current<User>) -> Result<&'static str, Error> {
    if !user.is_admin { return Err(Problem::FORBIDDEN.into()); } // loaded for this request, so a removed role counts at once
    Ok("For administrators only.")
}

fn app(sessions: Sessions) -> Router {
    Router::new()
        .route("/admin", get(admin))
        .route_layer(require_sign_in("/sign-in"))
        .route("/sign-in", get("<form method=post>…"))
        .layer(SessionLayer::new(sessions))
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User { is_admin: bool }
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_signing_in_md_134 {
fn main() {
use axum::{Form, extract::State};
use session_tower::{Current, Error, RecentlySignedIn};

#[derive(serde::Deserialize)]
struct NewPassword { password: String }

async fn change(session: RecentlySignedIn<300>, Current(user): Current<User>, State(db): State<Db>, Form(form): Form<NewPassword>) -> Result<(), Error> {
    session.change_password(db.set_password(user.id, &form.password)).await?; // your future, not awaited: it returns the changed user
    Ok(())
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User { id: i64 }
#[derive(Clone)]
struct Db;
impl Db { async fn set_password(&self, id: i64, _: &str) -> sqlx::Result<User> { Ok(User { id }) } }
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_signing_in_md_223 {
fn main() {
use axum::Json;
use session_tower::{Error, Session};

async fn seconds_left(session: Session) -> Result<Json<u64>, Error> {
    session.leave_idle();
    Ok(Json(session.time_left().await?.unwrap_or_default().as_secs()))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_testing_md_5 {
use axum::{Router, routing::get};
use session_tower::{Error, Key, ManualClock, SessionLayer, Sessions, SignedIn, testing::TestApp};

const TEAM: Key<u32> = Key::new("team");

async fn team(session: SignedIn) -> Result<String, Error> {
    Ok(format!("{:?}", session.get(TEAM).await?))
}

fn shop(sessions: Sessions) -> Router {
    Router::new().route("/team", get(team)).layer(SessionLayer::new(sessions))
}

#[tokio::main] // in your tests: #[tokio::test]
async fn main() {
    let clock = ManualClock::default();
    let store = store_memory::MemoryStore::builder().clock(clock.clone()).build();
    let app = TestApp::with_sessions(Sessions::builder(store).build(), shop); // add `.users(db)` if you have them
    let alice = app.signed_in(1).await.with(TEAM, &7).await;
    assert_eq!(alice.get("/team").await.text(), "Some(7)");
    clock.advance(std::time::Duration::from_secs(31 * 60));
    assert_eq!(alice.get("/team").await.status(), 401); // the idle timeout
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_tokens_md_16 {
fn main() {
use axum::{Json, Router, routing::{get, post}};
use serde::Deserialize;
use session_tower::tokens::{self, Bearer, Grant, Secret, Tokens};
use session_tower::{Current, Error, Problem, SessionLayer, Sessions, Timeouts};
use std::time::Duration;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Deserialize, serde::Serialize)]
struct MyClaims { role: String }

#[derive(Deserialize)]
struct Credentials { user: String, password: String }

async fn sign_in(tokens: Tokens, Json(form): Json<Credentials>) -> Result<Grant, Error> {
    let user = verify(&form.user, &form.password).await.ok_or(Problem::NOT_SIGNED_IN)?; // your own function
    let phone = tokens.new_session();                                   // gets tokens, not a cookie
    let timeouts = Timeouts::new(DAY * 90).with_idle(DAY * 30);         // phones may be idle for weeks
    phone.sign_in_as(&user).factor("pwd").timeouts(timeouts).label("device", "phone").await?;
    Ok(Grant(tokens.issue(&phone).await?))
}

async fn me(session: Bearer<MyClaims>) -> String { format!("{} is {}", session.subject(), session.claims.role) }
async fn profile(Current(user): Current<User>) -> String { format!("{}, by cookie or token", user.name) }

fn app(sessions: Sessions, secret: &str) -> Result<Router, Box<dyn std::error::Error>> {
    let tokens = Tokens::builder(sessions.clone(), "https://api.example.com", Secret::parse(secret)?)
        .claims_from(|user: &User| MyClaims { role: user.role.clone() }) // anyone who has the token can read them
        .forgive_lost_answers()         // without it, a phone that lost a response and retries after 30 s must sign in again
        .build()?;
    Ok(Router::new()
        .route("/sign-in", post(sign_in)).route("/me", get(me)).route("/profile", get(profile))
        .route("/token", post(tokens::refresh)).route("/token/revoke", post(tokens::revoke))
        .route("/.well-known/jwks.json", get(tokens::key_set))
        .layer(SessionLayer::new(sessions).with_tokens(tokens)))
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User { name: String, role: String }
async fn verify(_name: &str, _password: &str) -> Option<User> { None }
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_web_views_md_5 {
fn main() {
use axum::{Form, Router, response::Redirect, routing::{get, post}};
use session_tower::tokens::Tokens;
use session_tower::{Error, Session, web_view_page};

#[derive(serde::Deserialize)]
struct Phone { refresh_token: String }

#[derive(serde::Deserialize)]
struct Link { code: String }

/// The phone asks for a link with its refresh token, which stays valid. An access token is not enough: a thief could turn it into a session.
async fn link(tokens: Tokens, Form(phone): Form<Phone>) -> Result<String, Error> {
    let code = tokens.web_view_code(&phone.refresh_token).await?;
    Ok(format!("https://shop.example/open#{code}"))
}

async fn open(session: Session, Form(link): Form<Link>) -> Result<Redirect, Error> {
    session.open_web_view(&link.code).await?;
    Ok(Redirect::to("/orders"))
}

fn pages() -> Router {
    Router::new().route("/link", post(link)).route("/open", get(web_view_page).post(open))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_readme_md_6 {
fn main() {
use actix_web::{App, web};
use session_actix::{Error, Key, Session, SessionMiddleware, Sessions};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session.update(VISITS, |visits| visits.unwrap_or(0) + 1).await?;
    Ok(format!("This is visit {visits}."))
}

// Outside the closure of `HttpServer::new`: all workers share one store.
let sessions = SessionMiddleware::new(Sessions::new(MemoryStore::new()));
let app = App::new().wrap(sessions.clone()).route("/", web::get().to(visit));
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
struct User { id: u64, password_hash: &'static str }
const ALICE: User = User { id: 17, password_hash: "$argon2id$…" };

struct Db; // stands for your database

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok((id.parse::<u64>()? == ALICE.id).then_some(ALICE))
    }
    fn id(user: &User) -> String { user.id.to_string() }
    fn stamp(user: &User) -> impl AsRef<[u8]> { user.password_hash }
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
use session_tower::{Error, Key, Session, SessionLayer, Sessions};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session.update(VISITS, |visits| visits.unwrap_or(0) + 1).await?;
    Ok(format!("This is visit {visits}."))
}

let sessions = Sessions::new(MemoryStore::new());
let app: Router = Router::new().route("/", get(visit)).layer(SessionLayer::new(sessions));
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod store_memory_readme_md_6 {
fn main() {
async fn open() -> Result<(), Box<dyn std::error::Error>> {
use session_tower::{SessionLayer, Sessions};
use store_memory::MemoryStore;

let store = MemoryStore::new(); // bounded by `max_bytes`; it never evicts a live session
let layer = SessionLayer::new(Sessions::new(store)); // for axum: Router::new().layer(layer)
Ok(())
}
}
}

mod session_actix_src_bridge_mod_rs_39 {
fn main() {
use actix_identity::{Identity, IdentityMiddleware};
use actix_web::{App, web};
use session_actix::{SessionMiddleware, Sessions, bridge::Bridge};
use store_memory::MemoryStore;

async fn greet(user: Identity) -> actix_web::Result<String> {
    Ok(format!("Hello, {}!", user.id()?))
}

let sessions = Sessions::new(MemoryStore::new());
let bridge = Bridge::new(SessionMiddleware::new(sessions)).actix_identity();
let app = App::new()
    .route("/", web::get().to(greet))
    .wrap(IdentityMiddleware::default())
    .wrap(bridge);
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_bridge_mod_rs_82 {
fn main() {
use session_actix::{SessionMiddleware, Sessions, bridge::Bridge};
let middleware = SessionMiddleware::new(Sessions::new(store_memory::MemoryStore::new()));
// For `session.insert("user_id", 7)`.
let bridge = Bridge::new(middleware).user_at("user_id", "");
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_bridge_mod_rs_103 {
fn main() {
use std::time::Duration;
use session_actix::{SessionMiddleware, Sessions, bridge::Bridge};
let middleware = SessionMiddleware::new(Sessions::new(store_memory::MemoryStore::new()));
let bridge = Bridge::new(middleware).browser_session(Duration::from_secs(3600));
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_bridge_mod_rs_117 {
fn main() {
use std::time::Duration;
use session_actix::{SessionMiddleware, Sessions, bridge::Bridge};
let middleware = SessionMiddleware::new(Sessions::new(store_memory::MemoryStore::new()));
let bridge = Bridge::new(middleware).persistent_session(Duration::from_secs(7 * 86_400));
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_bridge_mod_rs_131 {
fn main() {
use session_actix::{SessionMiddleware, Sessions, bridge::Bridge};
let middleware = SessionMiddleware::new(Sessions::new(store_memory::MemoryStore::new()));
let bridge = Bridge::new(middleware).actix_identity().with_same_origin_sign_in(true);
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_bridge_mod_rs_148 {
fn main() {
#[cfg(feature = "actix-session-0-11")] mod example {
use std::time::Duration;
use actix_session_0_11::storage::SessionStore;
use actix_web::cookie::Key;
use session_actix::bridge::{Bridge, OldCookie};

fn moving_in<S>(bridge: Bridge, old: S, key: Key) -> Bridge
where
    S: SessionStore + Send + Sync + 'static,
{
    bridge.adopting(old, OldCookie::private("id", key), Duration::from_secs(24 * 60 * 60))
}
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_extract_rs_63 {
fn main() {
use session_actix::SignedIn;

async fn profile(session: SignedIn) -> String {
    format!("You are {}.", session.subject())
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_extract_rs_109 {
fn main() {
use session_actix::Current;
#[derive(Clone)]
struct User { name: String }

async fn home(Current(user): Current<User>) -> String {
    format!("Hello, {}!", user.name)
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_extract_rs_160 {
fn main() {
use session_actix::InPerson;

async fn pay(session: InPerson) -> String {
    format!("{} pays.", session.subject())
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_extract_rs_188 {
fn main() {
use session_actix::SignInQuery;

async fn form(query: SignInQuery) -> String {
    format!("Sign in to continue to {}.", query.return_to)
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_lib_rs_3 {
use actix_web::{App, HttpServer, web};
use session_actix::{Error, Key, Session, SessionMiddleware, Sessions};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session.update(VISITS, |visits| visits.unwrap_or(0) + 1).await?;
    Ok(format!("This is visit {visits}."))
}

#[actix_web::main]
async fn main() -> std::io::Result<()> {
    let sessions = SessionMiddleware::new(Sessions::new(MemoryStore::new()));
    HttpServer::new(move || App::new().route("/", web::get().to(visit)).wrap(sessions.clone()))
        .bind("127.0.0.1:3000")?
        .run()
        .await
}
}

mod session_actix_src_rejection_rs_18 {
fn main() {
use session_actix::{Error, Session};

async fn visit(session: Session) -> Result<String, Error> {
    let step: u32 = std::env::var("STEP")?.parse()?;
    let visits: u32 = session.update("visits", |visits| visits.unwrap_or(0) + step).await?;
    Ok(format!("visit {visits}"))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_require_sign_in_rs_25 {
fn main() {
use actix_web::{App, web};
use session_actix::{SessionMiddleware, Sessions, SignedIn, require_sign_in};

let orders = async |session: SignedIn| format!("The orders of {}.", session.subject());
let sessions = Sessions::new(store_memory::MemoryStore::new());
let app = App::new()
    .service(web::resource("/orders").wrap(require_sign_in("/sign-in")).to(orders))
    .wrap(SessionMiddleware::new(sessions));
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_actix_src_tokens_rs_4 {
fn main() {
use actix_web::{App, web};
use session_actix::tokens::{self, Bearer, Grant, Secret, Tokens};
use session_actix::{Error, Problem, SessionMiddleware, Sessions};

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
    .wrap(SessionMiddleware::new(sessions).with_tokens(tokens));
Ok(())
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_lib_rs_12 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_core::{Key, Sessions};
use session_core::adapter::{HandlerOutcome, Presented};
use store_memory::MemoryStore;

const CART: Key<Vec<String>> = Key::new("cart");

tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
let db = test_example::Db::default();
// `db` is your table of users, which implements `Users`.
let sessions = Sessions::builder(MemoryStore::new()).users(db.clone()).build();
let session = sessions.open(Presented::nothing());
session.update(CART, |cart| {
    let mut cart = cart.unwrap_or_default();
    cart.push("a book".to_owned());
    cart
}).await?;

let user = db.verify("alice", "wonderland").await.ok_or("wrong name or password")?;
session.sign_in_as(&user).await?;
assert_eq!(session.subject().await?.as_deref(), Some("alice"));
assert_eq!(session.get(CART).await?.map(|cart| cart.len()), Some(1));

session.sign_out().await?;
session.commit(HandlerOutcome::Answered).await;
Ok::<(), Box<dyn std::error::Error>>(())
})?;
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_name_rs_148 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
assert_eq!(session_core::Subject::new("17")?.parse(), Ok(17_i64));
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_adoption_adopted_rs_24 {
fn main() {
use session_core::Adopted;
use std::time::Duration;

let adopted = Adopted::new("k3x9w0qv7m2p5z8r1t4y6u0b3n7c5d2f")
    .user(17)
    .entry("cart", &["a book"])
    .expires_in(Duration::from_secs(3 * 24 * 60 * 60))
    .remember();
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_adoption_mod_rs_33 {
fn main() {
use session_core::{Adopted, Adoption};
use std::time::Duration;
struct Row { key: String, user_id: u64, cart: Vec<u32> }
async fn old_session(_: &str) -> Result<Option<Row>, std::io::Error> { Ok(None) }

const TWO_WEEKS: Duration = Duration::from_secs(14 * 24 * 60 * 60);

let adoption = Adoption::new(TWO_WEEKS, async |cookie| {
    let Some(row) = old_session(&cookie).await? else { return Ok(None) };
    Ok(Some(Adopted::new(row.key).user(row.user_id).entry("cart", &row.cart)))
});
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_admin_rs_53 {
fn main() {
test_example::alice(async |session| {
let sessions = session.sessions();
// Everything that is stored about a user:
for id in sessions.ids_of("alice").await? {
    println!("{:?}", sessions.record_of(id).await?);
}
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_admin_rs_82 {
fn main() {
test_example::alice(async |session| {
let (sessions, id) = (session.sessions(), session.id().await?.ok_or("no session")?);
let record = sessions.record_of(id).await?.ok_or("it has ended")?;
assert_eq!(record.subject(), Some("alice"));
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_confirm_rs_19 {
fn main() {
use test_example::User;
test_example::alice(async |session| {
let user: User = session.user().await?.ok_or("nobody is signed in")?;
// … verify the password against `user` …
session.confirm(&user, "pwd").await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_current_user_rs_67 {
fn main() {
use test_example::User;
test_example::alice(async |session| {
let user: User = session.user().await?.ok_or("nobody is signed in")?;
assert_eq!(user.name, "alice");
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_current_user_rs_95 {
fn main() {
test_example::alice(async |session| {
let (db, hash) = (test_example::Db::default(), "$argon2id$…");
session.change_password(db.set_password_hash("alice", hash)).await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_identity_rs_116 {
fn main() {
test_example::alice(async |session| {
match session.subject().await? {
    Some(user) => println!("Hello, {user}!"),
    None => println!("Hello, guest!"),
}
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_notices_rs_45 {
fn main() {
use session_core::Subject;
test_example::alice(async |session| {
let sessions = session.sessions();
let id = session.id().await?.ok_or("no session")?;
sessions.end_session(id).await?;
let ended = [(id, Some(Subject::new("alice")?))];
sessions.leave_notice("root@ops-1: lost phone", &ended).await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_second_factor_rs_78 {
fn main() {
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
session.sign_in_as(&user).factor("pwd").require_second_factor("/orders").await?;
assert_eq!(session.subject().await?, None); // not signed in yet
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_second_factor_rs_105 {
fn main() {
test_example::pending(async |session| {
let pending = session.pending_sign_in().await?.ok_or("begin with the password")?;
println!("Enter your code. {} attempts are left.", pending.attempts_left);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_second_factor_rs_129 {
fn main() {
use test_example::User;
test_example::pending(async |session| {
let is_right_code = |_: &User| true;
let attempt = session.try_second_factor::<User>().await?;
if is_right_code(&attempt.user) {
    assert_eq!(attempt.finish("otp").await?, "/orders");
}
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_second_factor_rs_183 {
fn main() {
test_example::pending(async |session| {
session.cancel_sign_in().await?;
assert_eq!(session.pending_sign_in().await?, None);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_second_factor_rs_204 {
fn main() {
test_example::visitor(async |session| {
let user_id = 17;
let ticket = session.sessions().begin_sign_in(user_id).await?;
// The password is right. Keep the ticket, and ask for the code from the user's phone:
session.keep_ticket(&ticket).await?;
assert_eq!(session.subject().await?, None); // not signed in yet
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_rs_62 {
fn main() {
test_example::visitor(async |session| {
let db = test_example::Db::default();
let user = db.verify("alice", "wonderland").await.ok_or("wrong name or password")?;
session.sign_in_as(&user).await?;
assert_eq!(session.subject().await?.as_deref(), Some("alice"));
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_rs_87 {
fn main() {
test_example::alice(async |session| {
assert!(!session.is_remembered().await?);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_rs_113 {
fn main() {
use session_core::SignIn;
test_example::visitor(async |session| {
let user_id = 17; // from your database
let ticket = session.sessions().begin_sign_in(user_id).await?;
// … only now read the password hash, and verify the password …
session.sign_in(SignIn::new(ticket)).await?;
assert_eq!(session.subject().await?.as_deref(), Some("17"));
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_18 {
fn main() {
test_example::visitor(async |session| {
let (user, remember) = (test_example::User::new("alice"), true);
session.sign_in_as(&user).factor("pwd").remember_if(remember).await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_76 {
fn main() {
use session_core::SignIn;
test_example::visitor(async |session| {
let user_id = 17;
let ticket = session.sessions().begin_sign_in(user_id).await?;
// … only now read the password hash, and verify the password …
session.sign_in(SignIn::new(ticket)).await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_98 {
fn main() {
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
// The identity provider has redirected the browser here, with this session's `state`:
session.sign_in_as(&user).from_any_origin().await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_112 {
fn main() {
use session_core::Keep;
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
session.insert("cart", &["tea"]).await?;
session.insert("survey", &"page 2").await?;
session.sign_in_as(&user).keep(Keep::Keys(vec!["cart".to_owned()])).await?;
assert_eq!(session.names().await?, ["cart"]);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_129 {
fn main() {
use session_core::{LimitPolicy, SignInLimit};
use std::num::NonZeroUsize;
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
let one = SignInLimit { max: NonZeroUsize::MIN, policy: LimitPolicy::Refuse };
session.sign_in_as(&user).limit(Some(one)).await?; // one device at a time
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_147 {
fn main() {
use std::time::Duration;
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
session.sign_in_as(&user).remember(Duration::from_secs(90 * 24 * 60 * 60)).await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_165 {
fn main() {
test_example::visitor(async |session| {
let (user, is_ticked) = (test_example::User::new("alice"), true);
session.sign_in_as(&user).remember_if(is_ticked).await?;
assert!(session.is_remembered().await?);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_183 {
fn main() {
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
session.sign_in_as(&user).factor("pwd").factor("otp").await?;
assert!(session.identity().await?.is_some_and(|it| it.factors.contains_key("otp")));
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_198 {
fn main() {
use session_core::Timeouts;
use std::time::Duration;
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
let hour = Duration::from_secs(60 * 60);
let timeouts = Timeouts::new(8 * hour).with_idle(hour / 4);
session.sign_in_as(&user).timeouts(timeouts).await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_216 {
fn main() {
use session_core::ProviderSession;
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
// The claims of the ID token:
let names = ProviderSession::new("https://login.example", Some("2482897"), Some("08a5"));
session.sign_in_as(&user).provider(names).await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_in_options_rs_233 {
fn main() {
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
session.sign_in_as(&user).label("device", "Firefox on Linux").await?;
let devices = session.devices().await?;
assert_eq!(devices[0].labels["device"], "Firefox on Linux");
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_out_rs_152 {
fn main() {
use session_core::Subject;
test_example::alice(async |session| {
let sessions = session.sessions();
let phone = test_example::sign_in(sessions, "alice").await?;
let alice = Subject::new("alice")?;
let ended = sessions.sign_out_everywhere(&alice, session.id().await?).await?;
assert_eq!(ended, [phone.id().await?.ok_or("no session")?]);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_sign_out_rs_240 {
fn main() {
test_example::alice(async |session| {
session.sign_out().await?;
assert_eq!(session.subject().await?, None);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_auth_users_rs_30 {
fn main() {
use session_core::{BoxError, Sessions, Subject, Users};

#[derive(Clone)]
struct User { id: i64, password_hash: String }
struct Db;
impl Db { async fn active_user(&self, _: i64) -> std::io::Result<Option<User>> { Ok(None) } }

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok(self.active_user(id.parse()?).await?)
    }
    fn id(user: &User) -> String { user.id.to_string() }
    fn stamp(user: &User) -> impl AsRef<[u8]> { &user.password_hash }
}

let sessions = Sessions::builder(store_memory::MemoryStore::new()).users(Db).build();
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_builder_rs_27 {
fn main() {
use session_core::Sessions;
let db = test_example::Db::default();
let sessions = Sessions::builder(store_memory::MemoryStore::new()).users(db).build();
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_builder_rs_173 {
fn main() {
use session_core::{ManualClock, Sessions};
use std::time::Duration;
let clock = ManualClock::default();
let sessions = Sessions::builder(store_memory::MemoryStore::new())
    .clock(clock.clone())
    .build();
let before = sessions.now();
clock.advance(Duration::from_secs(60));
assert_eq!(sessions.now().since(before), Duration::from_secs(60));
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_builder_rs_193 {
fn main() {
use session_core::{ManualClock, Sessions};
let store = store_memory::MemoryStore::new();
let sessions = Sessions::builder(store).wall_clock(ManualClock::default()).build();
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_linked_provider_rs_37 {
fn main() {
use session_core::ProviderSession;

let session = ProviderSession::new("https://login.example.com", Some("2482"), Some("08a5"));
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_linked_provider_rs_142 {
fn main() {
use session_core::ProviderSession;
test_example::visitor(async |session| {
let sessions = session.sessions();
let claims = ProviderSession::new("https://login.example.com", Some("2482"), Some("08a5"));
let user = test_example::User::new("alice");
session.sign_in_as(&user).provider(claims).await?;

let named = ProviderSession::new("https://login.example.com", None, Some("08a5"));
assert_eq!(sessions.sign_out_by_provider(&named).await?, 1);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_linked_rotation_rs_80 {
fn main() {
test_example::alice(async |session| {
assert_eq!(session.number().await?, 0); // nothing was exchanged yet
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_linked_rotation_rs_103 {
fn main() {
use session_core::adapter::Repeats;
use std::time::Duration;
test_example::alice(async |session| {
let repeats = Repeats { window: Duration::from_secs(30), forgive: false };
let first = session.number().await?;
let second = session.rotate(first, repeats).await?;
assert_eq!(session.rotate(first, repeats).await?, second); // a retry gets the same
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_linked_web_view_rs_165 {
fn main() {
test_example::alice(async |session| {
let web_view = session.sessions().open(session_core::adapter::Presented::nothing());
let code = session.web_view_code().await?;
web_view.open_web_view(&code).await?;
assert!(web_view.open_web_view(&code).await.is_err()); // a code works once
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_activity_rs_57 {
fn main() {
test_example::alice(async |session| {
session.leave_idle();
let left = session.time_left().await?.unwrap_or_default();
assert_eq!(left.as_secs().div_ceil(60), 30); // the default idle timeout
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_activity_rs_118 {
fn main() {
use session_core::adapter::HandlerOutcome;
test_example::alice(async |session| {
let response = session.keep_alive_during(async { "the response of the handler" }).await;
session.commit(HandlerOutcome::Answered).await;
assert_eq!(response, "the response of the handler");
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_client_rs_53 {
fn main() {
use session_core::Client;
let client = Client::new("192.0.2.7".parse().ok(), Some(b"Mozilla/5.0 (X11; Linux)"));
assert!(client.address.is_some());
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_client_rs_76 {
fn main() {
test_example::visitor(async |session| {
println!("a request from {}", session.sessions().client().device());
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_commit_rs_244 {
fn main() {
test_example::visitor(async |session| {
session.insert("step", &2).await?;
session.save().await?; // before slow work, or so that another request sees it
assert!(session.id().await?.is_some());
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_handle_rs_94 {
fn main() {
test_example::visitor(async |session| {
assert_eq!(session.id().await?, None); // nothing is stored for a visitor who only reads
session.insert("language", &"de").await?;
session.save().await?;
println!("session {}", session.id().await?.ok_or("no session")?);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_handle_rs_191 {
fn main() {
test_example::visitor(async |session| {
let user = test_example::User::new("alice");
// In a handler that responds with tokens of its own, instead of a cookie:
session.note_token();
session.sign_in_as(&user).await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_handle_rs_241 {
fn main() {
test_example::visitor(async |session| {
// In a handler for administrators:
session.sessions().sign_out("mallory").await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_lazy_rs_34 {
fn main() {
use session_core::{Client, Sessions};
let cookie = b"the value of the cookie".to_vec();
let session = Sessions::new(store_memory::MemoryStore::new())
    .open_lazily(move |sessions| (Client::default(), sessions.read([cookie.as_slice()])));
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_refresh_rs_68 {
fn main() {
use session_core::{BoxError, Key, Timestamp};
#[derive(serde::Serialize, serde::Deserialize)]
struct Granted { access_token: String, refresh_token: String, expires_at: Timestamp }
async fn ask_provider(_: String) -> Result<Granted, BoxError> { Err("refused".into()) }
test_example::alice(async |session| {
const PROVIDER: Key<Granted> = Key::new("provider");

let soon = session.sessions().now() + std::time::Duration::from_secs(30);
let is_due = move |held: &Granted| held.expires_at < soon;
let refresh = |held: Granted| ask_provider(held.refresh_token);
let granted = session.refresh_once(PROVIDER, is_due, refresh);
assert!(granted.await.is_ok_and(|granted| granted.is_none())); // there is no such entry yet
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_renew_rs_21 {
fn main() {
test_example::alice(async |session| {
// Alice has become an administrator. A copy of her old cookie must not gain that role:
session.insert("role", &"admin").await?;
session.renew().await?;
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_request_stream_rs_71 {
fn main() {
test_example::alice(async |session| {
let message = async { std::future::pending::<()>().await };
session.sessions().sign_out("alice").await?;
tokio::select! {
    () = message => println!("a message for this socket"),
    () = session.ended() => println!("signed out: close the socket"),
}
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_sessions_rs_277 {
fn main() {
use session_core::SignIn;
test_example::visitor(async |session| {
let (name, user_id) = ("Alice", async |_: &str| Some(17));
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

mod session_core_src_session_sessions_rs_301 {
fn main() {
use session_core::adapter::{CookieAction, HandlerOutcome};
test_example::alice(async |session| {
let commit = session.commit(HandlerOutcome::Answered).await;
if let CookieAction::Set { token, .. } = commit.cookie {
    let text = session.sessions().encode(&token);
    println!("Set-Cookie: __Host-id={text}; Path=/; Secure; HttpOnly; SameSite=Lax");
}
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_store_database_mod_rs_32 {
fn main() {
use std::collections::BTreeMap;
use std::sync::Arc;

use session_core::Sessions;
use session_core::store::database::{Database, DatabaseStore, Failure, Row, Select, Transaction};
use session_core::store::{Shard, StoreFacts};
use tokio::sync::{Mutex, OwnedMutexGuard};

type Rows = BTreeMap<[u8; 16], Row>;

#[derive(Debug, Default)]
struct Table(Arc<Mutex<Rows>>);

struct Work {
    committed: OwnedMutexGuard<Rows>,
    rows: Rows,
}

impl Database for Table {
    type Transaction = Work;

    async fn begin(&self, _: &[Shard]) -> Result<Work, Failure> {
        let committed = Arc::clone(&self.0).lock_owned().await;
        let rows = committed.clone();
        Ok(Work { committed, rows })
    }
}

impl Transaction for Work {
    async fn read(&mut self, rows: &Select) -> Result<Vec<Row>, Failure> {
        let all = self.rows.values().cloned();
        Ok(match rows {
            Select::Ids(ids) => all.filter(|row| ids.contains(&row.id)).collect(),
            Select::Subject(name) => {
                all.filter(|row| row.subject.as_ref() == Some(name)).collect()
            }
            Select::Expired { now, limit } => {
                let expired = all.filter(|row| row.expires_at <= *now);
                expired.take(usize::try_from(*limit)?).collect()
            }
            Select::After { id, limit } => {
                let later = all.filter(|row| Some(row.id) > *id);
                later.take(usize::try_from(*limit)?).collect()
            }
        })
    }

    async fn write(&mut self, rows: &[Row]) -> Result<(), Failure> {
        self.rows.extend(rows.iter().map(|row| (row.id, row.clone())));
        Ok(())
    }

    async fn remove(&mut self, ids: &[[u8; 16]]) -> Result<(), Failure> {
        self.rows.retain(|id, _| !ids.contains(id));
        Ok(())
    }

    async fn commit(mut self) -> Result<(), Failure> {
        *self.committed = self.rows;
        Ok(())
    }
}

let store = DatabaseStore::new(Table::default(), StoreFacts::new("table"));
let sessions = Sessions::new(store);
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_http_src_binding_mod_rs_25 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_http::{Binding, Transport};
use std::time::Duration;

let binding = Binding::new().with_life(Duration::from_secs(5 * 60))?;
let transport = Transport::new().with_binding(binding);
Ok::<(), session_http::InvalidBinding>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_http_src_lib_rs_5 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use http::{Request, Response};
use session_core::Sessions;
use session_http::{RequestHead, Transport};
use store_memory::MemoryStore;

tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
let sessions = Sessions::new(MemoryStore::new());
let transport = Transport::new();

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

mod session_http_src_request_origin_rs_149 {
fn main() {
use session_http::SameOrigin;

let csrf = SameOrigin::new().with_origin_predicate(|origin| {
    origin.starts_with("https://preview-") && origin.ends_with(".example.com")
});
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_http_src_response_problem_rs_19 {
fn main() {
use session_core::SessionError;
use session_http::Problem;

let problem = Problem::from(&SessionError::NotSignedIn);
assert_eq!(problem.status(), http::StatusCode::UNAUTHORIZED);
let document = concat!(
    r#"{"type":"urn:problem-type:session:not-signed-in","#,
    r#""title":"Nobody is signed in","status":401}"#,
);
assert_eq!(problem.to_json(), document);
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_token_src_lib_rs_9 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_core::Sessions;
use session_token::{Secret, Tokens};
use store_memory::MemoryStore;
use test_example::User;

tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
// openssl rand -hex 32
let secret = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
let db = test_example::Db::default();
// `db` is your table of users, which implements `Users`.
let sessions = Sessions::builder(MemoryStore::new()).users(db.clone()).build();
let tokens = Tokens::builder(sessions, "https://api.example.com", Secret::parse(secret)?)
    .claims_from(|user: &User| serde_json::json!({ "role": user.role }))
    .build()?;

let session = tokens.new_session();
let user = db.verify("alice", "wonderland").await.ok_or("wrong name or password")?;
session.sign_in_as(&user).label("device", "phone").await?;
let issued = tokens.issue(&session).await?;
assert_eq!(tokens.verify(&issued.access_token)?.subject(), "alice");

let refreshed = tokens.refresh(issued.refresh_token.as_deref().unwrap_or_default()).await?;
assert_ne!(refreshed.refresh_token, issued.refresh_token);
Ok::<(), Box<dyn std::error::Error>>(())
})?;
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_token_src_logout_mod_rs_27 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_core::Sessions;
use session_token::{FormAnswer, IdentityProvider};

async fn logout(sessions: &Sessions, provider: &IdentityProvider, form: &[u8]) -> FormAnswer {
    provider.answer_logout(sessions, form).await
}

let keys = r#"{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"1","use":"sig",
    "x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;
let provider = IdentityProvider::new("https://login.example.com", "my-client-id", keys)?;
Ok::<(), session_token::InvalidKey>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_token_src_logout_mod_rs_69 {
fn main() {
async fn get(_: &str) -> std::io::Result<String> { Ok(String::new()) }
fn with(provider: session_token::IdentityProvider) {
let provider = provider.fetch_keys_with(|| get("https://login.example.com/jwks"));
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_bridge_mod_rs_32 {
fn main() {
#[cfg(all(feature = "axum", feature = "tower-sessions-0-15"))] {
use axum::{Router, routing::get};
use session_tower::{SessionLayer, Sessions, bridge::Bridge};
use store_memory::MemoryStore;

async fn greet(session: tower_sessions::Session) -> String {
    let name = session.get::<String>("name").await.ok().flatten();
    format!("Hello, {}!", name.as_deref().unwrap_or("visitor"))
}

let bridge = Bridge::new(SessionLayer::new(Sessions::new(MemoryStore::new())));
let app: Router = Router::new().route("/", get(greet)).layer(bridge);
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_bridge_mod_rs_74 {
fn main() {
use session_tower::{SessionLayer, Sessions, bridge::Bridge};
let layer = SessionLayer::new(Sessions::new(store_memory::MemoryStore::new()));
// For `session.insert("user", json!({ "id": 7, "name": "Alice" }))`.
let bridge = Bridge::new(layer).user_at("user", "/id");
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_bridge_mod_rs_88 {
fn main() {
#[cfg(feature = "tower-sessions-0-15")] {
use session_tower::{SessionLayer, Sessions, bridge::Bridge};
let layer = SessionLayer::new(Sessions::new(store_memory::MemoryStore::new()));
use tower_sessions::Expiry;

let bridge = Bridge::new(layer).with_expiry(Expiry::OnInactivity(time::Duration::days(1)));
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_bridge_mod_rs_105 {
fn main() {
use session_tower::{SessionLayer, Sessions, bridge::Bridge};
let layer = SessionLayer::new(Sessions::new(store_memory::MemoryStore::new()));
let bridge = Bridge::new(layer).user_at("user", "").with_same_origin_sign_in(true);
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_bridge_mod_rs_122 {
fn main() {
#[cfg(feature = "axum")] {
use axum::Router;
use axum_login::{AuthManager, AuthnBackend};
use session_tower::{SessionLayer, Sessions, bridge::Bridge};

fn app(routes: Router, sessions: Sessions, backend: impl AuthnBackend + 'static) -> Router {
    let bridge = Bridge::new(SessionLayer::new(sessions));
    routes.layer(bridge.axum_login(backend, AuthManager::new))
}
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_bridge_mod_rs_154 {
fn main() {
#[cfg(feature = "tower-sessions-0-15")] {
use std::time::Duration;
use session_tower::{SessionLayer, Sessions};
let layer = SessionLayer::new(Sessions::new(store_memory::MemoryStore::new()));
let old_store = tower_sessions::MemoryStore::default();
use session_tower::bridge::{Bridge, OldCookie};

let two_weeks = Duration::from_secs(14 * 24 * 60 * 60);
let bridge = Bridge::new(layer)
    .user_at("user_id", "")
    .adopting(old_store, OldCookie::plain("id"), two_weeks);
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_extract_current_rs_16 {
fn main() {
use session_tower::Current;
#[derive(Clone)]
struct User { name: String }

async fn home(Current(user): Current<User>) -> String {
    format!("Hello, {}!", user.name)
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_extract_rejection_rs_18 {
fn main() {
use session_tower::{Error, Session};

async fn visit(session: Session) -> Result<String, Error> {
    let step: u32 = std::env::var("STEP")?.parse()?;
    let visits: u32 = session.update("visits", |visits| visits.unwrap_or(0) + step).await?;
    Ok(format!("visit {visits}"))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_extract_session_rs_14 {
fn main() {
use session_tower::{Session, SessionRejection};

async fn greet(session: Session) -> Result<String, SessionRejection> {
    let name: Option<String> = session.get("name").await?;
    Ok(format!("Hello, {}!", name.as_deref().unwrap_or("visitor")))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_extract_sign_in_query_rs_14 {
fn main() {
use session_tower::SignInQuery;

async fn form(query: SignInQuery) -> String {
    format!("Sign in to continue to {}.", query.return_to)
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_extract_signed_in_rs_16 {
fn main() {
use session_tower::SignedIn;

async fn profile(session: SignedIn) -> String {
    format!("You are {}.", session.subject())
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_extract_signed_in_rs_62 {
fn main() {
use session_tower::RecentlySignedIn;

async fn change_password(session: RecentlySignedIn<300>) -> String {
    format!("{} signed in less than five minutes ago.", session.subject())
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_extract_signed_in_rs_94 {
fn main() {
use session_tower::InPerson;

async fn pay(session: InPerson) -> String {
    format!("{} pays.", session.subject())
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_lib_rs_5 {
fn main() {
#[cfg(feature = "axum")] {
use axum::{Router, routing::get};
use session_tower::{Error, Key, Session, SessionLayer, Sessions};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session.update(VISITS, |visits| visits.unwrap_or(0) + 1).await?;
    Ok(format!("This is visit {visits}."))
}

let app: Router = Router::new()
    .route("/", get(visit))
    .layer(SessionLayer::new(Sessions::new(MemoryStore::new())));
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_require_sign_in_rs_27 {
fn main() {
#[cfg(feature = "axum")] {
use axum::{Router, routing::get};
use session_tower::{SessionLayer, Sessions, SignedIn, require_sign_in};

async fn orders(session: SignedIn) -> String {
    format!("The orders of {}.", session.subject())
}

let sessions = Sessions::new(store_memory::MemoryStore::new());
let app: Router = Router::new()
    .route("/orders", get(orders))
    .route_layer(require_sign_in("/sign-in"))
    .route("/sign-in", get("a form"))
    .layer(SessionLayer::new(sessions));
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_tower_src_testing_mod_rs_3 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use std::time::Duration;

use axum::{Router, routing::get};
use session_tower::testing::TestApp;
use session_tower::{ManualClock, SessionLayer, Sessions, SignedIn};
use store_memory::MemoryStore;

fn app(sessions: Sessions) -> Router {
    let me = async |session: SignedIn| session.subject().to_string();
    Router::new().route("/me", get(me)).layer(SessionLayer::new(sessions))
}

tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
let clock = ManualClock::default();
let app = TestApp::new(MemoryStore::builder().clock(clock.clone()).build(), app);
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
use session_tower::{Error, Problem, SessionLayer, Sessions};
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
    .layer(SessionLayer::new(sessions).with_tokens(tokens));
}
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod store_layers_src_cached_store_rs_58 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use std::time::Duration;

use session_core::store::{
    Freshness, LoadOutcome, NewRecord, Remember, SessionId, SessionStore, Shard,
};
use session_core::store::record::SessionSecret;
use session_core::Timeouts;
use store_layers::Cached;
use store_memory::MemoryStore;

tokio::runtime::Builder::new_current_thread().enable_time().build()?.block_on(async {
// In an application: a store on a server.
let source = MemoryStore::new();
let store = Cached::builder(source, Duration::from_secs(10)).start()?;

let id = SessionId::generate(Shard::random());
let record = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default());
store.create(id, &record).await?;
assert!(matches!(store.load(id, Freshness::Any).await?, LoadOutcome::Live(_)));

store.delete(id, Remember::Id).await?;
assert!(matches!(store.load(id, Freshness::Any).await?, LoadOutcome::Ended(_)));
Ok::<(), session_core::StoreError>(())
})?;
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod store_memory_src_lib_rs_7 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_core::store::{
    Freshness, LoadOutcome, NewRecord, Remember, SessionId, SessionStore, Shard,
};
use session_core::store::record::SessionSecret;
use session_core::Timeouts;
use store_memory::MemoryStore;

tokio::runtime::Builder::new_current_thread().build()?.block_on(async {
let store = MemoryStore::builder().max_sessions(100_000).build();

let id = SessionId::generate(Shard::random());
let secret = SessionSecret::generate();
let record = NewRecord::new(secret.hash(), Timeouts::default());
store.create(id, &record).await?;
assert!(matches!(store.load(id, Freshness::Any).await?, LoadOutcome::Live(_)));

// Clones share the sessions.
assert!(store.clone().delete(id, Remember::Id).await?);
assert!(matches!(store.load(id, Freshness::Any).await?, LoadOutcome::Ended(_)));
Ok::<(), session_core::StoreError>(())
})?;
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod store_mysql_src_lib_rs_3 {
fn main() {
async fn start() -> Result<(), session_core::StoreError> {
use store_mysql::MySqlStore;

// Creates the tables, or updates them.
let store = MySqlStore::open("mysql://app@db.example/app").await?;
Ok(())
}
}
}

mod store_mysql_src_server_rs_15 {
fn main() {
use store_mysql::{MySqlServer, sqlx::mysql::MySqlConnectOptions};

let by_url = MySqlServer::from("mysql://app@db.example/app?ssl-mode=VERIFY_IDENTITY");
let options = MySqlConnectOptions::new().socket("/run/mysqld/mysqld.sock").database("app");
let by_options = MySqlServer::from(options);
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

