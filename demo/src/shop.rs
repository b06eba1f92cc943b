//! The tea shop: its products, the cart and the orders.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use session_core::{Key, SessionError, SessionHandle};

/// A tea on the shelf.
#[derive(Debug)]
pub(crate) struct Tea {
    pub(crate) id: &'static str,
    pub(crate) name: &'static str,
    pub(crate) note: &'static str,
    pub(crate) cents: u32,
}

/// All teas that the shop sells.
pub(crate) const TEAS: [Tea; 6] = [
    tea("assam", "Assam", "Malty, strong, takes milk", 540),
    tea(
        "darjeeling",
        "Darjeeling",
        "First flush, light and floral",
        890,
    ),
    tea("earl-grey", "Earl Grey", "Black tea with bergamot", 620),
    tea("lapsang", "Lapsang Souchong", "Dried over pine smoke", 710),
    tea("rooibos", "Rooibos", "No caffeine, a little sweet", 480),
    tea("sencha", "Sencha", "Green, steamed, grassy", 760),
];

const fn tea(id: &'static str, name: &'static str, note: &'static str, cents: u32) -> Tea {
    Tea {
        id,
        name,
        note,
        cents,
    }
}

/// The number of times the visitor opened the shop page.
pub(crate) const VISITS: Key<u64> = Key::new("visits");

/// The visitor's cart. Read it with [`current_cart`].
pub(crate) const CART: Key<Cart> = Key::new("cart");

/// The newest orders, each as the cart that was ordered. This stands for a table with a unique key:
/// the demo's servers share nothing but their sessions.
const ORDERS: Key<Vec<Cart>> = Key::new("orders");

/// The number of orders that a session keeps.
const MAX_ORDERS: usize = 10;

/// The contents of a cart.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Cart {
    /// The key under which its order is saved.
    #[serde(default)]
    key: u32,
    /// The number of packs for each tea id.
    #[serde(flatten)]
    packs: BTreeMap<String, u32>,
}

impl Default for Cart {
    fn default() -> Self {
        Self {
            key: fastrand::u32(..),
            packs: BTreeMap::new(),
        }
    }
}

impl Cart {
    /// Returns a cart with a new key, and with the packs that `order` does not have.
    fn without(mut self, order: &Self) -> Self {
        self.packs.retain(|id, count| {
            *count = count.saturating_sub(order.packs.get(id).copied().unwrap_or(0));
            *count > 0
        });

        Self {
            packs: self.packs,
            ..Self::default()
        }
    }
}

/// Returns the cart, after removing from it what has been ordered.
pub(crate) async fn current_cart(session: &SessionHandle) -> Result<Cart, SessionError> {
    let cart = session.get(CART).await?.unwrap_or_default();
    let orders = session.get(ORDERS).await?.unwrap_or_default();
    let Some(order) = orders.iter().find(|order| order.key == cart.key) else {
        return Ok(cart);
    };

    // Another request may have removed it first, or added to the cart.
    let rest = |latest: Option<Cart>| match latest {
        Some(latest) if latest.key == order.key => latest.without(order),
        latest => latest.unwrap_or_default(),
    };
    session.update(CART, rest).await
}

/// Saves a cart's order. Returns `false` if there is one with its key already.
pub(crate) async fn save_order(session: &SessionHandle, cart: &Cart) -> Result<bool, SessionError> {
    let mut is_new = false;
    let with_order = |orders: Option<Vec<Cart>>| {
        let mut orders = orders.unwrap_or_default();
        is_new = orders.iter().all(|order| order.key != cart.key);
        if is_new {
            orders.insert(0, cart.clone());
            orders.truncate(MAX_ORDERS);
        }
        orders
    };

    session.update(ORDERS, with_order).await?;
    Ok(is_new)
}

/// The maximum quantity of one tea in a cart.
const MAX_QUANTITY: u32 = 99;

/// Returns the tea with this id.
pub(crate) fn find(id: &str) -> Option<&'static Tea> {
    TEAS.iter().find(|tea| tea.id == id)
}

/// Adds one pack of a tea to the cart.
pub(crate) fn add(cart: &mut Cart, tea: &Tea) {
    let count = cart.packs.entry(tea.id.to_owned()).or_default();
    *count = count.saturating_add(1).min(MAX_QUANTITY);
}

/// Removes one pack of a tea from the cart.
pub(crate) fn remove(cart: &mut Cart, tea: &Tea) {
    if let Some(count) = cart.packs.get_mut(tea.id) {
        *count = count.saturating_sub(1);
        if *count == 0 {
            cart.packs.remove(tea.id);
        }
    }
}

/// Returns the teas in the cart with their quantities, without those that the shop no longer sells.
pub(crate) fn lines(cart: &Cart) -> impl Iterator<Item = (&'static Tea, u32)> {
    cart.packs
        .iter()
        .filter_map(|(id, count)| Some((find(id)?, *count)))
}

/// Returns the total price of the cart, in cents.
pub(crate) fn total(cart: &Cart) -> u32 {
    lines(cart).fold(0, |sum, (tea, count)| {
        sum.saturating_add(tea.cents.saturating_mul(count))
    })
}

/// Formats a price for people.
pub(crate) fn price(cents: u32) -> String {
    format!("€ {}.{:02}", cents / 100, cents % 100)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_added_and_removed_is_gone() {
        let mut cart = Cart::default();
        let tea = find("assam").unwrap();
        add(&mut cart, tea);
        add(&mut cart, tea);
        assert_eq!(total(&cart), 1_080);
        remove(&mut cart, tea);
        remove(&mut cart, tea);
        remove(&mut cart, tea);
        assert!(cart.packs.is_empty());
    }

    #[test]
    fn a_tea_that_is_no_longer_sold_costs_nothing() {
        let cart = serde_json::from_str(r#"{"gone": 3, "assam": 1}"#).unwrap();
        assert_eq!(total(&cart), 540);
    }

    #[test]
    fn prices_have_two_decimals() {
        assert_eq!(price(1_005), "€ 10.05");
    }
}
