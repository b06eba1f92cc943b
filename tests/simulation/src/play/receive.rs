//! The checks that hold for every response, and what it teaches the model.

use super::Player;
use super::client::Delivery;
use super::reply::{Outcome, Reply};
use super::request::{Exchange, Route};
use crate::model::{Checked, CredentialNo, End, Form, Seen, SessionNo, Truth, ensure};
use crate::moves::{Device, User};
use crate::story::Trouble;

/// What the server has made of a request's credential.
struct Admission {
    /// The credential, unless it lacked the proof of its device.
    presented: Option<CredentialNo>,
    /// Set if the response shows whether the credential opens a session.
    is_judged: bool,
    opened: Option<SessionNo>,
    /// The credential, if it is of an impersonation whose customer may be gone.
    without_customer: Option<CredentialNo>,
}

impl Player<'_> {
    /// The second half of [`Player::request`].
    pub(super) fn receive<T>(&mut self, exchange: Exchange<T>) -> Checked<Reply<T>> {
        self.excuse_displaced_proof(&exchange);
        let mut outcome = self.outcome(&exchange.response)?;
        // E52. Such a write may still have reached the session that stays behind.
        let is_just_replaced = |credential| self.model.is_just_replaced(credential);
        let is_too_late = exchange.presented.is_some_and(is_just_replaced);
        if is_too_late && outcome == Outcome::Refused("ended".to_owned()) {
            outcome = Outcome::Failed;
        }
        let revoked = exchange.presented.map_or(End::NEVER, |credential| {
            self.model.revocation_of(credential)
        });

        // A request that was held may have been let in at any time since it arrived.
        let now = self.model.now;
        self.model.now.earliest = self.model.held_since.unwrap_or(now.earliest);
        let admission = self.check_admission(&exchange, &outcome)?;
        self.model.now = now;

        let presented = admission.presented;
        let if_stale = self.refusals_if_stale(exchange.presented, presented);

        let known_sessions = self.model.sessions.len();
        let delivery = self.read_cookies(&exchange.response, presented);
        self.check_delivery(&delivery, &admission)?;
        let cookie = delivery.credential.flatten();
        let removes_cookie = delivery.credential == Some(None);
        let session = cookie.map(|cookie| self.model.credentials[cookie].session);

        if let Some(credential) = admission.without_customer {
            self.return_to_staff(credential, &outcome, cookie)?;
            if !admission.is_judged {
                // The move's handler has not run, and its refusals do not apply.
                outcome = Outcome::Failed;
            }
        }

        // The handler may have changed a row.
        for user in User::ALL {
            self.model.set_row(self.world.database.row(user));
        }
        self.deliver(exchange.device, delivery);

        Ok(Reply {
            presented,
            opened: admission.opened,
            seen: exchange.seen.flatten(),
            revoked,
            // The cookie for a former one is no new secret.
            cookie: cookie.filter(|cookie| Some(*cookie) != presented),
            removes_cookie,
            created: session.filter(|session| *session >= known_sessions),
            value: exchange.value,
            outcome,
            if_stale,
        })
    }

    /// Allows a 503 for a bound cookie that newer ones may have displaced.
    fn excuse_displaced_proof<T>(&mut self, exchange: &Exchange<T>) {
        if let Some(credential) = exchange.presented
            && let Some(bound) = &exchange.bound
            && exchange.response.status == 503
        {
            let session = self.model.credentials[credential].session;
            self.model.is_troubled |= self.model.may_be_displaced(session, bound);
        }
    }

    /// Checks promises 1, 2 and 4: the credential has opened what it must, and nothing else.
    fn check_admission<T>(
        &mut self,
        exchange: &Exchange<T>,
        outcome: &Outcome,
    ) -> Checked<Admission> {
        let was_held = self.resumed.is_some();
        let has_loaded = exchange.seen.is_some();
        let seen = exchange.seen.as_ref().and_then(Option::as_ref);

        if let Some(credential) = exchange.presented.filter(|_| exchange.is_former) {
            let is_judged = has_loaded || *outcome == Outcome::Done;
            self.offer_for_adoption(credential, is_judged && !was_held);
        }
        let presented = self.check_proof(exchange, outcome)?;

        // `Bearer` refuses a request before its handler runs.
        let is_unread = exchange.route == Route::Unread;
        let without_customer = presented
            .filter(|credential| !is_unread && self.may_lack_customer(*credential, has_loaded));
        let is_refused = *outcome != Outcome::Failed && !is_unread && without_customer.is_none();
        let is_judged = has_loaded || is_refused;

        self.check_page(exchange, seen)?;
        let opened = if is_judged {
            self.model.check_opened(presented, seen)?
        } else {
            None
        };

        if let Some(session) = opened.filter(|_| !was_held) {
            self.model.sessions[session].unmoved = None;
        }
        if let Some(credential) = presented {
            let session = self.model.credentials[credential].session;
            let asks = Truth::from(!is_unread).max(Truth::Maybe);
            let is_checked = asks.min(self.model.is_stored(credential));
            self.model.authenticate(session, is_checked);
        }
        if let Some(seen) = seen.filter(|_| !was_held) {
            self.check_own_write(exchange.device, opened, seen)?;
        }

        Ok(Admission {
            presented,
            is_judged,
            opened,
            without_customer,
        })
    }

    /// Checks the proof of a bound session. Returns the request's credential, if it counts.
    fn check_proof<T>(
        &mut self,
        exchange: &Exchange<T>,
        outcome: &Outcome,
    ) -> Checked<Option<CredentialNo>> {
        let credential = exchange
            .presented
            .map(|number| &self.model.credentials[number]);
        let Some(cookie) = credential.filter(|credential| credential.form == Form::Cookie) else {
            return Ok(exchange.presented);
        };

        let session = cookie.session;
        let is_proven = self.model.is_proven(session, exchange.bound.as_ref());
        let has_session = matches!(exchange.seen, Some(Some(_)));
        ensure!(
            !has_session || is_proven.allows(true),
            "a bound session opens without a proof"
        );

        // Without its proof, a cookie counts for nothing. But the request may have failed after it.
        let counts = match is_proven {
            Truth::Maybe => has_session || exchange.seen.is_none() && *outcome == Outcome::Failed,
            is_proven => is_proven == Truth::Yes,
        };
        if !counts {
            // Or it needed no proof yet, and its session was ended for the user's row.
            self.model.authenticate(session, is_proven);
        }

        if let Some(bound) = &exchange.bound {
            let is_alone = has_session && !self.world.network.is_slow();
            let is_recorded = Truth::from(is_alone).max(Truth::Maybe);
            self.model.present_bound(session, bound, is_recorded);
        }
        Ok(exchange.presented.filter(|_| counts))
    }

    /// Returns whether a credential is of an impersonation whose customer may be gone.
    fn may_lack_customer(&self, credential: CredentialNo, has_loaded: bool) -> bool {
        let session = self.model.credentials[credential].session;
        let is_impersonation = self.model.actor_of(session).is_some();
        let may_have_missed_end = self.resumed.is_some() && !has_loaded && is_impersonation;

        let end = self.model.customer_end(session);
        may_have_missed_end || end.is_ahead(self.model.now) != Truth::Yes
    }

    /// Checks that no cache shares a personal page, and that its user was loaded.
    fn check_page<T>(&mut self, exchange: &Exchange<T>, seen: Option<&Seen>) -> Checked {
        let response = &exchange.response;
        if seen.is_some() || !response.set_cookies.is_empty() {
            let said = response.cache_control.as_deref().unwrap_or("");
            let is_private = said.contains("private") || said.contains("no-store");
            ensure!(is_private, "a proxy may give a response to others", said);
        }

        if let Some(seen) = seen {
            self.narrate_outcome(&seen.user.as_deref().unwrap_or("a visitor"));
            let is_blind = self.is_database_down() && seen.user.is_some();
            ensure!(!is_blind, "a user is signed in without the database");
        }
        Ok(())
    }

    /// E1 does not excuse a browser's own write.
    fn check_own_write(
        &mut self,
        device: Device,
        opened: Option<SessionNo>,
        seen: &Seen,
    ) -> Checked {
        if let Some((session, place)) = self.client(device).written
            && opened == Some(session)
        {
            let mut since = self.model.sessions[session].notes.iter().skip(place);
            let is_current = since.any(|(note, _)| *note == seen.note);
            ensure!(is_current, "a browser misses its own write", seen.note);
        }
        Ok(())
    }

    /// The refusals for a credential that was `sent`, and that counted if it is also `presented`.
    fn refusals_if_stale(
        &self,
        sent: Option<CredentialNo>,
        presented: Option<CredentialNo>,
    ) -> [(&'static str, Truth); 4] {
        let is_old = sent.map_or(Truth::No, |sent| !self.model.works(sent));
        let is_replaced = presented.map_or(Truth::No, |presented| !self.model.is_newest(presented));
        [
            ("ended", is_old.perhaps()),
            ("not-signed-in", is_old.perhaps()),
            ("superseded", is_old.perhaps()),
            ("conflict", is_replaced.perhaps()),
        ]
    }

    /// Checks what a response does to the cookie, and records the use of the old one.
    fn check_delivery(&mut self, delivery: &Delivery, admission: &Admission) -> Checked {
        // The response may arrive after a sign-in in another tab.
        let is_removed = delivery.credential == Some(None) && !self.may_remove_cookie;
        ensure!(!is_removed, "a cookie is removed without a sign-out");

        let Admission {
            presented,
            is_judged,
            opened,
            ..
        } = *admission;
        if let Some(credential) = presented.filter(|_| opened.is_some() || !is_judged) {
            let cookie = delivery.credential.flatten();
            let session = cookie.map(|cookie| self.model.credentials[cookie].session);
            let is_kept = delivery.credential.is_none() || session == opened;
            let is_opened = Truth::from(is_judged).max(Truth::Maybe);
            self.model.present(credential, is_kept, is_opened);
        }
        if let Some(session) = opened.filter(|_| self.model.is_troubled) {
            self.model.add_secret(session, presented);
        }
        Ok(())
    }

    /// Hands a response to its client, unless it is lost or late.
    pub(super) fn deliver(&mut self, device: Device, delivery: Delivery) {
        let now = self.model.now.latest;
        match self.trouble {
            Some(Trouble::ResponseLost) => {}
            Some(Trouble::ResponseLate) => self.client(device).late.push(delivery),
            _ => self.client(device).accept(delivery, now),
        }
    }
}
