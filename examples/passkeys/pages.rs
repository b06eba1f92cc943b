//! The layout, with `maud`, which escapes every value. No form needs a CSRF token.

use axum::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use maud::{DOCTYPE, Html, html};
use session_tower::{Error, ErrorPage, SessionHandle};

use super::app::Routes;
use super::db::User;
use super::registration::MAX_NAME;

pub type Reply = Result<Response, Error>;

pub fn assets() -> Routes {
    let script = (
        [(CONTENT_TYPE, "text/javascript")],
        include_str!("passkeys.js"),
    );
    let style = ([(CONTENT_TYPE, "text/css")], include_str!("style.css"));
    Routes::new()
        .route("/passkeys.js", get(script))
        .route("/style.css", get(style))
}

/// Keeps the pages out of other sites' frames, and other scripts out of the pages.
pub async fn security_headers(response: Response) -> impl IntoResponse {
    let policy = "default-src 'self'; base-uri 'none'; frame-ancestors 'none'";
    ([(CONTENT_SECURITY_POLICY, policy)], response)
}

/// Shows a page, below the user's name and the flash messages that are waiting.
pub async fn show(session: &SessionHandle, title: &str, body: Html) -> Reply {
    let header = html! {
        @if let Some(user) = session.user::<User>().await? {
            p { small { "You are signed in as " bdi { (user.name) } "." } }
        }
        @for message in session.flash_messages().await? {
            p role="alert" class=(message.level) { (message.text) }
        }

        // The script says here what went wrong.
        p #error .error role="alert" tabindex="-1" hidden {}
        noscript { p.error role="alert" { "Passkeys need JavaScript. Turn it on for this site." } }
    };
    Ok(layout(&header, title, &body).into_response())
}

/// The page for the errors of the session layer.
pub fn error(error: &ErrorPage<'_>) -> String {
    let body = html! {
        p { (error.text()) }
        @if let Some(page) = error.sign_in() { a href=(page) { "Sign in" } }
        @if let Some(url) = error.site_url() { a href=(url) { (url) } }
    };
    layout(&html! {}, error.title(), &body).into_string()
}

fn layout(header: &Html, title: &str, body: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            meta name="viewport" content="width=device-width";
            title { (title) " · Passkeys" }
            link rel="stylesheet" href="/style.css";
            // Not deferred, so that no form can be sent before the script has taken it over.
            script src="/passkeys.js" {}
            nav { a href="/" { "Your account" } }
            main { (header) h1 { (title) } (body) }
        }
    }
}

pub fn name_field(label: &str, autocomplete: &str) -> Html {
    html! {
        label {
            (label)
            input name="name" maxlength=(MAX_NAME) autocomplete=(autocomplete) required;
        }
    }
}
