//! The life of a session, step by step, without a web framework.
//!
//! ```sh
//! cargo run --bin lifecycle                            # in memory
//! cargo run --bin lifecycle -- redis://127.0.0.1:6379  # or any other URL of `store-url`
//! ```
//!
//! A copy needs these dependencies, where ADDRESS is this repository's clone URL:
//!
//! ```toml
//! tokio = { version = "1", features = ["full"] }
//! tracing = "0.1"
//! tracing-subscriber = "0.3"
//! store-url = { git = "ADDRESS", features = ["cluster", "redis"] }
//! ```

use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use store_url::AnyStore;
use store_url::session_core::{BoxError, Key, SessionError, SessionHandle, Sessions, SignIn};

const SCORE: Key<u32> = Key::new("score");

#[tokio::main]
async fn main() -> ExitCode {
    tracing_subscriber::fmt()
        .with_max_level(tracing::Level::WARN)
        .init();

    let url = std::env::args().nth(1).unwrap_or("memory:".to_owned());
    match show_life(&url, &mut std::io::stdout()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(error);
            ExitCode::FAILURE
        }
    }
}

pub async fn show_life(url: &str, out: &mut impl Write) -> Result<(), BoxError> {
    let store = AnyStore::open(url).await?;
    if let AnyStore::Cluster(node) = &store {
        tokio::time::timeout(Duration::from_secs(30), node.ready()).await?;
    }
    let sessions = Sessions::new(store.into_shared());

    // A client keeps this string between its calls. It is a secret, so it is not printed.
    let mut token = None;

    let create = async |session: SessionHandle| session.insert(SCORE, &1).await;
    sessions.run(&mut token, create).await?;
    writeln!(
        out,
        "created:    {}",
        describe(&sessions, &mut token).await?
    )?;

    let add_one = |score: Option<u32>| score.unwrap_or(0) + 1;
    let update = async |session: SessionHandle| session.update(SCORE, add_one).await;
    sessions.run(&mut token, update).await?;
    writeln!(
        out,
        "updated:    {}",
        describe(&sessions, &mut token).await?
    )?;

    // Take the ticket first, and then verify the password. The sign-in replaces the token.
    let ticket = sessions.begin_sign_in("lifecycle-user").await?;
    let sign_in = async |session: SessionHandle| session.sign_in(SignIn::new(ticket)).await;
    sessions.run(&mut token, sign_in).await?;
    writeln!(
        out,
        "signed in:  {}",
        describe(&sessions, &mut token).await?
    )?;

    let life = Duration::from_mins(5);
    let shorten = async |session: SessionHandle| session.expire_within(life).await;
    sessions.run(&mut token, shorten).await?;
    writeln!(
        out,
        "shortened:  {}",
        describe(&sessions, &mut token).await?
    )?;

    // The sign-out sets the token to `None`, and no copy of it works any more.
    let mut copy = token.clone();
    let sign_out = async |session: SessionHandle| session.sign_out().await;
    sessions.run(&mut token, sign_out).await?;
    writeln!(out, "signed out: {}", describe(&sessions, &mut copy).await?)?;
    Ok(())
}

/// Resumes the session, and reads it.
async fn describe(sessions: &Sessions, token: &mut Option<String>) -> Result<String, SessionError> {
    let read = sessions.run(token, async |session| {
        let user = session.subject().await?.unwrap_or("a visitor".to_owned());
        let score = session.get(SCORE).await?.unwrap_or(0);
        let left = session.time_left().await?.unwrap_or_default();
        let minutes = left.as_secs_f64() / 60.0;
        Ok(format!("{user}, score {score}, {minutes:.0} minutes left"))
    });

    match read.await {
        Err(SessionError::Ended) => Ok("no session for this token".to_owned()),
        described => described,
    }
}
