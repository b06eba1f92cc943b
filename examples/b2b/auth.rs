//! All that concerns sessions: the users, the handlers, the routes and the layer.

use axum::extract::{Path, State};
use axum::http::{HeaderName, HeaderValue, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Form, Json, Router};
use maud::Markup;
use serde_json::json;
use session_core::store::SessionStore;
use session_tower::{
    BoxError, Current, Error, Key, Problem, RecentlySignedIn, SameOrigin, Session, SessionId,
    SessionLayer, Sessions, SignInQuery, SignedIn, Subject, Users, require_sign_in,
};
use tower_http::cors::CorsLayer;

use super::db::{Db, User};
use super::pages::{self, Code, Customer, Login, Password};

const ORGANISATION: Key<i64> = Key::new("organisation");

type Reply = Result<Response, Error>;
type Me = Current<User>;
type Data = State<Db>;

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok(self.user(id.parse()?).await?)
    }

    fn id(user: &User) -> String {
        user.id.to_string()
    }

    /// With the role in the stamp, whoever leaves the support stops impersonating at once.
    fn stamp(user: &User) -> impl AsRef<[u8]> {
        format!("{} {}", user.password_hash, user.is_support)
    }
}

#[allow(clippy::result_large_err, reason = "handlers return this type")]
fn go(address: &str) -> Reply {
    Ok(Redirect::to(address).into_response())
}

/// Redirects, and leaves a message for the next page.
async fn tell(session: &SignedIn, address: &str, message: &str) -> Reply {
    session.flash(message).await?;
    go(address)
}

/// A signed-in user's page has the messages and, during an impersonation, the banner.
async fn page(session: &SignedIn, body: Markup) -> Reply {
    let is_impersonating = session.actor().is_some();
    Ok(pages::layout(is_impersonating, &session.flashes().await?, body).into_response())
}

async fn sign_in_form(session: Option<SignedIn>, query: SignInQuery, uri: Uri) -> Reply {
    match session {
        None => Ok(pages::ask(pages::sign_in())),
        Some(session) if query.again => page(&session, pages::confirm(uri.query())).await,
        Some(_) => go(&query.return_to),
    }
}

async fn sign_in(session: Session, db: Data, query: SignInQuery, Form(form): Form<Login>) -> Reply {
    let Some(user) = db.verify(&form.name, form.password).await? else {
        return Ok(pages::ask_again(pages::sign_in()));
    };
    let sign_in = session.sign_in_as(&user).factor("pwd");
    let sign_in = sign_in.remember_if(form.remember.is_some());
    if user.totp_key.is_some() {
        sign_in.require_second_factor(&query.return_to).await?;
        return go("/code");
    }
    sign_in.await?;
    go(&query.return_to)
}

async fn code_form(session: Session) -> Reply {
    match session.pending_sign_in().await? {
        Some(_) => Ok(pages::ask(pages::code())),
        None => go("/sign-in"),
    }
}

async fn code(session: Session, db: Data, form: Form<Code>) -> Reply {
    let attempt = session.try_second_factor::<User>().await?;
    if !db.accept_code(&attempt.user, &form.code).await? {
        return Ok(pages::ask_again(pages::code()));
    }
    go(&attempt.finish("otp").await?)
}

async fn confirm(
    session: Session,
    user: Me,
    query: SignInQuery,
    uri: Uri,
    Form(form): Form<Password>,
) -> Reply {
    if !user.has_password(form.password).await {
        return Ok(pages::ask_again(pages::confirm(uri.query())));
    }
    session.confirm(&user.0, "pwd").await?;
    go(&query.return_to)
}

async fn sign_out(session: Session) -> Reply {
    session.sign_out().await?;
    go("/sign-in")
}

/// Asks for a more recent proof than the form's handler, so that users confirm before they type.
async fn password_form(session: RecentlySignedIn<300>) -> Reply {
    page(&session, pages::password()).await
}

