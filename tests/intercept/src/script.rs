//! The interceptor that a test controls.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use session_core::store::{Change, ErrorKind, Record, SessionId, SessionStore, StoreError};
use tokio::sync::mpsc;
use tokio::task::yield_now;
use tokio::time::sleep;

use crate::interceptor::{Interceptor, Verb};

/// A way in which a call fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The call is refused as `Unavailable` before it takes effect.
    Refused,
    /// The call is refused as `Corrupt`.
    Corrupt,
    /// The call is refused as `Newer`.
    Newer,
    /// The call is refused as `Uncertain`.
    Uncertain,
    /// The call takes effect, and its answer is lost: the outcome is unknown.
    AnswerLost,
    /// The call never arrives: the outcome is unknown as well.
    CallLost,
}

/// An [`Interceptor`] that a test controls. By default it only records the calls.
#[derive(Debug, Default)]
pub struct Script(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    calls: Vec<Verb>,
    faults: Vec<Planned>,
    /// A fault, and the number of calls that pass before it.
    countdown: Option<(usize, Fault)>,
    pauses: Vec<(Vec<Verb>, Arc<Gate>)>,
    yields: Yields,
    round_trip: Option<Duration>,
    /// The share of calls that fail at random, in thousandths.
    failing: u32,
}

#[derive(Debug)]
struct Planned {
    verbs: Vec<Verb>,
    fault: Fault,
    /// True if the fault stays until [`Script::heal`].
    stays: bool,
}

#[derive(Debug, Default)]
enum Yields {
    #[default]
    Never,
    Once,
    AtRandom(fastrand::Rng),
}

#[derive(Debug)]
struct Gate {
    arrivals: mpsc::UnboundedSender<()>,
    permits: tokio::sync::Mutex<mpsc::UnboundedReceiver<()>>,
}

/// Holds calls back twice, before and after they take effect. Dropped, it lets all of them go.
#[derive(Debug)]
pub struct Pause {
    arrivals: mpsc::UnboundedReceiver<()>,
    permits: mpsc::UnboundedSender<()>,
}

impl Pause {
    /// Waits until a call is held back.
    pub async fn arrival(&mut self) {
        self.arrivals.recv().await.expect("the store is there");
    }

    /// Lets one call go on, once.
    pub fn let_go(&self) {
        self.permits.send(()).expect("the store is there");
    }
}

impl Script {
    /// A script that lets other tasks run before and after each call takes effect, up to three
    /// times, as follows from `seed`.
    #[must_use]
    pub fn yielding(seed: u64) -> Self {
        let script = Self::default();
        script.yield_by(seed);
        script
    }

    /// A script that lets other tasks run once before and once after each call takes effect.
    #[must_use]
    pub fn yielding_once() -> Self {
        let script = Self::default();
        script.0.lock().yields = Yields::Once;
        script
    }

    /// Starts as [`Script::yielding`] does, from now on.
    pub fn yield_by(&self, seed: u64) {
        self.0.lock().yields = Yields::AtRandom(fastrand::Rng::with_seed(seed));
    }

    /// Lets each call take this long from now on. It takes effect halfway.
    pub fn set_round_trip(&self, round_trip: Duration) {
        self.0.lock().round_trip = Some(round_trip);
    }

    /// Fails the next call of `verb` for which no other fault is planned.
    pub fn fail(&self, verb: Verb, fault: Fault) {
        self.plan(&[verb], fault, false);
    }

    /// Fails the next call.
    pub fn fail_next(&self, fault: Fault) {
        self.plan(&Verb::ALL, fault, false);
    }

    /// Lets so many calls pass, and fails the one after them.
    pub fn fail_after(&self, calls: usize, fault: Fault) {
        self.0.lock().countdown = Some((calls, fault));
    }

    /// Fails all calls of these operations until [`Script::heal`].
    pub fn fail_all(&self, verbs: &[Verb], fault: Fault) {
        self.plan(verbs, fault, true);
    }

    /// Fails this share of the calls in one of three ways: refused, call lost, answer lost. For
    /// scripts that yield by a seed, from which the choice follows.
    pub fn fail_thousandths(&self, share: u32) {
        self.0.lock().failing = share;
    }

    /// Clears all planned faults.
    pub fn heal(&self) {
        let mut state = self.0.lock();
        state.faults.clear();
        state.countdown = None;
    }

