//! A shop's table of orders, and its payment provider. The browser's tests use them too.

use std::collections::{BTreeMap, BTreeSet};

pub(super) type Items = BTreeSet<u32>;

#[derive(Default)]
pub(super) struct Orders {
    by_key: BTreeMap<String, Order>,
    /// What the provider has charged for, in that order.
    pub(super) payments: Vec<Items>,
}

struct Order {
    items: Items,
    /// The provider knows this before the shop does.
    is_paid: bool,
    is_closed: bool,
}

impl Orders {
    pub(super) fn count(&self) -> usize {
        self.by_key.len()
    }

    pub(super) fn save(&mut self, key: &str, items: &Items) -> Items {
        let order = self.by_key.entry(key.to_owned()).or_insert(Order {
            items: items.clone(),
            is_paid: false,
            is_closed: false,
        });
        order.items.clone()
    }

    /// The buyer pays on the provider's page. Returns `false` if that has expired, or was used.
    pub(super) fn pay(&mut self, key: &str) -> bool {
        let order = self.by_key.get_mut(key).unwrap();
        if order.is_paid || order.is_closed {
            return false;
        }

        order.is_paid = true;
        self.payments.push(order.items.clone());
        true
    }

    pub(super) fn close(&mut self, key: &str) {
        self.by_key.get_mut(key).unwrap().is_closed = true;
    }

    pub(super) fn paid_items(&self, key: &str) -> Option<Items> {
        let order = self.by_key.get(key).filter(|order| order.is_closed)?;
        let paid = order.is_paid.then(|| order.items.clone());
        Some(paid.unwrap_or_default())
    }
}
