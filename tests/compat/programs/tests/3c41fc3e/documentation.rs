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

mod readme_md_73 {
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

async fn sign_out(session: Session) -> Result<Redirect, Error> {
    session.sign_out().await?;
    Ok(Redirect::to("/sign-in"))
}

async fn me(Current(user): Current<User>) -> String {
    format!("Hello, {}!", user.name)
}

pub fn pages() -> Router {
    let form = "<form method=post><input name=user required>
                <input name=password type=password><button>Sign in";
    let button = "<form method=post><button>Sign out";
    Router::new()
        .route("/sign-in", get(Html(form)).post(sign_in))
        .route("/sign-out", get(Html(button)).post(sign_out))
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

const CODE_FORM: &str = "<form method=post><input name=code autocomplete=one-time-code>";

async fn code_form(session: Session) -> Result<Response, Error> {
    if session.pending_sign_in().await?.is_none() {
        return Ok(Redirect::to("/sign-in").into_response());
    }
    Ok(Html(CODE_FORM).into_response())
}

#[derive(serde::Deserialize)]
struct Code {
    code: String,
}

async fn code(session: Session, Form(form): Form<Code>) -> Result<Response, Error> {
    let attempt = session.try_second_factor::<User>().await?;
    if !attempt.user.is_right_code(&form.code) {
        return Ok(Html(format!("That code is wrong. {CODE_FORM}")).into_response());
    }
    Ok(Redirect::to(&attempt.finish("otp").await?).into_response())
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

mod store_postgres_readme_md_5 {
use session_tower::{SessionLayer, Sessions, Site};
use store_postgres::PostgresStore;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let store = PostgresStore::open("postgres://app@127.0.0.1/app").await?; // creates or updates the tables
    let layer = SessionLayer::for_site(Sessions::new(store), &Site::from_env()?);
    Ok(())
}
}

