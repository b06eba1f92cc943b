//! The sign-in page. For a user whose sign-in is too old, it shows the password confirmation.

use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use serde::Deserialize;
use session_tower::{Session, SignInQuery, return_path};

use super::confirm;
use super::layout::render;
use super::notice::{self, Next, Notice};
use super::redirect::to;
use super::visitor::Visitor;
use crate::app::App;
use crate::body::Form;
use crate::credentials::{self, Device};
use crate::problem::{Kind, Problem};
use crate::users::{self, USERS, User};

pub(crate) async fn form(
    State(app): State<App>,
    session: Session,
    sign_in: SignInQuery,
    query: Result<Query<notice::Query>, QueryRejection>,
) -> Result<Html, Problem> {
    let Query(query) = query.unwrap_or_default();
    let visitor = Visitor::of(&session).await?;
    let return_to = &sign_in.return_to;

    let is_own_session = visitor.subject().is_some() && visitor.actor().is_none();
    if is_own_session && sign_in.again {
        return confirm::page(&app, &session, Next::from_return_to(return_to), false).await;
    }

    let body = body(None, return_to, &visitor);
    Ok(render(&app, &visitor, "Sign in", query.notice(), &body))
}

/// Renders the sign-in form, with an error message after a failed attempt.
fn body(failed: Option<&SignInForm>, return_to: &str, visitor: &Visitor) -> Html {
    let user = failed.map(|form| form.user.as_str()).or(visitor.subject());

    html! {
        section.card {
            h1 { "Sign in" }
            @if failed.is_some() {
                p.alert #wrong role="alert" { "The user name or the password is wrong." }
            }
            form #sign-in .stack method="post" action="/sign-in" {
                input type="hidden" name="return_to" value=(return_to);
                label {
                    "User"
                    input type="text" name="user" autocomplete="username" autocapitalize="none"
                        required maxlength="64" value=[user]
                        aria-describedby=[failed.map(|_| "wrong")];
                }
                label {
                    "Password"
                    input type="password" name="password" autocomplete="current-password"
                        required maxlength="64" aria-describedby=[failed.map(|_| "wrong")];
                }
                label.check {
                    input type="checkbox" name="remember" value="yes";
                    "Remember me for 30 days"
                }
                div { button type="submit" { "Sign in" } }
            }
        }

        section.card {
            h2 { "Who can sign in" }
            table.users {
                thead {
                    tr { th scope="col" { "User" } th scope="col" { "Password" } td {} }
                }
                tbody { @for user in &USERS { (row(user)) } }
            }
            p.hint {
                "Signing in always creates a new session with a new id and a new cookie; "
                "your cart is kept."
            }
        }
    }
}

/// Renders a user with a button that sends the form above in that user's name.
fn row(user: &User) -> Html {
    html! {
        tr {
            td { code { (user.name) } }
            td { code { (user.password) } }
            td.number {
                button.quiet type="submit" form="sign-in" formnovalidate name="listed" value=(user.name)
                    aria-label={ "Sign in as " (user.name) } {
                    "Sign in" span.wide { " as " (user.name) }
                }
            }
        }
    }
}

#[derive(Deserialize)]
pub(crate) struct SignInForm {
    user: String,
    password: String,
    /// The user whose button was pressed, beside the password that the page shows to everybody.
    listed: Option<String>,
    #[serde(default)]
    remember: Option<String>,
    #[serde(default)]
    return_to: String,
}

pub(crate) async fn sign_in(
    State(app): State<App>,
    session: Session,
    Form(form): Form<SignInForm>,
) -> Result<Response, Problem> {
    let device = Device::Browser {
        remember: form.remember.is_some(),
    };
    let return_to = return_path(&form.return_to);

    let (name, password) = match form.listed.as_deref().and_then(users::find) {
        Some(user) => (&*user.name, user.password),
        None => (&*form.user, &*form.password),
    };

    match credentials::verify(&session, name, password).await {
        Ok(user) => {
            credentials::sign_in(&app, &session, user, device).await?;
            Ok(to(return_to, Notice::SignedIn).into_response())
        }
        Err(Problem::Own(Kind::WrongCredentials, _)) => {
            let visitor = Visitor::of(&session).await?;
            let body = body(Some(&form), return_to, &visitor);
            let page = render(&app, &visitor, "Sign in", None, &body);
            Ok((StatusCode::UNAUTHORIZED, page).into_response())
        }
        Err(problem) => Err(problem),
    }
}
