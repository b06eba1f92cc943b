//! Warnings that explain why sessions do not last, or a setting has no effect: each once per
//! process.

use std::sync::Once;
use std::sync::atomic::{AtomicU32, Ordering};

use tracing::Level;
use tracing::level_filters::LevelFilter;

use crate::cookie::SessionCookie;
use crate::request::head::DropReason;
use crate::site::Site;

/// The hint for a developer who opened the application from another machine, such as a phone.
pub(crate) const FROM_ANOTHER_MACHINE: &str = "it is `Secure`, and the page came over plain HTTP \
    from another machine. While you develop, make the session layer with `for_site` and \
    `Site::allowing_http`, or open the page as `localhost`. In production, serve HTTPS";

/// The hint for somebody who has deployed an application with its development address.
pub(crate) const DEVELOPMENT_SITE: &str = "the site's address is for development, but the request \
    came for another host, or over HTTPS. Set SITE_URL to the public address, such as \
    https://example.com. For plain HTTP from another machine, use `Site::allowing_http`";

/// The hint for a developer whose page is on another site than the application.
pub(crate) const FROM_ANOTHER_SITE: &str = "a script or a frame on another site made the request. \
    Serve both from one site, such as `app.example.com` and `api.example.com`, or give the cookie \
    `with_same_site(SameSite::None)` and `with_partitioned(true)`";

/// The hint for a developer whose sign-in page requires a sign-in.
pub(crate) const PROTECTED_SIGN_IN: &str = "the sign-in page is behind `require_sign_in` itself. \
    In axum, add its route after that layer; in actix-web, register it before that scope";

/// Logs why a correct password may get 401.
pub(crate) fn of_protected_sign_in() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| tracing::warn!("if nobody can sign in, then {PROTECTED_SIGN_IN}"));
}

/// Logs why nobody stays signed in: each reason once per process.
pub(crate) fn of_dropped_cookie(reason: DropReason) {
    static PLAIN_HTTP: Once = Once::new();
    static SAFARI: Once = Once::new();
    static DOMAIN: Once = Once::new();
    static THIRD_PARTY: Once = Once::new();
    const SECURE: &str = "a browser will drop the session's cookie, because it is `Secure`: serve \
                          HTTPS, or use `for_site` with an http:// address while you develop";

    let (once, reason, message) = match reason {
        DropReason::PlainHttp => (&PLAIN_HTTP, "the page came over plain HTTP", SECURE),
        DropReason::Safari => (
            &SAFARI,
            "Safari requires HTTPS even on this machine",
            SECURE,
        ),
        DropReason::ThirdParty => (
            &THIRD_PARTY,
            FROM_ANOTHER_SITE,
            "a browser will drop the session's cookie, because it is a third-party cookie",
        ),
        DropReason::Domain => (
            &DOMAIN,
            "its domain does not cover the requested host, unless a proxy replaced that, or is a \
             public suffix such as `co.uk`",
            "a browser will drop the session's cookie: leave out `CookieOptions::with_domain`, \
             or name a domain of your own that the host is in",
        ),
    };

    once.call_once(|| {
        tracing::warn!(reason, "{message}");
        // A developer's first program often has no log, and nothing else would show the cause.
        if cfg!(debug_assertions) && LevelFilter::current() == LevelFilter::OFF {
            eprintln!("{message} ({reason})");
        }
    });
}

/// The reason why a session's writes are discarded unexpectedly.
#[derive(Clone, Copy, Debug)]
pub(crate) enum DiscardReason {
    /// Browsers do not send the cookie with requests for this path.
    Path,
    /// `Origin` names another host than was requested.
    Host,
}

/// Logs why a session's writes were discarded: each reason once per process.
pub(crate) fn of_discarded_writes(cookie: &SessionCookie, reason: DiscardReason) {
    static PATH: Once = Once::new();
    static HOST: Once = Once::new();

    let (once, reason) = match reason {
        DiscardReason::Path => (
            &PATH,
            "the request is outside the cookie's path: if a proxy removes the beginning of \
             paths, name it with `with_base_path`",
        ),
        DiscardReason::Host => (
            &HOST,
            "the request's `Origin` names another host than was requested: if a proxy replaced \
             `Host`, make it pass that on, or use `SameOrigin::with_forwarded`",
        ),
    };

    let path = cookie.options().path();
    once.call_once(|| {
        tracing::warn!(
            cookie = cookie.name(),
            path,
            "the writes to a session were discarded, because {reason}"
        );
    });
}

