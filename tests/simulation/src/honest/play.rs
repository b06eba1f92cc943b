//! Plays an honest story scene by scene, and judges it once the world is healthy again.

use std::cell::{RefCell, RefMut};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::try_join_all;
use session_core::store::Sharding;
use session_core::{EventKind, Subject};
use tokio::time::{advance, sleep};

use super::client::{Credentials, Outcome, Tab, Trace};
use super::excuses::History;
use super::handlers::Page;
use super::{Action, Device, Step, Visit, scenes};
use crate::coverage::Played;
use crate::model::{Checked, ensure};
use crate::moves::{User, name};
use crate::setup::{Feature, Keys, MINUTE, SECOND, Settings, Setup};
use crate::story::{Report, Story};
use crate::world::{Backend, HANG, Outage, STARTS_BEFORE_STORES, Server, World, in_simulated_time};

pub(super) fn play(story: &Story<Step>, backend: &Backend) -> Report {
    in_simulated_time(async {
        let mut site = Site::new(&story.setup, backend);
        let failure = Box::pin(site.play(&story.steps)).await.err();
        Report {
            setup: story.setup.clone(),
            lines: site.lines.take(),
            played: site.played,
            failure,
        }
    })
}

/// The servers and their clients.
pub(super) struct Site<'a> {
    pub(super) world: World<'a>,
    servers: Vec<Server>,
    credentials: RefCell<BTreeMap<Device, Credentials>>,
    /// The visits that are over.
    traces: Vec<Trace>,
    lines: RefCell<Vec<String>>,
    played: Vec<Played>,
}

impl<'a> Site<'a> {
    fn new(setup: &'a Setup, backend: &'a Backend) -> Self {
        let world = World::new(setup, backend);
        world.deferred.spawn_from_now_on();
        Self {
            world,
            servers: Vec::new(),
            credentials: RefCell::default(),
            traces: Vec::new(),
            lines: RefCell::default(),
            played: Vec::new(),
        }
    }

    async fn play(&mut self, steps: &[Step]) -> Checked {
        self.start(self.world.setup.first_settings()).await?;
        for scene in scenes(steps) {
            self.scene(scene).await?;
        }

        // An old cookie is refused after a minute at the latest, and so cannot hide a loss.
        advance(MINUTE + SECOND).await;
        self.judge().await
    }

    async fn start(&mut self, settings: Settings) -> Checked {
        self.servers.clear();
        for machine in 0..=self.world.setup.more_servers {
            let server = self.world.start_server(machine, settings).await;
            let health = server.sessions.health().await;
            ensure!(health.is_ready, "a good server is not ready", health);
            self.servers.push(server);
        }
        Ok(())
    }

    async fn scene(&mut self, steps: &[Step]) -> Checked {
        let mut visits = Vec::new();
        let mut outage = None;
        let mut pause = Duration::ZERO;
        for step in steps {
            match *step {
                Step::Visit(visit) => visits.push(visit),
                Step::Outage(planned) => outage = Some(planned),
                Step::SlowStore(seed) => self.world.network.slow_down(seed),
                Step::Deploy(procedure, stage) => {
                    let stages = procedure.steps(self.world.setup.first_settings());
                    self.start(stages[stage]).await?;
                }
                Step::Pause(seconds) => pause = Duration::from_secs(seconds),
            }
        }

        if let Some(outage) = outage {
            self.lines.get_mut().push(format!("{outage:?}"));
            self.world.outages.begin(outage);
        }
        let first = self.traces.len();
        self.visit_all(&visits).await?;
        if let Some(outage) = outage {
            self.check_healthy_shard(outage, &self.traces[first..])?;
            // A call that began in the last moment of the outage has yet to time out.
            advance(self.world.outages.time_left()).await;
            sleep(HANG).await;
        }

        self.world.network.heal();
        advance(pause).await;
        Ok(())
    }

    async fn visit_all(&mut self, visits: &[Visit]) -> Checked {
        let numbered = (self.traces.len()..).zip(visits);
        let tabs = numbered.map(|(n, visit)| Tab::visit(self, *visit, format!("entry-{n}")));
        let traces = try_join_all(tabs).await?;

        self.traces.extend(traces);
        for visit in visits {
            self.played.push(Played {
                name: name(&visit.action),
                layers: self.servers[0].layers,
            });
        }
        Ok(())
    }

