//! The head of a request, and its fetch metadata.

use std::net::IpAddr;
use std::ops::Deref;

use http::header::{HeaderMap, HeaderName, HeaderValue};
use http::{Method, Request, Uri, request};

/// The parts of a request that concern its session. Texts are borrowed, so that a framework with
/// another version of `http` only has to copy the headers.
#[derive(Clone, Copy, Debug)]
pub struct RequestHead<'a> {
    /// The method.
    pub method: &'a Method,
    /// The host that the target names, as it does in HTTP/2.
    pub authority: Option<&'a str>,
    /// The path of the target, before any router removed a part of it.
    pub path: &'a str,
    /// The headers.
    pub headers: &'a HeaderMap,
}

impl<'a> RequestHead<'a> {
    fn new(method: &'a Method, uri: &'a Uri, headers: &'a HeaderMap) -> Self {
        Self {
            method,
            authority: uri.authority().map(http::uri::Authority::as_str),
            path: uri.path(),
            headers,
        }
    }
}

impl<'a, B> From<&'a Request<B>> for RequestHead<'a> {
    fn from(request: &'a Request<B>) -> Self {
        Self::new(request.method(), request.uri(), request.headers())
    }
}

impl<'a> From<&'a request::Parts> for RequestHead<'a> {
    fn from(parts: &'a request::Parts) -> Self {
        Self::new(&parts.method, &parts.uri, &parts.headers)
    }
}

/// The name of a header that a session looks for, and the name's [`bit`].
#[derive(Debug)]
pub(crate) struct KnownHeader {
    pub(crate) name: HeaderName,
    bit: u64,
}

impl KnownHeader {
    pub(crate) const fn new(name: &'static str) -> Self {
        Self {
            name: HeaderName::from_static(name),
            bit: bit(name.as_bytes()),
        }
    }
}

static ACCEPT: KnownHeader = KnownHeader::new("accept");
pub(crate) static HOST: KnownHeader = KnownHeader::new("host");
pub(crate) static ORIGIN: KnownHeader = KnownHeader::new("origin");
pub(crate) static USER_AGENT: KnownHeader = KnownHeader::new("user-agent");
pub(crate) static SEC_FETCH_SITE: KnownHeader = KnownHeader::new("sec-fetch-site");
static SEC_FETCH_DEST: KnownHeader = KnownHeader::new("sec-fetch-dest");
static SEC_FETCH_MODE: KnownHeader = KnownHeader::new("sec-fetch-mode");
static SEC_FETCH_STORAGE_ACCESS: KnownHeader = KnownHeader::new("sec-fetch-storage-access");
static HX_REQUEST: KnownHeader = KnownHeader::new("hx-request");
pub(crate) static HX_BOOSTED: KnownHeader = KnownHeader::new("hx-boosted");
static NEXT_ROUTER_PREFETCH: KnownHeader = KnownHeader::new("next-router-prefetch");

/// The headers in which browsers, old ones and new ones, and scripts announce a prefetch.
static PURPOSES: [KnownHeader; 5] = [
    KnownHeader::new("sec-purpose"),
    KnownHeader::new("x-sec-purpose"),
    KnownHeader::new("purpose"),
    KnownHeader::new("x-purpose"),
    KnownHeader::new("x-moz"),
];

/// The headers that a proxy adds.
static PROXIED: [KnownHeader; 4] = [
    KnownHeader::new("forwarded"),
    KnownHeader::new("via"),
    KnownHeader::new("x-forwarded-for"),
    KnownHeader::new("x-forwarded-proto"),
];

/// Returns `true` if a host, with or without its port, is this machine.
fn is_loopback(host: &str) -> bool {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    };
    let address = name.trim_start_matches('[').trim_end_matches(']');
    name == "localhost"
        || name.ends_with(".localhost")
        || address
            .parse::<IpAddr>()
            .is_ok_and(|address| address.is_loopback())
}

/// The reason why a browser drops the session's cookie.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DropReason {
    /// The page came over plain HTTP from another machine.
    PlainHttp,
    /// Safari drops it on plain HTTP even if the page came from this machine.
    Safari,
    /// The cookie's domain does not cover the host, or is a public suffix.
    Domain,
    /// A page of another site has made the request, from a script or a frame.
    ThirdParty,
}

/// The head of a request, with a note of the headers that it has. A session looks for some twenty
/// headers, and a request has few of them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Head<'a> {
    parts: RequestHead<'a>,
    /// The [`bit`] of each header.
    bits: u64,
}

/// One of 64 bits for a name. Some names share theirs.
const fn bit(name: &[u8]) -> u64 {
    match name {
        [first, ..] => 1 << ((name.len() + 5 * *first as usize) % 64),
        [] => 1,
    }
}

