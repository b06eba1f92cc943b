//! The account's pages: listing, adding and removing passkeys.

use std::time::Duration;

use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::routing::{get, post};
use maud::{Html, html};
use session_tower::{
    BoxError, Current, FlashLevel, Key, Problem, SessionError, SignedIn, require_sign_in,
};
use webauthn_rs::prelude::PasskeyRegistration;

use super::app::{FACTOR, Failure, NextPage, Routes, Shared};
use super::challenge::{self, Answer, Challenge, Challenges};
use super::db::{self, MAX_PASSKEYS, SavedPasskey, User};
use super::pages::{Reply, name_field, show};
use super::registration::{self, Credential, NameForm, Options};

/// For this long after a passkey was used, the cookie alone can add or remove one, even if stolen.
const TO_CHANGE: Duration = Duration::from_mins(5);

/// Shorter, so that users confirm before they type, and not after.
const TO_OPEN: Duration = Duration::from_mins(3);

/// Each has the name of the new passkey.
const ADDITIONS: Challenges<(PasskeyRegistration, String)> = Key::new("new-passkeys");

pub fn routes() -> Routes {
    Routes::new()
        .route("/", get(home))
        .route("/passkeys", get(list).post(add))
        .route("/passkeys/challenge", post(begin_to_add))
        .route("/passkeys/{id}/remove", post(remove))
        .route_layer(require_sign_in("/sign-in"))
}

async fn home(session: SignedIn) -> Reply {
    let body = html! {
        ul { li { a href="/passkeys" { "Your passkeys" } } }
        form method="post" action="/sign-out" { button { "Sign out" } }
    };
    show(&session, "Your account", body).await
}

/// A sensitive page: `require_sign_in` sends the user to confirm, and back.
async fn list(session: SignedIn, Current(user): Current<User>, app: Shared) -> Reply {
    session.require_factor(FACTOR, TO_OPEN)?;

    let passkeys = app.db.passkeys(&user).await?;
    let is_only = passkeys.len() == 1;
    let body = html! {
        ul { @for saved in &passkeys { li { (describe(saved, is_only)) } } }
        @if is_only {
            p { "If you lose your only passkey, you lose this account. Add a second one." }
        } @else {
            p { "Removing a passkey signs you out on all other devices." }
        }

        h2 { "Add a passkey" }
        form action="/passkeys" data-passkey="create" {
            (name_field("Its name, such as “Work phone”", "off"))
            button { "Add a passkey" }
        }
    };
    show(&session, "Your passkeys", body).await
}

fn describe(saved: &SavedPasskey, is_only: bool) -> Html {
    html! {
        div {
            (saved.name)
            small {
                @match &saved.last_used {
                    Some(time) => { "Last used " time datetime=(time) { (time) } }
                    None => "Not used yet",
                }
            }
        }
        @if !is_only {
            form action={ "/passkeys/" (saved.id) "/remove" } data-passkey="remove"
                data-confirm={ "Remove the passkey “" (saved.name) "”? You cannot undo this." } {
                button aria-label={ "Remove " (saved.name) } { "Remove" }
            }
        }
    }
}

async fn begin_to_add(
    session: SignedIn,
    Current(user): Current<User>,
    app: Shared,
    Json(form): Json<NameForm>,
) -> Result<Json<Challenge<Options>>, Failure> {
    session.require_factor(FACTOR, TO_CHANGE)?;
    let name = form.name()?;

    // Refuse now, before the device has stored a passkey in vain.
    if app.db.passkeys(&user).await?.len() >= usize::from(MAX_PASSKEYS) {
        let text = "You have too many passkeys. Remove one first.";
        return Err(Failure::Refused(StatusCode::CONFLICT, text));
    }

    let (options, state) = registration::begin(&app, &user).await?;
    challenge::issue(&session, ADDITIONS, (state, name), options).await
}

/// Requires no factor itself: its challenge proves that `begin_to_add` has.
async fn add(
    session: SignedIn,
    Current(user): Current<User>,
    app: Shared,
    Json(answer): Json<Answer<Credential>>,
) -> NextPage {
    let (state, name) = challenge::spend(&session, ADDITIONS, answer.id).await?;
    let passkey = registration::verify(&app, &state, &answer.credential)?;

    if !db::add_passkey(&app.db.0, &user, &name, &passkey).await? {
        return Err(Failure::wrong_passkey(
            "the passkey is already registered, or the account has changed",
        ));
    }

    // If you have the user's address, tell them by mail here.
    session
        .flash_as(FlashLevel::Success, "The passkey has been added.")
        .await?;
    Ok(Json("/passkeys".into()))
}

async fn remove(
    session: SignedIn,
    Current(user): Current<User>,
    app: Shared,
    Path(id): Path<i64>,
) -> NextPage {
    session.require_factor(FACTOR, TO_CHANGE)?;

    let passkeys = app.db.passkeys(&user).await?;
    if !passkeys.iter().any(|saved| saved.id == id) {
        let text = "This passkey was already removed. Reload the page.";
        return Err(Failure::Refused(StatusCode::NOT_FOUND, text));
    }
    if passkeys.len() == 1 {
        let text = "You cannot remove your only passkey. Add another one first.";
        return Err(Failure::Refused(StatusCode::CONFLICT, text));
    }

    // The passkey may be lost or stolen. As after a new password, only this session goes on.
    let save = async {
        let changed = app.db.remove_passkey(&user, id).await?;
        changed.ok_or(BoxError::from(Problem::ENDED))
    };
    match session.change_password(save).await {
        // The other removal ends this session. That is no outage of the database.
        Err(SessionError::Users(error)) if error.is::<Problem>() => {
            return Err(Problem::ENDED.into());
        }
        changed => changed?,
    }

    let message = "The passkey was removed, and your other devices were signed out.";
    session.flash_as(FlashLevel::Success, message).await?;
    Ok(Json("/passkeys".into()))
}
