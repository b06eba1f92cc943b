//! The HTML pages. All of them work without scripts.

mod authenticated;
mod check_out;
mod confirm;
mod devices;
pub(crate) mod dropped_cookie;
mod home;
mod layout;
mod notice;
mod panel;
mod provider;
mod redirect;
mod sign_in;
mod sign_out;
mod support;
mod time;
mod tokens;
mod visitor;
mod web_view;

use axum::Router;
use axum::middleware::from_fn;
use axum::routing::{get, post};
use session_tower::web_view_page;

use crate::app::App;

pub(crate) use self::layout::error;
pub(crate) use self::panel::details;

pub(crate) fn routes() -> Router<App> {
    Router::new()
        .route("/", get(home::home))
        .route("/cart", post(home::change_cart))
        .route("/check-out", post(check_out::check_out))
        .route("/sign-in", get(sign_in::form).post(sign_in::sign_in))
        .route("/confirm", get(confirm::to_form).post(confirm::confirm))
        .route("/sign-out", post(sign_out::sign_out))
        .route("/devices", get(devices::list))
        .route("/devices/{id}/sign-out", post(devices::sign_out_one))
        .route("/tokens", get(tokens::show).post(tokens::submit))
        .route("/provider", get(provider::show).post(provider::submit))
        .route("/open", get(web_view_page).post(web_view::open))
        .route("/support/act", post(support::impersonate))
        .route("/support/back", post(support::stop_impersonating))
        .route("/sign-out-others", post(devices::sign_out_others))
        .route("/sign-out-everywhere", post(devices::sign_out_everywhere))
        .route_layer(from_fn(redirect::follow))
}
