//! One simulation of the whole product: a seed makes a story, the story is played on real servers
//! in simulated time, and a model checks every answer. See the README beside this folder.

#![cfg(test)]

mod coverage;
mod generate;
mod honest;
mod model;
mod moves;
mod play;
mod search;
mod setup;
mod shrink;
mod story;
mod world;

use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use std::{env, fs};

use test_example::Tier;

use crate::coverage::Coverage;
use crate::search::{Findings, search};
use crate::story::{Playable, Step, Story};
use crate::world::Backend;

/// The seeds of an ordinary run. They are fixed, so that a change is judged by the same stories.
const MEMORY_SEEDS: Range<u64> = 0..1_200;
/// Of these, only the stories with a pair of moves that those lack are played.
const SPARE_SEEDS: Range<u64> = 1_225..20_000;
const SQLITE_SEEDS: Range<u64> = 1_200..1_225;
/// The part of the seeds in memory that the quick tier plays: too few for every pair of moves.
const QUICK_SEEDS: Range<u64> = 0..100;
/// The stores of the honest stories, each with its first seed.
const HONEST_SEEDS: [(&str, u64); 2] = [("memory", 0), ("keyed-memory", 10_000)];
/// Honest stories are short, so some pairs of moves take many seeds.
const SPARE_HONEST_SEEDS: Range<u64> = 20_000..200_000;

#[test]
fn random_stories_keep_the_promises() {
    if let Some(findings) = long_run::<Step>() {
        return findings.assert_none();
    }
    if is_above_quick_tier() {
        let mut findings = search::<Step>("memory", MEMORY_SEEDS, Duration::MAX);
        findings.assert_none();
        play_missing_pairs::<Step>("memory", SPARE_SEEDS, &mut findings.coverage);
        findings.coverage.assert_complete();
    } else {
        search::<Step>("memory", QUICK_SEEDS, Duration::MAX).assert_none();
    }
    search::<Step>("sqlite", SQLITE_SEEDS, Duration::MAX).assert_none();
}

#[test]
fn recorded_stories_keep_the_promises() {
    replay::<Step>("stories", &store());
}

#[test]
fn honest_stories_sign_nobody_out() {
    if let Some(findings) = long_run::<honest::Step>() {
        return findings.assert_none();
    }

    let is_complete = is_above_quick_tier();
    for (store, first) in HONEST_SEEDS {
        let count = if is_complete { 1_000 } else { 100 };
        let mut findings = search::<honest::Step>(store, first..first + count, Duration::MAX);
        findings.assert_none();
        if is_complete {
            play_missing_pairs::<honest::Step>(store, SPARE_HONEST_SEEDS, &mut findings.coverage);
            findings.coverage.assert_complete();
        }
    }
}

#[test]
fn recorded_honest_stories_sign_nobody_out() {
    replay::<honest::Step>("stories/honest", "keyed-memory");
}

/// Plays the stories that are recorded in a folder, or in one file.
fn replay<S: Playable>(path: &str, store: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    let files = match path.read_dir() {
        Ok(folder) => folder.map(|file| file.unwrap().path()).collect(),
        Err(_) => vec![path],
    };

    let backend = Backend::open(store);
    let mut failures = String::new();
    for file in files.iter().filter(|file| !file.is_dir()) {
        let story: Story<S> = fs::read_to_string(file).unwrap().parse().unwrap();
        let report = S::play(&story, &backend);
        // A story that needs one of these excuses would pass with its fault, too.
        let hides_fault = |name: &String| matches!(name.get(..3), Some("E35" | "E51" | "E52"));
        if report.failure.is_some() || report.excuses.iter().any(hides_fault) {
            failures += &format!("\n{} {:?}\n{report}", file.display(), report.excuses);
        }
    }
    assert!(failures.is_empty(), "{failures}");
}

fn play_missing_pairs<S: Playable>(store: &str, seeds: Range<u64>, coverage: &mut Coverage) {
    let backend = Backend::open(store);
    for seed in seeds {
        if coverage.has_all_pairs() {
            return;
        }

        let story = S::generate(seed);
        if coverage.may_gain_from(&story) {
            let report = S::play(&story, &backend);
            assert!(report.failure.is_none(), "seed {seed}\n{report}");
            coverage.add(&report.played);
        }
    }
}

/// Runs the search that the environment asks for, if it asks for one.
fn long_run<S: Playable>() -> Option<Findings<S>> {
    let seeds = env::var("SESSION_TEST_SEEDS").ok().map(|seeds| {
        let (first, end) = seeds.split_once("..").expect("seeds such as 0..100000");
        first.parse().unwrap()..end.parse().unwrap()
    });
    let seconds = env::var("SESSION_TEST_SECONDS").ok();
    let time = seconds.map(|seconds| Duration::from_secs(seconds.parse().unwrap()));
    (seeds.is_some() || time.is_some()).then(|| {
        let seeds = seeds.unwrap_or(0..u64::MAX);
        search(&store(), seeds, time.unwrap_or(Duration::MAX))
    })
}

fn is_above_quick_tier() -> bool {
    Tier::for_sample() > Some(Tier::Quick)
}

fn store() -> String {
    env::var("SESSION_TEST_STORE").unwrap_or_else(|_| "memory".to_owned())
}
