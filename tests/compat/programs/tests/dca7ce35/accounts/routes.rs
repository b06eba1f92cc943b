//! All that concerns sessions: the users, the routes and their handlers.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Form, Router};
use maud::Markup;
use serde::Deserialize;
use session_tower::{
    BoxError, Current, Error, FlashLevel, LinkPurpose, Problem, SameOrigin, Session, SessionId,
    SessionLayer, Sessions, SignInQuery, Subject, Users, require_sign_in,
};

use super::attempts::Attempts;
use super::db::{Db, User};
use super::{pages, passwords};

const HOUR: Duration = Duration::from_secs(60 * 60);
const RESET: LinkPurpose<User> = LinkPurpose::new("reset", HOUR, |user| &user.email);

const TOO_SHORT: &str = "Choose a password of at least 8 characters.";

type Reply = Result<Response, Error>;
type Shared = State<Arc<Site>>;
/// Takes an address and a text.
type SendMail = Box<dyn Fn(&str, &str) + Send + Sync>;

pub struct Site {
    /// The beginning of links. Never take it from `Host`, which the client chooses.
    pub origin: String,
    pub db: Db,
    pub attempts: Attempts,
    pub send_mail: SendMail,
}

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok(self.by_id(id.parse()?).await?)
    }

    fn id(user: &User) -> String {
        user.id.to_string()
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        &user.stamp
    }
}

pub fn app(sessions: Sessions, site: Arc<Site>) -> Router {
    let empty = |form: fn(&str) -> Markup| get(move |session| page(session, form("")));
    Router::new()
        .route("/", get(home))
        .route("/devices/{id}", post(sign_out_device))
        .route_layer(require_sign_in("/sign-in"))
        .route("/sign-up", empty(pages::sign_up).post(sign_up))
        .route("/sign-in", empty(pages::sign_in).post(sign_in))
        .route("/sign-out", post(sign_out))
        .route("/forgot", empty(pages::forgot).post(forgot))
        .route("/reset/{token}", get(reset_form).post(reset))
        .layer(SessionLayer::new(sessions).with_same_origin(SameOrigin::for_browsers()))
        .with_state(site)
}

#[derive(Deserialize)]
struct Login {
    email: String,
    password: String,
    remember: Option<String>,
}

async fn sign_up(session: Session, site: Shared, Form(form): Form<Login>) -> Reply {
    let again = pages::sign_up(&form.email);
    if !may_try(&session, &site, "sign-up", &form.email) {
        return too_many_attempts(session, again).await;
    }
    if !form.email.contains('@') || form.email.len() > 254 {
        return refuse(session, "Enter an email address.", again).await;
    }
    if !passwords::is_long_enough(&form.password) {
        return refuse(session, TOO_SHORT, again).await;
    }
    let hash = passwords::hash(form.password).await?;
    let Some(user) = site.db.create(&form.email, &hash).await? else {
        return refuse(session, "This address already has an account.", again).await;
    };
    session.sign_in_as(&user).factor("pwd").await?;
    succeed(session, "Welcome!", "/").await
}

async fn sign_in(
    session: Session,
    site: Shared,
    query: SignInQuery,
    Form(form): Form<Login>,
) -> Reply {
    let again = pages::sign_in(&form.email);
    if !may_try(&session, &site, "sign-in", &form.email) {
        return too_many_attempts(session, again).await;
    }
    let Some(user) = site.db.verify(&form.email, form.password).await? else {
        return refuse(session, "Wrong email or password.", again).await;
    };
    let sign_in = session.sign_in_as(&user).factor("pwd");
    sign_in.remember_if(form.remember.is_some()).await?;
    Ok(Redirect::to(&query.return_to).into_response())
}

async fn sign_out(session: Session) -> Reply {
    session.sign_out().await?;
    succeed(session, "You are signed out.", "/sign-in").await
}

#[derive(Deserialize)]
struct Address {
    email: String,
}

async fn forgot(session: Session, site: Shared, Form(form): Form<Address>) -> Reply {
    if !may_try(&session, &site, "forgot", &form.email) {
        return too_many_attempts(session, pages::forgot(&form.email)).await;
    }
    // On a task of its own, so that the response takes as long for an unknown address.
    let sessions = session.sessions().clone();
    tokio::spawn(async move {
        if let Err(error) = mail_link(&sessions, &site, &form.email).await {
            eprintln!("a link was not sent: {error:?}");
        }
    });
    let message = "If this address has an account, a link is on its way.";
    succeed(session, message, "/sign-in").await
}

async fn mail_link(sessions: &Sessions, site: &Site, email: &str) -> Result<(), BoxError> {
    if let Some(user) = site.db.by_email(email).await? {
        let token = sessions.issue_link(RESET, &user).await?;
        let text = format!("Choose a new password at {}/reset/{token}", site.origin);
        (site.send_mail)(&user.email, &text);
    }
    Ok(())
}

async fn reset_form(session: Session, token: Path<String>) -> Reply {
    session.check_link(RESET, &token).await?;
    page(session, pages::reset()).await
}

#[derive(Deserialize)]
struct NewPassword {
    password: String,
}

async fn reset(
    session: Session,
    site: Shared,
    token: Path<String>,
    Form(form): Form<NewPassword>,
) -> Reply {
    // First, so that a password which is too short does not cost the link.
    if !passwords::is_long_enough(&form.password) {
        return refuse(session, TOO_SHORT, pages::reset()).await;
    }
    let user = session.spend_link(RESET, &token).await?;
    let hash = passwords::hash(form.password).await?;
    if !site.db.set_password(&user, &hash).await? {
        return Err(Problem::INVALID_LINK.into());
    }
    session.sessions().sign_out(user.id).await?;
    succeed(session, "Sign in with your new password.", "/sign-in").await
}

async fn home(session: Session, Current(user): Current<User>) -> Reply {
    let devices = session.devices().await?;
    page(session, pages::home(&user.email, &devices)).await
}

async fn sign_out_device(session: Session, Path(id): Path<SessionId>) -> Reply {
    session.sign_out_device(id).await?;
    succeed(session, "The device is signed out.", "/").await
}

fn may_try(session: &Session, site: &Site, form: &str, email: &str) -> bool {
    let client = session.sessions().client().address;
    site.attempts.allows(form, email, client)
}

/// Every page shows the messages that are waiting.
async fn page(session: Session, body: Markup) -> Reply {
    Ok(pages::layout(&session.flash_messages().await?, &body).into_response())
}

async fn succeed(session: Session, message: &str, next: &str) -> Reply {
    session.flash_as(FlashLevel::Success, message).await?;
    Ok(Redirect::to(next).into_response())
}

async fn refuse(session: Session, message: &str, form: Markup) -> Reply {
    session.flash_as(FlashLevel::Error, message).await?;
    page(session, form).await
}

async fn too_many_attempts(session: Session, form: Markup) -> Reply {
    let page = refuse(session, "Too many attempts. Try again later.", form).await?;
    Ok((StatusCode::TOO_MANY_REQUESTS, page).into_response())
}
