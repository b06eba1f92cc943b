//! Moves of staff who impersonate a user.

use session_core::SessionHandle;

use super::Player;
use super::reply::Outcome;
use super::request::Route;
use crate::model::{Checked, CredentialNo, Kind, Session, SessionNo, Truth, ensure};
use crate::moves::{Device, User};

impl Player<'_> {
    pub(super) async fn impersonate(&mut self, browser: Device, user: User) -> Checked {
        narrate!(self, "{browser} impersonates {user}");
        let handler = async move |session: SessionHandle, _| session.act_as(user).await;
        let reply = self.request(browser, Route::Post, handler).await?;
        let is_staff = |s: &SessionNo| self.model.sessions[*s].kind == Kind::SignedIn;
        let staff = reply
            .opened
            .filter(|s| is_staff(s) && !self.is_token(reply.presented));
        let [_, in_person] = self.in_person(reply.opened);
        // E22. An impersonation of somebody who was banned meanwhile ends with its first request.
        let is_fresh = Truth::from(self.resumed.is_none()).max(Truth::Maybe);
        let is_unknown = is_fresh.min(self.model.is_banned(user).into());
        // Another impersonation may have begun since the request, or a cache, loaded the session.
        let is_rival = |it: &Session| staff.is_some_and(|s| it.kind == Kind::Impersonation(s));
        let may_be_outdated = self.resumed.is_some() || self.server.settings.is_cached;
        let is_overtaken = may_be_outdated && !self.model.select(is_rival).is_empty();
        let refusals = [
            ("not-signed-in", staff.is_none().into()),
            in_person,
            ("unknown-user", is_unknown),
            ("conflict", Truth::from(is_overtaken).perhaps()),
        ];
        let happens = reply.expect("an impersonation", &refusals)?;
        let Some(staff) = staff.filter(|_| happens != Truth::No) else {
            return Ok(());
        };
        let (model, kind) = (&mut self.model, Kind::Impersonation(staff));
        for earlier in model.select(|it| it.kind == kind) {
            model.end(earlier, happens, "another impersonation");
        }
        let s = reply.created.unwrap_or_else(|| model.create(None));
        model.nest(s, kind, Some(user));
        Ok(())
    }

    /// Checks the response to a request whose credential `c` is that of an impersonation of a
    /// banned user: it is refused, and its `cookie` takes the staff member back to their session.
    pub(super) fn return_to_staff(
        &mut self,
        c: CredentialNo,
        outcome: &Outcome,
        cookie: Option<CredentialNo>,
    ) -> Checked {
        let (model, cause) = (&mut self.model, "the customer's ban");
        let s = model.credentials[c].session;
        let staff = model.device_of(s);
        let is_due = model
            .is_stored(c)
            .min(model.owner_end(s).is_ahead(model.now));
        // Another request may have been faster.
        let is_alone = Truth::from(!self.world.network.is_slow()).max(Truth::Maybe);
        let mut happens = is_due.min(is_alone).min(model.unless_troubled());
        if matches!(outcome, Outcome::Refused(it) if it == "unknown-user") {
            let is_back = cookie.is_some_and(|it| model.credentials[it].session == staff);
            ensure!(
                is_back && is_due.allows(true),
                "{cause} gives a wrong cookie"
            );
            happens = Truth::Yes;
        } else {
            ensure!(
                happens != Truth::Yes,
                "{cause} is not refused as unknown-user"
            );
        }
        model.end(s, happens, cause);
        model.revoke_credentials(staff, cookie, happens, cause);
        Ok(())
    }

    pub(super) async fn stop_impersonating(&mut self, browser: Device) -> Checked {
        narrate!(self, "{browser} stops impersonating");
        let handler = async |session: SessionHandle, _| session.stop_acting().await;
        let reply = self.request(browser, Route::Post, handler).await?;
        let happens = reply.expect("stop_acting", &[])?;
        let model = &mut self.model;
        let impersonation = reply.opened.filter(|s| model.actor_of(*s).is_some());
        let is_true = reply.value.is_none_or(|it| it == impersonation.is_some());
        ensure!(is_true, "stop_acting gives a wrong answer");
        if let Some(s) = impersonation {
            model.end(s, happens, "stop_acting");
            model.revoke_credentials(model.device_of(s), reply.cookie, happens, "stop_acting");
        }
        Ok(())
    }
}
