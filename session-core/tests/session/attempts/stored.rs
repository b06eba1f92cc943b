//! The records of attempts: their format, their number, and that they are nobody's session.

use std::collections::BTreeMap;
use std::time::Duration;

use session_core::store::{SessionStore as _, Subject};
use session_core::{AttemptLimit, Timestamp};
use test_example::User;
use test_support::sessions::{entry, new_record, sign_in};

use super::codes::after_password;
use super::{OWNER, THIEF, address, begin, guesses, request, right, settle};
use crate::support::World;

const ENTRY: &str = "session:attempts";

/// Version 1 of the format, which must never change: a salt of 32 sevens, and what a wrong password
/// for `Alice@example.com` and a wrong code for `alice` leave, from 192.0.2.1 at 1,800,000,000 s.
const VERSION_1: [(&str, &str); 4] = [
    ("salt", "BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwc"),
    ("password:600:426", "dQZ3iwHCVBNnKLBVa0nSAAAAAAA"),
    ("password:600:25", "AcJUE3UGd4tnKLBVa0nSAAAAAAA"),
    ("fkeOUVM4HQ0dea7tJb6xeof4:21", "AAAAACnFCZEAAAAAa0nSAAAAAAA"),
];

async fn world_with(records: &[(&str, &str)]) -> World {
    let (world, _) = World::with_users();
    world.clock.set(Timestamp::from_millis(1_800_000_000_000));

    for (name, value) in records {
        let subject = Subject::new(format!("session:attempts:1:{name}")).unwrap();
        let record = new_record().with_entries([entry(ENTRY, &format!("\"{value}\""))]);
        sign_in(&world.store.inner, &subject, &record, None).await;
    }
    world
}

/// Returns the value of each record, by the end of its subject.
async fn records(world: &World) -> BTreeMap<String, String> {
    settle().await;
    let scan = world.store.inner.abilities().scan.unwrap();

    let mut found = BTreeMap::new();
    for (_, record) in scan.scan(None, 10_000).await.unwrap() {
        if let Some(name) = record.subject() {
            let name = name.strip_prefix("session:attempts:1:").unwrap();
            assert_eq!(record.entries().count(), 1);
            let value = record.get(ENTRY).unwrap().trim_matches('"');
            assert_eq!(found.insert(name.to_owned(), value.to_owned()), None);
        }
    }
    found
}

#[tokio::test(start_paused = true)]
async fn version_1_is_written_and_has_no_name_and_no_address() {
    let world = world_with(&VERSION_1[..1]).await;
    guesses(&world.sessions, THIEF, "Alice@example.com", 1).await;
    let session = after_password(&world, THIEF, &User::new("alice")).await;
    drop(session.try_second_factor::<User>().await.unwrap());

    let expected = VERSION_1.map(|(name, value)| (name.to_owned(), value.to_owned()));
    assert_eq!(records(&world).await, BTreeMap::from(expected));
}

#[tokio::test(start_paused = true)]
async fn version_1_is_read() {
    let world = world_with(&VERSION_1).await;
    assert_eq!(
        guesses(&world.sessions, THIEF, "alice@example.com", 11).await,
        9
    );
}

#[tokio::test(start_paused = true)]
async fn records_that_cannot_be_read_are_replaced() {
    let damaged = VERSION_1.map(|(name, _)| (name, "~not Base64"));
    for records in [&damaged[..1], &[VERSION_1[0], damaged[1], damaged[2]]] {
        let world = world_with(records).await;
        assert_eq!(
            guesses(&world.sessions, THIEF, "alice@example.com", 11).await,
            10
        );
    }
}

#[tokio::test(start_paused = true)]
async fn they_are_not_counted_as_sessions_and_end_with_their_window() {
    let world = World::new();
    guesses(&world.sessions, THIEF, "alice", 3).await;
    assert!(records(&world).await.len() > 1);

    let abilities = world.store.inner.abilities();
    assert_eq!(abilities.scan.unwrap().count().await.unwrap(), 0);
    let status = abilities.status.unwrap().status().await.unwrap();
    assert_eq!(status.sessions, Some(0));

    world.pass(600);
    assert_eq!(Vec::from_iter(records(&world).await.into_keys()), ["salt"]);
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_names_leaves_a_bounded_number_of_records_and_refuses_nobody_else() {
    let world = World::new();
    for number in 0..3_000 {
        let name = format!("user {number}");
        begin(&world.sessions, &address(number), &name)
            .await
            .unwrap();
    }

    assert!(records(&world).await.len() <= 513);
    right(&world.sessions, OWNER, "alice").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_full_bucket_forgets_its_oldest_attempts() {
    // Three attempts of somebody else, which make whole groups of Base64.
    let others = "AAAAAQAAAAEAAAABa0nSAAAAAAAAAAABAAAAAQAAAAFrSdIAAAAAAAAAAAEAAAABAAAAAWtJ0gAAAAAA";
    let (bucket, _) = VERSION_1[1];
    let world = world_with(&[VERSION_1[0], (bucket, &others.repeat(100))]).await;

    assert_eq!(
        guesses(&world.sessions, THIEF, "alice@example.com", 11).await,
        10
    );
    assert_eq!(
        records(&world).await[bucket].len(),
        (256 * 20 * 4_usize).div_ceil(3)
    );
}

#[tokio::test(start_paused = true)]
async fn a_longer_window_is_not_cut_short_by_the_records_of_a_shorter_one() {
    let world = World::new();
    let session = request(&world.sessions, THIEF);
    let limit = |seconds| AttemptLimit::new("pin", 1, Duration::from_secs(seconds));
    session.count_attempt(limit(60), "alice").await.unwrap();
    session.count_attempt(limit(3600), "alice").await.unwrap();

    settle().await;
    world.pass(3599);
    assert!(session.count_attempt(limit(3600), "alice").await.is_err());
}
