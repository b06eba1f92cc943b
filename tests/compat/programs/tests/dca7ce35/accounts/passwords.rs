//! Password hashing, with `password-auth` (Argon2id).

use session_tower::BoxError;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

/// Each hash takes 19 MiB, and a core for some tens of milliseconds.
static PERMITS: Semaphore = Semaphore::const_new(4);

pub fn is_long_enough(password: &str) -> bool {
    password.chars().count() >= 8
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
