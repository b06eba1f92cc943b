//! Password confirmation, for a user whose sign-in is too old for a sensitive action.

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use serde::Deserialize;
use session_core::SessionHandle;
use session_tower::Session;

use super::authenticated::Authenticated;
use super::check_out::{place_order, reviewed_field};
use super::layout::render;
use super::notice::{Next, Notice};
use super::redirect::{Destination, to, to_sign_in};
use super::visitor::Visitor;
use crate::app::App;
use crate::body::Form;
use crate::credentials;
use crate::problem::{Kind, Problem};
use crate::shop;
use crate::users::{self, User};

#[derive(Deserialize)]
pub(crate) struct Confirmation {
    password: String,
    #[serde(default)]
    next: Next,
    reviewed: Option<String>,
}

/// Confirms the password. The session keeps its id, its labels and "remember me".
pub(crate) async fn confirm(
    State(app): State<App>,
    session: Session,
    authenticated: Result<Authenticated, Response>,
    Form(form): Form<Confirmation>,
) -> Result<Response, Problem> {
    // The second request of a double click is not signed in, but still has a user to confirm.
    let user = match session.user_to_confirm::<User>().await {
        Ok(user) => user,
        Err(error) => {
            return match authenticated {
                Ok(_) => Err(error.into()),
                Err(refusal) => Ok(refusal),
            };
        }
    };

    let is_impersonating = authenticated.is_ok_and(|user| user.0.in_person().is_err());
    if is_impersonating {
        return Ok(to(form.next.path(), Notice::InPersonOnly).into_response());
    }

    let user = match credentials::verify(&session, &user.name, &form.password).await {
        Err(Problem::Own(Kind::WrongCredentials, _)) => {
            let page = page(&app, &session, form.next, true).await?;
            return Ok((StatusCode::UNAUTHORIZED, page).into_response());
        }
        verified => verified?,
    };
    session.confirm(user, "pwd").await?;

    let redirect = match form.next {
        // The order is placed by this POST. A redirect could only lead to a GET, which other sites
        // can trigger.
        Next::CheckOut => place_order(&session, form.reviewed).await?,
        next => to(next.path(), Notice::Confirmed),
    };
    Ok(redirect.into_response())
}

/// Leads back to the form from its own address, which the browser shows after a wrong password.
pub(crate) async fn to_form() -> Destination {
    to_sign_in(Notice::SignInAgain, Next::Shop)
}

/// Renders the form, which asks only for the password.
pub(super) async fn page(
    app: &App,
    session: &SessionHandle,
    next: Next,
    was_wrong: bool,
) -> Result<Html, Problem> {
    let visitor = Visitor::of(session).await?;
    let cart = shop::current_cart(session).await?;

    let body = html! {
        section.card {
            h1 { "Confirm your password" }
            p.lead { (Notice::SignInAgain.text()) }
            @if was_wrong { p.alert #wrong role="alert" { "The password is wrong." } }
            form.stack method="post" action="/confirm" {
                input type="hidden" name="next" value=(next.name());
                @if next == Next::CheckOut { (reviewed_field(&cart)) }
                label {
                    "Password"
                    input type="password" name="password" autocomplete="current-password"
                        required autofocus maxlength="64"
                        aria-describedby=[was_wrong.then_some("wrong")];
                }
                div.row {
                    button type="submit" {
                        "Confirm"
                        @if next == Next::CheckOut { " and pay " (shop::price(shop::total(&cart))) }
                    }
                    a href=(next.path()) { "Cancel" }
                }
                p.hint {
                    @if let Some(user) = visitor.subject().and_then(users::find) {
                        "Yours is " code { (user.password) } ". "
                    }
                    "The session keeps its id and its lifetime; only the cookie changes."
                }
            }
        }
    };
    Ok(render(app, &visitor, "Confirm your password", None, &body))
}
