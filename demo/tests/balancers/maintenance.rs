//! Servers are taken out and come back.

use crate::people::{PEOPLE, all_are_at_home, living_at, round, signed_in};
use crate::site::{Site, Store};
use crate::{everywhere, over_both};

#[tokio::test]
async fn a_drained_server_keeps_its_users_and_gets_no_new_ones() {
    everywhere(async |site, mut front| {
        let people = front.people(PEOPLE).await;
        front.drain_b(site);
        front.serves_new_visitors_at("b", false).await;
        all_are_at_home(&people).await;
        assert!(!living_at(&people, "b").is_empty());
        assert_eq!(living_at(&front.people(10).await, "b").len(), 0);
    })
    .await;
}

#[tokio::test]
async fn a_server_gets_its_users_back_after_maintenance() {
    let over = async |store| {
        let site = Site::start(store).await;
        let front = site.haproxy();
        let people = front.people(PEOPLE).await;
        let at_b = living_at(&people, "b").len();
        let elsewhere = match store {
            Store::Memory => PEOPLE - at_b,
            Store::Cluster => PEOPLE,
        };
        front.order("set server app/b state maint");
        assert_eq!(signed_in(&round(&people).await), elsewhere);
        front.order("set server app/b state ready");
        front.serves_new_visitors_at("b", true).await;
        all_are_at_home(&people).await;
    };
    over_both(over).await;
}
