//! Plays a story: each move acts on the product, checks the answer, and updates the model.

/// Adds a line to the story in words. A move that adds none counts as not played.
macro_rules! narrate {
    ($player:expr, $($words:tt)+) => {
        $player.narrate(format_args!($($words)+))
    };
}

mod adoption;
mod binding;
mod bridge;
mod client;
mod cookies;
mod crossing;
mod deploy;
mod freeze;
mod guesses;
mod hold;
mod impersonation;
mod mail;
mod operator;
mod pages;
mod program;
mod races;
mod receive;
mod reply;
mod request;
mod resubmit;
mod retry;
mod sign_in;
mod sign_in_as;
mod sign_out;
mod take;
mod thief;
mod tokens;
mod users;
mod web_views;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use self::client::Client;
use self::deploy::Rollout;
use self::freeze::Freeze;
use self::hold::Resumed;
use self::pages::Stream;
use self::request::{Route, Sent};
use self::retry::HeldRetry;
use self::users::Calls;
use crate::coverage::Played;
use crate::model::{Checked, CredentialNo, Model, ensure};
use crate::moves::{Device, Move, Token, name};
use crate::setup::{Feature, HOUR, Setup};
use crate::story::{Point, Report, Step, Story, Trouble};
use crate::world::{Backend, HANG, Peer, Server, World, in_simulated_time};

/// The pause between two steps, in which background tasks catch up.
const PAUSE: Duration = Duration::from_millis(10);

pub(crate) fn play(story: &Story, backend: &Backend) -> Report {
    in_simulated_time(async {
        let mut player = Player::new(&story.setup, backend).await;
        player.report.failure = Box::pin(player.play(&story.steps)).await.err();
        player.report
    })
}

struct Player<'a> {
    world: World<'a>,
    model: Model<'a>,
    servers: Vec<Rc<Server>>,
    rollout: Rollout,
    clients: BTreeMap<Device, Client>,
    streams: Vec<Stream>,
    /// The credentials that the eager thief has tried, each with the machine.
    tried: BTreeSet<(CredentialNo, usize)>,
    report: Report,
    /// The steps that have yet to be played, the next one last.
    script: Vec<Step>,
    /// The credentials of the requests that are being held.
    in_progress: Vec<Option<CredentialNo>>,
    freeze: Option<Freeze>,
    retries: Vec<HeldRetry>,

    // The current step.
    action: Move,
    sent: Option<Sent>,
    peer: Option<Peer>,
    /// Set if the client of the next request disconnects.
    disconnect: Option<take::Disconnect>,
    /// See [`hold`].
    is_dry_run: bool,
    resumed: Option<Resumed>,
    machine: usize,
    server: Rc<Server>,
    trouble: Option<Trouble>,
    /// Set if the move may take a browser's cookie away.
    may_remove_cookie: bool,
    /// The cookies that have been set, each with its `Max-Age`.
    cookies: Vec<(CredentialNo, Option<Duration>)>,
}

impl<'a> Player<'a> {
    async fn new(setup: &'a Setup, backend: &'a Backend) -> Self {
        let world = World::new(setup, backend);
        let mut servers = Vec::new();
        for machine in 0..=setup.more_servers {
            let server = world.start_server(machine, setup.first_settings());
            servers.push(Rc::new(server.await));
        }
        Self {
            world,
            model: Model::new(setup, backend.reports_changes),
            rollout: Rollout::default(),
            clients: BTreeMap::new(),
            streams: Vec::new(),
            tried: BTreeSet::new(),
            report: Report {
                setup: setup.clone(),
                ..Report::default()
            },
            script: Vec::new(),
            in_progress: Vec::new(),
            freeze: None,
            retries: Vec::new(),
            action: Move::Probe,
            sent: None,
            peer: None,
            disconnect: None,
            is_dry_run: false,
            resumed: None,
            machine: 0,
            server: Rc::clone(&servers[0]),
            trouble: None,
            may_remove_cookie: false,
            cookies: Vec::new(),
            servers,
        }
    }

    async fn play(&mut self, steps: &[Step]) -> Checked {
        for server in &self.servers {
            deploy::probe(server).await?;
        }
        self.script = steps.iter().rev().copied().collect();
        while !self.script.is_empty() {
            self.play_next().await?;
        }
        self.thaw().await?;
        self.release_retries(None).await?;
        self.final_check().await
    }

