//! The tea shop: its products and the cart.

use std::collections::BTreeMap;

use session_core::Key;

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

/// The visitor's cart.
pub(crate) const CART: Key<Cart> = Key::new("cart");

/// The contents of a cart: the number of packs for each tea id.
pub(crate) type Cart = BTreeMap<String, u32>;

/// The maximum quantity of one tea in a cart.
const MAX_QUANTITY: u32 = 99;

/// Returns the tea with this id.
pub(crate) fn find(id: &str) -> Option<&'static Tea> {
    TEAS.iter().find(|tea| tea.id == id)
}

/// Adds one pack of a tea to the cart.
pub(crate) fn add(cart: &mut Cart, tea: &Tea) {
    let count = cart.entry(tea.id.to_owned()).or_default();
    *count = count.saturating_add(1).min(MAX_QUANTITY);
}

/// Removes one pack of a tea from the cart.
pub(crate) fn remove(cart: &mut Cart, tea: &Tea) {
    if let Some(count) = cart.get_mut(tea.id) {
        *count = count.saturating_sub(1);
        if *count == 0 {
            cart.remove(tea.id);
        }
    }
}

/// Returns the teas in the cart with their quantities, without those that the shop no longer sells.
pub(crate) fn lines(cart: &Cart) -> impl Iterator<Item = (&'static Tea, u32)> {
    cart.iter()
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
        let mut cart = Cart::new();
        let tea = find("assam").unwrap();
        add(&mut cart, tea);
        add(&mut cart, tea);
        assert_eq!(total(&cart), 1_080);
        remove(&mut cart, tea);
        remove(&mut cart, tea);
        remove(&mut cart, tea);
        assert!(cart.is_empty());
    }

    #[test]
    fn a_tea_that_is_no_longer_sold_costs_nothing() {
        assert_eq!(total(&Cart::from([("gone".to_owned(), 3)])), 0);
    }

    #[test]
    fn prices_have_two_decimals() {
        assert_eq!(price(1_005), "€ 10.05");
    }
}
