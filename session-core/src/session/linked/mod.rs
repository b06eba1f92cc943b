//! Credentials that depend on a session, or that it depends on: impersonation, web views, refresh
//! tokens, an identity provider's session.

pub(super) mod child;
pub(super) mod impersonation;
pub(super) mod provider;
pub(super) mod rotation;
pub(super) mod web_view;
