//! Clause 2: what was applied last is what is read. Clause 3: the dead never read as live.

use fastrand::Rng;
use session_core::Timeouts;
use session_core::store::record::{OVERLAP, Renewal, SecretHash};
use session_core::store::{Change, Freshness, REMEMBERED, Record, Remember, SessionId, Timestamp};

use crate::case::Case;
use crate::context::{Context, fresh_id, fresh_secret, fresh_subject};
use crate::edges::LONG_LIVES;
use crate::expect::{ExpectAdmission, ExpectApplication, ExpectCreation, ExpectLoaded};
use crate::failure::with_value;
use crate::sample::{
    Session, json, lasting, millis, mins, name, new_record, promote, renew, renew_softly, secs,
    set, touch,
};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Applies 200 random changes, and loads after each.
        clause_02_load_returns_exactly_what_was_last_applied,
        /// Applies 200 random changes while the clock advances, and loads after each.
        clause_02_load_returns_exactly_what_was_last_applied_as_time_passes: Clock,
        /// Applies two changes, the second with a stale copy, and checks what they return.
        clause_02_apply_returns_the_records_before_and_after,
        /// Creates, renews and touches sessions at odd milliseconds, then loads them.
        clause_02_every_instant_is_kept_to_the_millisecond: Clock,
        /// Creates sessions with timeouts of odd milliseconds and of many days, then loads them.
        clause_02_every_limit_in_time_is_kept_to_the_millisecond,
        /// Sets 1,000 entries in one change, then loads them.
        clause_02_a_thousand_entries_come_back,
        /// Loads with each `Freshness` after each change.
        clause_02_both_freshnesses_read_what_this_handle_wrote,
        /// Compares `apply_now` and `load_now` with `apply` and `load`.
        clause_02_a_shortcut_agrees_with_its_method_or_does_nothing,
        /// Calls every method with unused ids, each one bit away from a live session's.
        clause_03_an_id_never_used_is_absent_to_every_verb,
        /// Deletes sessions, then calls every method with their ids.
        clause_03_a_destroyed_session_is_not_there_to_any_verb,
        /// Lets sessions expire, then calls every method with their ids.
        clause_03_an_expired_session_reads_absent: Clock,
        /// Deletes and revokes sessions, then loads their tombstones.
        clause_03_what_ended_is_told_from_what_never_was,
        /// Deletes a session, then loads and deletes it again for 60 s.
        clause_03_what_ended_is_told_for_60_s: Clock,
        /// Deletes one session, then uses other ids in its shard.
        clause_03_no_end_is_told_of_another_session,
    ]
}

/// A source of random changes to one session, which remembers the secrets that it has issued.
struct Walk {
    rng: Rng,
    secrets: Vec<SecretHash>,
}

impl Walk {
    fn change(&mut self, now: &Record) -> Change {
        let mut change = Change::new();
        if self.rng.usize(..12) == 0 {
            change = change.clear();
        }

        for _ in 0..self.rng.usize(..4) {
            let entry = name(["a", "b", "ü", "session:csrf", "z z"][self.rng.usize(..5)]);
            let values = [
                "null",
                "\"\\u0000\"",
                "1.0",
                "{\"a\": [1e2]}",
                "\"😀\"",
                "\" \"",
            ];
            change = match self.rng.usize(..(values.len() + 2)) {
                at if at < values.len() => change.set(entry, json(values[at])),
                _ => change.remove(entry),
            };
        }

        if self.rng.usize(..3) == 0 {
            change = change.touch();
        }
        if self.rng.usize(..4) == 0 {
            change = change.promote(self.secret());
        }

        if self.rng.usize(..4) == 0 {
            let issue = fresh_secret();
            let current = now.slots().last().map(|slot| slot.hash);
            change = change.renew(Renewal {
                issue,
                replaces: current.unwrap_or(issue),
                soft: self.rng.usize(..2) == 0,
            });
            self.secrets.push(issue);
        }

        if self.rng.usize(..20) == 0 {
            change = change.shorten(mins(600));
        }
        if self.rng.usize(..20) == 0 {
            change = change.settle_predecessor();
        }
        if self.rng.usize(..3) == 0 {
            change = change.guarded_by(now.revision());
        }
        change
    }

