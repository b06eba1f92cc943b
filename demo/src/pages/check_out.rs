//! Checking out, an action that requires a recent sign-in.

use axum::extract::State;
use maud::{Html, html};
use serde::Deserialize;
use session_core::SessionHandle;

use super::authenticated::{Authenticated, refusal};
use super::notice::{Next, Notice};
use super::redirect::{Destination, to};
use crate::app::App;
use crate::body::Form;
use crate::problem::Problem;
use crate::shop::{self, Cart};

#[derive(Deserialize)]
pub(crate) struct Order {
    reviewed: String,
}

pub(crate) async fn check_out(
    State(app): State<App>,
    Authenticated(user): Authenticated,
    order: Result<Form<Order>, Problem>,
) -> Result<Destination, Problem> {
    if let Some(refusal) = refusal(&app, &user, Next::CheckOut) {
        return Ok(refusal);
    }

    // A script can order without a form.
    let reviewed = order.ok().map(|Form(order)| order.reviewed);
    place_order(&user, reviewed).await
}

/// Orders what is in the cart. The caller has checked that the password was given recently.
pub(super) async fn place_order(
    session: &SessionHandle,
    reviewed: Option<String>,
) -> Result<Destination, Problem> {
    let cart = shop::current_cart(session).await?;
    if shop::lines(&cart).next().is_none() {
        return Ok(to("/", Notice::NothingToOrder));
    }

    // Another tab may have changed the cart since this one showed it.
    if reviewed.is_some_and(|reviewed| summary(&cart) != reviewed) {
        return Ok(to("/", Notice::CartChanged));
    }

    // The cart stays, so a failure loses nothing. The next page removes what was ordered.
    if shop::save_order(session, &cart).await? {
        Ok(to("/", Notice::Ordered))
    } else {
        Ok(to("/", Notice::NothingToOrder))
    }
}

/// Renders the hidden field with which a form names the cart that its page shows.
pub(super) fn reviewed_field(cart: &Cart) -> Html {
    html! { input type="hidden" name="reviewed" value=(summary(cart)); }
}

fn summary(cart: &Cart) -> String {
    let lines = shop::lines(cart).map(|(tea, count)| format!("{}:{count}", tea.id));
    Vec::from_iter(lines).join(",")
}
