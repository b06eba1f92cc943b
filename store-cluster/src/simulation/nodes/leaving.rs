//! Nodes that leave gracefully, and come back.

use super::world::World;

const SEED: usize = 0;

/// Starts five nodes that have the first as their only seed.
fn five_nodes() -> World {
    let mut world = World::new(0, false);
    for _ in 0..5 {
        let machine = world.add_machine();
        start(&mut world, machine);
    }
    world
}

/// Starts a node, and waits until it is linked with all others.
fn start(world: &mut World, machine: usize) {
    let seed = world.machines[SEED].addr.to_string();
    world.members.push(machine);
    world.start_with(machine, |builder| builder.seeds([seed.as_str()]));
    assert!(world.wait_until(30, World::are_linked));
}

fn leave(world: &mut World, machine: usize) {
    world.stop(machine);
    world.members.retain(|member| *member != machine);
    world.wait(10);
}

#[test]
fn a_node_that_has_left_is_not_dialled_and_can_come_back() {
    let mut world = five_nodes();
    leave(&mut world, 4);

    world.network.lock().dials = 0;
    world.wait(11);
    assert_eq!(world.network.lock().dials, 0);

    start(&mut world, 4);
}

#[test]
fn the_others_find_a_node_that_returns_while_the_seed_is_away_and_then_the_seed() {
    let mut world = five_nodes();
    leave(&mut world, SEED);
    leave(&mut world, 4);

    // The calls are five seconds apart and can get lost, so it may start alone first.
    start(&mut world, 4);
    start(&mut world, SEED);
}
