//! A shop's busy day, on the last release and on today's code. Customers use Chromium, Firefox and
//! an app, while the database stalls, Redis fails over, and the servers are upgraded and rolled
//! back. The test starts itself again, as each of today's servers.
//!
//! `SESSION_TEST_SECONDS` sets the time between two incidents, 10 seconds by default.

#![cfg(unix)]

mod ledger;
mod phone;
mod shop;
mod shopper;
mod site;

use std::env;
use std::time::Duration;

use compat_data::LAST_RELEASE;
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use self::ledger::{Entry, Event, Ledger, Phase, Step};
use self::phone::Phone;
use self::shop::Items;
use self::shopper::Shopper;
use self::site::{Site, Version};
use crate::TIMEOUT;
use crate::chromium::Chromium;
use crate::firefox::Firefox;

const TEST: &str = "busy_day::nobody_loses_a_session_a_cart_or_an_order";

/// The first uses Firefox and the app, the others Chromium.
const USERS: [&str; 4] = ["alice", "bob", "carol", "dave"];

#[test]
fn nobody_loses_a_session_a_cart_or_an_order() {
    match env::var_os("SHOP_DATABASE") {
        Some(_) => shop::main().unwrap(),
        None => play(),
    }
}

#[tokio::main]
async fn play() {
    let site = Site::start(&USERS).await;
    let chromium = Chromium::start().await;
    let firefox = Firefox::start().await;
    let url = site.url.clone();
    let ledger: &Ledger = Box::leak(Box::default());

    let [alice, others @ ..] = USERS;
    let tabs = [firefox.tab().await, firefox.tab().await];
    let in_firefox = Shopper::new(alice, &url, ledger, tabs).shop();
    let mut in_chromium = Vec::new();
    for name in others {
        let device = chromium.other_device().await;
        let tabs = [
            device.tab("about:blank").await,
            device.tab("about:blank").await,
        ];
        in_chromium.push(Shopper::new(name, &url, ledger, tabs).shop());
    }
    let on_phone = Phone::new(alice, &url, ledger).shop();

    let customers = async { tokio::join!(in_firefox, join_all(in_chromium), on_phone) };
    let operator = tokio::spawn(operate(site, ledger));
    let finished = timeout(20 * calm() + 2 * TIMEOUT, customers).await;
    let site = operator.await.unwrap();
    finished.expect("the customers are served");
    chromium.close().await;

    let payments = site.payments().await;
    let entries = ledger.close(&payments);
    let items: Vec<u32> = payments.iter().flatten().copied().collect();
    assert_eq!(
        items.len(),
        Items::from_iter(items.clone()).len(),
        "doubled"
    );

    for step in [
        Step::SignIn,
        Step::SignOut,
        Step::Add,
        Step::Pay,
        Step::Refresh,
    ] {
        let is_done = |entry: &Entry| entry.is_todays() && entry.event == Event::Done(step);
        assert!(entries.iter().any(is_done), "{step:?} has never worked");
    }
    for mishap in entries.iter().filter(|entry| entry.is_mishap()) {
        assert!(is_for_lack_of_spares(mishap), "{mishap:?}");
    }
}

/// Release 15 neither sets nor reads the spare cookies that undo the harm of a late cookie.
fn is_for_lack_of_spares(mishap: &Entry) -> bool {
    assert_eq!(LAST_RELEASE, "97dd8818", "delete this exception");
    let is_replaced = matches!(mishap.event, Event::WrongfulSignOut | Event::LeftCart(_));
    is_replaced && mishap.has_late_cookie && !mishap.is_todays()
}

async fn operate(mut site: Site, ledger: &Ledger) -> Site {
    suffer_outages(&mut site).await;

    ledger.begin(Phase::Upgrade);
    deploy(&mut site, Version::Today).await;

    ledger.begin(Phase::Today);
    suffer_outages(&mut site).await;

    ledger.begin(Phase::Rollback);
    deploy(&mut site, Version::LastRelease).await;
    sleep(calm()).await;

    ledger.begin(Phase::Closed);
    site
}

async fn suffer_outages(site: &mut Site) {
    sleep(calm()).await;
    site.stall_database().await;
    sleep(calm()).await;
    site.kill_redis_master().await;
    sleep(calm()).await;
}

async fn deploy(site: &mut Site, version: Version) {
    site.replace(0, version);
    sleep(calm()).await;
    site.replace(1, version);

    // Customers have yet to notice what the replaced server has done last.
    sleep(Duration::from_secs(3)).await;
}

fn calm() -> Duration {
    let seconds = env::var("SESSION_TEST_SECONDS");
    Duration::from_secs(seconds.map_or(10, |text| text.parse().expect("a number of seconds")))
}
