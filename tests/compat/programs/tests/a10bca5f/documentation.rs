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

mod docs_actix_web_md_19 {
use actix_cors::Cors;
use actix_web::web::{self, Data, Form, Html, Redirect};
use actix_web::{App, Either, HttpServer, http::StatusCode};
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
) -> Result<Either<(Html, StatusCode), Redirect>, Error> {
    let user = &db.0;
    let hash = user.password_hash.clone();
    let verify = move || password_auth::verify_password(login.password, &hash).is_ok();
    if !web::block(verify).await? {
        let form_again = Html::new(format!("<p>Wrong password.</p>{FORM}"));
        return Ok(Either::Left((form_again, StatusCode::UNPROCESSABLE_ENTITY)));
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

mod docs_mfa_md_9 {
fn main() {
use axum::{
    Form,
    http::StatusCode,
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
        let form_again = Html(format!("That code is wrong. {CODE_FORM}"));
        return Ok((StatusCode::UNPROCESSABLE_ENTITY, form_again).into_response());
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

mod docs_mfa_md_82 {
fn main() {
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Form, Router, http::StatusCode};
use session_tower::{Error, Key, Problem, Session, records::Timestamp};

const MAILED: Key<MailedCode> = Key::new("mailed-code");
const CODE_FORM: &str = "<form method=post onsubmit='this.send.disabled = true'>
    <input name=code autocomplete=one-time-code> <button name=send>Sign in</button></form>";

fn code_routes() -> Router {
    Router::new()
        .route("/send-code", post(send_code))
        .route("/code", get(Html(CODE_FORM)).post(check_code))
}

#[derive(PartialEq, serde::Serialize, serde::Deserialize)]
struct MailedCode {
    user_id: String,
    /// Tells this sign-in from the user's earlier ones.
    sign_in_expires_at: Timestamp,
    code: String,
}

async fn send_code(session: Session) -> Result<Redirect, Error> {
    let pending = session.pending_sign_in().await?;
    let pending = pending.ok_or(Problem::SIGN_IN_EXPIRED)?;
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

async fn check_code(session: Session, Form(form): Form<Code>) -> Result<Response, Error> {
    // Read it first, because the last attempt ends it. If there is none, the attempt says why.
    let pending = session.pending_sign_in().await?;
    let attempt = session.try_second_factor::<User>().await?;
    let pending = pending.ok_or(Problem::SIGN_IN_EXPIRED)?;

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
        let form_again = Html(format!("That code is wrong or used. {CODE_FORM}"));
        return Ok((StatusCode::UNPROCESSABLE_ENTITY, form_again).into_response());
    }
    Ok(Redirect::to(&attempt.finish("email").await?).into_response())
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

mod docs_session_data_md_61 {
fn main() {
use axum::response::{Html, Redirect};
use axum::{Form, Router, routing::get};
use session_tower::{Error, Key, Session};

const CART: Key<Vec<u32>> = Key::new("cart");

fn checkout_routes() -> Router {
    Router::new().route("/check-out", get(review).post(check_out))
}

async fn review(session: Session) -> Result<Html<String>, Error> {
    let cart = session.get(CART).await?.unwrap_or_default();
    let form = format!(
        "<form method=post onsubmit='this.order.disabled = true'>
           <input type=hidden name=cart value='{cart:?}'>
           <button name=order>Order {cart:?}</button>
         </form>"
    );
    page_with_flash_messages(&session, form).await
}

#[derive(serde::Deserialize)]
struct Reviewed {
    cart: String,
}

async fn check_out(session: Session, Form(reviewed): Form<Reviewed>) -> Result<Redirect, Error> {
    // A second click cancels the first request. In a task of its own, the order goes on.
    tokio::spawn(order_cart(session, reviewed)).await?
}

async fn order_cart(session: Session, reviewed: Reviewed) -> Result<Redirect, Error> {
    let Some(cart) = session.take(CART).await? else {
        let message = "Your cart is empty. If you have just ordered, reload to see the result.";
        session.flash(message).await?;
        return Ok(Redirect::to("/orders"));
    };

    // All tabs share the cart.
    if format!("{cart:?}") != reviewed.cart {
        return put_back(&session, &cart, "Your cart has changed. Please check it.").await;
    }
    match place_order(&cart).await? {
        Payment::Accepted => Ok(Redirect::to("/orders")),
        Payment::Declined => put_back(&session, &cart, "The payment was declined.").await,
    }
}

async fn put_back(session: &Session, cart: &[u32], reason: &str) -> Result<Redirect, Error> {
    // Another tab may have added items since.
    let restored = |added: Option<Vec<u32>>| [cart, &added.unwrap_or_default()].concat();
    session.update(CART, restored).await?;

    // A cancelled request has no response with which to store the message.
    session.flash(reason).await?;
    session.save().await?;
    Ok(Redirect::to("/check-out"))
}

// Stand-ins for your own code.
enum Payment {
    Accepted,
    Declined,
}
async fn place_order(_cart: &[u32]) -> std::io::Result<Payment> {
    Ok(Payment::Accepted)
}
async fn page_with_flash_messages(_: &Session, body: String) -> Result<Html<String>, Error> {
    Ok(Html(body))
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_session_data_md_151 {
fn main() {
use session_tower::{Error, Key, Session};

const STATES: Key<Vec<String>> = Key::new("oauth-states");

async fn spend_state(session: &Session, sent: &str) -> Result<bool, Error> {
    let state = session.take_item(STATES, |state| state == sent).await?;
    Ok(state.is_some())
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_data_take_rs_73 {
fn main() {
use session_core::Key;
test_example::visitor(async |session| {
const CHALLENGES: Key<Vec<u64>> = Key::new("challenges");
session.update(CHALLENGES, |_| vec![17, 42]).await?;

assert_eq!(session.take_item(CHALLENGES, |id| *id == 42).await?, Some(42));
assert_eq!(session.take_item(CHALLENGES, |id| *id == 42).await?, None);
assert_eq!(session.get(CHALLENGES).await?, Some(vec![17])); // the other tab's
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_store_client_runtime_rs_119 {
fn main() {
test_example::sessions(async |_| {
let runtime = session_core::store::runtime::dedicated();
assert_eq!(runtime.spawn(async { 7 }).await.ok(), Some(7));
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

