//! Runs a recipe of the manual with a failure at each of its steps. A step is a call of the store,
//! or of the application's own database.

use std::io;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use session_core::store::{ErrorKind, StoreError};
use store_memory::MemoryStore;
use test_intercept::{Intercept, Interceptor, Verb};
use tokio::sync::Notify;
use tokio::task::yield_now;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The step fails without effect.
    Refused,
    /// The step takes effect, but its caller gets an error.
    AnswerLost,
    /// The client disconnects, as at a second click.
    Disconnect,
}

/// The failure of one run. The default has none, and only lets requests overtake each other.
#[derive(Clone, Debug, Default)]
pub struct Failures {
    plan: Option<Plan>,
    progress: Arc<Mutex<Progress>>,
    disconnect: Arc<Notify>,
}

#[derive(Clone, Copy, Debug)]
struct Plan {
    step: usize,
    failure: Failure,
    /// All later steps of the request are refused, too.
    is_outage: bool,
}

#[derive(Debug, Default)]
struct Progress {
    is_armed: bool,
    steps: usize,
}

/// Plays a story once for each kind of failure at each step of the request that it
/// [marks](Failures::during).
pub async fn at_each_step(story: impl AsyncFn(Failures)) {
    for (failure, is_outage) in [
        (Failure::Refused, false),
        (Failure::Refused, true),
        (Failure::AnswerLost, false),
        (Failure::AnswerLost, true),
        (Failure::Disconnect, false),
    ] {
        for step in 0.. {
            let plan = Plan {
                step,
                failure,
                is_outage,
            };
            // A failing test shows its output.
            println!("{plan:?}");
            let failures = Failures {
                plan: Some(plan),
                ..Failures::default()
            };
            story(failures.clone()).await;

            if failures.progress.lock().unwrap().steps <= step {
                assert_ne!(step, 0, "the request has no steps");
                break;
            }
        }
    }
}

impl Failures {
    pub fn store(&self) -> Intercept<MemoryStore, Self> {
        Intercept::new(MemoryStore::new(), self.clone())
    }

    /// Lets the failure hit this request. Returns `None` if its client has disconnected.
    pub async fn during<T>(&self, request: impl Future<Output = T>) -> Option<T> {
        self.progress.lock().unwrap().is_armed = true;
        let reply = tokio::select! {
            biased;
            () = self.disconnect.notified() => None,
            reply = request => Some(reply),
        };
        self.progress.lock().unwrap().is_armed = false;
        reply
    }

    /// Returns `true` if a new cookie may be valid but never reach the browser, whose user then has
    /// to sign in again. These are the exceptions E26 and E51 of the security reference.
    pub fn may_lose_cookie(&self) -> bool {
        self.plan.is_some_and(|plan| match plan.failure {
            Failure::Refused => false,
            Failure::AnswerLost => plan.is_outage,
            Failure::Disconnect => true,
        })
    }

    /// Runs a step of the application's database.
    pub async fn step<T>(&self, effect: impl FnOnce() -> T) -> io::Result<T> {
        let error = io::Error::other("the database is unreachable");
        match self.begin_step().await {
            Some(Failure::Refused) => Err(error),
            Some(Failure::AnswerLost) => {
                effect();
                Err(error)
            }
            Some(Failure::Disconnect) | None => Ok(effect()),
        }
    }

    /// Counts a step, and returns the way in which it has to fail.
    pub async fn begin_step(&self) -> Option<Failure> {
        let failure = self.next_failure();
        if failure == Some(Failure::Disconnect) {
            self.disconnect.notify_one();
        }
        yield_now().await;
        failure
    }

    fn next_failure(&self) -> Option<Failure> {
        let mut progress = self.progress.lock().unwrap();
        let plan = self.plan.filter(|_| progress.is_armed)?;
        let step = progress.steps;
        progress.steps += 1;

        if step == plan.step {
            return Some(plan.failure);
        }
        (step > plan.step && plan.is_outage).then_some(Failure::Refused)
    }
}

#[async_trait]
impl Interceptor<MemoryStore> for Failures {
    async fn around<T, C>(&self, _: Verb, call: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        let error = StoreError::new("memory", ErrorKind::Unavailable);
        let answer = match self.begin_step().await {
            Some(Failure::Refused) => Err(error),
            Some(Failure::AnswerLost) => call.await.and(Err(error.unknown())),
            Some(Failure::Disconnect) | None => call.await,
        };
        yield_now().await;
        answer
    }
}
