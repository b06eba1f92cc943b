//! The state of a client: a browser, a phone or a thief.
//!
//! It is independent of the shared `CookieJar`: it holds credentials by their numbers in the model,
//! so that the model can say what each must open.

use std::collections::BTreeMap;
use std::time::Duration;

use super::binding::Bound;
use super::sign_in::KeptTicket;
use super::sign_in_as::Pending;
use crate::model::{CredentialNo, Form, Model, SessionNo};
use crate::moves::Former;
use crate::setup::MINUTE;
use crate::world::former;

pub(super) const SESSION_COOKIE: &str = "__Host-id";
/// The name for the spare of the worthless cookie `x`.
const SPARE: &str = "__Host-id-2d711642";

#[derive(Default)]
pub(super) struct Client {
    /// The cookie or the access token that it sends with each request.
    pub(super) credential: Option<CredentialNo>,
    /// Set if it poses as a browser, and has its cookie only as a spare, beside a worthless one.
    pub(super) uses_spare: bool,
    /// Set once a response has set or removed its cookie, so that it sends no former one.
    has_moved: bool,
    pub(super) refresh_token: Option<CredentialNo>,
    /// The cookie that makes servers bypass their caches, and the time at which it expires.
    bypass_cookie: Option<(String, Duration)>,
    /// The last write that this cookie covers: its session, and its place among the notes.
    pub(super) written: Option<(SessionNo, usize)>,
    /// The sign-ins that wait for a second factor: with `keep_ticket`, and with `sign_in_as`.
    pub(super) kept_ticket: Option<KeptTicket>,
    pub(super) pending: Option<Pending>,
    /// The last offer of a binding, and its session.
    pub(super) offer: Option<(SessionNo, String)>,
    pub(super) bound: BTreeMap<SessionNo, Bound>,
    /// Responses that have yet to arrive.
    pub(super) late: Vec<Delivery>,
}

/// The changes that a response makes to its client.
#[derive(Default)]
pub(super) struct Delivery {
    /// `Some(None)` removes the cookie.
    pub(super) credential: Option<Option<CredentialNo>>,
    pub(super) refresh_token: Option<CredentialNo>,
    pub(super) offer: Option<(SessionNo, String)>,
    /// The cookie that bypasses caches, as `name=value`, and its `Max-Age`.
    pub(super) bypass_cookie: Option<(String, Duration)>,
}

impl Client {
    /// The former cookie that it sends for its credential, while the former system accepts it.
    pub(super) fn former_cookie(&self, model: &Model<'_>) -> Option<Former> {
        let is_live = model.now.latest + MINUTE < former::LIFETIME;
        let former = model.credentials[self.credential?].former;
        former.filter(|_| is_live && !self.has_moved)
    }

    pub(super) fn headers(&self, model: &Model<'_>) -> Vec<(&'static str, String)> {
        let Some(credential) = self.credential.map(|c| &model.credentials[c]) else {
            return Vec::new();
        };
        if credential.form == Form::AccessToken {
            return vec![("authorization", format!("Bearer {}", credential.text))];
        }
        let mut cookies = match self.former_cookie(model) {
            Some(cookie) => format!("{}={cookie}", former::COOKIE),
            None if self.uses_spare => format!("{SESSION_COOKIE}=x; {SPARE}={}", credential.text),
            None => format!("{SESSION_COOKIE}={}", credential.text),
        };
        if let Some((bypass_cookie, expiry)) = &self.bypass_cookie
            && model.now.latest < *expiry
        {
            cookies += &format!("; {bypass_cookie}");
        }
        let browser = self
            .uses_spare
            .then(|| ("user-agent", "Mozilla/5.0".to_owned()));
        [("cookie", cookies)].into_iter().chain(browser).collect()
    }

    pub(super) fn accept(&mut self, delivery: Delivery, now: Duration) {
        self.offer = delivery.offer.or(self.offer.take());
        self.has_moved |= delivery.credential.is_some();
        self.credential = delivery.credential.unwrap_or(self.credential);
        self.refresh_token = delivery.refresh_token.or(self.refresh_token);
        if let Some((bypass_cookie, max_age)) = delivery.bypass_cookie {
            self.bypass_cookie = Some((bypass_cookie, now + max_age));
        }
    }
}
