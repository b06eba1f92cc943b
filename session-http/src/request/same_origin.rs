//! The settings of CSRF protection. `origin.rs` has the check.

use std::sync::Arc;

use crate::request::origin_syntax::{is_pattern, normal};
use crate::settings::Function;
use crate::site::Site;

/// The error for a text that is not an origin.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid origin {0:?}: expected an origin such as https://example.com or \
    https://*.example.com"
)]
pub struct InvalidOrigin(String);

/// Shows the message, because `main` prints its error with `Debug`.
impl std::fmt::Debug for InvalidOrigin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        std::fmt::Display::fmt(self, f)
    }
}

/// The application's own decision on an origin, or on a path.
pub(super) type Predicate = dyn Fn(&str) -> bool + Send + Sync;

/// The policy for unsafe requests that have neither `Sec-Fetch-Site` nor `Origin`: those of mobile
/// apps, webhooks and `curl`, but also those of obsolete browsers.
///
/// The variants go from the strictest to the laxest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ApiClients {
    /// They need the session's CSRF token.
    NeedCsrfToken,
    /// They need it unless their `Content-Type` is `application/json`, which a page of another site
    /// cannot send without a CORS preflight (Fetch, "CORS-safelisted request-header"). Use this
    /// only if the application grants preflights to no other origins.
    JsonOnly,
    /// They pass, and can sign in.
    #[default]
    Allowed,
}

/// CSRF protection, which tells the application's own requests from those of other sites. It uses
/// `Sec-Fetch-Site`, else `Origin` (OWASP Cross-Site Request Forgery Prevention, "Fetch Metadata").
///
/// Every layer has [`SameOrigin::for_browsers`] by default. You need this type only to add origins
/// or exemptions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "CSRF", alias = "XSRF", alias = "CsrfProtection")]
pub struct SameOrigin {
    is_left_to_handlers: bool,
    pub(super) api_clients: ApiClients,
    /// In their normal form. After `://`, `*.` stands for all hosts below a domain.
    pub(super) origins: Vec<String>,
    pub(super) predicate: Option<Function<Predicate>>,
    pub(super) behind_proxy: bool,
    pub(super) exemptions: Vec<Function<Predicate>>,
    /// The site of the layer that has these settings. `None` if they are used on their own.
    pub(super) site: Option<Site>,
}

impl SameOrigin {
    /// Creates CSRF protection for all routes, without tokens. If a browser sends a request with an
    /// unsafe method, or opens a WebSocket, from another origin, it gets 403 before any handler
    /// runs. Mobile apps, webhooks and `curl` pass, and can sign in: they send neither
    /// `Sec-Fetch-Site` nor `Origin`.
    #[must_use]
    #[doc(alias = "CrossOriginProtection", alias = "CsrfLayer")]
    pub fn for_browsers() -> Self {
        Self::default()
    }

    /// Creates the default protection, which is [`for_browsers`](Self::for_browsers).
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets what a request with neither `Sec-Fetch-Site` nor `Origin` needs in order to pass. By
    /// default it needs nothing.
    ///
    /// ```
    /// use session_http::{ApiClients, SameOrigin};
    ///
    /// let csrf = SameOrigin::new().with_api_clients(ApiClients::NeedCsrfToken);
    /// ```
    #[must_use]
    pub const fn with_api_clients(mut self, policy: ApiClients) -> Self {
        self.api_clients = policy;
        self
    }

    /// Turns the check before the handler off for every route. Sign-ins still make it themselves.
    /// Each other handler that changes anything, or opens a WebSocket, must first call
    /// `require_same_origin`.
    #[must_use]
    #[doc(alias = "csrf_protection")]
    pub const fn without_check_on_all_routes(mut self) -> Self {
        self.is_left_to_handlers = true;
        self
    }

