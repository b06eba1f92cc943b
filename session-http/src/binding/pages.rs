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
/// The lifetime of the marker that tells a reload from the user's own request. It is not removed
/// sooner, because redirects after the reload belong to the link, too.
const RELOAD: Duration = Duration::from_secs(10);
/// The page that reloads itself. It needs the script if the address has a fragment, because the
/// header `Refresh` then only scrolls.
const RELOADING: &str = "<!doctype html><title>One moment</title><a href=\"\">Continue</a>\
                         <script>if (location.hash) location.reload()</script>";

/// Returns `true` if the browser lets the initiator of this request cause a proof.
fn is_own(head: &Head) -> bool {
    head.only(Name::SecFetchSite)
        .is_none_or(|site| site == b"same-origin" || site == b"none")
}

fn is_page(head: &Head) -> bool {
    head.method == Method::GET && head.sender() == Sender::Browser
}

/// Returns `true` for a navigation from another origin.
fn is_link(head: &Head) -> bool {
    is_page(head) && !is_own(head)
}

/// Returns the `session_identifier` of each proof that the browser has skipped, if it names one.
fn skipped(head: &Head) -> impl Iterator<Item = Option<&str>> {
    head.all(Name::SecureSessionSkipped)
        .flat_map(|list| str::from_utf8(list).unwrap_or_default().split(','))
        .map(|item| {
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
        let is_listed =
            !self.initiators.is_empty() && transport.verdict(request) == OriginVerdict::Allowed;
        let cookies = transport.cookie.bound_values(head);

        // A browser that still has an expired cookie, because its clock was set back, has not
        // tried to prove its key.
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
            // A placeholder: `finish` replaces it with the endpoint's response.
            return Err(Problem::NOT_BOUND);
        }

        // Check before the handler runs: a streamed page may first read its session when it is too
        // late for a reload.
        if is_link(head) && session.awaits_proof().await {
            return Err(Problem::UNPROVEN);
        }
        Ok(())
    }

    /// Completes the head of a response after the commit, or replaces it and returns its body.
    pub(crate) async fn finish(
        &self,
        exchange: &Exchange<'_>,
        session: &SessionHandle,
        commit: &Commit,
        response: &mut Parts,
    ) -> Option<String> {
        let transport = exchange.transport;
        let head = &exchange.request.head;
        let reloads = commit.is_unproven && reload_may_prove(transport, head);

        let replacement = if self.is_endpoint(transport, head) {
            Some(self.respond(transport, session.sessions(), head).await)
        } else {
            reloads.then(reloading)
        };
        let body = replacement.map(Response::into_parts).map(|(parts, body)| {
            *response = parts;
            body
        });

        // Removing the bound cookie makes the browser ask the endpoint for a new one, where it also
        // learns if the session has ended.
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

    /// Invites the browser to register a key.
    fn offer(&self, challenge: &str, transport: &Transport, head: &Head, headers: &mut HeaderMap) {
        static UNFIT: Once = Once::new();
        if !transport.cookie.can_be_bound() {
            UNFIT.call_once(|| {
                tracing::error!(
                    "sessions cannot be bound to devices: `with_binding` requires a cookie with \
                     neither `Domain` nor `Partitioned`"
                );
            });
            return;
        }

        let url = self.url(transport, head);
        let offer = format!(r#"(ES256 RS256);path="{url}";challenge="{challenge}""#);
        if let Ok(mut offer) = HeaderValue::try_from(offer) {
            offer.set_sensitive(true);
            headers.append(REGISTRATION, offer);
        }
    }
}

/// Returns `true` if a reload of the page may bring the proof that this request lacks. The reload
/// is not a link, and has the marker cookie, so it never causes another.
fn reload_may_prove(transport: &Transport, head: &Head) -> bool {
    if is_link(head) {
        return true;
    }

    is_page(head)
        && !transport.cookie.bound_values(head).is_empty()
        && !Binding::is_reload(transport, head)
}

fn reloading() -> Response<String> {
    let mut response = Response::new(RELOADING.to_owned());
    for (name, value) in [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CACHE_CONTROL, "no-store"),
        (HeaderName::from_static("refresh"), "0"),
    ] {
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    response
}
