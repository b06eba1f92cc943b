//! The checkout of `docs/reference/api.md`, in a small site. The browser's tests serve it too. The
//! parent module keeps the orders, and takes the payments.

use std::collections::BTreeSet;

use axum::response::{Html, Redirect};
use axum::routing::{get, post};
use axum::{Form, Router, extract::Path};
use serde::{Deserialize, Serialize};
use session_tower::{Error, Key, SUBMIT_ONCE, Session};

use super::{close_order, paid_items, payment_page, save_order};

const CART: Key<Cart> = Key::new("cart");

type Items = BTreeSet<u32>;

#[derive(Serialize, Deserialize)]
struct Cart {
    key: String,
    items: Items,
}

impl Default for Cart {
    fn default() -> Self {
        Self {
            key: format!("{:x}", rand::random::<u128>()),
            items: Items::new(),
        }
    }
}

/// Once its order is closed, a cart loses what was paid for, and gets a new key.
async fn current_cart(session: &Session) -> Result<Cart, Error> {
    let cart = session.get(CART).await?.unwrap_or_default();
    let Some(paid) = paid_items(&cart.key).await? else {
        return Ok(cart);
    };

    let rest = |latest: Option<Cart>| match latest {
        Some(latest) if latest.key == cart.key => Cart {
            items: &latest.items - &paid,
            ..Cart::default()
        },
        latest => latest.unwrap_or_default(),
    };
    Ok(session.update(CART, rest).await?)
}

async fn add(session: Session, Path(item): Path<u32>) -> Result<Redirect, Error> {
    current_cart(&session).await?; // they may buy a paid item again
    let with_item = |cart: Option<Cart>| {
        let mut cart = cart.unwrap_or_default();
        cart.items.insert(item);
        cart
    };
    session.update(CART, with_item).await?;
    Ok(Redirect::to("/check-out"))
}

async fn review(session: Session) -> Result<Html<String>, Error> {
    let items = current_cart(&session).await?.items;
    let form = format!(
        "<form method=post>
           <button name=items value='{items:?}'>Pay for {items:?}</button>
         </form>"
    );
    page_with_flash_messages(&session, form).await
}

#[derive(Deserialize)]
struct Reviewed {
    items: String,
}

async fn check_out(session: Session, Form(reviewed): Form<Reviewed>) -> Result<Redirect, Error> {
    let cart = current_cart(&session).await?;
    if cart.items.is_empty() {
        return Ok(Redirect::to("/orders"));
    }
    if format!("{:?}", cart.items) != reviewed.items {
        session.flash("Your cart has changed.").await?;
        return Ok(Redirect::to("/check-out"));
    }

    // They may have left the payment page to change the cart.
    let ordered = save_order(&cart.key, &cart.items).await?;
    if ordered != cart.items {
        close_order(&cart.key).await?;
        return Ok(Redirect::temporary("/check-out")); // posts the form again
    }
    Ok(Redirect::to(&payment_page(&cart.key).await?))
}

// The rest of the site.

pub(super) fn routes() -> Router {
    let orders = async |session: Session| page_with_flash_messages(&session, "Orders".into()).await;
    Router::new()
        .route("/cart/{item}", post(add))
        .route("/check-out", get(review).post(check_out))
        .route("/orders", get(orders))
}

/// "Merge a guest's cart" of `docs/guide/session-data.md`, for this checkout.
#[allow(dead_code, reason = "nobody signs in during the browser's tests")]
pub(super) async fn merge_cart<F>(session: &Session, add: fn(Items) -> F) -> Result<(), Error>
where
    F: Future<Output = std::io::Result<()>>,
{
    if session.subject().await?.is_none()
        && let Some(cart) = session.get(CART).await?
    {
        close_order(&cart.key).await?;
        add(current_cart(session).await?.items).await?;
        session.remove(CART).await?;
    }
    Ok(())
}

async fn page_with_flash_messages(session: &Session, body: String) -> Result<Html<String>, Error> {
    let messages = session.flash_messages().await?;
    let texts: String = messages.into_iter().map(|message| message.text).collect();
    Ok(Html(format!("<script>{SUBMIT_ONCE}</script>{texts}{body}")))
}