    async fn play_next(&mut self) -> Checked {
        let step = self.script.pop().unwrap();
        self.count_down_freeze().await?;
        self.release_retries(Some(step.action)).await?;
        let is_eager = self.world.setup.has(Feature::EagerThief);
        // Timeouts would hide a session that has ended too early.
        if is_eager && step.action.lets_time_pass() {
            self.audit(step.server).await?;
        }
        self.prove_keys_in_time().await?;
        // Time advances whenever everything waits, so a deadlock would never end.
        let patience = if step.action.lets_time_pass() {
            1_000 * HOUR
        } else {
            3 * HOUR
        };
        let taken = timeout(patience, Box::pin(self.take(&step))).await;
        ensure!(taken.is_ok(), "a step never ends");
        taken.unwrap()?;
        if is_eager {
            self.try_what_has_ended().await?;
        }
        Ok(())
    }

    async fn take(&mut self, step: &Step) -> Checked {
        self.begin_step(step.server);
        self.action = step.action;
        self.discard_unproven_copy();
        self.trouble = step.trouble.filter(|_| !step.action.is_environment());
        self.may_remove_cookie = step.action.ends_sessions();
        self.begin_trouble().await?;
        let racer = self.begin_racing_sign_out();
        let narrated = self.report.lines.len();
        self.act(step.action).await?;
        if self.report.lines.len() > narrated {
            let (name, layers) = (name(&step.action), self.server.layers);
            self.report.played.push(Played { name, layers });
        }
        if let Some(racer) = racer {
            self.finish_racing_sign_out(racer).await?;
        }
        self.finish_step().await
    }

