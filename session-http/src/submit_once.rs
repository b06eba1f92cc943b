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
    addEventListener('pagehide', () => last = null);
    addEventListener('submit', event => {
        if (event.defaultPrevented) return;

        const form = event.target;
        const data = form.getAttribute('action') + new URLSearchParams(new FormData(form));
        const isRepeat = last && !last.event.defaultPrevented
            && form === last.event.target
            && event.submitter === last.event.submitter
            && data === last.data
            && event.timeStamp - last.event.timeStamp < 20000;
        if (isRepeat) event.preventDefault();
        else last = {event, data};
    });
}";
