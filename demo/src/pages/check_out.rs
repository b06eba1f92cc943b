//! Checking out, an action that requires a recent sign-in.

use axum::extract::State;
use serde::de::IgnoredAny;
use session_core::SessionHandle;

use super::authenticated::{Authenticated, refusal};
use super::notice::{Next, Notice};
use super::redirect::{Destination, to};
use crate::app::App;
use crate::problem::Problem;
use crate::shop::CART;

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
    let cart = session.remove::<IgnoredAny>(CART.name()).await?;
    let notice = cart.map_or(Notice::NothingToOrder, |_| Notice::Ordered);
    Ok(to("/", notice))
}