    /// Lets requests from any origin reach the paths for which `is_exempt` returns `true`, such as
    /// the callback to which a provider's page posts. Their handlers must authenticate the request
    /// themselves, and a sign-in there still needs
    /// [`from_any_origin`](session_core::SignIn::from_any_origin).
    ///
    /// `is_exempt` is given the whole path as this server received it: not decoded, and without the
    /// query. It must not block. Each call adds an exemption.
    ///
    /// ```
    /// use session_http::SameOrigin;
    ///
    /// let csrf = SameOrigin::for_browsers().with_exemption(|path| path == "/payment/return");
    /// ```
    #[must_use]
    #[doc(alias = "csrf_exempt", alias = "bypass")]
    pub fn with_exemption(
        mut self,
        is_exempt: impl Fn(&str) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.exemptions.push(Function(Arc::new(is_exempt)));
        self
    }

    /// Adds origins of the application beside the requested host, such as
    /// `https://app.example.com`. A request from one of these may come from another site.
    ///
    /// `https://*.example.com` names all hosts below `example.com`, but not that host itself. Name
    /// a domain only if nobody else can have a page below it.
    ///
    /// # Errors
    ///
    /// If a text is not an origin: a scheme and a host, perhaps a port, nothing else; or if it has
    /// a `*` elsewhere.
    pub fn with_origins<T: Into<String>>(
        mut self,
        origins: impl IntoIterator<Item = T>,
    ) -> Result<Self, InvalidOrigin> {
        for origin in origins {
            let origin = origin.into();
            match normal(origin.as_bytes()) {
                Some(normal) if is_pattern(&normal) => self.origins.push(normal),
                _ => return Err(InvalidOrigin(origin)),
            }
        }
        Ok(self)
    }

    /// Adds the origins for which `is_own` returns `true`, for hosts of yours that are not known
    /// beforehand. It is given an origin as browsers write it, such as `https://shop.example.org`,
    /// and is called for each request from another origin, so it must not block.
    ///
    /// Their pages can act as any user who opens them. So accept no tenant's origin, and accept
    /// previews only on a staging server.
    ///
    /// ```
    /// use session_http::SameOrigin;
    ///
    /// let csrf = SameOrigin::for_browsers().with_origin_predicate(|origin| {
    ///     origin.starts_with("https://preview-") && origin.ends_with(".example.com")
    /// });
    /// ```
    #[must_use]
    pub fn with_origin_predicate(
        mut self,
        is_own: impl Fn(&str) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.predicate = Some(Function(Arc::new(is_own)));
        self
    }

    /// Sets whether the application is behind a proxy that sets `X-Forwarded-Host` and
    /// `X-Forwarded-Proto`, and removes those that a client sends. Only then are these headers
    /// trusted. So is `X-Forwarded-Prefix`, in which a proxy names the beginning of a path that it
    /// removed: it counts instead of
    /// [`Transport::with_base_path`](crate::Transport::with_base_path).
    #[must_use]
    pub const fn with_forwarded(mut self, behind_proxy: bool) -> Self {
        self.behind_proxy = behind_proxy;
        self
    }

    pub(crate) fn on_site(self, site: &Site) -> Self {
        Self {
            site: Some(site.clone()),
            ..self
        }
    }

    /// Returns `true` if unsafe requests are checked before their handlers.
    pub(crate) const fn checks_all_routes(&self) -> bool {
        !self.is_left_to_handlers
    }

    /// Returns `true` if the application has turned the check off for a route that `other` checks.
    pub(crate) fn exempts_more(&self, other: &Self) -> bool {
        self.is_left_to_handlers
            || self
                .exemptions
                .iter()
                .any(|exemption| !other.exemptions.contains(exemption))
    }

    /// Returns `true` if these settings may allow a request that `other` does not.
    ///
    /// With `exempts_more`, this finds settings of a nested layer that the outer one overrules.
    pub(crate) fn trusts_more(&self, other: &Self) -> bool {
        self.origins
            .iter()
            .any(|origin| !other.origins.contains(origin))
            || (self.predicate.is_some() && self.predicate != other.predicate)
            || (self.behind_proxy && !other.behind_proxy)
            || self.api_clients > other.api_clients
    }
}
