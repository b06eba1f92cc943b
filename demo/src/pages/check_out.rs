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
use crate::shop::{self, CART, Cart};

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
    // Another tab may have changed the cart since this one showed it. A shop that charges money
    // compares the cart that it has taken, and puts it back if that differs.
    if let Some(reviewed) = reviewed
        && let Some(cart) = session.get(CART).await?
        && summary(&cart) != reviewed
    {
        return Ok(to("/", Notice::CartChanged));
    }

    // Not `remove`, which would give the cart to each of several simultaneous requests.
    let cart = session.take(CART).await?.unwrap_or_default();
    if shop::lines(&cart).next().is_none() {
        return Ok(to("/", Notice::NothingToOrder));
    }

    Ok(to("/", Notice::Ordered))
}

/// Renders the hidden field with which a form names the cart that its page shows.
pub(super) fn reviewed_field(cart: &Cart) -> Html {
    html! { input type="hidden" name="reviewed" value=(summary(cart)); }
}

fn summary(cart: &Cart) -> String {
    let lines = shop::lines(cart).map(|(tea, count)| format!("{}:{count}", tea.id));
    Vec::from_iter(lines).join(",")
}
