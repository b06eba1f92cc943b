//! The script against double clicks.

/// A script for every page with a form. It ignores the second click of a double click, for which
/// the browser would discard the first response and its cookie, and perhaps sign the user out.
///
/// Only a repeat is ignored: the same button of the same unchanged form, within 20 seconds and
/// before the next page. A submit that another script has cancelled does not count.
///
/// With a Content Security Policy, serve it as a file.
///
/// ```
/// let head = format!("<script>{}</script>", session_http::SUBMIT_ONCE);
/// ```
#[doc(alias = "double click", alias = "double submit")]
pub const SUBMIT_ONCE: &str = "{
    let last;
    addEventListener('input', () => last = null);
    addEventListener('pagehide', () => last = null);
    addEventListener('submit', event => {
        if (event.defaultPrevented) return;

        const isRepeat = last && !last.defaultPrevented
            && event.target === last.target
            && event.submitter === last.submitter
            && event.timeStamp - last.timeStamp < 20000;
        if (isRepeat) event.preventDefault();
        else last = event;
    });
}";
