//! Deciding here and committing on a server, while others change the same sessions and the clocks
//! differ.

use std::assert_matches;
use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::commit::{self, Committed, Decision, Server, ServerClock};
use session_core::store::record::{EntryName, SecretHash};
use session_core::store::snapshot::{Scope, Snapshot};
use session_core::store::wait::{Deadline, Turns};
use session_core::store::{
    ApplyOutcome, Bounds, Change, ClockSource, CreateOutcome, LoadOutcome, NewRecord, Record,
    SessionId, Shard, SignInLimit, SignInOutcome, StateMachine, StoreError, StoreFacts, Subject,
    Ticket, Timestamp,
};
use session_core::{Clock as _, JsonText, LimitPolicy, SystemClock, Timeouts};
use tokio::sync::Mutex;

/// A server that compares and writes, and whose clock is ahead of ours.
struct Remote {
    facts: StoreFacts,
    clock: ServerClock,
    turns: Turns<SessionId>,
    state: Mutex<StateMachine>,
    ahead: i64,
    calls: AtomicUsize,
}

impl Remote {
    fn new(ahead: i64) -> Self {
        Self {
            facts: StoreFacts::new("remote"),
            clock: ServerClock::new(ClockSource::Server),
            turns: Turns::default(),
            state: Mutex::default(),
            ahead,
            calls: AtomicUsize::new(0),
        }
    }

    /// A call takes a moment, in which others come first.
    async fn receive_call(&self) -> Timestamp {
        self.calls.fetch_add(1, Ordering::Relaxed);
        let sent = SystemClock.now();
        tokio::task::yield_now().await;
        let now = SystemClock.now().shifted(self.ahead);
        self.clock.observe(now, sent);
        now
    }

    async fn load(&self, id: SessionId) -> LoadOutcome {
        let now = SystemClock.now().shifted(self.ahead);
        self.state.lock().await.load(id, now)
    }
}

fn mark(state: &StateMachine, subject: &Subject, now: Timestamp) -> String {
    let mut live = state.live_of(subject, now);
    live.sort_by_key(|(id, _)| *id);
    let live = live.iter().map(|(id, record)| (id, record.revision()));
    format!("{:?}", live.collect::<Vec<_>>())
}

impl Server for Remote {
    fn facts(&self) -> &StoreFacts {
        &self.facts
    }

    fn clock(&self) -> &ServerClock {
        &self.clock
    }

    /// No subject has this mark, so every guess of room is wrong.
    fn mark_of_room(&self, _: usize) -> Option<String> {
        Some("room".to_owned())
    }

    fn turns(&self) -> &Turns<SessionId> {
        &self.turns
    }

    async fn read(&self, scope: Scope<'_>, _: Deadline) -> Result<Snapshot, StoreError> {
        let (now, state) = (self.receive_call().await, self.state.lock().await);
        let mut found = Snapshot::new(now);
        if let Some(id) = scope.session {
            found.session = Ok(state.load(id, now));
        }
        let revoked = scope.fence.filter(|it| state.revokes.contains_key(*it));
        found.fence = revoked.map(|subject| state.fence(subject));
        if let Some(subject) = scope.sessions {
            let live = state.live_of(subject, now).into_iter();
            found.sessions = live.map(|(id, record)| (id, Ok(record))).collect();
            found.mark = Some(mark(&state, subject, now));
        }
        Ok(found)
    }

    async fn commit(&self, it: Decision, _: Deadline) -> Result<Committed, StoreError> {
        let (now, mut state) = (self.receive_call().await, self.state.lock().await);
        let off = now.since(it.now).max(it.now.since(now));
        if it.tolerance().is_some_and(|tolerance| off > tolerance) {
            return Ok(Committed::ClockDiffers(now));
        }
        let is_same = match &it.before {
            Some(before) => state.live(it.id, now).as_ref() == Some(before),
            None => !state.is_taken(it.id, now),
        };
        let is_valid = it.ticket.as_ref().is_none_or(|ticket| {
            let subject = ticket.subject();
            let present = mark(&state, subject, now);
            let is_marked = it.mark.as_ref().is_none_or(|seen| *seen == present);
            is_marked && state.fence(subject) == *ticket.fence()
        });
        if !is_same || !is_valid {
            return Ok(Committed::Missed(None));
        }
        for id in &it.leaving {
            state.delete(*id, session_core::store::Remember::Id, now);
        }
        state.sessions.insert(it.id, it.after);
        Ok(Committed::Done)
    }
}

fn soon() -> Deadline {
    Deadline::after(Duration::from_secs(10))
}

fn new() -> NewRecord {
    NewRecord::new(SecretHash::from_bytes([7; 32]), Timeouts::default())
}

fn set(name: &str, value: &str) -> Change {
    let name = EntryName::new(name).unwrap();
    Change::new().set(name, JsonText::parse(value).unwrap())
}

async fn created(server: &Remote) -> (SessionId, Record) {
    let id = SessionId::generate(Shard::random());
    match commit::create(server, id, &new(), soon()).await.unwrap() {
        CreateOutcome::Created(record) => (id, record),
        CreateOutcome::Exists => panic!("a new id is taken"),
    }
}

