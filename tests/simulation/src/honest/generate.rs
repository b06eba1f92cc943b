//! Makes an honest story from a seed: devices sign in or fill a cart, and a few scenes follow.
//!
//! Stories are short, because they are judged only at their end, and a later sign-in hides an
//! earlier loss.

use fastrand::Rng;

use super::crowd::Crowd;
use super::{Action, Device, Step, Visit};
use crate::setup::{Feature, Procedure, Setup};
use crate::story::Story;
use crate::world::{Outage, Symptom};

const FEATURES: [(Feature, f32); 11] = [
    (Feature::Actix, 0.25),
    (Feature::Sharded, 0.4),
    (Feature::Cached, 0.3),
    (Feature::LongCacheAge, 0.5),
    (Feature::Encrypted, 0.4),
    (Feature::HiddenUsers, 0.5),
    (Feature::IdleTimeout, 0.3),
    (Feature::FrequentRenewal, 0.5),
    (Feature::LimitRefuses, 0.3),
    (Feature::ForgivingRefresh, 0.25),
    (Feature::Users, 0.8),
];

const PROCEDURES: [Procedure; 4] = [
    Procedure::NewKey,
    Procedure::NewCookieKey,
    Procedure::MoveStore,
    Procedure::MoveStore,
];

/// In seconds. The longest outlasts a ticket, a pending sign-in and an access token.
const OUTAGES: [u64; 8] = [1, 1, 5, 5, 40, 40, 90, 700];

/// In seconds. Each is long enough for a keep-alive, and for a short outage to end. None is as long
/// as 30 s, after which the manual says that a user is loaded again.
const POOL_DELAYS: [u64; 4] = [2, 4, 10, 20];

/// In seconds. The longest makes a renewal due, and an access token expire.
const PAUSES: [u64; 8] = [0, 0, 1, 20, 70, 200, 960, 960];

/// The milliseconds between a site and its users, in one direction.
const DISTANCES: [u64; 4] = [1, 10, 20, 40];

/// The milliseconds that a lost packet costs, and the share of ways on which one is lost.
const RETRANSMISSION: (u64, f32) = (200, 0.03);

pub(super) fn generate(seed: u64) -> Story<Step> {
    let mut rng = Rng::with_seed(seed);
    let setup = setup(&mut rng);
    let mut generator = Generator {
        distance: DISTANCES[rng.usize(..DISTANCES.len())],
        rng,
        setup,
        devices: Vec::new(),
        signed_in: Vec::new(),
        steps: Vec::new(),
    };

    generator.first_visits();
    let procedure = generator.pick(&PROCEDURES);
    let mut stages = 0..2;
    for _ in 0..generator.rng.u8(1..4) {
        if generator.chance(0.2)
            && let Some(stage) = stages.next()
        {
            generator.steps.push(Step::Deploy(procedure, stage));
        }
        generator.scene();
    }
    // A crowd takes as long to play as dozens of stories.
    if generator.chance(0.03) {
        generator.crowds();
    }

    Story {
        setup: generator.setup,
        steps: generator.steps,
    }
}

fn setup(rng: &mut Rng) -> Setup {
    let features = FEATURES.iter().filter(|(_, rate)| rng.f32() < *rate);
    Setup {
        features: features.map(|(feature, _)| *feature).collect(),
        clocks: rng.bool().then_some([0; 3]),
        more_servers: rng.usize(..3),
        limit: [None, None, Some(1), Some(1), Some(2), Some(3)][rng.usize(..6)],
    }
}

struct Generator {
    rng: Rng,
    setup: Setup,
    distance: u64,
    /// The devices that have been here, and those of them that have signed in.
    devices: Vec<Device>,
    signed_in: Vec<Device>,
    steps: Vec<Step>,
}

impl Generator {
    fn first_visits(&mut self) {
        for _ in 0..self.rng.u8(1..3) {
            let device = self.pick(&Device::ALL);
            let actions: &[_] = if Action::FillCart.suits(device) && self.chance(0.4) {
                &[Action::FillCart]
            } else {
                &[Action::SignIn, Action::Write]
            };

            for action in actions {
                let visit = self.visit(device, *action, 0);
                self.add([visit]);
                self.steps.push(Step::Pause(1));
            }
        }
        self.pause();
    }

