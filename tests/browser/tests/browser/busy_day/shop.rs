//! A server of the shop: the manual's checkout, with sign-ins for browsers and phones. Its sessions
//! are in `SESSION_STORE`, and its users and orders in the PostgreSQL of `SHOP_DATABASE`.
//!
//! This file is also built with the code of the last release.

#![allow(
    clippy::duplicate_mod,
    unreachable_pub,
    reason = "it is a program of its own"
)]

#[path = "../../../../../examples/tests/checkout/printed.rs"]
mod printed;
#[path = "../../../../../examples/accounts/shutdown.rs"]
mod shutdown;

use std::collections::BTreeSet;
use std::sync::LazyLock;
use std::time::Duration;
use std::{env, io};

use axum::Router;
use axum::extract::Path;
use axum::response::{Html, Redirect};
use axum::routing::{get, post};
use session_tower::tokens::{self, Bearer, Grant, Secret, Tokens};
use session_tower::{
    AttemptLimit, BoxError, Current, Error, Problem, Session, SessionLayer, Sessions, Site,
    Subject, Timeouts, TokenFormat, Users,
};
use sqlx::PgPool;
use tokio::net::TcpListener;

pub(crate) type Items = BTreeSet<u32>;

const COOKIE_KEY: &[u8; 32] = b"cc13798ed4520f6ab1e83d75940a2f6c";
const SECRET: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";

/// Cookies and access tokens are replaced as often as in a real day.
const RENEWAL: Duration = Duration::from_secs(5);

static DB: LazyLock<PgPool> =
    LazyLock::new(|| PgPool::connect_lazy(&env::var("SHOP_DATABASE").unwrap()).unwrap());

#[tokio::main]
pub(crate) async fn main() -> Result<(), BoxError> {
    tracing_subscriber::fmt().with_writer(io::stderr).init();
    let hour = Duration::from_hours(1);
    let sessions = Sessions::builder(store_url::open(&env::var("SESSION_STORE")?).await?)
        .users(Customers)
        .timeouts(Timeouts::new(hour).without_idle().with_renewal(RENEWAL))
        .token_format(TokenFormat::with_mac(COOKIE_KEY))
        .build();
    let tokens = Tokens::builder(
        sessions.clone(),
        "https://shop.test",
        Secret::parse(SECRET)?,
    );
    let layer = SessionLayer::for_site(sessions, &Site::from_env()?)
        .with_proxies(1)
        .with_tokens(tokens.lifetime(RENEWAL).build()?);

    let listener = TcpListener::bind(env::var("LISTEN")?).await?;
    Ok(shutdown::serve_gracefully(listener, routes().layer(layer)).await?)
}

fn routes() -> Router {
    let bank = Html("<form method=post><button id=pay>Pay</button></form>");
    Router::new()
        .merge(printed::routes())
        .route("/home/{user}/{item}", get(home))
        .route("/product/{millis}", get(product))
        .route("/sign-in/{user}", post(sign_in))
        .route("/sign-out", post(sign_out))
        .route("/bank/{key}", get(bank).post(pay))
        .route("/api/sign-in/{user}", post(phone_sign_in))
        .route("/api/me", get(async |me: Bearer| me.subject().to_string()))
        .route("/token", post(tokens::refresh))
        .route("/token/revoke", post(tokens::revoke))
}

// Pages. They lack the script against double clicks.

/// Names the current user, and has forms for the user and the item in its address.
async fn home(
    me: Option<Current<String>>,
    Path((user, item)): Path<(String, u32)>,
) -> Html<String> {
    let me = me.map_or_default(|me| me.0);
    Html(format!(
        "<p id=who>{me}</p>
         <form method=post action=/cart/{item}><button id=add>Add</button></form>
         <form method=post action=/sign-in/{user}><button id=sign-in>Sign in</button></form>
         <form method=post action=/sign-out><button id=sign-out>Sign out</button></form>"
    ))
}

/// A slow page that writes to the session.
async fn product(session: Session, Path(millis): Path<u64>) -> Result<Html<&'static str>, Error> {
    session.insert("last viewed", &millis).await?;
    tokio::time::sleep(Duration::from_millis(millis)).await;
    Ok(Html("A teapot"))
}

// Users.

struct Customers;

impl Users for Customers {
    type User = String;

    async fn load(&self, id: &Subject) -> Result<Option<String>, BoxError> {
        Ok(find_user(id.as_str()).await?)
    }

    fn id(user: &String) -> String {
        user.clone()
    }

    fn stamp(user: &String) -> impl AsRef<[u8]> {
        user
    }
}

async fn find_user(name: &str) -> sqlx::Result<Option<String>> {
    let query = sqlx::query_scalar("SELECT name FROM users WHERE name = $1");
    query.bind(name).fetch_optional(&*DB).await
}

/// Everybody knows their password.
async fn verify(session: &Session, name: &str) -> Result<String, Error> {
    let attempt = session.count_attempt(AttemptLimit::PASSWORDS, name).await?;
    let user = find_user(name).await?.ok_or(Problem::NOT_SIGNED_IN)?;
    attempt.succeeded().await;
    Ok(user)
}

async fn sign_in(session: Session, Path(name): Path<String>) -> Result<Redirect, Error> {
    session.sign_in_as(&verify(&session, &name).await?).await?;
    Ok(Redirect::to("/orders"))
}

async fn sign_out(session: Session) -> Result<Redirect, Error> {
    session.sign_out().await?;
    Ok(Redirect::to("/orders"))
}

async fn phone_sign_in(
    session: Session,
    tokens: Tokens,
    Path(name): Path<String>,
) -> Result<Grant, Error> {
    let phone = tokens.new_session();
    phone.sign_in_as(&verify(&session, &name).await?).await?;
    Ok(Grant(tokens.issue(&phone).await?))
}

// Orders, and the bank.

/// Runs a statement with an order's key and its `items`, and returns the items that it finds.
async fn order(statement: &'static str, key: &str, items: &Items) -> io::Result<Option<Items>> {
    let query = sqlx::query_scalar(statement)
        .bind(key)
        .bind(serde_json::to_string(items)?);
    let found: Option<String> = query.fetch_optional(&*DB).await.map_err(io::Error::other)?;
    Ok(found.map(|text| serde_json::from_str(&text)).transpose()?)
}

async fn save_order(key: &str, items: &Items) -> io::Result<Items> {
    let statement = "INSERT INTO orders VALUES ($1, $2) \
                     ON CONFLICT (key) DO UPDATE SET key = $1 RETURNING items";
    Ok(order(statement, key, items).await?.unwrap_or_default())
}

async fn payment_page(key: &str) -> io::Result<String> {
    Ok(format!("/bank/{key}"))
}

async fn close_order(key: &str) -> io::Result<()> {
    let statement = "UPDATE orders SET paid = COALESCE(paid, $2) WHERE key = $1";
    order(statement, key, &Items::new()).await.map(drop)
}

async fn paid_items(key: &str) -> io::Result<Option<Items>> {
    let statement = "SELECT paid FROM orders WHERE key = $1 AND paid IS NOT NULL";
    order(statement, key, &Items::new()).await
}

/// Pays for an order unless it is closed, and closes it. Shows what has been paid for.
async fn pay(Path(key): Path<String>) -> Result<Html<String>, Error> {
    let statement = "UPDATE orders SET paid = COALESCE(paid, items) WHERE key = $1 RETURNING paid";
    let paid = order(statement, &key, &Items::new()).await?;
    Ok(Html(format!("<p id=paid>{:?}", paid.unwrap_or_default())))
}
