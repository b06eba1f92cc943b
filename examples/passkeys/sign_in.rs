//! Signing in with a passkey, confirming with one, and signing out.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect};
use axum::routing::{get, post};
use maud::html;
use serde::Deserialize;
use session_tower::{Current, FlashLevel, Session, SignInQuery};

use super::app::{FACTOR, Failure, NextPage, Routes, Shared};
use super::assertion::{self, Assertion, Begun};
use super::db::User;
use super::pages::{Reply, show};

pub fn routes() -> Routes {
    Routes::new()
        .route("/sign-in", get(page).post(sign_in))
        .route("/sign-in/challenge", post(begin_sign_in))
        .route("/confirm", post(confirm))
        .route("/confirm/challenge", post(begin_confirmation))
        .route("/sign-out", post(sign_out))
}

async fn page(session: Session, query: SignInQuery) -> Reply {
    if session.subject().await?.is_none() {
        // The browser's autofill needs a field. It can stay empty, as a passkey names its user.
        let body = html! {
            form action="/sign-in" data-passkey="get" {
                label {
                    "Name (optional)"
                    input name="name" autocomplete="username webauthn";
                }
                button { "Sign in with a passkey" }
            }
            p.links { a href={ "/sign-up" (query) } { "Sign up" } }
        };
        return show(&session, "Sign in", body).await;
    }

    if !query.again {
        return Ok(Redirect::to(&query.return_to).into_response());
    }

    let body = html! {
        p { "This page is sensitive, so we ask for your passkey again." }
        form action="/confirm" data-passkey="get" { button { "Confirm with a passkey" } }
    };
    show(&session, "Confirm that it is you", body).await
}

async fn begin_sign_in(session: Session, app: Shared) -> Begun {
    assertion::begin(&session, &app, None).await
}

#[derive(Deserialize)]
struct SignInForm {
    #[serde(default)]
    name: String,
    #[serde(flatten)]
    answer: Assertion,
}

async fn sign_in(
    session: Session,
    app: Shared,
    query: SignInQuery,
    Json(form): Json<SignInForm>,
) -> NextPage {
    let user = assertion::identify(&session, &app, &form.answer).await?;

    // Checked only now: a challenge for a name would show anybody the ids of that user's passkeys.
    let name = form.name.trim();
    if !name.is_empty() && !name.eq_ignore_ascii_case(&user.name) {
        let text = "That passkey is for another name. Pick another one, or leave the name empty.";
        return Err(Failure::Refused(StatusCode::UNPROCESSABLE_ENTITY, text));
    }

    session.sign_in_as(&user).factor(FACTOR).await?;
    Ok(Json(query.return_to.clone()))
}

async fn begin_confirmation(session: Session, Current(user): Current<User>, app: Shared) -> Begun {
    assertion::begin(&session, &app, Some(&user)).await
}

async fn confirm(
    session: Session,
    Current(user): Current<User>,
    app: Shared,
    query: SignInQuery,
    Json(answer): Json<Assertion>,
) -> NextPage {
    assertion::verify(&session, &app, &user, &answer).await?;
    session.confirm(&user, FACTOR).await?;
    Ok(Json(query.return_to.clone()))
}

async fn sign_out(session: Session) -> Reply {
    session.sign_out().await?;
    session
        .flash_as(FlashLevel::Success, "You are signed out.")
        .await?;
    Ok(Redirect::to("/sign-in").into_response())
}
