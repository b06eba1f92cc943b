//! The choice of a cookie's name and attributes.

use session_core::adapter::Commit;

use super::{InvalidCookie, PreviousCookie, SessionCookie};

/// The requests from other sites that carry the cookie (RFC 6265bis, 5.6.7).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SameSite {
    /// No requests from other sites.
    Strict,
    /// Top-level navigations with a safe method.
    #[default]
    Lax,
    /// All requests, the forms of other sites included, so only
    /// [CSRF protection](crate::SameOrigin) keeps those out. Requires `Secure`.
    None,
}

/// The time for which a browser keeps the cookie. The server enforces the session's limits in any
/// case.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CookieLifetime {
    /// Lets the session choose. If somebody is signed in, the browser keeps the cookie until it is
    /// closed, unless the sign-in [asked to be remembered](session_core::SignIn::remember). A
    /// visitor's cookie is kept until the session's deadline.
    #[default]
    AsAsked,
    /// Keeps the cookie until the session's deadline, but for at most 400 days, with `Max-Age`.
    UntilDeadline,
    /// Keeps the cookie as [`CookieLifetime::UntilDeadline`] does, and also sets `Expires`, for
    /// clients that do not support `Max-Age`.
    UntilDeadlineWithExpires,
    /// Keeps the cookie until the browser is closed, unless the browser restores its tabs. Neither
    /// attribute is set.
    BrowserSession,
    /// Keeps the cookie as [`CookieLifetime::BrowserSession`] does, unless the sign-in [asked to be
    /// remembered](session_core::SignIn::remember). A visitor who has consented to nothing then
    /// gets no persistent cookie.
    #[doc(alias = "consent", alias = "GDPR", alias = "ePrivacy")]
    BrowserSessionUnlessRemembered,
}

/// A cookie's name and attributes, checked by [`CookieOptions::build`].
///
/// The default is `__Host-id=…; Path=/; Secure; HttpOnly; SameSite=Lax`, as the OWASP Session
/// Management Cheat Sheet recommends.
///
/// ```
/// use session_http::{CookieOptions, InvalidCookie, SameSite};
///
/// let cookie = CookieOptions::new()
///     .with_name("__Secure-id")
///     .with_domain("example.com")
///     .with_same_site(SameSite::Strict)
///     .build()?;
/// assert_eq!(cookie.name(), "__Secure-id");
///
/// let refused = CookieOptions::new().with_secure(false).build();
/// assert_eq!(refused, Err(InvalidCookie::PrefixNeedsSecure("__Host-id".into())));
/// # Ok::<(), InvalidCookie>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CookieOptions {
    pub(super) name: String,
    pub(super) path: String,
    pub(super) domain: Option<String>,
    pub(super) secure: bool,
    pub(super) http_only: bool,
    pub(super) same_site: SameSite,
    pub(super) chosen_same_site: Chosen,
    pub(super) cross_site_writes: bool,
    pub(super) partitioned: bool,
    pub(super) lifetime: CookieLifetime,
    pub(super) rewritten_paths: bool,
    pub(super) former: Vec<PreviousCookie>,
}

/// The value that the application has set. Cookies that differ only in it are equal.
#[derive(Clone, Copy, Debug, Eq)]
pub(super) struct Chosen(pub(super) Option<SameSite>);

