//! Plays an honest story scene by scene, and judges it once the world is healthy again.

use std::cell::{RefCell, RefMut};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::try_join_all;
use session_core::store::Sharding;
use session_core::{EventKind, Subject};
use tokio::time::{advance, sleep};

use super::client::{Credentials, Tab};
use super::crowd::WrongPasswords;
use super::excuses::{Excuse, History};
use super::trace::{Exchange, Outcome, Trace};
use super::{Action, Device, Step, Visit, scenes};
use crate::coverage::Played;
use crate::model::{Checked, ensure};
use crate::moves::{User, name};
use crate::setup::{Feature, Keys, MINUTE, SECOND, Settings, Setup};
use crate::story::{Report, Story};
use crate::world::{Backend, HANG, Outage, Server, World, in_simulated_time};

/// Shorter than the timeout of `Users::load`, so that no request has to fail.
const STALL: Duration = Duration::from_secs(4);

/// Plays a story. The excuse that is `withheld` does not count in it.
pub(super) fn play(story: &Story<Step>, backend: &Backend, withheld: Option<Excuse>) -> Report {
    in_simulated_time(async {
        let mut site = Site::new(&story.setup, backend, withheld);
        let failure = Box::pin(site.play(&story.steps)).await.err();
        Report {
            setup: story.setup.clone(),
            lines: site.lines.take(),
            played: site.played,
            excuses: site.excuses.take(),
            failure,
        }
    })
}

/// The servers and their clients.
pub(super) struct Site<'a> {
    pub(super) world: World<'a>,
    servers: Vec<Server>,
    credentials: RefCell<BTreeMap<Device, Credentials>>,
    pub(super) wrong_passwords: WrongPasswords,
    /// The visits that are over.
    traces: Vec<Trace>,
    lines: RefCell<Vec<String>>,
    played: Vec<Played>,
    /// The outage of the current scene.
    outage: Option<Outage>,
    /// The time for which the pages of the current scene wait for their connection.
    pub(super) pool_delay: Duration,
    /// The end of the last stall of the pool.
    pub(super) stalls_until: Duration,
    withheld: Option<Excuse>,
    /// The names of the excuses that were used.
    excuses: RefCell<BTreeSet<String>>,
}

impl<'a> Site<'a> {
    fn new(setup: &'a Setup, backend: &'a Backend, withheld: Option<Excuse>) -> Self {
        let world = World::new(setup, backend);
        world.deferred.spawn_from_now_on();
        Self {
            world,
            servers: Vec::new(),
            credentials: RefCell::default(),
            wrong_passwords: RefCell::default(),
            traces: Vec::new(),
            lines: RefCell::default(),
            played: Vec::new(),
            outage: None,
            pool_delay: Duration::ZERO,
            stalls_until: Duration::ZERO,
            withheld,
            excuses: RefCell::default(),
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
                Step::Crowd(crowd) => {
                    self.lines.get_mut().push(format!("{crowd:?}"));
                    Box::pin(crowd.play(self)).await?;
                }
                Step::SlowStore(seed) => self.world.network.slow_down(seed),
                Step::SlowPool(seconds) => {
                    let line = format!("Pages wait {seconds} s for their connection");
                    self.lines.get_mut().push(line);
                    self.pool_delay = Duration::from_secs(seconds);
                }
                Step::Stall => {
                    self.lines.get_mut().push("The pool stalls".to_owned());
                    self.stalls_until = self.now() + STALL;
                    self.world.database.stall(STALL).await;
                }
                Step::Deploy(procedure, stage) => {
                    let stages = procedure.steps(self.world.setup.first_settings());
                    self.start(stages[stage]).await?;
                }
                Step::Pause(seconds) => pause = Duration::from_secs(seconds),
            }
        }

        self.outage = outage;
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

        // A user who was refused at once has not waited for the stall to end.
        if self.now() < self.stalls_until {
            sleep(self.stalls_until - self.now()).await;
        }

