//! One request and its response.

use std::borrow::Cow;
use std::time::Duration;

use http::header::{
    AUTHORIZATION, CONTENT_TYPE, COOKIE, HeaderMap, HeaderName, HeaderValue, SET_COOKIE,
};
use http::response::Parts;
use http::{Method, StatusCode};
use session_core::adapter::{Commit, CommitOutcome, CookieAction, HandlerOutcome, Presented};
use session_core::{SessionError, SessionHandle, Sessions, Verdict};
use session_token::Tokens;

use crate::cookie::Marker;
use crate::header::HeaderCarrier;
use crate::request::head::{DropReason, Head, KnownHeader, SEC_FETCH_SITE};
use crate::request::origin::OriginVerdict;
use crate::response::caching;
use crate::response::error_page;
use crate::response::problem::{self, Problem};
use crate::tokens::Credential;
use crate::transport::Transport;
use crate::warning::{self, DiscardReason};

static X_CSRF_TOKEN: KnownHeader = KnownHeader::new("x-csrf-token");
const HX_REFRESH: HeaderName = HeaderName::from_static("hx-refresh");
const CLEAR_SITE_DATA: HeaderName = HeaderName::from_static("clear-site-data");

/// The part of a request that carries the session token.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Carrier<'t> {
    Cookie,
    Header(&'t HeaderCarrier),
    /// An access token, which identifies the session and is renewed separately.
    AccessToken,
}

/// One request, as far as its session is concerned, and the session's part in the response.
///
/// An adapter handles a request in this order: [`Transport::read`]; [`Exchange::guard`], whose
/// problem, if there is one, is the response; the handler; [`Exchange::finish`].
#[derive(Clone, Debug)]
pub struct Exchange<'t> {
    transport: &'t Transport,
    pub(crate) carrier: Carrier<'t>,
    verdict: OriginVerdict,
    csrf_token: Option<String>,
    needs_csrf_check: bool,
    /// `true` if the request presents anything that may open a session.
    presents_token: bool,
    /// `true` if the load balancer's cookie needs no correction.
    names_this_server: bool,
    /// `true` if the request's cookie could be another application's, at another port of this host.
    may_share_cookie: bool,
    /// Set if writes are discarded, which may call for a warning in the log.
    discard_reason: Option<DiscardReason>,
    /// `true` if the browser may have a cookie that it did not send because of the request's
    /// origin.
    withholds_cookie: bool,
    /// The reason why the browser will drop a cookie, if it will.
    drops_cookie: Option<DropReason>,
    /// `true` if a form comes from a user who was redirected to confirm who they are.
    was_sent_to_sign_in: bool,
    method: Method,
    /// `true` if the browser shows the response as a page, whatever its status.
    is_for_page: bool,
    is_by_htmx: bool,
    base_path: Cow<'t, str>,
    pub(crate) credential: Option<Credential>,
}

impl<'t> Exchange<'t> {
    pub(crate) fn new(
        transport: &'t Transport,
        carrier: Carrier<'t>,
        presented: &Presented,
        verdict: OriginVerdict,
        head: Head<'_>,
    ) -> Self {
        let csrf_token = head
            .only(&X_CSRF_TOKEN)
            .filter(|_| matches!(carrier, Carrier::Cookie))
            .and_then(|token| std::str::from_utf8(token).ok());
        // A browser that sends a cookie has not dropped it.
        let drops_cookie = (presented.is_empty() && matches!(carrier, Carrier::Cookie))
            .then(|| transport.cookie.drop_reason(head))
            .flatten();
        let withholds_cookie = presented.is_empty() && transport.withholds_cookie(head);
        // If the browser never sends the cookie of this session here, what is written is lost. The
        // log has to say why.
        let discard_reason = if !matches!(carrier, Carrier::Cookie) || !presented.is_empty() {
            None
        } else if transport.is_outside_cookie(head) {
            Some(DiscardReason::Path)
        } else {
            let is_guess = withholds_cookie && !head.has(&SEC_FETCH_SITE);
            is_guess.then_some(DiscardReason::Host)
        };
        Self {
            transport,
            carrier,
            verdict,
            csrf_token: csrf_token.map(str::to_owned),
            needs_csrf_check: transport
                .same_origin
                .guards_unless_chosen(head, transport.cookie.is_for_all_sites()),
            presents_token: !presented.is_empty(),
            names_this_server: transport
                .sticky
                .as_ref()
                .is_some_and(|sticky| sticky.names_this_server(head.headers)),
            // Browsers do not separate cookies by port, so this one may belong to another
            // application on the host.
            may_share_cookie: matches!(carrier, Carrier::Cookie)
                && !presented.is_empty()
                && !presented.is_malformed()
                && head.names_port(),
            discard_reason,
            withholds_cookie,
            drops_cookie,
            was_sent_to_sign_in: !head.method.is_safe()
                && (transport.cookie).has_marker(Marker::SentToSignIn, head.headers),
            method: head.method.clone(),
            is_for_page: head.is_for_page(),
            is_by_htmx: head.is_by_htmx(),
            base_path: transport.base_path(head),
            credential: None,
        }
    }

