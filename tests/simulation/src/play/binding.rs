//! Moves of browsers that bind their sessions to a key, and of a thief who has no such key.

use std::rc::Rc;

use test_servers::DeviceKey;

use super::reply::Outcome;
use super::request::InFlight;
use super::{Player, pick};
use crate::model::{BoundCookie, Checked, End, Form, SessionNo, Truth, ensure};
use crate::moves::Device;
use crate::setup::{BOUND_LIFE, MINUTE};
use crate::story::Trouble;
use crate::world::{Request, Response};

pub(super) const BOUND_COOKIE: &str = "__Host-id-bound";

/// A session as its browser has bound it.
pub(super) struct Bound {
    key: Rc<DeviceKey>,
    pub(super) cookie: BoundCookie,
}

impl Player<'_> {
    pub(super) async fn register_key(&mut self, browser: Device) -> Checked {
        let Some((s, offer)) = self.client(browser).offer.clone() else {
            return Ok(());
        };
        narrate!(self, "{browser} registers a key for session {}", s + 1);
        let key = Rc::new(DeviceKey::default());
        let response = self
            .run(self.post_proof(None, Some(key.register(&offer))))
            .await?;
        let outcome = self.outcome(&response)?;

        let session = &self.model.sessions[s];
        let is_in_time = End::after(session.began, MINUTE, "").is_ahead(self.model.now);
        let is_allowed = is_in_time.min(!session.has_key).min(self.model.is_live(s));
        let cookie = self.bound_cookie(&response);
        ensure!(
            cookie.is_none() || is_allowed.allows(true),
            "a key is registered that must not be"
        );
        // The offer belongs to the first secret, which later ones may have pushed out (E52).
        let is_due = is_allowed == Truth::Yes && outcome != Outcome::Failed;
        let cookies = self
            .model
            .credentials
            .iter()
            .filter(|it| it.session == s && it.form == Form::Cookie);
        ensure!(
            cookie.is_some() || !is_due || cookies.count() > 1,
            "a key is refused"
        );
        let happens =
            Truth::from(cookie.is_some()).max(Truth::from(outcome == Outcome::Failed).perhaps());
        self.model.sessions[s].has_key = session.has_key.max(happens);
        if let Some(cookie) = cookie.filter(|_| self.is_delivered()) {
            self.model.sessions[s].copied = Some(cookie.clone());
            self.client(browser).bound.insert(s, Bound { key, cookie });
        }
        Ok(())
    }

    pub(super) async fn prove_key(&mut self, nth: usize) -> Checked {
        match pick(&self.bound_sessions(|_| true), nth) {
            Some((browser, s)) => self.prove_key_of(browser, s).await,
            None => Ok(()),
        }
    }

    fn bound_sessions(&self, is_wanted: impl Fn(&Bound) -> bool) -> Vec<(Device, SessionNo)> {
        let mut all = Vec::new();
        for (browser, client) in &self.clients {
            let wanted = client.bound.iter().filter(|(_, bound)| is_wanted(bound));
            all.extend(wanted.map(|(s, _)| (*browser, *s)));
        }
        all
    }

    /// Gets each browser the bound cookies that it may need in the next step.
    pub(super) async fn prove_keys_in_time(&mut self) -> Checked {
        let soon = self.world.clock.elapsed() + MINUTE;
        let due = self.bound_sessions(|it| it.cookie.issued.earliest + BOUND_LIFE < soon);
        for (browser, s) in due {
            self.check_quietly(self.machine, async |it| it.prove_key_of(browser, s).await)
                .await?;
        }
        Ok(())
    }

    async fn prove_key_of(&mut self, browser: Device, s: SessionNo) -> Checked {
        narrate!(self, "{browser} proves its key for session {}", s + 1);
        let key = Rc::clone(&self.client(browser).bound[&s].key);
        let mut response = self.post_proof(Some(s), None).await;
        if let Some(challenge) = response.challenge.clone() {
            let forged = DeviceKey::default().prove(&challenge);
            let forged = self.post_proof(Some(s), Some(forged)).await;
            ensure!(
                forged.set_cookies.is_empty(),
                "another key gets a bound cookie"
            );
            response = self
                .run(self.post_proof(Some(s), Some(key.prove(&challenge))))
                .await?;
        }
        let outcome = self.outcome(&response)?;
        let happens = outcome.expect("a proof", &[])?;
        self.model.sessions[s].key_proofs.push(self.model.now);
        self.model
            .require_proof(s, happens.min(self.model.unless_troubled()));
        if happens != Truth::Yes {
            return Ok(());
        }
        match self.bound_cookie(&response) {
            Some(cookie) if self.is_delivered() => {
                self.client(browser).bound.insert(s, Bound { key, cookie });
            }
            Some(_) => {}
            None => {
                ensure!(
                    self.model.is_live(s).allows(false),
                    "the binding of a live session ends"
                );
                self.client(browser).bound.remove(&s);
            }
        }
        Ok(())
    }

    pub(super) async fn steal_bound(&mut self, nth: usize) -> Checked {
        let model = &self.model;
        let copy = |c: usize| {
            let holder = model.key_holder(model.credentials[c].session);
            let is_cookie = model.credentials[c].form == Form::Cookie;
            let copied = model.sessions[holder].copied.as_ref();
            Some((c, copied.filter(|_| is_cookie)?.end().gone_from))
        };
        let copies = Vec::from_iter((0..model.credentials.len()).filter_map(copy));
        let Some((c, expiry)) = pick(&copies, nth) else {
            return Ok(());
        };
        self.wait(expiry.saturating_sub(self.model.now.latest))
            .await?;
        self.try_stolen(c).await
    }

    /// The intruder gives a cookie up before its proof expires: from then on, the thief tries it.
    pub(super) fn discard_unproven_copy(&mut self) {
        let soon = self.model.now.latest + MINUTE;
        self.client(Device::Intruder);
        if self
            .bound_cookie_of(Device::Intruder)
            .is_some_and(|bound| bound.end().sure_until < soon)
        {
            self.client(Device::Intruder).credential = None;
        }
    }

    /// The bound cookie of a device's next request. For half of all cookies, the thief sends none.
    pub(super) fn bound_cookie_of(&self, device: Device) -> Option<BoundCookie> {
        let client = &self.clients[&device];
        let c = client.credential?;
        let holder = self.model.key_holder(self.model.credentials[c].session);
        let copied = self.model.sessions[holder].copied.clone();
        match device {
            _ if self.model.credentials[c].form != Form::Cookie => None,
            Device::Thief => copied.filter(|_| c % 2 == 0),
            Device::Intruder if !client.bound.contains_key(&holder) => copied,
            _ => Some(client.bound.get(&holder)?.cookie.clone()),
        }
    }

    fn post_proof(&self, s: Option<SessionNo>, proof: Option<String>) -> InFlight<Response> {
        let id = s
            .and_then(|s| self.model.sessions[s].id)
            .map(|id| ("sec-secure-session-id", id.to_string()));
        let proof = proof.map(|proof| ("secure-session-response", proof));
        self.transmit(Request {
            path: "/session/binding",
            headers: id.into_iter().chain(proof).collect(),
            ..Request::default()
        })
    }

    fn bound_cookie(&self, response: &Response) -> Option<BoundCookie> {
        let (pair, _) = response.set_cookies.first()?.split_once(';')?;
        Some(BoundCookie {
            text: pair.to_owned(),
            issued: self.model.now,
        })
    }

    pub(super) fn is_delivered(&self) -> bool {
        !matches!(
            self.trouble,
            Some(Trouble::ResponseLost | Trouble::ResponseLate)
        )
    }
}
