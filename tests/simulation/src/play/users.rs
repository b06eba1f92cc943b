//! Moves with the application's users: bans, passwords, confirmation and step-up.

use session_core::{BoxError, SessionError, SessionHandle};

use super::Player;
use super::pages::no_op;
use super::request::Route;
use crate::model::{Checked, Proof, Truth, ensure};
use crate::moves::{Device, Edit, Factor, User};
use crate::setup::MINUTE;
use crate::world::Row;

impl Player<'_> {
    pub(super) fn edit_user(&mut self, user: User, edit: Edit) -> Checked {
        narrate!(self, "SQL changes the row of {user}: {edit:?}");
        self.model.set_row(self.world.database.edit(user, edit));
        Ok(())
    }

    pub(super) async fn change_password(&mut self, device: Device) -> Checked {
        let cause = "change_password";
        narrate!(self, "{device} changes the password");
        let database = self.world.database.clone();
        let handler = async move |session: SessionHandle, _| {
            let user = current(&session).await?.user;
            let save = async { Ok::<_, BoxError>(database.edit(user, Edit::Password)) };
            session.change_password(save).await
        };
        let reply = self.request(device, Route::Post, handler).await?;
        let happens = reply.expect(cause, &self.in_person(reply.opened))?;
        if let Some((s, _)) = self.user_of(reply.opened) {
            self.model.change_password(self.model.device_of(s), happens);
        }
        self.others_signed_out(&reply, happens, cause);
        Ok(())
    }

    pub(super) async fn confirm(&mut self, device: Device, factor: Factor) -> Checked {
        narrate!(self, "{device} confirms with {factor:?}");
        let handler = async move |session: SessionHandle, _| {
            let row = current(&session).await?;
            session.confirm(&row, factor.name()).await
        };
        let reply = self.request(device, Route::Post, handler).await?;
        let [signed_in, in_person] = self.in_person(reply.opened);
        let no_cookie = ("no-cookie", matches!(device, Device::Phone(_)).into());
        let happens = reply.expect("a confirmation", &[signed_in, in_person, no_cookie])?;
        let Some(s) = reply.opened else {
            return Ok(());
        };
        ensure!(reply.created.is_none(), "confirm replaces the session");
        let model = &mut self.model;
        model.revoke_cookies(s, reply.cookie, happens, "confirm");
        model.sessions[s].proofs.push(Proof {
            factor: Some(factor),
            at: model.now,
            happened: happens,
            since: reply.cookie.unwrap_or(model.credentials.len()),
        });
        Ok(())
    }

    /// Requests a route that needs a recent proof: any at the checkout, and otherwise a code.
    pub(super) async fn prove(&mut self, device: Device, route: Route) -> Checked {
        let (what, factor) = match route {
            Route::Checkout => ("a route that needs a recent sign-in", None),
            _ => ("a route that needs a recent code", Some(Factor::Otp)),
        };
        narrate!(self, "{device} requests {what}");
        let reply = self.request(device, route, no_op).await?;
        let has_proof = |c| self.model.has_proof(c, factor, 5 * MINUTE);
        let is_too_old = !reply.presented.map_or(Truth::Yes, has_proof);
        let [signed_in, in_person] = self.in_person(reply.opened);
        let refusals = [signed_in, in_person, ("sign-in-again", is_too_old)];
        reply.expect(what, &refusals).map(drop)
    }
}

async fn current(session: &SessionHandle) -> Result<Row, SessionError> {
    session.user().await?.ok_or(SessionError::NotSignedIn)
}
