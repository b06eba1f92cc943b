//! Signing up with a passkey. The account exists only once it has one.

use axum::Json;
use axum::http::StatusCode;
use axum::routing::{get, post};
use maud::html;
use session_tower::{Key, Session, SignInQuery};
use webauthn_rs::prelude::{PasskeyRegistration, Uuid};

use super::app::{FACTOR, Failure, NextPage, Routes, Shared};
use super::challenge::{self, Answer, Challenge, Challenges};
use super::db::User;
use super::pages::{Reply, name_field, show};
use super::registration::{self, Credential, NameForm, Options};

const SIGN_UPS: Challenges<(PasskeyRegistration, User)> = Key::new("sign-ups");

const TAKEN: Failure = Failure::Refused(
    StatusCode::CONFLICT,
    "This name is taken. Choose another, or sign in if it is yours.",
);

pub fn routes() -> Routes {
    Routes::new()
        .route("/sign-up", get(page).post(finish))
        .route("/sign-up/challenge", post(begin))
}

async fn page(session: Session, query: SignInQuery) -> Reply {
    let body = html! {
        form action="/sign-up" data-passkey="create" {
            (name_field("Choose a name", "username"))
            button { "Sign up with a passkey" }
        }
        p.links { a href={ "/sign-in" (query) } { "Sign in" } }
    };
    show(&session, "Sign up", body).await
}

async fn begin(
    session: Session,
    app: Shared,
    Json(form): Json<NameForm>,
) -> Result<Json<Challenge<Options>>, Failure> {
    let user = User {
        id: Uuid::new_v4(),
        name: form.name()?,
        stamp: Uuid::new_v4().to_string(),
    };

    // Refuse now, before the device has stored a passkey in vain.
    if app.db.is_taken(&user.name).await? {
        return Err(TAKEN);
    }

    let (options, state) = registration::begin(&app, &user).await?;
    challenge::issue(&session, SIGN_UPS, (state, user), options).await
}

async fn finish(
    session: Session,
    app: Shared,
    query: SignInQuery,
    Json(answer): Json<Answer<Credential>>,
) -> NextPage {
    let (state, user) = challenge::spend(&session, SIGN_UPS, answer.id).await?;
    let passkey = registration::verify(&app, &state, &answer.credential)?;

    let device = session.sessions().client().device();
    if !app.db.create(&user, &device, &passkey).await? {
        return Err(TAKEN);
    }

    session.sign_in_as(&user).factor(FACTOR).await?;
    Ok(Json(query.return_to.clone()))
}
