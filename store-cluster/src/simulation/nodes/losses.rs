//! The others' reports about a node that they cannot reach, and about its sessions.

use futures_util::FutureExt;
use session_core::store::Status;

use super::checks::SETTLE;
use super::events::{Event, Lasts};
use super::users::Answer;
use super::world::World;

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_majority_never_denies_the_sessions_of_a_node_that_it_cannot_reach() {
    let mut world = World::new(0, false);
    world.start_cluster(3).unwrap();
    world.happen(Event::SetClock(-15, Lasts::Long), 2).unwrap();
    world.wait(4 * 60);

    // Every second user has a phone.
    world.sign_in(2);
    world.sign_in(2);
    let phone = world.accounts[1].credential.clone();
    let (page, phone) = world.present(0, phone, None);
    assert_eq!(page.answer, Answer::TryAgain);

    let is_confirmed = world.request(0, |sessions| async move { phone.sign_out(&sessions).await });
    assert!(!is_confirmed);
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn a_dropped_node_is_reported_as_down_while_the_dns_lists_it() {
    let mut world = World::new(0, true);
    world.start_cluster(3).unwrap();
    world.happen(Event::CutOff(Lasts::Long), 2).unwrap();
    world.wait(60);
    assert_eq!(world.inspect(0, |store| store.members().len()), 1);
    assert_eq!(reported_down(&world, 0), ["n2"]);
    assert_eq!(reported_down(&world, 2), ["n0", "n1"]);

    world.kill(2);
    world.wait(SETTLE);
    assert_eq!(reported_down(&world, 0), [""; 0]);

    // A new node gets its address.
    world.network.lock().cut_off.clear();
    let heir = world.add_machine();
    world.machines[heir].addr = world.machines[2].addr;
    world.start(heir);
    world.wait(2 * SETTLE);
    assert_eq!(reported_down(&world, 0), [""; 0]);
}

/// Returns the nodes whose `session_cluster_member_up` is 0 on a machine.
fn reported_down(world: &World, machine: usize) -> Vec<String> {
    let status = world.inspect(machine, |store| store.status().now_or_never());
    let figures = status.unwrap().unwrap().figures.into_iter();
    figures
        .filter(|figure| figure.name == "session_cluster_member_up" && figure.value == 0)
        .map(|figure| figure.labels[0].1.to_string())
        .collect()
}
