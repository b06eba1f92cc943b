//! Moves with tokens: those of phones, of their web views, and of pages.

use std::time::Duration;

use serde::Serialize;
use serde_json::Value;
use session_core::{SessionError, SessionHandle, SignIn};
use session_http::Rejection;
use session_token::{TokenResponse, Tokens};

use super::Player;
use super::client::Delivery;
use super::reply::{Outcome, Reply};
use super::request::{InFlight, Route};
use crate::model::{Attempt, Checked, CredentialNo, End, Form, Kind, SessionNo, Truth, ensure};
use crate::moves::{Device, Factor, Login, Token};
use crate::setup::{Feature, Lifetime, SECOND};
use crate::story::Point;
use crate::world::Response;

/// The shortest life of an access token: ten minutes, less a random fifth.
const ACCESS_LIFE: Duration = Duration::from_mins(8);

/// A device without credentials, from which phones send the requests that need none.
pub(super) const BLANK: Device = Device::Browser(0);

impl Player<'_> {
    pub(super) async fn phone_sign_in(&mut self, phone: Device, login: Login) -> Checked {
        narrate!(self, "{phone} signs in as {login}");
        let Some((attempt, ticket)) = self.begin(phone, login).await? else {
            return Ok(());
        };
        let sign_in = self.options(attempt)(SignIn::new(ticket));
        let sign_in = async |session: SessionHandle| session.sign_in(sign_in).await;
        self.issue_tokens(attempt, sign_in).await
    }

    /// Signs a phone in to a new session, and gives it the tokens.
    pub(super) async fn issue_tokens<F>(
        &mut self,
        mut attempt: Attempt,
        sign_in: impl FnOnce(SessionHandle) -> F + Send + 'static,
    ) -> Checked
    where
        F: Future<Output = Result<(), SessionError>> + Send,
    {
        let hold = self.world.hold.clone();
        let handler = async move |_, tokens: Tokens| {
            let session = tokens.new_session();
            sign_in(session.clone()).await?;
            hold.pass(Point::Handler).await;
            Ok::<_, Rejection>((tokens.issue(&session).await?, session.id().await?))
        };
        let reply = self.request(BLANK, Route::Post, handler).await?;
        if attempt.password.is_some() {
            attempt.began = self.model.now;
        }
        let created = reply.value.as_ref().map(|(_, id)| self.model.create(*id));
        let outcome = match reply.outcome {
            // A sign-out has come between the sign-in and its tokens.
            Outcome::Refused(refusal) if matches!(refusal.as_str(), "ended" | "not-signed-in") => {
                Outcome::Refused("revoked".to_owned())
            }
            outcome => outcome,
        };
        self.finish(attempt, &outcome, None, created)?;
        if let (Some(s), Some((grant, _))) = (created, reply.value) {
            let end = self.model.end_of(s, None);
            let delivery = self.grant(s, end, grant)?;
            self.deliver(attempt.device, delivery);
        }
        Ok(())
    }

    pub(super) async fn refresh(&mut self, phone: Device) -> Checked {
        let Some(token) = self.client(phone).refresh_token else {
            return Ok(());
        };
        narrate!(self, "{phone} refreshes its tokens");
        let response = self.run(self.post_refresh(token)).await?;
        self.refreshed(phone, token, &response).map(drop)
    }

    pub(super) async fn refresh_twice(&mut self, phone: Device, seed: u8) -> Checked {
        let Some(token) = self.client(phone).refresh_token else {
            return Ok(());
        };
        narrate!(self, "{phone} refreshes its tokens twice at once");
        let [first, second] = self.at_once(seed, |it, _| it.post_refresh(token)).await;
        let first = self.refreshed(phone, token, &first)?;
        let second = self.refreshed(phone, token, &second)?;
        let agree = first.zip(second).is_none_or(|(one, other)| one == other);
        ensure!(agree, "one refresh token has two successors");
        Ok(())
    }

    pub(super) fn post_refresh(&self, token: CredentialNo) -> InFlight<Response> {
        let token = &self.model.credentials[token].text;
        let form = format!("grant_type=refresh_token&refresh_token={token}");
        self.post("/token", form)
    }

    /// Checks the response to a refresh, and returns the token's successor.
    pub(super) fn refreshed(
        &mut self,
        device: Device,
        token: CredentialNo,
        response: &Response,
    ) -> Checked<Option<CredentialNo>> {
        let outcome = self.outcome(response)?;
        let happens = outcome.expect("a refresh", &[("invalid_grant", Truth::Maybe)])?;
        if self.is_database_down() && happens == Truth::Maybe {
            // The token stays unused.
            return Ok(None);
        }
        self.check_exchange(token, happens)?;
        // Only a refresh that is held may be answered although it seems to have failed.
        let is_held = Truth::from(self.is_dry_run || self.resumed.is_some());
        let (s, model) = (self.model.credentials[token].session, &mut self.model);
        match outcome {
            Outcome::Refused(_) => Ok(None),
            Outcome::Failed => {
                model.rotate(token, None, is_held.perhaps());
                Ok(None)
            }
            Outcome::Done => {
                let end = model.end_of(s, None);
                let delivery = self.grant(s, end, response.body.parse::<Value>().unwrap())?;
                let successor = delivery.refresh_token;
                self.model.rotate(token, successor, Truth::Yes);
                self.deliver(device, delivery);
                Ok(successor)
            }
        }
    }

    /// Checks that a refresh token was rightly exchanged, or refused.
    fn check_exchange(&mut self, token: CredentialNo, happens: Truth) -> Checked {
        let (s, model) = (self.model.credentials[token].session, &mut self.model);
        if happens != Truth::Maybe {
            model.check_verdict(token, happens == Truth::Yes)?;
        }
        let is_reached = model.owner_end(s).is_ahead(model.now).max(Truth::Maybe);
        model.authenticate(s, model.is_unrevoked(token));
        // Nobody can tell the owner of a used token from a thief, so the session ends for both.
        let is_reused = !model.credentials[token].end.is_ahead(model.now);
        let is_reused = is_reused
            .min(is_reached)
            .min(model.credentials[token].revoked.is_ahead(model.now));
        model.end(s, is_reused.min(!happens), "the reuse of a refresh token");
        Ok(())
    }

    pub(super) async fn renew_tokens(&mut self, phone: Device) -> Checked {
        let Some(token) = self.client(phone).refresh_token else {
            return Ok(());
        };
        narrate!(self, "{phone} has its tokens replaced");
        let text = self.model.credentials[token].text.clone();
        let handler =
            async move |session, tokens: Tokens| tokens.renew(&session, &text).await.map(Some);
        let reply = self.request(phone, Route::Post, handler).await?;
        self.tokens_renewed(phone, token, &reply)
    }

    pub(super) async fn sign_out_others_with_tokens(&mut self, phone: Device) -> Checked {
        let Some(token) = self.client(phone).refresh_token else {
            return Ok(());
        };
        let cause = "Tokens::sign_out_others";
        narrate!(self, "{phone} signs out the others, and gets new tokens");

        let text = self.model.credentials[token].text.clone();
        let handler = async move |session, tokens: Tokens| {
            tokens.sign_out_others(&session, &text).await.map(Some)
        };
        let reply = self.request(phone, Route::Post, handler).await?;

        let happens = reply.expect(cause, &[("not-signed-in", Truth::Maybe)])?;
        // Its own session may end after it has signed out the others, and before it gets tokens.
        let has_ended = reply.opened.map_or(Truth::No, |s| !self.model.is_live(s));
        self.others_signed_out(&reply, happens.max(has_ended.perhaps()), cause);
        self.tokens_renewed(phone, token, &reply)
    }

    /// Checks `Tokens::renew`, after which only the tokens of its response open the session.
    pub(super) fn tokens_renewed(
        &mut self,
        phone: Device,
        token: CredentialNo,
        reply: &Reply<Option<TokenResponse>>,
    ) -> Checked {
        let (s, cause) = (self.model.credentials[token].session, "Tokens::renew");
        let is_foreign = Truth::from(reply.opened != Some(s));
        let happens = reply.expect(cause, &[("not-signed-in", is_foreign.max(Truth::Maybe))])?;
        if is_foreign == Truth::Yes {
            return Ok(());
        }
        self.check_grant(cause, reply, happens == Truth::Yes)?;
        self.check_exchange(token, happens)?;
        let model = &mut self.model;
        model.revoke_credentials(s, None, happens, cause);
        for view in model.select(|view| view.kind == Kind::WebView(s)) {
            model.end(view, happens, cause);
        }
        if let (Truth::Yes, Some(grant)) = (happens, &reply.value) {
            let end = model.end_of(s, None);
            let delivery = self.grant(s, end, grant)?;
            self.deliver(phone, delivery);
        }
        Ok(())
    }

    /// An access token ends its session even if it has expired.
    pub(super) async fn revoke_token(&mut self, phone: Device, token: Token) -> Checked {
        let token = match token {
            Token::Access => self.client(phone).credential,
            Token::Refresh => self.client(phone).refresh_token,
        };
        let token = token.filter(|_| self.is_token(token));
        let Some(token) = token.map(|c| self.model.credentials[c].clone()) else {
            return Ok(());
        };
        narrate!(self, "{phone} revokes {}", token.form.name());
        let response = self.post("/revoke", format!("token={}", token.text));
        let response = self.run(response).await?;
        let happens = self.outcome(&response)?.expect("a revocation", &[])?;
        self.model.sign_out(token.session, happens, "a revocation");
        Ok(())
    }

    pub(super) async fn page_token(&mut self, browser: Device, token: Token) -> Checked {
        narrate!(self, "{browser} asks a page for a token: {token:?}");
        let presented = self.client(browser).credential;
        // The token is made before the request counts as use.
        let end = presented.map(|c| self.model.last_moment(c));
        let handler = async move |session, tokens: Tokens| match token {
            Token::Access => tokens.access(&session).await,
            Token::Refresh => tokens.issue(&session).await,
        };
        let reply = self.request(browser, Route::Post, handler).await?;
        let [signed_in, in_person] = self.in_person(reply.opened);
        let is_derived =
            self.is_token(presented) || token == Token::Refresh && self.is_nested(reply.opened);
        let refusals = [signed_in, in_person, ("not-signed-in", is_derived.into())];
        reply.expect("a page's token", &refusals)?;
        self.check_grant("a page's token", &reply, reply.value.is_some())?;
        if let (Some(s), Some(end), Some(grant)) = (reply.opened, end, reply.value) {
            self.grant(s, end, grant)?;
        }
        Ok(())
    }

    /// Tells the model of the tokens in a response, for a session that has this `end` so far.
    fn grant(&mut self, s: SessionNo, end: End, grant: impl Serialize) -> Checked<Delivery> {
        let grant = serde_json::to_value(grant).unwrap();
        let (now, model) = (self.model.now, &mut self.model);
        let life = Duration::from_secs(grant["expires_in"].as_u64().unwrap());
        let session_left = end.sure_until.saturating_sub(now.latest);
        let is_long_enough = life + 2 * SECOND >= ACCESS_LIFE.min(session_left);
        ensure!(is_long_enough, "an access token expires too soon", life);
        let mut issue =
            |form, name: &str, end| Some(model.issue(form, grant[name].as_str()?, s, end));
        // `expires_in` is rounded down.
        let expiry = End::after(now, life, "its expiry").noticed_within(SECOND);
        let access_token = issue(Form::AccessToken, "access_token", expiry);
        let refresh_token = issue(Form::RefreshToken, "refresh_token", End::NEVER);
        if refresh_token.is_some() {
            let session = &mut model.sessions[s];
            session.has_tokens = true;
            // E8.
            session.is_presented |=
                session.replaces.is_none() && !self.world.setup.has(Feature::LimitRefuses);
        }
        self.check_claims(access_token.unwrap())?;
        Ok(Delivery {
            credential: Some(access_token),
            refresh_token,
            ..Delivery::default()
        })
    }

    /// Checks that a new access token has the user's current role, and its session's factors.
    fn check_claims(&self, c: CredentialNo) -> Checked {
        let (model, token) = (&self.model, &self.model.credentials[c]);
        // Its session may expire within this second.
        let Ok(verified) = self.server.tokens.verify(&token.text) else {
            return Ok(());
        };
        let claims: Value = verified.claims().unwrap();
        let user = model.sessions[token.session].user.unwrap();
        let role = model.server.has_users.then(|| model.row(user).role.into());
        ensure!(
            claims["role"].as_u64() == role || model.overlaps(),
            "a token has a wrong role"
        );
        let amr = claims["amr"].as_array().cloned().unwrap_or_default();
        for factor in [Factor::Password, Factor::Otp] {
            let is_given = model.has_proof(c, Some(factor), 2 * Lifetime::LONGEST);
            ensure!(
                is_given.allows(amr.contains(&factor.name().into())),
                "a token has a wrong amr",
                amr
            );
        }
        Ok(())
    }
}
