//! The thief, who has a copy of every credential that was ever issued, even in a lost response.
//!
//! A `number` is a credential's place in the model, and `nth` picks one of those that suit a move.

use std::time::Duration;

use session_core::{SessionError, SessionHandle, Subject};

use super::pages::no_op;
use super::request::Route;
use super::{Player, pick};
use crate::model::{Checked, Credential, CredentialNo, End, Form, Truth, ensure};
use crate::moves::{Device, User, Via};
use crate::setup::{MINUTE, SECOND};
use crate::world::Row;

impl Player<'_> {
    pub(super) async fn steal(&mut self, nth: usize) -> Checked {
        match pick(&self.stolen(), nth) {
            Some(number) => self.try_stolen(number).await,
            None => Ok(()),
        }
    }

    pub(super) async fn steal_before_expiry(&mut self, nth: usize) -> Checked {
        let moment = |end: End| end.sure_until.saturating_sub(SECOND);
        self.steal_at(nth, moment).await
    }

    pub(super) async fn steal_after_expiry(&mut self, nth: usize) -> Checked {
        self.steal_at(nth, |end| end.gone_from).await
    }

    pub(super) async fn steal_for_step_up(&mut self, nth: usize) -> Checked {
        let mut working = self.stolen();
        working.retain(|number| {
            let form = self.model.credentials[*number].form;
            matches!(form, Form::Cookie | Form::AccessToken)
                && self.model.works(*number) != Truth::No
        });
        let Some(number) = pick(&working, nth) else {
            return Ok(());
        };

        self.reset_client(Device::Thief, Some(number));
        self.prove(Device::Thief, Route::StepUp).await
    }

    /// Only the cookie that a first step has set can see or finish its sign-in.
    pub(super) async fn steal_sign_in(&mut self, nth: usize) -> Checked {
        let waiting = self.clients.values().flat_map(|client| {
            let kept = client.kept_ticket.as_ref().map(|kept| kept.session);
            kept.into_iter()
                .chain(client.pending.as_ref().map(|pending| pending.session))
        });
        let Some(target) = pick(&Vec::from_iter(waiting), nth) else {
            return Ok(());
        };
        narrate!(
            self,
            "a thief tries to finish the sign-in in session {}",
            target + 1
        );

        for number in self.stolen() {
            let Credential { form, session, .. } = self.model.credentials[number];
            let is_old_cookie = form == Form::Cookie && self.model.is_stored(number) == Truth::No;
            let must_not_see_it = is_old_cookie || form == Form::AccessToken;
            if session != target || !must_not_see_it {
                continue;
            }

            self.reset_client(Device::Thief, Some(number));
            let handler = async |session: SessionHandle, _| try_pending_sign_in(session).await;
            let exchange = self.send(Device::Thief, Route::Post, handler).await;

            if let Some(Some((verb, user))) = &exchange.value {
                let owner = self.model.sessions[target].user.map(User::name);
                let is_own = owner == Some(user.as_str());
                let whose = if is_own { "its" } else { "another" };
                let form = form.name();
                ensure!(false, "{form} {verb} {whose} user's pending sign-in");
            }
            self.receive(exchange)?;
        }
        Ok(())
    }

    /// Gives the intruder a credential that may still work.
    pub(super) fn copy(&mut self, nth: usize) -> Checked {
        let model = &self.model;
        let mut working = self.stolen();
        // Anybody can open a link, and the intruder's moves are requests, which take no string.
        let suits_intruder = |form| !matches!(form, Form::Link | Form::String);
        working.retain(|number| suits_intruder(model.credentials[*number].form));
        working.retain(|number| model.works(*number) != Truth::No);
        let Some(number) = pick(&working, nth) else {
            return Ok(());
        };

        let Credential { form, session, .. } = model.credentials[number];
        self.reset_client(Device::Intruder, Some(number));
        if form == Form::RefreshToken {
            let client = self.client(Device::Intruder);
            // With the access token of the same response.
            client.credential = Some(number - 1);
            client.refresh_token = Some(number);
        }

        let form = form.name();
        let session = session + 1;
        narrate!(
            self,
            "an intruder copies {form} (no. {number}) of session {session}"
        );
        Ok(())
    }

    /// Waits for a `moment` near the end of a working credential, and tries it then.
    async fn steal_at(&mut self, nth: usize, moment: impl Fn(End) -> Duration) -> Checked {
        let mut working = self.stolen();
        working.retain(|number| self.model.works(*number) == Truth::Yes);
        let Some(number) = pick(&working, nth) else {
            return Ok(());
        };

        let moment = moment(self.model.last_moment(number));
        self.wait(moment.saturating_sub(self.model.now.latest))
            .await?;
        self.try_stolen(number).await
    }

    /// Tries each credential on each server, once, as soon as it must be refused there: later, a
    /// timeout would hide that it was not.
    pub(super) async fn try_what_has_ended(&mut self) -> Checked {
        for machine in 0..self.servers.len() {
            for number in self.stolen() {
                self.begin_step(machine);
                let model = &self.model;
                let stolen = &model.credentials[number];

                // A used refresh token would end its session.
                let is_harmless = stolen.form != Form::RefreshToken
                    || model.is_live(stolen.session) == Truth::No
                    || stolen.revoked.is_ahead(model.now) == Truth::No;
                let has_ended = model.works(number) == Truth::No;
                if has_ended && is_harmless && self.tried.insert((number, machine)) {
                    self.check_quietly(machine, async |player| player.try_stolen(number).await)
                        .await?;
                }
            }
        }
        Ok(())
    }

    /// Compares all signed-in sessions with the model, without using any.
    pub(super) async fn audit(&mut self, server: usize) -> Checked {
        self.check_quietly(server, async |player| player.list(Via::Socket).await)
            .await
    }

    /// Ends every story: whatever went wrong unnoticed shows now.
    pub(super) async fn final_check(&mut self) -> Checked {
        // Using a link or a refresh token changes what the others open, so these come last.
        let is_spent = |form| matches!(form, Form::Link | Form::RefreshToken);
        let stolen = self.stolen().into_iter();
        let (spent, reusable): (Vec<_>, Vec<_>) =
            stolen.partition(|number| is_spent(self.model.credentials[*number].form));

        for number in reusable {
            for server in 0..self.servers.len() {
                self.check_quietly(server, async |player| player.try_stolen(number).await)
                    .await?;
            }
        }

        for (server, number) in spent.into_iter().rev().enumerate() {
            self.begin_step(server);
            self.try_stolen(number).await?;
            self.finish_step().await?;
        }

        self.audit(0).await?;
        if !self.streams.is_empty() {
            self.check_quietly(0, async |player| player.wait(MINUTE).await)
                .await?;
        }
        Ok(())
    }

    /// Takes a step that is narrated only if it fails.
    pub(super) async fn check_quietly(
        &mut self,
        server: usize,
        step: impl AsyncFnOnce(&mut Self) -> Checked,
    ) -> Checked {
        self.begin_step(server);
        step(self).await?;
        self.finish_step().await?;
        self.report.lines.pop();
        Ok(())
    }

    fn stolen(&self) -> Vec<CredentialNo> {
        let all = &self.model.credentials;
        let can_be_copied = |number: &CredentialNo| all[*number].form != Form::Stream;
        (0..all.len()).filter(can_be_copied).collect()
    }

    pub(super) async fn try_stolen(&mut self, number: CredentialNo) -> Checked {
        let credential = &self.model.credentials[number];
        let form = credential.form;
        let session = credential.session + 1;
        let name = form.name();
        narrate!(
            self,
            "a thief tries {name} (no. {number}) of session {session}"
        );

        self.reset_client(Device::Thief, None);
        match form {
            Form::Link => self.open_link(Device::Thief, number).await,
            Form::String => self.try_string(number).await,
            Form::RefreshToken => {
                let response = self.run(self.post_refresh(number)).await?;
                self.refreshed(Device::Thief, number, &response).map(drop)
            }
            Form::Cookie | Form::AccessToken | Form::Stream => {
                // A spare must open exactly what the cookie does.
                let uses_spare = (number + self.machine) % 2 == 1;
                let thief = self.client(Device::Thief);
                thief.credential = Some(number);
                thief.uses_spare = uses_spare;

                let reply = self.request(Device::Thief, Route::Get, no_op).await?;
                self.expect_page("a page", &reply).map(drop)
            }
        }
    }
}

/// Tries to finish the sign-in that is pending in a session. Returns how far the thief got, and
/// whose sign-in it is; `None` if the thief sees none.
async fn try_pending_sign_in(
    session: SessionHandle,
) -> Result<Option<(&'static str, Subject)>, SessionError> {
    if let Some(pending) = session.pending_sign_in().await? {
        let finish = async {
            let tried = session.try_second_factor::<Row>().await?;
            tried.finish("otp").await
        };
        let verb = finish.await.map_or("sees", |_| "finishes");
        return Ok(Some((verb, pending.subject)));
    }

    // A client with tokens may keep a ticket for its own user.
    let ticket = session.kept_ticket().await?;
    let own = session.subject().await?;
    let foreign = ticket.filter(|ticket| Some(ticket.subject().as_str()) != own.as_deref());
    Ok(foreign.map(|ticket| ("sees", ticket.subject().clone())))
}
