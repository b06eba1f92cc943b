//! A customer with a browser, who clicks twice, opens tabs and goes back.

use std::collections::VecDeque;
use std::time::Duration;

use fastrand::Rng;
use serde_json::Value;
use tokio::time::sleep;

use super::ledger::{Entry, Event, Ledger, Phase, Step};
use super::shop::Items;
use crate::any_tab::AnyTab;

/// The number of steps that the report of a mishap shows.
const STORY: usize = 12;

/// The time after which a customer tries again.
const PATIENCE: Duration = Duration::from_millis(500);

const CART: &str = "button[name=items]";

pub(super) struct Shopper<'a, T> {
    name: &'a str,
    site: &'a str,
    ledger: &'a Ledger,
    tab: T,
    other_tab: T,
    rng: Rng,
    story: VecDeque<String>,
    /// The number of the last page that was left, in either tab.
    page: u32,
    /// The page that the other tab is leaving, until it has been seen to arrive.
    other_page: Option<u32>,

    /// The phase in which the present step has begun.
    phase: Phase,
    /// `None` after a sign-in that has failed, but may have taken effect.
    is_signed_in: Option<bool>,
    cart: Items,
    has_late_cookie: bool,
}

impl<'a, T: AnyTab> Shopper<'a, T> {
    pub(super) fn new(name: &'a str, site: &'a str, ledger: &'a Ledger, tabs: [T; 2]) -> Self {
        let [tab, other_tab] = tabs;
        Self {
            name,
            site,
            ledger,
            tab,
            other_tab,
            rng: Rng::with_seed(name.bytes().map(u64::from).sum()),
            story: VecDeque::new(),
            page: 0,
            other_page: None,
            phase: ledger.phase(),
            is_signed_in: Some(false),
            cart: Items::new(),
            has_late_cookie: false,
        }
    }

    pub(super) async fn shop(mut self) {
        let mut item = self.look().await;
        while self.phase != Phase::Closed {
            if self.other_page.is_none() && self.rng.bool() {
                self.open_product().await;
            }

            match self.rng.u8(..10) {
                0..5 if self.is_signed_in == Some(false) => self.sign_in().await,
                0..2 => self.sign_out().await,
                2..5 if !self.cart.is_empty() => self.check_out().await,
                _ => self.add(item).await,
            }
            item = self.look().await;
            self.phase = self.ledger.phase();
        }
    }

    /// Opens a slow page in the other tab, and does not wait for it.
    async fn open_product(&mut self) {
        let path = format!("/product/{}", self.rng.u32(..1500));
        self.tell(format!("opens {path} in another tab"));
        self.has_late_cookie |= self.is_signed_in == Some(false) && self.cart.is_empty();

        self.page += 1;
        self.other_page = Some(self.page);
        let script = leaving(self.page, &self.going_to(&path));
        self.other_tab.value(&script).await;
    }

    async fn sign_in(&mut self) {
        self.is_signed_in = None;
        if self.press("#sign-in").await {
            self.is_signed_in = Some(true);
            self.note(Event::Done(Step::SignIn));
        }
    }

    /// After an error, they try until it works.
    async fn sign_out(&mut self) {
        while !self.press("#sign-out").await {
            self.open(&format!("/home/{}/0", self.name)).await;
        }
        self.is_signed_in = Some(false);
        self.cart.clear();
        self.note(Event::Done(Step::SignOut));
    }

    async fn add(&mut self, item: u32) {
        if self.press("#add").await {
            self.cart.insert(item);
            self.note(Event::Done(Step::Add));
        }
    }

    async fn check_out(&mut self) {
        self.open("/check-out").await;
        let reviewed = self.items_in(CART).await;
        if !self.press(CART).await {
            return;
        }

        if self.rng.bool() {
            self.tell("goes back".to_owned());
            self.leave("history.back()").await;
            if self.text_of(CART).await.is_none() || !self.press(CART).await {
                return;
            }
        }

        let is_at_bank = self.text_of("#pay").await.is_some();
        if is_at_bank && self.press("#pay").await {
            self.note(match self.items_in("#paid").await == reviewed {
                true => Event::Done(Step::Pay),
                false => Event::WrongOrder,
            });
        }
    }

