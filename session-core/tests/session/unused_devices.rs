//! Remembered sign-ins whose cookie never comes back: a lost response, or an intruder who waits.

use session_core::SessionId;

use crate::support::{Jar, World};

async fn remembered(world: &World, mut jar: Jar) -> Jar {
    let sign_in = world.sign_in_as("alice").await.remember_if(true);
    world.submit(&mut jar, sign_in).await;
    jar
}

/// Returns the devices that a browser is shown, and whether a template finds each unused.
async fn listed(world: &World, jar: &Jar) -> Vec<(SessionId, bool)> {
    let devices = world.request(jar).devices().await.unwrap();
    let is_unused = |device| serde_json::to_value(device).unwrap()["is_unused"] == true;
    devices
        .iter()
        .map(|device| (device.id, is_unused(device)))
        .collect()
}

/// SECURITY 140
#[tokio::test]
async fn the_owner_sees_one_after_weeks_and_can_end_it() {
    let world = World::new();
    let mut intruder = remembered(&world, Jar::default()).await;
    let unused = world.id(&intruder).await;
    world.pass(20 * 24 * 60 * 60);

    let owner = remembered(&world, Jar::default()).await;
    let own = world.id(&owner).await;
    assert_eq!(listed(&world, &owner).await, [(own, false), (unused, true)]);

    world.request(&owner).sign_out_device(unused).await.unwrap();
    assert_eq!(world.who(&mut intruder).await, None);
}

/// SECURITY 140
#[tokio::test]
async fn its_predecessor_is_listed_until_it_is_used() {
    let world = World::new();
    let owner = world.signed_in("alice").await;
    world.pass(1);
    let previous = world.signed_in("alice").await;
    world.pass(1);
    let mut next = remembered(&world, previous.clone()).await;
    world.pass(60);

    let own = (world.id(&owner).await, false);
    let old = (world.id(&previous).await, false);
    let new = world.id(&next).await;
    assert_eq!(listed(&world, &owner).await, [(new, true), old, own]);

    world.who(&mut next).await;
    assert_eq!(listed(&world, &owner).await, [(new, false), own]);
}

#[tokio::test]
async fn a_browser_that_ends_its_own_lost_sign_in_stays_signed_in() {
    let world = World::new();
    let mut browser = world.signed_in("alice").await;
    let mut lost = remembered(&world, browser.clone()).await;
    world.pass(60);

    let id = world.id(&lost).await;
    assert!(world.request(&browser).sign_out_device(id).await.unwrap());

    assert_eq!(world.who(&mut lost).await, None);
    assert!(world.who(&mut browser).await.is_some());
}
