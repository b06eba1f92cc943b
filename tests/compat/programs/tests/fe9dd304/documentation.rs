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

mod readme_md_122 {
use store_memory::{MemoryStore, session_core::Sessions};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let sessions = Sessions::new(MemoryStore::new());
    let mut token = None; // `run` sets it to a secret string, which your client keeps

    let write = sessions.run(&mut token, async |session| session.insert("hits", &1).await);
    write.await?;

    let read = sessions.run(&mut token, async |session| session.get("hits").await);
    assert_eq!(read.await?, Some(1));
    Ok(())
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_actix_web_md_19 {
use actix_cors::Cors;
use actix_web::web::{self, Data, Form, Html, Redirect};
use actix_web::{App, Either, HttpServer};
use session_actix::{
    BoxError, Current, Error, SameOrigin, Session, SessionMiddleware, Sessions, SignInQuery, Site,
    Subject, Users, require_sign_in,
};
use store_memory::MemoryStore;

const FRONTEND: &str = "https://app.example.com";
const FORM: &str = "<form method=post><input name=password type=password><button>Sign in</button>";

#[actix_web::main]
async fn main() -> Result<(), BoxError> {
    tracing_subscriber::fmt::init(); // the log explains errors and refusals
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

async fn home(Current(user): Current<User>) -> Html {
    let button = "<form method=post action=/sign-out><button>Sign out</button></form>";
    Html::new(format!("<p>Hello, user {}!</p>{button}", user.id))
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
) -> Result<Either<Html, Redirect>, Error> {
    let user = &db.0;
    let hash = user.password_hash.clone();
    let verify = move || password_auth::verify_password(login.password, &hash).is_ok();
    if !web::block(verify).await? {
        let form_again = Html::new(format!("<p>Wrong password.</p>{FORM}"));
        return Ok(Either::Left(form_again));
    }

    session.sign_in_as(user).await?;
    let redirect = Redirect::to(query.return_to.clone()).see_other();
    Ok(Either::Right(redirect))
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

mod docs_go_live_md_59 {
fn main() {
use axum::{Router, routing::get};
use session_tower::{BoxError, SessionLayer, Sessions, Site, TokenFormat, Users, healthz, livez};
use std::net::SocketAddr;

pub async fn serve(app: Router, site: Site, db: impl Users) -> Result<(), BoxError> {
    let store = store_url::open(&store_url::from_env()?).await?;
    let sessions = Sessions::builder(store)
        .users(db)
        .token_format(TokenFormat::from_env("COOKIE_KEY")?)
        .build();

    let app = app
        .layer(SessionLayer::for_site(sessions.clone(), &site).with_proxies(1))
        .route("/livez", get(livez))
        .route("/healthz", get(healthz(sessions)));

    let address = std::env::var("LISTEN").unwrap_or("127.0.0.1:3000".into());
    let listener = tokio::net::TcpListener::bind(address).await?;
    let app = app.into_make_service_with_connect_info::<SocketAddr>();
    Ok(axum::serve(listener, app).await?)
}
}
}

mod docs_mfa_md_80 {
fn main() {
use axum::{Form, response::Redirect};
use session_tower::{Error, Key, Session, records::Timestamp};

const MAILED: Key<MailedCode> = Key::new("mailed-code");

#[derive(PartialEq, serde::Serialize, serde::Deserialize)]
struct MailedCode {
    user_id: String,
    /// Tells this sign-in from the user's earlier ones.
    sign_in_expires_at: Timestamp,
    code: String,
}

async fn send_code(session: Session) -> Result<Redirect, Error> {
    let Some(pending) = session.pending_sign_in().await? else {
        return Ok(Redirect::to("/sign-in"));
    };
    let user_id = pending.subject.as_str();

    // A second click sends the same code again, so that either mail works.
    let is_current = |earlier: &MailedCode| {
        earlier.user_id == user_id && earlier.sign_in_expires_at == pending.expires_at
    };
    let new_code = || MailedCode {
        user_id: user_id.to_owned(),
        sign_in_expires_at: pending.expires_at,
        code: format!("{:06}", rand::random_range(0..1_000_000)),
    };
    let same_or_new = |code: Option<MailedCode>| code.filter(is_current).unwrap_or_else(new_code);
    let mailed = session.update(MAILED, same_or_new).await?;

    send_mail(user_id, &mailed.code).await;
    Ok(Redirect::to("/code"))
}

#[derive(serde::Deserialize)]
struct Code {
    code: String,
}

async fn check_code(session: Session, Form(form): Form<Code>) -> Result<Redirect, Error> {
    let Some(pending) = session.pending_sign_in().await? else {
        return Ok(Redirect::to("/sign-in"));
    };
    let attempt = session.try_second_factor::<User>().await?;
    let answer = Some(MailedCode {
        user_id: attempt.user.id.to_string(),
        sign_in_expires_at: pending.expires_at,
        code: form.code.trim().to_owned(),
    });

    // A typo leaves the code in place. The right answer takes it, so it works once.
    let is_right = attempt.user.has_chosen_mailed_codes
        && session.get(MAILED).await? == answer
        && session.take(MAILED).await? == answer;
    if !is_right {
        session.flash("That code is wrong or used.").await?;
        return Ok(Redirect::to("/code"));
    }
    Ok(Redirect::to(&attempt.finish("email").await?))
}

// Stand-ins for your own code.
#[derive(Clone)]
struct User {
    id: i64,
    has_chosen_mailed_codes: bool,
}
async fn send_mail(_user_id: &str, _code: &str) {}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_protected_routes_md_51 {
fn main() {
use session_tower::return_path;

assert_eq!(return_path("/orders?page=2"), "/orders?page=2");
assert_eq!(return_path("//evil.example"), "/");
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_session_data_md_40 {
fn main() {
use axum::response::Redirect;
use session_tower::{Error, Key, Session};

const CART: Key<Vec<u32>> = Key::new("cart");

async fn check_out(session: Session) -> Result<Redirect, Error> {
    // A second click cancels the first request. In a task of its own, the order goes on.
    tokio::spawn(order_cart(session)).await?
}

async fn order_cart(session: Session) -> Result<Redirect, Error> {
    let Some(cart) = session.take(CART).await? else {
        session.flash("There is nothing left to order.").await?;
        return Ok(Redirect::to("/orders"));
    };

    if let Payment::Declined = place_order(&cart).await? {
        // Put the items back, ahead of any that another tab has added since.
        let restored = |added: Option<Vec<u32>>| [cart.clone(), added.unwrap_or_default()].concat();
        session.update(CART, restored).await?;
        session.flash("The payment was declined.").await?;
        return Ok(Redirect::to("/cart"));
    }
    Ok(Redirect::to("/orders"))
}

// Stand-ins for your own code.
enum Payment {
    Accepted,
    Declined,
}
async fn place_order(_cart: &[u32]) -> std::io::Result<Payment> {
    Ok(Payment::Accepted)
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
        meta name="viewport" content="width=device-width";
        @for message in session.flash_messages().await? {
            p class=(message.level) { (message.text) }
        }
        (body)
    };
    Ok(page.into_response())
}

async fn form(session: Session, query: SignInQuery, button: &str) -> Reply {
    let submit_once = "const button = this.querySelector('button');
        button.disabled = true;
        window.onpagehide = () => button.disabled = false";
    let form = html! {
        form method="post" onsubmit=(submit_once) {
            p { label { "Email " input name="email" type="email"; } }
            p { label { "Password " input name="password" type="password"; } }
            button { (button) }
        }
        p { a href={ "/sign-in" (query) } { "Sign in" } }
        p { a href={ "/sign-up" (query) } { "Sign up" } }
    };
    page(session, form).await
}

async fn refuse(session: Session, query: SignInQuery, button: &str, reason: &str) -> Reply {
    session.flash_as(FlashLevel::Error, reason).await?;
    form(session, query, button).await
}

// 3. Sign-up and sign-in

#[derive(serde::Deserialize)]
struct Login {
    email: String,
    password: String,
}

async fn sign_up(
    session: Session,
    query: SignInQuery,
    State(db): State<Db>,
    Form(login): Form<Login>,
) -> Reply {
    let email = login.email.trim().to_owned();
    if !email.contains('@') || login.password.chars().count() < 8 {
        let reason = "Invalid email, or short password.";
        return refuse(session, query, "Sign up", reason).await;
    }

    let hash = spawn_blocking(|| password_auth::generate_hash(login.password)).await?;
    let insert = sqlx::query("INSERT OR IGNORE INTO users (email, hash) VALUES (?, ?)");
    let inserted = insert.bind(&email).bind(&hash).execute(&db.0).await?;
    if inserted.rows_affected() == 0 {
        return refuse(session, query, "Sign up", "This email is taken.").await;
    }

    let id = inserted.last_insert_rowid();
    session.sign_in_as(&User { id, email, hash }).await?;
    session.flash_as(FlashLevel::Success, "Welcome!").await?;
    Ok(Redirect::to(&query.return_to).into_response())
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
        return refuse(session, query, "Sign in", "Wrong email or password.").await;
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

    let show = |button| get(move |session, query| form(session, query, button));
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

mod session_core_src_session_data_entries_rs_149 {
fn main() {
test_example::visitor(async |session| {
session.insert("theme", &"dark").await?;
session.remove::<String>("theme").await?; // back to the default
assert_eq!(session.get::<String>("theme").await?, None);
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_data_take_rs_26 {
fn main() {
use session_core::Key;
test_example::visitor(async |session| {
const CART: Key<Vec<String>> = Key::new("cart");
session.insert(CART, &vec!["tea".to_owned()]).await?;

assert_eq!(session.take(CART).await?, Some(vec!["tea".to_owned()]));
assert_eq!(session.take(CART).await?, None); // a second click orders nothing
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_data_update_rs_58 {
fn main() {
use session_core::{Key, SessionError, SessionHandle};
const CHALLENGES: Key<Vec<String>> = Key::new("challenges");

async fn spend(session: &SessionHandle, id: &str) -> Result<Option<String>, SessionError> {
    // `update` would create a session for a request that has none.
    if session.id().await?.is_none() {
        return Ok(None);
    }

    let mut taken = None;
    session.update(CHALLENGES, |challenges| {
        let mut challenges = challenges.unwrap_or_default();
        let position = challenges.iter().position(|challenge| challenge == id);
        // Assign on every run, so that an earlier run leaves nothing behind.
        taken = position.map(|position| challenges.remove(position));
        challenges
    }).await?;
    Ok(taken)
}
test_example::visitor(async |session| {
assert_eq!(spend(&session, "first").await?, None);
assert_eq!(session.id().await?, None);
session.update(CHALLENGES, |_| vec!["first".to_owned(), "second".to_owned()]).await?;
assert_eq!(spend(&session, "first").await?.as_deref(), Some("first"));
assert_eq!(spend(&session, "first").await?, None);
assert_eq!(spend(&session, "second").await?.as_deref(), Some("second"));
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

