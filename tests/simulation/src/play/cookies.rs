//! The cookies that a response sets.

use std::collections::BTreeSet;
use std::time::Duration;

use session_core::{SessionId, TokenFormat};

use super::Player;
use super::binding::BOUND_COOKIE;
use super::client::{Delivery, SESSION_COOKIE};
use crate::model::{Checked, CredentialNo, End, Form, Kind, Truth, ensure};
use crate::setup::SECOND;
use crate::world::{Response, former};

impl Player<'_> {
    pub(super) fn read_cookies(
        &mut self,
        response: &Response,
        presented: Option<CredentialNo>,
    ) -> Delivery {
        let mut delivery = Delivery::default();
        let mut seen = BTreeSet::new();
        // A browser gets the session's cookie twice.
        for header in response
            .set_cookies
            .iter()
            .filter(|header| seen.insert(*header))
        {
            let mut parts = header.split("; ");
            let pair = parts.next().unwrap();
            let seconds = parts.find_map(|part| part.strip_prefix("Max-Age="));
            let max_age = seconds.map(|it| Duration::from_secs(it.parse().unwrap()));
            match pair.split_once('=').unwrap() {
                (SESSION_COOKIE, "") => delivery.credential = Some(None),
                (former::COOKIE, "") | (BOUND_COOKIE, _) => {}
                (SESSION_COOKIE, text) => {
                    let c = self.new_cookie(text, presented);
                    delivery.credential = Some(Some(c));
                    self.cookies.push((c, max_age));
                    let s = self.model.credentials[c].session;
                    delivery.offer = response.challenge.clone().map(|offer| (s, offer));
                }
                (name, text) if !name.ends_with("-changed") => {
                    let own = format!("{SESSION_COOKIE}={text};");
                    let is_copy = response
                        .set_cookies
                        .iter()
                        .any(|header| header.starts_with(&own));
                    assert!(text.is_empty() || is_copy, "a spare has another token");
                }
                _ => delivery.bypass_cookie = Some((pair.to_owned(), max_age.unwrap())),
            }
        }
        delivery
    }

    /// Checks that a browser keeps the step's cookies for as long as the user asked.
    pub(super) fn check_cookies(&mut self) -> Checked {
        let model = &mut self.model;
        for (c, max_age) in self.cookies.drain(..) {
            let s = model.credentials[c].session;
            if model.is_remembered(s) {
                let kept_until = model.now.latest + max_age.unwrap_or_default() + SECOND;
                let is_kept = kept_until >= model.end_of(s, None).sure_until;
                ensure!(is_kept, "a remembered cookie expires early", max_age);
                model.sessions[s].has_lasting_cookie = true;
            } else if model.sessions[s].kind == Kind::SignedIn {
                ensure!(max_age.is_none(), "a cookie is remembered unasked");
            }
        }
        Ok(())
    }

    fn new_cookie(&mut self, text: &str, presented: Option<CredentialNo>) -> CredentialNo {
        let model = &mut self.model;
        let is_exchanged = |c: &CredentialNo| model.credentials[*c].former.is_some();
        let exchanged = presented.filter(is_exchanged);
        if let Some(c) =
            exchanged.filter(|c| without_mac(&model.credentials[*c].text) == without_mac(text))
        {
            model.credentials[c].text = text.to_owned();
            return c;
        }
        let id = id_in(text);
        let s = model.find(id).unwrap_or_else(|| {
            let s = model.create(Some(id));
            let is_old = |c: &CredentialNo| model.is_newest(*c) != Truth::Yes;
            let outlives = presented.filter(is_old);
            model.sessions[s].outlives = outlives.map(|c| model.credentials[c].session);
            s
        });
        model.add_secret(s, presented);
        model.issue(Form::Cookie, text, s, End::NEVER)
    }
}

pub(super) fn id_in(token: &str) -> SessionId {
    let plain = without_mac(token);
    TokenFormat::default().decode(plain.as_bytes()).unwrap().id
}

/// Returns a plain token that is the same under every cookie key. The last character of the secret
/// shares its bits with the MAC.
fn without_mac(token: &str) -> String {
    format!("{}A", &token[..53])
}
