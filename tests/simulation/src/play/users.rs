//! Moves with the application's users: bans, passwords, confirmation and step-up.

use std::sync::{Arc, OnceLock};

use session_core::{BoxError, SessionError, SessionHandle};
use session_http::Rejection;
use session_token::Tokens;

use super::Player;
use super::pages::no_op;
use super::reply::{Outcome, as_refusal};
use super::request::Route;
use crate::model::{Checked, Kind, Proof, Revoked, Truth, ensure};
use crate::moves::{Device, Edit, Factor, Submitted, User};
use crate::setup::MINUTE;
use crate::story::{Point, Trouble};
use crate::world::Row;

/// The calls with which a handler changes a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Calls {
    Session,
    Tokens,
}

impl Player<'_> {
    pub(super) fn edit_user(&mut self, user: User, edit: Edit) -> Checked {
        narrate!(self, "SQL changes the row of {user}: {edit:?}");
        self.model.set_row(self.world.database.edit(user, edit));
        Ok(())
    }

    pub(super) async fn change_password(&mut self, device: Device, calls: Calls) -> Checked {
        let cause = "change_password";
        narrate!(self, "{device} changes the password: {calls:?}");
        let token = self
            .client(device)
            .refresh_token
            .filter(|_| calls == Calls::Tokens);
        let (database, hold) = (self.world.database.clone(), self.world.hold.clone());
        let saved = Arc::new(OnceLock::new());
        let password = Arc::clone(&saved);
        // E21. Before `save`, the product must notice a change without the application's help.
        let is_conditional = !matches!(self.trouble, Some(Trouble::Held(Point::Body, _)));
        let text = token.map(|c| self.model.credentials[c].text.clone());
        let handler = async move |session: SessionHandle, tokens: Tokens| {
            let before: Row = session.user().await?.ok_or(SessionError::NotSignedIn)?;
            let save = async {
                hold.pass(Point::Handler).await;
                if is_conditional && database.row(before.user).password != before.password {
                    return Err(BoxError::from("the password has changed"));
                }
                let row = database.edit(before.user, Edit::Password);
                password.set(row.password).unwrap();
                hold.pass(Point::Handler).await;
                Ok(row)
            };
            if let Some(text) = &text {
                return Ok(Some(tokens.change_password(&session, text, save).await?));
            }
            session.change_password(save).await.map_err(as_refusal)?;
            Ok::<_, Rejection>(None)
        };
        let reply = self.request(device, Route::Post, handler).await?;
        let saved = saved.get().copied();
        if let (Some(token), Outcome::Refused(_), None) = (token, &reply.outcome, saved) {
            return self.tokens_renewed(device, token, &reply);
        }

        let [signed_in, in_person] = self.in_person(reply.opened);
        let mut no_cookie = self.no_cookie(&reply);
        no_cookie.1 = no_cookie.1.min(token.is_none().into());
        ensure!(
            saved.is_none() || no_cookie.1 == Truth::No,
            "a new password leaves its tokens valid"
        );
        let happens = match (&reply.outcome, saved.and(token)) {
            // The refusal may be that of the token.
            (Outcome::Refused(_), Some(_)) => Truth::Maybe,
            _ => reply.expect(cause, &[signed_in, in_person, no_cookie])?,
        };
        let happens = happens.min(!no_cookie.1);
        self.check_grant(cause, &reply, saved.is_some())?;
        if let Some((s, _)) = self.user_of(reply.opened) {
            self.model
                .change_password(self.model.device_of(s), saved, happens);
        }
        self.others_signed_out(&reply, happens, cause);

        // A web view cannot replace the tokens of its phone, so both are signed out.
        if let Some((s, user)) = self.user_of(reply.opened)
            && matches!(self.model.sessions[s].kind, Kind::WebView(_))
        {
            let whom = Revoked::User { user, except: None };
            self.model.sign_out_all(whom, happens, cause);
        }
        match token.filter(|_| happens != Truth::No) {
            Some(token) => self.tokens_renewed(device, token, &reply),
            None => Ok(()),
        }
    }

    /// Confirms with one factor, or with `None` with both.
    pub(super) async fn confirm(&mut self, device: Device, factor: Option<Factor>) -> Checked {
        let factors = factor.map_or(vec![Factor::Password, Factor::Otp], |it| vec![it]);
        narrate!(self, "{device} confirms with {factors:?}");
        let names = Vec::from_iter(factors.iter().map(|factor| factor.name()));
        let handler = async move |session: SessionHandle, _| {
            let row: Row = session.user_to_confirm().await?;
            session.confirm(&row, names.as_slice()).await
        };
        let reply = self.request(device, Route::Post, handler).await?;
        let form = factor.map_or(Submitted::BothFactors, Submitted::Confirmation);
        let is_first = !self.check_repetition(&reply, form)?;
        let [mut signed_in, in_person] = self.in_person(reply.opened);
        signed_in.1 = signed_in.1.min(is_first.max(Truth::Maybe));
        let no_cookie = ("no-cookie", self.is_token(reply.presented).into());
        let happens = reply
            .expect("a confirmation", &[signed_in, in_person, no_cookie])?
            .min(is_first)
            .min(!no_cookie.1);
        self.check_grant("confirm", &reply, happens == Truth::Yes)?;
        let Some((s, c)) = reply.opened.zip(reply.presented) else {
            return Ok(());
        };
        ensure!(reply.created.is_none(), "confirm replaces the session");
        let model = &mut self.model;
        model.revoke_credentials(s, reply.cookie, happens, "confirm");
        model.submit(c, form, happens);
        for factor in factors {
            model.sessions[s].proofs.push(Proof {
                factor: Some(factor),
                at: model.now,
                happened: happens,
                since: reply.cookie.unwrap_or(model.credentials.len()),
            });
        }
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
        // The extractors decide, before the request can be held.
        self.model.now.earliest = self.model.held_since.unwrap_or(self.model.now.earliest);
        let has_proof = |c| self.model.has_proof(c, factor, 5 * MINUTE);
        let is_too_old = !reply.presented.map_or(Truth::Yes, has_proof);
        let [signed_in, in_person] = self.in_person(reply.opened);
        let refusals = [signed_in, in_person, ("sign-in-again", is_too_old)];
        reply.expect(what, &refusals).map(drop)
    }
}