impl<'a> From<RequestHead<'a>> for Head<'a> {
    fn from(parts: RequestHead<'a>) -> Self {
        let names = parts.headers.keys();
        let bits = names.map(|name| bit(name.as_str().as_bytes()));
        Self {
            parts,
            bits: bits.fold(0, |all, bit| all | bit),
        }
    }
}

impl<'a> Deref for Head<'a> {
    type Target = RequestHead<'a>;

    fn deref(&self) -> &Self::Target {
        &self.parts
    }
}

impl<'a> Head<'a> {
    /// Returns `true` if the request has a header of this name.
    pub(crate) fn has(&self, header: &KnownHeader) -> bool {
        self.bits & header.bit != 0 && self.parts.headers.contains_key(&header.name)
    }

    /// Returns the values of all headers of this name.
    pub(crate) fn all(
        &self,
        header: &KnownHeader,
    ) -> impl DoubleEndedIterator<Item = &'a HeaderValue> + use<'a> {
        let is_there = self.bits & header.bit != 0;
        let values = is_there.then(|| self.parts.headers.get_all(&header.name));
        values.into_iter().flatten()
    }

    /// Returns `true` if the response is prefetched, and may be thrown away.
    pub(crate) fn is_prefetch(&self) -> bool {
        let is_purpose = |word: &[u8]| {
            let word = word.trim_ascii();
            word.eq_ignore_ascii_case(b"prefetch") || word.eq_ignore_ascii_case(b"preview")
        };
        self.has(&NEXT_ROUTER_PREFETCH)
            || PURPOSES.iter().filter(|name| self.has(name)).any(|name| {
                self.all(name)
                    .flat_map(|value| value.as_bytes().split(|byte| matches!(byte, b';' | b',')))
                    .any(is_purpose)
            })
    }

    /// Returns `true` if a browser navigates to a page, so that it can be redirected to another
    /// one.
    pub(crate) fn is_navigation(&self) -> bool {
        let accepted = self.all(&ACCEPT).map(HeaderValue::as_bytes);
        let accepted = accepted.flat_map(|list| list.split(|byte| matches!(byte, b',' | b';')));
        let mut is_html = accepted.map(|kind| kind.trim_ascii() == b"text/html");
        match self.only(&SEC_FETCH_MODE) {
            Some(b"navigate") => true,
            // A service worker that makes its own request for a page keeps only `Accept`.
            Some(_) => self.method == Method::GET && is_html.next() == Some(true),
            None => is_html.any(|is_html| is_html),
        }
    }

    /// Returns `true` if the response is shown as a page, whatever its status. htmx fetches
    /// pages, too.
    pub(crate) fn is_for_page(&self) -> bool {
        self.is_navigation() || self.has(&HX_BOOSTED)
    }

    /// Returns `true` if htmx sends the request.
    pub(crate) fn is_by_htmx(&self) -> bool {
        self.has(&HX_REQUEST)
    }

    /// Returns `false` if a page requests a part of itself: an image, a frame, data for a script.
    /// Without `Sec-Fetch-Dest`, only a request with an unsafe method has an `Origin` if it is a
    /// navigation.
    pub(crate) fn may_be_top_level(&self) -> bool {
        match self.only(&SEC_FETCH_DEST) {
            // A service worker that passes a navigation on loses its destination.
            Some(b"empty") => self.only(&SEC_FETCH_MODE) == Some(b"navigate"),
            Some(destination) => destination == b"document",
            None => !self.method.is_safe() || !self.has(&ORIGIN),
        }
    }

    /// Returns `true` if the site in the browser's address bar is another one.
    pub(crate) fn is_third_party(&self) -> bool {
        let is_cross_site = self.only(&SEC_FETCH_SITE) == Some(b"cross-site");
        (is_cross_site || self.has(&SEC_FETCH_STORAGE_ACCESS)) && !self.may_be_top_level()
    }

    /// Returns `true` if the browser says that it blocks third-party cookies for this request.
    pub(crate) fn lacks_storage_access(&self) -> bool {
        (self.only(&SEC_FETCH_STORAGE_ACCESS)).is_some_and(|access| access != b"active")
    }