    fn secret(&mut self) -> SecretHash {
        let at = self.rng.usize(..self.secrets.len());
        self.secrets[at]
    }
}

async fn walk(given: &Context, between: impl Fn(&mut Rng)) {
    let subject = fresh_subject();
    for session in [given.user(&subject).await, given.visitor().await] {
        let Session { id, secret, record } = session;
        let mut walk = Walk {
            rng: given.rng(),
            secrets: vec![secret],
        };
        let mut last = record;
        let mut older = last.clone();

        for _ in 0..200 {
            between(&mut walk.rng);
            let change = walk.change(&last);
            let seen = [None, Some(&last), Some(&older)][walk.rng.usize(..3)];
            if let session_core::store::ApplyOutcome::Applied { previous, record } =
                given.apply(id, &change, seen).await.unwrap()
            {
                expect_eq!(previous, last, "the record before the change");
                older = std::mem::replace(&mut last, record);
            }

            expect_eq!(given.load(id).await.live(), last);
        }
    }
}

async fn clause_02_load_returns_exactly_what_was_last_applied(given: Context) {
    walk(&given, |_| {}).await;
}

async fn clause_02_load_returns_exactly_what_was_last_applied_as_time_passes(given: Context) {
    walk(&given, |rng| given.advance(millis(rng.u64(..7001)))).await;
}

async fn clause_02_apply_returns_the_records_before_and_after(given: Context) {
    let Session { id, record, .. } = given.visitor().await;

    let change = set("a", "1");
    let (previous, first) = given.apply(id, &change, None).await.step();
    expect_eq!(previous, record);
    expect_eq!(first.get("a"), Some("1"));
    expect_eq!(first.revision(), change.revision());

    let change = set("b", "2");
    let stale = Some(&record);
    let (previous, second) = given.apply(id, &change, stale).await.step();
    expect_eq!(previous, first);
    expect_eq!(
        second.entries().collect::<Vec<_>>(),
        [("a", "1"), ("b", "2")]
    );
    expect_eq!(given.load(id).await.live(), second);
}

async fn clause_02_every_instant_is_kept_to_the_millisecond(given: Context) {
    for odd in 0..20 {
        given.advance(millis(997 + odd));
        let timeouts = lasting(mins(60) + millis(odd));
        let session = given.visitor_for(timeouts).await;
        let created = given.now();
        let record = given.load(session.id).await.live();
        expect_eq!(record.created_at(), created);
        expect_eq!(record.last_seen_at(), created);
        expect_eq!(record.deadline(), created + mins(60) + millis(odd));
        expect_eq!(record.header().slots[0].issued_at, created);

        given.advance(millis(1));
        let issued = given.now();
        let next = fresh_secret();
        given
            .change(session.id, renew_softly(session.secret, next))
            .await;
        given.advance(millis(1));
        let presented = given.now();
        let change = promote(next).touch().shorten(mins(59) + millis(odd));
        given.change(session.id, change).await;
        let header = given.load(session.id).await.live().header();
        expect_eq!(header.created_at, created);
        expect_eq!(header.last_seen_at, presented);
        expect_eq!(header.deadline, presented + mins(59) + millis(odd));
        expect_eq!(header.slots[0].accepted_until, presented + OVERLAP);
        expect_eq!(header.slots[1].issued_at, issued);
        expect_eq!(header.slots[1].accepted_until, Timestamp::MAX);
    }
}