    /// Returns the access token of the request, for its extensions.
    #[must_use]
    pub const fn credential(&self) -> Option<&Credential> {
        self.credential.as_ref()
    }

    /// Returns the application's tokens, for the request's extensions.
    #[must_use]
    pub const fn tokens(&self) -> Option<&Tokens> {
        self.transport.tokens()
    }

    /// Returns the verdict on the request's origin, according to its headers.
    #[must_use]
    pub const fn verdict(&self) -> OriginVerdict {
        self.verdict
    }

    /// Checks the CSRF token in the header `X-CSRF-Token`, if it matters, and refuses a request
    /// that fails the CSRF check for unsafe methods, or whose page was made for another user.
    ///
    /// # Errors
    ///
    /// The problem to respond with, instead of calling a handler.
    #[doc(alias = "CSRF", alias = "check_csrf")]
    pub async fn guard(&self, session: &SessionHandle) -> Result<(), Problem> {
        let token = self.csrf_token.as_deref();
        if self.needs_csrf_check {
            let checked = session.require_same_origin(token).await;
            return checked.map_err(|error| {
                let is_unproven = matches!(error, SessionError::CrossOrigin { .. })
                    && self.verdict == OriginVerdict::NeedsCsrfToken;
                // An API client whose token is from before a key rotation fetches another one after
                // a 401.
                match self.credential {
                    Some(Err(_)) if is_unproven => Problem::TOKEN_INVALID,
                    _ => Problem::from(&error),
                }
            });
        }
        if let Some(token) = token {
            if self.verdict == OriginVerdict::NeedsCsrfToken {
                // Only a sign-in needs the result, and it notices by itself if this failed.
                let _ = session.is_csrf_token(token).await;
            }
            if !self.method.is_safe()
                && matches!(session.is_for_another_user(token).await, Ok(true))
            {
                return Err(Problem::ANOTHER_USER);
            }
        }
        Ok(())
    }

    /// Commits the session, and completes the head of the handler's response. Returns a body if the
    /// handler's has to be replaced: the document of a failed commit, or the page for a
    /// [`Problem`] in the head's extensions.
    ///
    /// Set `body_may_use_session` if the body can reach the session without holding a clone of it.
    /// The adapter itself must hold no second clone, which would keep the response from caches.
    pub async fn finish(
        &self,
        session: &SessionHandle,
        head: &mut Parts,
        body_may_use_session: bool,
    ) -> Option<String> {
        let mut commit = self.commit(session, head.status).await;
        commit.may_be_used_later |= body_may_use_session;
        let document = self.problem(&commit).map(|problem| {
            let document;
            (*head, document) = problem.response().into_parts();
            document
        });
        self.write(session.sessions(), &commit, &mut head.headers);
        self.challenge(&commit, head.status, &mut head.headers);
        let problem = head.extensions.get().copied();
        self.page(problem, &mut head.headers).or(document)
    }

