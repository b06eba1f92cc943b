//! Changing the password. This browser stays signed in, and the user's other sessions end.

use axum::routing::get;
use axum::{Form, Router};
use session_tower::RecentlySignedIn;

use super::auth::{Me, Recent, page};
use super::db::{Data, Db};
use super::pages::{self, Password, Reply, go};

/// Asks for a more recent proof than `change`, so that users confirm before they type.
async fn change_form(session: RecentlySignedIn<300>) -> Reply {
    page(&session, pages::password()).await
}

async fn change(session: Recent, user: Me, db: Data, Form(form): Form<Password>) -> Reply {
    if form.password.chars().count() < 8 {
        session.flash("Use at least 8 characters.").await?;
        return go("/password");
    }

    let change = db.set_password(&user, form.password);
    session.change_password(change).await?;

    session.flash("Your password has been changed.").await?;
    go("/")
}

pub fn routes() -> Router<Db> {
    Router::new().route("/password", get(change_form).post(change))
}
