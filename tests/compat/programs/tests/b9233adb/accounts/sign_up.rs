//! Signing up: the user confirms their address first, and then chooses a password.

use std::time::Duration;

use axum::Form;
use axum::extract::Path;
use axum::routing::get;
use maud::{Markup, html};
use session_tower::{BoxError, LinkPurpose, Problem, Session, Sessions, SignInQuery};

use super::app::{App, Routes, Shared, in_background};
use super::attempts::Limit;
use super::db::User;
use super::mail::{Address, is_address};
use super::pages::{self, Reply, refuse, show, succeed, too_many};
use super::passwords::{self, NewPassword};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const WELCOME: LinkPurpose<User> = LinkPurpose::new("welcome", DAY, |user| &user.email);
const MAILS: Limit = Limit::mails("sign-up");

pub fn routes() -> Routes {
    Routes::new()
        .route("/sign-up", get(address_page).post(request))
        .route("/welcome/{token}", get(password_page).post(finish))
}

async fn address_page(session: Session) -> Reply {
    show(&session, address_form("")).await
}

async fn request(session: Session, app: Shared, Form(Address { email }): Form<Address>) -> Reply {
    if !is_address(&email) {
        return refuse(&session, "Enter an email address.", address_form(&email)).await;
    }
    if !MAILS.allows(&app.db, &session, &email).await? {
        return too_many(&session, address_form(&email)).await;
    }

    let sessions = session.sessions().clone();
    in_background(async move {
        match welcome_link(&app, &sessions, &email).await? {
            Some(link) => app.mail(&email, "Confirm your address", &link),
            None => app.mail(&email, "You already have an account", &app.site.url("/")),
        }
        Ok(())
    });
    succeed(&session, "Open the link that we have sent.", "/sign-in").await
}

/// Returns a link at which the owner of `email` chooses a password, unless they have an account.
pub async fn welcome_link(
    app: &App,
    sessions: &Sessions,
    email: &str,
) -> Result<Option<String>, BoxError> {
    // Forget the addresses whose links have expired unused.
    sqlx::query("DELETE FROM users WHERE password_hash IS NULL AND welcomed_at < unixepoch() - ?")
        .bind(DAY.as_secs_f64())
        .execute(&app.db.0)
        .await?;

    // A link belongs to a user, so it needs a row. Without a password, nobody can sign in to it.
    let upsert = sqlx::query_as(
        "INSERT INTO users (email) VALUES (?)
         ON CONFLICT (email) DO UPDATE SET welcomed_at = unixepoch() WHERE password_hash IS NULL
         RETURNING *",
    );
    let Some(user) = upsert.bind(email).fetch_all(&app.db.0).await?.pop() else {
        return Ok(None);
    };

    let token = sessions.issue_link(WELCOME, &user).await?;
    Ok(Some(app.site.url(&format!("/welcome/{token}"))))
}

async fn password_page(session: Session, token: Path<String>) -> Reply {
    let user = session.check_link(WELCOME, &token).await?;
    show(&session, password_form(&user)).await
}

async fn finish(
    session: Session,
    app: Shared,
    token: Path<String>,
    query: SignInQuery,
    Form(new): Form<NewPassword>,
) -> Reply {
    // Validate first, so that a mistake does not cost the link.
    let user = session.check_link(WELCOME, &token).await?;
    if let Err(reason) = app.policy.check(&new) {
        return refuse(&session, &reason, password_form(&user)).await;
    }

    let user = session.spend_link(WELCOME, &token).await?;
    let hash = passwords::hash(new.password).await?;
    let saved = app.db.set_password(&user, &hash).await?;
    let user = saved.ok_or(Problem::INVALID_LINK)?;

    session.sign_in_as(&user).factor("pwd").await?;
    succeed(&session, "Welcome!", &query.return_to).await
}

fn address_form(email: &str) -> Markup {
    html! {
        h1 { "Sign up" }
        form method="post" { (pages::email_field(email)) button { "Send me a link" } }
    }
}

fn password_form(user: &User) -> Markup {
    html! {
        h1 { "Choose a password for " (user.email) }
        form method="post" { (pages::new_password_fields()) button { "Create the account" } }
    }
}
