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

mod readme_md_167 {
use std::time::Duration;
use store_memory::MemoryStore;
use store_memory::session_core::{Sessions, SignIn};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let sessions = Sessions::new(MemoryStore::new());
    let mut token = None; // `run` sets it to a secret string, which your client keeps

    let ticket = sessions.begin_sign_in("alice").await?;
    // Verify her password here.
    sessions
        .run(&mut token, async |session| {
            session.sign_in(SignIn::new(ticket)).await?;
            session.insert("score", &1).await?;
            session.expire_in(Duration::from_secs(60)).await
        })
        .await?;

    // Later, the token opens the same session.
    sessions
        .run(&mut token, async |session| {
            session.update("score", |n| n.unwrap_or(0) + 1).await?;
            assert_eq!(session.get("score").await?, Some(2));
            session.sign_out().await
        })
        .await?;
    Ok(())
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod docs_identity_providers_md_42 {
fn main() {
use session_tower::{Error, ProviderSession, Session, Timestamp};

async fn finish(
    session: Session,
    iss: &str,
    sub: &str,
    sid: Option<&str>,
    auth_time: Timestamp,
) -> Result<(), Error> {
    let user = find_or_create_user(iss, sub).await;
    session
        .sign_in_as(&user)
        .from_any_origin() // only after checking that `state` belongs to this browser
        .provider(ProviderSession::new(iss, Some(sub), sid))
        .authenticated_at(auth_time)
        .await?;
    Ok(())
}

// Stand-ins for your database.
struct User;
async fn find_or_create_user(_iss: &str, _sub: &str) -> User {
    User
}
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_readme_md_7 {
use std::time::Duration;
use store_memory::MemoryStore;
use store_memory::session_core::{Sessions, SignIn};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let sessions = Sessions::new(MemoryStore::new());
    let mut token = None; // `run` sets it to a secret string, which your client keeps

    let ticket = sessions.begin_sign_in("alice").await?;
    // Verify her password here.
    sessions
        .run(&mut token, async |session| {
            session.sign_in(SignIn::new(ticket)).await?;
            session.insert("score", &1).await?;
            session.expire_in(Duration::from_secs(60)).await
        })
        .await?;

    // Later, the token opens the same session.
    sessions
        .run(&mut token, async |session| {
            session.update("score", |n| n.unwrap_or(0) + 1).await?;
            assert_eq!(session.get("score").await?, Some(2));
            session.sign_out().await
        })
        .await?;
    Ok(())
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_lib_rs_13 {
use std::time::Duration;
use store_memory::MemoryStore;
use store_memory::session_core::{Sessions, SignIn};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let sessions = Sessions::new(MemoryStore::new());
    let mut token = None; // `run` sets it to a secret string, which your client keeps

    let ticket = sessions.begin_sign_in("alice").await?;
    // Verify her password here.
    sessions
        .run(&mut token, async |session| {
            session.sign_in(SignIn::new(ticket)).await?;
            session.insert("score", &1).await?;
            session.expire_in(Duration::from_secs(60)).await
        })
        .await?;

    // Later, the token opens the same session.
    sessions
        .run(&mut token, async |session| {
            session.update("score", |n| n.unwrap_or(0) + 1).await?;
            assert_eq!(session.get("score").await?, Some(2));
            session.sign_out().await
        })
        .await?;
    Ok(())
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_session_data_stream_rs_88 {
fn main() {
test_example::alice(async |session| {
let next_message = std::future::pending::<Option<String>>;
session.sessions().sign_out("alice").await?;
let conversation = async {
    while let Some(message) = next_message().await {
        println!("{message}");
    }
};
tokio::select! {
    () = session.ended() => {} // close the socket
    () = conversation => {}
}
Ok(()) });
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod session_core_src_store_limiter_rs_14 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use std::time::Duration;
use session_core::store::wait::{Deadline, Limiter};
tokio::runtime::Builder::new_current_thread().enable_time().build()?.block_on(async {
let lists = Limiter::new(4);
let deadline = Deadline::after(Duration::from_secs(5));
assert_eq!(lists.run(deadline, async { 7 }).await, Some(7));
});
Ok::<(), std::io::Error>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod store_cluster_src_lib_rs_7 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use store_cluster::ClusterStore;
use store_cluster::session_core::Sessions;

tokio::runtime::Runtime::new()?.block_on(async {
let other = ClusterStore::builder("shop").listen("127.0.0.1:0");
let other = other.insecure_plaintext().start().await?;
other.ready().await;
let other_address = other.address().to_string();
let store = ClusterStore::builder("shop")
    .listen("127.0.0.1:0")
    .seeds([other_address.as_str()]) // where another node listens
    .insecure_plaintext() // only for trying it out
    .start()
    .await?;
store.ready().await; // waits until this node has fetched the sessions

let sessions = Sessions::new(store);
Ok::<(), session_core::StoreError>(())
})?;
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod store_memory_src_lib_rs_7 {
fn main() {
use store_memory::MemoryStore;
use store_memory::session_core::Sessions;

let sessions = Sessions::new(MemoryStore::new());
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod store_mysql_src_lib_rs_3 {
fn main() {
async fn start() -> Result<(), session_core::StoreError> {
use store_mysql::MySqlStore;
use store_mysql::session_core::Sessions;

// Creates the tables, or updates them.
let store = MySqlStore::open("mysql://app@db.example/app").await?;
let sessions = Sessions::new(store);
Ok(())
}
}
}

mod store_postgres_src_lib_rs_3 {
fn main() {
async fn start() -> Result<(), session_core::StoreError> {
use store_postgres::PostgresStore;
use store_postgres::session_core::Sessions;

let store = PostgresStore::open("postgres://app@db.example/app").await?;
let sessions = Sessions::new(store);
Ok(())
}
}
}

mod store_redis_src_lib_rs_3 {
fn main() {
async fn start() -> Result<(), session_core::StoreError> {
use store_redis::RedisStore;
use store_redis::session_core::Sessions;

let store = RedisStore::connect("redis://127.0.0.1/").await?;
let sessions = Sessions::new(store);
Ok(())
}
}
}

mod store_sqlite_src_lib_rs_4 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
let directory = tempfile::tempdir()?;
std::env::set_current_dir(directory.path())?;
use store_sqlite::SqliteStore;
use store_sqlite::session_core::Sessions;

let store = SqliteStore::open("sessions.db").await?;
let sessions = Sessions::new(store);
Ok::<(), Box<dyn std::error::Error>>(())
})?;
Ok::<(), Box<dyn std::error::Error>>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

