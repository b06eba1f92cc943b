//! Responses: problem documents, error pages, the redirect to the sign-in page, and headers.

pub(crate) mod caching;
pub(crate) mod error_page;
pub(crate) mod headers;
pub(crate) mod health;
pub(crate) mod problem;
pub(crate) mod rejection;
pub(crate) mod replacement;
pub(crate) mod sign_in_page;
pub(crate) mod web_view;
