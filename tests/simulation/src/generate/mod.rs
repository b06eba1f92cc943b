//! Makes a story from a seed.
//!
//! Each story leaves out half or most of the kinds of moves, troubles and procedures, so that rare
//! ones meet far more often ("swarm testing", Groce and others, 2012). It has few users and
//! devices, so that they get in each other's way.

mod guesses;
mod mail;
mod retry;
mod tables;

use fastrand::Rng;

use self::tables::{FEATURES, KINDS, NEEDS, OF_FEATURES, PROCEDURES, TROUBLES};
use crate::moves::{
    Claims, Code, Device, Edit, Factor, FeedState, Former, Job, Login, Move, Names, PeerCall,
    Submitted, Token, User, Via, name,
};
use crate::setup::{Feature, Procedure, Setup};
use crate::story::{Point, Step, Story, Trouble};

pub(crate) fn generate(seed: u64) -> Story {
    let mut generator = Generator::new(seed);
    let setup = generator.setup();
    let kinds = generator.kinds(&setup);
    let mut troubles = generator.some(TROUBLES);
    troubles.push(generator.pick(TROUBLES));
    let trouble_rate = generator.pick(&[0.0, 0.1, 0.3, 0.4]);
    let hold_rate = generator.pick(&[0.0, 0.0, 0.15, 0.4]);

    let mut steps = Vec::new();
    let mut add = |generator: &mut Generator, action, trouble| {
        let server = generator.below(setup.more_servers + 1);
        steps.push(Step::new(action, server, trouble));
    };
    for action in generator.prologue(&setup) {
        add(&mut generator, action, None);
    }
    if hold_rate > 0.0 {
        for (action, trouble) in generator.interruption(&setup) {
            add(&mut generator, action, trouble);
        }
    }
    if generator.chance(0.3) {
        generator.intruder_rate = 0.3;
        let copy = Move::Copy(generator.any());
        add(&mut generator, copy, None);
    }
    for _ in 0..generator.rng.u8(6..26) {
        let action = generator.pick(&kinds)(&mut generator);
        if action.can_be_held() && generator.chance(hold_rate) {
            let held = Trouble::Held(generator.point(action), generator.rng.u8(1..=3));
            add(&mut generator, action, Some(held));
            if generator.chance(0.6) {
                let rival = generator.rival(action);
                add(&mut generator, rival, None);
            }
            continue;
        }
        let good_calls = generator.pick(&[0, 0, 1, 1, 2, 2, 3, 3, 4, 5, 6, 8, 11]);
        let trouble = generator.pick(&troubles)(good_calls);
        // A failure that goes unreported does most harm to a sign-out.
        let weight = if action.ends_sessions() { 2.0 } else { 1.0 };
        let is_troubled = generator.chance(trouble_rate * weight);
        add(&mut generator, action, is_troubled.then_some(trouble));
        // Clients retry.
        if is_troubled && generator.chance(0.3) {
            add(&mut generator, action, None);
        }
    }

    // A late response arrives a few steps later.
    for at in (0..steps.len()).rev() {
        if steps[at].trouble == Some(Trouble::ResponseLate) {
            let action = Move::LateResponse(generator.any());
            let arrival = steps.len().min(at + 2 + generator.below(5));
            steps.insert(arrival, Step::new(action, 0, None));
        }
    }

    // The last moves are of any kind, and then of one that seldom applies, so that rare pairs of
    // moves occur as well.
    let any = [(); 3].map(|()| generator.pick(KINDS).1(&mut generator));
    let phone = generator.phone();
    let rare = [
        Move::ProveKey(0),
        Move::RefreshTwice(phone, 1),
        Move::RevokeToken(phone, generator.token()),
    ];
    for action in any.into_iter().chain([generator.pick(&rare)]) {
        steps.push(Step::new(action, 0, None));
    }
    let mut story = Story { setup, steps };
    if story.setup.has(Feature::Users) {
        generator.weave_mail(&mut story);
        generator.weave_guesses(&mut story);
    }
    if generator.chance(0.3) {
        generator.weave_retry(&mut story);
    }
    story
}

