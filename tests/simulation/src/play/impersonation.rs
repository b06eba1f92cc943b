//! Moves of staff who impersonate a user.

use session_core::SessionHandle;

use super::Player;
use super::request::Route;
use crate::model::{Checked, Kind, SessionNo, Truth, ensure};
use crate::moves::{Device, User};

impl Player<'_> {
    pub(super) async fn impersonate(&mut self, browser: Device, user: User) -> Checked {
        narrate!(self, "{browser} impersonates {user}");
        let handler = async move |session: SessionHandle, _| session.act_as(user).await;
        let reply = self.request(browser, Route::Post, handler).await?;
        let is_staff = |s: &SessionNo| self.model.sessions[*s].kind == Kind::SignedIn;
        let staff = reply.opened.filter(is_staff);
        let [_, in_person] = self.in_person(reply.opened);
        let refusals = [("not-signed-in", staff.is_none().into()), in_person];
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
            model.revoke_cookies(model.device_of(s), reply.cookie, happens, "stop_acting");
        }
        Ok(())
    }
}
