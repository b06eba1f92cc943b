//! Rate limits. They are counted in the database, so they hold across servers and restarts.

use std::net::IpAddr;

use session_tower::SessionHandle;
use tracing::field::display;

use super::db::Db;

/// The attempts that are allowed in ten minutes.
pub struct Limit {
    kind: &'static str,
    /// By one client at one address. Below `per_email`, so one client cannot lock the owner out.
    per_pair: i64,
    per_email: i64,
    per_client: i64,
}

impl Limit {
    pub const WRONG_PASSWORDS: Self = Self {
        kind: "password",
        per_pair: 10,
        per_email: 30,
        per_client: 100,
    };

    /// Each change ends the reset links, so a thief could otherwise keep the owner out.
    pub const PASSWORD_CHANGES: Self = Self {
        kind: "password-change",
        per_pair: 2,
        per_email: 2,
        per_client: 100,
    };

    /// The limit of a form that sends mail.
    pub const fn mails(form: &'static str) -> Self {
        Self {
            kind: form,
            per_pair: 3,
            per_email: 6,
            per_client: 30,
        }
    }

    /// Counts an attempt, whether or not the account exists.
    pub async fn allows(
        &self,
        db: &Db,
        session: &SessionHandle,
        email: &str,
    ) -> sqlx::Result<bool> {
        let client = client_of(session);
        sqlx::query("DELETE FROM attempts WHERE at < unixepoch() - 600")
            .execute(&db.0)
            .await?;

        // Commit before counting, so that simultaneous attempts see each other. That rules out a
        // transaction, and `fetch_one`: SQLite commits only after the last row.
        let sql = "INSERT INTO attempts (kind, email, client) VALUES ($1, $2, $3) RETURNING id";
        let attempt: Option<i64> = sqlx::query_scalar(sql)
            .bind(self.kind)
            .bind(email)
            .bind(&client)
            .fetch_all(&db.0)
            .await?
            .pop();

        let (by_pair, by_email, by_client): (i64, i64, i64) = sqlx::query_as(
            "SELECT count(*) FILTER (WHERE email = $1 AND client = $2),
                    count(*) FILTER (WHERE email = $1),
                    count(*) FILTER (WHERE client = $2)
             FROM attempts WHERE (email = $1 OR client = $2) AND kind = $3",
        )
        .bind(email)
        .bind(&client)
        .bind(self.kind)
        .fetch_one(&db.0)
        .await?;
        if by_pair <= self.per_pair && by_email <= self.per_email && by_client <= self.per_client {
            return Ok(true);
        }

        let address = session.sessions().client().address.map(display);
        tracing::warn!(
            kind = self.kind,
            email,
            client = address,
            "too many attempts"
        );

        // A refused attempt does not count, or one client could use up `per_email`.
        sqlx::query("DELETE FROM attempts WHERE id = $1")
            .bind(attempt)
            .execute(&db.0)
            .await?;
        Ok(false)
    }

    /// Forgets this client's attempts at an address, once it has given the right password.
    pub async fn clear(&self, db: &Db, session: &SessionHandle, email: &str) -> sqlx::Result<()> {
        sqlx::query("DELETE FROM attempts WHERE kind = $1 AND email = $2 AND client = $3")
            .bind(self.kind)
            .bind(email)
            .bind(client_of(session))
            .execute(&db.0)
            .await?;
        Ok(())
    }
}

pub fn log_wrong_password(session: &SessionHandle, email: &str) {
    let client = session.sessions().client().address.map(display);
    tracing::warn!(email, client, "wrong password");
}

fn client_of(session: &SessionHandle) -> String {
    match session.sessions().client().address {
        Some(IpAddr::V4(address)) => address.to_string(),
        // One subscriber has a whole /64 network.
        Some(IpAddr::V6(address)) => format!("{:x}", address.to_bits() >> 64),
        None => String::new(),
    }
}
