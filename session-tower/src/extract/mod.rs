//! Extractors and responses for axum.

mod current;
#[cfg(feature = "aide")]
mod openapi;
mod rejection;
mod session;
mod sign_in_query;
mod signed_in;

pub use current::Current;
pub use rejection::{Error, SessionRejection};
pub use session::Session;
pub use sign_in_query::SignInQuery;
pub use signed_in::{InPerson, RecentlySignedIn, SignedIn};
