//! Several servers as one store: one of them stops, or another one is added.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::{ErrorKind, SharedStore};
use session_core::{SessionError, SessionHandle, Sessions, SignIn, StoreError};
use store_layers::{Draining, Sharded};
use store_postgres::PostgresStore;
use store_redis::RedisStore;
use test_soak::worker::Load;
use test_soak::{Durability, Kind, Machine, under_load};
use tokio::time::sleep;

use crate::{GENEROUS, MIXED};

tests![
    a_redis_that_stops_costs_only_its_own_users,
    a_postgres_that_stops_costs_only_its_own_users,
    from_two_redis_to_three_under_load_nobody_is_signed_out,
    from_two_postgres_to_three_under_load_nobody_is_signed_out,
];

fn servers(kind: Kind, count: usize) -> Vec<Machine> {
    let start = |_| Machine::start(kind, Durability::Lossless);
    (0..count).map(start).collect()
}

/// A store on these servers, in the schema or under the prefix `place`. Calls to the one that
/// `stops` time out sooner.
async fn sharded(machines: &[Machine], place: &str, stops: Option<usize>) -> Sharded<SharedStore> {
    let stores = machines.iter().enumerate().map(async |(number, machine)| {
        let limit = if stops == Some(number) {
            MIXED
        } else {
            GENEROUS
        };
        let url = machine.url();
        match machine.kind() {
            Kind::Redis => {
                let store = RedisStore::builder(&url).prefix(&format!("{place}:"));
                Arc::new(store.timeout(limit).connect().await.unwrap()) as SharedStore
            }
            Kind::Postgres => {
                let store = PostgresStore::builder(url).schema(place).timeout(limit);
                store.migrate().await.unwrap();
                Arc::new(store.connect().await.unwrap()) as SharedStore
            }
        }
    });
    Sharded::new(join_all(stores).await).unwrap()
}

async fn sign_in(sessions: &Sessions, user: &str) -> Result<SessionHandle, SessionError> {
    let session = sessions.open(session_core::adapter::Presented::nothing());
    let ticket = sessions.begin_sign_in(user).await?;
    session.sign_in(SignIn::new(ticket)).await?;
    Ok(session)
}

/// Writes, lists the devices and signs in once more, all of which needs the user's server.
async fn use_everything(
    sessions: &Sessions,
    user: &str,
    session: &SessionHandle,
) -> Result<(), SessionError> {
    session
        .update("n", |n: Option<u32>| n.unwrap_or(0) + 1)
        .await?;
    session.devices().await?;
    sign_in(sessions, user).await.map(drop)
}

fn is_unavailable(error: &SessionError) -> bool {
    let is = |error: &StoreError| error.kind() == ErrorKind::Unavailable;
    matches!(error, SessionError::Store(error) if is(error))
}

async fn one_of_three_stops(kind: Kind) {
    let mut machines = servers(kind, 3);
    let sessions = Sessions::new(sharded(&machines, "app", Some(1)).await);
    let sharding = sessions.store().facts().sharding.clone();
    let users: Vec<String> = (0..24).map(|number| format!("user {number}")).collect();
    let signed_in = join_all(users.iter().map(|user| sign_in(&sessions, user))).await;
    let signed_in: Vec<SessionHandle> = signed_in.into_iter().map(Result::unwrap).collect();
    machines[1].pause();
    let used = users.iter().zip(&signed_in).map(async |(user, session)| {
        let subject = session_core::Subject::new(user.as_str()).unwrap();
        let server = (usize::from(sharding.shard_of(&subject).number()) * 3) >> 16;
        (server != 1, use_everything(&sessions, user, session).await)
    });
    let used = join_all(used).await;
    machines[1].resume();
    let served = used.iter().filter(|(is_served, _)| *is_served).count();
    println!("{kind:?}: {served} of {} users were served", users.len());
    assert!((1..users.len()).contains(&served));
    for (user, (is_served, outcome)) in users.iter().zip(used) {
        match outcome {
            Ok(()) => assert!(is_served, "{user} was served by a stopped {kind:?}"),
            Err(error) => assert!(!is_served && is_unavailable(&error), "{user}: {error:?}"),
        }
    }
    // Nobody was signed out, on the server that stopped either.
    let again = Sessions::new(sharded(&machines, "app", None).await);
    for (user, session) in users.iter().zip(&signed_in) {
        let id = session.id().await.unwrap().unwrap();
        let subject = session_core::Subject::new(user.as_str()).unwrap();
        let listed = again.store().sessions_of(&subject).await.unwrap();
        assert!(listed.iter().any(|(listed, _)| *listed == id), "{user}");
    }
}

async fn a_redis_that_stops_costs_only_its_own_users() {
    one_of_three_stops(Kind::Redis).await;
}

async fn a_postgres_that_stops_costs_only_its_own_users() {
    one_of_three_stops(Kind::Postgres).await;
}

/// Two servers of an application, one after the other, as in `docs/operations/scale.md`. Sessions
/// live for two seconds, so that the old list empties.
async fn from_two_to_three(kind: Kind) {
    let machines = servers(kind, 3);
    let mut moves = Vec::new();
    for _ in 0..2 {
        let old = sharded(&machines[..2], "old", None).await;
        let new = sharded(&machines, "new", None).await;
        moves.push(Draining::new(new, old).unwrap());
    }
    let handles = [0, 1].map(|at| Arc::new(moves[at].clone()) as SharedStore);
    let load = Load {
        life: Some(Duration::from_secs(2)),
        places: 2,
        ..Load::new(7)
    };
    let moving = async {
        sleep(Duration::from_secs(1)).await;
        for server in &moves {
            server.switch();
            sleep(Duration::from_secs(1)).await;
        }
        while moves[0].left(1).await.unwrap() != Some(0) {
            sleep(Duration::from_millis(50)).await;
        }
        sleep(Duration::from_secs(1)).await;
    };
    let sound = SharedStore::clone(&handles[0]);
    let findings = under_load(handles, sound, load, GENEROUS, moving)
        .await
        .unwrap();
    println!("{kind:?}: {findings}");
    assert!(findings.broken.is_empty(), "{findings}");
    assert!(findings.acknowledged > 0, "{findings}");
}

async fn from_two_redis_to_three_under_load_nobody_is_signed_out() {
    from_two_to_three(Kind::Redis).await;
}

async fn from_two_postgres_to_three_under_load_nobody_is_signed_out() {
    from_two_to_three(Kind::Postgres).await;
}
