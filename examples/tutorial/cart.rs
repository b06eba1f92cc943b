use axum::response::{IntoResponse, Redirect};
use axum::{Form, Router, routing::get};
use maud::html;
use session_tower::{Key, Session};
use std::collections::BTreeSet;

use super::{Reply, page};

pub const CART: Key<BTreeSet<u32>> = Key::new("cart");

pub fn routes() -> Router {
    Router::new().route("/cart", get(show).post(add))
}

async fn show(session: Session) -> Reply {
    let cart = session.get(CART).await?.unwrap_or_default();
    let body = html! {
        ul { @for id in cart { li { "Item " (id) } } }
        form method="post" { button name="id" value="7" { "Add an item" } }
    };
    page(session, body).await
}

#[derive(serde::Deserialize)]
struct Item {
    id: u32,
}

async fn add(session: Session, Form(item): Form<Item>) -> Reply {
    let with_item = |cart: Option<BTreeSet<u32>>| {
        let mut cart = cart.unwrap_or_default();
        cart.insert(item.id);
        cart
    };
    session.update(CART, with_item).await?;
    Ok(Redirect::to("/cart").into_response())
}
