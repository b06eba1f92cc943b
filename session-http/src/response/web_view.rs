//! The page on which a phone opens a web view.

use http::Response;
use http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderValue, REFERRER_POLICY,
};

// The code is read on submit: a second link changes the fragment without loading the page again.
macro_rules! script {
    () => {
        "const form=document.forms[0];form.hidden=false;form.action=location.pathname+location.search;form.onsubmit=()=>{form.elements.code.value=location.hash.slice(1)}"
    };
}

macro_rules! style {
    () => {
        ":root{color-scheme:light dark}body{display:grid;place-content:center;min-height:90vh;margin:0;font:1.25em system-ui,sans-serif}button{font:inherit;padding:.7em 2em}"
    };
}

const PAGE: &str = concat!(
    "<!doctype html><html lang=en><meta charset=utf-8>",
    "<meta name=viewport content=\"width=device-width\"><title>Continue</title><style>",
    style!(),
    "</style><noscript>This page needs JavaScript to sign you in.</noscript>",
    "<form method=post hidden><input type=hidden name=code><button autofocus>Continue</button></form><script>",
    script!(),
    "</script>"
);

/// Allows only the page's own script and style, and keeps other pages from showing it in a frame.
const POLICY: &str = "default-src 'none'; script-src 'sha256-2E9EASjq8MBYbzZElwJTqNS/a6pJVydrpw4ymxOwdJU='; \
                      style-src 'sha256-TftO3stsfgCIF+jrK2Q0hgmeobSPP+NS31sg0RChA1Q='; \
                      form-action 'self'; frame-ancestors 'none'; base-uri 'none'";

/// Returns the page behind the link that a phone opens: `https://shop.example/open#` and the
/// [code](session_core::SessionHandle::web_view_code).
///
/// Browsers never send what follows the `#`, so the code appears in no log, no `Referer` and no
/// request for a preview. The page has one button, which posts it to the page's own address, in the
/// field `code`. Merely fetching the link signs nobody in, and does not use up the code.
///
/// The page needs JavaScript, which Android's `WebView` has off by default. Without it, the page
/// says so instead of showing the button.
#[must_use]
pub fn web_view_page() -> Response<String> {
    let mut response = Response::new(PAGE.to_owned());
    let headers = response.headers_mut();
    for (name, value) in [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CONTENT_SECURITY_POLICY, POLICY),
        (REFERRER_POLICY, "same-origin"),
        (CACHE_CONTROL, "no-store"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    response
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::digest::{SHA256, digest};
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    #[test]
    fn the_policy_admits_the_script_and_the_style_of_the_page() {
        for (kind, text) in [("script", script!()), ("style", style!())] {
            let hash = STANDARD.encode(digest(&SHA256, text.as_bytes()));
            let source = format!("{kind}-src 'sha256-{hash}'");
            assert!(POLICY.contains(&source), "{source}");
        }
    }
}
