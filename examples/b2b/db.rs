//! Users and organisations in SQLite. Nothing here knows about sessions.

use axum::extract::State;
use serde::Serialize;
use sqlx::sqlite::SqliteRow;
use sqlx::{FromRow, Row, SqlitePool};
use tokio::task::spawn_blocking;

use super::totp;

/// Without `AUTOINCREMENT`, a new user could get the id, and the sessions, of a deleted one.
const TABLES: &str = "
    CREATE TABLE IF NOT EXISTS users (
        id INTEGER PRIMARY KEY AUTOINCREMENT,
        name TEXT NOT NULL UNIQUE COLLATE NOCASE,
        password_hash TEXT NOT NULL,
        is_support INTEGER NOT NULL,
        banned INTEGER NOT NULL DEFAULT 0,
        totp_key BLOB,
        totp_used_step INTEGER NOT NULL DEFAULT 0);
    CREATE TABLE IF NOT EXISTS organisations (id INTEGER PRIMARY KEY, name TEXT NOT NULL);
    CREATE TABLE IF NOT EXISTS members (
        user INTEGER, organisation INTEGER, role TEXT NOT NULL, PRIMARY KEY (user, organisation));
    INSERT OR IGNORE INTO organisations VALUES (1, 'Acme'), (2, 'Smith & Sons'), (3, 'Initech');
    INSERT OR IGNORE INTO members VALUES (1, 1, 'admin'), (1, 2, 'member'), (2, 3, 'admin');";

const USERS: &str = "
    INSERT OR IGNORE INTO users (id, name, password_hash, is_support, totp_key) VALUES
        (1, 'alice', ?1, 0, NULL),
        (2, 'bob', ?1, 0, CAST('12345678901234567890' AS BLOB)),
        (3, 'sam', ?1, 1, NULL)";

#[derive(Clone)]
pub struct User {
    pub id: i64,
    pub name: String,
    pub password_hash: String,
    pub is_support: bool,
    pub totp_key: Option<Vec<u8>>,
}

impl FromRow<'_, SqliteRow> for User {
    fn from_row(row: &SqliteRow) -> sqlx::Result<Self> {
        Ok(Self {
            id: row.try_get("id")?,
            name: row.try_get("name")?,
            password_hash: row.try_get("password_hash")?,
            is_support: row.try_get("is_support")?,
            totp_key: row.try_get("totp_key")?,
        })
    }
}

impl User {
    pub async fn has_password(&self, password: String) -> bool {
        let hash = self.password_hash.clone();
        let verify = move || password_auth::verify_password(password, &hash).is_ok();
        spawn_blocking(verify).await.unwrap_or(false)
    }
}

/// Returns the user, if there is one and this is their password.
pub async fn verify(user: Option<User>, password: String) -> Option<User> {
    let Some(user) = user else {
        // As slow as a verification, so that an unknown name is not refused much sooner.
        hash(password).await;
        return None;
    };
    user.has_password(password).await.then_some(user)
}

async fn hash(password: String) -> String {
    let hashing = spawn_blocking(|| password_auth::generate_hash(password));
    hashing.await.expect("hashing does not panic")
}

/// An organisation, with the role that one user has in it.
#[derive(Serialize)]
pub struct Membership {
    pub id: i64,
    pub name: String,
    pub role: String,
}

#[derive(Clone)]
pub struct Db(pub SqlitePool);

/// The database, as an argument of a handler.
pub type Data = State<Db>;

impl Db {
    /// Opens the file, and creates three users who have this password hash.
    pub async fn open(file: &str, hash: &str) -> sqlx::Result<Self> {
        let pool = SqlitePool::connect(&format!("sqlite:{file}?mode=rwc")).await?;
        sqlx::raw_sql(TABLES).execute(&pool).await?;
        sqlx::query(USERS).bind(hash).execute(&pool).await?;
        Ok(Self(pool))
    }

    /// Like the other searches, this one finds no banned user.
    pub async fn user(&self, id: i64) -> sqlx::Result<Option<User>> {
        let query = sqlx::query_as("SELECT * FROM users WHERE id = ? AND NOT banned");
        query.bind(id).fetch_optional(&self.0).await
    }

    pub async fn named(&self, name: &str) -> sqlx::Result<Option<User>> {
        let query = sqlx::query_as("SELECT * FROM users WHERE name = ? AND NOT banned");
        query.bind(name).fetch_optional(&self.0).await
    }

    /// Finds a user who is not one of the staff.
    pub async fn customer(&self, name: &str) -> sqlx::Result<Option<User>> {
        Ok(self.named(name).await?.filter(|user| !user.is_support))
    }

    /// Fails if the password has changed since `user` was loaded, so it cannot undo a reset.
    pub async fn set_password(&self, user: &User, password: String) -> sqlx::Result<User> {
        let sql =
            "UPDATE users SET password_hash = ? WHERE id = ? AND password_hash = ? RETURNING *";
        let query = sqlx::query_as(sql).bind(hash(password).await).bind(user.id);
        query.bind(&user.password_hash).fetch_one(&self.0).await
    }

    /// Accepts each code once.
    pub async fn accept_code(&self, user: &User, code: &str) -> sqlx::Result<bool> {
        let key = user.totp_key.as_ref();
        let Some(step) = key.and_then(|key| totp::step_of(key, code, totp::now())) else {
            return Ok(false);
        };

        let spend = "UPDATE users SET totp_used_step = ?1 WHERE id = ?2 AND totp_used_step < ?1";
        let spend = sqlx::query(spend).bind(step).bind(user.id);
        Ok(spend.execute(&self.0).await?.rows_affected() == 1)
    }

    pub async fn memberships(&self, user: &User) -> sqlx::Result<Vec<Membership>> {
        let query = "SELECT id, name, role FROM members JOIN organisations ON id = organisation
            WHERE user = ? ORDER BY id";
        let rows = sqlx::query_as(query).bind(user.id).fetch_all(&self.0);
        let membership = |(id, name, role)| Membership { id, name, role };
        Ok(rows.await?.into_iter().map(membership).collect())
    }

    /// The user's membership in this organisation, if there is one.
    pub async fn member(&self, user: &User, id: Option<i64>) -> sqlx::Result<Option<Membership>> {
        let all = self.memberships(user).await?;
        Ok(all.into_iter().find(|membership| Some(membership.id) == id))
    }
}
