//! Honest stories: nobody steals, is banned or signs out for good, so nobody may lose anything.
//!
//! There is no model. Clients do what real ones do, at the same time and through outages, and the
//! story is judged once the world is healthy again.
//!
//! | file | has |
//! |---|---|
//! | `generate` | the stories |
//! | `handlers` | the application |
//! | `client` | browsers and phones, which retry |
//! | `play` | the course of a story, and its judgement |
//! | `excuses` | the only reasons for which a device may be signed out |
//! | `open_faults` | the stories that fail today |

mod client;
mod excuses;
mod generate;
mod handlers;
mod open_faults;
mod play;

use serde::{Deserialize, Serialize};

use crate::moves::{User, name};
use crate::setup::Procedure;
use crate::story::{Playable, Report, Story, is_default};
use crate::world::{Backend, Outage};

/// A step. Those between two pauses form a *scene*, and run at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Step {
    Visit(Visit),
    Outage(Outage),
    /// Calls to the store take some milliseconds, as follows from this seed.
    SlowStore(u8),
    /// All servers take this step of a procedure, before the scene's visits.
    Deploy(Procedure, usize),
    /// The scene and its outage end, and so many seconds pass.
    Pause(u64),
}

impl Step {
    const fn visit(&self) -> Option<Visit> {
        match self {
            Self::Visit(visit) => Some(*visit),
            _ => None,
        }
    }

    const fn outage(&self) -> Option<Outage> {
        match self {
            Self::Outage(outage) => Some(*outage),
            _ => None,
        }
    }
}

fn scenes(steps: &[Step]) -> impl Iterator<Item = &[Step]> {
    steps.split_inclusive(|step| matches!(step, Step::Pause(_)))
}

/// One thing that a user does, with all its requests and their retries.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Visit {
    device: Device,
    action: Action,
    /// The milliseconds after the beginning of the scene.
    #[serde(default, skip_serializing_if = "is_default")]
    after: u64,
    /// The server of its first request. The load balancer takes turns from there.
    #[serde(default, skip_serializing_if = "is_default")]
    server: usize,
    /// Set if the client never gets the response, as after the first half of a double click.
    #[serde(default, skip_serializing_if = "is_default")]
    is_lost: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Device {
    Laptop,
    Tablet,
    Phone,
    BobsLaptop,
    BobsPhone,
}

impl Device {
    const ALL: [Self; 5] = [
        Self::Laptop,
        Self::Tablet,
        Self::Phone,
        Self::BobsLaptop,
        Self::BobsPhone,
    ];

    const fn user(self) -> User {
        match self {
            Self::Laptop | Self::Tablet | Self::Phone => User::Alice,
            Self::BobsLaptop | Self::BobsPhone => User::Bob,
        }
    }

    const fn has_tokens(self) -> bool {
        matches!(self, Self::Phone | Self::BobsPhone)
    }
}

/// See `handlers` for what the application does in each.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
enum Action {
    Read,
    Write,
    /// A page reads the session again and again for two seconds, and leaves it idle.
    Poll,
    ListDevices,
    SignIn,
    /// The handler first looks at who is signed in.
    SignInAgain,
    SignInWithCode,
    SwitchTeam,
    Renew,
    Confirm,
    SignOutOthers,
    SignOutAndIn,
    SignOutEverywhereAndIn,
    ChangePassword,
    /// Django's order.
    SavePasswordAndSignIn,
    Refresh,
}

impl Action {
    const ALL: [Self; 16] = [
        Self::Read,
        Self::Write,
        Self::Poll,
        Self::ListDevices,
        Self::SignIn,
        Self::SignInAgain,
        Self::SignInWithCode,
        Self::SwitchTeam,
        Self::Renew,
        Self::Confirm,
        Self::SignOutOthers,
        Self::SignOutAndIn,
        Self::SignOutEverywhereAndIn,
        Self::ChangePassword,
        Self::SavePasswordAndSignIn,
        Self::Refresh,
    ];

    /// Returns `true` if the user gives a password, so that it works without a session.
    const fn needs_no_session(self) -> bool {
        matches!(
            self,
            Self::SignIn | Self::SignInAgain | Self::SignInWithCode | Self::SignOutAndIn
        )
    }

    const fn signs_in(self) -> bool {
        self.needs_no_session() || self.ends_own_session() || matches!(self, Self::SwitchTeam)
    }

    /// Returns `true` if the handler ends the request's session before it signs in again.
    const fn ends_own_session(self) -> bool {
        matches!(
            self,
            Self::SignOutEverywhereAndIn | Self::SavePasswordAndSignIn
        )
    }

    const fn ends_other_sessions(self) -> bool {
        self.ends_own_session() || matches!(self, Self::SignOutOthers | Self::ChangePassword)
    }

    const fn revokes_credentials(self) -> bool {
        matches!(
            self,
            Self::Renew
                | Self::Confirm
                | Self::SignOutOthers
                | Self::ChangePassword
                | Self::SignInWithCode
        )
    }

    const fn needs_users(self) -> bool {
        matches!(
            self,
            Self::SignInWithCode
                | Self::Confirm
                | Self::ChangePassword
                | Self::SavePasswordAndSignIn
        )
    }

    const fn suits(self, device: Device) -> bool {
        match self {
            Self::Read | Self::Write | Self::Poll | Self::ListDevices => true,
            Self::SignIn | Self::Renew | Self::SignOutOthers => true,
            Self::Refresh => device.has_tokens(),
            _ => !device.has_tokens(),
        }
    }
}

impl Playable for Step {
    fn names() -> Vec<String> {
        Action::ALL.iter().map(|action| name(action)).collect()
    }

    fn name(&self) -> Option<String> {
        self.visit().map(|visit| name(&visit.action))
    }

    fn generate(seed: u64) -> Story<Self> {
        generate::generate(seed)
    }

    fn play(story: &Story<Self>, backend: &Backend) -> Report {
        play::play(story, backend)
    }

    fn is_fair(story: &Story<Self>) -> bool {
        !scenes(&story.steps).any(|scene| open_faults::may_occur_in(scene, &story.setup))
    }

    fn simpler(&self) -> Vec<Self> {
        match *self {
            Self::Visit(visit) => vec![
                Self::Visit(Visit { server: 0, ..visit }),
                Self::Visit(Visit {
                    is_lost: false,
                    ..visit
                }),
            ],
            Self::Outage(outage) => vec![Self::Outage(Outage {
                shard: None,
                ..outage
            })],
            Self::Pause(_) => vec![Self::Pause(0)],
            Self::SlowStore(_) | Self::Deploy(..) => Vec::new(),
        }
    }
}
