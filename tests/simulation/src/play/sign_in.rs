//! Moves that sign somebody in.

use std::time::Duration;

use futures_util::future::join;
use session_core::{Clock as _, EndCause, EventKind, SessionError, SessionHandle, SignIn, Ticket};

use super::Player;
use super::reply::{Outcome, Reply};
use super::request::Route;
use crate::model::{Attempt, Checked, End, Revoked, SessionNo, Truth, ensure};
use crate::moves::{Claims, Device, Login, Names, User};
use crate::setup::HOUR;
use crate::story::Point;
use crate::world::provider;

/// A sign-in between its two steps.
#[derive(Clone)]
pub(super) struct KeptTicket {
    attempt: Attempt,
    ticket: Ticket,
    /// The session that keeps the ticket.
    pub(super) session: SessionNo,
}

impl Player<'_> {
    pub(super) async fn sign_in(&mut self, browser: Device, login: Login) -> Checked {
        narrate!(self, "{browser} signs in as {login}");
        let Some((attempt, ticket)) = self.begin(browser, login).await? else {
            return Ok(());
        };
        let sign_in = self.options(attempt)(SignIn::new(ticket));
        let handler = async |session: SessionHandle, _| session.sign_in(sign_in).await;
        let reply = self.request(browser, Route::Post, handler).await?;
        self.finish_in_browser(attempt, &reply)
    }

    pub(super) async fn password(&mut self, browser: Device, login: Login) -> Checked {
        narrate!(self, "{browser} begins to sign in as {login}");
        self.client(browser).kept_ticket = None;
        let Some((attempt, ticket)) = self.begin(browser, login).await? else {
            return Ok(());
        };
        let kept = ticket.clone();
        self.model.may_keep_tickets = true;
        let handler = async move |session: SessionHandle, _| session.keep_ticket(&kept).await;
        let reply = self.request(browser, Route::Post, handler).await?;
        let happens = reply.expect("keeping a ticket", &[])?;
        let session = self.first_step_done(&reply, login.user(), happens, "keep_ticket")?;
        self.client(browser).kept_ticket = session.map(|session| KeptTicket {
            attempt,
            ticket,
            session,
        });
        Ok(())
    }

    /// Records the new secret of the first of two steps. Returns the session that holds the step.
    pub(super) fn first_step_done(
        &mut self,
        reply: &Reply<()>,
        user: User,
        happens: Truth,
        cause: &'static str,
    ) -> Checked<Option<SessionNo>> {
        if let Some(s) = reply.opened {
            // A cancellation while the step was held may have come before it.
            let held_since = self.model.held_since.unwrap_or(Duration::MAX);
            for (at, happened) in &mut self.model.sessions[s].cancellations {
                if at.latest >= held_since {
                    *happened = happened.perhaps();
                }
            }

            let is_of_another = self.model.is_of_another(s, user);
            let is_kept = reply.outcome == Outcome::Done && reply.created.is_none();
            ensure!(
                !is_kept || is_of_another.allows(false),
                "a first step keeps another user's session"
            );
            self.model.end_for_another(s, is_of_another.min(happens));

            // With an old cookie, the step gets a session of its own, and nothing is revoked.
            let is_renewed = match reply.created {
                Some(created) => {
                    self.model.sessions[created].outlives = Some(s);
                    !self.model.unless_troubled()
                }
                None => happens,
            };
            let is_renewed = is_renewed.min(!is_of_another);
            self.model
                .revoke_credentials(s, reply.cookie, is_renewed, cause);
            if reply.created.is_none() {
                self.model.sessions[s].begun_by.push((user, is_renewed));
            }
        }

        if let Some(s) = reply.created {
            self.model.sessions[s].begun_by.push((user, happens));
        }
        let cookie = reply.cookie.filter(|_| reply.outcome == Outcome::Done);
        Ok(cookie.map(|cookie| self.model.credentials[cookie].session))
    }

    pub(super) async fn second_factor(&mut self, nth: usize) -> Checked {
        let Some(browser) = self.pick_device(nth, |it| it.kept_ticket.is_some()) else {
            return Ok(());
        };
        narrate!(self, "{browser} enters the second factor");
        let kept_ticket = self.client(browser).kept_ticket.clone().unwrap();
        let hold = self.world.hold.clone();
        let (attempt, ticket) = (kept_ticket.attempt, kept_ticket.ticket);
        let sign_in = self.options(attempt)(SignIn::new(ticket.clone()));
        let handler = async move |session: SessionHandle, _| {
            let is_kept = session.kept_ticket().await? == Some(ticket);
            if is_kept {
                hold.pass(Point::Handler).await;
                session.sign_in(sign_in).await?;
            }
            Ok::<_, SessionError>(is_kept)
        };
        let reply = self.request(browser, Route::Post, handler).await?;
        if !self.is_dry_run {
            self.client(browser).kept_ticket = None;
        }
        if reply.value == Some(true) {
            self.check_second_step(&reply, kept_ticket.session, attempt)?;
        }
        let cancelled = self.model.cancellation(kept_ticket.session, attempt);
        if reply.value == Some(false) {
            let is_valid = self.model.is_revoked(attempt) == Truth::No;
            let is_lost = self.is_in_time(cancelled) == Truth::Yes
                && is_valid
                && self.resumed.is_none()
                && reply.opened == Some(kept_ticket.session);
            ensure!(!is_lost, "a kept ticket is lost");
            return Ok(());
        }
        if let Outcome::Refused(refusal) = &reply.outcome
            && !matches!(refusal.as_str(), "revoked" | "limit-reached")
        {
            let is_late = !self.is_in_time(reply.revoked.or(cancelled));
            let refusals = [("sign-in-expired", is_late)];
            return reply.expect("a second step", &refusals).map(drop);
        }
        self.finish_in_browser(attempt, &reply)
    }

    /// Checks that nothing had called a sign-in off when its handler finished it.
    pub(super) fn check_second_step<T>(
        &self,
        reply: &Reply<T>,
        s: SessionNo,
        attempt: Attempt,
    ) -> Checked {
        let model = &self.model;
        let revoked = reply
            .presented
            .map_or(End::NEVER, |c| model.credentials[c].revoked);
        let end = revoked
            .or(model.end_of(s, None))
            .or(model.cancellation(s, attempt));
        let cause = end.cause;
        ensure!(
            self.is_in_time(end).allows(true),
            "a second step signs in after {cause}"
        );
        Ok(())
    }

    /// Whichever comes first, the user ends up signed out.
    pub(super) async fn race(&mut self, browser: Device, login: Login, seed: u8) -> Checked {
        narrate!(
            self,
            "{browser} signs in as {login}, who is just being signed out"
        );
        let Some((attempt, ticket)) = self.begin(browser, login).await? else {
            return Ok(());
        };
        self.world.network.slow_down(seed);
        let sign_in = self.options(attempt)(SignIn::new(ticket));
        let handler = async |session: SessionHandle, _| session.sign_in(sign_in).await;
        let signing_in = self.send(browser, Route::Post, handler);
        let user = login.user();
        let (exchange, outcome) = match attempt.claims() {
            Some(claims) => {
                let (exchange, response) = join(signing_in, self.post_logout(claims)).await;
                (exchange, self.outcome(&response)?)
            }
            None => match join(signing_in, self.server.sessions.sign_out_user(user)).await {
                (exchange, Ok(_)) => (exchange, Outcome::Done),
                (exchange, Err(error)) => (exchange, self.failed(&error)?),
            },
        };

        // The sign-in may have seen the sign-out. If not, the sign-out must have seen the sign-in.
        let everywhere = Revoked::User { user, except: None };
        let whom = attempt.claims().map_or(everywhere, Revoked::Provider);
        let cause = "a sign-out that raced with its sign-in";
        self.model.sign_out_all(whom, Truth::Maybe, cause);
        let reply = self.receive(exchange)?;
        self.finish_in_browser(attempt, &reply)?;
        let happens = outcome.expect("a sign-out", &[])?;
        self.model.sign_out_all(whom, happens, cause);
        Ok(())
    }

    /// Takes a ticket, as a handler does before it checks the password.
    pub(super) async fn begin(
        &mut self,
        device: Device,
        login: Login,
    ) -> Checked<Option<(Attempt, Ticket)>> {
        let ticket = match self.server.sessions.begin_sign_in(login.user()).await {
            Ok(ticket) => ticket,
            Err(error) => return self.failed(&error).map(|_| None),
        };
        self.update_time();
        Ok(Some((self.attempt(device, login), ticket)))
    }

    pub(super) fn attempt(&self, device: Device, login: Login) -> Attempt {
        Attempt {
            device,
            login,
            began: self.model.now,
            storage: self.server.settings.storage,
            password: None,
            has_code: false,
            was_retried: false,
            may_have_lost_session: false,
        }
    }

    /// Returns a function that gives a sign-in the options of an attempt.
    pub(super) fn options<P>(
        &self,
        attempt: Attempt,
    ) -> impl FnOnce(SignIn<P>) -> SignIn<P> + Send + use<P> {
        let timeouts = attempt.lifetime().map(|own| self.world.timeouts(own));
        let auth_time = match attempt.claims() {
            // A time in the future counts as now.
            _ if !attempt.is_silent() => Some(self.world.clock.now() + 24 * HOUR),
            Some(Claims(_, Names::Both(_))) => Some(self.world.clock.now() - HOUR),
            // Its handler passes no time.
            _ => None,
        };
        move |sign_in| match (attempt.claims(), timeouts, attempt.device) {
            (Some(claims), ..) => {
                let sign_in = sign_in.provider(provider::session(claims));
                auth_time
                    .into_iter()
                    .fold(sign_in, SignIn::authenticated_at)
            }
            (_, Some(own), Device::Phone(_)) => sign_in.timeouts(own),
            (_, Some(own), _) => sign_in.remember(own.absolute()),
            (None, None, _) => sign_in,
        }
    }

    pub(super) fn finish_in_browser<T>(
        &mut self,
        mut attempt: Attempt,
        reply: &Reply<T>,
    ) -> Checked {
        let user = attempt.login.user();
        if reply
            .opened
            .is_some_and(|s| self.model.sessions[s].user == Some(user))
        {
            attempt.may_have_lost_session = reply.revoked.is_ahead(self.model.now) != Truth::Yes;

            // E35 and E42 leave only this case certain.
            let is_certain = self.model.is_by_recent_sign_out(reply.revoked, user)
                && !self.world.network.has_failed();
            let has_outrun = is_certain && reply.outcome == Outcome::Done;
            self.check_grant("a sign-in as the same user", reply, has_outrun)?;
        }

        let is_sure = self.model.is_revoked(attempt) == Truth::No;
        let is_done = is_sure && reply.outcome == Outcome::Done;
        ensure!(
            !is_done || reply.created.is_some(),
            "a sign-in sets no cookie"
        );
        if let (None, Some(c)) = (reply.opened, reply.presented) {
            // A sign-in replaces the session of an old cookie, too.
            let outlived = self.model.credentials[c].session;
            self.model.sign_out(outlived, Truth::Maybe, "a sign-in");
            if let Some(s) = reply.created {
                self.model.click_again(s, user, outlived);
            }
        }
        // A slow request may have noticed that its cookie was revoked. It then replaces nothing.
        let may_be_lost =
            self.resumed.is_some() && reply.revoked.is_ahead(self.model.now) != Truth::Yes;
        let Some(lost) = reply.opened.filter(|_| may_be_lost) else {
            return self.finish(attempt, &reply.outcome, reply.opened, reply.created);
        };
        self.model.sign_out(lost, Truth::Maybe, "a sign-in");
        let is_forgotten = self.model.is_remembered(lost)
            && self.model.sessions[lost].user == Some(attempt.login.user())
            && self.cookies.iter().any(|(_, max_age)| max_age.is_none());
        let previous = reply.opened.filter(|_| !is_forgotten);
        self.finish(attempt, &reply.outcome, previous, reply.created)?;
        if let Some(s) = reply.created {
            self.model.sessions[s].replaces = None;
        }
        Ok(())
    }

    /// Checks the outcome of a sign-in, and tells the model of the session that it `created`.
    pub(super) fn finish(
        &mut self,
        attempt: Attempt,
        outcome: &Outcome,
        previous: Option<SessionNo>,
        created: Option<SessionNo>,
    ) -> Checked {
        let user = attempt.login.user();
        let is_full = Truth::from(self.model.may_refuse(user, previous));
        let is_revoked = self.model.is_revoked(attempt);
        let refusals = [
            ("revoked", is_revoked),
            ("limit-reached", is_full.perhaps()),
        ];
        outcome.expect("a sign-in", &refusals)?;

        if let Some(s) = created.filter(|_| !self.model.is_troubled) {
            ensure!(self.has_signed_in(s), "no event reports a sign-in");
        }

        let evicted = self.evicted();
        let is_pointless = is_revoked == Truth::Yes && !evicted.is_empty();
        ensure!(!is_pointless, "a sign-in that was revoked evicts a session");
        self.model.evict(&evicted, user, previous)?;
        let s = match created {
            Some(s) => s,
            // It may have been admitted before it failed, or before a sign-out overtook it.
            None if self.model.is_troubled || is_revoked == Truth::Maybe => self.model.create(None),
            None => return Ok(()),
        };
        self.model.admit(s, attempt, previous)
    }

    /// Whether a session comes of a sign-in in this step, according to its events.
    pub(super) fn has_signed_in(&self, s: SessionNo) -> bool {
        let (id, events) = (self.model.sessions[s].id, self.world.events.lock());
        let mut sign_ins = events.iter().filter(|it| it.kind == EventKind::SignedIn);
        sign_ins.any(|it| it.session == id)
    }

    /// The sessions that the limit has evicted in this step, according to its events.
    pub(super) fn evicted(&self) -> Vec<SessionNo> {
        let events = self.world.events.lock();
        let eviction = EventKind::Destroyed(EndCause::Limit);
        let evictions = events.iter().filter(|event| event.kind == eviction);
        let evicted = evictions.filter_map(|event| self.model.find(event.session?));
        evicted.collect()
    }
}