/// Logs, once per process, that two applications may sign out each other's users. Browsers send the
/// cookies of a host to all its ports (RFC 6265, 8.5). One unknown cookie is usually from before a
/// restart, so a second one is waited for.
pub(crate) fn of_shared_cookie(cookie: &SessionCookie) {
    static REPLACED: AtomicU32 = AtomicU32::new(0);
    // `fetch_add` returns the earlier count, so this is the second cookie.
    if REPLACED.fetch_add(1, Ordering::Relaxed) == 1 {
        tracing::warn!(
            cookie = cookie.name(),
            "cookies that this application did not issue, or that have expired, keep coming and \
             are replaced: if another application runs on this host at another port, signing in \
             to one signs out of the other. Give each a cookie of its own with \
             `CookieOptions::with_name`"
        );
    }
}

/// Logs, once per process, why a check that the application has not asked for refuses a request.
pub(crate) fn of_implied_csrf_check() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "`SameSite=None` has turned on the CSRF check, which refused a request. If that was \
             one of yours, name its origin with `SameOrigin::with_origins`; only if the \
             application has a check of its own, set `with_check_on_all_routes(false)`"
        );
    });
}

pub(crate) fn of_overruled_csrf() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "some CSRF settings of an inner session layer have no effect: it can only turn the \
             check on for its routes. Give the `SameOrigin` to the outermost layer, and open a \
             route there with `SameOrigin::with_exemption`"
        );
    });
}

pub(crate) fn of_inner_cors() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "CORS headers are set inside the session middleware, so scripts on other origins \
             cannot read its refusals. Put CORS around it: by a later `Router::layer` in axum, or \
             a later `wrap` in actix-web"
        );
    });
}

/// Says that the cookie is not `Secure`. Behind some proxies, no request shows that this matters.
pub(crate) fn of_development_site(site: &Site) {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let message = format!(
            "sessions are set up for development at {}, so their cookie is not `Secure`: in \
             production, set SITE_URL to the site's https:// address",
            site.url("/")
        );

        if !cfg!(debug_assertions) && tracing::enabled!(Level::WARN) {
            tracing::warn!("{message}");
        } else if tracing::enabled!(Level::INFO) {
            tracing::info!("{message}");
        } else {
            eprintln!("{message}");
        }
    });
}

pub(crate) fn of_deployed_development_site(site: &Site) {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::error!(site = site.origin(), "requests get 500: {DEVELOPMENT_SITE}");
    });
}

pub(crate) fn of_insecure_cookie() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "the site is served over HTTPS, but its session cookie is not `Secure`, so browsers \
             also send it unencrypted: make the layer with `for_site` and the https:// address, \
             without `for_plain_http` or `with_secure(false)`"
        );
    });
}

pub(crate) fn of_another_cookie_key() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "a cookie was refused because it does not fit this server's cookie key. If users are \
             being signed out, give all servers the same key (`token_format`), and change it in \
             three steps: `OLD,NEW`, `NEW,OLD` and, once all older sessions have ended, `NEW`. \
             OLD is `plain` if there was no key"
        );
    });
}

pub(crate) fn of_unknown_proxy() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            "requests come through a proxy, so the log lacks the clients' addresses: tell the \
             session layer the number of proxies with `with_proxies`"
        );
    });
}

/// `is_mistake` reads headers, so it is no longer called once the warning is out.
pub(crate) fn of_missing_forwarded_for(proxies: usize, is_mistake: impl FnOnce() -> bool) {
    static ONCE: Once = Once::new();
    if ONCE.is_completed() || !is_mistake() {
        return;
    }

    ONCE.call_once(|| {
        tracing::warn!(
            proxies,
            "a browser's request has fewer addresses in `X-Forwarded-For` than `with_proxies` \
             expects, so clients can forge theirs: correct the number, or make each proxy add to \
             the header. In nginx: `proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for`"
        );
    });
}

pub(crate) fn of_replaced_host(host: &str) {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::warn!(
            host,
            "a front end was sent to sign in at an internal host, probably because a proxy \
             replaced `Host`: make the layer with `for_site`, or let the proxy pass `Host` on"
        );
    });
}