async fn clause_02_every_limit_in_time_is_kept_to_the_millisecond(given: Context) {
    let odd = millis(12_345_678);
    let plain = Timeouts::new(millis(87_654_321));
    for timeouts in [
        plain.with_idle(odd).with_renewal(millis(1_234_567)),
        plain.without_idle().without_renewal(),
        Timeouts::new(Timeouts::MAX_ABSOLUTE - millis(1)).with_idle(odd),
    ] {
        let session = given.visitor_for(timeouts).await;
        let header = given.load(session.id).await.live().header();
        expect_eq!(header.deadline, header.created_at + timeouts.absolute());
        expect_eq!(header.idle, timeouts.idle());
        expect_eq!(header.renewal, timeouts.renewal());
    }

    for life in LONG_LIVES {
        let value = format!("a lifetime of {life:?}. Does a TTL overflow 32 bits of milliseconds?");
        with_value(value, async {
            let subject = fresh_subject();
            let timeouts = Timeouts::new(life).without_idle();
            let visitor = given.visitor_for(timeouts).await;
            let user = given.user_for(&subject, timeouts).await;

            for id in [visitor.id, user.id] {
                given.change(id, set("a", "1").touch()).await;
                let record = given.load(id).await.live();
                expect_eq!(record.expires_at(), record.created_at() + life);
            }
            expect_eq!(given.listed(&subject).await, [user.id]);
        })
        .await;
    }
}

async fn clause_02_a_thousand_entries_come_back(given: Context) {
    let id = given.visitor().await.id;
    let numbers: Vec<_> = (0..1000).map(|number| format!("{number:04}")).collect();
    let change = numbers.iter().fold(Change::new(), |change, number| {
        change.set(name(number), json(format!("\"{number}\"")))
    });
    given.change(id, change).await;

    let record = given.load(id).await.live();
    expect_eq!(record.entries().count(), 1000);
    for ((entry, value), number) in record.entries().zip(&numbers) {
        expect_eq!((entry, value), (number.as_str(), &*format!("\"{number}\"")));
    }
}

async fn clause_02_both_freshnesses_read_what_this_handle_wrote(given: Context) {
    let session = given.visitor().await;
    for round in 0..20 {
        let record = given
            .change(session.id, set("round", round.to_string()))
            .await;

        for freshness in [Freshness::Any, Freshness::Source] {
            let loaded = given.store().load(session.id, freshness).await.live();
            expect_eq!(loaded, record, "{freshness:?}");
        }
    }
}

async fn clause_02_a_shortcut_agrees_with_its_method_or_does_nothing(given: Context) {
    let store = given.store();
    let Session { id, mut record, .. } = given.visitor().await;

    for value in ["1", "2", "3"] {
        // With a guard, the change can be applied only once.
        let change = set("round", value).guarded_by(record.revision());
        record = match store.apply_now(id, &change) {
            Some(record) => record,
            None => given.change(id, change.clone()).await,
        };

        expect_eq!(record.get("round"), Some(value));
        expect_eq!(store.apply_now(id, &change), None, "a conflict");
        if let Some(loaded) = store.load_now(id) {
            expect_eq!(loaded, record, "the result of `load_now`");
        }
        expect_eq!(given.load(id).await.live(), record);
    }
}

/// Every operation finds no live session of this id.
async fn is_dead_to_every_operation(given: &Context, id: SessionId, once: Option<&Session>) {
    let store = given.store();
    expect_eq!(store.load_now(id), None);
    for freshness in [Freshness::Any, Freshness::Source] {
        store.load(id, freshness).await.dead();
    }

    let seen = once.map(|session| &session.record);
    for change in [set("late", "1"), touch(), Change::new().clear()] {
        expect_eq!(store.apply_now(id, &change), None);
        store.apply(id, &change, seen).await.absent();
    }

    if let Some(Session { secret, record, .. }) = once {
        store.apply(id, &promote(*secret), seen).await.absent();
        let renewal = renew(*secret, fresh_secret());
        store.apply(id, &renewal, seen).await.absent();
        let guarded = set("late", "1").guarded_by(record.revision());
        store.apply(id, &guarded, seen).await.absent();
    }

    expect_eq!(store.delete(id, Remember::Id).await.unwrap(), false);
    store.load(id, Freshness::Source).await.dead();
}

