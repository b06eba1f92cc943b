//! One request of a client, with the checks that hold for all of them.

use std::sync::{Arc, OnceLock};

use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;
use parking_lot::Mutex;
use serde_json::Value;
use session_core::{SessionError, SessionHandle};
use session_http::Rejection;
use session_token::Tokens;

use super::Player;
use super::client::Delivery;
use crate::model::{BoundCookie, Checked, CredentialNo, End, Form, Seen, SessionNo, Truth, ensure};
use crate::moves::{Device, User};
use crate::story::{Point, Trouble};
use crate::world::{Handler, Request, Response};

/// The name of the entry that every request reads.
pub(super) const NOTE: &str = "note";

/// The method and the route of a request.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Route {
    Get,
    Post,
    /// A `POST` whose handler does not read its session first.
    Unread,
    Checkout,
    StepUp,
    Bridge,
}

/// A request that is under way.
#[derive(Clone)]
pub(super) struct Sent {
    pub(super) device: Device,
    pub(super) route: Route,
    seen: Arc<OnceLock<Option<Seen>>>,
}

/// A future that borrows nothing, so that it can be held or run beside another.
pub(super) type InFlight<T> = LocalBoxFuture<'static, T>;

/// A request that has been answered, before the model has checked it.
pub(super) struct Exchange<T> {
    device: Device,
    route: Route,
    presented: Option<CredentialNo>,
    /// Set if it was presented as a cookie of the former system.
    is_former: bool,
    bound: Option<BoundCookie>,
    response: Response,
    /// `None` if the handler did not get as far as loading its session.
    seen: Option<Option<Seen>>,
    pub(super) value: Option<T>,
}

