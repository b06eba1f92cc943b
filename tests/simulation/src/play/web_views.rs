//! Moves with links to web views.

use session_core::SessionHandle;
use session_token::Tokens;

use super::Player;
use super::reply::{Outcome, Reply};
use super::request::{Exchange, InFlight, Route};
use super::tokens::BLANK;
use crate::model::{Checked, CredentialNo, End, Form, Kind, SessionNo, Truth, ensure};
use crate::moves::Device;
use crate::setup::MINUTE;

impl Player<'_> {
    pub(super) async fn web_view_link(&mut self, phone: Device) -> Checked {
        let Some(c) = self.client(phone).refresh_token else {
            return Ok(());
        };
        narrate!(self, "{phone} asks for a link to a web view");
        let token = self.model.credentials[c].clone();
        let handler = async move |_, tokens: Tokens| tokens.web_view_code(&token.text).await;
        let reply = self.request(BLANK, Route::Post, handler).await?;
        let model = &mut self.model;
        let happens = reply.expect("a link", &[("not-signed-in", !model.is_newest(c))])?;
        model.authenticate(token.session, model.is_unrevoked(c));
        model.touch(token.session, happens.perhaps());
        self.link_issued(token.session, reply.value, happens);
        Ok(())
    }

    pub(super) async fn page_link(&mut self, device: Device) -> Checked {
        narrate!(self, "{device} asks a page for a link to a web view");
        let handler = async |session: SessionHandle, _| session.web_view_code().await;
        let reply = self.request(device, Route::Post, handler).await?;
        let [signed_in, in_person] = self.in_person(reply.opened);
        let is_derived = self.is_token(reply.presented) || self.is_nested(reply.opened);
        let refusals = [signed_in, in_person, ("not-signed-in", is_derived.into())];
        let happens = reply.expect("a page's link", &refusals)?;
        if let Some(s) = reply.opened {
            self.link_issued(s, reply.value, happens);
        }
        Ok(())
    }

    pub(super) fn is_nested(&self, opened: Option<SessionNo>) -> bool {
        opened.is_some_and(|s| self.model.device_of(s) != s)
    }

    fn link_issued(&mut self, s: SessionNo, code: Option<String>, happens: Truth) {
        self.model.revoke_links(s, happens, "a newer link");
        if let Some(code) = code {
            let expiry = End::after(self.model.now, MINUTE, "its minute");
            self.model.issue(Form::Link, &code, s, expiry);
        }
    }

    pub(super) async fn open_web_view(&mut self, browser: Device) -> Checked {
        let Some(link) = self.newest_link() else {
            return Ok(());
        };
        narrate!(self, "{browser} opens the link as a web view");
        self.open_link(browser, link).await
    }

    pub(super) async fn open_link_twice(&mut self, browser: Device, seed: u8) -> Checked {
        let Some(link) = self.newest_link() else {
            return Ok(());
        };
        narrate!(self, "{browser} and a thief open the link at once");
        self.reset_client(Device::Thief, None);
        let send = |it: &mut Self, n: usize| it.send_link([browser, Device::Thief][n], link);
        let [first, second] = self.at_once(seed, send).await;
        let mut replies = [self.receive(first)?, self.receive(second)?];
        let is_once = replies.iter().any(|it| it.outcome != Outcome::Done);
        ensure!(is_once, "a link opens two web views");
        // The one that was refused came second.
        replies.sort_by_key(|it| matches!(it.outcome, Outcome::Refused(_)));
        replies.iter().try_for_each(|it| self.link_opened(link, it))
    }

    pub(super) async fn open_link(&mut self, device: Device, link: CredentialNo) -> Checked {
        let exchange = self.send_link(device, link);
        let exchange = self.run(exchange).await?;
        let reply = self.receive(exchange)?;
        self.link_opened(link, &reply)
    }

    fn newest_link(&self) -> Option<CredentialNo> {
        let mut all = self.model.credentials.iter();
        all.rposition(|it| it.form == Form::Link)
    }

    fn send_link(&mut self, device: Device, link: CredentialNo) -> InFlight<Exchange<()>> {
        let code = self.model.credentials[link].text.clone();
        let handler = async move |session: SessionHandle, _| session.open_web_view(&code).await;
        self.send(device, Route::Post, handler)
    }

    fn link_opened(&mut self, link: CredentialNo, reply: &Reply<()>) -> Checked {
        let happens = reply.expect("a web view", &[("invalid-code", Truth::Maybe)])?;
        let (phone, model) = (self.model.credentials[link].session, &mut self.model);
        // The request may itself have ended the link's session, which its own has replaced.
        let was_valid = model.last_moment(link).gone_from >= model.now.earliest;
        if happens == Truth::No || happens == Truth::Yes && !was_valid {
            model.check_verdict(link, happens == Truth::Yes)?;
        }
        let is_read = Truth::from(happens != Truth::Maybe).max(Truth::Maybe);
        model.authenticate(phone, is_read.min(model.is_stored(link)));
        if happens == Truth::No && !model.is_troubled {
            return Ok(());
        }
        let spent = End::at(model.now, "its use");
        model.credentials[link]
            .end
            .advance(spent, happens.max(Truth::Maybe));
        model.touch(phone, happens);
        let s = reply.created.unwrap_or_else(|| model.create(None));
        model.nest(s, Kind::WebView(phone), model.sessions[phone].user);

        // The browser has lost its earlier cookie.
        let cause = "a new web view";
        for s in reply.opened.into_iter().chain([s]) {
            model.end_outlived(s, Some(phone), Truth::Maybe, cause);
        }
        model.sessions[s].outlives = None;
        if let Some(previous) = reply.opened {
            let happens = happens.min(model.unless_troubled());
            let staff = model.actor_of(previous).map(|_| model.device_of(previous));
            for s in staff.into_iter().chain([previous]).filter(|s| *s != phone) {
                model.sign_out(s, happens, cause);
            }
        }
        Ok(())
    }
}
