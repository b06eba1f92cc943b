//! The redirect to the sign-in page, and the way back.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use http::header::{HeaderName, HeaderValue, LOCATION, SET_COOKIE};
use http::{Response, StatusCode};

use crate::cookie::Mark;
use crate::request::base_path;
use crate::request::head::{HX_BOOSTED, Head, KnownHeader, RequestHead};
use crate::response::error_page;
use crate::response::problem::Problem;
use crate::transport::Transport;

static HX_CURRENT_URL: KnownHeader = KnownHeader::new("hx-current-url");
static REFERER: KnownHeader = KnownHeader::new("referer");
const HX_REDIRECT: HeaderName = HeaderName::from_static("hx-redirect");

/// Somebody who comes back this soon, still without a new sign-in, was sent back by the sign-in
/// page.
const CIRCLE: Duration = Duration::from_secs(15);

/// The page on which people sign in. A browser that requests a page for members is redirected there
/// if nobody is signed in.
///
/// ```
/// use http::Request;
/// use session_http::{RequestHead, SignInPage, return_path};
///
/// let page = SignInPage::new("/sign-in");
/// let request = Request::get("/orders?page=2").header("accept", "text/html").body(())?;
/// let response = page.refuse(RequestHead::from(&request), "/orders?page=2");
/// assert_eq!(response.headers()["location"], "/sign-in?return_to=%2Forders%3Fpage%3D2");
///
/// assert_eq!(return_path("/orders?page=2"), "/orders?page=2");
/// assert_eq!(return_path("https://evil.example/"), "/");
/// # Ok::<(), http::Error>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignInPage(String);

impl SignInPage {
    /// Creates the sign-in page at `path`.
    #[must_use]
    pub fn new(path: impl Into<String>) -> Self {
        Self(path.into())
    }

    /// Returns the response to a request for a page for members if nobody is signed in: a browser
    /// is redirected to the sign-in page, with the way back in the parameter `return_to`, and a
    /// program gets 401.
    ///
    /// `target` is the path and query that the browser requested, before a router removed a part of
    /// them.
    #[must_use]
    pub fn refuse(&self, head: RequestHead<'_>, target: &str) -> Response<String> {
        let way = self.way(&Arc::default(), head, target);
        way.refuse(Problem::NOT_SIGNED_IN)
    }

    /// Returns the way from a request to the sign-in page and back, for an application with the
    /// settings `transport`. `target` is as for [`Self::refuse`].
    #[must_use]
    pub fn way(
        &self,
        transport: &Arc<Transport>,
        head: RequestHead<'_>,
        target: &str,
    ) -> WayToSignIn {
        let head = Head::from(head);
        let base_path = transport.base_path(head);
        let back = way_back(transport, &base_path, head, target);
        let client = if head.is_by_htmx() {
            Client::Htmx
        } else if head.is_navigation() {
            Client::Browser
        } else if back.is_some() {
            Client::Script
        } else {
            Client::Program
        };
        let mut address = base_path::of_page(&base_path, &self.0).into_owned();
        if let Some(back) = back {
            add(&mut address, "return_to", &back);
        }
        WayToSignIn {
            client,
            address,
            was_sent: transport.cookie.is_marked(Mark::SentToSignIn, head.headers),
            base_path: base_path.into_owned(),
            transport: Arc::clone(transport),
        }
    }
}

/// Adds a parameter to an address.
fn add(address: &mut String, name: &str, value: &str) {
    address.push(if address.contains('?') { '&' } else { '?' });
    address.push_str(name);
    address.push('=');
    for byte in value.bytes() {
        if byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b'~') {
            address.push(char::from(byte));
        } else {
            // Writing to a `String` cannot fail.
            let _ = write!(address, "%{byte:02X}");
        }
    }
}

/// Returns the page to come back to: the requested one, or the one that the user was on, if the
/// request was a form, which no redirect can repeat, or if it was for a part of a page.
fn way_back<'a>(
    transport: &Transport,
    base_path: &str,
    head: Head<'a>,
    target: &'a str,
) -> Option<Cow<'a, str>> {
    let is_for_page = head.is_for_page() && (!head.is_by_htmx() || head.has(&HX_BOOSTED));
    if is_for_page && head.method.is_safe() {
        return Some(base_path::in_browser(base_path, target));
    }
    let page = head.text(&HX_CURRENT_URL).or_else(|| head.text(&REFERER))?;
    let (scheme, rest) = page.split_once("://")?;
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let path = path.split('#').next().filter(|path| !path.is_empty());
    transport
        .same_origin
        .is_of_requested_host(head, scheme, authority)
        .then(|| Cow::Borrowed(path.unwrap_or("/")))
}

