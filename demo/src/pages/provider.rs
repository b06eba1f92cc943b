//! The page "Provider", which simulates an identity provider: it signs Alice in to the shop, and
//! notifies the shop when she has signed out there. The provider's state is kept in the forms of
//! the page.

use axum::extract::State;
use maud::{Html, html};
use serde::Deserialize;
use session_core::store::{SessionId, Shard};
use session_tower::Session;

use super::layout::render;
use super::visitor::Visitor;
use crate::app::App;
use crate::body::Form;
use crate::credentials;
use crate::problem::Problem;
use crate::provider::Provider;
use crate::users::USERS;

/// The provider's session, and the action to take.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct ProviderForm {
    #[serde(default, rename = "do")]
    action: Action,
    #[serde(default)]
    sid: String,
    /// The logout token that the provider has sent.
    #[serde(default)]
    token: String,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Action {
    SignIn,
    SignOut,
    Repeat,
    #[default]
    #[serde(other)]
    Nothing,
}

pub(crate) async fn show(State(app): State<App>, session: Session) -> Result<Html, Problem> {
    page(&app, &session, &ProviderForm::default(), None).await
}

pub(crate) async fn submit(
    State(app): State<App>,
    session: Session,
    Form(mut known): Form<ProviderForm>,
) -> Result<Html, Problem> {
    let [alice, ..] = &USERS;
    let mut answer = None;

    match known.action {
        Action::SignIn => {
            known = ProviderForm {
                sid: SessionId::generate(Shard::random()).to_string(),
                ..ProviderForm::default()
            };
            let names = Provider::names(&alice.name, &known.sid);
            let sign_in = session
                .sign_in_as(alice)
                .provider(names)
                .authenticated_at(app.sessions().now());
            credentials::labelled(sign_in, &session).await?;
        }
        Action::SignOut => {
            let claims = Provider::logout_claims(&alice.name, &known.sid, app.sessions().now());
            known.token = app.provider().signed(&claims);
            answer = Some(send_logout_token(&app, &known.token).await);
        }
        Action::Repeat => answer = Some(send_logout_token(&app, &known.token).await),
        Action::Nothing => {}
    }

    page(&app, &session, &known, answer).await
}

/// Sends the logout token to the shop as the provider would, and renders the response.
async fn send_logout_token(app: &App, token: &str) -> Html {
    // Tokens contain only characters that need no escaping in a form.
    let form = format!("logout_token={token}");
    let client = &app.provider().known;
    let answer = client.answer_logout(app.sessions(), form.as_bytes()).await;
    html! {
        section.card aria-labelledby="answer-title" {
            h2 #answer-title { "Back-channel logout" }
            p { "The shop responded with " strong #status { (answer.status) } "." }
            p { code { (token) } }
        }
    }
}

async fn page(
    app: &App,
    session: &Session,
    known: &ProviderForm,
    answer: Option<Html>,
) -> Result<Html, Problem> {
    let visitor = Visitor::of(session).await?;

    let body = html! {
        section.card {
            h1 { "Identity provider" }
            p.lead {
                "This page simulates an identity provider. A user who signs out there is signed out of the shop, too, in every browser that signed "
                "in with the same session of the provider."
            }
            div.row {
                (button(known, "sign-in", "Sign in to the shop as Alice", ""))
                @if !known.sid.is_empty() {
                    (button(known, "sign-out", "Sign out at the provider", "danger"))
                }
                @if !known.token.is_empty() {
                    (button(known, "repeat", "Send the same token again", "quiet"))
                }
            }
        }
        @if let Some(answer) = answer { (answer) }
    };

    Ok(render(app, &visitor, "Identity provider", None, &body))
}

fn button(known: &ProviderForm, action: &str, text: &str, class: &str) -> Html {
    html! {
        form method="post" action="/provider" {
            input type="hidden" name="do" value=(action);
            input type="hidden" name="sid" value=(known.sid);
            input type="hidden" name="token" value=(known.token);
            button class=(class) id={ "provider-" (action) } type="submit" { (text) }
        }
    }
}
