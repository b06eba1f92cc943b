//! Moves that sign a row of the application's users in, in one step or with a second factor.

use std::cell::Cell;
use std::rc::Rc;

use session_core::{SessionError, SessionHandle, SignIn, Verified};

use super::Player;
use super::reply::Outcome;
use super::request::Route;
use crate::model::guesses::Count;
use crate::model::{Attempt, Checked, End, SessionNo, Truth, ensure};
use crate::moves::{Code, Device, Edit, Factor, Login, Submitted};
use crate::setup::MINUTE;
use crate::story::Point;
use crate::world::Row;

const ATTEMPTS: u32 = 5;

/// A sign-in that waits for its second factor.
#[derive(Clone)]
pub(super) struct Pending {
    attempt: Attempt,
    pub(super) session: SessionNo,
    /// The least and the most attempts that may have been spent.
    spent: Rc<Cell<(u32, u32)>>,
}

impl Player<'_> {
    pub(super) async fn sign_in_as(
        &mut self,
        device: Device,
        login: Login,
        meanwhile: Option<Edit>,
    ) -> Checked {
        narrate!(self, "{device} signs in with the row of {login}");
        let (mut attempt, sign_in) = self.verify(device, login, meanwhile);
        let sign_in = async |session: SessionHandle| sign_in(&session).await;
        if let Device::Phone(_) = device {
            return self.issue_tokens(attempt, sign_in).await;
        }
        let handler = |session, _| sign_in(session);
        let reply = self.request(device, Route::Post, handler).await?;
        attempt.began = self.model.now;
        self.finish_in_browser(attempt, &reply)
    }

    pub(super) async fn first_factor(
        &mut self,
        browser: Device,
        login: Login,
        meanwhile: Option<Edit>,
    ) -> Checked {
        narrate!(self, "{browser} gives the first factor of {login}");
        self.model.may_keep_tickets = true;
        self.client(browser).pending = None;
        let (mut attempt, sign_in) = self.verify(browser, login, meanwhile);
        let handler =
            async |session: SessionHandle, _| sign_in(&session).require_second_factor("/").await;
        let reply = self.request(browser, Route::Post, handler).await?;
        let is_revoked = self.model.is_outdated(attempt);
        let happens = reply.expect("a first factor", &[("revoked", is_revoked)])?;
        (attempt.began, attempt.has_code) = (self.model.now, true);
        let form = Submitted::FirstFactor(login.user());
        let is_first = match happens {
            Truth::No => happens,
            _ => happens.min(!self.check_repetition(&reply, form)?),
        };
        let session = self.first_step_done(&reply, login.user(), is_first, "a first factor")?;
        if let Some(c) = reply.opened.and(reply.presented) {
            let is_renewed =
                Truth::from(reply.created.is_none()).max(!self.model.unless_troubled());
            self.model.submit(c, form, is_first.min(is_renewed));
        }
        self.client(browser).pending = session.map(|session| Pending {
            attempt,
            session,
            spent: Rc::default(),
        });
        Ok(())
    }

    /// Reads the row against which a handler verifies the password. The returned function is the
    /// rest of that handler, and begins with what happens to the row `meanwhile`.
    fn verify(
        &mut self,
        device: Device,
        login: Login,
        meanwhile: Option<Edit>,
    ) -> (
        Attempt,
        impl FnOnce(&SessionHandle) -> SignIn<Verified> + Send + use<>,
    ) {
        if let Some(edit) = meanwhile {
            self.narrate_outcome(&format_args!("SQL after the verification: {edit:?}"));
        }
        let database = self.world.database.clone();
        let row = database.row(login.user());
        let mut attempt = self.attempt(device, login);
        attempt.password = Some(row.password);
        let options = self.options(attempt);
        let sign_in = move |session: &SessionHandle| {
            if let Some(edit) = meanwhile {
                database.edit(row.user, edit);
            }
            options(session.sign_in_as(&row).factor(Factor::Password.name()))
        };
        (attempt, sign_in)
    }

    pub(super) async fn enter_code(&mut self, nth: usize, code: Code) -> Checked {
        let Some(browser) = self.pick_device(nth, |it| it.pending.is_some()) else {
            return Ok(());
        };
        narrate!(self, "{browser} is asked for its code: {code:?}");
        let pending = self.client(browser).pending.clone().unwrap();
        match code {
            Code::Right => self.try_code(&pending, true).await?,
            Code::Wrong(times) => {
                for _ in 0..times {
                    self.try_code(&pending, false).await?;
                }
            }
            Code::Cancel => {
                let handler = async |session: SessionHandle, _| session.cancel_sign_in().await;
                let reply = self.request(browser, Route::Post, handler).await?;
                let happens = self.expect_page("a cancellation", &reply)?;
                if let Some(s) = reply.opened {
                    self.model.sessions[s]
                        .cancellations
                        .push((self.model.now, happens));
                }
            }
        }
        Ok(())
    }

    /// Returns `false` if a call of this step may have failed, or may yet fail in the background.
    pub(super) const fn is_calm(&self) -> bool {
        self.trouble.is_none() && !self.model.is_troubled
    }

    async fn try_code(&mut self, pending: &Pending, is_right: bool) -> Checked {
        let (attempt, id) = (pending.attempt, self.model.sessions[pending.session].id);
        let (hold, (least, _)) = (self.world.hold.clone(), pending.spent.get());
        let handler = async move |session: SessionHandle, _| {
            // A late response may have brought the cookie of an earlier pending sign-in.
            if session.id().await?.is_some_and(|own| Some(own) != id)
                && session.pending_sign_in().await?.is_some()
            {
                return Err(SessionError::SignInExpired);
            }
            let tried = session.try_second_factor::<Row>().await?;
            let user = tried.user.user;
            hold.pass(Point::Handler).await;
            if is_right {
                tried.finish(Factor::Otp.name()).await?;
            }
            Ok(user)
        };
        let codes = Count::Codes(attempt.login.user(), attempt.password);
        self.model.is_troubled |= self.model.may_wait_for(codes, 1);
        let reply = self.request(attempt.device, Route::Post, handler).await?;
        let has_failed = self.world.network.has_failed();
        if let Some(pending) = &mut self.client(attempt.device).pending {
            pending.attempt.was_retried |= is_right && has_failed;
        }
        let is_theirs = reply.value.is_none_or(|it| it == attempt.login.user());
        ensure!(is_theirs, "a code is verified against another user");

        let is_open = Truth::from(reply.opened == Some(pending.session));
        let expiry = End::after(attempt.began, 10 * MINUTE, "");
        let end = expiry.or(self.model.cancellation(pending.session, attempt));
        let is_elsewhere = (!is_open).perhaps();
        let is_open = is_open.min(end.is_ahead(self.model.now));
        let is_finished = reply
            .opened
            .is_some_and(|s| self.model.has_finished(s, pending.session));
        if is_right && reply.value.is_some() {
            self.check_second_step(&reply, pending.session, attempt)?;
        }
        let (by_now, most) = pending.spent.get();
        let least = if self.model.overlaps() { least } else { by_now };
        let is_spent = Truth::from(least >= ATTEMPTS).max(Truth::from(most >= ATTEMPTS).perhaps());
        let is_outdated = self.model.is_outdated(attempt);
        // `finish_in_browser` checks the refusals of the sign-in itself.
        let by_sign_in = Truth::from(is_right).perhaps();
        let may_be_revoked = (!reply.revoked.is_ahead(self.model.now)).perhaps();
        let is_expired = (!is_open).max(may_be_revoked).min((!is_finished).into());
        let has_user = Truth::from(self.user_of(reply.opened).is_some());
        let is_signed_in = has_user.min(is_elsewhere).max(is_finished.into());
        let refusals = [
            ("sign-in-expired", is_expired),
            ("already-signed-in", is_signed_in),
            ("too-many-attempts", is_spent.max(is_elsewhere)),
            ("rate-limited", self.model.is_used_up(codes)),
            ("revoked", is_outdated.max(by_sign_in)),
            ("limit-reached", by_sign_in),
        ];
        let mut happens = reply.expect("a code", &refusals)?;

        // A code that is right or refused counts only if it cannot be taken back.
        let is_calm = self.is_calm();
        let is_wrong = happens.min((!is_right).into());
        let counted = is_wrong.max(Truth::from(!is_calm).perhaps());
        let by = (attempt.login.user(), 0);
        self.model.add_guess(codes, by, counted, is_calm);

        if let Outcome::Refused(refusal) = &reply.outcome
            && matches!(refusal.as_str(), "revoked" | "limit-reached")
        {
            happens = by_sign_in;
        }
        let least = by_now + u32::from(happens == Truth::Yes);
        pending
            .spent
            .set((least, most + u32::from(happens != Truth::No)));
        match is_right && happens != Truth::No {
            true => self.finish_in_browser(attempt, &reply),
            false => Ok(()),
        }
    }
}
