//! A web view of the phone that the page "Tokens" simulates: a single-use link signs it in.

use maud::{Html, html};
use serde::Deserialize;
use session_tower::Session;

use super::notice::Notice;
use super::redirect::{Destination, to};
use crate::api::token;
use crate::app::App;
use crate::body::Form;
use crate::problem::Problem;

/// Gets a code as the phone would, and renders the link with it.
pub(crate) async fn link(app: &App, refresh_token: &str) -> Result<Html, Problem> {
    let code = app
        .tokens()
        .web_view_code(refresh_token)
        .await
        .map_err(token::problem)?;
    Ok(html! {
        section.card aria-labelledby="link-title" {
            h2 #link-title { "A single-use link" }
            p {
                "The phone opens it in a web view, within a minute. Open it here, or copy it into another browser. Merely "
                "fetching it, as a preview does, signs nobody in."
            }
            p { a.button #web-view href={ "/open#" (code) } target="_blank" { "Open the web view" } }
        }
    })
}

#[derive(Deserialize)]
pub(crate) struct Link {
    code: String,
}

pub(crate) async fn open(session: Session, Form(link): Form<Link>) -> Result<Destination, Problem> {
    session.open_web_view(&link.code).await?;
    Ok(to("/", Notice::WebView))
}
