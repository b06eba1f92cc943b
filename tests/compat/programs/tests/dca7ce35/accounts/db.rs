//! The table of users, in SQLite. No search finds a banned user.

use session_tower::BoxError;
use sqlx::sqlite::SqliteRow;
use sqlx::{FromRow, Row, SqlitePool};

use super::passwords;

/// Without `AUTOINCREMENT`, a new user could get the id of a deleted one.
const TABLE: &str = "
    CREATE TABLE IF NOT EXISTS users (
        id INTEGER PRIMARY KEY AUTOINCREMENT,
        email TEXT NOT NULL UNIQUE COLLATE NOCASE,
        password_hash TEXT NOT NULL,
        stamp BLOB NOT NULL DEFAULT (randomblob(16)),
        banned INTEGER NOT NULL DEFAULT 0)";

#[derive(Clone)]
pub struct User {
    pub id: i64,
    pub email: String,
    pub password_hash: String,
    /// Changes with the password, but not when its hash is upgraded.
    pub stamp: Vec<u8>,
}

impl FromRow<'_, SqliteRow> for User {
    fn from_row(row: &SqliteRow) -> sqlx::Result<Self> {
        Ok(Self {
            id: row.try_get("id")?,
            email: row.try_get("email")?,
            password_hash: row.try_get("password_hash")?,
            stamp: row.try_get("stamp")?,
        })
    }
}

#[derive(Clone)]
pub struct Db(pub SqlitePool);

impl Db {
    pub async fn open(file: &str) -> sqlx::Result<Self> {
        let pool = SqlitePool::connect(&format!("sqlite:{file}?mode=rwc")).await?;
        sqlx::query(TABLE).execute(&pool).await?;
        Ok(Self(pool))
    }

    pub async fn by_id(&self, id: i64) -> sqlx::Result<Option<User>> {
        let query = sqlx::query_as("SELECT * FROM users WHERE id = ? AND NOT banned");
        query.bind(id).fetch_optional(&self.0).await
    }

    pub async fn by_email(&self, email: &str) -> sqlx::Result<Option<User>> {
        let query = sqlx::query_as("SELECT * FROM users WHERE email = ? AND NOT banned");
        query.bind(email).fetch_optional(&self.0).await
    }

    /// Returns `None` if the address is taken.
    pub async fn create(&self, email: &str, hash: &str) -> sqlx::Result<Option<User>> {
        let sql = "INSERT OR IGNORE INTO users (email, password_hash) VALUES (?, ?) RETURNING *";
        let query = sqlx::query_as(sql).bind(email).bind(hash);
        // SQLite commits only after the last row.
        Ok(query.fetch_all(&self.0).await?.pop())
    }

    /// Returns the user if this is their password, and upgrades a hash with outdated parameters.
    pub async fn verify(&self, email: &str, password: String) -> Result<Option<User>, BoxError> {
        let user = self.by_email(email).await?;
        let hash = user.as_ref().map(|user| user.password_hash.clone());
        let is_right = passwords::verify(password.clone(), hash).await?;
        let user = user.filter(|_| is_right);
        if let Some(user) = &user
            && password_auth::is_hash_obsolete(&user.password_hash)?
        {
            // The condition keeps it from undoing a reset.
            sqlx::query("UPDATE users SET password_hash = ? WHERE id = ? AND stamp = ?")
                .bind(passwords::hash(password).await?)
                .bind(user.id)
                .bind(&user.stamp)
                .execute(&self.0)
                .await?;
        }
        Ok(user)
    }

    /// Returns `false` if the password has changed since `user` was loaded.
    pub async fn set_password(&self, user: &User, hash: &str) -> sqlx::Result<bool> {
        let sql = "UPDATE users SET password_hash = ?, stamp = randomblob(16)
                   WHERE id = ? AND stamp = ?";
        let query = sqlx::query(sql).bind(hash).bind(user.id).bind(&user.stamp);
        Ok(query.execute(&self.0).await?.rows_affected() == 1)
    }
}
