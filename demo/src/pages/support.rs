//! Impersonation: support staff see the shop as a customer does, and go back with one click.

use axum::extract::State;
use maud::{Html, html};
use serde::Deserialize;
use session_tower::{Current, Session};

use super::authenticated::{Authenticated, refusal};
use super::notice::{Next, Notice};
use super::redirect::{Destination, to};
use super::visitor::Visitor;
use crate::app::App;
use crate::body::Form;
use crate::problem::{Kind, Problem};
use crate::users::{self, User};

/// Renders the banner that every page shows during an impersonation.
pub(crate) fn banner(visitor: &Visitor) -> Html {
    html! {
        @if let (Some(actor), Some(user)) = (visitor.actor(), visitor.subject()) {
            aside.acting aria-label="Support" {
                p { strong #actor { (actor) } ", you are impersonating " strong { (user) } "." }
                form method="post" action="/support/back" {
                    button.small #go-back type="submit" { "Go back" }
                }
            }
        }
    }
}

/// Renders the customers to choose from, for support staff.
pub(crate) fn customers(visitor: &Visitor) -> Html {
    html! {
        @if visitor.is_staff() {
            section.card aria-labelledby="support-title" {
                h2 #support-title { "Support" }
                p.hint { "As support staff, you can see the shop as a customer does. Only the customer can pay." }
                div.row {
                    @for customer in users::customers() {
                        form method="post" action="/support/act" {
                            input type="hidden" name="user" value=(customer.name);
                            button.quiet type="submit" { "Impersonate " (customer.name) }
                        }
                    }
                }
            }
        }
    }
}

#[derive(Deserialize)]
pub(crate) struct Customer {
    user: String,
}

pub(crate) async fn impersonate(
    State(app): State<App>,
    Authenticated(staff): Authenticated,
    Current(user): Current<User>,
    Form(form): Form<Customer>,
) -> Result<Destination, Problem> {
    if let Some(refusal) = refusal(&app, &staff, Next::Shop) {
        return Ok(refusal);
    }
    if !user.is_staff {
        return Err(Problem::new(Kind::StaffOnly, "you are not support staff"));
    }
    let customer = users::customers().find(|customer| customer.name == form.user);
    let customer =
        customer.ok_or_else(|| Problem::new(Kind::BadRequest, "there is no such customer"))?;
    staff.act_as(&*customer.name).await?;
    Ok(Destination::Shop)
}

pub(crate) async fn stop_impersonating(session: Session) -> Result<Destination, Problem> {
    Ok(if session.stop_acting().await? {
        to("/", Notice::Back)
    } else {
        Destination::Shop
    })
}