    /// Returns a header as text, if there is only one with its name.
    pub(crate) fn text(&self, header: &KnownHeader) -> Option<&'a str> {
        std::str::from_utf8(self.only(header)?).ok()
    }

    fn is_browser(&self) -> bool {
        self.text(&USER_AGENT)
            .is_some_and(|agent| agent.starts_with("Mozilla/"))
    }

    /// Returns `true` if the client asked for a port by its number.
    pub(crate) fn names_port(&self) -> bool {
        let host = self.authority.or_else(|| self.text(&HOST));
        let port = host.and_then(|host| Some(host.rsplit_once(':')?.1));
        port.is_some_and(|port| port.bytes().all(|byte| byte.is_ascii_digit()))
    }

    /// Returns the host in a browser's address bar, without its port, unless a proxy may have
    /// replaced it.
    pub(crate) fn browser_host(&self) -> Option<&'a str> {
        if !self.is_browser() || PROXIED.iter().any(|name| self.has(name)) {
            return None;
        }
        let host = self.authority.or_else(|| self.text(&HOST))?;
        Some(match host.rsplit_once(':') {
            Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
            _ => host,
        })
    }

    /// Returns the reason why the client will drop a `Secure` cookie, if it is a browser that will.
    pub(crate) fn drops_secure_cookies(&self) -> Option<DropReason> {
        if !self.is_browser() {
            return None;
        }
        let agent = self.text(&USER_AGENT).unwrap_or_default();
        let host = self.authority.or_else(|| self.text(&HOST));
        let host = host.unwrap_or_default();
        let is_local = is_loopback(host);
        let is_plain = match self.text(&ORIGIN) {
            Some(origin) if origin != "null" => origin.starts_with("http://"),
            // A proxy may have used HTTPS with the browser.
            _ if PROXIED.iter().any(|name| self.has(name)) => false,
            // Browsers send this header only to trustworthy hosts: over HTTPS, or to this machine.
            _ => is_local || !self.has(&SEC_FETCH_SITE),
        };
        let is_safari = agent.contains("Safari/") && !agent.contains("Chrom");
        match (is_plain, is_local) {
            (true, false) => Some(DropReason::PlainHttp),
            (true, true) if is_safari => Some(DropReason::Safari),
            _ => None,
        }
    }

    /// Returns the first element of a header that is a list. Each proxy may have added one.
    pub(crate) fn first(&self, header: &KnownHeader) -> Option<&'a str> {
        let first = self.all(header).next()?.as_bytes();
        let first = first.split(|byte| *byte == b',').next()?;
        std::str::from_utf8(first.trim_ascii()).ok()
    }

    /// Returns the value of a header that may appear only once.
    pub(crate) fn only(&self, header: &KnownHeader) -> Option<&'a [u8]> {
        let mut values = self.all(header);
        let first = values.next()?;
        values.next().is_none().then(|| first.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHROME: &str = "Mozilla/5.0 (X11) AppleWebKit/537.36 Chrome/140.0 Safari/537.36";
    const SAFARI: &str = "Mozilla/5.0 (Macintosh) AppleWebKit/605.1 Version/18.5 Safari/605.1";

    #[test]
    fn browsers_keep_secure_cookies_for_https_and_all_but_safari_for_this_machine() {
        let (local, lan) = ("127.0.0.1:3000", "192.168.1.7:3000");
        let trusted = ("sec-fetch-site", "none");
        for (agent, host, header, expected) in [
            (CHROME, local, trusted, None),
            (CHROME, "[::1]:3000", trusted, None),
            (CHROME, "shop.localhost", trusted, None),
            (SAFARI, local, trusted, Some(DropReason::Safari)),
            (CHROME, lan, ("accept", "*/*"), Some(DropReason::PlainHttp)),
            (SAFARI, lan, ("accept", "*/*"), Some(DropReason::PlainHttp)),
            (
                CHROME,
                lan,
                ("origin", "http://192.168.1.7:3000"),
                Some(DropReason::PlainHttp),
            ),
            (CHROME, "example.com", trusted, None),
            (
                SAFARI,
                "example.com",
                ("origin", "https://example.com"),
                None,
            ),
            (SAFARI, "example.com", ("x-forwarded-proto", "https"), None),
            ("curl/8.5", lan, ("accept", "*/*"), None),
        ] {
            let request = Request::get("/")
                .header("host", host)
                .header("user-agent", agent);
            let request = request.header(header.0, header.1).body(()).unwrap();
            let dropped = Head::from(RequestHead::from(&request)).drops_secure_cookies();
            assert_eq!(dropped, expected, "{agent} {host} {header:?}");
        }
    }

    #[test]
    fn a_domain_that_does_not_cover_the_host_is_a_reason_to_drop_the_cookie() {
        let cookie = crate::CookieOptions::new().with_name("id");
        let cookie = cookie.with_domain("example.com").build().unwrap();
        let reason = |host: &str, header: (&str, &str)| {
            let request = Request::get("/").header("host", host);
            let request = request.header("user-agent", CHROME);
            let request = request.header("sec-fetch-site", "none");
            let request = request.header(header.0, header.1).body(()).unwrap();
            cookie.drop_reason(RequestHead::from(&request).into())
        };
        let plain = ("accept", "*/*");
        assert_eq!(reason("127.0.0.1:3000", plain), Some(DropReason::Domain));
        assert_eq!(reason("WWW.example.com:443", plain), None);
        // A proxy may have replaced the host.
        assert_eq!(reason("backend:3000", ("via", "1.1 proxy")), None);
    }
}
