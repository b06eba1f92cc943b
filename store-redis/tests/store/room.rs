//! The memory that a server keeps free for one-time links and sign-ins.

use std::assert_matches;

use futures_util::future::join_all;
use session_conformance::{Opened, Outcome, Suite};
use session_core::adapter::Presented;
use session_core::store::{
    ApplyOutcome, Change, ErrorKind, Remember, SessionId, SessionStore as _, Subject,
};
use session_core::{Sessions, SignIn};
use store_redis::RedisStore;
use test_servers::RedisServer;
use test_support::sessions::{
    assert_refused, fresh_subject, letters, live, set, try_visitor, user, visitor, write,
};

use crate::support::{connect, count, start};

/// SECURITY 131
#[test]
fn the_suites_growing_visitors_leave_room() {
    let open = || async {
        let server = RedisServer::start(&["--maxmemory", "4mb"]);
        let store = connect(&server.url()).await.unwrap();
        Opened::from(store).holding(server)
    };

    let suite = Suite::new(open).bounded(move |_| open());
    let outcome = suite.run_case("bounded_keeps_room_for_links_and_sign_ins_when_visitors_grow");
    assert_eq!(outcome, Outcome::Passed);
}

async fn grow(store: &RedisStore, id: SessionId, change: &Change) {
    let seen = live(store, id).await;
    if let Err(error) = store.apply(id, change, seen.as_ref()).await {
        assert_eq!(error.kind(), ErrorKind::Full, "{error:?}");
    }
}

/// They fill the server faster than the store asks how full it is.
///
/// SECURITY 131
#[tokio::test]
async fn visitors_who_all_grow_at_once_leave_room() {
    let server = RedisServer::start(&["--maxmemory", "8mb"]);
    let store = connect(&server.url()).await.unwrap();
    let visitors = join_all((0..400).map(|_| visitor(&store))).await;

    for bytes in [16_400, 16_401, 8_000, 2_000, 500] {
        let change = set(&format!("cart {bytes}"), &letters(bytes));
        join_all(visitors.iter().map(|id| grow(&store, *id, &change))).await;
    }

    // They were not simply all refused.
    let stored = join_all(visitors.iter().map(|id| live(&store, *id))).await;
    let stored = stored
        .iter()
        .flatten()
        .map(|record| record.as_bytes().len());
    assert!(stored.sum::<usize>() > 1 << 20);

    // Another process knows nothing but what the server says now.
    let other = connect(&server.url()).await.unwrap();
    user(&other, &Subject::new("session:link:reset").unwrap()).await;
    user(&other, &fresh_subject()).await;
}

/// Uses up a part of the server's memory, and returns a store that knows it.
async fn fill(server: &RedisServer, percent: u64) -> RedisStore {
    let _ = server.ask(&["SETRANGE", "ballast", "32000000", "x"]);
    let max = count(server, "memory", "used_memory:") * 100 / percent;
    let words = ["CONFIG", "SET", "maxmemory", &max.to_string()];
    assert_eq!(server.ask(&words), "OK");
    connect(&server.url()).await.unwrap()
}

#[tokio::test]
async fn a_nearly_full_server_refuses_only_the_growth_of_live_visitors() {
    let (server, store) = start().await;
    let alice = user(&store, &fresh_subject()).await;
    let id = visitor(&store).await;
    let ended = visitor(&store).await;
    assert!(write(&store, id, "cart", "[1,2]").await.unwrap());
    let copy_of_ended = live(&store, ended).await;
    assert!(store.delete(ended, Remember::Id).await.unwrap());

    let store = fill(&server, 85).await;

    assert_refused(write(&store, id, "cart", "[1,2,3]").await, ErrorKind::Full);
    for (name, value) in [
        ("cart", "[3,4]"),
        ("cart", "[]"),
        ("session:generation", "1"),
        ("session:ticket", "1"),
    ] {
        assert!(write(&store, id, name, value).await.unwrap());
    }
    assert!(write(&store, alice, "cart", "[1]").await.unwrap());

    // `Absent` comes before `Full`.
    let change = set("cart", "[1]");
    let late = store.apply(ended, &change, copy_of_ended.as_ref()).await;
    assert_matches!(late, Ok(ApplyOutcome::Absent));
}

#[tokio::test]
async fn web_views_and_impersonations_have_the_room_of_users() {
    let server = RedisServer::start(&[]);
    let store = fill(&server, 93).await;
    assert_refused(try_visitor(&store).await, ErrorKind::Full);

    let sessions = Sessions::new(store);
    let alice = sessions.open(Presented::nothing());
    let ticket = sessions.begin_sign_in("alice").await.unwrap();
    alice.sign_in(SignIn::new(ticket)).await.unwrap();

    let view = sessions.open(Presented::nothing());
    let code = alice.web_view_code().await.unwrap();
    view.open_web_view(&code).await.unwrap();
    alice.act_as("customer 17").await.unwrap();

    for child in [view, alice] {
        child.insert("cart", &[1, 2]).await.unwrap();
        child.save().await.unwrap();
    }
}
