//! Changing the password of the signed-in user.

use axum::Form;
use axum::routing::get;
use maud::{Markup, html};
use session_tower::{BoxError, Current, InPerson, require_sign_in};

use super::app::{Routes, Shared};
use super::attempts::Limit;
use super::db::User;
use super::pages::{self, Reply, refuse, show, succeed, too_many};
use super::passwords::{self, Guess, NewPassword, check_current};

pub fn routes() -> Routes {
    Routes::new()
        .route("/password", get(page).post(change))
        .route_layer(require_sign_in("/sign-in"))
}

async fn page(session: InPerson) -> Reply {
    show(&session, form()).await
}

#[derive(serde::Deserialize)]
struct Change {
    current: String,
    #[serde(flatten)]
    new: NewPassword,
}

async fn change(
    session: InPerson,
    Current(user): Current<User>,
    app: Shared,
    Form(Change { current, new }): Form<Change>,
) -> Reply {
    if let Err(reason) = app.policy.check(&new) {
        return refuse(&session, &reason, form()).await;
    }
    match check_current(&app.db, &session, &user, current).await? {
        Guess::Right => {}
        Guess::Wrong => return refuse(&session, "Wrong password.", form()).await,
        Guess::TooMany => return too_many(&session, form()).await,
    }

    let limit = Limit::PASSWORD_CHANGES;
    if !limit.allows(&app.db, &session, &user.email).await? {
        return too_many(&session, form()).await;
    }

    let hash = passwords::hash(new.password).await?;
    let save = async {
        let saved = app.db.set_password(&user, &hash).await?;
        let user = saved.ok_or("the account has changed meanwhile")?;

        let advice = "Not you? Reset your password now.";
        app.mail(&user.email, "Your password was changed", advice);
        Ok::<_, BoxError>(user)
    };

    session.change_password(save).await?;
    succeed(&session, "Your password is changed.", "/").await
}

fn form() -> Markup {
    html! {
        h1 { "Change your password" }
        form method="post" {
            (pages::current_password_field())
            (pages::new_password_fields())
            button { "Save" }
        }
    }
}
