//! Signing in by a mailed link.

use std::time::Duration;

use axum::Form;
use axum::extract::Path;
use axum::routing::get;
use maud::{Markup, html};
use session_tower::{LinkPurpose, Session};

use super::app::{Routes, Shared, in_background};
use super::attempts::Limit;
use super::db::User;
use super::mail::{Address, is_address};
use super::pages::{self, Reply, refuse, show, succeed, too_many};

const LIFETIME: Duration = Duration::from_secs(10 * 60);
pub const MAGIC: LinkPurpose<User> = LinkPurpose::new("magic", LIFETIME, |user| &user.email);
const MAILS: Limit = Limit::mails("magic");

pub fn routes() -> Routes {
    Routes::new()
        .route("/magic", get(address_page).post(request))
        .route("/magic/{token}", get(link_page).post(sign_in))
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
            let token = sessions.issue_link(MAGIC, &user).await?;
            let link = app.site.url(&format!("/magic/{token}"));
            app.mail(&user.email, "Sign in", &link);
        }
        Ok(())
    });

    let message = "If this address has an account, a link is on its way.";
    succeed(&session, message, "/sign-in").await
}

/// The button names the account, because somebody may have passed on a link to their own.
async fn link_page(session: Session, token: Path<String>) -> Reply {
    let user = session.check_link(MAGIC, &token).await?;
    let form = html! { form method="post" { button { "Sign in as " (user.email) } } };
    show(&session, form).await
}

async fn sign_in(session: Session, token: Path<String>) -> Reply {
    let user = session.spend_link(MAGIC, &token).await?;
    session.sign_in_as(&user).factor("email").await?;
    succeed(&session, "Welcome back!", "/").await
}

fn address_form(email: &str) -> Markup {
    html! {
        h1 { "Sign in by mail" }
        form method="post" { (pages::email_field(email)) button { "Send me a link" } }
    }
}
