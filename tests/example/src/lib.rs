//! The set-up of the examples in the documentation of `session-core`, in one line each, and a
//! table of users, a cookie jar and the tiers for tests.

mod cookie_jar;
mod tier;
mod users;

use std::error::Error;

use session_core::adapter::Presented;
use session_core::{SessionError, SessionHandle, Sessions, SignIn};
use store_memory::MemoryStore;

pub use cookie_jar::CookieJar;
pub use tier::Tier;
pub use users::{Db, User};

/// The result of an example, so that it can use `?`.
pub type Outcome = Result<(), Box<dyn Error>>;

/// Runs an example with an application's sessions.
///
/// # Panics
///
/// If the example fails.
pub fn sessions(example: impl AsyncFnOnce(Sessions) -> Outcome) {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build();
    let outcome = runtime.map_err(Into::into).and_then(|runtime| {
        let sessions = || {
            Sessions::builder(MemoryStore::new())
                .users(Db::default())
                .build()
        };
        runtime.block_on(async { example(sessions()).await })
    });
    assert!(outcome.is_ok(), "{outcome:?}");
}

/// Runs an example with the session of a visitor who has just arrived.
pub fn visitor(example: impl AsyncFnOnce(SessionHandle) -> Outcome) {
    sessions(async |sessions| example(sessions.open(Presented::nothing())).await);
}

/// Runs an example with the session of a user called alice.
pub fn alice(example: impl AsyncFnOnce(SessionHandle) -> Outcome) {
    sessions(async |sessions| example(sign_in(&sessions, "alice").await?).await);
}

/// Runs an example with a session in which alice has given her password, but no code yet.
pub fn pending(example: impl AsyncFnOnce(SessionHandle) -> Outcome) {
    visitor(async |session| {
        let sign_in = session.sign_in_as(&User::new("alice"));
        sign_in.require_second_factor("/orders").await?;
        example(session).await
    });
}

/// Signs a user in on one more device.
///
/// # Errors
///
/// As for any sign-in.
pub async fn sign_in(sessions: &Sessions, user: &str) -> Result<SessionHandle, SessionError> {
    let session = sessions.open(Presented::nothing());
    let ticket = sessions.begin_sign_in(user).await?;
    session.sign_in(SignIn::new(ticket)).await?;
    Ok(session)
}