/// The way from one request to the sign-in page and back.
#[derive(Clone, Debug)]
pub struct WayToSignIn {
    client: Client,
    /// The address of the sign-in page, with the way back.
    address: String,
    /// `true` if the client was sent to sign in again a moment ago.
    was_sent: bool,
    base_path: String,
    transport: Arc<Transport>,
}

/// The client that has to find the way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Client {
    /// A browser that goes to a page: it is redirected.
    Browser,
    /// htmx goes to the address that it finds in `HX-Redirect`. The redirect itself would be
    /// followed by the browser, and the sign-in page would become a part of the present one.
    Htmx,
    /// A script of a page, which finds the address in the problem document.
    Script,
    /// Any other program gets only the problem.
    Program,
}

impl WayToSignIn {
    /// Returns the response to a request that is refused with `problem`, and shows the way.
    ///
    /// Somebody who is signed in, but has to [sign in again](Problem::SIGN_IN_AGAIN), comes to the
    /// sign-in page with the parameter `again=true`. If that page sends everybody back who is
    /// signed in, a second redirect would lead in a circle: a person gets a page with the link
    /// instead.
    #[must_use]
    pub fn refuse(mut self, problem: Problem) -> Response<String> {
        let is_again = problem == Problem::SIGN_IN_AGAIN;
        if is_again {
            add(&mut self.address, "again", "true");
        }
        let mut response = problem.response();
        let Ok(address) = HeaderValue::try_from(&self.address) else {
            return response;
        };
        let is_circle = is_again && self.was_sent;
        match self.client {
            Client::Browser if is_circle => return self.page(response),
            Client::Browser => {
                response = Response::new(String::new());
                *response.status_mut() = StatusCode::SEE_OTHER;
                response.headers_mut().insert(LOCATION, address);
            }
            Client::Htmx if is_circle => return response,
            Client::Htmx => {
                response.headers_mut().insert(HX_REDIRECT, address);
            }
            Client::Script => {
                *response.body_mut() = problem.json_with("sign_in", &self.address);
                return response;
            }
            Client::Program => return response,
        }
        if is_again {
            let mark = self.transport.cookie.mark(Mark::SentToSignIn, CIRCLE);
            let mark = mark.map(|mark| (SET_COOKIE, mark));
            response.headers_mut().extend(mark);
        }
        response
    }

    /// Returns the page that asks a person to sign in again.
    fn page(&self, mut response: Response<String>) -> Response<String> {
        let problem = Problem::SIGN_IN_AGAIN.with_detail(
            "the sign-in page has just sent this user back without a new sign-in. Let it show its form if it is \
             asked for with `again=true`, even to users who are signed in",
        );
        let address = Some(&*self.address);
        if let Some(html) = self.transport.error_page(problem, &self.base_path, address) {
            error_page::describe(response.headers_mut());
            *response.body_mut() = html;
        }
        response
    }
}

/// Returns the path to go to after a sign-in: `return_to` if it is a path of this application,
/// otherwise `/`. Any other value could send a new member to another site.
#[must_use]
pub fn return_path(return_to: &str) -> &str {
    return_path_or(return_to, "/")
}

/// As [`return_path`], with another page for those who came without a way back: the home page of an
/// application that browsers find under `/shop/`.
#[must_use]
pub fn return_path_or<'a>(return_to: &'a str, home: &'a str) -> &'a str {
    if is_local(return_to) { return_to } else { home }
}

/// Returns `true` for a path on the host on which the browser is.
fn is_local(path: &str) -> bool {
    path.starts_with('/')
        && !path.starts_with("//")
        && path
            .bytes()
            .all(|byte| byte.is_ascii_graphic() && byte != b'\\')
}

#[cfg(test)]
mod tests {
    use super::return_path;

    #[test]
    fn the_way_back_leads_to_no_other_site() {
        for hostile in [
            "https://evil.example",
            "//evil.example",
            "/\\evil.example",
            "evil",
            "",
            "/a\nb",
        ] {
            assert_eq!(return_path(hostile), "/", "{hostile:?}");
        }
    }
}
