//! Concurrent histories: overlapping calls of several tasks, checked for linearizability.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use fastrand::Rng;
use futures_util::FutureExt;
use parking_lot::Mutex;
use session_core::store::{ClockSource, Freshness, SessionId, SharedStore, StoreError};
use session_core::{LimitPolicy, ManualClock};
use test_intercept::{Intercept, Interceptor, Verb};
use tokio::sync::RwLock;
use tokio::task::yield_now;
use tokio::time::sleep;

use crate::call::{Call, Plan, now};
use crate::counts::Counts;
use crate::fixture::{Fixture, IDLE};
use crate::linearizability::{self, Event};
use crate::oracle::Oracle;
use crate::races;
use crate::reading::Reading;
use crate::recorder::Recorder;
use crate::reply::Reply;
use crate::schedule::interleaved;
use crate::sequential::UnderTest;
use crate::world::World;

/// The way in which the tasks of a history run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Schedule {
    /// On one thread, in an order that follows from the seed.
    Interleaved,
    /// On the threads of the runtime.
    Parallel,
}

/// Replies that no order of the calls explains.
#[derive(Debug)]
pub struct NotLinearizable {
    /// The seed of the history.
    pub seed: u64,
    events: Vec<Event>,
    longest: Vec<usize>,
}

/// Checks concurrent histories. The seed of each follows from `seed`, the first being `seed`
/// itself.
///
/// # Errors
///
/// The first that is [`NotLinearizable`].
pub async fn check(
    under: &UnderTest,
    histories: u64,
    schedule: Schedule,
    seed: u64,
) -> Result<Counts, Box<NotLinearizable>> {
    let mut counts = Counts::default();
    let mut seeds = Rng::with_seed(seed);
    let mut seed = seed;
    for _ in 0..histories {
        let (start, events) = history(under, schedule, seed).await;
        judge(&start, under.clock.as_ref(), seed, &events)?;
        races::count(&events, &mut counts);
        counts.histories += 1;
        seed = seeds.u64(..);
    }
    Ok(counts)
}

/// Searches for an order of the calls that explains their replies.
pub(crate) fn judge(
    start: &Oracle,
    clock: Option<&ManualClock>,
    seed: u64,
    events: &[Event],
) -> Result<Vec<usize>, Box<NotLinearizable>> {
    linearizability::order(start, &Reading::of(clock), events).map_err(|longest| {
        Box::new(NotLinearizable {
            seed,
            events: events.to_vec(),
            longest,
        })
    })
}

/// Runs one history.
async fn history(under: &UnderTest, schedule: Schedule, seed: u64) -> (Oracle, Vec<Event>) {
    let (clock, facts) = (under.clock.as_ref(), under.handles[0].facts());
    let oracle = Oracle::new(facts, now(clock).unwrap_or_default());
    let world = World::new(seed, 1, facts, None, false);
    let recorder = Arc::new(Recorder::default());
    let store = &*under.handles[0];
    let mut fixture = Fixture::set(world, store, clock, &recorder).await;
    // A test clock that stands in for a server's is read when a call is sent, not when it happens.
    let moves_clock = clock.is_some() && matches!(facts.clock, ClockSource::Process(_));
    let mut script = Script::new(&mut fixture, moves_clock);
    let steps = Steps {
        under_way: Arc::default(),
        clock_waits: !under.moves_clock_during_calls,
    };
    let tasks: Vec<_> = (1..=3 + script.fixture.world.rng.usize(..2))
        .map(|number| {
            let task_calls = script.task_calls();
            let pauses = script.fixture.world.rng.u64(..);
            let mut handle = Arc::clone(&under.handles[number % under.handles.len()]);
            if !matches!(facts.clock, ClockSource::Process(_)) {
                let late = LateLoads(Mutex::new(Rng::with_seed(pauses)));
                handle = Arc::new(Intercept::new(handle, late));
            }
            let store: SharedStore = Arc::new(Intercept::new(
                Intercept::new(handle, steps.clone()),
                test_intercept::Script::yielding(pauses),
            ));
            let (recorder, clock) = (Arc::clone(&recorder), clock.cloned());
            play(number, task_calls, store, clock, steps.clone(), recorder).boxed()
        })
        .collect();
    match schedule {
        Schedule::Interleaved => {
            interleaved(tasks, Rng::with_seed(fixture.world.rng.u64(..))).await;
        }
        Schedule::Parallel => {
            let running: Vec<_> = tasks.into_iter().map(tokio::spawn).collect();
            for task in running {
                task.await.expect("a task of a history ends");
            }
        }
    }
    fixture.look(store, clock, &recorder).await;
    fixture.clear(store, clock).await;
    (oracle, recorder.events())
}