    /// Commits the session once the handler has responded with `status`. A failure is logged.
    /// [`finish`](Self::finish) calls this.
    ///
    /// The adapter must hold no second clone of `session` by then: it would count as one that the
    /// body [may use later](Commit::may_be_used_later), and keep the response from shared caches.
    pub async fn commit(&self, session: &SessionHandle, status: StatusCode) -> Commit {
        let outcome = if status.is_server_error() {
            HandlerOutcome::Failed
        } else {
            HandlerOutcome::Answered
        };
        let commit = session.commit(outcome).await;
        if let Some(reason) = self.discard_reason
            && session.is_modified()
        {
            warning::of_discarded_writes(&self.transport.cookie, reason);
        }
        let is_replaced = matches!(commit.cookie, CookieAction::Set { .. });
        if self.may_share_cookie
            && is_replaced
            && matches!(session.verdict().await, Ok(Verdict::Unknown))
        {
            warning::of_shared_cookie(&self.transport.cookie);
        }
        if let CommitOutcome::Failed(error) = &commit.outcome
            && !error.kind().is_outage()
        {
            let error = &**error as &dyn std::error::Error;
            tracing::error!(error, "a session was not committed");
        }
        commit
    }

    /// Returns the problem that replaces the handler's response if the commit was not successful:
    /// refused edits must not look as if they had been made. See
    /// [`WhenEnded::problem`](crate::WhenEnded::problem). The same holds for a sign-in whose
    /// request gets neither a cookie nor tokens and, in debug builds, for one whose browser drops
    /// the cookie. [`finish`](Self::finish) calls this.
    #[must_use]
    pub fn problem(&self, commit: &Commit) -> Option<Problem> {
        let when_ended = self.transport.when_ended;
        let problem = when_ended.problem(&self.method, &commit.outcome);
        problem
            .or_else(|| self.lost_sign_in(commit))
            .or_else(|| self.dropped_sign_in(commit))
    }

    /// Returns the problem of a sign-in whose cookie the browser drops, because the developer
    /// opened the application from another machine, or from a page of another site.
    fn dropped_sign_in(&self, commit: &Commit) -> Option<Problem> {
        // A request that presented no cookie, and gets one with a user in it, has signed in.
        let is_sign_in = commit.is_signed_in && matches!(commit.cookie, CookieAction::Set { .. });
        let detail = match self.drops_cookie? {
            DropReason::PlainHttp => warning::FROM_ANOTHER_MACHINE,
            // A page that gets tokens needs no cookie.
            DropReason::ThirdParty if !commit.has_token => warning::FROM_ANOTHER_SITE,
            _ => return None,
        };
        let is_refused = cfg!(debug_assertions) && is_sign_in;
        is_refused.then_some(Problem::COOKIE_DROPPED.with_detail(detail))
    }

    /// Returns the error page that a browser gets instead of a problem document, and describes it
    /// in the headers of the response. `problem` is the one in the response's extensions.
    /// [`finish`](Self::finish) calls this.
    #[must_use]
    pub fn page(&self, problem: Option<Problem>, headers: &mut HeaderMap) -> Option<String> {
        let problem = problem?;
        // htmx shows no error responses, and the page needs a new CSRF token. After a reload, the
        // user sees who is signed in.
        if self.is_by_htmx && problem == Problem::ANOTHER_USER {
            headers.insert(HX_REFRESH, HeaderValue::from_static("true"));
        }
        // The application may have replaced the document by its own.
        let is_document = headers.get(CONTENT_TYPE) == Some(&problem::JSON);
        if !self.is_for_page || !is_document {
            return None;
        }
        let page = self.transport.error_page(problem, &self.base_path, None)?;
        error_page::describe(headers);
        Some(page)
    }

    /// Completes the response: sets or removes the client's token according to the commit, and sets
    /// the caching headers. [`finish`](Self::finish) calls this.
    ///
    /// A response that sets or removes a token is `no-store`. One that may depend on the session or
    /// on an access token is `private`, unless the application said `public` or `s-maxage`. Both
    /// lose the headers that outrank `Cache-Control` in some cache, such as `CDN-Cache-Control`.
    pub fn write(&self, sessions: &Sessions, commit: &Commit, headers: &mut HeaderMap) {
        // A handler can read the claims of an access token without using the session.
        let is_by_token = matches!(self.carrier, Carrier::AccessToken);
        let is_personal = commit.was_used || commit.may_be_used_later || is_by_token;
        let needs_token = commit.was_used || !matches!(commit.cookie, CookieAction::Keep);
        if needs_token && self.write_token(sessions, commit, headers) {
            // A cache must never replay one client's token or cookie to another.
            caching::forbid(headers);
        } else if is_personal {
            // Only the store knows whether the body will find a signed-in user, and the head does
            // not wait for it.
            let is_unknown = commit.may_be_used_later && !commit.was_used && self.presents_token;
            let default = if commit.is_signed_in || is_unknown {
                caching::NO_STORE
            } else {
                caching::PRIVATE
            };
            caching::keep_private(headers, default);
        }
        if is_personal {
            let header = self.transport.header.as_ref();
            let names = [
                Some(&COOKIE),
                header.map(HeaderCarrier::request_header),
                is_by_token.then_some(&AUTHORIZATION),
            ];
            for name in names.into_iter().flatten() {
                caching::vary(headers, name);
            }
        }
    }