    async fn act(&mut self, action: Move) -> Checked {
        let taker = action
            .cookie_taker()
            .and_then(|device| self.client(device).credential);
        if self.is_token(taker) || action.needs_users() && !self.server.settings.has_users {
            return Ok(());
        }
        match action {
            Move::Read(device) => self.read(device).await,
            Move::ReadEverywhere(device) => self.read_everywhere(device).await,
            Move::KeepReading(device) => self.keep_reading(device).await,
            Move::Remove(device) => self.remove(device).await,
            Move::Take(device) => self.take_note(device).await,
            Move::Write(device) => self.write(device, "note ").await,
            Move::WriteLookalike(device) => self.write(device, pages::LOOKALIKE).await,
            Move::TwoTabs(browser, seed) => self.two_tabs(browser, seed).await,
            Move::TwoWrites(browser, seed) => self.two_writes(browser, seed).await,
            Move::CrossWrites(browser, updates) => self.cross_writes(browser, updates).await,
            Move::TwoUpdates(browser, seed) => self.two_updates(browser, seed).await,

            Move::TakeAndLeave(browser) => self.take_and_leave(browser).await,
            Move::TwoTakes(browser, seed) => self.two_takes(browser, seed, take::Part::Entry).await,
            Move::TwoItemTakes(browser, seed) => {
                self.two_takes(browser, seed, take::Part::Item).await
            }
            Move::TwoRefreshes(browser, seed) => self.two_refreshes(browser, seed).await,
            Move::RefreshEntry(device) => self.refresh_entry(device).await,
            Move::Renew(browser) => self.renew(browser).await,
            Move::OpenStream(browser) => self.open_stream(browser).await,
            Move::OpenSocket(browser) => self.open_socket(browser).await,
            Move::OpenChat(browser) => self.open_chat(browser).await,
            Move::ListDevices(device) => self.list_devices(device).await,
            Move::LateResponse(nth) => self.late_response(nth),

            Move::SignIn(browser, login) => self.sign_in(browser, login).await,
            Move::Password(browser, login) => self.password(browser, login).await,
            Move::SecondFactor(nth) => self.second_factor(nth).await,
            Move::SignInRace(browser, login, seed) => self.race(browser, login, seed).await,

            Move::SignInAs(device, login, edit) => self.sign_in_as(device, login, edit).await,
            Move::FirstFactor(browser, login, edit) => {
                self.first_factor(browser, login, edit).await
            }
            Move::EnterCode(nth, code) => self.enter_code(nth, code).await,

            Move::SendTwice(browser, form) => self.send_twice(browser, form).await,

            Move::Bridged(browser, call) => self.bridged(browser, call).await,

            Move::Return(browser, former) => self.return_with(browser, former).await,
            Move::Arrive(browser, former, seed) => self.arrive(browser, former, seed).await,

            Move::RegisterKey(browser) => self.register_key(browser).await,
            Move::ProveKey(nth) => self.prove_key(nth).await,
            Move::StealBound(nth) => self.steal_bound(nth).await,

            Move::EditUser(user, edit) => self.edit_user(user, edit),
            Move::ChangePassword(device) => self.change_password(device, Calls::Session).await,
            Move::TokensChangePassword(phone) => self.change_password(phone, Calls::Tokens).await,
            Move::Confirm(device, factor) => self.confirm(device, Some(factor)).await,
            Move::ConfirmBoth(device) => self.confirm(device, None).await,
            Move::Checkout(browser) => self.prove(browser, Route::Checkout).await,
            Move::StepUp(browser) => self.prove(browser, Route::StepUp).await,

            Move::MailLink(user, purpose) => self.mail_link(user, purpose).await,
            Move::AskForLink(device, purpose) => self.ask_for_link(device, purpose).await,
            Move::FollowLink(nth, click) => self.follow_link(nth, click).await,
            Move::EndLinks(nth) => self.end_links(nth).await,

            Move::TryPassword(user, client, guess) => self.try_password(user, client, guess).await,
            Move::ClearAttempts(user) => self.clear_attempts(user).await,

            Move::Impersonate(browser, user) => self.impersonate(browser, user).await,
            Move::StopImpersonating(browser) => self.stop_impersonating(browser).await,

            Move::SignOut(device) => self.sign_out(device, Route::Post).await,
            Move::SignOutUnread(device) => self.sign_out(device, Route::Unread).await,
            Move::SignOutOthers(device) => self.sign_out_others(device).await,
            Move::SignOutEverywhere(device) => self.sign_out_everywhere(device).await,
            Move::SignOutDevice(device, nth) => self.sign_out_device(device, nth).await,
            Move::ProviderLogout(claims) => self.provider_logout(claims).await,

            Move::PhoneSignIn(phone, login) => self.phone_sign_in(phone, login).await,
            Move::Refresh(phone) => self.refresh(phone).await,
            Move::RefreshTwice(phone, seed) => self.refresh_twice(phone, seed).await,
            Move::RevokeToken(phone, token) => self.revoke_token(phone, token).await,
            Move::TokensSignOutOthers(phone) => self.sign_out_others_with_tokens(phone).await,
            Move::RenewTokens(phone) => self.renew_tokens(phone).await,
            Move::PageToken(device) => self.page_token(device, Token::Access).await,
            Move::PageTokens(device) => self.page_token(device, Token::Refresh).await,

            Move::PageLink(device) => self.page_link(device).await,
            Move::WebViewLink(phone) => self.web_view_link(phone).await,
            Move::OpenWebView(browser) => self.open_web_view(browser).await,
            Move::OpenWebViewTwice(browser, seed) => self.open_link_twice(browser, seed).await,

            Move::Run(job) => self.run_job(job).await,

            Move::Steal(nth) => self.steal(nth).await,
            Move::StealBeforeExpiry(nth) => self.steal_before_expiry(nth).await,
            Move::StealAfterExpiry(nth) => self.steal_after_expiry(nth).await,
            Move::StealForStepUp(nth) => self.steal_for_step_up(nth).await,
            Move::StealSignIn(nth) => self.steal_sign_in(nth).await,
            Move::Copy(nth) => self.copy(nth),

            Move::List(via) => self.list(via).await,
            Move::Export(via, user) => self.export(via, user).await,
            Move::EndUser(via, user) => self.end_user(via, user).await,
            Move::EndSession(via, nth) => self.end_session(via, nth).await,
            Move::EndAll {
                via,
                spares_visitors,
            } => self.end_all(via, spares_visitors).await,

            Move::Probe => self.probe_in_trouble().await,
            Move::Wait(seconds) => self.wait(Duration::from_secs(seconds)).await,
            Move::SetClock(seconds) => self.set_clock(seconds).await,
            Move::SetFeeds(state, stores) => self.set_feeds(state, stores),
            Move::Deploy(procedure) => self.deploy(procedure).await,
            Move::DeployEverywhere(procedure) => self.deploy_everywhere(procedure).await,
        }
    }

