//! Clause 8: expiry is derived, and honoured at read, to the millisecond.

use std::time::Duration;

use session_core::store::{Change, Clock as _, NewRecord};
use session_core::{SystemClock, Timeouts};
use tokio::time::sleep;

use super::limit::refuse;
use crate::case::Case;
use crate::context::{Context, fresh_id, fresh_secret, fresh_subject};
use crate::expect::{ExpectAdmission, ExpectApplication, ExpectCreation, ExpectLoaded};
use crate::sample::{Session, lasting, millis, mins, secs, set, sorted, touch};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Uses sessions 1 ms before their idle timeout, and exactly at it.
        clause_08_at_the_very_millisecond_of_its_idle_timeout_a_session_is_expired: Clock,
        /// Uses sessions 1 ms before their deadline, and exactly at it.
        clause_08_at_the_very_millisecond_of_its_deadline_a_session_is_expired: Clock,
        /// Lets three of four sessions expire, then lists, signs in under a limit, and revokes.
        clause_08_no_verb_sees_an_expired_session: Clock,
        /// Edits a session every second without a touch, then loads it at its idle timeout.
        clause_08_an_edit_does_not_postpone_the_idle_timeout: Clock,
        /// Shortens a session to 1,234 ms, then uses it 1 ms before and at that time.
        clause_08_a_shortened_life_ends_at_its_millisecond: Clock,
        /// Shortens a session to more time than it has left, and to less.
        clause_08_a_deadline_is_never_moved_out: Clock,
        /// Shortens a session to zero, then loads, touches and lists it.
        clause_08_a_life_shortened_to_nothing_ends_at_once,
        /// Creates sessions with endless timeouts, then loads them just before and at 400 days.
        clause_08_limits_of_any_length_neither_panic_nor_last_for_ever: Clock,
        /// Creates sessions with a timeout of zero, then loads and lists them.
        clause_08_a_session_without_limits_at_all_is_expired_at_once,
        /// Sets the clock back by 90 minutes, then loads, changes and lists a session.
        clause_08_a_clock_that_steps_back_ends_nothing: Clock,
        /// Creates sessions for 400 ms, and uses them 500 ms later.
        clause_08_a_session_expires_by_a_clock_that_runs: RunningClock,
        /// Touches a session with an idle timeout of 4 s every 900 ms.
        clause_08_uses_keep_a_session_alive_by_a_clock_that_runs: RunningClock,
        /// Touches a session with a lifetime of 2 s for 2.5 s, then loads it.
        clause_08_no_use_outlives_the_deadline_by_a_clock_that_runs: RunningClock,
        /// Compares the time of a new session with this machine's clock.
        clause_08_a_clock_that_runs_tells_the_time: RunningClock,
    ]
}

/// Checks that a session is live 1 ms before its expiry, and gone exactly at it.
async fn expires_at(given: &Context, session: &Session) {
    let expiry = given.load(session.id).await.live().expires_at();

    given.clock().set(expiry - millis(1));
    given.load(session.id).await.live();
    given.change(session.id, set("last", "1")).await;

    given.clock().set(expiry);
    given.load(session.id).await.absent();
    let late = set("late", "1").touch();
    given.apply(session.id, &late, None).await.absent();
    expect_eq!(given.delete(session.id).await, false);
    given.load(session.id).await.dead();
}

/// SECURITY 28
async fn clause_08_at_the_very_millisecond_of_its_idle_timeout_a_session_is_expired(
    given: Context,
) {
    for idle in [millis(1), millis(1001), mins(30)] {
        let timeouts = Timeouts::new(mins(60)).with_idle(idle);
        let visitor = given.visitor_for(timeouts).await;
        let created = given.now();
        expect_eq!(visitor.record.expires_at(), created + idle);
        expires_at(&given, &visitor).await;

        let user = given.user_for(&fresh_subject(), timeouts).await;
        expires_at(&given, &user).await;
    }
}