        self.world.network.heal();
        self.pool_delay = Duration::ZERO;
        advance(pause).await;
        Ok(())
    }

    async fn visit_all(&mut self, visits: &[Visit]) -> Checked {
        let numbered = (self.traces.len()..).zip(visits);
        let tabs = numbered.map(|(n, visit)| Tab::visit(self, *visit, format!("entry-{n}")));
        let traces = try_join_all(tabs).await?;

        let first = self.traces.len();
        self.traces.extend(traces);
        for trace in &self.traces[first..] {
            self.check_responses(trace)?;
            self.history_of(trace.visit.device).check_effects(trace)?;
        }

        for visit in visits {
            self.played.push(Played {
                name: name(&visit.action),
                layers: self.servers[0].layers,
            });
        }
        Ok(())
    }

    /// Checks that no request of a visit could starve the pool, and that each error has a reason.
    fn check_responses(&self, trace: &Trace) -> Checked {
        let history = self.history_of(trace.visit.device);
        for exchange in &trace.exchanges {
            let Exchange { page, outcome, .. } = exchange;

            // As many such requests as there are connections would all wait for each other.
            ensure!(
                !exchange.log.has_needed_two_connections,
                "a page holds a connection while its user is loaded",
                (page, exchange.sent)
            );

            let has_reason = history.is_due(trace, exchange)
                || self.accepts_any(history.excuses_for_refusal(trace, exchange));
            ensure!(has_reason, "{page:?} gets {outcome:?}", exchange.sent);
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

            // A cart and a pending sign-in wait in a visitor's session, which may be in any shard.
            let was_visitor = has_done(Action::FillCart) || has_done(Action::SignInWithCode);
            if shard_of(user, self.world.backend.sharding()) == shard || was_visitor {
                continue;
            }
            let mut exchanges = trace.exchanges.iter();
            let has_waited = exchanges.any(|exchange| exchange.time_in_product() >= HANG);
            let is_prompt = !has_waited || self.may_search(shard, trace.visit, traces);
            ensure!(is_prompt, "a user of a healthy shard waits", action);
            // Requests get a 503 while their session changes the password.
            let has_failed = trace.has_failed() && !has_done(Action::ChangePassword);
            ensure!(!has_failed, "a user of a healthy shard gets a 503", action);
        }
        Ok(())
    }

    /// Returns `true` if a visit may search `shard` for a hidden user, and so wait for it. A list
    /// looks where the user would be without the sharding key. A revoke also reads the list of
    /// keys, which may be in either shard.
    fn may_search(&self, shard: usize, visit: Visit, scene: &[Trace]) -> bool {
        let Visit { device, action, .. } = visit;
        let revokes = action.ends_other_sessions() && action != Action::SavePasswordAndSignIn;

        // A sign-in lists only after a new password, beside another sign-in, or at the limit.
        let visits = || scene.iter().map(|trace| trace.visit);
        let has_new_password = visits()
            .any(|visit| visit.device.user() == device.user() && visit.action.changes_password());
        let sign_ins = visits().filter(|visit| visit.device == device && visit.action.signs_in());
        let may_be_refused = self.world.setup.has(Feature::LimitRefuses);
        let is_unusual = has_new_password || sign_ins.count() > 1 || may_be_refused;

        let lists = action == Action::ListDevices || action.signs_in() && is_unusual;
        let is_unkeyed = shard == shard_of(device.user(), &Sharding::default());
        self.hides_users() && (revokes || lists && is_unkeyed)
    }

    fn hides_users(&self) -> bool {
        let storage = self.servers[0].settings.storage;
        storage.hides_users && storage.keys != Keys::None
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
            let visit = |device: &Device| Visit::new(*device, action);
            let visits = devices.iter().filter(|device| action.suits(**device));
            self.visit_all(&Vec::from_iter(visits.map(visit))).await?;
        }

        let visitors = Device::ALL
            .into_iter()
            .filter(|device| self.history_of(*device).is_visitor());
        let visits = visitors.map(|device| Visit::new(device, Action::ViewCart));
        self.visit_all(&Vec::from_iter(visits)).await?;

        for last in &self.traces[first..] {
            self.check_device(last)?;
        }
        self.check_thefts()
    }

    /// Checks the `last` visit of a device: it gets its page, and finds what it has written.
    fn check_device(&self, last: &Trace) -> Checked {
        let device = last.visit.device;
        let history = self.history_of(device);
        if last.outcome != Outcome::Done {
            let is_excused = self.accepts_any(history.excuses_for_sign_out());
            ensure!(is_excused, "a device is signed out", device);
        } else if last.visit.action.reads() {
            let is_lost = |write: &&Trace| {
                let is_acknowledged = write.visit.action.writes() && write.outcome == Outcome::Done;
                is_acknowledged && !last.entries.contains(&write.entry)
            };
            for write in history.visits().filter(is_lost) {
                let is_excused = self.accepts_any(history.excuses_for_loss(write));
                ensure!(is_excused, "an entry is lost", write.entry);
            }
        }
        Ok(())
    }

    fn check_thefts(&self) -> Checked {
        let events = self.world.events.lock();
        for device in Device::ALL {
            let (_, user_agent) = device.user_agent();
            let is_suspected = events.iter().any(|event| {
                let name = || event.client.browser.as_deref().unwrap().rsplit(' ').next();
                event.kind == EventKind::ReuseSuspected && name() == Some(user_agent.as_str())
            });

            if is_suspected {
                let is_excused = self.accepts_any(self.history_of(device).excuses_for_theft());
                ensure!(is_excused, "a theft is reported", device);
            }
        }
        Ok(())
    }

    /// Returns whether one of these excuses counts in this story, and notes the first that does.
    fn accepts_any(&self, excuses: Vec<Excuse>) -> bool {
        let has_failure = self.traces.iter().any(Trace::met_failure);
        let counts = |excuse: &Excuse| {
            Some(*excuse) != self.withheld && (has_failure || excuse.needs_no_failure())
        };

        let excuse = excuses.into_iter().find(counts);
        let name = excuse.map(|excuse| format!("{excuse:?}"));
        self.excuses.borrow_mut().extend(name);
        excuse.is_some()
    }

    fn history_of(&self, device: Device) -> History<'_> {
        History {
            setup: self.world.setup,
            traces: &self.traces,
            device,
            since: Duration::ZERO,
        }
    }

    /// The outage that goes on now, if any.
    pub(super) fn outage(&self) -> Option<Outage> {
        let is_over = self.world.outages.time_left().is_zero();
        self.outage.filter(|_| !is_over)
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
    pub(super) fn narrate(&self, visit: Visit, exchange: &Exchange) {
        let Exchange {
            page,
            outcome,
            effect,
            ..
        } = exchange;
        let [from, to] = [exchange.sent, exchange.received].map(|time| time.as_secs_f32());
        let lost = if visit.is_lost { ", lost" } else { "" };

        let device = visit.device;
        self.lines.borrow_mut().push(format!(
            "{from:8.3} to {to:8.3} s: {device:?} {page:?} → {outcome:?}, {effect:?}{lost}"
        ));
    }
}

/// The one of two shards to which `sharding` assigns a user.
fn shard_of(user: User, sharding: &Sharding) -> usize {
    let subject = Subject::new(user.name()).unwrap();
    usize::from(sharding.shard_of(&subject).number() >> 15)
}
