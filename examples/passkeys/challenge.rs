//! Challenges in the session. Each works once, for five minutes, and each tab can have its own.

use std::time::Duration;

use axum::Json;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use session_tower::{Key, SessionHandle, Timestamp};
use webauthn_rs::prelude::Uuid;

use super::app::Failure;

/// webauthn-rs only tells the browser its timeout, and checks no time itself.
pub const LIFETIME: Duration = Duration::from_mins(5);
const MAX_CHALLENGES: usize = 8;

/// The unanswered challenges of one kind, newest first.
pub type Challenges<T> = Key<Vec<Stored<T>>>;

#[derive(Clone, Serialize, Deserialize)]
pub struct Stored<T> {
    id: Uuid,
    expires_at: Timestamp,
    /// The signed-in user. A sign-in copies the session's entries, and the copy of a visitor's
    /// challenge must not work a second time.
    user: Option<String>,
    state: T,
}

/// A challenge on its way to the browser.
#[derive(Serialize)]
pub struct Challenge<T> {
    id: Uuid,
    options: T,
}

/// The browser's answer to the challenge with this id.
#[derive(Deserialize)]
pub struct Answer<T> {
    pub id: Uuid,
    pub credential: T,
}

/// Stores the state of a ceremony, and returns its options for the browser.
pub async fn issue<T: Clone + Serialize + DeserializeOwned, O>(
    session: &SessionHandle,
    key: Challenges<T>,
    state: T,
    options: O,
) -> Result<Json<Challenge<O>>, Failure> {
    let id = Uuid::new_v4();
    let new = Stored {
        id,
        expires_at: session.sessions().now() + LIFETIME,
        user: session.subject().await?.map(|user| user.to_string()),
        state,
    };

    let add = |all: Option<Vec<Stored<T>>>| {
        let mut all = all.unwrap_or_default();
        all.insert(0, new.clone());
        all.truncate(MAX_CHALLENGES);
        all
    };
    session.update(key, add).await?;
    Ok(Json(Challenge { id, options }))
}

/// Gives the state of a ceremony to one request. Call it before you check the answer, so that a
/// wrong one spends the challenge too.
pub async fn spend<T: DeserializeOwned>(
    session: &SessionHandle,
    key: Challenges<T>,
    id: Uuid,
) -> Result<T, Failure> {
    let user = session.subject().await?;
    let spent = session
        .take_item(key, |challenge| challenge.id == id)
        .await?;

    let spent = spent.ok_or(Failure::EXPIRED)?;
    if spent.expires_at <= session.sessions().now() || spent.user.as_deref() != user.as_deref() {
        return Err(Failure::EXPIRED);
    }
    Ok(spent.state)
}