/// The result of a request.
pub(super) struct Reply<T> {
    pub(super) presented: Option<CredentialNo>,
    /// The session that the handler found.
    pub(super) opened: Option<SessionNo>,
    pub(super) seen: Option<Seen>,
    /// The end of its credential's generation, session or user, apart from what it has done itself.
    pub(super) revoked: End,
    /// The cookie that the response sets.
    pub(super) cookie: Option<CredentialNo>,
    pub(super) removes_cookie: bool,
    /// The session of that cookie, if it is a new one. So far, the model takes it for a visitor's.
    pub(super) created: Option<SessionNo>,
    /// The handler's return value.
    pub(super) value: Option<T>,
    pub(super) outcome: Outcome,
    /// The refusals that any request may get if its credential is old.
    pub(super) if_stale: [(&'static str, Truth); 4],
}

#[derive(Debug, PartialEq)]
pub(super) enum Outcome {
    Done,
    /// With the last part of the problem's type, or OAuth's `error`.
    Refused(String),
    Failed,
}

impl Outcome {
    /// Checks the outcome against a list of refusals, each with whether it is due. Returns whether
    /// the request has taken effect.
    pub(super) fn expect(&self, what: &str, refusals: &[(&str, Truth)]) -> Checked<Truth> {
        match self {
            Self::Done => {
                for (refusal, is_due) in refusals {
                    ensure!(is_due.allows(false), "{what} is not refused as {refusal}");
                }
                Ok(Truth::Yes)
            }
            Self::Refused(refusal) => {
                let mut same = refusals.iter().filter(|(name, _)| name == refusal);
                let may_be_due = same.any(|(_, is_due)| is_due.allows(true));
                ensure!(may_be_due, "{what} is refused as {refusal}");
                Ok(Truth::No)
            }
            Self::Failed => Ok(Truth::Maybe),
        }
    }
}

impl<T> Reply<T> {
    /// As [`Outcome::expect`].
    pub(super) fn expect(&self, what: &str, refusals: &[(&str, Truth)]) -> Checked<Truth> {
        let refusals = [refusals, &self.if_stale].concat();
        self.outcome.expect(what, &refusals)
    }
}

impl Player<'_> {
    /// Sends a request whose handler reads its session, and then calls `handler`.
    pub(super) async fn request<T, E, F>(
        &mut self,
        device: Device,
        route: Route,
        handler: impl FnOnce(SessionHandle, Tokens) -> F + Send + 'static,
    ) -> Checked<Reply<T>>
    where
        T: Send + 'static,
        E: Into<Rejection>,
        F: Future<Output = Result<T, E>> + Send,
    {
        let exchange = self.send(device, route, handler);
        let exchange = self.run(exchange).await?;
        self.receive(exchange)
    }

    /// The first half of [`Player::request`], for requests that run at the same time.
    pub(super) fn send<T, E, F>(
        &mut self,
        device: Device,
        route: Route,
        handler: impl FnOnce(SessionHandle, Tokens) -> F + Send + 'static,
    ) -> InFlight<Exchange<T>>
    where
        T: Send + 'static,
        E: Into<Rejection>,
        F: Future<Output = Result<T, E>> + Send,
    {
        let real = self.sent.take().filter(|_| self.is_dry_run);
        let sent = real.unwrap_or(Sent {
            device,
            route,
            seen: Arc::default(),
        });
        let (seen, value) = (Arc::clone(&sent.seen), Arc::new(Mutex::new(None)));
        let (returned, hold) = (Arc::clone(&value), self.world.hold.clone());
        self.sent = Some(sent.clone());
        let handler = Handler::new(Box::new(move |session, tokens| {
            Box::pin(async move {
                if route != Route::Unread {
                    sent.seen.set(inspect(&session).boxed().await?).unwrap();
                }
                hold.pass(|_| Point::Body).await;
                let value = handler(session, tokens).await.map_err(E::into)?;
                *returned.lock() = Some(value);
                Ok(())
            })
        }));
        let presented = self.client(device).credential;
        let is_former = self.clients[&device].former_cookie(&self.model).is_some();
        let has_token = self.is_token(presented);
        let bound = self.bound_cookie_of(device);
        let mut headers = self.clients[&device].headers(&self.model);
        headers.extend(bound.as_ref().map(|it| ("cookie", it.text.clone())));
        let mut response = self.transmit(Request {
            path: match route {
                Route::Checkout => "/checkout",
                Route::StepUp => "/step-up",
                Route::Bridge => "/bridge",
                // Some tokens go to a route that does not insist on them.
                _ if presented.is_some_and(|c| c % 3 == 1) => "/",
                _ if has_token || matches!(device, Device::Phone(_)) => "/api",
                _ => "/",
            },
            is_get: route == Route::Get,
            headers,
            body: String::new(),
            handler,
            peer: self.peer.clone(),
        });
        if let Some(disconnect) = self.disconnect.take() {
            response = Box::pin(disconnect.interrupt(response, self.world.deferred.clone()));
        }
        Box::pin(async move {
            let response = response.await;
            let (seen, value) = (seen.get().cloned(), value.lock().take());
            Exchange {
                device,
                route,
                presented,
                is_former,
                bound,
                response,
                seen,
                value,
            }
        })
    }

    /// Hands a request to the step's server, except in a dry run.
    pub(super) fn transmit(&self, request: Request) -> InFlight<Response> {
        match self.is_dry_run {
            true => Box::pin(async {
                Response {
                    status: 503,
                    cache_control: Some("no-store".to_owned()),
                    ..Response::default()
                }
            }),
            false => {
                let response = self.server.app.send(request);
                let deferred = self.world.deferred.clone();
                Box::pin(async move {
                    let response = response.await;
                    deferred.run().await;
                    response
                })
            }
        }
    }

    pub(super) fn is_token(&self, presented: Option<CredentialNo>) -> bool {
        presented.is_some_and(|c| self.model.credentials[c].form != Form::Cookie)
    }

    /// The second half of [`Player::request`].
    pub(super) fn receive<T>(&mut self, exchange: Exchange<T>) -> Checked<Reply<T>> {
        let Exchange {
            presented, seen, ..
        } = exchange;
        if let (Some(c), Some(bound), 503) = (presented, &exchange.bound, exchange.response.status)
        {
            let s = self.model.credentials[c].session;
            self.model.is_troubled |= self.model.may_be_displaced(s, bound);
        }
        let mut outcome = self.outcome(&exchange.response)?;
        let revoked = presented.map_or(End::NEVER, |c| self.model.revocation_of(c));
        // A request that was held may have been let in at any time since it arrived.
        let (now, was_held) = (self.model.now, self.resumed.is_some());
        self.model.now.earliest = self.model.held_since.unwrap_or(now.earliest);

        if let Some(c) = presented.filter(|_| exchange.is_former) {
            let is_judged = seen.is_some() || outcome == Outcome::Done;
            self.offer_for_adoption(c, is_judged && !was_held);
        }

        let is_cookie = |c: &CredentialNo| self.model.credentials[*c].form == Form::Cookie;
        let of_cookie = presented
            .filter(is_cookie)
            .map(|c| self.model.credentials[c].session);
        let is_proven = of_cookie.map_or(Truth::Yes, |s| {
            self.model.is_proven(s, exchange.bound.as_ref())
        });
        let has_session = matches!(seen, Some(Some(_)));
        ensure!(
            !has_session || is_proven.allows(true),
            "a bound session opens without a proof"
        );
        // Without its proof, a cookie counts for nothing. But the request may have failed after it.
        let presented = presented.filter(|_| match is_proven {
            Truth::Maybe => has_session || seen.is_none() && outcome == Outcome::Failed,
            is_proven => is_proven == Truth::Yes,
        });
        if let Some(s) = of_cookie.filter(|_| presented.is_none()) {
            // Or it needed no proof yet, and its session was ended for the user's row.
            self.model.authenticate(s, is_proven);
        }
        if let (Some(s), Some(bound)) = (of_cookie, &exchange.bound) {
            let is_alone = has_session && !self.world.network.is_slow();
            self.model
                .present_bound(s, bound, Truth::from(is_alone).max(Truth::Maybe));
        }

        // Promises 1, 2 and 4. `Bearer` refuses a request before its handler runs.
        let is_unread = exchange.route == Route::Unread;
        let has_lost_customer = |c: &CredentialNo| {
            let s = self.model.credentials[*c].session;
            let end = self.model.customer_end(s);
            let may_have = was_held && seen.is_none() && self.model.actor_of(s).is_some();
            !is_unread && (may_have || end.is_ahead(self.model.now) != Truth::Yes)
        };
        let without_customer = presented.filter(has_lost_customer);
        let is_refused = outcome != Outcome::Failed && !is_unread && without_customer.is_none();
        let is_judged = seen.is_some() || is_refused;
        let seen = seen.flatten();
        if seen.is_some() || !exchange.response.set_cookies.is_empty() {
            let said = exchange.response.cache_control.as_deref().unwrap_or("");
            let is_private = said.contains("private") || said.contains("no-store");
            ensure!(is_private, "a proxy may give a response to others", said);
        }
        if let Some(seen) = &seen {
            self.narrate_outcome(&seen.user.as_deref().unwrap_or("a visitor"));
            let is_blind = self.is_database_down() && seen.user.is_some();
            ensure!(!is_blind, "a user is signed in without the database");
        }
        let opened = match is_judged {
            true => self.model.check_opened(presented, seen.as_ref())?,
            false => None,
        };
        if let Some(s) = opened.filter(|_| !was_held) {
            self.model.sessions[s].unmoved = None;
        }
        if let Some(c) = presented {
            let asks = Truth::from(!is_unread).max(Truth::Maybe);
            let s = self.model.credentials[c].session;
            self.model
                .authenticate(s, asks.min(self.model.is_stored(c)));
        }
        // E1 does not excuse a browser's own write.
        if let (Some((s, place)), Some(seen)) = (self.client(exchange.device).written, &seen)
            && opened == Some(s)
            && !was_held
        {
            let mut since = self.model.sessions[s].notes.iter().skip(place);
            let is_current = since.any(|(note, _)| *note == seen.note);
            ensure!(is_current, "a browser misses its own write", seen.note);
        }
        self.model.now = now;
        let is_old = exchange
            .presented
            .map_or(Truth::No, |c| !self.model.works(c));
        let is_replaced = presented.map_or(Truth::No, |c| !self.model.is_newest(c));
        let if_stale = [
            ("ended", is_old.perhaps()),
            ("not-signed-in", is_old.perhaps()),
            ("superseded", is_old.perhaps()),
            ("conflict", is_replaced.perhaps()),
        ];

        let known = self.model.sessions.len();
        let delivery = self.read_cookies(&exchange.response, presented);
        let removes_cookie = delivery.credential == Some(None);
        // The response may arrive after a sign-in in another tab.
        let is_removed = removes_cookie && !self.may_remove_cookie;
        ensure!(!is_removed, "a cookie is removed without a sign-out");
        let cookie = delivery.credential.flatten();
        let session = cookie.map(|c| self.model.credentials[c].session);
        if let Some(c) = presented.filter(|_| opened.is_some() || !is_judged) {
            let is_kept = delivery.credential.is_none() || session == opened;
            let is_opened = Truth::from(is_judged).max(Truth::Maybe);
            self.model.present(c, is_kept, is_opened);
        }
        if let Some(s) = opened.filter(|_| self.model.is_troubled) {
            self.model.add_secret(s, presented);
        }
        if let Some(c) = without_customer {
            self.return_to_staff(c, &outcome, cookie)?;
            if !is_judged {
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
            opened,
            seen,
            revoked,
            // The cookie for a former one is no new secret.
            cookie: cookie.filter(|c| Some(*c) != presented),
            removes_cookie,
            created: session.filter(|s| *s >= known),
            value: exchange.value,
            outcome,
            if_stale,
        })
    }

    /// Posts a form to one of the product's own endpoints.
    pub(super) fn post(&self, path: &'static str, body: String) -> InFlight<Response> {
        self.transmit(Request {
            path,
            body,
            ..Request::default()
        })
    }

    /// Reads the status of a response, and checks promise 6: only trouble excuses an error.
    pub(super) fn outcome(&mut self, response: &Response) -> Checked<Outcome> {
        self.update_time();
        self.narrate_outcome(&response.status);
        let is_unavailable = response.status == 503;
        let is_other_error = response.status >= 500 && !is_unavailable;
        ensure!(
            !(is_other_error && self.is_database_down()),
            "an outage of the database is no 503"
        );
        // E14.
        self.model.is_troubled |= is_unavailable && self.model.is_changing_password();
        Ok(match response.status {
            200..300 => Outcome::Done,
            // It may have done a part of its work before it was refused.
            400..500 if self.resumed.is_some_and(|resumed| resumed.is_disturbed) => Outcome::Failed,
            400..500 => {
                let body: Value = serde_json::from_str(&response.body).unwrap_or_default();
                let name = body["type"]
                    .as_str()
                    .or(body["error"].as_str())
                    .and_then(|name| name.rsplit(':').next());
                Outcome::Refused(name.unwrap_or(&response.body).to_owned())
            }
            _ => self.failed(&response.body)?,
        })
    }

    pub(super) fn is_database_down(&self) -> bool {
        self.trouble == Some(Trouble::DatabaseDown) && self.server.settings.has_users
    }

    /// As [`Player::outcome`], for a direct call that has failed.
    pub(super) fn failed(&mut self, error: &dyn std::fmt::Debug) -> Checked<Outcome> {
        self.update_time();
        let is_excused = self.resumed.map_or(self.model.is_troubled, |resumed| {
            resumed.is_disturbed || self.model.is_changing_password()
        });
        ensure!(is_excused, "a healthy site fails", error);
        Ok(Outcome::Failed)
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

    /// The refusals of a call that only the signed-in user may make, in person.
    pub(super) fn in_person(&self, opened: Option<SessionNo>) -> [(&'static str, Truth); 2] {
        let actor = opened.and_then(|s| self.model.actor_of(s));
        [self.signed_in(opened), ("acting", actor.is_some().into())]
    }

    /// The refusal of a call that replaces the cookie, in a request with a token.
    pub(super) fn no_cookie<T>(&self, reply: &Reply<T>) -> (&'static str, Truth) {
        let has_token = self.is_token(reply.presented) && reply.opened.is_some();
        ("no-cookie", has_token.into())
    }

    /// The refusal of a call that needs a user.
    pub(super) fn signed_in(&self, opened: Option<SessionNo>) -> (&'static str, Truth) {
        ("not-signed-in", self.user_of(opened).is_none().into())
    }
}

pub(super) async fn inspect(session: &SessionHandle) -> Result<Option<Seen>, SessionError> {
    // Before anything asks who is signed in: an entry alone must end the session of a banned user.
    let note = session.get(NOTE).await?;
    let Some(id) = session.id().await? else {
        return Ok(None);
    };

    let identity = session.identity().await?;
    Ok(Some(Seen {
        id,
        user: identity.as_ref().map(|it| it.subject.to_string()),
        actor: identity.and_then(|it| Some(it.actor?.to_string())),
        note,
    }))
}

/// Turns the error that names `Tokens` into a refusal. As a 500, it would pass for a failure.
pub(super) fn as_refusal(error: SessionError) -> SessionError {
    match error {
        SessionError::Usage { detail } if detail.contains("`Tokens::") => SessionError::NoCookie,
        error => error,
    }
}
