//! All that concerns sessions: the users, the handlers, the routes and the layer.
//! Only the password change is apart, in `password.rs`.

use axum::extract::Path;
use axum::http::HeaderValue;
use axum::response::IntoResponse;
use axum::routing::{get, post};
use axum::{Form, Json, Router};
use maud::Html;
use serde_json::json;
use session_core::store::SessionStore;
use session_tower::{
    AttemptLimit, BoxError, Current, Key, Problem, RecentlySignedIn, SameOrigin, Session,
    SessionId, SessionLayer, Sessions, SignInQuery, SignedIn, Site, Subject, Users,
    require_sign_in,
};
use tower_http::cors::CorsLayer;

use super::db::{Data, Db, User, verify};
use super::pages::{self, Code, Customer, Login, Password, Reply, go};
use super::password;

const ORGANISATION: Key<i64> = Key::new("organisation");
const PASSWORDS: AttemptLimit = AttemptLimit::PASSWORDS;

pub type Me = Current<User>;
/// The user has signed in, or confirmed their password, in the last ten minutes.
pub type Recent = RecentlySignedIn<600>;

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

/// A signed-in user's page has the messages and, during an impersonation, the banner.
pub async fn page(session: &SignedIn, body: Html) -> Reply {
    let is_impersonating = session.actor().is_some();
    let messages = session.flash_messages().await?;
    let texts: Vec<_> = messages.into_iter().map(|message| message.text).collect();
    Ok(pages::layout(is_impersonating, &texts, body).into_response())
}

async fn sign_in_form(session: Option<SignedIn>, query: SignInQuery) -> Reply {
    match session {
        None => Ok(pages::ask(pages::sign_in())),
        Some(session) if query.again => page(&session, pages::confirm(&query)).await,
        Some(_) => go(&query.return_to),
    }
}

async fn sign_in(session: Session, db: Data, query: SignInQuery, Form(form): Form<Login>) -> Reply {
    let user = db.named(&form.name).await?;
    let attempt = session.count_attempt(PASSWORDS, &form.name).await?;
    let Some(user) = verify(user, form.password).await else {
        return Ok(pages::ask_again(pages::sign_in()));
    };
    attempt.succeeded().await;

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
        return Ok(pages::ask_for_another_code());
    }
    go(&attempt.finish("otp").await?)
}

async fn confirm(session: Session, query: SignInQuery, form: Form<Password>) -> Reply {
    let user: User = session.user_to_confirm().await?;
    let attempt = session.count_attempt(PASSWORDS, &user.name).await?;
    if !user.has_password(form.0.password).await {
        return Ok(pages::ask_again(pages::confirm(&query)));
    }
    attempt.succeeded().await;

    session.confirm(&user, "pwd").await?;
    go(&query.return_to)
}

async fn sign_out(session: Session) -> Reply {
    session.sign_out().await?;
    go("/sign-in")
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
        Some(membership) if membership.role == "admin" => {
            page(&session, pages::billing(&membership)).await
        }
        Some(_) => Err(Problem::FORBIDDEN.into()),
        None => go("/"),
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

async fn impersonate(session: Recent, user: Me, db: Data, form: Form<Customer>) -> Reply {
    if !user.is_support {
        return Err(Problem::FORBIDDEN.into());
    }

    let Some(customer) = db.customer(&form.name).await? else {
        return page(&session, pages::no_such_customer()).await;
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

/// `spa` is the origin of the single-page application.
pub fn app(sessions: Sessions, site: &Site, db: Db, spa: &str) -> Result<Router, BoxError> {
    let csrf = SameOrigin::for_browsers().with_origins([spa])?;
    // Allows credentials, and any method and header. Keep `allow_origin`, or every site may read.
    let cors = CorsLayer::very_permissive().allow_origin(HeaderValue::from_str(spa)?);

    Ok(Router::new()
        .route("/", get(home))
        .route("/organisations/{id}", post(choose))
        .route("/billing", get(billing))
        .route("/devices", get(devices))
        .route("/devices/{id}", post(sign_out_device))
        .route("/devices/others", post(sign_out_others))
        .route("/impersonate", post(impersonate))
        .route("/back", post(back))
        .route("/api/me", get(me))
        .merge(password::routes())
        .route_layer(require_sign_in("/sign-in"))
        .route("/sign-in", get(sign_in_form).post(sign_in))
        .route("/code", get(code_form).post(code))
        .route("/confirm", post(confirm))
        .route("/sign-out", post(sign_out))
        .layer(SessionLayer::for_site(sessions, site).with_same_origin(csrf))
        .layer(cors)
        .with_state(db))
}