/// SECURITY 29
async fn clause_08_at_the_very_millisecond_of_its_deadline_a_session_is_expired(given: Context) {
    for absolute in [millis(1), millis(1001), mins(60), Timeouts::MAX_ABSOLUTE] {
        let timeouts = Timeouts::new(absolute).without_idle();
        let visitor = given.visitor_for(timeouts).await;
        let created = given.now();
        expect_eq!(visitor.record.expires_at(), created + absolute);
        expires_at(&given, &visitor).await;

        let user = given.user_for(&fresh_subject(), timeouts).await;
        expires_at(&given, &user).await;
    }
}

async fn clause_08_no_verb_sees_an_expired_session(given: Context) {
    let subject = fresh_subject();
    let short = Timeouts::new(mins(60)).with_idle(mins(1));
    for _ in 0..3 {
        given.user_for(&subject, short).await;
    }
    given.advance(secs(30));
    let lives = given.user_for(&subject, short).await;

    given.advance(secs(30));
    expect_eq!(given.listed(&subject).await, [lives.id]);

    let ticket = given.ticket(&subject).await;
    let id = given.id_of(&subject);
    given.sign_in(&ticket, id, refuse(2)).await.admitted_alone();
    let ended = given.store().revoke(&subject, None).await.unwrap();
    expect_eq!(sorted(ended), sorted([lives.id, id]));
}

async fn clause_08_an_edit_does_not_postpone_the_idle_timeout(given: Context) {
    let id = given
        .visitor_for(Timeouts::new(mins(60)).with_idle(secs(10)))
        .await
        .id;

    for _ in 0..9 {
        given.advance(secs(1));
        given.change(id, set("a", "1")).await;
    }

    given.advance(secs(1));
    given.load(id).await.absent();
}

async fn clause_08_a_shortened_life_ends_at_its_millisecond(given: Context) {
    for idle in [mins(30), mins(90)] {
        let session = given
            .visitor_for(Timeouts::new(mins(120)).with_idle(idle))
            .await;
        given.advance(secs(10));

        let shortened = given.now() + millis(1234);
        let record = given
            .change(session.id, Change::new().shorten(millis(1234)))
            .await;
        expect_eq!(record.deadline(), shortened);
        expect_eq!(given.load(session.id).await.live(), record);

        given.advance(millis(1233));
        given.change(session.id, touch()).await;

        given.advance(millis(1));
        given.load(session.id).await.absent();
    }
}

async fn clause_08_a_deadline_is_never_moved_out(given: Context) {
    let session = given.visitor_for(lasting(mins(10))).await;
    let deadline = session.record.deadline();

    for life in [mins(10) + millis(1), Timeouts::MAX_ABSOLUTE, Duration::MAX] {
        given.change(session.id, Change::new().shorten(life)).await;
        expect_eq!(given.load(session.id).await.live().deadline(), deadline);
    }

    given
        .change(session.id, Change::new().shorten(mins(5)))
        .await;
    given
        .change(session.id, Change::new().shorten(mins(6)))
        .await;
    let record = given.load(session.id).await.live();
    expect_eq!(record.deadline(), deadline - mins(5));
}

async fn clause_08_a_life_shortened_to_nothing_ends_at_once(given: Context) {
    let (subject, user) = given.some_user().await;
    given
        .change(user.id, Change::new().shorten(Duration::ZERO))
        .await;

    given.load(user.id).await.dead();
    given.apply(user.id, &touch(), None).await.absent();
    expect_eq!(given.listed(&subject).await, []);
}

/// SECURITY 33
async fn clause_08_limits_of_any_length_neither_panic_nor_last_for_ever(given: Context) {
    let start = given.now();
    let endless = Timeouts::new(Duration::MAX);
    let mut sessions = Vec::new();
    for timeouts in [
        endless.without_idle(),
        endless.with_idle(Duration::MAX),
        endless
            .with_idle(Timeouts::MAX_ABSOLUTE * 2)
            .with_renewal(Duration::MAX),
    ] {
        sessions.push(given.visitor_for(timeouts).await);
        sessions.push(given.user_for(&fresh_subject(), timeouts).await);
    }

    for session in &sessions {
        expect_eq!(session.record.deadline(), start + Timeouts::MAX_ABSOLUTE);
    }

    given
        .clock()
        .set(start + Timeouts::MAX_ABSOLUTE - millis(1));
    for session in &sessions {
        given.change(session.id, touch()).await;
        given.load(session.id).await.live();
    }

    given.advance(millis(1));
    for session in &sessions {
        given.load(session.id).await.absent();
    }
}

