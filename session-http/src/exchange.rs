//! One request and its response.

use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use http::header::{
    ACCESS_CONTROL_ALLOW_ORIGIN, AUTHORIZATION, CONTENT_TYPE, COOKIE, HeaderMap, HeaderName,
    HeaderValue, SET_COOKIE,
};
use http::response::Parts;
use session_core::adapter::{Commit, CommitOutcome, CookieAction, HandlerOutcome};
use session_core::{Client, SessionError, SessionHandle, Sessions, Verdict};
use session_token::Tokens;

use crate::cookie::{self, Marker};
use crate::header::HeaderCarrier;
use crate::request::head::{DropReason, Name};
use crate::request::open::{Carrier, Request};
use crate::request::verdict::OriginVerdict;
use crate::response::problem::{self, Problem};
use crate::response::{caching, error_page, replacement};
use crate::tokens::{Credential, TokenEndpoint};
use crate::transport::{Transport, WhenEnded};
use crate::warning::{self, DiscardReason};

const HX_REFRESH: HeaderName = HeaderName::from_static("hx-refresh");
const CLEAR_SITE_DATA: HeaderName = HeaderName::from_static("clear-site-data");

/// One request, as far as its session is concerned, and the session's part in the response.
///
/// An adapter handles a request in this order: [`Transport::open`]; [`Exchange::guard`], whose
/// problem, if there is one, is the response; the handler; [`Exchange::finish`].
#[derive(Clone, Debug)]
pub struct Exchange<'t> {
    pub(crate) transport: &'t Transport,
    pub(crate) request: Arc<Request>,
    pub(crate) verdict: OriginVerdict,
    pub(crate) credential: Option<Credential>,
}

