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
//! | `trace` | what they have seen |
//! | `crowd` | a school that signs in from one address |
//! | `play` | the course of a story, and its judgement |
//! | `effects` | whose data a request may show or change, outside the session too |
//! | `excuses` | the only reasons for which a device may be signed out |
//! | `races` | those of them that two tabs cause |
//! | `refusals` | the only reasons for which a request may get an error |
//! | `open_faults` | a story for each fault that needs an excuse today |
//! | `limits` | a story for each loss that no server can prevent |

mod client;
mod crowd;
mod effects;
mod excuses;
mod generate;
mod handlers;
mod limits;
mod open_faults;
mod play;
mod races;
mod refusals;
mod trace;

use serde::{Deserialize, Serialize};

use self::crowd::Crowd;
use crate::moves::{User, name};
use crate::setup::Procedure;
use crate::story::{Playable, Report, Story, is_default};
use crate::world::{Backend, Outage};

/// A step. Those between two pauses form a *scene*, and run at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Step {
    Visit(Visit),
    Outage(Outage),
    /// It comes before the scene's outage and visits.
    Crowd(Crowd),
    /// Calls to the store take some milliseconds, as follows from this seed.
    SlowStore(u8),
    /// The scene's pages wait so many seconds for their connection, after their extractors.
    SlowPool(u64),
    /// Other work holds all connections of the pool for the scene's first four seconds.
    Stall,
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
    /// The milliseconds that each of its requests takes to the server.
    #[serde(default, skip_serializing_if = "is_default")]
    way_out: u64,
    /// The milliseconds that each response takes to the device.
    #[serde(default, skip_serializing_if = "is_default")]
    way_back: u64,
    /// Set if the client never gets the response, as after the first half of a double click.
    #[serde(default, skip_serializing_if = "is_default")]
    is_lost: bool,
}

impl Visit {
    /// A visit to the first server, at once and from next door.
    const fn new(device: Device, action: Action) -> Self {
        Self {
            device,
            action,
            after: 0,
            server: 0,
            way_out: 0,
            way_back: 0,
            is_lost: false,
        }
    }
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

    /// The header by which an event names the device.
    fn user_agent(self) -> (&'static str, String) {
        ("user-agent", name(&self))
    }
}

/// See `handlers` for what the application does in each.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
enum Action {
    Read,
    Write,
    /// A write for which nobody has to be signed in.
    FillCart,
    /// A read for which nobody has to be signed in.
    ViewCart,
    /// A page reads the session again and again for two seconds, and leaves it idle.
    Poll,
    /// A phone reads its cart on a route that also serves visitors: Alice's by `POST`, and Bob's by
    /// `GET`.
    Query,
    /// It adds a row to the application's database. During a stall, the user clicks each second.
    Book,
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
    const ALL: [Self; 20] = [
        Self::Read,
        Self::Write,
        Self::FillCart,
        Self::ViewCart,
        Self::Poll,
        Self::Query,
        Self::Book,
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

    const fn reads(self) -> bool {
        matches!(
            self,
            Self::Read | Self::ViewCart | Self::Poll | Self::Query | Self::ListDevices
        )
    }

    const fn writes(self) -> bool {
        matches!(self, Self::Write | Self::FillCart)
    }

    const fn uses_entries(self) -> bool {
        self.writes() || matches!(self, Self::Read | Self::ViewCart | Self::Poll)
    }

    /// Returns `true` if a browser is redirected afterwards.
    const fn is_form(self) -> bool {
        !self.reads() && !self.writes()
    }

    const fn is_open_to_visitors(self) -> bool {
        self.needs_no_session() || matches!(self, Self::FillCart | Self::ViewCart)
    }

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

    const fn changes_password(self) -> bool {
        matches!(self, Self::ChangePassword | Self::SavePasswordAndSignIn)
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
            Self::Book | Self::SignIn | Self::Renew | Self::SignOutOthers => true,
            Self::Query | Self::Refresh => device.has_tokens(),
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
        play::play(story, backend, None)
    }

    /// Removing a pause joins two scenes, but no user sends two different forms at once.
    fn is_fair(story: &Story<Self>) -> bool {
        scenes(&story.steps).all(|scene| {
            let visits = scene.iter().filter_map(Self::visit);
            let forms: Vec<_> = visits.filter(|visit| visit.action.is_form()).collect();
            forms.iter().all(|one| {
                let is_alike = |it: &Visit| it.device != one.device || it.action == one.action;
                forms.iter().all(is_alike)
            })
        })
    }

    fn simpler(&self) -> Vec<Self> {
        match *self {
            Self::Visit(visit) => vec![
                Self::Visit(Visit { server: 0, ..visit }),
                Self::Visit(Visit {
                    way_out: 0,
                    way_back: 0,
                    ..visit
                }),
                Self::Visit(Visit {
                    is_lost: false,
                    ..visit
                }),
            ],
            Self::Outage(outage) => vec![Self::Outage(Outage {
                shard: None,
                ..outage
            })],
            Self::Crowd(crowd) => crowd.simpler().into_iter().map(Self::Crowd).collect(),
            Self::Pause(_) => vec![Self::Pause(0)],
            Self::SlowPool(_) => vec![Self::SlowPool(2)],
            Self::SlowStore(_) | Self::Stall | Self::Deploy(..) => Vec::new(),
        }
    }
}
