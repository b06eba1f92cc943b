//! The support acts as a customer: sees what the customer sees, and goes back with one click.

use axum::extract::State;
use axum::response::Redirect;
use maud::{Markup, html};
use serde::Deserialize;
use session_tower::{Current, Session};

use super::member::{Member, refusal};
use super::notice::{Next, Notice};
use super::redirect::to;
use super::visitor::Visitor;
use crate::app::App;
use crate::body::Form;
use crate::problem::{Kind, Problem};
use crate::users::{self, User};

/// Renders the mark that stands on every page while somebody acts as the user.
pub(crate) fn mark(visitor: &Visitor) -> Markup {
    html! {
        @if let (Some(actor), Some(user)) = (visitor.actor(), visitor.subject()) {
            aside.acting aria-label="Support" {
                p { strong #actor { (actor) } ", you see the shop as " strong { (user) } "." }
                form method="post" action="/support/back" {
                    button.small #go-back type="submit" { "Go back" }
                }
            }
        }
    }
}

/// Renders the customers to choose from, for somebody who works for the support.
pub(crate) fn customers(visitor: &Visitor) -> Markup {
    html! {
        @if visitor.is_staff() {
            section.card aria-labelledby="support-title" {
                h2 #support-title { "Support" }
                p.hint { "You work here: see the shop as a customer does. Only the customer can pay." }
                div.row {
                    @for customer in users::customers() {
                        form method="post" action="/support/act" {
                            input type="hidden" name="user" value=(customer.name);
                            button.quiet type="submit" { "Act as " (customer.name) }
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

pub(crate) async fn act(
    State(app): State<App>,
    Member(staff): Member,
    Current(user): Current<User>,
    Form(form): Form<Customer>,
) -> Result<Redirect, Problem> {
    if let Some(refusal) = refusal(&app, &staff, Next::Shop) {
        return Ok(refusal);
    }
    if !user.is_staff {
        return Err(Problem::new(Kind::StaffOnly, "you do not work here"));
    }
    let customer = users::customers().find(|customer| customer.name == form.user);
    let customer =
        customer.ok_or_else(|| Problem::new(Kind::BadRequest, "there is no such customer"))?;
    staff.act_as(&*customer.name).await?;
    Ok(Redirect::to("/"))
}

pub(crate) async fn back(session: Session) -> Result<Redirect, Problem> {
    Ok(if session.stop_acting().await? {
        to("/", Notice::Back)
    } else {
        Redirect::to("/")
    })
}
