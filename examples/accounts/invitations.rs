//! Inviting somebody to a team, whether or not they have an account. Each user hosts one team.

use axum::Form;
use axum::extract::Path;
use axum::routing::{get, post};
use maud::{Markup, html};
use session_tower::{Current, Session, require_sign_in};

use super::app::{Routes, Shared, in_background};
use super::attempts::Limit;
use super::db::{Db, User};
use super::mail::{Address, is_address};
use super::pages::{self, Reply, post_button, refuse, show, succeed, too_many};
use super::sign_up::welcome_link;

/// An invitation names an address until it is accepted, and a user from then on.
pub const TABLE: &str = "
    CREATE TABLE IF NOT EXISTS invitations (
        id INTEGER PRIMARY KEY AUTOINCREMENT,
        host INTEGER NOT NULL REFERENCES users ON DELETE CASCADE,
        email TEXT NOT NULL,
        member INTEGER REFERENCES users ON DELETE CASCADE,
        expires_at INTEGER NOT NULL DEFAULT (unixepoch('now', '+7 days')),
        UNIQUE (email, host))";

const MAILS: Limit = Limit::mails("invitation");

pub fn routes() -> Routes {
    Routes::new()
        .route("/team", get(page).post(invite))
        .route("/team/{id}/accept", post(accept))
        .route("/team/{id}/remove", post(remove))
        .route_layer(require_sign_in("/sign-in"))
}

async fn invite(
    session: Session,
    Current(host): Current<User>,
    app: Shared,
    Form(Address { email }): Form<Address>,
) -> Reply {
    if !is_address(&email) {
        return refuse(&session, "Enter an email address.", form(&email)).await;
    }
    if !MAILS.allows(&app.db, &session, &email).await? {
        return too_many(&session, form(&email)).await;
    }

    let upsert = sqlx::query(
        "INSERT INTO invitations (host, email) VALUES (?, ?)
         ON CONFLICT (email, host) DO UPDATE SET expires_at = excluded.expires_at",
    );
    upsert.bind(host.id).bind(&email).execute(&app.db.0).await?;

    // Somebody who has an account gets no token: they sign in as usual.
    let sessions = session.sessions().clone();
    in_background(async move {
        let team = app.site.url("/team");
        let mut text = format!("{} invites you. Accept at {team}", host.email);
        if let Some(link) = welcome_link(&app, &sessions, &email).await? {
            text += &format!("\nIf you have no account yet, begin at {link}?return_to=/team");
        }

        app.mail(&email, "You are invited", &text);
        Ok(())
    });
    succeed(&session, "The invitation is on its way.", "/team").await
}

/// Comparing addresses is safe only because every user has confirmed theirs.
async fn accept(
    session: Session,
    Current(user): Current<User>,
    app: Shared,
    Path(id): Path<i64>,
) -> Reply {
    let update = sqlx::query(
        "UPDATE invitations SET member = $1
         WHERE id = $2 AND email = $3 AND expires_at > unixepoch() AND coalesce(member, $1) = $1",
    );
    let update = update.bind(user.id).bind(id).bind(&user.email);
    if update.execute(&app.db.0).await?.rows_affected() == 0 {
        let reason = "This invitation has expired, or was withdrawn.";
        return refuse(&session, reason, html! {}).await;
    }

    succeed(&session, "You have joined the team.", "/team").await
}

/// Withdraws an invitation, or removes a member.
async fn remove(
    session: Session,
    Current(host): Current<User>,
    app: Shared,
    Path(id): Path<i64>,
) -> Reply {
    let delete = sqlx::query("DELETE FROM invitations WHERE id = ? AND host = ?");
    delete.bind(id).bind(host.id).execute(&app.db.0).await?;
    succeed(&session, "Removed.", "/team").await
}

async fn page(session: Session, Current(user): Current<User>, app: Shared) -> Reply {
    sqlx::query("DELETE FROM invitations WHERE member IS NULL AND expires_at <= unixepoch()")
        .execute(&app.db.0)
        .await?;

    let body = html! {
        h1 { "Teams" }
        @for (id, host, is_accepted) in received(&app.db, &user).await? {
            @if is_accepted {
                p { "You are in the team of " (host) "." }
            } @else {
                (post_button(&format!("/team/{id}/accept"), &format!("Join {host}")))
            }
        }

        h2 { "Your team" }
        @for (id, guest, is_accepted) in sent(&app.db, &user).await? {
            p { (guest) @if !is_accepted { " (invited)" } }
            (post_button(&format!("/team/{id}/remove"), "Remove"))
        }
        (form(""))
    };
    show(&session, body).await
}

/// An invitation's id, the other person's address, and whether it is accepted.
type Listed = (i64, String, bool);

async fn received(db: &Db, user: &User) -> sqlx::Result<Vec<Listed>> {
    let query = sqlx::query_as(
        "SELECT invitations.id, users.email, member NOTNULL
         FROM invitations JOIN users ON users.id = host
         WHERE member = ? OR (member IS NULL AND invitations.email = ?)",
    );
    query.bind(user.id).bind(&user.email).fetch_all(&db.0).await
}

async fn sent(db: &Db, host: &User) -> sqlx::Result<Vec<Listed>> {
    let query = sqlx::query_as("SELECT id, email, member NOTNULL FROM invitations WHERE host = ?");
    query.bind(host.id).fetch_all(&db.0).await
}

fn form(email: &str) -> Markup {
    html! { form #invite method="post" { (pages::email_field(email)) button { "Invite" } } }
}
