//! A story: a setup and steps. As text, it has a line of JSON for the setup and one for each step.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::coverage::Played;
use crate::generate::{generate, move_names};
use crate::model::Failure;
use crate::moves::{Move, name};
use crate::play::play;
use crate::setup::Setup;
use crate::world::Backend;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Story<S = Step> {
    pub(crate) setup: Setup,
    pub(crate) steps: Vec<S>,
}

/// The step of one kind of story. Each kind has a generator and a player of its own.
pub(crate) trait Playable: Clone + PartialEq + Serialize + DeserializeOwned {
    /// The names of all moves, as a [`Report`] lists them.
    fn names() -> Vec<String>;

    /// The name of this step's move, if it makes one.
    fn name(&self) -> Option<String>;

    fn generate(seed: u64) -> Story<Self>;

    fn play(story: &Story<Self>, backend: &Backend) -> Report;

    /// Returns `false` for a story that must not stand in for a longer one, because it may fail for
    /// another reason.
    fn is_fair(_story: &Story<Self>) -> bool {
        true
    }

    /// The steps that are like this one, but plainer.
    fn simpler(&self) -> Vec<Self>;
}

/// The result of a story. It prints as the story in words.
#[derive(Debug, Default)]
pub(crate) struct Report {
    pub(crate) setup: Setup,
    pub(crate) lines: Vec<String>,
    pub(crate) played: Vec<Played>,
    /// The excuses that an honest story has used.
    pub(crate) excuses: BTreeSet<String>,
    pub(crate) failure: Option<Failure>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Step {
    #[serde(rename = "move")]
    pub(crate) action: Move,
    /// The server that the load balancer chooses, modulo their number.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) server: usize,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) trouble: Option<Trouble>,
}

impl Step {
    pub(crate) const fn new(action: Move, server: usize, trouble: Option<Trouble>) -> Self {
        Self {
            action,
            server,
            trouble,
        }
    }
}

impl Playable for Step {
    fn names() -> Vec<String> {
        move_names()
    }

    fn name(&self) -> Option<String> {
        Some(name(&self.action))
    }

    fn generate(seed: u64) -> Story {
        generate(seed)
    }

    fn play(story: &Story, backend: &Backend) -> Report {
        play(story, backend)
    }

    fn simpler(&self) -> Vec<Self> {
        let mut simpler = vec![
            Self::new(self.action, self.server, None),
            Self::new(self.action, 0, self.trouble),
        ];
        if let Some(Trouble::Held(point, steps @ 1..)) = self.trouble {
            let shorter = Trouble::Held(point, steps - 1);
            simpler.push(Self::new(self.action, self.server, Some(shorter)));
        }
        simpler
    }
}

/// A fault that is injected into a step.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Trouble {
    ResponseLost,
    /// The response is held back until a [`Move::LateResponse`].
    ResponseLate,
    /// The store fails, after this many good calls.
    Store(Fault, u8),
    /// Calls to the store take some milliseconds, as follows from this seed.
    SlowStore(u8),
    /// Somebody else signs Alice out everywhere, at a moment that follows from this seed.
    UserEndedMeanwhile(u8),
    /// The same for the newest session that somebody signed in to.
    SessionEndedMeanwhile(u8),
    /// A server that was started with a mistyped encryption key takes the step.
    WrongKey,
    /// A server that was started without encryption takes the step.
    NoKey,
    /// The application's database of users fails.
    DatabaseDown,
    /// The request stops at a point, until so many further steps of the story have been played.
    Held(Point, u8),
    /// The servers do no work beside their responses, in this step and so many further ones. Then
    /// they catch up.
    WorkHeld(u8),
    /// The same, but then that work is lost.
    WorkLost(u8),
    /// As `Store`, and the server's retry of a sign-out waits for so many further steps.
    RetryHeld(Fault, u8, u8),
}

/// A place between two steps of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Point {
    /// The extractors have run, and the handler waits for the request's body.
    Body,
    /// The handler waits for something of its own, after so many earlier waits.
    Handler(u8),
    /// The product calls the store or the database, after so many earlier calls.
    Call(u8),
}

/// A way in which a call to the store fails.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Fault {
    Refused,
    CallLost,
    ReplyLost,
    /// The call takes effect, and times out.
    Hang,
    /// The call is refused, and so are all others of the step.
    Outage,
    /// As `Outage`, for just the store or shard that was called.
    OneStoreDown,
    /// As `Outage`, but reads still work.
    ReadOnly,
}

impl<S: Playable> fmt::Display for Story<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", serde_json::to_string(&self.setup).unwrap())?;
        let mut steps = self.steps.iter();
        steps.try_for_each(|step| writeln!(f, "{}", serde_json::to_string(step).unwrap()))
    }
}

impl<S: Playable> FromStr for Story<S> {
    type Err = serde_json::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut lines = text.lines();
        Ok(Self {
            setup: serde_json::from_str(lines.next().unwrap_or_default())?,
            steps: lines.map(serde_json::from_str).collect::<Result<_, _>>()?,
        })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "  {:?}", self.setup)?;
        for line in &self.lines {
            writeln!(f, "  {line}")?;
        }
        match &self.failure {
            Some(Failure { kind, detail }) => writeln!(f, "  BROKEN: {kind} {detail}"),
            None => writeln!(f, "  All promises were kept this time."),
        }
    }
}

/// Defaults are left out of a recorded story, so that it shows only what matters.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
