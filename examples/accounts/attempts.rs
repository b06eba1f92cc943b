//! Rate limits. They are counted in the database, so they hold across servers and restarts.

use std::net::IpAddr;

use session_tower::SessionHandle;
use sqlx::{Any, AnyConnection, Connection, Transaction};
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
        let mut connection = db.0.acquire().await?;
        sqlx::query("DELETE FROM attempts WHERE at < unixepoch() - 600")
            .execute(&mut *connection)
            .await?;

        // A flood is refused by the first check, and so does not queue for the lock.
        if self.has_room(&mut connection, email, &client).await? {
            let mut transaction = lock(&mut connection, email, &client).await?;
            if self.has_room(&mut transaction, email, &client).await? {
                sqlx::query("INSERT INTO attempts (kind, email, client) VALUES ($1, $2, $3)")
                    .bind(self.kind)
                    .bind(email)
                    .bind(&client)
                    .execute(&mut *transaction)
                    .await?;
                transaction.commit().await?;
                return Ok(true);
            }
            transaction.rollback().await?;
        }

        // A refused attempt is only logged. If it counted, one client could use up `per_email`.
        let address = session.sessions().client().address.map(display);
        tracing::warn!(
            kind = self.kind,
            email,
            client = address,
            "too many attempts"
        );
        Ok(false)
    }

    async fn has_room(
        &self,
        connection: &mut AnyConnection,
        email: &str,
        client: &str,
    ) -> sqlx::Result<bool> {
        let (by_pair, by_email, by_client): (i64, i64, i64) = sqlx::query_as(
            "SELECT count(*) FILTER (WHERE email = $1 AND client = $2),
                    count(*) FILTER (WHERE email = $1),
                    count(*) FILTER (WHERE client = $2)
             FROM attempts WHERE (email = $1 OR client = $2) AND kind = $3",
        )
        .bind(email)
        .bind(client)
        .bind(self.kind)
        .fetch_one(connection)
        .await?;

        Ok(by_pair < self.per_pair && by_email < self.per_email && by_client < self.per_client)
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

/// Begins a transaction for which other attempts at this address, or by this client, wait.
async fn lock<'c>(
    connection: &'c mut AnyConnection,
    email: &str,
    client: &str,
) -> sqlx::Result<Transaction<'c, Any>> {
    if connection.backend_name() == "SQLite" {
        return connection.begin_with("BEGIN IMMEDIATE").await;
    }

    // Always in this order, so that two attempts cannot wait for each other.
    let mut transaction = connection.begin().await?;
    for (kind, key) in [("email", email), ("client", client)] {
        sqlx::query("SELECT 1 FROM pg_advisory_xact_lock(hashtext($1), hashtext($2))")
            .bind(kind)
            .bind(key)
            .execute(&mut *transaction)
            .await?;
    }
    Ok(transaction)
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
