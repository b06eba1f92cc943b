//! Notices a sign-in whose cookie does not come back.
//!
//! Some causes of a sign-in loop show in no request: a proxy that rewrites `Set-Cookie`, or a frame
//! over plain HTTP, where browsers send no fetch metadata. So the process remembers its latest
//! sign-in for a moment, and looks at the page that the same browser asks for next. This only
//! logs: no response depends on it.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use session_core::adapter::Commit;
use session_core::{Sessions, Timestamp};

use crate::exchange::Exchange;
use crate::request::head::Name;
use crate::warning;

/// The time in which the next page is expected. Its request may go to another server, and the
/// longer we wait for it, the likelier it is that another browser is taken for this one.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Shared by all layers, because actix-web may build one for each worker.
static LATEST: Mutex<Option<LatestSignIn>> = Mutex::new(None);

/// Mirrors `LATEST.is_some()`, so that ordinary requests take no lock.
static IS_WAITING: AtomicBool = AtomicBool::new(false);

/// Set once a `Secure` cookie has come back. The proxy is then in order, and over HTTPS a frame
/// shows in the request, so whoever loses such a cookie later has blocked it in their browser.
static SECURE_COOKIES_WORK: AtomicBool = AtomicBool::new(false);

/// A sign-in whose next page has not been requested yet.
#[derive(Clone, Copy)]
struct LatestSignIn {
    browser: u64,
    /// The hash of what the browser presented before: no cookie, or a dead one.
    old_cookie: u64,
    at: Timestamp,
}

impl Exchange<'_> {
    /// Waits for the cookie that `commit` sets, if that is a browser's sign-in. The request must
    /// have come without a live session, or it might only have renewed its cookie.
    pub(crate) fn expect_cookie(&self, sessions: &Sessions, commit: &Commit) {
        let head = &self.request.head;

        // A page that gets tokens needs no cookie.
        let is_sign_in = commit.is_signed_in && !commit.has_token;
        let is_from_own_page = head.is_browser()
            && head.has(Name::Origin)
            && !self.transport.same_origin.is_cross_site(head);
        let is_known_to_work =
            self.transport.cookie.is_secure() && SECURE_COOKIES_WORK.load(Ordering::Relaxed);
        // A cookie that is known to be dropped has a more precise warning.
        if !is_sign_in || !is_from_own_page || is_known_to_work || self.drop_reason().is_some() {
            return;
        }

        let sign_in = LatestSignIn {
            browser: self.browser_hash(),
            old_cookie: self.cookie_hash(),
            at: sessions.now(),
        };
        replace(&mut lock(), Some(sign_in));
    }

    /// Warns if this request is for the page after the latest sign-in, and lacks its cookie.
    pub(crate) fn check_for_cookie(&self, sessions: &Sessions) {
        if !IS_WAITING.load(Ordering::Relaxed) || !self.is_by_cookie() {
            return;
        }

        let browser = self.browser_hash();
        let now = sessions.now();
        let mut latest = lock();
        let Some(sign_in) = *latest else {
            return;
        };

        if now.since(sign_in.at) > TIMEOUT {
            replace(&mut latest, None);
            return;
        }
        if browser != sign_in.browser {
            return;
        }

        if self.presents_token() && self.cookie_hash() != sign_in.old_cookie {
            replace(&mut latest, None);
            SECURE_COOKIES_WORK.fetch_or(self.transport.cookie.is_secure(), Ordering::Relaxed);
        } else if self.must_have_cookie() {
            replace(&mut latest, None);
            drop(latest);
            let agent = self.request.head.only(Name::UserAgent);
            warning::of_missing_cookie(&self.transport.cookie, agent);
        }
    }

    /// Returns `true` for a page view within the cookie's path. A script's request, a prefetch or
    /// the second click on a form may have left the browser before the cookie arrived.
    fn must_have_cookie(&self) -> bool {
        let head = &self.request.head;
        head.method.is_safe()
            && head.is_for_page()
            && !head.is_prefetch()
            && !self.transport.is_outside_cookie(head)
    }

    /// Hashes what a sign-in and its next page have in common. A redirect keeps the `Referer` of
    /// its form, and changes `Sec-Fetch-Site` if it leaves the origin.
    fn browser_hash(&self) -> u64 {
        let head = &self.request.head;
        let mut hasher = DefaultHasher::new();

        match head.first(Name::XForwardedFor) {
            Some(address) => address.hash(&mut hasher),
            None => self.request.peer.hash(&mut hasher),
        }
        for name in [Name::UserAgent, Name::Referer, Name::SecFetchSite] {
            head.only(name).hash(&mut hasher);
        }
        head.host().hash(&mut hasher);
        self.transport.cookie.name().hash(&mut hasher);
        hasher.finish()
    }

    fn cookie_hash(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        for value in self.transport.cookie.family(&self.request.head).values() {
            value.hash(&mut hasher);
        }
        hasher.finish()
    }
}

fn lock() -> MutexGuard<'static, Option<LatestSignIn>> {
    LATEST.lock().unwrap_or_else(PoisonError::into_inner)
}

fn replace(latest: &mut Option<LatestSignIn>, sign_in: Option<LatestSignIn>) {
    IS_WAITING.store(sign_in.is_some(), Ordering::Relaxed);
    *latest = sign_in;
}
