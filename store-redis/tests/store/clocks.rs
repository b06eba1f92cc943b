//! Masters whose clocks differ.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use session_core::SystemClock;
use session_core::store::{Clock as _, CreateOutcome, Freshness, SessionId, SessionStore, Shard};
use test_servers::eventually;
use test_support::relay::{self, Route};
use test_support::sessions::new_record;
use test_support::time::after_outage;

use crate::support::{connect, steady_cluster};

/// Starts a proxy to a server, whose new connections see a clock that may be ahead. Returns its
/// port.
async fn proxy(port: u16, is_ahead: Arc<AtomicBool>) -> u16 {
    relay::start(move || {
        let mut route = Route::to(port);
        if is_ahead.load(Ordering::Relaxed) {
            // Put the clock of scripts 31 years ahead, and hide that of `INFO`.
            route = route
                .rewrite_requests("time[1] * 1000 + ", "time[1]*1e3+1e12+")
                .rewrite_replies("server_time_usec", "server_time_none");
        }
        ready(route)
    })
    .await
}

#[tokio::test]
async fn a_session_is_dated_by_the_clock_of_its_own_master() {
    let mut cluster = steady_cluster();
    let url = cluster.url();
    let masters = &*cluster.masters();
    let is_ahead = Arc::new(AtomicBool::new(true));
    let port = proxy(masters[0].port(), Arc::clone(&is_ahead)).await;
    let port = port.to_string();
    let announce = ["CONFIG", "SET", "cluster-announce-port", &port];
    assert_eq!(masters[0].ask(&announce), "OK");
    let is_announced = async || {
        let mut lists = masters.iter().map(|it| it.ask(&["CLUSTER", "NODES"]));
        lists.all(|nodes| nodes.contains(&format!(":{port}@")))
    };
    eventually("all masters name the proxy", is_announced).await;
    let store = connect(&url).await.unwrap();

    for is_first_ahead in [true, false] {
        for shard in 0..20 {
            let id = SessionId::generate(Shard::new(shard));
            let slot = masters[0].ask(&["CLUSTER", "KEYSLOT", &format!("{shard:04x}")]);
            let is_on_first = slot.parse::<u16>().unwrap() < 16384 / 3;
            let loaded = after_outage(async || store.load(id, Freshness::Source).await);
            loaded.await.unwrap();
            let created = store.create(id, &new_record()).await.unwrap();
            let CreateOutcome::Created(record) = created else {
                panic!("{id} exists");
            };
            let lead = record.created_at().since(SystemClock.now());
            let is_dated_ahead = lead > Duration::from_hours(1);
            assert_eq!(is_dated_ahead, is_on_first && is_first_ahead, "{shard}");
        }
        // Another master takes over at the same address.
        is_ahead.store(false, Ordering::Relaxed);
        assert_ne!(masters[0].ask(&["CLIENT", "KILL", "TYPE", "normal"]), "0");
    }
}
