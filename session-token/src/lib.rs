//! Access tokens and one-time refresh tokens for clients that keep no cookies: phones, and other
//! services.
//!
//! **Each client's tokens are backed by a session.** The access token names the session, and so
//! does the refresh token, together with a number that can be exchanged once. A phone is therefore
//! shown in the list of devices and counts towards the limit, and its tokens end immediately when
//! the session ends, on any server.
//!
//! ```
//! use session_core::Sessions;
//! use session_token::{Secret, Tokens};
//! use store_memory::MemoryStore;
//! # use test_example::User;
//!
//! # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
//! // openssl rand -hex 32
//! let secret = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
//! # let db = test_example::Db::default();
//! // `db` is your table of users, which implements `Users`.
//! let sessions = Sessions::builder(MemoryStore::new()).users(db.clone()).build();
//! let tokens = Tokens::builder(sessions, "https://api.example.com", Secret::parse(secret)?)
//!     .claims_from(|user: &User| serde_json::json!({ "role": user.role }))
//!     .build()?;
//!
//! let session = tokens.new_session();
//! let user = db.verify("alice", "wonderland").await.ok_or("wrong name or password")?;
//! session.sign_in_as(&user).label("device", "phone").await?;
//! let issued = tokens.issue(&session).await?;
//! assert_eq!(tokens.verify(&issued.access_token)?.subject(), "alice");
//!
//! let refreshed = tokens.refresh(issued.refresh_token.as_deref().unwrap_or_default()).await?;
//! assert_ne!(refreshed.refresh_token, issued.refresh_token);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # })?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Access tokens
//!
//! Access tokens are JWTs as RFC 9068 defines them, with the session's id as `sid`, and the claims
//! that the application chose. [`Tokens`] signs them with its secret (HS256), or with a
//! [`SigningKey`], whose public half lets other services check them. RFC 9068 requires support for
//! RS256, which comes with the feature `public-keys`.
//!
//! # Features
//!
//! `public-keys`: EdDSA, ES256 and RS256 through `aws-lc-rs`, key sets (RFC 7517), and the logout
//! tokens of identity providers.
//!
//! [`SigningKey`]: https://docs.rs/session-token/latest/session_token/struct.SigningKey.html

#![cfg_attr(docsrs, feature(doc_cfg))]

mod access;
mod claims;
#[cfg(feature = "public-keys")]
#[doc(hidden)]
pub mod dbsc;
mod error;
mod form;
mod introspection;
mod jws;
mod key;
#[cfg(feature = "public-keys")]
mod logout;
mod options;
mod refresh;
mod replace;
mod tokens;
mod verifier;
mod warning;

pub use access::AccessToken;
pub use error::{InvalidKey, InvalidToken, InvalidTokens, TokenError};
pub use form::FormAnswer;
pub use introspection::Introspection;
#[cfg(feature = "public-keys")]
pub use key::SigningKey;
pub use key::{Algorithm, Secret, VerifyingKey};
#[cfg(feature = "public-keys")]
pub use logout::{IdentityProvider, LogoutToken};
pub use options::TokensBuilder;
pub use tokens::{TokenResponse, Tokens};
pub use verifier::Verifier;