/// The calls that the store itself is executing.
#[derive(Clone, Debug)]
struct Steps {
    under_way: Arc<RwLock<()>>,
    /// True if the clock moves only between them.
    clock_waits: bool,
}

#[async_trait]
impl Interceptor<SharedStore> for Steps {
    async fn around<T, C>(&self, _: Verb, call: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        let _step = self.under_way.read().await;
        call.await
    }
}

/// Delays half of the loads on their way to a server, by 1 to 64 ms. A load takes one round trip
/// and a transaction several, so otherwise it would hardly ever arrive near a commit.
#[derive(Debug)]
struct LateLoads(Mutex<Rng>);

#[async_trait]
impl Interceptor<SharedStore> for LateLoads {
    async fn around<T, C>(&self, verb: Verb, call: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        if matches!(verb, Verb::Load) && self.0.lock().bool() {
            let millis = 1 << self.0.lock().u32(..=6);
            sleep(Duration::from_millis(millis)).await;
        }
        call.await
    }
}

/// One call of a task.
struct TaskCall {
    call: Call,
    /// True if a sign-in takes a ticket of its own first.
    with_own_ticket: bool,
}

async fn play(
    task: usize,
    task_calls: Vec<TaskCall>,
    store: SharedStore,
    clock: Option<ManualClock>,
    steps: Steps,
    recorder: Arc<Recorder>,
) {
    for TaskCall {
        mut call,
        with_own_ticket,
    } in task_calls
    {
        if let Call::SignIn { ticket, .. } = &mut call
            && with_own_ticket
        {
            let subject = ticket.subject().clone();
            let ticket_call = Call::Ticket { subject };
            let reply = recorder
                .perform(task, ticket_call, &*store, clock.as_ref())
                .await;
            if let Reply::Ticket(own) = reply {
                *ticket = own;
            }
        }
        let moves_clock = matches!(call, Call::Advance(_));
        if moves_clock {
            yield_now().await;
        }
        let _between_steps = match moves_clock && steps.clock_waits {
            true => Some(steps.under_way.write().await),
            false => None,
        };
        recorder.perform(task, call, &*store, clock.as_ref()).await;
    }
}

/// The subject that most calls of a history are about.
#[derive(Clone, Copy, Debug)]
enum Theme {
    OneRecord(SessionId),
    OneNewId,
    Subject,
    Tries,
    Expiry,
}

/// Draws the calls of the tasks.
struct Script<'a> {
    fixture: &'a mut Fixture,
    theme: Theme,
}

impl<'a> Script<'a> {
    fn new(fixture: &'a mut Fixture, moves_clock: bool) -> Self {
        let theme = match fixture.world.rng.usize(..12) {
            0..3 => Theme::OneRecord(fixture.user),
            3 => Theme::OneRecord(fixture.visitor),
            4 | 5 => Theme::OneNewId,
            6..8 => Theme::Subject,
            8 | 9 => Theme::Tries,
            _ if moves_clock => Theme::Expiry,
            _ => Theme::OneRecord(fixture.user),
        };
        Self { fixture, theme }
    }

    fn task_calls(&mut self) -> Vec<TaskCall> {
        let number = 2 + self.fixture.world.rng.usize(..3);
        (0..number).map(|_| self.task_call()).collect()
    }

    fn task_call(&mut self) -> TaskCall {
        let call = match self.theme {
            _ if self.fixture.world.rng.usize(..8) == 0 => self.anything(),
            Theme::OneRecord(id) => self.about_a_record(id),
            Theme::OneNewId => self.about_a_new_id(),
            Theme::Subject => self.about_a_subject(),
            Theme::Tries => self.about_tries(),
            Theme::Expiry => self.about_expiry(),
        };
        TaskCall {
            with_own_ticket: matches!(self.theme, Theme::Subject)
                && self.fixture.world.rng.usize(..4) == 0,
            call,
        }
    }

