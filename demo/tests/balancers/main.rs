//! Sticky sessions behind HAProxy and nginx, with the configurations in `docs/balancers`: clients
//! return to the server that has their session, while servers are drained, hang, fail and come
//! back.

#![cfg(test)]

mod caching;
mod failures;
mod forwarded;
mod front;
mod load;
mod maintenance;
mod people;
mod routing;
mod site;
#[path = "../support/mod.rs"]
mod support;

use futures_util::future::join_all;

use front::Front;
use site::{Site, Store};

/// Runs a scenario over each store, all at once.
async fn over_both(scenario: impl AsyncFn(Store)) {
    let stores = [Store::Memory, Store::Cluster];
    join_all(stores.map(|store| Box::pin(scenario(store)))).await;
}

/// Runs a scenario behind each balancer and over each store, all at once.
async fn everywhere(scenario: impl AsyncFn(&Site, Front)) {
    let over = async |store| {
        let site = Site::start(store).await;
        let (haproxy, nginx) = (site.haproxy(), site.nginx());
        let scenarios = [haproxy, nginx].map(|front| Box::pin(scenario(&site, front)));
        join_all(scenarios).await;
    };
    over_both(over).await;
}