async fn password(
    session: RecentlySignedIn<600>,
    user: Me,
    db: Data,
    Form(form): Form<Password>,
) -> Reply {
    if form.password.chars().count() < 8 {
        return tell(&session, "/password", "Use at least 8 characters.").await;
    }
    let change = db.set_password(user.id, form.password);
    session.change_password(change).await?;
    tell(&session, "/", "Your password is changed.").await
}

async fn home(session: SignedIn, user: Me, db: Data) -> Reply {
    let all = db.memberships(&user).await?;
    let chosen = session.get(ORGANISATION).await?;
    page(&session, pages::home(&user, &all, chosen)).await
}

async fn choose(session: Session, user: Me, db: Data, Path(id): Path<i64>) -> Reply {
    let membership = db.member(&user, Some(id)).await?;
    membership.ok_or(Problem::FORBIDDEN)?;
    session.insert(ORGANISATION, &id).await?;
    go("/")
}

/// The session holds only the choice. The role is read each time, so a change counts at once.
async fn billing(session: RecentlySignedIn<300>, user: Me, db: Data) -> Reply {
    match db.member(&user, session.get(ORGANISATION).await?).await? {
        Some(it) if it.role == "admin" => page(&session, pages::billing(&it)).await,
        Some(_) => Err(Problem::FORBIDDEN.into()),
        None => tell(&session, "/", "Choose an organisation first.").await,
    }
}

async fn devices(session: SignedIn) -> Reply {
    page(&session, pages::devices(&session.devices().await?)).await
}

async fn sign_out_device(session: SignedIn, Path(id): Path<SessionId>) -> Reply {
    session.sign_out_device(id).await?;
    go("/devices")
}

async fn sign_out_others(session: SignedIn) -> Reply {
    session.sign_out_others().await?;
    go("/devices")
}

async fn impersonate(
    session: RecentlySignedIn<600>,
    user: Me,
    db: Data,
    form: Form<Customer>,
) -> Reply {
    if !user.is_support {
        return Err(Problem::FORBIDDEN.into());
    }
    let Some(customer) = db.customer(&form.name).await? else {
        return tell(&session, "/", "There is no such customer.").await;
    };
    session.act_as(customer.id).await?;
    go("/")
}

async fn back(session: Session) -> Reply {
    session.stop_acting().await?;
    go("/")
}

async fn me(session: SignedIn, user: Me, db: Data) -> Reply {
    let chosen = db.member(&user, session.get(ORGANISATION).await?).await?;
    let is_impersonated = session.actor().is_some();
    let me = json!({"name": user.name, "organisation": chosen, "impersonated": is_impersonated});
    Ok(Json(me).into_response())
}

pub fn sessions(store: impl SessionStore, db: &Db) -> Sessions {
    Sessions::builder(store).users(db.clone()).build()
}

/// `own` is the origin of this server, and `spa` that of the single-page application.
pub fn app(sessions: Sessions, db: Db, own: &str, spa: &str) -> Result<Router, BoxError> {
    let guard = SameOrigin::new().with_origins([own, spa])?;
    let guard = guard.with_unsafe_methods(true);
    let cors = CorsLayer::new()
        .allow_origin(HeaderValue::from_str(spa)?)
        .allow_headers(["x-csrf-token", "x-session-idle"].map(HeaderName::from_static))
        .allow_credentials(true);
    Ok(Router::new()
        .route("/", get(home))
        .route("/confirm", post(confirm))
        .route("/password", get(password_form).post(password))
        .route("/organisations/{id}", post(choose))
        .route("/billing", get(billing))
        .route("/devices", get(devices))
        .route("/devices/{id}", post(sign_out_device))
        .route("/devices/others", post(sign_out_others))
        .route("/impersonate", post(impersonate))
        .route("/back", post(back))
        .route("/api/me", get(me))
        .route_layer(require_sign_in("/sign-in"))
        .route("/sign-in", get(sign_in_form).post(sign_in))
        .route("/code", get(code_form).post(code))
        .route("/sign-out", post(sign_out))
        .layer(SessionLayer::new(sessions).with_same_origin(guard))
        .layer(cors)
        .with_state(db))
}
