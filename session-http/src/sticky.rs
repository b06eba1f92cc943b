//! The cookie by which a load balancer finds the server that has the client's session.

use http::HeaderValue;
use session_core::Timestamp;
use session_core::adapter::{Commit, CookieAction};

use crate::cookie::{InvalidCookie, SessionCookie, values};
use crate::request::head::Head;
use crate::syntax::is_made_of;

/// The longest label, and the longest name of the cookie.
const MAX: usize = 32;

/// The cookie by which a load balancer finds the server that has the client's session: `node=b`.
///
/// The server that has a session sets the cookie, with the attributes of the session's cookie. The
/// balancer only reads it. The label tells a client which server it uses, and grants nothing.
///
/// | the response | the request's `node` | `Set-Cookie` |
/// |---|---|---|
/// | sets the session's cookie | any | sets `node` too, with the same lifetime |
/// | removes the session's cookie | any | removes `node` too |
/// | used a session that this server found | this server's label, once | nothing |
/// | used a session that this server found | none, another, or several | sets `node`, for as long as the session can last |
/// | did not find the session | any | nothing: another server may have it |
/// | used no session, or the token came in a header | any | nothing |
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "affinity", alias = "sticky_sessions")]
pub struct Sticky {
    name: String,
    label: String,
}

impl Sticky {
    /// Creates the cookie `node` for the server that the balancer calls `label`: 1 to 32 letters,
    /// digits, `-` and `_`. Every client can read the label, so choose one that says nothing about
    /// your network, such as `b`.
    ///
    /// # Errors
    ///
    /// [`InvalidCookie::Label`].
    pub fn new(label: &str) -> Result<Self, InvalidCookie> {
        if label.len() > MAX || !is_made_of(label, b"-_") {
            return Err(InvalidCookie::Label(label.to_owned()));
        }

        Ok(Self {
            name: "node".to_owned(),
            label: label.to_owned(),
        })
    }

    /// Sets another name than `node`, for a second application on the same host: 1 to 32 letters,
    /// digits and `_`, because nginx cannot read a cookie with any other character in its name. It
    /// must not be the name of the session's cookie.
    ///
    /// # Errors
    ///
    /// [`InvalidCookie::Name`].
    pub fn with_name(mut self, name: &str) -> Result<Self, InvalidCookie> {
        if name.len() > MAX || !is_made_of(name, b"_") {
            return Err(InvalidCookie::Name(name.to_owned()));
        }

        self.name = name.to_owned();
        Ok(self)
    }

    /// Returns the `Set-Cookie` header that a response needs after this commit, if any.
    pub(crate) fn after(
        &self,
        commit: &Commit,
        head: &Head,
        cookie: &SessionCookie,
        now: Timestamp,
    ) -> Option<HeaderValue> {
        let set = |outlives_browser, longest| {
            cookie.header_for(&self.name, &self.label, outlives_browser, longest, now)
        };
        let names_this_server = values(head, &self.name).eq([self.label.as_bytes()]);

        match commit.cookie {
            CookieAction::Set {
                max_age,
                outlives_browser,
                ..
            } => set(outlives_browser, max_age),
            CookieAction::Remove => cookie.removal_for(&self.name),
            CookieAction::Keep if names_this_server => None,
            // It outlives the browser if it may: if it ended before the session's cookie, the
            // client would reach another server. `lasts` is `None` without a committed session.
            CookieAction::Keep => set(!cookie.options().lacks_consent(commit), commit.lasts?),
        }
    }
}