    fn anything(&mut self) -> Call {
        match self.fixture.world.rng.usize(..4) {
            0 => self.about_a_record(self.fixture.user),
            1 => self.about_a_new_id(),
            2 => self.about_a_subject(),
            _ => self.about_tries(),
        }
    }

    fn about_a_record(&mut self, id: SessionId) -> Call {
        match self.fixture.world.rng.usize(..16) {
            0..5 => {
                let plan = self.fixture.guarded(id);
                self.fixture.apply(id, plan)
            }
            5..12 => self.fixture.any_change(id),
            12 => self.fixture.delete(id),
            13 => self.fixture.create(id),
            _ => load(id),
        }
    }

    fn about_a_new_id(&mut self) -> Call {
        let id = self.fixture.free;
        match self.fixture.world.rng.usize(..11) {
            0..4 => self.fixture.create(id),
            4..7 => self.fixture.sign_in(id, None),
            7 => {
                let plan = self.fixture.edit();
                self.fixture.apply(id, plan)
            }
            8 => self.fixture.delete(id),
            _ => load(id),
        }
    }

    fn about_a_subject(&mut self) -> Call {
        let (subject, user) = (self.fixture.subject.clone(), self.fixture.user);
        match self.fixture.world.rng.usize(..14) {
            0..4 => self.limited_sign_in(LimitPolicy::Refuse),
            4..8 => self.limited_sign_in(LimitPolicy::EndOldest),
            8 => {
                let except = self.fixture.world.one_of(&[None, None, Some(user)]);
                Call::Revoke { subject, except }
            }
            9 => Call::SessionsOf { subject },
            _ => self.fixture.any_change(user),
        }
    }

    fn limited_sign_in(&mut self, policy: LimitPolicy) -> Call {
        let limit = self.fixture.limit(policy);
        let id = self.fixture.fresh_id();
        self.fixture.sign_in(id, limit)
    }

    fn about_tries(&mut self) -> Call {
        if self.fixture.world.rng.usize(..8) == 0 {
            return Call::SessionsOf {
                subject: self.fixture.subject.clone(),
            };
        }
        let mut ticket = self.fixture.tickets[0].clone();
        for _ in 0..self.fixture.world.rng.usize(..3) {
            ticket = ticket.next_attempt();
        }
        let policy = self
            .fixture
            .world
            .one_of(&[LimitPolicy::EndOldest, LimitPolicy::Refuse]);
        let limit = self
            .fixture
            .limit(policy)
            .filter(|_| self.fixture.world.rng.usize(..4) == 0);
        let id = self.fixture.fresh_id();
        self.fixture.sign_in_under(ticket, id, limit)
    }

    fn about_expiry(&mut self) -> Call {
        let id = self.fixture.user;
        match self.fixture.world.rng.usize(..8) {
            0..3 => {
                let millis = Duration::from_millis;
                let steps = [IDLE, IDLE - millis(1), millis(1), millis(1), millis(30_000)];
                Call::Advance(self.fixture.world.one_of(&steps))
            }
            3 => load(id),
            4 => self.limited_sign_in(LimitPolicy::Refuse),
            5 => self.fixture.any_change(id),
            _ => {
                let plan = Plan {
                    touch: true,
                    ..self.fixture.renewal()
                };
                self.fixture.apply(id, plan)
            }
        }
    }
}

fn load(id: SessionId) -> Call {
    let freshness = Freshness::Source;
    Call::Load { id, freshness }
}

impl fmt::Display for NotLinearizable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "no order of the calls explains the replies of the history of seed {}:",
            self.seed
        )?;
        for event in &self.events {
            writeln!(f, "  {event:?}")?;
        }
        writeln!(f, "the longest order that explains its part:")?;
        for at in &self.longest {
            let event = &self.events[*at];
            writeln!(f, "  {}..{} task {}", event.began, event.ended, event.task)?;
        }
        Ok(())
    }
}

impl std::error::Error for NotLinearizable {}