impl PartialEq for Chosen {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl SessionCookie {
    /// Returns this cookie with `same_site`, unless the application has chosen a value. For the
    /// bridge to tower-sessions, which has another default.
    #[doc(hidden)]
    #[must_use]
    pub fn with_default_same_site(&self, same_site: SameSite) -> Self {
        let options = self.options();
        if options.chosen_same_site.0.is_some() || options.partitioned {
            return self.clone();
        }

        options
            .clone()
            .with_same_site(same_site)
            .build()
            .unwrap_or_else(|_| self.clone())
    }
}

impl Default for CookieOptions {
    fn default() -> Self {
        Self {
            name: "__Host-id".into(),
            path: "/".into(),
            domain: None,
            secure: true,
            http_only: true,
            same_site: SameSite::Lax,
            chosen_same_site: Chosen(None),
            cross_site_writes: false,
            partitioned: false,
            lifetime: CookieLifetime::AsAsked,
            rewritten_paths: false,
            former: Vec::new(),
        }
    }
}

impl CookieOptions {
    /// Creates the options of the default cookie.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the name. A name that begins with `__Host-`, `__Secure-`, `__Http-` or `__Host-Http-`
    /// restricts the attributes.
    ///
    /// Browsers send the cookies of a host to all its ports. So if two applications run on one
    /// host, give each a name of its own, or signing in to one signs out of the other.
    #[must_use]
    pub fn with_name(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Sets the path below which the cookie is sent. A path does not isolate applications from each
    /// other: `/` is almost always right.
    ///
    /// A request for another path gets no session: its writes are discarded, and no cookie is set
    /// that would replace the one that the browser keeps for this path.
    ///
    /// That does not hold on a [`Site`](crate::Site) whose address has a path, which takes such a
    /// request for one whose path a proxy has stripped. If your router has routes outside the path,
    /// keep them outside the layer, or leave the path out of the site's address.
    #[must_use]
    pub fn with_path(mut self, path: impl Into<String>) -> Self {
        self.path = path.into();
        self
    }

    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// Sets whether every request counts as one for the cookie's [path](Self::with_path), because a
    /// proxy replaces the beginning of paths before requests arrive here. If it only removes it,
    /// [`Transport::with_base_path`](crate::Transport::with_base_path) is more exact.
    #[must_use]
    pub const fn with_rewritten_paths(mut self, rewritten_paths: bool) -> Self {
        self.rewritten_paths = rewritten_paths;
        self
    }

    /// Sends the cookie to this host and all hosts below it. Without a domain, the cookie is only
    /// sent to the very host that set it.
    #[must_use]
    pub fn with_domain(mut self, domain: impl Into<String>) -> Self {
        self.domain = Some(domain.into());
        self
    }

    /// Sets whether the cookie is only sent over TLS (and to localhost).
    #[must_use]
    pub const fn with_secure(mut self, secure: bool) -> Self {
        self.secure = secure;
        self
    }

    /// Sets whether the cookie is hidden from scripts in pages.
    #[must_use]
    pub const fn with_http_only(mut self, http_only: bool) -> Self {
        self.http_only = http_only;
        self
    }

    /// Sets the requests from other sites that carry the cookie.
    #[must_use]
    pub const fn with_same_site(mut self, same_site: SameSite) -> Self {
        self.same_site = same_site;
        self.chosen_same_site = Chosen(Some(same_site));
        self
    }

    /// Sets whether a request from another site, for which `SameSite` withholds the cookie, may
    /// begin a session: to store an OAuth state at the first visit, say. By default its writes are
    /// dropped.
    ///
    /// The new cookie replaces the withheld one. So any site can then sign your users out, by
    /// sending them to a page that writes.
    #[must_use]
    pub const fn with_cross_site_writes(mut self, cross_site_writes: bool) -> Self {
        self.cross_site_writes = cross_site_writes;
        self
    }

    /// Sets whether the browser keeps a separate cookie for each site in which the application is
    /// embedded (CHIPS). There it keeps only cookies with [`SameSite::None`], so this replaces
    /// [`SameSite::Lax`], the default, by that.
    #[must_use]
    pub const fn with_partitioned(mut self, partitioned: bool) -> Self {
        self.partitioned = partitioned;
        if partitioned && matches!(self.same_site, SameSite::Lax) {
            self.same_site = SameSite::None;
        }
        self
    }

    /// Sets the time for which a browser keeps the cookie.
    #[doc(alias = "with_expiry")]
    #[doc(alias = "with_max_age")]
    #[must_use]
    pub const fn with_lifetime(mut self, lifetime: CookieLifetime) -> Self {
        self.lifetime = lifetime;
        self
    }

    /// Returns `true` if only "remember me" may outlive the browser, and this session lacks it.
    pub(crate) fn lacks_consent(&self, commit: &Commit) -> bool {
        self.lifetime == CookieLifetime::BrowserSessionUnlessRemembered && !commit.is_remembered
    }

    /// Adds a form that the cookie had before. That form is still read, and a response that sets
    /// the new form removes it.
    #[must_use]
    pub fn with_former(mut self, former: PreviousCookie) -> Self {
        self.former.push(former);
        self
    }

    /// Builds the cookie. Checks that browsers will accept it, and that it gives the protection
    /// that its name promises.
    ///
    /// # Errors
    ///
    /// An [`InvalidCookie`] that says what is wrong.
    pub fn build(self) -> Result<SessionCookie, InvalidCookie> {
        SessionCookie::build(self)
    }
}
