//! The extractors and errors in the OpenAPI documents of `aide`.
//!
//! Operations refer to the security schemes `session` and `bearer`. The application declares them,
//! because only it knows the name of its cookie.

use aide::generate::GenContext;
use aide::openapi::{MediaType, Operation, Response, SecurityRequirement};
use aide::{OperationInput, OperationOutput};

use crate::tokens::{Bearer, Grant, Stateless, Tokens};
use crate::{
    Current, Error, InPerson, RecentlySignedIn, Session, SessionRejection, SignInQuery, SignedIn,
};

type Responses = Vec<(Option<u16>, Response)>;

const NOT_SIGNED_IN: (u16, &str) = (401, "Not signed in, or a more recent sign-in is required.");
const IMPERSONATED: (u16, &str) = (403, "Not allowed while impersonating a user.");
const UNAVAILABLE: (u16, &str) = (
    503,
    "The session store or user database is unavailable. Retry.",
);

fn response(description: &str, content_type: &str) -> Response {
    let mut response = Response::default();
    response.description.push_str(description);
    response
        .content
        .insert(content_type.to_owned(), MediaType::default());
    response
}

fn problem(description: &str) -> Response {
    response(description, "application/problem+json")
}

fn require(operation: &mut Operation, scheme: &str) {
    let requirement = SecurityRequirement::from_iter([(scheme.to_owned(), Vec::new())]);
    if !operation.security.contains(&requirement) {
        operation.security.push(requirement);
    }
}

/// Adds refusals directly. If two extractors returned the same status, aide would report a
/// conflict.
fn add_missing(operation: &mut Operation, refusals: &[(u16, &str)]) {
    let known = &mut operation.responses.get_or_insert_default().responses;
    for (status, description) in refusals {
        let status = aide::openapi::StatusCode::Code(*status);
        let response = aide::openapi::ReferenceOr::Item(problem(description));
        known.entry(status).or_insert(response);
    }
}

macro_rules! inputs {
    ($([$($parameter:tt)*] $extractor:ty: $scheme:literal, $refusals:expr;)*) => {$(
        impl<$($parameter)*> OperationInput for $extractor {
            fn operation_input(_: &mut GenContext, operation: &mut Operation) {
                require(operation, $scheme);
            }

            fn inferred_early_responses(_: &mut GenContext, operation: &mut Operation) -> Responses {
                add_missing(operation, &$refusals);
                Vec::new()
            }
        }
    )*};
}

inputs! {
    [U] Current<U>: "session", [NOT_SIGNED_IN, UNAVAILABLE];
    [] SignedIn: "session", [NOT_SIGNED_IN, UNAVAILABLE];
    [] InPerson: "session", [NOT_SIGNED_IN, IMPERSONATED, UNAVAILABLE];
    [const S: u64] RecentlySignedIn<S>: "session", [NOT_SIGNED_IN, IMPERSONATED, UNAVAILABLE];
    [C] Bearer<C>: "bearer", [NOT_SIGNED_IN, UNAVAILABLE];
    [C] Stateless<C>: "bearer", [NOT_SIGNED_IN];
}

impl OperationInput for Session {}
impl OperationInput for SignInQuery {}
impl OperationInput for Tokens {}

impl OperationOutput for Error {
    type Inner = Self;

    fn inferred_responses(_: &mut GenContext, _: &mut Operation) -> Responses {
        vec![(None, problem("The request was rejected or failed."))]
    }
}

impl OperationOutput for SessionRejection {
    type Inner = Self;

    fn inferred_responses(context: &mut GenContext, operation: &mut Operation) -> Responses {
        Error::inferred_responses(context, operation)
    }
}

impl OperationOutput for Grant {
    type Inner = Self;

    fn inferred_responses(_: &mut GenContext, _: &mut Operation) -> Responses {
        let tokens = response("The tokens (RFC 6749, 5.1).", "application/json");
        vec![(Some(200), tokens)]
    }
}
