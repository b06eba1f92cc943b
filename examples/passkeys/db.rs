//! Users and their passkeys, in SQLite.

use std::path::Path;

use serde::{Deserialize, Serialize};
use session_tower::{BoxError, Subject, Timestamp, Users};
use sqlx::sqlite::{SqliteConnectOptions, SqliteJournalMode};
use sqlx::{SqliteExecutor, SqlitePool};
use webauthn_rs::prelude::{Passkey, Uuid};

pub const MAX_PASSKEYS: u8 = 20;

const TABLES: &str = "
    CREATE TABLE IF NOT EXISTS users (
        id TEXT PRIMARY KEY,
        name TEXT NOT NULL UNIQUE COLLATE NOCASE,
        stamp TEXT NOT NULL
    ) STRICT;

    CREATE TABLE IF NOT EXISTS passkeys (
        id INTEGER PRIMARY KEY AUTOINCREMENT, -- an old page must not remove a newer passkey
        user_id TEXT NOT NULL REFERENCES users ON DELETE CASCADE,
        credential_id BLOB NOT NULL UNIQUE,
        credential TEXT NOT NULL,
        counter INTEGER NOT NULL DEFAULT 0,
        name TEXT NOT NULL,
        last_used TEXT
    ) STRICT;

    CREATE INDEX IF NOT EXISTS passkeys_by_user ON passkeys (user_id);";

#[derive(Clone, Serialize, Deserialize)]
pub struct User {
    /// Authenticators store it as the user handle, so it must say nothing about the user.
    pub id: Uuid,
    pub name: String,
    /// Random. It changes when a passkey is removed, which ends the user's sessions.
    pub stamp: String,
}

pub struct SavedPasskey {
    pub id: i64,
    pub name: String,
    /// In RFC 3339.
    pub last_used: Option<String>,
    pub passkey: Passkey,
}

#[derive(Clone)]
pub struct Db(pub SqlitePool);

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        match id.as_str().parse() {
            Ok(id) => Ok(self.user(id).await?),
            Err(_) => Ok(None),
        }
    }

    fn id(user: &User) -> String {
        user.id.to_string()
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        &user.stamp
    }
}

impl Db {
    pub async fn open(file: impl AsRef<Path>) -> sqlx::Result<Self> {
        let options = SqliteConnectOptions::new()
            .filename(file)
            .create_if_missing(true)
            .journal_mode(SqliteJournalMode::Wal);
        let pool = SqlitePool::connect_with(options).await?;

        sqlx::raw_sql(TABLES).execute(&pool).await?;
        Ok(Self(pool))
    }

    pub async fn user(&self, id: Uuid) -> sqlx::Result<Option<User>> {
        let row = sqlx::query_as("SELECT name, stamp FROM users WHERE id = $1")
            .bind(id.to_string())
            .fetch_optional(&self.0)
            .await?;
        Ok(row.map(|(name, stamp)| User { id, name, stamp }))
    }

    pub async fn is_taken(&self, name: &str) -> sqlx::Result<bool> {
        sqlx::query_scalar("SELECT EXISTS (SELECT 1 FROM users WHERE name = $1)")
            .bind(name)
            .fetch_one(&self.0)
            .await
    }

    /// Creates the user with their first passkey. Returns `false`, and creates neither, if the name
    /// or the passkey is taken.
    pub async fn create(
        &self,
        user: &User,
        name: &str,
        passkey: &Passkey,
    ) -> Result<bool, BoxError> {
        let mut transaction = self.0.begin().await?;
        let sql = "INSERT INTO users (id, name, stamp) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING";
        sqlx::query(sql)
            .bind(user.id.to_string())
            .bind(&user.name)
            .bind(&user.stamp)
            .execute(&mut *transaction)
            .await?;

        let is_added = add_passkey(&mut *transaction, user, name, passkey).await?;
        if is_added {
            transaction.commit().await?;
        }
        Ok(is_added)
    }

    pub async fn passkeys(&self, user: &User) -> Result<Vec<SavedPasskey>, BoxError> {
        let sql = "SELECT id, name, last_used, credential FROM passkeys
                   WHERE user_id = $1 ORDER BY id";
        let rows: Vec<(i64, String, Option<String>, String)> = sqlx::query_as(sql)
            .bind(user.id.to_string())
            .fetch_all(&self.0)
            .await?;

        let parse = |(id, name, last_used, credential): (_, _, _, String)| {
            Ok(SavedPasskey {
                id,
                name,
                last_used,
                passkey: serde_json::from_str(&credential)?,
            })
        };
        rows.into_iter().map(parse).collect()
    }

    /// A slow request cannot turn the signature counter back, by which a cloned key is noticed.
    pub async fn record_use(
        &self,
        saved: &SavedPasskey,
        counter: u32,
        now: Timestamp,
    ) -> Result<(), BoxError> {
        let sql = "UPDATE passkeys SET credential = $1, counter = $2, last_used = $3
                   WHERE id = $4 AND counter <= $2";
        sqlx::query(sql)
            .bind(serde_json::to_string(&saved.passkey)?)
            .bind(counter)
            .bind(now.to_string())
            .bind(saved.id)
            .execute(&self.0)
            .await?;
        Ok(())
    }

    /// Returns the user with a new stamp, or `None` if another removal has come first. So of two
    /// concurrent removals only one happens, and together they cannot remove the last passkey.
    pub async fn remove_passkey(&self, user: &User, id: i64) -> sqlx::Result<Option<User>> {
        let changed = User {
            stamp: Uuid::new_v4().to_string(),
            ..user.clone()
        };

        let mut transaction = self.0.begin().await?;
        let updated = sqlx::query("UPDATE users SET stamp = $1 WHERE id = $2 AND stamp = $3")
            .bind(&changed.stamp)
            .bind(user.id.to_string())
            .bind(&user.stamp)
            .execute(&mut *transaction)
            .await?;
        if updated.rows_affected() == 0 {
            return Ok(None);
        }

        sqlx::query("DELETE FROM passkeys WHERE id = $1 AND user_id = $2")
            .bind(id)
            .bind(user.id.to_string())
            .execute(&mut *transaction)
            .await?;
        transaction.commit().await?;
        Ok(Some(changed))
    }
}

/// Returns `false` if anybody has this passkey already, or the user has too many. Also if the user
/// is gone or has a new stamp: a thief's slow request must not outlast the end of its session.
pub async fn add_passkey(
    db: impl SqliteExecutor<'_>,
    user: &User,
    name: &str,
    passkey: &Passkey,
) -> Result<bool, BoxError> {
    let sql = "INSERT INTO passkeys (user_id, credential_id, credential, name)
               SELECT id, $1, $2, $3 FROM users
               WHERE id = $4 AND stamp = $5
                 AND (SELECT count(*) FROM passkeys WHERE user_id = $4) < $6
               ON CONFLICT DO NOTHING";
    let inserted = sqlx::query(sql)
        .bind(passkey.cred_id())
        .bind(serde_json::to_string(passkey)?)
        .bind(name)
        .bind(user.id.to_string())
        .bind(&user.stamp)
        .bind(MAX_PASSKEYS)
        .execute(db)
        .await?;
    Ok(inserted.rows_affected() == 1)
}
