//! Makes an honest story from a seed: devices sign in, and a few scenes follow.
//!
//! Stories are short, because they are judged only at their end, and a later sign-in hides an
//! earlier loss.

use fastrand::Rng;

use super::{Action, Device, Step, Visit, open_faults};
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

/// In seconds. The longest makes a renewal due, and an access token expire.
const PAUSES: [u64; 7] = [0, 0, 1, 20, 70, 200, 960];

pub(super) fn generate(seed: u64) -> Story<Step> {
    let mut rng = Rng::with_seed(seed);
    let setup = setup(&mut rng);
    let mut generator = Generator {
        rng,
        setup,
        devices: Vec::new(),
        steps: Vec::new(),
    };

    generator.first_sign_ins();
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
    /// The devices that have signed in.
    devices: Vec<Device>,
    steps: Vec<Step>,
}

impl Generator {
    fn first_sign_ins(&mut self) {
        for _ in 0..self.rng.u8(1..3) {
            let device = self.pick(&Device::ALL);
            self.devices.push(device);
            for action in [Action::SignIn, Action::Write] {
                let visit = self.visit(device, action, 0);
                self.steps.extend([Step::Visit(visit), Step::Pause(1)]);
            }
        }
        self.pause();
    }

    fn scene(&mut self) {
        let scene = loop {
            let scene = self.any_scene();
            if !open_faults::may_occur_in(&scene, &self.setup) {
                break scene;
            }
        };

        let visits = scene.iter().filter_map(Step::visit);
        self.devices.extend(visits.map(|visit| visit.device));
        self.steps.extend(scene);
        self.pause();
    }

    /// One or two devices act, perhaps during an outage.
    fn any_scene(&mut self) -> Vec<Step> {
        let mut steps = Vec::new();
        if self.chance(0.5) {
            steps.push(Step::SlowStore(self.rng.u8(..)));
        }
        if self.chance(0.5) {
            steps.push(Step::Outage(self.outage()));
        }

        let first = self.devices[self.rng.usize(..self.devices.len())];
        steps.extend(self.tabs(first, 0).into_iter().map(Step::Visit));

        let second = self.pick(&Device::ALL);
        if second != first && self.chance(0.5) {
            let after = self.pick(&[0, 20, 100, 400]);
            steps.extend(self.tabs(second, after).into_iter().map(Step::Visit));
        }
        steps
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
        if self.chance(0.4) {
            let beside = self.pick(&[Action::Poll, Action::Poll, Action::Read, Action::Write]);
            let gap = self.pick(&[0, 100, 210]);
            visits.push(self.visit(device, beside, after + gap));
        }
        visits
    }

    fn action(&mut self, device: Device) -> Action {
        let has_signed_in = self.devices.contains(&device);
        let has_users = self.setup.has(Feature::Users);

        let mut actions = Action::ALL.to_vec();
        actions.extend([Action::Refresh, Action::SignInAgain].repeat(3));
        actions.retain(|action| action.suits(device));
        actions.retain(|action| has_signed_in || action.needs_no_session());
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
            device,
            action,
            after,
            server: self.rng.usize(..=self.setup.more_servers),
            is_lost: false,
        }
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
