//! The recipe of `docs/change-email.md`.

use super::{Db, User, mail};

use std::time::Duration;

use axum::extract::{Path, State};
use axum::response::Redirect;
use axum::routing::get;
use axum::{Form, Router};
use maud::{Markup, html};
use session_tower::{
    Current, Error, InPerson, LinkPurpose, Problem, RecentlySignedIn, Site, require_sign_in,
};

const HOUR: Duration = Duration::from_secs(60 * 60);
const CHANGE: LinkPurpose<User> = LinkPurpose::new("change-email", HOUR, |user| {
    user.new_email.as_deref().unwrap_or_default()
});

pub(crate) fn routes() -> Router<Db> {
    Router::new()
        .route("/email", get(request_form).post(request))
        .route("/email/{token}", get(confirm_form).post(confirm))
        .route_layer(require_sign_in("/sign-in"))
}

async fn request_form(_: RecentlySignedIn<120>) -> Markup {
    html! { form method="post" { input name="email" type="email" required; button { "Change" } } }
}

#[derive(serde::Deserialize)]
struct Address {
    email: String,
}

async fn request(
    session: RecentlySignedIn<300>,
    Current(mut user): Current<User>,
    State(db): State<Db>,
    Form(form): Form<Address>,
) -> Result<Redirect, Error> {
    let email = form.email.trim();
    if !email.contains('@') {
        return Ok(Redirect::to("/email"));
    }

    sqlx::query("UPDATE users SET new_email = ? WHERE id = ?")
        .bind(email)
        .bind(user.id)
        .execute(&db.0)
        .await?;
    user.new_email = Some(email.to_owned());

    let token = session.sessions().issue_link(CHANGE, &user).await?;
    let notice = "Somebody asked to change your address. Not you? Reset your password now.";
    mail(&user.email, notice);
    mail(email, &Site::from_env()?.url(&format!("/email/{token}")));

    session.flash("Open the link that we have sent.").await?;
    Ok(Redirect::to("/"))
}

/// Whoever has the link may be an intruder who has been signed out since.
async fn check_own_link(session: &InPerson, token: &str) -> Result<User, Error> {
    let user = session.check_link(CHANGE, token).await?;
    if session.subject().as_str() != user.id.to_string() {
        return Err(Problem::INVALID_LINK.into());
    }
    Ok(user)
}

async fn confirm_form(session: InPerson, token: Path<String>) -> Result<Markup, Error> {
    let user = check_own_link(&session, &token).await?;
    let email = user.new_email.unwrap_or_default();
    Ok(html! { form method="post" { button { "Change my address to " (email) } } })
}

async fn confirm(
    session: InPerson,
    State(db): State<Db>,
    token: Path<String>,
) -> Result<Redirect, Error> {
    check_own_link(&session, &token).await?;
    let user = session.spend_link(CHANGE, &token).await?;

    // By now, the row may have another new address, or another account may have taken this one.
    let update = sqlx::query(
        "UPDATE OR IGNORE users SET email = new_email, new_email = NULL
         WHERE id = ? AND new_email = ? AND hash = ?",
    );
    let update = update.bind(user.id).bind(&user.new_email).bind(&user.hash);
    if update.execute(&db.0).await?.rows_affected() == 0 {
        return Err(Problem::INVALID_LINK.into());
    }

    mail(
        &user.email,
        "Your address was changed. Not you? Contact us.",
    );
    Ok(Redirect::to("/"))
}
