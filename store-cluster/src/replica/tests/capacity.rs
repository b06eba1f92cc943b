//! A full replica, and the amount of work that it does under its lock.

use std::time::Duration;

use session_core::Timeouts;
use session_core::store::{NewRecord, SessionId, Shard, Subject};

use super::support::{NOW, after, hash, pair, replica};
use crate::replica::{Effects, LookedUp, Now, Replica, ReplicaError};

const HOUR: u64 = 3_600;

fn lasting(seconds: u64) -> NewRecord {
    NewRecord::new(
        hash(1),
        Timeouts::new(Duration::from_secs(seconds)).with_idle(Duration::from_mins(30)),
    )
}

fn visit(at: &mut Replica, now: Now, seconds: u64) -> Result<(), ReplicaError> {
    let id = SessionId::generate(Shard::random());
    let created = at.create(now, id, &lasting(seconds), &mut Effects::new());
    created.map(drop)
}

fn user(number: usize) -> Subject {
    Subject::new(format!("user {number}")).unwrap()
}

fn sign_in(at: &mut Replica, now: Now, user: &Subject) -> Result<(), ReplicaError> {
    let id = SessionId::generate(at.shard_of(user));
    let ticket = at.ticket(now, user)?;
    let signed_in = at.sign_in(now, &ticket, id, &lasting(HOUR), None, &mut Effects::new());
    signed_in.map(drop)
}

/// Adds so many sessions, and makes that the limit. `life` gives the seconds for each number.
fn fill(at: &mut Replica, sessions: u64, life: impl Fn(u64) -> u64) {
    for number in 0..sessions {
        visit(at, NOW, life(number)).unwrap();
    }
    at.options.max_sessions = at.usage().sessions;
}

#[test]
fn a_refused_visitor_costs_few_steps_while_sessions_keep_expiring() {
    let mut full = replica(1);
    fill(&mut full, 3_000, |number| 60 + number);

    for second in 60..70 {
        full.table.steps.set(0);
        assert_eq!(
            visit(&mut full, after(second), HOUR),
            Err(ReplicaError::Full)
        );
        assert!(full.table.steps.get() < 3_000);
    }
}

#[test]
fn no_write_searches_the_whole_table_when_all_sessions_expire_at_once() {
    let (mut full, _) = pair();
    full.tick(NOW, &mut Effects::new());
    fill(&mut full, 6_000, |_| 600);

    // The other node has yet to agree with this clock, so nothing may be removed.
    let jumped = Now {
        uptime: NOW.uptime,
        ..after(HOUR)
    };
    full.table.steps.set(0);
    sign_in(&mut full, jumped, &user(0)).unwrap();
    assert!(full.table.steps.take() < 6_000);
    assert_eq!(full.usage().sessions, 6_001);

    // Far above the limit, the next write continues the search.
    full.options.max_sessions = 10;
    assert_eq!(visit(&mut full, after(HOUR), HOUR), Err(ReplicaError::Full));
    visit(&mut full, after(HOUR), HOUR).unwrap();
}

#[test]
fn users_sign_in_on_a_node_that_is_full_of_mostly_expired_sessions() {
    let mut full = replica(1);
    fill(
        &mut full,
        3_000,
        |number| if number < 2_000 { 60 } else { HOUR },
    );

    // The first rows are already clean, and other nodes have pushed this one above its limit.
    for _ in 0..4 {
        full.tick(after(600), &mut Effects::new());
    }
    full.options.max_sessions = full.usage().sessions - 500;

    for number in 0..500 {
        sign_in(&mut full, after(600), &user(number)).unwrap();
    }
}

#[test]
fn expired_fences_are_removed_a_few_at_a_time() {
    let mut one = replica(1);
    let effects = &mut Effects::new();
    for number in 0..1_000 {
        one.options.max_lifetime = Duration::from_secs(if number % 2 == 0 { 60 } else { HOUR });
        one.revoke(NOW, &user(number), None, LookedUp::Yes, effects)
            .unwrap();
    }

    one.tick(after(600), effects);
    assert!(one.fences.len() > 700);

    for _ in 0..3 {
        one.tick(after(600), effects);
    }
    assert_eq!(one.fences.len(), 500);
}
