//! Checking out, an action that requires a recent sign-in.

use axum::extract::State;
use session_core::SessionHandle;

use super::authenticated::{Authenticated, refusal};
use super::notice::{Next, Notice};
use super::redirect::{Destination, to};
use crate::app::App;
use crate::problem::Problem;
use crate::shop::{self, CART};

pub(crate) async fn check_out(
    State(app): State<App>,
    Authenticated(user): Authenticated,
) -> Result<Destination, Problem> {
    if let Some(refusal) = refusal(&app, &user, Next::CheckOut) {
        return Ok(refusal);
    }
    place_order(&user).await
}

/// Orders what is in the cart. The caller has checked that the password was given recently.
pub(super) async fn place_order(session: &SessionHandle) -> Result<Destination, Problem> {
    // Not `remove`, which would give the cart to each of several simultaneous requests.
    let cart = session.take(CART).await?.unwrap_or_default();
    if shop::lines(&cart).next().is_none() {
        return Ok(to("/", Notice::NothingToOrder));
    }

    Ok(to("/", Notice::Ordered))
}