/// The names of all kinds of moves.
pub(crate) fn move_names() -> Vec<String> {
    let woven = mail::NAMES.into_iter().chain(guesses::NAMES);
    [kind_names(), woven.map(String::from).collect()].concat()
}

fn kind_names() -> Vec<String> {
    let mut generator = Generator::new(0);
    let names = KINDS.iter().map(|(_, make)| name(&make(&mut generator)));
    names.collect()
}

/// The random choices of one story.
struct Generator {
    rng: Rng,
    browsers: u8,
    phones: u8,
    provider_rate: f32,
    /// The share of moves that the intruder makes.
    intruder_rate: f32,
    last_device: Device,
    /// The share of all kinds of moves and troubles that the story has.
    variety: f32,
    procedures: [Procedure; 2],
}

impl Generator {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        Self {
            browsers: rng.u8(1..=3),
            phones: rng.u8(1..=2),
            provider_rate: f32::from(rng.u8(0..=2)) / 2.0,
            intruder_rate: 0.0,
            last_device: Device::Browser(1),
            variety: *rng.choice(&[0.15, 0.3, 0.5]).unwrap(),
            procedures: [(); 2].map(|()| *rng.choice(PROCEDURES).unwrap()),
            rng,
        }
    }

    fn setup(&mut self) -> Setup {
        let clocks = match self.below(5) {
            0 | 1 => None,
            2 => Some([0; 3]),
            _ => Some([(); 3].map(|()| self.skew())),
        };
        let features = FEATURES.iter().filter(|(_, rate)| self.chance(*rate));
        Setup {
            features: features.map(|(feature, _)| *feature).collect(),
            clocks,
            more_servers: self.below(3),
            limit: self.pick(&[None, None, None, Some(1), Some(2), Some(3)]),
        }
    }

    /// The first moves, in which nothing fails. Little can go wrong until people are signed in, and
    /// chance would seldom get as far as a web view, or stop in the middle of a procedure.
    fn prologue(&mut self, setup: &Setup) -> Vec<Move> {
        let mut moves = self.arrival(setup);
        moves.extend(self.arrival(setup));
        if self.chance(0.5) {
            let (procedure, servers) = (self.procedure(), setup.more_servers + 1);
            let restarts = 1 + self.below(2 * servers);
            moves.extend(std::iter::repeat_n(Move::Deploy(procedure), restarts));
        }
        if self.chance(0.6) {
            moves.extend(self.arrival(setup));
        }
        if self.chance(0.2) {
            moves.push(Move::Password(self.browser(), self.login()));
        } else if self.chance(0.3) {
            // Somebody else may be signed in to this browser.
            moves.push(Move::FirstFactor(self.browser(), self.login(), None));
        }
        moves
    }

    /// Somebody signs in, in one of the ways.
    fn arrival(&mut self, setup: &Setup) -> Vec<Move> {
        use Move::{Impersonate, OpenWebView, PhoneSignIn, SignIn, WebViewLink};
        let (browser, phone, login) = (self.browser(), self.phone(), self.login());
        let mut device = browser;
        let mut moves = match self.below(9) {
            0 => vec![SignIn(browser, login), Impersonate(browser, self.user())],
            1 => {
                device = phone;
                vec![PhoneSignIn(phone, login), WebViewLink(phone)]
            }
            2 => vec![
                PhoneSignIn(phone, login),
                WebViewLink(phone),
                OpenWebView(browser),
            ],
            3 => vec![Move::Write(browser), SignIn(browser, login)],
            4 if setup.has(Feature::Users) => vec![Move::SignInAs(browser, login, None)],
            5 if setup.has(Feature::Users) => vec![
                Move::FirstFactor(browser, login, None),
                Move::EnterCode(0, self.code()),
            ],
            6 if setup.has(Feature::Adoption) => vec![Move::Return(browser, self.former())],
            7 => vec![Move::Bridged(browser, PeerCall::SignIn(login.user()))],
            _ => vec![SignIn(browser, login)],
        };
        self.last_device = device;
        if setup.has(Feature::Binding) && device == browser {
            let after_sign_in =
                moves.len() - usize::from(matches!(moves[..], [_, Impersonate(..)]));
            moves.insert(after_sign_in, Move::RegisterKey(browser));
        }
        moves.extend(self.pick(&[
            None,
            Some(Move::Write(device)),
            Some(Move::PageTokens(device)),
            Some(Move::ReadEverywhere(device)),
        ]));
        moves
    }

    /// Chooses the story's kinds of moves. Each is listed as often as its weight says, and a few
    /// more often.
    fn kinds(&mut self, setup: &Setup) -> Vec<fn(&mut Self) -> Move> {
        let names = kind_names();
        let mut chosen = self.some(&Vec::from_iter(names.iter().map(String::as_str)));
        chosen.push(self.pick(&["SignIn", "Read"]));
        for (feature, own) in OF_FEATURES {
            match setup.has(*feature) {
                true => chosen.push(self.pick(own)),
                false => chosen.retain(|name| !own.contains(name)),
            }
        }
        for (dependent, needed) in NEEDS {
            if chosen.contains(dependent) {
                chosen.push(needed);
            }
        }
        let kinds = KINDS
            .iter()
            .zip(&names)
            .filter(|(_, name)| chosen.contains(&name.as_str()));
        let may_have_users =
            setup.has(Feature::Users) || self.procedures.contains(&Procedure::AddUsers);
        let kinds =
            kinds.filter(|((_, make), _)| may_have_users || !make(&mut Self::new(0)).needs_users());
        let kinds = kinds.flat_map(|((weight, make), _)| {
            std::iter::repeat_n(*make, weight * self.pick(&[1, 1, 1, 4]))
        });
        kinds.collect()
    }

    /// Somebody arrives and asks for something, and a rival gets in the way. Later in a story, most
    /// requests that are held have no session to lose.
    fn interruption(&mut self, setup: &Setup) -> Vec<(Move, Option<Trouble>)> {
        let mut moves = self.arrival(setup);
        let device = self.last_device;
        let grants = match device {
            Device::Phone(_) => vec![
                Move::Refresh(device),
                Move::WebViewLink(device),
                Move::TokensChangePassword(device),
                Move::TokensSignOutOthers(device),
            ],
            _ => vec![
                Move::PageTokens(device),
                Move::PageLink(device),
                Move::ChangePassword(device),
                Move::Confirm(device, self.factor()),
                Move::Impersonate(device, self.user()),
                Move::EnterCode(0, Code::Right),
            ],
        };
        let action = self.pick(&grants);
        if let Move::EnterCode(..) = action {
            moves.push(Move::FirstFactor(device, self.login(), None));
        }
        let held = (action, Some(Trouble::Held(self.point(action), 1)));
        let before = moves.into_iter().map(|action| (action, None));
        before.chain([held, (self.rival(action), None)]).collect()
    }

    fn point(&mut self, action: Move) -> Point {
        let waits = match action {
            Move::ChangePassword(_) | Move::TokensChangePassword(_) => 2,
            Move::EnterCode(..) | Move::SecondFactor(_) | Move::RefreshEntry(_) => 1,
            Move::PhoneSignIn(..) | Move::SignInAs(Device::Phone(_), ..) => 1,
            _ => 0,
        };
        match self.below(3) {
            0 => Point::Body,
            1 if waits > 0 => Point::Handler(self.rng.u8(..waits)),
            _ => {
                let calls = self.pick(&[3, 5, 8, 20]);
                Point::Call(self.rng.u8(..calls))
            }
        }
    }

    /// A move that is likely to get in the way of one that is `held`.
    fn rival(&mut self, held: Move) -> Move {
        let device = self.last_device;
        let rivals = [
            held,
            match device {
                Device::Phone(_) => Move::RenewTokens(device),
                _ => Move::Renew(device),
            },
            Move::SignOut(device),
            Move::SignOutOthers(device),
            Move::ChangePassword(device),
            Move::EnterCode(self.any(), Code::Cancel),
            Move::EditUser(self.user(), self.pick(&[Edit::Password, Edit::Ban])),
            Move::EndUser(Via::Socket, self.user()),
        ];
        self.pick(&rivals)
    }

    fn submitted(&mut self) -> Submitted {
        let forms = [
            Submitted::Confirmation(self.factor()),
            Submitted::BothFactors,
            Submitted::FirstFactor(self.user()),
            Submitted::Code,
        ];
        self.pick(&forms)
    }

    fn job(&mut self) -> Job {
        let sign_in = Job::SignIn(self.user());
        self.pick(&[
            Job::Write,
            Job::Write,
            sign_in,
            sign_in,
            Job::Renew,
            Job::SignOut,
        ])
    }

    fn peer_call(&mut self) -> PeerCall {
        use PeerCall::{Flush, RemoveUser, Renew, SignIn, Write};
        let sign_in = SignIn(self.user());
        self.pick(&[Write, Renew, sign_in, sign_in, RemoveUser, Flush])
    }

    fn browser(&mut self) -> Device {
        let browser = Device::Browser(self.rng.u8(1..=self.browsers));
        self.or_intruder(browser)
    }

    fn phone(&mut self) -> Device {
        let phone = self.own_phone();
        self.or_intruder(phone)
    }

    fn own_phone(&mut self) -> Device {
        Device::Phone(self.rng.u8(1..=self.phones))
    }

    fn or_intruder(&mut self, device: Device) -> Device {
        self.last_device = match self.chance(self.intruder_rate) {
            true => Device::Intruder,
            false => device,
        };
        self.last_device
    }

    fn device(&mut self) -> Device {
        match self.chance(0.75) {
            true => self.browser(),
            false => self.phone(),
        }
    }

    fn user(&mut self) -> User {
        self.pick(&[User::Alice, User::Alice, User::Alice, User::Bob])
    }

    fn former(&mut self) -> Former {
        let user = self.user();
        Former(self.chance(0.8).then_some(user), self.rng.u8(1..=2))
    }

    fn login(&mut self) -> Login {
        if self.chance(self.provider_rate) {
            Login::Provider(self.claims())
        } else if self.chance(0.3) {
            Login::Remembered(self.user())
        } else {
            Login::Plain(self.user())
        }
    }

    fn claims(&mut self) -> Claims {
        use Names::{Both, Pairwise, Sid, Sub};
        let n = self.rng.u8(1..=2);
        let names = [Sub, Sub, Sid(n), Both(n), Both(n), Both(n), Pairwise(n)];
        Claims(self.user(), self.pick(&names))
    }

    fn edit(&mut self) -> Edit {
        use Edit::{Ban, Password, Role, Unban};
        self.pick(&[Ban, Unban, Unban, Password, Role])
    }

    fn meanwhile(&mut self) -> Option<Edit> {
        let edit = self.pick(&[Edit::Ban, Edit::Password, Edit::Password]);
        self.chance(0.25).then_some(edit)
    }

    fn factor(&mut self) -> Factor {
        self.pick(&[Factor::Password, Factor::Otp])
    }

    fn code(&mut self) -> Code {
        use Code::{Cancel, Right, Wrong};
        self.pick(&[Right, Right, Right, Wrong(1), Wrong(4), Cancel])
    }

    fn token(&mut self) -> Token {
        self.pick(&[Token::Access, Token::Refresh])
    }

    fn via(&mut self) -> Via {
        self.pick(&[Via::Socket, Via::Store])
    }

    fn procedure(&mut self) -> Procedure {
        let procedures = self.procedures;
        self.pick(&procedures)
    }

    fn feed_state(&mut self) -> FeedState {
        self.pick(&[FeedState::Working, FeedState::Stuck, FeedState::Cut])
    }

    fn skew(&mut self) -> i64 {
        self.pick(&[0, 5, -5, 45, -45, 3_600, -3_600])
    }

    /// A number that picks one of several things, however many there will be.
    fn any(&mut self) -> usize {
        self.below(12)
    }

    fn some<T: Copy>(&mut self, all: &[T]) -> Vec<T> {
        all.iter()
            .copied()
            .filter(|_| self.chance(self.variety))
            .collect()
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())]
    }

    /// Draws 16 bits, so that a seed gives the same story whatever the width of `usize`.
    fn below(&mut self, end: usize) -> usize {
        self.rng.u16(..u16::try_from(end).unwrap()).into()
    }

    fn chance(&mut self, rate: f32) -> bool {
        self.rng.f32() < rate
    }
}
