//! A shop's table of orders, and its payment provider. The browser's tests use them too.

use std::collections::{BTreeMap, BTreeSet};

pub(super) type Items = BTreeSet<u32>;

#[derive(Default)]
pub(super) struct Orders {
    by_key: BTreeMap<String, Order>,
    /// The provider's payment pages, by idempotency key. It does not see the shop's table.
    pages: BTreeMap<String, Page>,
    /// The items of each payment that the provider has charged, oldest first.
    pub(super) payments: Vec<Items>,
}

struct Order {
    items: Items,
    /// `None` until the order is closed.
    paid_items: Option<Items>,
}

#[derive(PartialEq)]
enum Page {
    Open,
    Paid,
    Expired,
}

impl Orders {
    pub(super) fn count(&self) -> usize {
        self.by_key.len()
    }

    pub(super) fn save(&mut self, key: &str, items: &Items) -> Items {
        let order = self.by_key.entry(key.to_owned()).or_insert(Order {
            items: items.clone(),
            paid_items: None,
        });
        order.items.clone()
    }

    /// Does nothing if the key already has a page, even an expired one.
    pub(super) fn create_page(&mut self, key: &str) {
        self.pages.entry(key.to_owned()).or_insert(Page::Open);
    }

    /// The buyer pays on the provider's page. Returns `false` if that has expired, or was used.
    pub(super) fn pay(&mut self, key: &str) -> bool {
        let page = self.pages.get_mut(key).unwrap();
        if *page != Page::Open {
            return false;
        }

        *page = Page::Paid;
        self.payments.push(self.by_key[key].items.clone());
        true
    }

    /// Does what the manual asks of `close_order`.
    pub(super) fn close(&mut self, key: &str) {
        let order = self.by_key.get(key);
        if order.is_none_or(|order| order.paid_items.is_some()) {
            return;
        }

        self.create_page(key);
        if let Some(page @ Page::Open) = self.pages.get_mut(key) {
            *page = Page::Expired;
        }

        let order = self.by_key.get_mut(key).unwrap();
        order.paid_items = match self.pages.get(key) {
            Some(Page::Paid) => Some(order.items.clone()),
            _ => Some(Items::new()),
        };
    }

    pub(super) fn paid_items(&self, key: &str) -> Option<Items> {
        self.by_key.get(key)?.paid_items.clone()
    }
}