async fn clause_03_an_id_never_used_is_absent_to_every_verb(given: Context) {
    // In an empty store, even a wrong lookup finds nothing.
    let (_, user) = given.some_user().await;
    for at in [0, 2, 8, 15] {
        let mut bytes = *user.id.as_bytes();
        bytes[at] ^= 1;
        let id = SessionId::from_bytes(bytes);

        is_dead_to_every_operation(&given, id, None).await;
        given.load(id).await.absent();
    }

    let id = fresh_id();
    let subject = fresh_subject();
    expect_eq!(given.listed(&subject).await, []);
    expect_eq!(given.store().revoke(&subject, Some(id)).await.unwrap(), []);
    expect_eq!(given.load(user.id).await.live(), user.record);
}

async fn clause_03_a_destroyed_session_is_not_there_to_any_verb(given: Context) {
    let (subject, user) = given.some_user().await;
    for session in [user, given.visitor().await] {
        expect_eq!(given.delete(session.id).await, true);
        is_dead_to_every_operation(&given, session.id, Some(&session)).await;
    }

    expect_eq!(given.listed(&subject).await, []);
    expect_eq!(given.store().revoke(&subject, None).await.unwrap(), []);
}

async fn clause_03_an_expired_session_reads_absent(given: Context) {
    let timeouts = Timeouts::new(mins(60)).with_idle(mins(10));
    let subject = fresh_subject();
    let user = given.user_for(&subject, timeouts).await;
    let visitor = given.visitor_for(timeouts).await;

    given.advance(mins(10));
    for session in [user, visitor] {
        given.load(session.id).await.absent();
        is_dead_to_every_operation(&given, session.id, Some(&session)).await;

        given.advance(mins(60));
        is_dead_to_every_operation(&given, session.id, Some(&session)).await;
    }

    expect_eq!(given.listed(&subject).await, []);
    expect_eq!(given.store().revoke(&subject, None).await.unwrap(), []);
}

async fn clause_03_what_ended_is_told_from_what_never_was(given: Context) {
    let (subject, user) = given.some_user().await;
    for session in [user, given.visitor().await] {
        expect_eq!(given.delete(session.id).await, true);
        let ended = given.load(session.id).await.ended();
        assert!(ended.at >= session.record.created_at());
    }

    let revoked = given.user(&subject).await;
    given.store().revoke(&subject, None).await.unwrap();
    given.load(revoked.id).await.ended();
}

async fn clause_03_what_ended_is_told_for_60_s(given: Context) {
    for timeouts in [
        Timeouts::default(),
        Timeouts::new(secs(10)).with_idle(secs(5)),
    ] {
        let session = given.visitor_for(timeouts).await;
        given.advance(secs(3));

        let delete = given.store().delete(session.id, Remember::Secrets);
        expect_eq!(delete.await.unwrap(), true);
        let at = given.now();

        for wait in [0, 1000, 58_999] {
            given.advance(millis(wait));
            let ended = given.load(session.id).await.ended();
            expect_eq!(ended.at, at);
            expect_eq!(ended.secrets, [session.secret]);
            // Neither a load nor another delete extends the life of the tombstone.
            expect_eq!(given.delete(session.id).await, false);
        }

        given.advance((at + REMEMBERED).since(given.now()));
        given.load(session.id).await.absent();
    }
}

async fn clause_03_no_end_is_told_of_another_session(given: Context) {
    let (subject, first) = given.some_user().await;
    let second = given.user(&subject).await;
    expect_eq!(given.delete(first.id).await, true);
    expect_eq!(given.load(second.id).await.live(), second.record);

    let other = given.id_of(&subject);
    given.load(other).await.absent();
    let ticket = given.ticket(&subject).await;
    given.sign_in(&ticket, other, None).await.admitted_alone();
    given.create(fresh_id(), &new_record()).await.created();
    given.load(other).await.live();
}