    /// Checks the cart and the user. Ends on the home page, and returns the item that it offers.
    async fn look(&mut self) -> u32 {
        let has_other_arrived = match self.other_page {
            Some(page) => self.other_tab.value(&has_left(page)).await == Some(Value::Bool(true)),
            None => false,
        };

        self.open("/check-out").await;
        let cart = self.items_in(CART).await;
        let item = self.ledger.new_item();
        self.open(&format!("/home/{}/{item}", self.name)).await;
        let user = self.text_of("#who").await.unwrap();
        self.tell(format!("sees {user:?} with {cart:?}"));

        assert!(user.is_empty() || user == self.name, "{user}");
        match (self.is_signed_in, user.is_empty()) {
            (Some(true), true) => self.note(Event::WrongfulSignOut),
            (Some(false), false) => self.note(Event::UndoneSignOut),
            _ => {}
        }
        if !self.cart.is_subset(&cart) {
            self.note(Event::LeftCart(&self.cart - &cart));
        }

        self.is_signed_in = Some(!user.is_empty());
        self.cart = cart;
        if has_other_arrived {
            self.other_page = None;
            self.has_late_cookie = false;
        }
        item
    }

    /// Opens a page, again and again if it fails.
    async fn open(&mut self, path: &str) {
        while !self.leave(&self.going_to(path)).await {}
    }

    /// Presses a button, every other time twice. Returns `false` if that leads to an error.
    async fn press(&mut self, button: &str) -> bool {
        let click = format!("document.querySelector({button:?}).click()");
        if self.rng.bool() {
            self.tell(format!("clicks {button}"));
            return self.leave(&click).await;
        }

        let gap = self.rng.u32(10..150);
        self.tell(format!("clicks {button} twice in {gap} ms"));
        self.leave(&format!("setTimeout(() => {click}, {gap}), {click}"))
            .await
    }

    /// Runs a script that leaves the page. Returns `false` if the next one is an error.
    async fn leave(&mut self, script: &str) -> bool {
        self.page += 1;
        self.tab.value(&leaving(self.page, script)).await;
        self.tab.shows(&has_left(self.page)).await;

        let status = "performance.getEntriesByType('navigation')[0].responseStatus";
        let status = self.tab.value(status).await.unwrap();
        if status != 200 {
            self.tell(format!("gets {status}"));
            self.note(Event::Error);
            sleep(PATIENCE).await;
        }
        status == 200
    }

    fn going_to(&self, path: &str) -> String {
        format!("location.assign('{}{path}')", self.site)
    }

    async fn text_of(&self, selector: &str) -> Option<String> {
        let text = format!("document.querySelector({selector:?})?.textContent");
        Some(self.tab.value(&text).await?.as_str()?.to_owned())
    }

    async fn items_in(&self, selector: &str) -> Items {
        let text = self.text_of(selector).await.unwrap();
        let numbers = text.split(|letter: char| !letter.is_ascii_digit());
        numbers.filter_map(|number| number.parse().ok()).collect()
    }

    fn tell(&mut self, step: String) {
        if self.story.len() == STORY {
            self.story.pop_front();
        }
        self.story.push_back(step);
    }

    fn note(&self, event: Event) {
        let steps = Vec::from(self.story.clone()).join(", ");
        self.ledger.add(Entry {
            phases: [self.phase, self.ledger.phase()],
            event,
            has_late_cookie: self.has_late_cookie,
            story: format!("{} {steps}", self.name),
        });
    }
}

/// Marks the present page with a number, and then runs a script that leaves it.
fn leaving(page: u32, script: &str) -> String {
    format!("(document.documentElement.id = 'page {page}', {script}, true)")
}

fn has_left(page: u32) -> String {
    format!("document.documentElement.id !== 'page {page}' && document.readyState === 'complete'")
}