#[tokio::test]
async fn the_times_in_a_record_are_those_of_the_server() {
    for ahead in [-3_600_000, 3_600_000] {
        let server = Remote::new(ahead);
        let before = SystemClock.now().shifted(ahead);
        let (id, record) = created(&server).await;
        assert!(before <= record.created_at());
        assert!(record.created_at() <= SystemClock.now().shifted(ahead));
        assert_eq!(server.calls.load(Ordering::Relaxed), 2);
        // Now its clock is known.
        let touch = set("a", "1").touch();
        let applied = commit::apply(&server, id, &touch, Some(&record), soon()).await;
        assert_matches!(applied, Ok(ApplyOutcome::Applied { .. }));
        assert_eq!(server.calls.load(Ordering::Relaxed), 3);
    }
}

/// The caller's copy has ended, or the id is taken: that is the reason, and not what a guess would
/// give.
#[tokio::test]
async fn no_call_is_refused_because_of_a_guess() {
    let mut server = Remote::new(0);
    let (id, old) = created(&server).await;
    let applied = commit::apply(&server, id, &set("a", "1"), Some(&old), soon()).await;
    assert_matches!(applied, Ok(ApplyOutcome::Applied { .. }));
    let guarded = set("b", "2").guarded_by(old.revision());
    let refused = commit::apply(&server, id, &guarded, Some(&old), soon()).await;
    assert_matches!(refused, Ok(ApplyOutcome::Conflict));
    let ended = old.apply(
        &Change::new().shorten(Duration::ZERO),
        old.created_at(),
        &Bounds::default(),
    );
    let applied = commit::apply(&server, id, &set("c", "3"), ended.as_ref().ok(), soon()).await;
    assert_matches!(applied, Ok(ApplyOutcome::Applied { .. }));

    server.facts.bounds.value_bytes = 1;
    let large = new().with_entries([(
        EntryName::new("a").unwrap(),
        JsonText::parse("[1]").unwrap(),
    )]);
    let taken = commit::create(&server, id, &large, soon()).await;
    assert_matches!(taken, Ok(CreateOutcome::Exists));
    let other = SessionId::generate(Shard::random());
    assert!(
        commit::create(&server, other, &large, soon())
            .await
            .is_err()
    );
}

#[tokio::test]
async fn changes_that_collide_are_all_kept() {
    let server = Remote::new(0);
    let (id, record) = created(&server).await;
    let changes = (0..50).map(async |number| {
        let change = set(&format!("n{number}"), "1").touch();
        commit::apply(&server, id, &change, Some(&record), soon()).await
    });
    for applied in join_all(changes).await {
        assert_matches!(applied, Ok(ApplyOutcome::Applied { .. }));
    }
    let LoadOutcome::Live(record) = server.load(id).await else {
        panic!("it lives");
    };
    assert_eq!(record.entries().count(), 50);
}

#[tokio::test]
async fn a_limit_holds_among_sign_ins_at_the_same_time() {
    let server = Remote::new(0);
    let subject = Subject::new("alice").unwrap();
    let limit = SignInLimit {
        max: NonZeroUsize::new(3).unwrap(),
        policy: LimitPolicy::EndOldest,
    };
    let sign_ins = (0..20).map(async |_| {
        let ticket = server
            .state
            .lock()
            .await
            .ticket(&subject, SystemClock.now());
        let id = SessionId::generate(server.facts.sharding.shard_of(&subject));
        commit::sign_in(&server, &ticket, id, &new(), Some(limit), soon()).await
    });
    for outcome in join_all(sign_ins).await {
        assert_matches!(outcome, Ok(SignInOutcome::Admitted { .. }));
    }
    let live = server
        .state
        .lock()
        .await
        .live_of(&subject, SystemClock.now());
    assert_eq!(live.len(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_call_that_only_waited_for_others_is_no_outage() {
    let server = Remote::new(0);
    let (id, old) = created(&server).await;
    let applied = commit::apply(&server, id, &set("a", "1"), Some(&old), soon()).await;
    assert!(applied.is_ok());
    let _turn = server.turns.turn(id).await;
    let late = commit::apply(&server, id, &set("b", "2"), Some(&old), soon()).await;
    assert!(late.unwrap_err().is_contention());
}

#[tokio::test(start_paused = true)]
async fn a_sign_in_that_times_out_after_a_wrong_guess_of_room_is_an_outage() {
    let server = Remote::new(0);
    let subject = Subject::new("alice").unwrap();
    let id = SessionId::generate(server.facts.sharding.shard_of(&subject));
    let limit = NonZeroUsize::new(10).map(|max| SignInLimit {
        max,
        policy: LimitPolicy::EndOldest,
    });

    let state = server.state.lock().await;
    let ticket = Ticket::new(subject.clone(), state.fence(&subject), SystemClock.now());
    let stall = async move {
        tokio::time::sleep(Duration::from_secs(11)).await;
        drop(state);
    };

    let record = new();
    let sign_in = commit::sign_in(&server, &ticket, id, &record, limit, soon());
    let (late, ()) = tokio::join!(sign_in, stall);
    assert!(!late.unwrap_err().is_contention());
}
