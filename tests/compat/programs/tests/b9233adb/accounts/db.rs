//! The table of users, in SQLite. No search finds a banned user.

use session_tower::{BoxError, Subject, Users};
use sqlx::sqlite::SqliteRow;
use sqlx::{FromRow, Row, SqlitePool};

use super::{attempts, invitations};

/// Without `AUTOINCREMENT`, a new user could get the id of a deleted one.
const TABLE: &str = "
    CREATE TABLE IF NOT EXISTS users (
        id INTEGER PRIMARY KEY AUTOINCREMENT,
        email TEXT NOT NULL UNIQUE,
        new_email TEXT,
        password_hash TEXT,
        stamp BLOB NOT NULL DEFAULT (randomblob(16)),
        banned INTEGER NOT NULL DEFAULT 0,
        welcomed_at INTEGER NOT NULL DEFAULT (unixepoch()));
    CREATE INDEX IF NOT EXISTS unconfirmed ON users (welcomed_at) WHERE password_hash IS NULL";

#[derive(Clone)]
pub struct User {
    pub id: i64,
    pub email: String,
    /// An address that the user has asked for, and not yet confirmed.
    pub new_email: Option<String>,
    /// `None` until the user has confirmed their first address.
    pub password_hash: Option<String>,
    /// Changes with the password, but not when its hash is upgraded.
    pub stamp: Vec<u8>,
}

#[derive(Clone)]
pub struct Db(pub SqlitePool);

impl Users for Db {
    type User = User;

    /// Also finds users who have no password yet: otherwise their links would not work.
    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        let query = sqlx::query_as("SELECT * FROM users WHERE id = ? AND NOT banned");
        Ok(query.bind(id.as_str()).fetch_optional(&self.0).await?)
    }

    fn id(user: &User) -> String {
        user.id.to_string()
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        &user.stamp
    }
}

impl Db {
    pub async fn open(file: &str) -> sqlx::Result<Self> {
        let pool = SqlitePool::connect(&format!("sqlite:{file}?mode=rwc")).await?;
        sqlx::raw_sql("PRAGMA journal_mode = WAL")
            .execute(&pool)
            .await?;

        for table in [TABLE, attempts::TABLE, invitations::TABLES] {
            sqlx::raw_sql(table).execute(&pool).await?;
        }
        Ok(Self(pool))
    }

    /// Finds only users who have finished signing up.
    pub async fn by_email(&self, email: &str) -> sqlx::Result<Option<User>> {
        let sql = "SELECT * FROM users WHERE email = ? AND password_hash NOTNULL AND NOT banned";
        sqlx::query_as(sql)
            .bind(email)
            .fetch_optional(&self.0)
            .await
    }

    /// Returns the changed user, or `None` if the password or the address has changed since `user`
    /// was loaded. So a slow request cannot undo a reset.
    pub async fn set_password(&self, user: &User, hash: &str) -> sqlx::Result<Option<User>> {
        // Guesses at the old password no longer count, and nor do the links that now end.
        let sql = "DELETE FROM attempts WHERE email = ? AND kind IN ('password', 'reset', 'magic')";
        sqlx::query(sql).bind(&user.email).execute(&self.0).await?;

        let query = sqlx::query_as(
            "UPDATE users SET password_hash = ?, stamp = randomblob(16), new_email = NULL
             WHERE id = ? AND stamp = ? AND email = ? RETURNING *",
        )
        .bind(hash)
        .bind(user.id)
        .bind(&user.stamp)
        .bind(&user.email);

        // Not `fetch_optional`: SQLite commits only after the last row.
        Ok(query.fetch_all(&self.0).await?.pop())
    }
}

impl FromRow<'_, SqliteRow> for User {
    fn from_row(row: &SqliteRow) -> sqlx::Result<Self> {
        Ok(Self {
            id: row.try_get("id")?,
            email: row.try_get("email")?,
            new_email: row.try_get("new_email")?,
            password_hash: row.try_get("password_hash")?,
            stamp: row.try_get("stamp")?,
        })
    }
}
