//! The part of the binding in ordinary requests and responses.
//!
//! A browser proves its key before it sends a request of the application's own pages, but not for a
//! link from another site. Such a link gets a page that reloads itself, which is a request of our
//! own.

use std::sync::Once;
use std::time::Duration;

use http::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, SET_COOKIE};
use http::response::Parts;
use http::{Method, Response};
use session_core::SessionHandle;
use session_core::adapter::{Commit, CookieAction, Presented, WithoutProof};

use super::Binding;
use crate::cookie::Marker;
use crate::exchange::Exchange;
use crate::request::head::{Head, Name};
use crate::request::open::{Carrier, Request};
use crate::request::sender::Sender;
use crate::request::verdict::OriginVerdict;
use crate::response::caching;
use crate::response::problem::Problem;
use crate::transport::Transport;

const REGISTRATION: HeaderName = HeaderName::from_static("secure-session-registration");
/// The life of the marker that tells a reload from the user's own request. It is not removed
/// sooner, because redirects after the reload belong to the link, too.
const RELOAD: Duration = Duration::from_secs(10);
/// If the address has a fragment, the header `Refresh` only scrolls.
const RELOADING: &str = "<!doctype html><title>One moment</title><a href=\"\">Continue</a>\
                         <script>if (location.hash) location.reload()</script>";

/// Returns `true` if the browser lets the initiator of this request cause a proof.
fn is_own(head: &Head) -> bool {
    (head.only(Name::SecFetchSite)).is_none_or(|site| site == b"same-origin" || site == b"none")
}

fn is_page(head: &Head) -> bool {
    head.method == Method::GET && head.sender() == Sender::Browser
}

fn is_link(head: &Head) -> bool {
    is_page(head) && !is_own(head)
}

/// Returns the `session_identifier` of each proof that the browser has skipped, if it names one.
fn skipped(head: &Head) -> impl Iterator<Item = Option<&str>> {
    let lists = head.all(Name::SecureSessionSkipped);
    let items = lists.flat_map(|list| str::from_utf8(list).unwrap_or_default().split(','));
    items.map(|item| {
        let (_, rest) = item.split_once("session_identifier=\"")?;
        rest.split('"').next()
    })
}

impl Binding {
    /// Returns `true` if a request may be our own reload, of a link that another site has made.
    pub(crate) fn is_reload(transport: &Transport, head: &Head) -> bool {
        is_page(head) && transport.cookie.has_marker(Marker::Reloading, head)
    }

    /// Adds the bound cookie to what a request presents. A token in a header has none, so a stolen
    /// cookie does not work there either.
    pub(crate) fn present(
        &self,
        presented: Presented,
        transport: &Transport,
        request: &Request,
    ) -> Presented {
        let head = &request.head;
        let is_listed = !self.initiators.is_empty() && request.verdict == OriginVerdict::Allowed;
        let cookies = transport.cookie.bound_values(head);
        // A browser that still has an expired cookie, because its clock was set back, has not
        // tried.
        let has_tried = (is_own(head) || is_listed) && cookies.is_empty();
        let without_proof = if is_link(head) || skipped(head).any(|id| id.is_none()) {
            WithoutProof::Retry
        } else if has_tried {
            WithoutProof::Anonymous
        } else {
            WithoutProof::Transient
        };
        presented
            .with_bound_cookies(cookies.iter().map(Vec::as_slice), without_proof)
            .with_skipped_proofs(skipped(head).filter_map(|id| id?.parse().ok()))
    }

    /// Keeps a request from the handler if [`finish`](Self::finish) is going to answer it.
    pub(crate) async fn guard(
        &self,
        transport: &Transport,
        head: &Head,
        session: &SessionHandle,
    ) -> Result<(), Problem> {
        if self.is_endpoint(transport, head) {
            return Err(Problem::NOT_BOUND);
        }
        // Now, because a streamed page may first read its session when it is too late for a reload.
        match is_link(head) && session.awaits_proof().await {
            true => Err(Problem::UNPROVEN),
            false => Ok(()),
        }
    }

    /// Completes the head of a response after the commit, or replaces it and returns its body.
    pub(crate) async fn finish(
        &self,
        exchange: &Exchange<'_>,
        session: &SessionHandle,
        commit: &Commit,
        response: &mut Parts,
    ) -> Option<String> {
        let (transport, head) = (exchange.transport, &exchange.request.head);
        let is_reload = Self::is_reload(transport, head);
        let has_bound = || !transport.cookie.bound_values(head).is_empty();
        // The reload is no link, and has the marker, so this cannot loop.
        let may_heal = || is_link(head) || (is_page(head) && has_bound() && !is_reload);
        let reloads = commit.is_unproven && may_heal();
        let replacement = match self.is_endpoint(transport, head) {
            true => Some(self.respond(transport, session.sessions(), head).await),
            false => reloads.then(reloading),
        };
        let body = replacement.map(Response::into_parts).map(|(parts, body)| {
            *response = parts;
            body
        });

        // Without its bound cookie, the browser comes for a new one, or learns that it is over.
        let is_useless = commit.is_unproven || matches!(commit.cookie, CookieAction::Remove);
        let mut cookies = Vec::new();
        if is_useless {
            cookies.extend(transport.cookie.bound_removals(head));
        }
        if reloads {
            cookies.extend(transport.cookie.marker(Marker::Reloading, RELOAD));
        }
        for cookie in cookies {
            response.headers.append(SET_COOKIE, cookie);
            caching::forbid(&mut response.headers);
        }
        if let (Some(challenge), Carrier::Cookie) =
            (&commit.binding_challenge, exchange.request.carrier)
        {
            self.offer(challenge, transport, head, &mut response.headers);
        }
        body
    }

    fn offer(&self, challenge: &str, transport: &Transport, head: &Head, headers: &mut HeaderMap) {
        static UNFIT: Once = Once::new();
        if !transport.cookie.can_be_bound() {
            return UNFIT.call_once(|| {
                tracing::error!(
                    "no session is bound to its device: `with_binding` needs a cookie without \
                     `Domain` and without `Partitioned`"
                );
            });
        }
        let url = self.url(transport, head);
        let offer = format!(r#"(ES256 RS256);path="{url}";challenge="{challenge}""#);
        if let Ok(mut offer) = HeaderValue::try_from(offer) {
            offer.set_sensitive(true);
            headers.append(REGISTRATION, offer);
        }
    }
}

fn reloading() -> Response<String> {
    let mut response = Response::new(RELOADING.to_owned());
    for (name, value) in [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CACHE_CONTROL, "no-store"),
        (HeaderName::from_static("refresh"), "0"),
    ] {
        (response.headers_mut()).insert(name, HeaderValue::from_static(value));
    }
    response
}