impl<'t> Exchange<'t> {
    /// Returns the request's client without opening its session. `peer` is where it came from.
    #[must_use]
    pub fn client(&self, peer: Option<std::net::IpAddr>) -> Client {
        self.transport.client(peer, &self.request.head)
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
        if let Some(site) = self.transport.site()
            && site.refuses(&self.request.head)
        {
            warning::of_deployed_development_site(site);
            return Err(Problem::INTERNAL.with_detail(warning::DEVELOPMENT_SITE));
        }

        #[cfg(feature = "bound-cookies")]
        if let Some(binding) = &self.transport.binding {
            Box::pin(binding.guard(self.transport, &self.request.head, session)).await?;
        }
        let (head, by_default) = (&self.request.head, self.transport.cookie.is_for_all_sites());
        let token = head.text(Name::XCsrfToken).filter(|_| self.is_by_cookie());
        if (self.transport.same_origin).guards_unless_chosen(head, by_default) {
            let checked = session.require_same_origin(token).await;
            return checked.map_err(|error| {
                if by_default && matches!(error, SessionError::CrossOrigin { .. }) {
                    tracing::warn!(
                        "`SameSite=None` turns on the CSRF check: if the application has its own, \
                         set `SameOrigin::with_unsafe_methods(false)`"
                    );
                }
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
            if !head.method.is_safe()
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
        // Tokens must reach their client, and an error claims no success.
        commit.is_transient &= head.extensions.get::<TokenEndpoint>().is_none()
            && head.status < StatusCode::BAD_REQUEST;
        if self.request.head.has(Name::Origin)
            && self.transport.checks_all_routes()
            && head.headers.contains_key(ACCESS_CONTROL_ALLOW_ORIGIN)
        {
            warning::of_inner_cors();
        }
        let problem = self.problem(&commit);
        let document = problem.map(|problem| replacement::replace(head, problem));
        #[cfg(feature = "bound-cookies")]
        let document = match &self.transport.binding {
            Some(it) => Box::pin(it.finish(self, session, &commit, head))
                .await
                .or(document),
            None => document,
        };
        self.write_with(|| session.sessions(), &commit, &mut head.headers);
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
        if commit.was_used
            && session.is_modified()
            && let Some(reason) = self.discard_reason()
        {
            warning::of_discarded_writes(&self.transport.cookie, reason);
        }
        // Browsers do not separate cookies by port, so the one that is replaced may belong to
        // another application on the host.
        if matches!(commit.cookie, CookieAction::Set { .. })
            && self.is_by_cookie()
            && self.request.head.names_port()
            && self.presents_token()
            && !(self.transport.parse(session.sessions(), &self.request).1).is_malformed()
            && matches!(Box::pin(session.verdict()).await, Ok(Verdict::Unknown))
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
    /// the cookie; and for a write or a sign-out that did not reach the client's session.
    /// [`finish`](Self::finish) calls this.
    #[must_use]
    pub fn problem(&self, commit: &Commit) -> Option<Problem> {
        let when_ended = self.transport.when_ended;
        let problem = when_ended.problem(&self.request.head.method, &commit.outcome);
        problem
            .or_else(|| self.lost_sign_in(commit))
            .or_else(|| self.dropped_sign_in(commit))
            .or_else(|| self.lost_change(commit))
    }

    /// Returns the problem of a write or a sign-out that did not reach the client's session.
    ///
    /// The writes of a page view are incidental, like those after a sign-out. So are those of a
    /// form from another site, such as the return from a payment, which no retry could store.
    fn lost_change(&self, commit: &Commit) -> Option<Problem> {
        if !commit.is_transient {
            return None;
        }
        let is_unsafe = !self.request.head.method.is_safe();
        let is_sign_out = matches!(commit.cookie, CookieAction::Remove);
        let is_write =
            commit.was_written && is_unsafe && self.transport.when_ended == WhenEnded::RefuseUnsafe;
        match (self.request.carrier, is_sign_out) {
            // A token that passed its check has named its session, which is over now.
            (Carrier::AccessToken, true) if !self.presents_token() => Some(Problem::TOKEN_INVALID),
            (Carrier::AccessToken, false) if is_write => Some(Problem::TOKEN_INVALID),
            (Carrier::Cookie, true) if is_unsafe && self.withholds_cookie() => {
                let detail = "browsers do not send the cookie with a sign-out from another site";
                Some(Problem::CROSS_ORIGIN.with_detail(detail))
            }
            (_, false) if is_write && commit.is_unproven => Some(Problem::UNPROVEN),
            _ => None,
        }
    }

    /// Returns the problem of a sign-in whose cookie the browser drops, because the developer
    /// opened the application from another machine, or from a page of another site.
    fn dropped_sign_in(&self, commit: &Commit) -> Option<Problem> {
        // A request that presented no cookie, and gets one with a user in it, has signed in.
        let is_sign_in = commit.is_signed_in && matches!(commit.cookie, CookieAction::Set { .. });
        let is_checked = cfg!(debug_assertions) && is_sign_in;
        let detail = match is_checked.then(|| self.drop_reason()).flatten()? {
            DropReason::PlainHttp => warning::FROM_ANOTHER_MACHINE,
            // A page that gets tokens needs no cookie.
            DropReason::ThirdParty if !commit.has_token => warning::FROM_ANOTHER_SITE,
            _ => return None,
        };
        Some(Problem::COOKIE_DROPPED.with_detail(detail))
    }

    /// Returns the error page that a browser gets instead of a problem document, and describes it
    /// in the headers of the response. `problem` is the one in the response's extensions.
    /// [`finish`](Self::finish) calls this.
    #[must_use]
    pub fn page(&self, problem: Option<Problem>, headers: &mut HeaderMap) -> Option<String> {
        let (problem, head) = (problem?, &self.request.head);
        // htmx shows no error responses, and the page needs a new CSRF token. After a reload, the
        // user sees who is signed in.
        if head.has(Name::HxRequest) && problem == Problem::ANOTHER_USER {
            headers.insert(HX_REFRESH, HeaderValue::from_static("true"));
        }
        // The application may have replaced the document by its own.
        let is_document = headers.get(CONTENT_TYPE) == Some(&problem::JSON);
        if !head.shows_errors() || !is_document {
            return None;
        }
        let home = self.transport.home(head);
        let page = self.transport.error_page(problem, &home, None)?;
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
        self.write_with(|| sessions, commit, headers);
    }

    /// Asks for the sessions only if it needs them: a handle opens its session to return them.
    fn write_with<'s>(
        &self,
        sessions: impl FnOnce() -> &'s Sessions,
        commit: &Commit,
        headers: &mut HeaderMap,
    ) {
        // A handler can read the claims of an access token without using the session.
        let is_by_token = self.request.carrier == Carrier::AccessToken;
        let is_personal = commit.was_used || commit.may_be_used_later || is_by_token;
        let needs_token = commit.was_used || !matches!(commit.cookie, CookieAction::Keep);
        if needs_token && self.write_token(sessions(), commit, headers) {
            // A cache must never replay one client's token or cookie to another.
            caching::forbid(headers);
        } else if is_personal {
            // Only the store knows whether the body will find a signed-in user, and the head does
            // not wait for it.
            let is_unknown = (commit.may_be_used_later && !commit.was_used)
                && (self.presents_token()
                    || self.transport.adoptable(&self.request.head).count() > 0);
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
        if self.is_by_cookie() && self.transport.cookie.is_changed_by(headers) {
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
                match (self.request.carrier, &self.transport.header) {
                    (Carrier::AccessToken, _) => {}
                    (Carrier::Header, Some(header)) => header.write(&token, headers),
                    _ => {
                        if let Some(reason) = self.drop_reason() {
                            warning::of_dropped_cookie(reason);
                        }
                        let cookie = &self.transport.cookie;
                        if !cookie.is_secure()
                            && self.transport.is_served_over_https(&self.request.head)
                        {
                            warning::of_insecure_cookie();
                        }
                        for value in cookie.set(&token, *outlives_browser, *max_age, sessions.now())
                        {
                            headers.append(SET_COOKIE, value);
                        }
                        // The user has confirmed, so a redirect for another factor is no loop.
                        let head = &self.request.head;
                        if !head.method.is_safe() && cookie.has_marker(Marker::SentToSignIn, head) {
                            let removal = cookie.marker(Marker::SentToSignIn, Duration::ZERO);
                            headers.extend(removal.map(|removal| (SET_COOKIE, removal)));
                        }
                    }
                }
                true
            }
            // Another site must not be able to sign the visitor out.
            CookieAction::Remove if self.withholds_cookie() => false,
            CookieAction::Remove => {
                match (self.request.carrier, &self.transport.header) {
                    (Carrier::AccessToken, _) => {}
                    (Carrier::Header, Some(header)) => header.write("", headers),
                    _ => {
                        for value in self.transport.cookie.removals() {
                            headers.append(SET_COOKIE, value);
                        }
                    }
                }
                if self.transport.clear_site_data {
                    let what = HeaderValue::from_static(r#""cache", "storage""#);
                    headers.insert(CLEAR_SITE_DATA, what);
                }
                true
            }
            CookieAction::Keep => false,
        };
        let removes_former = commit.removes_former_cookie && !self.withholds_cookie();
        if removes_former {
            self.transport.remove_adoptable(headers);
        }
        let sticks = self.stick(sessions, commit, headers);
        sends_token || sets_marker || removes_former || sticks
    }

    /// Sets the marker cookie that makes the client bypass caches, for as long as a cached session
    /// on another server may be stale (read-your-writes).
    fn set_change_marker(
        &self,
        sessions: &Sessions,
        commit: &Commit,
        headers: &mut HeaderMap,
    ) -> bool {
        match (self.request.carrier, sessions.store().facts().copies) {
            (Carrier::Cookie, Some(age)) if commit.has_changed => {
                let time = age + Duration::from_secs(2);
                let bits = commit.revision.map_or(0, |revision| revision.to_u64());
                let hex = format!("{bits:016x}");
                let marker = self.transport.cookie.companion(Marker::Changed, &hex, time);
                headers.extend(marker.map(|marker| (SET_COOKIE, marker)));
                true
            }
            _ => false,
        }
    }

    /// Makes the load balancer send the client's next requests to the server that has its session.
    fn stick(&self, sessions: &Sessions, commit: &Commit, headers: &mut HeaderMap) -> bool {
        let (Carrier::Cookie, Some(sticky)) = (self.request.carrier, &self.transport.sticky) else {
            return false;
        };
        let cookie = &self.transport.cookie;
        let value = sticky.after(commit, &self.request.head, cookie, sessions.now());
        let sticks = value.is_some();
        headers.extend(value.map(|value| (SET_COOKIE, value)));
        sticks
    }

    fn is_by_cookie(&self) -> bool {
        self.request.carrier == Carrier::Cookie
    }

    /// Returns `true` if the request presents anything that may open a session.
    fn presents_token(&self) -> bool {
        let (head, cookie) = (&self.request.head, &self.transport.cookie);
        match (self.request.carrier, &self.transport.header) {
            (Carrier::AccessToken, _) => matches!(self.credential, Some(Ok(_))),
            (Carrier::Header, Some(header)) => header.read(head).any(|token| !token.is_empty()),
            _ => (cookie.names().iter()).any(|name| cookie::values(head, name).next().is_some()),
        }
    }

    /// Returns `true` if the browser may have a cookie that it did not send because of the
    /// request's origin.
    fn withholds_cookie(&self) -> bool {
        !self.presents_token() && self.transport.withholds_cookie(&self.request.head)
    }

    /// Returns the reason why the browser will drop a cookie. One that sends it has not dropped it.
    fn drop_reason(&self) -> Option<DropReason> {
        let may_drop = self.is_by_cookie() && !self.presents_token();
        may_drop.then(|| self.transport.cookie.drop_reason(&self.request.head))?
    }

    /// Returns the reason why the browser never sends its cookie here, so that writes are lost.
    fn discard_reason(&self) -> Option<DiscardReason> {
        if !self.is_by_cookie() || self.presents_token() {
            None
        } else if self.transport.is_outside_cookie(&self.request.head) {
            Some(DiscardReason::Path)
        } else {
            let is_guess = self.withholds_cookie() && !self.request.head.has(Name::SecFetchSite);
            is_guess.then_some(DiscardReason::Host)
        }
    }
}
