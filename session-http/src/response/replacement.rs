//! A problem in place of a response that inner middleware has already seen.

use http::response::Parts;

use crate::response::problem::Problem;

/// The prefixes of the headers that middleware adds to every response, whatever its outcome. All
/// others are dropped: they may be the handler's, and imply that the request succeeded.
const KEPT: [&str; 9] = [
    "access-control-",
    "content-security-policy",
    "cross-origin-",
    "permissions-policy",
    "referrer-policy",
    "strict-transport-security",
    "x-content-type-options",
    "x-frame-options",
    "x-request-id",
];

/// Makes `head` that of a problem, and returns the problem's document.
pub(crate) fn replace(head: &mut Parts, problem: Problem) -> String {
    let (of_problem, document) = problem.response().into_parts();
    let replaced = std::mem::replace(head, of_problem);

    for (name, value) in &replaced.headers {
        if KEPT.iter().any(|kept| name.as_str().starts_with(kept)) {
            head.headers.append(name, value.clone());
        }
    }
    document
}