    /// Checks that the outage of one shard has not reached the users of the other.
    fn check_healthy_shard(&self, outage: Outage, traces: &[Trace]) -> Checked {
        let Some(shard) = outage
            .shard
            .filter(|_| self.world.setup.has(Feature::Sharded))
        else {
            return Ok(());
        };

        for trace in traces {
            let Visit { device, action, .. } = trace.visit;
            let user = device.user();
            let has_done = |action| {
                let mut visits = self.traces.iter().map(|trace| trace.visit);
                visits.any(|visit| visit.device.user() == user && visit.action == action)
            };

            // A pending sign-in waits in a visitor's session, which may be in any shard.
            if self.shards_of(user).contains(&shard) || has_done(Action::SignInWithCode) {
                continue;
            }
            let has_waited = trace.longest_wait >= HANG;
            ensure!(!has_waited, "a user of a healthy shard waits", action);
            // Requests get a 503 while their session changes the password.
            let has_failed = trace.has_failed && !has_done(Action::ChangePassword);
            ensure!(!has_failed, "a user of a healthy shard gets a 503", action);
        }
        Ok(())
    }

    /// The shards in which a user may have sessions. Hidden users have a second one if a server
    /// places them without the sharding key.
    fn shards_of(&self, user: User) -> Vec<usize> {
        let subject = Subject::new(user.name()).unwrap();
        let shard = |sharding: &Sharding| usize::from(sharding.shard_of(&subject).number() >> 15);
        let mut shards = vec![shard(self.world.backend.sharding())];

        let storage = self.servers[0].settings.storage;
        let hides_users = storage.hides_users && storage.keys != Keys::None;
        if hides_users && self.servers.len() > STARTS_BEFORE_STORES {
            shards.push(shard(&Sharding::default()));
        }
        shards
    }

    /// Lets each device come back, and checks that it has lost nothing without an excuse.
    async fn judge(&mut self) -> Checked {
        let sign_ins = self.traces.iter().map(|trace| trace.visit);
        let devices: BTreeSet<_> = sign_ins
            .filter(|visit| visit.action.needs_no_session() && !visit.is_lost)
            .map(|visit| visit.device)
            .collect();

        // An access token may outlive its refresh token, so phones try both.
        let first = self.traces.len();
        for action in [Action::Refresh, Action::Read] {
            let visit = |device: &Device| Visit {
                device: *device,
                action,
                after: 0,
                server: 0,
                is_lost: false,
            };
            let visits = devices.iter().filter(|device| action.suits(**device));
            self.visit_all(&Vec::from_iter(visits.map(visit))).await?;
        }

        let history = History {
            setup: self.world.setup,
            traces: &self.traces,
        };
        for last in &self.traces[first..] {
            check_device(&history, last)?;
        }

        let events = self.world.events.lock();
        for theft in events
            .iter()
            .filter(|event| event.kind == EventKind::ReuseSuspected)
        {
            let is_excused = history.excuses_theft(theft.subject.as_ref().unwrap().as_str());
            ensure!(is_excused, "a theft is reported");
        }
        Ok(())
    }

    pub(super) fn now(&self) -> Duration {
        self.world.clock.elapsed()
    }

    pub(super) fn server(&self, number: usize) -> &Server {
        &self.servers[number % self.servers.len()]
    }

    pub(super) fn credentials(&self, device: Device) -> RefMut<'_, Credentials> {
        RefMut::map(self.credentials.borrow_mut(), |all| {
            all.entry(device).or_default()
        })
    }

    /// Adds a request to the story in words, when its response arrives.
    pub(super) fn narrate(&self, sent: Duration, visit: Visit, page: Page, outcome: &Outcome) {
        let [from, to] = [sent, self.now()].map(|time| time.as_secs_f32());
        let lost = if visit.is_lost { ", lost" } else { "" };
        let device = visit.device;
        let line = format!("{from:8.3} to {to:8.3} s: {device:?} {page:?} → {outcome:?}{lost}");
        self.lines.borrow_mut().push(line);
    }
}

/// Checks the `last` visit of a device: it is signed in, and finds what it has written.
fn check_device(history: &History<'_>, last: &Trace) -> Checked {
    let device = last.visit.device;
    if last.outcome != Outcome::Done {
        let is_excused = history.excuses_sign_out(device);
        ensure!(is_excused, "a device is signed out", device);
    } else if last.visit.action == Action::Read {
        for write in history.of(device) {
            let is_acknowledged =
                write.visit.action == Action::Write && write.outcome == Outcome::Done;
            let is_lost = is_acknowledged && !last.entries.contains(&write.entry);
            ensure!(
                !is_lost || history.excuses_loss(write),
                "an entry is lost",
                write.entry
            );
        }
    }
    Ok(())
}