/// SECURITY 33
async fn clause_08_a_session_without_limits_at_all_is_expired_at_once(given: Context) {
    for timeouts in [
        lasting(Duration::ZERO),
        Timeouts::new(mins(1)).with_idle(Duration::ZERO),
    ] {
        let id = fresh_id();
        let subject = fresh_subject();
        let new = NewRecord::new(fresh_secret(), timeouts);
        given.create(id, &new).await.created();
        given.load(id).await.dead();

        let user = given.user_for(&subject, timeouts).await;
        given.load(user.id).await.dead();
        expect_eq!(given.listed(&subject).await, []);
    }
}

/// SECURITY 33
async fn clause_08_a_clock_that_steps_back_ends_nothing(given: Context) {
    let (subject, user) = given.some_user().await;
    let start = given.now();

    given.clock().set(start - mins(90));
    expect_eq!(given.load(user.id).await.live(), user.record);
    let record = given.change(user.id, set("a", "1").touch()).await;
    expect_eq!(record.last_seen_at(), start);
    expect_eq!(given.listed(&subject).await, [user.id]);

    given.clock().set(start);
    expect_eq!(given.load(user.id).await.live(), record);
}

async fn clause_08_a_session_expires_by_a_clock_that_runs(given: Context) {
    let timeouts = [
        Timeouts::new(mins(60)).with_idle(millis(400)),
        Timeouts::new(millis(400)).without_idle(),
    ];
    for timeouts in timeouts {
        let subject = fresh_subject();
        let user = given.user_for(&subject, timeouts).await;
        let visitor = given.visitor_for(timeouts).await;

        sleep(millis(500)).await;
        for id in [user.id, visitor.id] {
            given.load(id).await.dead();
            given.apply(id, &touch(), None).await.absent();
            expect_eq!(given.delete(id).await, false);
        }
        expect_eq!(given.listed(&subject).await, []);
    }
}

async fn clause_08_uses_keep_a_session_alive_by_a_clock_that_runs(given: Context) {
    // Far longer than the pauses, so that a slow machine does not let it expire in between.
    let timeouts = Timeouts::new(mins(60)).with_idle(secs(4));
    let id = given.visitor_for(timeouts).await.id;
    let mut last = given.load(id).await.live();

    for _ in 0..6 {
        sleep(millis(900)).await;
        let touched = given.change(id, touch()).await;
        assert!(touched.last_seen_at() >= last.last_seen_at() + millis(500));
        expect_eq!(touched.revision(), last.revision());
        last = touched;
    }

    assert!(last.last_seen_at() > last.created_at() + secs(4));
    given.load(id).await.live();
}

async fn clause_08_no_use_outlives_the_deadline_by_a_clock_that_runs(given: Context) {
    let timeouts = Timeouts::new(secs(2)).with_idle(secs(2));
    let id = given.visitor_for(timeouts).await.id;

    for _ in 0..5 {
        sleep(millis(500)).await;
        given.apply(id, &touch(), None).await.unwrap();
    }

    given.load(id).await.dead();
}

/// Catches a database that reports local time instead of UTC. Its clock would jump by an hour when
/// daylight saving time begins, and so expire sessions early.
async fn clause_08_a_clock_that_runs_tells_the_time(given: Context) {
    let there = given.visitor().await.record.last_seen_at();
    let here = SystemClock.now();

    let apart = here.since(there).max(there.since(here));
    assert!(
        apart < mins(1),
        "the store's clock and this machine's are {apart:?} apart"
    );
}
