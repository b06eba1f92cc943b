//! The thief, who has a copy of every credential that was ever issued, even in a lost response.

use std::time::Duration;

use session_core::{SessionError, SessionHandle};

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
            Some(c) => self.try_stolen(c).await,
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
        working.retain(|c| {
            let form = self.model.credentials[*c].form;
            matches!(form, Form::Cookie | Form::AccessToken) && self.model.works(*c) != Truth::No
        });
        let Some(c) = pick(&working, nth) else {
            return Ok(());
        };
        self.reset_client(Device::Thief, Some(c));
        self.prove(Device::Thief, Route::StepUp).await
    }

    /// Only the cookie that a first step has set can see or finish its sign-in.
    pub(super) async fn steal_sign_in(&mut self, nth: usize) -> Checked {
        let waiting = self.clients.values().flat_map(|client| {
            let kept = client.kept_ticket.as_ref().map(|kept| kept.session);
            kept.into_iter()
                .chain(client.pending.as_ref().map(|pending| pending.session))
        });
        let Some(s) = pick(&Vec::from_iter(waiting), nth) else {
            return Ok(());
        };
        narrate!(
            self,
            "a thief tries to finish the sign-in in session {}",
            s + 1
        );
        for c in self.stolen() {
            let Credential { form, session, .. } = self.model.credentials[c];
            let is_old = form == Form::Cookie && self.model.is_stored(c) == Truth::No;
            if session != s || !is_old && form != Form::AccessToken {
                continue;
            }
            self.reset_client(Device::Thief, Some(c));
            let handler = async |session: SessionHandle, _| {
                if let Some(pending) = session.pending_sign_in().await? {
                    let finish = async {
                        let tried = session.try_second_factor::<Row>().await?;
                        tried.finish("otp").await
                    };
                    let verb = finish.await.map_or("sees", |_| "finishes");
                    return Ok(Some((verb, pending.subject)));
                }
                // A client with tokens may keep a ticket for its own user.
                let (ticket, own) = (session.kept_ticket().await?, session.subject().await?);
                let ticket =
                    ticket.filter(|ticket| Some(ticket.subject().as_str()) != own.as_deref());
                Ok::<_, SessionError>(ticket.map(|ticket| ("sees", ticket.subject().clone())))
            };
            let exchange = self.send(Device::Thief, Route::Post, handler).await;
            if let Some(Some((verb, user))) = &exchange.value {
                let is_own = self.model.sessions[s].user.map(User::name) == Some(user.as_str());
                let (form, whose) = (form.name(), if is_own { "its" } else { "another" });
                ensure!(false, "{form} {verb} {whose} user's pending sign-in");
            }
            self.receive(exchange)?;
        }
        Ok(())
    }

    pub(super) fn copy(&mut self, nth: usize) -> Checked {
        let (model, mut working) = (&self.model, self.stolen());
        // Anybody can open a link, and the intruder's moves are requests, which take no string.
        working.retain(|c| !matches!(model.credentials[*c].form, Form::Link | Form::String));
        working.retain(|c| model.works(*c) != Truth::No);
        let Some(c) = pick(&working, nth) else {
            return Ok(());
        };
        let Credential { form, session, .. } = model.credentials[c];
        self.reset_client(Device::Intruder, Some(c));
        if form == Form::RefreshToken {
            let client = self.client(Device::Intruder);
            // With the access token of the same response.
            (client.credential, client.refresh_token) = (Some(c - 1), Some(c));
        }
        let (form, session) = (form.name(), session + 1);
        narrate!(
            self,
            "an intruder copies {form} (no. {c}) of session {session}"
        );
        Ok(())
    }

    async fn steal_at(&mut self, nth: usize, moment: impl Fn(End) -> Duration) -> Checked {
        let mut working = self.stolen();
        working.retain(|c| self.model.works(*c) == Truth::Yes);
        let Some(c) = pick(&working, nth) else {
            return Ok(());
        };
        let moment = moment(self.model.last_moment(c));
        self.wait(moment.saturating_sub(self.model.now.latest))
            .await?;
        self.try_stolen(c).await
    }

    /// Tries each credential on each server, once, as soon as it must be refused there: later, a
    /// timeout would hide that it was not.
    pub(super) async fn try_what_has_ended(&mut self) -> Checked {
        for machine in 0..self.servers.len() {
            for c in self.stolen() {
                self.begin_step(machine);
                let (model, stolen) = (&self.model, &self.model.credentials[c]);
                // A used refresh token would end its session.
                let is_harmless = stolen.form != Form::RefreshToken
                    || model.is_live(stolen.session) == Truth::No
                    || stolen.revoked.is_ahead(model.now) == Truth::No;
                let has_ended = model.works(c) == Truth::No;
                if has_ended && is_harmless && self.tried.insert((c, machine)) {
                    self.check_quietly(machine, async |it| it.try_stolen(c).await)
                        .await?;
                }
            }
        }
        Ok(())
    }

    /// Compares all signed-in sessions with the model, without using any.
    pub(super) async fn audit(&mut self, server: usize) -> Checked {
        self.check_quietly(server, async |it| it.list(Via::Socket).await)
            .await
    }

    /// Ends every story: whatever went wrong unnoticed shows now.
    pub(super) async fn final_check(&mut self) -> Checked {
        // Using a link or a refresh token changes what the others open, so these come last.
        let is_spent = |form| matches!(form, Form::Link | Form::RefreshToken);
        let stolen = self.stolen().into_iter();
        let (spent, reusable): (Vec<_>, Vec<_>) =
            stolen.partition(|c| is_spent(self.model.credentials[*c].form));
        for c in reusable {
            for server in 0..self.servers.len() {
                self.check_quietly(server, async |it| it.try_stolen(c).await)
                    .await?;
            }
        }
        for (server, c) in spent.into_iter().rev().enumerate() {
            self.begin_step(server);
            self.try_stolen(c).await?;
            self.finish_step().await?;
        }
        self.audit(0).await?;
        if !self.streams.is_empty() {
            self.check_quietly(0, async |it| it.wait(MINUTE).await)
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
        let can_be_copied = |c: &CredentialNo| all[*c].form != Form::Stream;
        (0..all.len()).filter(can_be_copied).collect()
    }

    pub(super) async fn try_stolen(&mut self, c: CredentialNo) -> Checked {
        let credential = &self.model.credentials[c];
        let (form, session) = (credential.form, credential.session + 1);
        let name = form.name();
        narrate!(self, "a thief tries {name} (no. {c}) of session {session}");
        self.reset_client(Device::Thief, None);
        match form {
            Form::Link => self.open_link(Device::Thief, c).await,
            Form::String => self.try_string(c).await,
            Form::RefreshToken => {
                let response = self.run(self.post_refresh(c)).await?;
                self.refreshed(Device::Thief, c, &response).map(drop)
            }
            Form::Cookie | Form::AccessToken | Form::Stream => {
                self.client(Device::Thief).credential = Some(c);
                let reply = self.request(Device::Thief, Route::Get, no_op).await?;
                self.expect_page("a page", &reply).map(drop)
            }
        }
    }
}