    /// One or two devices act, perhaps during an outage.
    fn scene(&mut self) {
        if self.chance(0.5) {
            self.steps.push(Step::SlowStore(self.rng.u8(..)));
        }

        let has_outage = self.chance(0.4);
        if has_outage {
            let outage = self.outage();
            self.steps.push(Step::Outage(outage));
        }

        // The sessions and the users are often in one database.
        if self.chance(if has_outage { 0.5 } else { 0.1 }) {
            let seconds = self.pick(&POOL_DELAYS);
            self.steps.push(Step::SlowPool(seconds));
        }

        let first = self.devices[self.rng.usize(..self.devices.len())];
        let tabs = self.tabs(first, 0);
        if tabs[0].action == Action::Book && !has_outage {
            self.steps.push(Step::Stall);
        }
        self.add(tabs);

        let second = self.pick(&Device::ALL);
        if second != first && self.chance(0.5) {
            let after = self.pick(&[0, 20, 100, 400]);
            let tabs = self.tabs(second, after);
            self.add(tabs);
        }
        self.pause();
    }

    /// A crowd signs in, usually into an outage, and a class follows it.
    fn crowds(&mut self) {
        if self.chance(0.5) {
            self.steps.push(Step::SlowStore(self.rng.u8(..)));
        }

        let outage = (self.rng.u64(..400), self.outage());
        let rush = Crowd {
            size: self.pick(&[40, 120, 120, 320]),
            gap: self.pick(&[0, 0, 1, 10]),
            forgetful: self.pick(&[0, 0, 2, 10]),
            hasty: self.pick(&[0, 30]),
            outage: self.chance(0.8).then_some(outage),
        };
        let class = Crowd {
            size: 20,
            forgetful: 0,
            outage: None,
            ..rush
        };

        let pause = Step::Pause(self.pick(&[0, 70]));
        self.steps
            .extend([Step::Crowd(rush), pause, Step::Crowd(class)]);
    }

    fn add(&mut self, visits: impl IntoIterator<Item = Visit>) {
        for visit in visits {
            self.devices.push(visit.device);
            if visit.action.needs_no_session() {
                self.signed_in.push(visit.device);
            }
            self.steps.push(Step::Visit(visit));
        }
    }

    /// The visits of one device: an action, perhaps twice, and perhaps beside another tab.
    fn tabs(&mut self, device: Device, after: u64) -> Vec<Visit> {
        let action = self.action(device);
        let mut visits = vec![self.visit(device, action, after)];

        if self.chance(0.35) {
            visits[0].is_lost = self.chance(0.4);
            let gap = self.pick(&[5, 30, 150, 300]);
            visits.push(self.visit(device, action, after + gap));
        }
        if self.chance(0.5) {
            let beside = self.pick(&[Action::Poll, Action::Read, Action::Read, Action::Write]);
            // A request that leaves while the form's response is under way has the old cookie.
            let hashing = if action.needs_no_session() { 200 } else { 0 };
            let crossing = hashing + self.distance;
            let gap = self.pick(&[0, 100, 210, crossing, crossing, crossing]);
            visits.push(self.visit(device, beside, after + gap));
        }
        visits
    }

    fn action(&mut self, device: Device) -> Action {
        let has_signed_in = self.signed_in.contains(&device);
        let has_users = self.setup.has(Feature::Users);

        let mut actions = Action::ALL.to_vec();
        actions.extend([Action::Refresh, Action::SignInAgain, Action::SwitchTeam].repeat(3));
        actions.extend([Action::Query, Action::Book]);
        actions.retain(|action| action.suits(device));
        actions.retain(|action| has_signed_in || action.is_open_to_visitors());
        actions.retain(|action| has_users || !action.needs_users());
        self.pick(&actions)
    }

    fn outage(&mut self) -> Outage {
        let symptoms = [
            Symptom::Refuses,
            Symptom::Hangs,
            Symptom::LosesReply,
            Symptom::Stalls,
        ];
        let is_partial = self.setup.has(Feature::Sharded) && self.chance(0.7);

        Outage {
            symptom: self.pick(&symptoms),
            seconds: self.pick(&OUTAGES),
            good_calls: self.pick(&[0, 0, 0, 1, 1, 2, 3, 4, 6]),
            spares_reads: self.chance(0.4),
            shard: is_partial.then(|| self.rng.usize(..2)),
        }
    }

    fn visit(&mut self, device: Device, action: Action, after: u64) -> Visit {
        Visit {
            after,
            server: self.rng.usize(..=self.setup.more_servers),
            way_out: self.way(),
            way_back: self.way(),
            ..Visit::new(device, action)
        }
    }

    /// The distance, with jitter.
    fn way(&mut self) -> u64 {
        let (delay, rate) = RETRANSMISSION;
        let delay = if self.chance(rate) { delay } else { 0 };
        self.distance + self.rng.u64(..=self.distance / 2) + delay
    }

    fn pause(&mut self) {
        let seconds = self.pick(&PAUSES);
        self.steps.push(Step::Pause(seconds));
    }

    fn chance(&mut self, rate: f32) -> bool {
        self.rng.f32() < rate
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.rng.usize(..all.len())]
    }
}
