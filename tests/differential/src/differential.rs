//! Plays random programs three times: on a peer's own layer, on the bridge, and moving from one to
//! the other. Whatever a user sees differently must be a row of
//! `docs/reference/bridge-differences.md`, and every row must occur.
//!
//! `SESSION_TEST_SEEDS=20000 cargo test --test differential -- --nocapture` plays more programs,
//! and `SESSION_TEST_SEED=17,42` only these.

#![cfg(test)]

mod actix;
mod browser;
mod compare;
mod program;
mod rows;
mod tower;
mod world;

use std::collections::{BTreeMap, BTreeSet};

use crate::compare::{Disagreement, compare};
use crate::program::{Framework, Program};
use crate::world::Peer;

/// The number of programs for each version of a peer.
const SEEDS: u64 = 100;

#[test]
fn the_bridge_does_what_tower_sessions_does() {
    let rows = [search::<tower::v0_14::App>(), search::<tower::v0_15::App>()];
    assert_table(Framework::Tower, &rows);
}

#[test]
fn the_bridge_does_what_actix_session_does() {
    let rows = [
        search::<actix::v0_10::App>(),
        search::<actix::v0_11::App>(),
        search::<actix::v0_12::App>(),
    ];
    assert_table(Framework::Actix, &rows);
}

/// Checks that exactly the framework's rows of the table have occurred.
fn assert_table(framework: Framework, occurred: &[Option<BTreeSet<&str>>]) {
    assert!(
        occurred.iter().all(Option::is_some),
        "a peer and its bridge disagree"
    );
    if std::env::var_os("SESSION_TEST_SEED").is_some() {
        return;
    }
    let peers = ["both", &format!("{framework:?}").to_lowercase()];
    let page = include_str!("../../../docs/reference/bridge-differences.md");
    let listed = page.lines().filter_map(|line| {
        let mut cells = line.strip_prefix("| ")?.split(" | ");
        let (name, peer) = (cells.next()?, cells.next()?);
        peers.contains(&peer).then_some(name)
    });
    let occurred = occurred.iter().flatten().flatten().copied();
    assert_eq!(BTreeSet::from_iter(occurred), BTreeSet::from_iter(listed));
}

/// Returns the rows that have occurred, or prints a shrunk program for each kind of disagreement.
fn search<P: Peer>() -> Option<BTreeSet<&'static str>> {
    test_support::log::Log::capture();
    let system = actix_web::rt::System::new();
    let play = |program: &Program| system.block_on(Box::pin(compare::<P>(program)));
    let mut rows = BTreeMap::<_, u64>::new();
    let mut failures = BTreeMap::<_, Vec<_>>::new();
    // Each version gets other programs.
    let generate = |seed| Program::generate(P::FRAMEWORK, seed * 100 + P::MINOR_VERSION);
    for seed in seeds() {
        match play(&generate(seed)) {
            Ok(occurred) => {
                for row in occurred {
                    *rows.entry(row).or_default() += 1;
                }
            }
            Err(disagreement) => failures.entry(disagreement.kind).or_default().push(seed),
        }
    }
    let name = std::any::type_name::<P>();
    println!("{name}: {} programs, {rows:?}", seeds().len());
    for (kind, seeds) in &failures {
        let is_of_kind = |disagreement: Disagreement| disagreement.kind == *kind;
        let program = generate(seeds[0]).shrink(|program| play(program).is_err_and(is_of_kind));
        let details = play(&program).unwrap_err().details;
        println!("\n{kind}, seeds {seeds:?}\n{program:?}\n{details}");
    }
    failures.is_empty().then(|| rows.into_keys().collect())
}

fn seeds() -> Vec<u64> {
    let number = |text: &str| text.parse().unwrap();
    match ["SESSION_TEST_SEED", "SESSION_TEST_SEEDS"].map(std::env::var) {
        [Ok(list), _] => list.split(',').map(number).collect(),
        [_, count] => (0..count.as_deref().map_or(SEEDS, number)).collect(),
    }
}