    fn plan(&self, verbs: &[Verb], fault: Fault, stays: bool) {
        let verbs = verbs.to_vec();
        let planned = Planned {
            verbs,
            fault,
            stays,
        };
        self.0.lock().faults.push(planned);
    }

    /// Takes the operations called since the last time, in their order.
    pub fn calls(&self) -> Vec<Verb> {
        std::mem::take(&mut self.0.lock().calls)
    }

    /// Holds back calls of these operations from now on.
    pub fn pause(&self, verbs: &[Verb]) -> Pause {
        let (arrivals, arrived) = mpsc::unbounded_channel();
        let (permit, permits) = mpsc::unbounded_channel();
        let permits = tokio::sync::Mutex::new(permits);
        let gate = Arc::new(Gate { arrivals, permits });
        self.0.lock().pauses.push((verbs.to_vec(), gate));
        Pause {
            arrivals: arrived,
            permits: permit,
        }
    }

    /// Allows a shortcut unless the script has something to do around calls.
    fn shortcut(&self, verb: Verb, call: impl FnOnce() -> Option<Record>) -> Option<Record> {
        let mut state = self.0.lock();
        let is_passive = state.faults.is_empty()
            && state.countdown.is_none()
            && state.pauses.is_empty()
            && state.round_trip.is_none()
            && matches!(state.yields, Yields::Never);
        let record = is_passive.then(call)??;
        state.calls.push(verb);
        Some(record)
    }

    async fn wait(&self, verb: Verb) {
        let round_trip = self.0.lock().round_trip;
        if let Some(round_trip) = round_trip {
            sleep(round_trip / 2).await;
        }

        let (yields, gate) = {
            let mut state = self.0.lock();
            let yields = match &mut state.yields {
                Yields::Never => 0,
                Yields::Once => 1,
                Yields::AtRandom(rng) => rng.u8(..4),
            };
            let mut pauses = state.pauses.iter();
            let gate = pauses.find(|(verbs, _)| verbs.contains(&verb));
            (yields, gate.map(|(_, gate)| Arc::clone(gate)))
        };
        for _ in 0..yields {
            yield_now().await;
        }
        if let Some(gate) = gate {
            // Both fail only once the pause is dropped: then nothing is held back.
            let _ = gate.arrivals.send(());
            let _ = gate.permits.lock().await.recv().await;
        }
    }

    fn fault(&self, verb: Verb) -> Option<Fault> {
        let state = &mut *self.0.lock();
        match state.countdown.take() {
            Some((0, fault)) => return Some(fault),
            Some((calls, fault)) => state.countdown = Some((calls - 1, fault)),
            None => {}
        }

        let mut faults = state.faults.iter();
        if let Some(at) = faults.position(|planned| planned.verbs.contains(&verb)) {
            return Some(match state.faults[at].stays {
                true => state.faults[at].fault,
                false => state.faults.remove(at).fault,
            });
        }
        let Yields::AtRandom(rng) = &mut state.yields else {
            return None;
        };
        let fails = state.failing > 0 && rng.u32(..1000) < state.failing;
        fails.then(|| [Fault::Refused, Fault::CallLost, Fault::AnswerLost][rng.usize(..3)])
    }
}

#[async_trait]
impl<S: SessionStore> Interceptor<S> for Script {
    async fn around<T, C>(&self, verb: Verb, call: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        self.0.lock().calls.push(verb);
        self.wait(verb).await;
        let refused = |kind| Err(StoreError::new("script", kind));
        let lost = StoreError::new("script", ErrorKind::Unavailable).unknown();
        let answer = match self.fault(verb) {
            None => call.await,
            Some(Fault::Refused) => refused(ErrorKind::Unavailable),
            Some(Fault::Corrupt) => refused(ErrorKind::Corrupt),
            Some(Fault::Newer) => refused(ErrorKind::Newer),
            Some(Fault::Uncertain) => refused(ErrorKind::Uncertain),
            Some(Fault::CallLost) => Err(lost),
            Some(Fault::AnswerLost) => call.await.and(Err(lost)),
        };
        self.wait(verb).await;
        answer
    }

    fn load_now(&self, store: &S, id: SessionId) -> Option<Record> {
        self.shortcut(Verb::Load, || store.load_now(id))
    }

    fn apply_now(&self, store: &S, id: SessionId, change: &Change) -> Option<Record> {
        self.shortcut(Verb::Apply, || store.apply_now(id, change))
    }
}
