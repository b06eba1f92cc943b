//! The rules for passwords, and their hashing with `password-auth` (Argon2id).

use std::collections::HashSet;

use session_tower::{BoxError, SessionHandle};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use super::attempts::{Limit, log_wrong_password};
use super::db::{Db, User};

/// OWASP asks for 15 characters without a second factor, and for 8 with one.
const MIN_LENGTH: usize = 15;

/// Each hash takes 19 MiB, and a core for some tens of milliseconds.
static PERMITS: Semaphore = Semaphore::const_new(4);

#[derive(serde::Deserialize)]
pub struct NewPassword {
    pub password: String,
    again: String,
}

pub struct Policy {
    common: HashSet<String>,
}

impl Policy {
    /// Takes the passwords that are too common, one on each line.
    pub fn new(common: &str) -> Self {
        let common = common.lines().map(str::to_lowercase).collect();
        Self { common }
    }

    /// The error is a message for the user.
    pub fn check(&self, new: &NewPassword) -> Result<(), String> {
        // Not `len`, which counts bytes.
        if new.password.chars().count() < MIN_LENGTH {
            return Err(format!("Use at least {MIN_LENGTH} characters."));
        }
        if self.common.contains(&new.password.to_lowercase()) {
            return Err("This password is too common.".into());
        }
        if new.password != new.again {
            return Err("The two passwords differ.".into());
        }
        Ok(())
    }
}

pub enum Guess {
    Right,
    Wrong,
    TooMany,
}

/// Checks the password of a signed-in user. It shares its rate limit with the sign-in, so a stolen
/// session gives no more guesses.
pub async fn check_current(
    db: &Db,
    session: &SessionHandle,
    user: &User,
    password: String,
) -> Result<Guess, BoxError> {
    let limit = Limit::WRONG_PASSWORDS;
    if !limit.allows(db, session, &user.email).await? {
        return Ok(Guess::TooMany);
    }
    if !verify(password, user.password_hash.clone()).await? {
        log_wrong_password(session, &user.email);
        return Ok(Guess::Wrong);
    }

    limit.clear(db, session, &user.email).await?;
    Ok(Guess::Right)
}

pub async fn hash(password: String) -> Result<String, BoxError> {
    off_the_async_threads(|| password_auth::generate_hash(password)).await
}

/// Takes as long without a `hash`, so that the time does not tell who has an account.
pub async fn verify(password: String, hash: Option<String>) -> Result<bool, BoxError> {
    let Some(hash) = hash else {
        return self::hash(password).await.map(|_| false);
    };
    off_the_async_threads(move || password_auth::verify_password(password, &hash).is_ok()).await
}

async fn off_the_async_threads<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, BoxError> {
    let permit = PERMITS.acquire().await?;
    let task = spawn_blocking(move || {
        let _permit = permit;
        work()
    });
    Ok(task.await?)
}
