//! The layout and the fields, with `maud`, which escapes every value. No form needs a CSRF token.
//! One without an `action` posts to its page's address, and so keeps `return_to` or a link's token.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{DOCTYPE, Markup, PreEscaped, html};
use session_tower::{Error, ErrorPage, FlashLevel, Problem, SessionHandle};

use super::guards::SUBMIT_ONCE;

const STYLE: &str = "
    body { font: 1rem/1.5 system-ui; max-width: 28rem; margin: 3rem auto; padding: 0 1rem }
    label, form { display: block; margin: 1rem 0 }
    input, button { font: inherit; padding: .4rem .7rem }
    input:not([type=checkbox]) { width: 100%; box-sizing: border-box }
    [role=alert] { padding: .6rem 1rem; background: #e8eef8 }
    p.success { background: #dcf3e0 }
    p.error { background: #fbe0e0 }";

pub type Reply = Result<Response, Error>;

/// Shows a page, below the flash messages that are waiting.
pub async fn show(session: &SessionHandle, body: Markup) -> Reply {
    let content = html! {
        @for message in session.flash_messages().await? {
            p role="alert" class=(message.level) { (message.text) }
        }
        (body)
    };
    Ok(layout(&content).into_response())
}

/// Redirects to `next`, which shows the message.
pub async fn succeed(session: &SessionHandle, message: &str, next: &str) -> Reply {
    session.flash_as(FlashLevel::Success, message).await?;
    Ok(Redirect::to(next).into_response())
}

/// Shows a form again, with the reason.
pub async fn refuse(session: &SessionHandle, reason: &str, form: Markup) -> Reply {
    session.flash_as(FlashLevel::Error, reason).await?;
    show(session, form).await
}

pub async fn too_many(session: &SessionHandle, form: Markup) -> Reply {
    let reason = "Too many attempts. Try again in ten minutes.";
    let page = refuse(session, reason, form).await?;
    Ok((StatusCode::TOO_MANY_REQUESTS, page).into_response())
}

/// The page for the errors of the session layer.
pub fn error(page: &ErrorPage<'_>) -> String {
    let content = html! {
        @if page.problem() == Problem::INVALID_LINK {
            h1 { (page.title()) }
            p { "It has expired, or was already used." }
            p { "If you clicked twice, the first click has saved what you entered." }
            p { a href="/sign-in" { "Sign in, or ask for a new link" } }
        } @else if page.problem().status() == StatusCode::CONFLICT {
            h1 { "Another request came first" }
            p { "If you clicked twice, one click counted. Check your account and your mail." }
        } @else {
            h1 { (page.title()) }
            p { (page.text()) }
        }
    };
    layout(&content).into_string()
}

pub fn layout(content: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            meta name="viewport" content="width=device-width";
            title { "Accounts" }
            style { (PreEscaped(STYLE)) }
            script { (PreEscaped(SUBMIT_ONCE)) }
            nav { a href="/" { "Your account" } }
            main { (content) }
        }
    }
}

pub fn email_field(email: &str) -> Markup {
    html! {
        label { "Email" input name="email" type="email" value=(email) required; }
    }
}

pub fn current_password_field() -> Markup {
    password_field("Current password", "current", "current-password")
}

pub fn new_password_fields() -> Markup {
    html! {
        (password_field("New password", "password", "new-password"))
        (password_field("New password again", "again", "new-password"))
    }
}

pub fn password_field(label: &str, name: &str, autocomplete: &str) -> Markup {
    html! {
        label { (label) input name=(name) type="password" autocomplete=(autocomplete) required; }
    }
}

pub fn post_button(action: &str, label: &str) -> Markup {
    html! { form method="post" action=(action) { button { (label) } } }
}
