//! `Users::load` shares a pool of connections with the handlers.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use http::StatusCode;
use parking_lot::Mutex;
use test_example::Db;
use tokio::time::sleep;

use crate::client::{assert_problem, get, post, text, with};
use crate::site::later;
use crate::suite::Case;
use crate::world::{Given, World, read_n, sign_out};

const SECOND: Duration = Duration::from_secs(1);

pub(super) fn cases() -> Vec<Case> {
    cases![
        handlers_that_hold_all_connections_are_served,
        a_site_recovers_from_a_stall_of_its_pool,
        a_sign_out_works_while_the_pool_hangs,
        a_stream_recovers_from_a_failed_load,
        four_clicks_during_a_stall_book_once,
        a_tab_that_is_closed_during_a_stall_still_signs_out,
    ]
}

/// Sends 50 requests whose handlers write an entry while they hold a connection.
async fn rush(world: &World, cookie: &str) -> Vec<StatusCode> {
    let requests = (0..50).map(|_| {
        let db = world.db.clone();
        world.play(with(post("/"), cookie), async move |session| {
            let _connection = db.connection().await;
            sleep(SECOND / 50).await;
            session.insert("n", &1).await?;
            Ok(StatusCode::OK)
        })
    });

    let responses = join_all(requests).await;
    responses.iter().map(|response| response.status()).collect()
}

async fn handlers_that_hold_all_connections_are_served(given: Given) {
    let world = given.with_users().world().await;
    let alice = world.signed_in("alice").await;

    assert_eq!(rush(&world, &alice).await, [StatusCode::OK; 50]);
    assert_eq!(world.n(&alice).await, Some(1));
}

async fn a_site_recovers_from_a_stall_of_its_pool(given: Given) {
    let world = given.with_users().world().await;
    let alice = world.signed_in("alice").await;

    let connections = join_all([(); Db::CONNECTIONS].map(|()| world.db.connection())).await;
    let stall = async {
        sleep(3 * SECOND).await;
        drop(connections);
        rush(&world, &alice).await
    };

    let (_, afterwards) = tokio::join!(rush(&world, &alice), stall);
    assert_eq!(afterwards, [StatusCode::OK; 50]);
}

async fn a_sign_out_works_while_the_pool_hangs(given: Given) {
    let world = given.with_users().world().await;
    let alice = world.signed_in("alice").await;
    let bob = world.signed_in("bob").await;

    let _connections = join_all([(); Db::CONNECTIONS].map(|()| world.db.connection())).await;
    let (signed_out, read) = tokio::join!(
        world.play(with(post("/"), &alice), sign_out),
        world.play(with(get("/"), &bob), read_n),
    );

    assert_eq!(signed_out.status(), 200);
    assert_eq!(world.id(&alice).await, None);
    assert_problem(read, 503, "unavailable").await;
}

async fn a_stream_recovers_from_a_failed_load(given: Given) {
    let world = given.with_users().world().await;
    let alice = world.signed_in("alice").await;

    let db = world.db.clone();
    db.set_down(true);
    let response = world.play(with(get("/"), &alice), async |session| {
        later(async move {
            session.subject().await.unwrap_err();
            db.set_down(false);

            sleep(SECOND).await;
            session.subject().await.unwrap().unwrap()
        })
    });
    assert_eq!(text(response.await).await, "alice");
}

/// Drops a request, and with it its connection, once it is waiting for the pool.
async fn abandon(db: &Db, request: impl Future) {
    tokio::select! {
        _ = request => unreachable!("the pool is stalled"),
        () = demand_reaches(db, Db::CONNECTIONS + 1) => {}
    }
    demand_reaches(db, Db::CONNECTIONS).await;
}

async fn demand_reaches(db: &Db, demand: usize) {
    while db.demand() != demand {
        sleep(SECOND / 100).await;
    }
}

async fn four_clicks_during_a_stall_book_once(given: Given) {
    let world = given.with_users().world().await;
    let alice = world.signed_in("alice").await;
    let bookings = Arc::new(Mutex::new(Vec::new()));
    let click = || {
        let db = world.db.clone();
        let bookings = Arc::clone(&bookings);
        world.play(with(post("/"), &alice), async move |session| {
            let user = session.subject().await.ok().flatten();
            let _connection = db.connection().await;
            bookings.lock().push(user);
            StatusCode::OK
        })
    };

    let connections = join_all([(); Db::CONNECTIONS].map(|()| world.db.connection())).await;
    for _ in 0..3 {
        abandon(&world.db, click()).await;
    }
    drop(connections);

    assert_eq!(click().await.status(), 200);
    assert_eq!(*bookings.lock(), [Some("alice".to_owned())]);
}

async fn a_tab_that_is_closed_during_a_stall_still_signs_out(given: Given) {
    let world = given.with_users().world().await;
    let browsers = [
        (get("/"), world.signed_in("alice").await),
        (post("/"), world.signed_in("bob").await),
    ];

    let _connections = join_all([(); Db::CONNECTIONS].map(|()| world.db.connection())).await;
    for (request, cookie) in browsers {
        abandon(&world.db, world.play(with(request, &cookie), sign_out)).await;
        while world.id(&cookie).await.is_some() {
            sleep(SECOND / 100).await;
        }
    }
}