    /// Sets or removes the client's token, and the cookies that go with it. Returns `true` if the
    /// response carries any of them.
    fn write_token(&self, sessions: &Sessions, commit: &Commit, headers: &mut HeaderMap) -> bool {
        // If an inner middleware has changed the same cookie, its decision stands.
        if matches!(self.carrier, Carrier::Cookie) && self.transport.cookie.is_changed_by(headers) {
            return true;
        }
        let sets_marker = self.set_change_marker(sessions, commit, headers);
        let sends_token = match &commit.cookie {
            CookieAction::Set {
                token,
                max_age,
                outlives_browser,
            } => {
                let token = sessions.encode(token);
                match self.carrier {
                    Carrier::AccessToken => {}
                    Carrier::Header(header) => header.write(&token, headers),
                    Carrier::Cookie => {
                        if let Some(reason) = self.drops_cookie {
                            warning::of_dropped_cookie(reason);
                        }
                        let cookie = &self.transport.cookie;
                        for value in cookie.set(&token, *outlives_browser, *max_age, sessions.now())
                        {
                            headers.append(SET_COOKIE, value);
                        }
                        // The user has confirmed, so a redirect for another factor is no loop.
                        if self.was_sent_to_sign_in {
                            let removal = cookie.marker(Marker::SentToSignIn, Duration::ZERO);
                            headers.extend(removal.map(|removal| (SET_COOKIE, removal)));
                        }
                    }
                }
                true
            }
            // Another site must not be able to sign the visitor out.
            CookieAction::Remove if self.withholds_cookie => false,
            CookieAction::Remove => {
                self.remove(headers);
                if self.transport.clear_site_data {
                    let what = HeaderValue::from_static(r#""cache", "storage""#);
                    headers.insert(CLEAR_SITE_DATA, what);
                }
                true
            }
            CookieAction::Keep => false,
        };
        let sticks = self.stick(sessions, commit, headers);
        sends_token || sets_marker || sticks
    }

    /// Sets the marker cookie that makes the client bypass caches, for as long as a cached session
    /// on another server may be stale (read-your-writes).
    fn set_change_marker(
        &self,
        sessions: &Sessions,
        commit: &Commit,
        headers: &mut HeaderMap,
    ) -> bool {
        match (self.carrier, sessions.store().facts().copies) {
            (Carrier::Cookie, Some(age)) if commit.has_changed => {
                let time = age + Duration::from_secs(2);
                let marker = self.transport.cookie.marker(Marker::Changed, time);
                headers.extend(marker.map(|marker| (SET_COOKIE, marker)));
                true
            }
            _ => false,
        }
    }

    /// Makes the load balancer send the client's next requests to the server that has its session.
    fn stick(&self, sessions: &Sessions, commit: &Commit, headers: &mut HeaderMap) -> bool {
        let (Carrier::Cookie, Some(sticky)) = (self.carrier, &self.transport.sticky) else {
            return false;
        };
        let cookie = &self.transport.cookie;
        let value = sticky.after(commit, self.names_this_server, cookie, sessions.now());
        let sticks = value.is_some();
        headers.extend(value.map(|value| (SET_COOKIE, value)));
        sticks
    }

    fn remove(&self, headers: &mut HeaderMap) {
        match self.carrier {
            Carrier::AccessToken => {}
            Carrier::Header(header) => header.write("", headers),
            Carrier::Cookie => {
                for value in self.transport.cookie.removals() {
                    headers.append(SET_COOKIE, value);
                }
            }
        }
    }
}