    fn begin_step(&mut self, server: usize) {
        self.machine = server % self.servers.len();
        self.server = Rc::clone(&self.servers[self.machine]);
        (self.trouble, self.sent, self.peer) = (None, None, None);
        (self.resumed, self.model.held_since) = (None, None);
        self.may_remove_cookie = false;
        self.model.server = self.server.settings;
        self.model.is_troubled = false;
        self.model.reports_later = false;
        self.model.now.machine = Some(self.machine);
        self.model.now.earliest = self.world.clock.elapsed();
        self.update_time();
        self.keep_held_alive();
    }

    async fn begin_trouble(&mut self) -> Checked {
        match self.trouble {
            Some(Trouble::Store(fault, good_calls)) => self.world.network.fail(fault, good_calls),
            Some(Trouble::SlowStore(seed)) => self.world.network.slow_down(seed),
            Some(Trouble::DatabaseDown) => self.world.database.set_down(true),
            Some(trouble @ (Trouble::WrongKey | Trouble::NoKey)) => {
                self.misconfigure(trouble).await?;
            }
            Some(Trouble::Held(point, _)) => self.prepare_hold(point).await?,
            Some(Trouble::RetryHeld(fault, good_calls, _)) => {
                self.prepare_hold(Point::Call(0)).await?;
                self.world.network.fail(fault, good_calls);
            }
            Some(trouble @ (Trouble::WorkHeld(steps_left) | Trouble::WorkLost(steps_left))) => {
                self.begin_freeze(Freeze {
                    steps_left,
                    loses_work: matches!(trouble, Trouble::WorkLost(_)),
                });
            }
            _ => {}
        }
        Ok(())
    }

    /// Tells the model how long the step has taken so far, and whether anything has failed.
    fn update_time(&mut self) {
        self.model.now.latest = self.world.clock.elapsed();
        self.model.is_troubled |=
            self.world.network.has_failed() || self.world.database.has_failed();
    }

    async fn finish_step(&mut self) -> Checked {
        self.update_time();
        self.check_cookies()?;
        self.world.network.heal();
        self.world.database.set_down(false);
        if self.model.is_troubled {
            // The call that hangs may be that of a background task.
            sleep(HANG).await;
            self.model.last_trouble = Some(self.world.clock.elapsed());
        }
        sleep(PAUSE).await;
        let was_misconfigured = matches!(self.trouble, Some(Trouble::WrongKey | Trouble::NoKey));
        self.begin_step(self.machine);
        self.check_streams()?;
        let events = std::mem::take(&mut *self.world.events.lock());
        self.model.check_events(&events, was_misconfigured)
    }

    fn narrate(&mut self, what: fmt::Arguments<'_>) {
        let seconds = self.model.now.earliest.as_secs();
        let (hours, minutes, seconds) = (seconds / 3_600, seconds / 60 % 60, seconds % 60);
        let server = self.machine + 1;
        let mut line = format!("{hours}:{minutes:02}:{seconds:02} server {server}: {what}");
        if let Some(trouble) = self.trouble {
            line += &format!(" [{trouble:?}]");
        }
        self.report.lines.push(line);
    }

    /// Appends an outcome to the last line.
    fn narrate_outcome(&mut self, outcome: &dyn fmt::Display) {
        if let Some(line) = self.report.lines.last_mut() {
            *line += &format!(" → {outcome}");
        }
    }

    fn client(&mut self, device: Device) -> &mut Client {
        self.clients.entry(device).or_default()
    }

    /// Makes a device forget everything, and gives it this credential.
    fn reset_client(&mut self, device: Device, credential: Option<CredentialNo>) {
        self.clients.remove(&device);
        self.client(device).credential = credential;
    }

    /// As [`pick`], among the devices whose clients wait for something.
    fn pick_device(&self, nth: usize, is_waiting: impl Fn(&Client) -> bool) -> Option<Device> {
        let waiting = self.clients.iter().filter(|(_, client)| is_waiting(client));
        pick(&Vec::from_iter(waiting.map(|(device, _)| *device)), nth)
    }
}

/// Picks one of several things, counting from the last.
fn pick<T: Copy>(all: &[T], nth: usize) -> Option<T> {
    all.iter().rev().cycle().nth(nth).copied()
}
