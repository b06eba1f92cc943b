//! Error pages: problems as HTML, for browsers.

use std::fmt::Write as _;

use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderValue};

use crate::response::problem::Problem;
use crate::transport::Transport;

/// The error page that a browser gets where an API client gets a problem document.
///
/// [`to_html`](Self::to_html) is the page that is shown if the application
/// [brings none of its own](Transport::with_error_page).
#[derive(Clone, Copy, Debug)]
pub struct ErrorPage<'a> {
    problem: Problem,
    sign_in: Option<&'a str>,
    home: &'a str,
    /// `true` if the response removes the cookie, so that a reload cannot repeat the sign-out.
    is_signed_out: bool,
}

/// The look of the page: the system's own font and colours, light or dark.
const STYLE: &str = "body{margin:0;min-height:100vh;display:grid;place-items:center;font:1.06rem/1.6 system-ui,sans-serif}\
main{box-sizing:border-box;width:100%;max-width:36rem;padding:2rem 1.5rem}\
h1{margin:0 0 .75rem;font-size:1.75rem;line-height:1.2;text-wrap:balance}p{margin:0 0 1.5rem}\
a{display:inline-block;padding:.6rem 1.2rem;border-radius:.5rem;background:LinkText;color:Canvas;font-weight:600;text-decoration:none}\
a:focus-visible{outline:3px solid LinkText;outline-offset:3px}\
aside{padding:1rem 0;border-top:1px solid GrayText;font-size:.9rem;overflow-wrap:anywhere}";

impl ErrorPage<'_> {
    /// The problem. Its [`title`](Problem::title) is for API clients.
    #[must_use]
    pub const fn problem(&self) -> Problem {
        self.problem
    }

    /// The heading: what has happened.
    #[must_use]
    pub fn title(&self) -> &'static str {
        self.words().0
    }

    /// The advice on what to do next.
    #[must_use]
    pub fn text(&self) -> &'static str {
        self.words().1
    }

    /// The address of the sign-in page, with the return URL, if the user has to go there.
    #[must_use]
    pub const fn sign_in(&self) -> Option<&str> {
        self.sign_in
    }

    /// Returns the title and the text.
    fn words(&self) -> (&'static str, &'static str) {
        match self.problem.name() {
            "not-signed-in" => (
                "Please sign in",
                "You need to be signed in to see this page. Sign in, then open it again.",
            ),
            "sign-in-again" if self.problem.factor().is_some() => (
                "Please confirm that it is you",
                "To protect your account, this page needs one more verification before you continue.",
            ),
            "sign-in-expired" => (
                "That took too long",
                "Your sign-in has expired. Please begin again.",
            ),
            "already-signed-in" => ("You are signed in", "There is nothing more to enter."),
            "too-many-attempts" => (
                "Too many attempts",
                "The code was wrong too often. Please sign in again.",
            ),
            "forbidden" => (
                "You cannot open this page",
                "Your account does not have the permission for it.",
            ),
            "unknown-user" => (
                "This account is not available",
                "It is banned or deleted, so nothing was changed. You can continue as yourself.",
            ),
            "sign-in-again" => (
                "Please sign in again",
                "You signed in a while ago. To protect your account, sign in again before you continue.",
            ),
            "revoked" => (
                "You could not be signed in",
                "Your account is blocked or has just changed, or the sign-in took too long. If another try fails, contact us.",
            ),
            "invalid-link" | "invalid-code" => (
                "This link no longer works",
                "It has expired, or was already used. Please ask for a new one.",
            ),
            "another-user" => (
                "Somebody else has signed in",
                "This page was opened by another user, so nothing was changed. Reload the page to continue.",
            ),
            "acting" => (
                "Only the user can do this",
                "You are impersonating this user. Return to your own account, or ask the user to do it.",
            ),
            "cross-origin" => (
                "This did not come from our pages",
                "To protect your account, nothing was changed. Open the page again from our site, and try once more.",
            ),
            "ended" | "superseded" | "conflict" => (
                "This was not saved",
                "You signed in or out in the meantime, or made another change. Reload the page, and try again.",
            ),
            "limit-reached" => (
                "You are signed in on too many devices",
                "Sign out on one of them, then sign in here.",
            ),
            "name" => (
                "Something is missing",
                "A field is empty or too long. Go back, and check what you entered.",
            ),
            "too-large" => (
                "This is too large to save",
                "Go back, remove something, and try again.",
            ),
            "not-bound" => (
                "This needs a protected device",
                "Sign in again, with a browser that can bind your session to this device.",
            ),
            "unavailable" | "full" if self.is_signed_out => (
                "You are signed out in this browser",
                "Our server has a problem, so your session may not have ended there yet. If somebody else may have used your account, sign in later and sign out everywhere.",
            ),
            "unavailable" | "full" | "unproven" | "not-refreshed" => (
                "We will be right back",
                "This page is not available at the moment. Please try again in a few seconds.",
            ),
            "no-cookie" | "cookie-dropped" => (
                "You could not be signed in",
                "Your browser cannot stay signed in at this address.",
            ),
            _ => (
                "Something went wrong",
                "The fault is ours, not yours. Please try again later.",
            ),
        }
    }

    /// Returns the page that is shown by default. It has no script, and is readable without its
    /// style, which a `Content-Security-Policy` may forbid.
    #[must_use]
    pub fn to_html(&self) -> String {
        let (title, text) = self.words();
        let (address, label) = match self.sign_in {
            Some(address) => (address, "Sign in"),
            None => (self.home, "Go to the start page"),
        };

        let mut html = format!(
            "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>{title}</title>\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\
             <meta name=\"color-scheme\" content=\"light dark\"><style>{STYLE}</style></head>\n\
             <body><main><h1>{title}</h1><p>{text}</p><p><a href=\"{}\">{label}</a></p>",
            escaped(address)
        );

        if let Some(hint) = self.problem.hint() {
            // Writing to a `String` cannot fail.
            let _ = write!(
                html,
                "<aside><strong>For developers:</strong> {}: {}.</aside>",
                self.problem.title(),
                escaped(hint)
            );
        }

        html.push_str("</main></body></html>\n");
        html
    }
}

/// Escapes a text for HTML.
fn escaped(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}

impl Transport {
    /// Returns the page for a problem, unless the application wants the document to stay.
    /// `headers` are those of the response.
    pub(crate) fn error_page(
        &self,
        problem: Problem,
        home: &str,
        sign_in: Option<&str>,
        headers: &HeaderMap,
    ) -> Option<String> {
        let page = ErrorPage {
            problem,
            sign_in,
            home,
            is_signed_out: self.cookie.is_removed_by(headers),
        };
        match &self.error_page {
            Some(own) => own.0(&page),
            None => Some(page.to_html()),
        }
    }
}

/// Turns the headers of a problem document into those of a page.
pub(crate) fn describe(headers: &mut HeaderMap) {
    headers.remove(CONTENT_LENGTH);
    headers.remove(CONTENT_ENCODING);
    let html = HeaderValue::from_static("text/html; charset=utf-8");
    headers.insert(CONTENT_TYPE, html);
}
