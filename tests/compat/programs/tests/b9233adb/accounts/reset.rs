//! Resetting a forgotten password.

use std::time::Duration;

use axum::Form;
use axum::extract::Path;
use axum::routing::get;
use maud::{Markup, html};
use session_tower::{LinkPurpose, Problem, Session};

use super::app::{Routes, Shared, in_background};
use super::attempts::Limit;
use super::db::User;
use super::mail::{Address, is_address};
use super::pages::{self, Reply, refuse, show, succeed, too_many};
use super::passwords::{self, NewPassword};

const LIFETIME: Duration = Duration::from_secs(30 * 60);
pub const RESET: LinkPurpose<User> = LinkPurpose::new("reset", LIFETIME, |user| &user.email);
const MAILS: Limit = Limit::mails("reset");

pub fn routes() -> Routes {
    Routes::new()
        .route("/forgot", get(address_page).post(request))
        .route("/reset/{token}", get(password_page).post(reset))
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
        if let Some(user) = app.db.by_email(&email).await? {
            let token = sessions.issue_link(RESET, &user).await?;
            let link = app.site.url(&format!("/reset/{token}"));
            app.mail(&user.email, "Choose a new password", &link);
        }
        Ok(())
    });

    let message = "If this address has an account, a link is on its way.";
    succeed(&session, message, "/sign-in").await
}

async fn password_page(session: Session, token: Path<String>) -> Reply {
    session.check_link(RESET, &token).await?;
    show(&session, password_form()).await
}

async fn reset(
    session: Session,
    app: Shared,
    token: Path<String>,
    Form(new): Form<NewPassword>,
) -> Reply {
    // Validate first, so that a mistake does not cost the link.
    if let Err(reason) = app.policy.check(&new) {
        return refuse(&session, &reason, password_form()).await;
    }

    // `guards::run_to_completion` keeps a dropped connection from coming between these steps.
    let user = session.spend_link(RESET, &token).await?;
    let hash = passwords::hash(new.password).await?;
    let saved = app.db.set_password(&user, &hash).await?;
    let user = saved.ok_or(Problem::INVALID_LINK)?;

    let advice = "Not you? Secure your mailbox, and reset the password again.";
    app.mail(&user.email, "Your password was reset", advice);

    session.sessions().sign_out(user.id).await?;
    succeed(&session, "Sign in with your new password.", "/sign-in").await
}

fn address_form(email: &str) -> Markup {
    html! {
        h1 { "Reset your password" }
        form method="post" { (pages::email_field(email)) button { "Send me a link" } }
    }
}

fn password_form() -> Markup {
    html! {
        h1 { "Choose a new password" }
        form method="post" { (pages::new_password_fields()) button { "Save" } }
    }
}
