//! The requests of a browser: Chrome's headers, and the cookies of a site with analytics.

use std::collections::BTreeMap;

use axum::body::Bytes;
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use serde::{Deserialize, Serialize};

/// The way on which a request reaches the application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub(super) enum Shape {
    /// HTTP/1.1, from the browser itself.
    Http1,
    /// HTTP/2: the host is in the target, and each cookie has a header of its own.
    Http2,
    /// HTTP/1.1, from a proxy that adds its headers.
    Proxy,
}

const HOST: &str = "shop.example.com";

const CHROME: [(&str, &str); 11] = [
    (
        "sec-ch-ua",
        r#""Chromium";v="140", "Not=A?Brand";v="24", "Google Chrome";v="140""#,
    ),
    ("sec-ch-ua-mobile", "?0"),
    ("sec-ch-ua-platform", r#""Windows""#),
    (
        "user-agent",
        "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) \
         Chrome/140.0.0.0 Safari/537.36",
    ),
    (
        "accept",
        "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8",
    ),
    ("sec-fetch-site", "same-origin"),
    ("sec-fetch-mode", "navigate"),
    ("sec-fetch-dest", "document"),
    ("referer", "https://shop.example.com/"),
    ("accept-encoding", "gzip, deflate, br, zstd"),
    ("accept-language", "en-US,en;q=0.9"),
];

const PROXY: [(&str, &str); 4] = [
    ("x-forwarded-for", "203.0.113.7"),
    ("x-forwarded-host", HOST),
    ("x-forwarded-proto", "https"),
    ("x-real-ip", "203.0.113.7"),
];

impl Shape {
    pub(super) const ALL: [Self; 3] = [Self::Http1, Self::Http2, Self::Proxy];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Http1 => "HTTP/1.1",
            Self::Http2 => "HTTP/2",
            Self::Proxy => "behind a proxy",
        }
    }

    /// The target of a request for a route.
    pub(super) fn target(self, route: &str) -> String {
        match self {
            Self::Http2 => format!("https://{HOST}{route}"),
            Self::Http1 | Self::Proxy => route.to_owned(),
        }
    }
}

/// The cookies of a browser, by name.
///
/// It is independent of the tests' `CookieJar`: its headers are the input of the measurements,
/// which a change to the tests must not move.
#[derive(Clone, Debug)]
pub(super) struct Browser(BTreeMap<String, String>);

impl Browser {
    pub(super) fn new() -> Self {
        let mut browser = Self(BTreeMap::new());
        browser.keep("_ga=GA1.1.1234567890.1700000000");
        browser.keep("_ga_ABCDEF1234=GS2.1.s1700000000$o5$g1$t1700000100$j60$l0$h0");
        browser.keep("theme=dark");
        browser
    }

    /// Takes the value of a `Set-Cookie` header.
    pub(super) fn keep(&mut self, set_cookie: &str) {
        let cookie = set_cookie.split(';').next().unwrap().trim();
        match cookie.split_once('=').unwrap() {
            (name, "") => self.0.remove(name),
            (name, _) => self.0.insert(name.to_owned(), cookie.to_owned()),
        };
    }

    /// Lets the cookie expire that bypasses `Cached` for some seconds after a change.
    pub(super) fn wait(&mut self) {
        self.0.retain(|name, _| !name.ends_with("-changed"));
    }

    /// The names and values of a request's headers.
    pub(super) fn headers(&self, shape: Shape) -> Vec<(&'static str, String)> {
        let mut cookies: Vec<String> = self.0.values().cloned().collect();
        let mut fixed = CHROME.to_vec();
        if shape != Shape::Http2 {
            cookies = vec![cookies.join("; ")];
            fixed.splice(..0, [("host", HOST), ("connection", "keep-alive")]);
        }
        if shape == Shape::Proxy {
            fixed.extend(PROXY);
        }
        let fixed = fixed.into_iter().map(|(name, it)| (name, it.to_owned()));
        let cookies = cookies.into_iter().map(|cookie| ("cookie", cookie));
        fixed.chain(cookies).collect()
    }

    /// The same as hyper makes them: the values are slices of one buffer.
    pub(super) fn header_map(&self, shape: Shape) -> HeaderMap {
        let headers = self.headers(shape);
        let buffer: String = headers.iter().map(|(_, value)| value.as_str()).collect();
        let mut buffer = Bytes::from(buffer);
        let headers = headers.iter().map(|(name, value)| {
            let value = HeaderValue::from_maybe_shared(buffer.split_to(value.len()));
            (name.parse::<HeaderName>().unwrap(), value.unwrap())
        });
        headers.collect()
    }
}
